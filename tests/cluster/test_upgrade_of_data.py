"""Events of an early release are complete in a real HBase: by way of the upgrade stops, and from its backup.

tests/fault/ha/test_after_upgrade.py shows the same for the last release.
"""

import re
from pathlib import Path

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


def converge_by_way_of_stops(cli: Cli, folder: Path) -> list[str]:
    """Converge, after the release that a refusal names, which may name an earlier one. Returns their revisions."""
    attempt = cli.run("converge", check=False)
    if attempt.returncode == 0:
        return []
    named = re.search(r"revision ([0-9a-f]{8})", attempt.stderr)
    assert named, attempt.stdout[-3000:] + attempt.stderr[-6000:]
    revision = named[1]
    stop = Cli(cli.topology, checkout(folder / revision, revision))
    earlier = converge_by_way_of_stops(stop, folder)
    cli.run("converge")
    return [*earlier, revision]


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
        assert converge_by_way_of_stops(now, tmp_path)[-1:] == [upgrade_stop.REVISION]
        require_all(events)
    finally:
        assert now.json("down", "--yes", "--purge")["left"] == []

    with now.converged():
        now.run("restore", "--from", backups)
        now.run("ledger", "reconcile", "--apply")
        now.run("ledger", "accept", "--yes")  # the deleted collector had open segments
        require_all(events)
