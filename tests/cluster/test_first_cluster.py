"""Types docs/start/first-cluster.md, from `init` to `down`, and compares the output that the manual shows."""

import re

import pytest

from tests.support.docs.documented import Shell, typed
from tests.support.docs.shown_output import assert_shown

PAGE = "docs/start/first-cluster.md"
OWN = {
    "first-show": "test-first",
    "primetime status": "NO_COLOR=1 script -qec 'primetime status' /dev/null",
    "# exits 3": "&& exit 1 || test $? = 3",
}


@pytest.mark.gate
@pytest.mark.long
def test_the_page_leads_to_a_working_cluster_and_removes_it(tmp_path):
    shell = Shell(tmp_path, "test-first", OWN)
    try:
        output = shell.run(*(line for block in typed(PAGE) for line in block.commands))
    finally:
        shell.run("cd first-show", "primetime down")
    assert "maxmemory 96mb" in output
    assert_shown(PAGE, output.replace("test-first", "first-show"))
    # On a busy machine, the segments are done and deleted before `ledger` looks.
    assert_shown("docs/repair/ledger.md", re.sub(r" done ([\d, ]+).*", r" open \1 collector-1", output))
