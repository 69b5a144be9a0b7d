"""The incidents of a live show. Those of SILENT need only a shell on the hosts, so they work with any provider."""

import json
import os
import signal
import time
from collections.abc import Iterator
from contextlib import AbstractContextManager, contextmanager
from dataclasses import replace
from functools import partial
from pathlib import Path
from typing import Any

from primetime.drivers.nspawn import cgroup
from primetime.drivers.nspawn.driver import NspawnNodeDriver
from primetime.drivers.nspawn.state import Network
from roles.monitoring.settings import Monitoring
from tests.support.docs.operations_page import REPAIRS, lines_under
from tests.support.monitoring.on_call import WATCH, Incident, Site
from tests.support.waiting import CLUSTER_S, wait_for

METRICS, SPOOL, REDIS = "/var/lib/primetime-prometheus", "/var/spool/primetime", "/var/lib/primetime-redis"
STORE, COLLECTOR, WAREHOUSE = "store-1", "collector-2", "warehouse-1"
SILENCE_S = 90  # longer than the time between two heartbeats


@contextmanager
def script(node: str, text: str, site: Site) -> Iterator[None]:
    site.console(node, text)
    yield


@contextmanager
def small_disk(node: str, folder: str, units: str, site: Site) -> Iterator[None]:
    """Give a folder a file system of its own, with 100 MB of room."""

    def move(change: str) -> None:
        copy = f"cp -a {folder} /var/tmp/moved; {change}; cp -a /var/tmp/moved/. {folder}; rm -r /var/tmp/moved"
        site.console(node, f"set -e; systemctl stop {units}; {copy}; systemctl start {units}")

    move(f"mount -t tmpfs -o size=$(($(du -sm {folder} | cut -f1) + 100))M small {folder}")
    try:
        yield
    finally:
        move(f"umount {folder}; find {folder} -mindepth 1 -delete")


@contextmanager
def full_disk(node: str, folder: str, site: Site) -> Iterator[None]:
    """A stray program takes all room, until the operator finds it."""
    fill = f"while sleep 1; do cat /dev/zero >>{folder}/dump 2>/dev/null; done"
    site.console(node, f"mountpoint {folder} && systemd-run -q --unit=filling sh -c '{fill}'")
    try:
        yield
    finally:
        site.console(node, f"systemctl stop filling; rm {folder}/dump")


@contextmanager
def blind_prometheus(site: Site) -> Iterator[None]:
    """A young Prometheus goes on without storing samples. An older one crashes when it next writes a full chunk."""
    heartbeat = partial(site.console, WATCH, "amtool alert query Watchdog -o json")
    earlier = heartbeat()
    wait_for(lambda: heartbeat() not in (earlier, "[]"), "Prometheus repeats its alerts", CLUSTER_S)
    with full_disk(WATCH, METRICS, site):
        yield
        wait_for(lambda: "Watchdog" not in site.firing(), "the heartbeat's alert ends", CLUSTER_S)


@contextmanager
def faulty_app(setting: str, value: str, site: Site) -> Iterator[None]:
    right = getattr(site.phones, setting)
    setattr(site.phones, setting, value)
    try:
        yield
    finally:
        setattr(site.phones, setting, right)


def second_app(site: Site) -> AbstractContextManager[None]:
    """As many requests for an undeclared show as real votes."""
    return replace(site.phones, show="other").voting()


@contextmanager
def stopped_prometheus(site: Site) -> Iterator[None]:
    """An open incident outlasts both the silence and the restart, after which its alert is pending again."""
    seen = len(sent := site.channels.got["pagerduty"])

    def actions() -> set[str]:
        return {each["event_action"] for each in sent[seen:] if f"base_exporter on {COLLECTOR}" in json.dumps(each)}

    site.console(COLLECTOR, "systemctl stop primetime-base-exporter")
    try:
        wait_for(actions, "the first page", CLUSTER_S)
        site.console(WATCH, "systemctl stop primetime-prometheus")
        yield
        site.console(WATCH, "systemctl start primetime-prometheus")
        wait_for(lambda: "page TargetDown" in site.run("primetime status"), "the alert fires again", CLUSTER_S)
        assert actions() == {"trigger"}
    finally:
        site.console(COLLECTOR, "systemctl start primetime-base-exporter")


def primary(site: Site) -> str:
    def primaries() -> list[str]:
        follows = f"grep ^replicaof {REDIS}/redis.conf || true"
        found = [node for node in site.redis_hosts if not site.console(node, follows)]
        return found if len(found) == 1 else []

    return wait_for(primaries, "Redis has one primary", CLUSTER_S)[0]


@contextmanager
def small_redis_disks(site: Site) -> Iterator[None]:
    first, second = (small_disk(node, REDIS, "primetime-redis", site) for node in site.redis_hosts)
    with first, second:
        wait_for(partial(has_replica, site), "the replica follows again", CLUSTER_S)
        yield


def has_replica(site: Site) -> bool:
    address = "$(grep -o 'http://[0-9.]*' /etc/prometheus/amtool.yml)"
    linked = "min_over_time(redis_master_link_up[15s]) == 1 and redis_master_link_up offset 15s"
    return "=> 1" in site.console(WATCH, f"promtool query instant {address}:{Monitoring.prometheus_port} '{linked}'")


def full_primary(site: Site) -> AbstractContextManager[None]:
    return full_disk(primary(site), REDIS, site)


@contextmanager
def _without_failover(site: Site) -> Iterator[None]:
    for host in site.redis_hosts:
        site.console(host, "systemctl stop primetime-redis-sentinel")
    try:
        yield
    finally:
        for host in site.redis_hosts:
            site.console(host, "systemctl start --no-block primetime-redis-sentinel")


@contextmanager
def hung_primary(site: Site) -> Iterator[None]:
    """A replica that is behind may be promoted during the repair, and its missed events would be another incident."""
    wait_for(partial(has_replica, site), "the replica follows", CLUSTER_S)
    node = primary(site)
    (other,) = set(site.redis_hosts) - {node}
    seen = len(sent := site.channels.got["pagerduty"])
    try:
        with _without_failover(site):
            site.console(node, "systemctl kill -s STOP primetime-redis")
            yield
            wait_for(lambda: f"redis_sentinel on {other}" in json.dumps(sent[seen:]), "the second page", CLUSTER_S)
    finally:
        for line in lines_under(REPAIRS, "Hung", "sh example"):
            site.run(line.replace("HOST", node).replace("UNIT", "primetime-redis"))


@contextmanager
def damaged_primary(site: Site) -> Iterator[None]:
    """Its restart beats the Sentinels, which are stopped for that time. The replica's copy must survive."""
    show, node = site.phones.show, primary(site)
    site.run(f"primetime poll open {show} year && primetime poll close {show} year")
    with _without_failover(site):
        newest = f"$(ls -t {REDIS}/appendonlydir/*.incr.aof | head -n 1)"
        damage = f"dd if=/dev/zero bs=512 seek=1 count=1 conv=notrunc of={newest}"
        site.console(node, f"{damage} && systemctl kill -s KILL primetime-redis && sleep 6")
    yield
    wait_for(lambda: primary(site) != node, "the replica takes over", CLUSTER_S)
    assert json.loads(site.run("primetime ledger reconcile --json").splitlines()[-1])["different"] == 0
    assert json.loads(site.phones.request(0, "GET", f"/polls/{show}/year")[1])["state"] == "closed"


def _node(site: Site, name: str) -> Any:
    return next(node for node in NspawnNodeDriver(site.name).list_nodes() if node.name == name)


@contextmanager
def dead_host(name: str, site: Site) -> Iterator[None]:
    (node := _node(site, name)).driver.ex_kill(node)
    yield


@contextmanager
def hung_host(name: str, site: Site) -> Iterator[None]:
    group = Network(site.name).cgroup(name)
    for pid in cgroup.processes(group):
        cgroup.signal_member(pid, group, signal.SIGSTOP)
    yield


@contextmanager
def lost_packets(site: Site) -> Iterator[None]:
    (node := _node(site, COLLECTOR)).driver.ex_loss(node, 100)
    try:
        yield
    finally:
        node.driver.ex_heal(node)


@contextmanager
def dead_monitoring(site: Site) -> Iterator[None]:
    beats = site.channels.got["heartbeat"]
    with dead_host(WATCH, site):
        last = len(beats)
        time.sleep(SILENCE_S)
        assert 0 < last == len(beats)
        yield
    wait_for(lambda: len(beats) > last, "the heartbeat is back", CLUSTER_S)


@contextmanager
def refusing_slack(site: Site) -> Iterator[None]:
    """A stopped service makes the ticket that Slack refuses."""
    site.channels.revoked.add("slack")
    site.console(COLLECTOR, "systemctl stop primetime-logs-sender")
    try:
        yield
    finally:
        site.channels.revoked.clear()
        site.console(COLLECTOR, "systemctl start primetime-logs-sender")


@contextmanager
def suspended_verify(site: Site) -> Iterator[None]:
    with site.start("exec primetime verify") as colleague:
        tasks = Path(f"/proc/{colleague.pid}/task")
        wait_for(lambda: len(list(tasks.iterdir())) > 1, "verify asks the hosts", CLUSTER_S)
        os.kill(colleague.pid, signal.SIGSTOP)
        try:
            with dead_host(WAREHOUSE, site):
                yield
        finally:
            colleague.terminate()
            os.kill(colleague.pid, signal.SIGCONT)
            colleague.communicate()


_DAMAGE_ZOOKEEPER = """systemctl stop primetime-zookeeper
for file in /var/lib/zookeeper/version-2/log.* /var/lib/zookeeper/version-2/snapshot.*; do
    printf damaged | dd of=$file bs=1 seek=40 conv=notrunc
done
systemctl start --no-block primetime-zookeeper"""
_SHIFT_WAREHOUSE = (
    "runuser -u postgres -- psql -q -h /run/primetime-warehouse warehouse"
    """ -c "TRUNCATE events; UPDATE positions SET position = '1:0'" """
)
_NOT_STORED = f"Votes are not stored: .* on {STORE} does not answer"

SILENT = (
    Incident(
        "wrong_show_name",
        partial(faulty_app, "show", "qiuz"),
        pages=1,
        alerts=["VotesNotAccepted"],
        message=r"Votes are not accepted: the show is not declared \(400\), most often on collector-",
    ),
    Incident(
        "prometheus_disk_full",
        blind_prometheus,
        disk=partial(small_disk, WATCH, METRICS, "primetime-prometheus"),
        pages=1,
        alerts=["MonitoringBlind"],
        message=f"Prometheus on {WATCH} (stores no samples|has stopped or hangs), .* Its disk may be full",
        repairs=["Out of space"],
        words={"HOST": WATCH, "FOLDER": METRICS},
    ),
    Incident("redis_file_damaged", damaged_primary, pages=0),
)
OTHERS = (
    Incident(
        "regionserver_hangs",
        partial(script, STORE, "systemctl kill -s STOP primetime-hbase-regionserver"),
        pages=1,
        message=_NOT_STORED,
        alerts=["VotesNotStored", "TargetDown", "RegionServerDead"],
        repairs=["Find the state", "Hung"],
        words={"HOST": STORE, "UNIT": "primetime-hbase-regionserver"},
    ),
    Incident(
        "spool_disk_full",
        partial(full_disk, COLLECTOR, SPOOL),
        disk=partial(small_disk, COLLECTOR, SPOOL, "primetime-collector primetime-shipper"),
        pages=1,
        alerts=["CollectorNotReady"],
        message=f"{COLLECTOR} runs, but accepts no events",
        repairs=["Out of space"],
        words={"HOST": COLLECTOR, "FOLDER": SPOOL},
    ),
    Incident(
        "zookeeper_log_damaged",
        partial(script, "redis-2", _DAMAGE_ZOOKEEPER),
        pages=1,
        message="ZooKeeper on redis-2 does not serve",
        repairs=["ZooKeeper"],
        words={"HOST": "redis-2"},
    ),
    Incident(
        "redis_disk_full",
        full_primary,
        disk=small_redis_disks,
        pages=0,  # the replica takes over
        alerts=["RedisReplicaBroken"],
        message="The Redis replica on .* does not follow",
        channel="slack",
    ),
    Incident(
        "redis_hangs_without_failover",
        hung_primary,
        pages=2,  # the stopped Sentinel of the other host is a second cause
        alerts=["VotesNotCounted"],
        message="Votes are not counted: redis on redis-. does not answer",
    ),
    Incident(
        "warehouse_dead",
        partial(dead_host, WAREHOUSE),
        pages=0,
        message=f".* on {WAREHOUSE} ",
        channel="slack",
        repairs=["A stopped host"],
        words={"HOST": WAREHOUSE, "UNIT": "primetime-warehouse"},
    ),
    Incident(
        "store_host_hangs",
        partial(hung_host, STORE),
        pages=1,
        message=_NOT_STORED,
        alerts=["TargetDown", "QuorumThin", "SpoolOld"],
        repairs=["On local hosts", "A stopped host"],
        words={"HOST": STORE},
    ),
    Incident(
        "wrong_token_key",
        partial(faulty_app, "key", "another key"),
        pages=1,
        message="Votes are not accepted: the token is signed with an unknown key",
        alerts=["EventsUnverified"],
    ),
    Incident(
        "collector_drops_packets",
        lost_packets,
        pages=1,
        message=f".* on {COLLECTOR} ",
        alerts=["TargetDown", "EndpointSilent"],
        words={"HOST": COLLECTOR, "UNIT": "primetime-collector"},
    ),
    Incident(
        "log_sender_stopped",
        partial(script, COLLECTOR, "systemctl stop primetime-logs-sender"),
        pages=0,
        alerts=["ServiceStopped"],
        message=f"primetime-logs-sender.service on {COLLECTOR} does not stay running",
        channel="slack",
        words={"HOST": COLLECTOR, "UNIT": "primetime-logs-sender"},
    ),
    Incident(
        "slack_refuses",
        refusing_slack,
        pages=0,
        alerts=["NotificationsFailing"],
        message=".* cannot deliver messages by slack",
    ),
    Incident(
        "warehouse_data_lost",
        partial(script, WAREHOUSE, _SHIFT_WAREHOUSE),
        pages=0,
        message=f"The warehouse on {WAREHOUSE} has missed",
        channel="slack",
    ),
    Incident(
        "some_requests_refused",
        second_app,
        pages=0,
        alerts=["RequestsRefused"],
        message=".* of the requests are refused: the show is not declared",
        channel="slack",
    ),
    Incident("prometheus_stopped", stopped_prometheus, pages=2, message=f"Prometheus on {WATCH} has stopped"),
    Incident("colleague_verifies", suspended_verify, pages=0, repairs=["A stopped host"]),
    Incident("monitoring_host_dead", dead_monitoring, pages=0, repairs=["A stopped host"]),
)
FIRED_ON_AIR = {"Watchdog", *(alert for incident in (*SILENT, *OTHERS) for alert in incident.alerts)}
