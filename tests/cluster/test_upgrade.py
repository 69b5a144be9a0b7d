"""`validate --upgrade-from`: this revision converges hosts of the last release while phones send, and loses nothing."""

import json
from pathlib import Path

import pytest

from primetime.project.upgrade_trial.trial import STEPS
from tests.conftest import Cli
from tests.support.checkouts import LAST_RELEASE, RELEASES, git

pytestmark = pytest.mark.release

NAME = "test-up"


@pytest.mark.needs("history")
def test_an_upgrade_while_phones_send_loses_nothing_and_leaves_no_changes(tmp_path: Path) -> None:
    """The topology stays that of the earlier revision's demo, which this revision must still accept."""
    revision = RELEASES[LAST_RELEASE]
    topology = tmp_path / "t.yml"
    topology.write_text(git("show", f"{revision}:inventories/demo.yml"))

    done = Cli(topology).run("validate", "--upgrade-from", revision, "--name", NAME, "--json", check=False)

    assert done.returncode == 0, done.stdout[-6000:] + done.stderr[-3000:]
    found = json.loads(done.stdout.splitlines()[-1])["upgrade"]
    assert {step["name"]: step["verdict"] for step in found["steps"]} == dict.fromkeys(STEPS, "ok")
    assert found["changes"], f"nothing differs from {revision}: it proves nothing"
    assert (found["missing"], found["acknowledged"] > 0) == ([], True)
