"""Events of the releases before the upgrade stop are complete in a real HBase: by way of the stop, and from a backup.

test_released_project.py shows the same for the last release.
"""

import pytest

from primetime.inventory.records import upgrade_stop
from tests.conftest import Cli
from tests.support.checkouts import RELEASES, build_first_image, checkout

pytestmark = [pytest.mark.release, pytest.mark.needs("history")]

EVENTS = 5000
# The first releases with events, with backups and with today's backups, and the last one before the stop.
# tests/unit/repo/test_stored_data.py opens the recorded data of the others.
BEFORE_STOP = ["0.1.0", "0.2.0", "0.3.0", "0.10.0"]
TOPOLOGY = """\
name: test-old-data
provider: nspawn
image: bookworm
shows: [quiz]
groups:
  collector: {roles: [collector, shipper, redis], count: 1, memory_mb: 640}
  store:
    roles: [zookeeper, hdfs/namenode, hdfs/datanode, hbase/master, hbase/regionserver, hbase/thrift]
    count: 1
    memory_mb: 2816
settings:
  hdfs_replication: 1
"""


@pytest.mark.parametrize("version", BEFORE_STOP)
def test_events_of_a_release_outlast_the_upgrade_and_a_restore(tmp_path, monkeypatch, version):
    monkeypatch.setenv("PRIMETIME_HOME", str(tmp_path / "home"))
    topology, backups = tmp_path / "test-old-data.yml", str(tmp_path / "backups")
    topology.write_text(TOPOLOGY)
    then, now = Cli(topology, checkout(tmp_path / "release", RELEASES[version])), Cli(topology)
    has_backups = version != "0.1.0"
    if version == "0.1.0":
        build_first_image(then.repository)

    def require_all(events):
        assert now.run("events", "quiz").stdout.splitlines() == events
        assert now.json("ledger", "--every-id")["problems"] == []
        assert now.json("ledger", "reconcile")["different"] == 0

    try:
        then.run("up", "--yes")
        then.run("converge")
        then.run("rehearse", "--show", "quiz", "--updates", str(EVENTS))
        events = then.run("events", "quiz").stdout.splitlines()
        assert len(events) >= EVENTS
        if has_backups:
            then.run("backup", "--to", backups)
        assert f"revision {upgrade_stop.REVISION}" in now.run("converge", check=False).stderr
        Cli(topology, checkout(tmp_path / "stop", upgrade_stop.REVISION)).run("converge")
        now.run("converge")
        require_all(events)
        if not has_backups:
            now.run("backup", "--to", backups)
    finally:
        assert now.json("down", "--yes", "--purge")["left"] == []

    with now.converged():
        now.run("restore", "--from", backups)
        now.run("ledger", "reconcile", "--apply")
        now.run("ledger", "accept", "--yes")  # the deleted collector had open segments
        require_all(events)
