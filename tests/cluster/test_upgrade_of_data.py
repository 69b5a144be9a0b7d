"""Events of an early release are complete in a real HBase: by way of the upgrade stop, and from its backup.

tests/fault/ha/test_after_upgrade.py shows the same for the last release.
"""

import pytest

from primetime.inventory.records import upgrade_stop
from tests.conftest import Cli
from tests.support.checkouts import RELEASES, checkout

pytestmark = [pytest.mark.release, pytest.mark.needs("history")]

EVENTS = 5000
FIRST_WITH_BACKUPS = "0.2.0"  # tests/unit/repo/test_stored_data.py opens the recorded data of the other releases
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


def test_events_of_a_release_outlast_the_upgrade_and_a_restore(tmp_path, monkeypatch):
    monkeypatch.setenv("PRIMETIME_HOME", str(tmp_path / "home"))
    topology, backups = tmp_path / "test-old-data.yml", str(tmp_path / "backups")
    topology.write_text(TOPOLOGY)
    then, now = Cli(topology, checkout(tmp_path / "release", RELEASES[FIRST_WITH_BACKUPS])), Cli(topology)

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
        then.run("backup", "--to", backups)
        assert f"revision {upgrade_stop.REVISION}" in now.run("converge", check=False).stderr
        Cli(topology, checkout(tmp_path / "stop", upgrade_stop.REVISION)).run("converge")
        now.run("converge")
        require_all(events)
    finally:
        assert now.json("down", "--yes", "--purge")["left"] == []

    with now.converged():
        now.run("restore", "--from", backups)
        now.run("ledger", "reconcile", "--apply")
        now.run("ledger", "accept", "--yes")  # the deleted collector had open segments
        require_all(events)
