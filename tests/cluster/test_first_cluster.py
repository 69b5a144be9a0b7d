"""Types docs/start/first-cluster.md with an installed wheel, and compares the output that the manual shows."""

import csv
import re

import pytest

from tests.support import installed
from tests.support.docs.documented import texts, typed
from tests.support.docs.shown_output import assert_shown
from tests.support.workstation import Workstation

PAGE = "docs/start/first-cluster.md"
OWN = {
    "first-show": "test-first",
    "primetime status": "NO_COLOR=1 script -qec 'primetime status' /dev/null",
    "# exits 3": "&& exit 1 || test $? = 3",
}


def own(line):
    for written, replacement in OWN.items():
        line = line.replace(written, replacement)
    return line


def follow_page(reader):
    """The output of all blocks. The reader pastes the trial vote, and takes the address from `status`."""
    output = ""
    for block in typed(PAGE):
        lines = [own(line) for line in block.commands if not line.startswith("PHONES=")]
        output += reader.run("exec 2>&1", *lines)
        if "primetime status" in block.commands and "PHONES" not in reader.exported:
            [reader.exported["PHONES"]] = re.findall(r"phones connect to (\S+)", output)
            [trial_vote] = re.findall(r"(?m)^ +(curl .*?)\r?$", output)
            assert "204 No Content" in reader.run(trial_vote)
    return output


@pytest.mark.release
def test_the_page_leads_to_a_result_and_its_table_and_removes_the_cluster(tmp_path):
    programs = installed.install(tmp_path) / "bin"
    reader = Workstation(tmp_path / "r", "test-first", programs=programs)
    try:
        output = follow_page(reader)
    finally:
        reader.run("primetime down --yes --purge")
    assert "204\n" * 4 in output and "maxmemory 96mb" in output
    assert "final: Team Hamburg (b) wins with 2 of 3 votes" in output
    assert texts(PAGE, "text")[0].partition("\n")[0] in output
    rows = csv.DictReader((reader.project / "votes.csv").read_text("utf-8-sig").splitlines())
    assert sorted((row["viewer"], row["choice"], row["counted"]) for row in rows) == [
        ("anna", "a", "1"),
        ("ben", "a", "0"),
        ("ben", "b", "1"),
        ("carla", "b", "1"),
    ]
    assert_shown(PAGE, output.replace("test-first", "first-show"))
    # On a busy machine, the segments are done and deleted before `ledger` looks.
    assert_shown("docs/repair/ledger.md", re.sub(r" done ([\d, ]+).*", r" open \1 collector-1", output))
