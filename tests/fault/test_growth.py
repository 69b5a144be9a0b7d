"""The README's `small` grows to the recommended roles while phones send, and loses a host.

On the way, Ctrl-C interrupts the removal of a DataNode and the move of a NameNode, and a disk is destroyed after each.
The tests change one cluster in turn. With `--on`, a walk can continue at the test that has failed.
"""

import json
import re
import shlex
from collections.abc import Iterator
from pathlib import Path

import pytest
import yaml

from primetime.core import http_client
from primetime.core.paths import REPO
from primetime.inventory.clients.redis import client_of
from primetime.inventory.live import live
from primetime.inventory.providers import driver_for
from primetime.rolespec.datanode_lists import EXCLUDE
from primetime.shows.flow import firing_alerts
from primetime.topology import load
from tests.support.docs.documented import fenced
from tests.support.hosts import interruptions
from tests.support.hosts.edited_cluster import Edited
from tests.support.hosts.edits import Document
from tests.support.hosts.steady_phones import require_stored, sending
from tests.support.waiting import CLUSTER_S, wait_for

pytestmark = pytest.mark.release

SHOW, TALLY = "quiz", "tally:quiz:growth"


def documented(page: str, part: str) -> Document:
    return dict(yaml.safe_load(next(text for kind, text in fenced(REPO / page) if kind == "yaml" and part in text)))


def recommended(group: str, count: int, memory_mb: int) -> Document:
    roles = documented("docs/hosts/servers-production.md", "provider: ssh")["groups"][group]["roles"]
    return {"roles": roles, "count": count, "memory_mb": memory_mb}


@pytest.fixture(scope="module")
def cluster(tmp_path_factory: pytest.TempPathFactory, request: pytest.FixtureRequest) -> Iterator[Edited]:
    if running := request.config.getoption("--on"):
        yield Edited(Path(running))
        return
    small = documented("README.md", "name: small") | {"name": "test-growth"}
    with Edited.of(tmp_path_factory.mktemp("topology"), small).converged() as cli:
        yield Edited(cli.topology)


@pytest.fixture(autouse=True)
def phones(cluster: Edited) -> Iterator[set[str]]:
    """The ids that were acknowledged in this test and in all earlier ones."""
    file = cluster.topology.with_suffix(".ids")
    with sending(cluster, SHOW) as acknowledged:
        acknowledged.update(file.read_text().split() if file.exists() else ())
        yield acknowledged
    file.write_text("\n".join(acknowledged))


def require_new_events_stored(cluster: Edited, acknowledged: set[str]) -> None:
    before = len(acknowledged)
    wait_for(lambda: len(acknowledged) > before + 10, "further events are acknowledged")
    require_stored(cluster, acknowledged, SHOW)


def count_copies_of_open_logs(cluster: Edited) -> set[int]:
    """By Hadoop's own command, and so independently of `verify`."""
    report = cluster.ssh("store-1", "hdfs fsck /hbase -openforwrite -files -blocks -locations")
    open_log = r"/WALs/.*OPENFORWRITE.*\s+Under Construction Block:\n.* Expected_repl=(\d+)"
    return {int(copies) for copies in re.findall(open_log, report)}


def edit(cluster: Edited, **groups: Document | None) -> list[str]:
    """Put these groups above the others, or delete them. Returns the lines of `plan`."""
    document = cluster.document
    merged = {**groups, **document["groups"], **groups}
    cluster.declare(document | {"groups": {name: group for name, group in merged.items() if group}})
    print(text := cluster.run("plan").stdout, flush=True)
    return text.splitlines()


def follow(cluster: Edited, plan: list[str], start: str) -> None:
    """Run the commands in a line of the plan."""
    [line] = [line for line in plan if line.startswith(start)]
    commands = re.findall(r"primetime (.+?)(?= and |$)", line)
    assert commands
    for command in commands:
        cluster.run(*shlex.split(command))


def counted(cluster: Edited) -> int:
    return int(client_of(live(load(str(cluster.topology)))).hget(TALLY, "a"))


def require_health(cluster: Edited) -> None:
    url = "http://{}:{}/api/v1/alerts".format(*live(load(str(cluster.topology))).endpoint("monitoring", "prometheus"))
    labels = []

    def is_quiet() -> bool:
        with http_client.urlopen(url, 30) as response:
            labels[:] = [alert["labels"] for alert in json.load(response)["data"]["alerts"]]
        has_heartbeat = any(each["alertname"] == "Watchdog" for each in labels)
        return has_heartbeat and not any(each.get("severity") in firing_alerts.SEVERITIES for each in labels)

    def has_all_copies() -> bool:
        report = cluster.ssh("master-1", "hdfs fsck /")
        return "is HEALTHY" in report and bool(re.search(r"Average block replication:\s+3\.0\n", report))

    wait_for(has_all_copies, "fsck finds three copies of each block", CLUSTER_S)
    cluster.require_checks()
    try:
        wait_for(is_quiet, "no alert is pending or firing", 3 * CLUSTER_S)
    except AssertionError:
        raise AssertionError(labels) from None


def test_the_small_cluster_has_events_and_counts(cluster: Edited, phones: set[str]) -> None:
    client_of(live(load(str(cluster.topology)))).hincrby(TALLY, "a", 1000)
    require_stored(cluster, phones, SHOW)


def test_a_second_datanode_gives_the_open_logs_two_copies(cluster: Edited, phones: set[str]) -> None:
    edit(cluster, extra=documented("docs/run/store-changes.md", "extra:")["extra"])
    cluster.run("up", "--yes")
    cluster.run("converge")
    assert count_copies_of_open_logs(cluster) == {2}
    assert cluster.json("converge")["changes"] == []
    require_stored(cluster, phones, SHOW)


def test_a_datanode_that_is_kept_after_ctrl_c_has_its_copies_again(cluster: Edited, phones: set[str]) -> None:
    extra = cluster.document["groups"]["extra"]
    edit(cluster, extra=None)
    assert "to keep the host, declare it again and run" in interruptions.interrupt_removal(cluster, "extra-1")
    wait_for(lambda: 1 in count_copies_of_open_logs(cluster), "a new log has a single copy", CLUSTER_S)
    require_new_events_stored(cluster, phones)

    edit(cluster, extra=extra)
    cluster.run("converge")
    assert count_copies_of_open_logs(cluster) == {2}
    assert interruptions.open_steps(cluster) == []
    cluster.require_checks()


def test_the_disk_that_had_the_single_copy_is_destroyed(cluster: Edited, phones: set[str]) -> None:
    """The RegionServer of the kept host dies at the same time, so its latest events are only in its log."""

    def has_logged_events() -> bool:
        logs = "hdfs dfs -ls -C '/hbase/WALs/extra-1,*'"
        return "column=e:" in cluster.ssh("extra-1", f"hbase wal --tables events $({logs}) 2>/dev/null || true")

    wait_for(has_logged_events, "the balancer has given it regions", CLUSTER_S)
    cluster.ssh("extra-1", "systemctl kill -s STOP primetime-hbase-regionserver")
    cluster.ssh("store-1", "systemctl stop primetime-hdfs-datanode && rm -r /var/lib/hdfs/data/current")
    cluster.ssh("extra-1", "systemctl kill -s KILL primetime-hbase-regionserver")
    cluster.ssh("store-1", "systemctl start primetime-hdfs-datanode")
    require_new_events_stored(cluster, phones)
    cluster.require_checks()


def test_a_timer_replaces_such_a_log_too_and_the_advised_command_ends_the_removal(
    cluster: Edited, phones: set[str]
) -> None:
    edit(cluster, extra=None)
    step = interruptions.interrupt_removal(cluster, "extra-1")
    wait_for(lambda: 1 in count_copies_of_open_logs(cluster), "a new log has a single copy", CLUSTER_S)
    cluster.ssh("store-1", f"truncate -s 0 {EXCLUDE} && hdfs dfsadmin -refreshNodes")  # as a failed removal does
    wait_for(lambda: count_copies_of_open_logs(cluster) == {2}, "the timer has replaced that log", CLUSTER_S)

    cluster.run(*interruptions.ending_command(step))
    assert interruptions.open_steps(cluster) == []
    cluster.run("converge")
    require_new_events_stored(cluster, phones)


def test_one_edit_leads_to_the_recommended_roles(cluster: Edited, phones: set[str]) -> None:
    plan = edit(
        cluster,
        watch=recommended("watch", 1, 768),
        master=recommended("master", 2, 1536),
        data=recommended("store", 2, 1792),
        store=recommended("store", 1, 2816),
    )
    assert any(line.endswith(": hdfs/namenode leaves store-1 and joins on master-2") for line in plan)
    cluster.run("up", "--yes")
    step = interruptions.interrupt_move_of_namenode(cluster, staying="master-1")
    require_new_events_stored(cluster, phones)
    cluster.run(*interruptions.ending_command(step))
    assert interruptions.open_steps(cluster) == []
    assert cluster.ssh("store-1", "cat /var/lib/zookeeper/myid") == "1\n"
    assert counted(cluster) == 1000
    require_stored(cluster, phones, SHOW)


def test_the_first_redis_host_leaves(cluster: Edited) -> None:
    follow(cluster, edit(cluster, cache=None), "not declared: cache-1")
    cluster.run("converge")  # as `down --node` says: the other hosts still name it


def test_nothing_is_left_from_the_changes(cluster: Edited) -> None:
    require_health(cluster)
    assert counted(cluster) == 1000
    assert "no changes" in edit(cluster, **dict(reversed(cluster.document["groups"].items())))
    assert cluster.json("converge")["changes"] == []


def test_a_host_is_destroyed_with_its_disk(cluster: Edited, phones: set[str]) -> None:
    driver = driver_for(load(str(cluster.topology)))
    driver.destroy_node(next(node for node in driver.list_nodes() if node.name == "data-1"))
    require_new_events_stored(cluster, phones)
    assert "is HEALTHY" in cluster.ssh("master-1", "hdfs fsck /")
