"""An upgrade: this revision converges hosts of an earlier one while phones send, and no event is lost.

The earlier revisions are the last release, and a recent one: the merge base with main or origin/main, or on main
itself the one that is `BEHIND` commits older. `UPGRADE_FROM` selects another one.
"""

import json
import os
from pathlib import Path

import pytest

from primetime.project.upgrade_trial.trial import STEPS
from tests.conftest import Cli
from tests.support.checkouts import LAST_RELEASE, RELEASES, git

pytestmark = pytest.mark.release

NAME = "test-up"
BEHIND = 40  # about a day's


def before() -> str:
    """The revision that is upgraded from."""
    if given := os.environ.get("UPGRADE_FROM"):
        return given
    head = git("rev-parse", "HEAD")
    for branch in ("origin/main", "main"):
        base = git("merge-base", "HEAD", branch, check=False)
        if base and base != head:
            return base
    return git("rev-parse", f"HEAD~{BEHIND}")


@pytest.mark.needs("history")
@pytest.mark.parametrize("version", ["recent", LAST_RELEASE])
def test_an_upgrade_while_phones_send_loses_nothing_and_leaves_no_changes(tmp_path: Path, version: str) -> None:
    """The topology stays that of the earlier revision's demo, which this revision must still accept."""
    revision = RELEASES.get(version) or before()
    topology = tmp_path / "t.yml"
    topology.write_text(git("show", f"{revision}:inventories/demo.yml"))

    done = Cli(topology).run("validate", "--upgrade-from", revision, "--name", NAME, "--json", check=False)

    assert done.returncode == 0, done.stdout[-6000:] + done.stderr[-3000:]
    found = json.loads(done.stdout.splitlines()[-1])["upgrade"]
    assert {step["name"]: step["verdict"] for step in found["steps"]} == dict.fromkeys(STEPS, "ok")
    assert found["changes"], f"nothing differs from {revision}: it proves nothing"
    assert (found["missing"], found["acknowledged"] > 0) == ([], True)
