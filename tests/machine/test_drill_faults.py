"""The faults of drills silence a real host, and their repairs bring it back."""

from collections.abc import Iterator

import pytest

from primetime.core import ssh
from primetime.core.errors import PrimetimeError
from primetime.core.paths import home
from primetime.inventory.live import live
from primetime.shows.drills.changes import Changes, drilling
from primetime.topology import Topology, load
from primetime.workflows.control.session_state import DRILL, StateFile
from tests.conftest import Cli
from tests.support.waiting import CLUSTER_S, wait_for

pytestmark = pytest.mark.release

NAME, HOST = "test-drill-faults", "collector-1"
TOPOLOGY = f"""\
name: {NAME}
provider: nspawn
image: bookworm
shows: [drill]
partial: true
groups:
  collector: {{roles: [collector], count: 1, memory_mb: 384}}
"""


@pytest.fixture(scope="module")
def topology(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Topology]:
    file = tmp_path_factory.mktemp("topology") / "t.yml"
    file.write_text(TOPOLOGY)
    with Cli(file).converged():
        yield load(str(file))


def wait_until_back(changes: Changes) -> None:
    wait_for(lambda: changes.control.accepts(HOST), "the collector accepts events", CLUSTER_S)


@pytest.mark.parametrize("over_ssh", [False, True])
def test_a_host_is_silent_until_its_faults_are_repaired(topology: Topology, over_ssh: bool) -> None:
    with drilling(topology, print, print) as changes:
        changes.control.cannot_break = "as on EC2" if over_ssh else ""
        for faults in ([changes.kill], [changes.unplug], [changes.unplug, changes.kill]):
            wait_until_back(changes)
            for fault in faults:
                fault(HOST)
            assert not changes.control.accepts(HOST)
            assert len(changes.repair_all()) == len(faults)
        wait_until_back(changes)


def test_a_killed_service_starts_again_and_an_unknown_one_is_named(topology: Topology) -> None:
    with drilling(topology, print, print) as changes:
        config = changes.control.inventory.located[HOST].ssh_config
        restarts = "systemctl show --value -p NRestarts primetime-collector"
        before = int(ssh.run(config, HOST, restarts))
        changes.crash("collector", HOST)
        wait_for(lambda: int(ssh.run(config, HOST, restarts)) > before, "systemd restarts it", CLUSTER_S)
        ssh.run(config, HOST, "systemctl start primetime-collector")  # waits for the end of that start
        with pytest.raises(PrimetimeError, match=r"primetime-redis.service is not running: choose from .*collector"):
            changes.crash("redis", HOST)


def test_faults_are_repaired_after_ctrl_c_and_by_the_next_drill(topology: Topology) -> None:
    with pytest.raises(KeyboardInterrupt), drilling(topology, print, print) as changes:
        changes.kill(HOST)
        raise KeyboardInterrupt
    assert not live(topology).down

    Changes(live(topology), StateFile(NAME, DRILL), print).kill(HOST)  # as a drill that is killed
    warnings: list[str] = []
    with drilling(topology, print, warnings.append) as changes:
        wait_until_back(changes)
    assert warnings == [f"an earlier drill was not finished: started {HOST}"]
    assert not (home() / DRILL / f"{NAME}.json").exists()
