"""Three broadcasts of one series on hosts, with the same viewers and one converge. The tests run in order."""

import json
import os
import re
import time
import urllib.request
from datetime import UTC, datetime, timedelta
from pathlib import Path

import pytest

from primetime.core import http_client
from primetime.core.event import ulid
from primetime.core.paths import home
from primetime.data.storage.hbase import admin
from primetime.inventory import phones
from primetime.inventory.clients.redis import client_of
from primetime.inventory.live import live
from primetime.topology import load
from tests.conftest import Cli
from tests.support.waiting import CLUSTER_S, LostEvent, wait_for

pytestmark = pytest.mark.release

FIRST = datetime.now(UTC) - timedelta(weeks=2, minutes=5)
OLDEST, MIDDLE, ON_AIR = (f"quiz-{FIRST + timedelta(weeks=week):%Y%m%d}" for week in range(3))
CHOICES = {OLDEST: "aaaab", MIDDLE: "bbbaa", ON_AIR: "abbbb"}  # of the viewers u-0 to u-4
TOPOLOGY = f"""\
name: test-series
provider: nspawn
image: bookworm
shows:
  - {{name: quiz, start: "{FIRST:%Y-%m-%d %H:%M}", time_zone: UTC,
     lasts: 20h, updates: 1e3, within: 5s, repeat: weekly}}
keep_shows: 2
polls: {{q1: [a, b]}}
groups:
  collector: {{roles: [collector, shipper], count: 1, memory_mb: 384}}
  store:
    roles: [zookeeper, hdfs/namenode, hdfs/datanode, hbase/master, hbase/regionserver, hbase/thrift]
    count: 1
    memory_mb: 2816
  redis: {{roles: [redis], count: 1, memory_mb: 256}}
  warehouse: {{roles: [warehouse], count: 1, memory_mb: 512}}
backup: none
notify: none
settings: {{hdfs_replication: 1, collector_tokens: required, collector_origins: []}}
"""


@pytest.fixture(scope="module")
def cli(tmp_path_factory):
    path = tmp_path_factory.mktemp("topology") / "test-series.yml"
    path.write_text(TOPOLOGY)
    # A restore would erase the viewers that an earlier run with plain pytest has forgotten.
    (home() / "erasures" / "test-series.json").unlink(missing_ok=True)
    with Cli(path).converged() as converged:
        yield converged


@pytest.fixture(scope="module")
def inventory(cli):
    return live(load(str(cli.topology)))


def vote(inventory, show, choices, pos_ms, first_viewer=0):
    events = [
        {"id": ulid(int(time.time() * 1000), int.from_bytes(os.urandom(10))), "show": show, "pos_ms": pos_ms}
        | {"user": f"u-{number}", "type": "vote", "data": {"poll": "q1", "choice": choice}}
        for number, choice in enumerate(choices, first_viewer)
    ]
    url = "http://{}:{}/events".format(*inventory.endpoint("collector", "http"))
    request = urllib.request.Request(url, json.dumps(events).encode(), phones.headers(inventory.topology, show))
    http_client.urlopen(request, timeout=CLUSTER_S).close()


def reported(cli, show):
    """The result in a report that has proved that nothing is missing."""

    def proved():
        report = cli.json("show", "report", show, "--output", str(cli.topology.with_name("report.html")), check=False)
        print(report)
        return report["verdict"]["outcome"] == "proved" and Path(report["page"]).read_text()

    page = wait_for(proved, f"a complete report of {show}", CLUSTER_S)
    return {choice: int(votes) for choice, votes in re.findall(r"<tr><td>([ab])</td><td>(\d+)</td>", page)}


def tally(inventory, show):
    return {choice: int(votes) for choice, votes in client_of(inventory).hgetall(f"tally:{show}:q1").items()}


def test_each_broadcast_has_its_own_result_which_no_rehearsal_changes(cli, inventory):
    for pos_ms, show in enumerate(reversed(CHOICES)):  # the oldest has the latest events, at the latest position
        vote(inventory, show, CHOICES[show], pos_ms)
    assert cli.json("rehearse", "--updates", "1000", "--in", "1s")["show"] == "drill"
    assert [reported(cli, show) for show in (OLDEST, MIDDLE, "quiz")] == [
        {"a": 4, "b": 1},
        {"a": 2, "b": 3},
        {"a": 1, "b": 4},
    ]
    assert tally(inventory, "drill") == {}
    for show in CHOICES:
        wait_for(lambda show=show: cli.json("warehouse", "check", show, check=False).get("rows") == 5, show, CLUSTER_S)


def test_the_broadcast_gets_a_go(cli):
    result = cli.json("show", "ready", "quiz", "--output", str(cli.topology.with_name("ready.html")), check=False)
    assert (result["show"], result["verdict"]["reasons"]) == (ON_AIR, [])
    passed = {line["check"] for line in result["checks"] if line["state"] == "passed"}
    assert passed >= {"drift", "redis", "ledger", "counts"}, result


def test_past_broadcasts_keep_only_their_tallies(inventory):
    inventory.host("redis-1").run("systemctl start primetime-redis-tidy && /etc/primetime/redis/tidy 0")
    assert client_of(inventory).keys("vote:quiz*") == [f"vote:{ON_AIR}:q1"]
    assert tally(inventory, MIDDLE) == {"a": 2, "b": 3}


def test_the_oldest_is_deleted_and_the_others_stay(cli):
    assert cli.run("show", "delete", ON_AIR, "--yes", check=False).returncode == 2
    (deleted,) = cli.json("show", "delete", "--old", "--yes")["shows"]
    assert (deleted["show"], deleted["events"], deleted["warehouse_rows"]) == (OLDEST, 5, 5)
    assert cli.run("events", OLDEST).stdout == ""
    assert [reported(cli, show) for show in (MIDDLE, ON_AIR)] == [{"a": 2, "b": 3}, {"a": 1, "b": 4}]


def test_dropped_tables_return_from_a_snapshot_without_a_viewer_who_was_forgotten_since(cli, inventory):
    events = cli.run("events", ON_AIR).stdout
    vote(inventory, ON_AIR, "b", 8, first_viewer=5)
    wait_for(lambda: "u-5" in cli.run("events", ON_AIR).stdout, "the vote in HBase", CLUSTER_S, LostEvent)
    wait_for(lambda: not cli.json("ledger")["totals"]["open"], "a ledger that no longer changes", CLUSTER_S)
    cli.ssh("store-1", "systemctl", "start", "primetime-hbase-snapshot")
    [daily] = cli.json("snapshot", "list")["snapshots"]
    cli.run("forget", "u-5", "--yes")
    gateway = inventory.endpoint("hbase_thrift", "thrift")
    for table in admin.tables(*gateway):
        admin.drop_table(*gateway, table)

    assert cli.run("snapshot", "restore", daily["name"], check=False).returncode == 2
    assert "is on air" in cli.run("snapshot", "restore", daily["name"], "--yes", check=False).stderr
    assert cli.run("snapshot", "restore", "unknown", "--yes", "--during-show", check=False).returncode == 2
    cli.run("snapshot", "restore", daily["name"], "--yes", "--during-show")
    assert cli.run("events", ON_AIR).stdout == events
    taken = cli.json("snapshot", "take")["name"]
    assert [each["name"] for each in cli.json("snapshot", "list")["snapshots"]] == [daily["name"], taken]


def test_forgotten_viewers_leave_all_broadcasts_and_do_not_return_while_hbase_is_down(cli, inventory):
    cli.json("audience", "settle", MIDDLE)
    erased = cli.json("forget", "u-0", "u-1", "--yes")
    assert (erased["events"], erased["warehouse_rows"]) == ({MIDDLE: 2, ON_AIR: 2}, 4)
    assert erased["warehouse_files"] >= 2
    assert (tally(inventory, MIDDLE), tally(inventory, ON_AIR)) == ({"a": 2, "b": 1}, {"b": 3})
    assert cli.json("ledger", "reconcile")["different"] == 0
    assert cli.json("ledger", "--every-id")["problems"] == []
    inventory.host("store-1").run("systemctl stop primetime-hbase-thrift")
    inventory.host("collector-1").run("systemctl restart primetime-shipper")
    vote(inventory, ON_AIR, "aaa", 9)
    wait_for(lambda: "a" in tally(inventory, ON_AIR), "live counts without HBase", CLUSTER_S)
    assert tally(inventory, ON_AIR) == {"a": 1, "b": 2}
