"""The alerts that the tests in this folder really fire: what they break, and what the runbook tells a person to do."""

import os
import re
import subprocess
from collections.abc import Callable
from dataclasses import dataclass
from datetime import UTC, datetime, timedelta
from pathlib import Path
from tempfile import TemporaryDirectory

import yaml

from primetime.certificates import own_authority
from primetime.core.paths import home
from primetime.inventory.live import live
from primetime.topology import load
from tests.alerts import app, disk, spool
from tests.checks.breaking import do
from tests.checks.collector import PEM, RELOAD
from tests.checks.jenkins import another_certificate
from tests.conftest import Cli
from tests.support.waiting import wait_for

Step = Callable[[Cli], None]


def nothing(cli: Cli) -> None:
    """No step."""


@dataclass(frozen=True)
class Fault:
    """`how` breaks it, on the hosts of `cluster`, a fixture. Then its runbook's commands are run, after what that asks
    somebody to do by hand; those with the word SEGMENT for each of `segments`. `after` takes away what only the test
    has made. The `other_alerts` fire and end with `alert`."""

    alert: str
    how: Step
    by_hand: Step = nothing
    segments: Callable[[Cli], list[str]] = lambda cli: []
    after: Step = nothing
    cluster: str = "watched"
    other_alerts: tuple[str, ...] = ()
    unit: str = ""  # stands for UNIT in the runbook

    @property
    def alerts(self) -> tuple[str, ...]:
        return (self.alert, *self.other_alerts)


def stopped(alert: str, service: str, *nodes: str, other_alerts: tuple[str, ...] = ()) -> Fault:
    """A service that does not run."""

    def stop(cli: Cli) -> None:
        for node in nodes:
            cli.ssh(node, "systemctl", "stop", service)

    return Fault(alert, stop, other_alerts=other_alerts, unit=service)


# A text as long as nine tenths of its memory: the user that may load others makes one that may write.
FILL_REDIS = (
    "cd /run/primetime-redis; export REDISCLI_AUTH=$(cat reload.password); cp users.acl users.kept; "
    "echo 'user filler on nopass ~* +@all' >> users.acl; "
    "at=$(sed -n 's/^bind //p' /etc/primetime/redis/redis.conf); "
    "redis-cli -h $at --user reload --no-auth-warning ACL LOAD; unset REDISCLI_AUTH; "
    "redis-cli -h $at --user filler --pass x --no-auth-warning SETRANGE filling 60000000 x; "
    "mv users.kept users.acl; REDISCLI_AUTH=$(cat reload.password) "
    "redis-cli -h $at --user reload --no-auth-warning ACL LOAD"
)


def fill_redis(cli: Cli) -> None:
    cli.ssh("redis-1", "sh", "-c", FILL_REDIS)


def give_redis_more(cli: Cli) -> None:
    """As its runbook says: in the topology."""
    content = yaml.safe_load(cli.topology.read_text())
    content["settings"]["redis_maxmemory_mb"] *= 2
    cli.topology.write_text(yaml.safe_dump(content))


def age_secrets(cli: Cli) -> None:
    """What was set today was set 340 days ago, as the topology's file has it and then its hosts."""
    name = yaml.safe_load(cli.topology.read_text())["name"]
    file = home() / "secrets" / f"{name}.secrets"
    long_ago = (datetime.now(UTC) - timedelta(days=340)).isoformat(timespec="seconds")
    file.write_text(re.sub(r"set: '[^']*'", f"set: '{long_ago}'", file.read_text()))
    cli.run("converge")


def replace_the_app_s_secrets(cli: Cli) -> None:
    for name in ("warehouse_app", "warehouse_audience_token"):
        command = ["bin/primetime", "secret", "set", name, "-t", str(cli.topology)]
        subprocess.run(command, input=os.urandom(24).hex(), text=True, cwd=cli.repository, check=True)


def stop_shipping(cli: Cli) -> None:
    spool.wait_until_empty(cli)
    cli.ssh(spool.NODE, "systemctl", "stop", "primetime-shipper")


def leave_an_event(cli: Cli) -> None:
    stop_shipping(cli)
    spool.post(cli, 1)


def fill_the_spool(cli: Cli) -> None:
    stop_shipping(cli)
    spool.post(cli, 23_000, bytes_each=2_400)


def take_a_segment_away(cli: Cli) -> None:
    """It has an event that nobody has stored; the next segment of its writer shows that it is gone."""
    stop_shipping(cli)
    spool.post(cli, 1)
    spool.take_away(cli)
    cli.ssh(spool.NODE, "systemctl", "start", "primetime-shipper")
    for _ in range(20):  # a connection each: both workers get some
        spool.post(cli, 1)


def damage_a_segment(cli: Cli) -> None:
    stop_shipping(cli)
    spool.post(cli, 1)
    spool.take_away(cli)
    spool.put_back_damaged(cli)
    cli.ssh(spool.NODE, "systemctl", "start", "primetime-shipper")


def slip_in_an_unfit_event(cli: Cli) -> None:
    with TemporaryDirectory() as folder:
        spool.slip_in(cli, Path(folder), b'{"id":"nonsense","show":"rehearsal","pos_ms":1}')


def let_a_certificate_run_out(cli: Cli) -> None:
    name = f"DNS:jenkins-1,IP:{live(load(str(cli.topology))).located['jenkins-1'].address}"
    do(another_certificate(3, name).how, cli, "jenkins-1")


def serve_an_expired_certificate(cli: Cli) -> None:
    address = live(load(str(cli.topology))).located["intake-1"].address
    cli.ssh("intake-1", "sh", "-c", f"printf %s '{own_authority.authority().issue([address], 0)}' > {PEM} && {RELOAD}")


def stop_the_warehouse(cli: Cli) -> None:
    cli.ssh("warehouse-1", "systemctl", "stop", "primetime-warehouse")
    spool.post(cli, 1)


def miss_a_segment(cli: Cli) -> None:
    """Its events are in HBase, and it is gone before the warehouse has taken them."""
    spool.wait_until_empty(cli)
    stop_the_warehouse(cli)
    wait_for(lambda: spool.stored(cli), "HBase has all of it", spool.SEALED_S)
    cli.ssh(spool.NODE, "systemctl", "stop", "primetime-shipper")
    spool.take_away(cli)
    for _ in range(20):  # a connection each: both workers get some
        spool.post(cli, 1)
    cli.ssh(spool.NODE, "systemctl", "start", "primetime-shipper")
    cli.ssh("warehouse-1", "systemctl", "start", "primetime-warehouse")


def leave_a_show_unsettled(cli: Cli) -> None:
    """As if it had been over for three hours."""
    spool.post(cli, 1)
    wait_for(lambda: cli.json("warehouse", "status")["shows"] != [], "the warehouse has it", spool.SEALED_S)
    long_ago = "now() - interval '3 hours'"
    over = f"INSERT INTO settled SELECT show_id, 0, {long_ago} FROM shows ON CONFLICT (show_id) DO UPDATE SET at = NULL"
    as_server = "runuser -u postgres -- psql -q -h /run/primetime-warehouse warehouse -c"
    cli.ssh("warehouse-1", "systemctl", "stop", "primetime-settle.timer")
    cli.ssh("warehouse-1", "sh", "-c", f'{as_server} "{over}, changed = {long_ago}"')


FIRED = (
    stopped("TargetDown", "primetime-base-exporter", "redis-1"),
    stopped("EndpointSilent", "primetime-collector", "collector-1", other_alerts=("ShowSoon",)),
    stopped("QuorumThin", "primetime-zookeeper", "side-1"),
    Fault("SpoolOld", leave_an_event),
    Fault("SpoolFilling", fill_the_spool),
    Fault("EventsMissing", take_a_segment_away, by_hand=spool.bring_back),
    Fault("EventsMissing", damage_a_segment, by_hand=spool.bring_back, segments=spool.kept),
    Fault("DeadLettersRising", slip_in_an_unfit_event),
    Fault("SecretExpiring", age_secrets, by_hand=replace_the_app_s_secrets),
    Fault("WarehouseBehind", stop_the_warehouse),
    Fault("WarehouseIncomplete", miss_a_segment),
    Fault("ShowsUnsettled", leave_a_show_unsettled),
    Fault("RedisNearlyFull", fill_redis, by_hand=give_redis_more),
    Fault("DiskFullSoon", disk.fill, by_hand=disk.make_room, after=disk.take_away),
    stopped("RegionServerDead", "primetime-hbase-regionserver", "store-1", other_alerts=("RegionsUnavailable",)),
    stopped("BlocksUnderReplicated", "primetime-hdfs-datanode", "side-2", other_alerts=("DataNodeDead",)),
    Fault("CertificateExpiring", let_a_certificate_run_out, cluster="signed"),
    Fault("CertificateExpired", serve_an_expired_certificate, cluster="signed", other_alerts=("CertificateExpiring",)),
    Fault("AppFailing", app.answer_with_errors, after=app.clean_up, cluster="with_app"),
    Fault("AppDown", app.crash_at_each_start, after=app.clean_up, cluster="with_app"),
    stopped("BlocksMissing", "primetime-hdfs-datanode", "store-1", "side-1", "side-2"),
)
NAMES = {alert for fault in FIRED for alert in fault.alerts}
