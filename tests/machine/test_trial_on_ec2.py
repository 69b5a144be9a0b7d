"""`test --aws` with all its steps, on a laptop outside the simulated EC2."""

import json
import subprocess
import sys
import time
from collections.abc import Iterator
from datetime import UTC, datetime
from pathlib import Path

import pytest

from primetime.core.paths import REPO
from tests.conftest import Cli
from tests.support.aws.moto_server import REGION
from tests.support.docs.ec2_page import Reader
from tests.support.simulated_ec2 import laptop
from tests.support.simulated_ec2.account import FILL_CACHE, simulated_account
from tests.support.simulated_ec2.cluster import Cluster
from tests.support.simulated_ec2.instances import SimulatedEc2
from tests.support.simulated_ec2.sizes import with_two_hosts

pytestmark = pytest.mark.release


@pytest.fixture
def aws(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[SimulatedEc2]:
    monkeypatch.setenv("PRIMETIME_HOME", str(tmp_path / "home"))
    page = Reader(tmp_path, Cli(tmp_path).execute)
    page.create_project(with_two_hosts)
    page.run(f"{sys.executable} -c '{FILL_CACHE}'")
    with simulated_account() as made:
        yield made


def test_the_trial_passes_with_a_new_address_a_member_lost_on_air_and_a_parking(
    aws: SimulatedEc2, tmp_path: Path
) -> None:
    command = [*aws.laptop.enter(REPO, outside=True), sys.executable, "-m", "tests.support.simulated_ec2.small_trial"]
    command += ["test", "--aws", REGION, "--controllers", laptop.ADDRESS, "--yes"]
    was_stopped = set()
    with subprocess.Popen(command, stdin=subprocess.DEVNULL) as trial:
        try:
            while trial.poll() is None:
                aws.hooks.time_is(datetime.now(UTC))
                was_stopped |= aws.stopped
                time.sleep(0.2)
        finally:
            trial.kill()
    [file] = tmp_path.glob("home/aws-tests/*/report.json")
    report = json.loads(file.read_text())
    others = {step["name"]: step["outcome"] for step in report["steps"] if step["outcome"] != "proved"}
    assert (others, report["allowances"]) == ({"crowd": "not_proved"}, {}), "containers have no ENA"
    assert [(run["acked"], run["missing"], run["unopened"]) for run in report["rehearsals"]] == [
        (200, 0, 0),
        (4000, 0, 0),
    ]
    assert (report["release"], len(report["launch_seconds"]), len(was_stopped)) == ("trixie", 3, 1)
    assert report["sync_ms"] is not None and report["own_endpoints"]
    assert (trial.returncode, aws.authority.refused, aws.client("iam").list_roles()["Roles"]) == (3, [], [])
    Cluster.wait_until(lambda: not aws.hosts, "hosts still run")
