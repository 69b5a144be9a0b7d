"""`show ready` names each broken condition, and its timer does so with the permissions of the monitoring host."""

import json
import threading
import time
from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager, contextmanager
from dataclasses import replace
from datetime import timedelta
from functools import partial
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from typing import Any
from unittest import mock

import msgspec
import pyinfra
import pytest
from pyinfra.api.operations import run_ops
from pyinfra.api.state import StateStage
from pyinfra.context import ctx_config, ctx_inventory, ctx_state

from bench.ports import free_port
from primetime import artifacts
from primetime.converge.engine.report import Planned
from primetime.core.errors import PrimetimeError
from primetime.data.backup import drills
from primetime.data.backup.scheduled import SUCCESS
from primetime.data.storage.tables import probe
from primetime.inventory import backup_keys
from primetime.inventory.host_data import groups_of
from primetime.inventory.live import live
from primetime.providers.ec2.provider import Ec2Provider
from primetime.shows.ready import entrance, scheduled
from primetime.shows.ready.gauges import Gauges, Latest, Sample
from primetime.shows.ready.result import FAILED, NOT_CHECKED, PASSED, TITLES
from primetime.shows.ready.secrets import check_secrets
from primetime.topology import load
from primetime.topology.secrets.keys import new as new_key
from primetime.workflows.credentials.secrets import set_secret
from primetime.workflows.data import kept_outside
from primetime.workflows.data.backup_key import replace_key
from roles.hbase.settings import HbaseThrift
from roles.monitoring.ready import monitoring_ready
from roles.monitoring.settings import Monitoring
from tests.support.aws.account import StrictAccount
from tests.support.aws.wire import FIXTURES
from tests.support.docs.shown_output import assert_shown
from tests.support.hbase.gateway import GatewayServer
from tests.support.hosts import noted_hosts
from tests.support.monitoring.written_prometheus import written_prometheus
from tests.support.ready_cluster import GROUP, HEALTHY, MB, MEMBER, NAME, ORIGIN, ReadyCluster, ready_cluster

pytestmark = pytest.mark.release

Break = Callable[[ReadyCluster], AbstractContextManager[object]]
# They need Alertmanager, hosts, an app or a restore.
ELSEWHERE = {"alert", "ledger", "counts", "polls", "launch", "web", "app", "secrets"}
DAY = timedelta(days=1)


@pytest.fixture
def cluster(account: StrictAccount) -> Iterator[ReadyCluster]:
    with ready_cluster(account) as made:
        yield made
    assert account.authority.refused == []


def between(change: Callable[[ReadyCluster], object], mend: Callable[[ReadyCluster], object]) -> Break:
    @contextmanager
    def broken(cluster: ReadyCluster) -> Iterator[None]:
        change(cluster)
        yield
        mend(cluster)

    return broken


def gauge(part: str, value: float | None) -> Break:
    """The cluster's one series with this part has another value, or is missing."""
    [series] = [each for each in HEALTHY if part in each and "company_redis" not in each]
    values = {key: each for key, each in (HEALTHY | {series: value}).items() if each is not None}
    return gauges(values)


def gauges(values: dict[str, float]) -> Break:
    return between(lambda c: c.prometheus.write(values), lambda c: c.prometheus.write(HEALTHY))


def certificate(name: str, days: int) -> Break:
    return between(lambda c: c.serve_certificate([name], days), lambda c: c.serve_certificate([NAME], 90))


def backups(age: timedelta | None, drilled: timedelta | None) -> Break:
    return between(lambda c: c.back_up(age, drilled), lambda c: c.back_up(DAY / 12, DAY))


def edited(old: str, new: str) -> Break:
    return between(lambda c: c.file.write_text(c.text.replace(old, new)), lambda c: c.file.write_text(c.text))


def action(number: int, **changes: Any) -> Break:
    """One of the scheduled actions, in order of time, is changed; without changes it is deleted."""

    @contextmanager
    def broken(cluster: ReadyCluster) -> Iterator[None]:
        scaling = cluster.administrator.scaling
        found = sorted(scaling.ex_list_scheduled_actions(GROUP).values(), key=lambda each: each.start)[number]
        scaling.ex_delete_scheduled_action(GROUP, found.name)
        if changes:
            scaling.ex_put_scheduled_action(GROUP, replace(found, start=found.start + changes["by"]))
        yield
        scaling.ex_put_scheduled_action(GROUP, found)

    return broken


@contextmanager
def silent_exporter(cluster: ReadyCluster) -> Iterator[None]:
    """It misses two scrapes."""
    up = 'up{job="redis_exporter"'
    with gauge(up, 0)(cluster), gauge(up, 0)(cluster):
        yield


@contextmanager
def other_store(cluster: ReadyCluster) -> Iterator[None]:
    """Events are acknowledged, and do not arrive in the HBase that is read."""
    empty = GatewayServer()
    empty.start()
    with (
        mock.patch.dict(cluster.ports, {HbaseThrift.port: empty.port}),
        mock.patch.object(cluster, "flags", ["--wait=1s"]),
    ):
        yield


@contextmanager
def closed_balancer(cluster: ReadyCluster) -> Iterator[None]:
    with mock.patch.dict(cluster.ports, {443: free_port()}), mock.patch.object(entrance, "ACCEPTED_WITHIN_S", 0):
        yield


def without_name(cluster: ReadyCluster) -> AbstractContextManager[object]:
    return mock.patch.object(cluster, "addresses", {key: at for key, at in cluster.addresses.items() if key != NAME})


TICKET = 'ALERTS{alertname="%s",alertstate="firing",severity="ticket",node="store-%d"}'
FILLED = {f'primetime_collector_spool_{name}{{node="{MEMBER}"}}': 3000 * MB for name in ("bytes", "sealed_bytes")}
CHAIN_END = f'probe_ssl_earliest_cert_expiry{{group="collector",node="{MEMBER}"}}'
# (how it is broken, the checks that fail with a part of their text). The first of each check is in the default suite.
BREAKS: list[tuple[Break, dict[str, str]]] = [
    (silent_exporter, {"hosts": "no answer from store-1 (redis/exporter)"}),
    (gauge("collector_ready", 0), {"capacity": "needed for 1,000,000 updates in 5 s, but 0 are ready"}),
    (
        edited(f' collector_origins: ["{ORIGIN}"],', ""),
        {"safeguards": "web pages repeat their votes", "drift": "AWS differs"},
    ),
    (action(0), {"calendar": "AWS keeps 1 collector instead of 6"}),
    (lambda c: mock.patch.object(c, "quota", 13), {"quotas": "quota is 13 on-demand vCPUs"}),
    (without_name, {"dns": f"{NAME} cannot be resolved"}),
    (certificate(NAME, 3), {"certificate": "before the show's end"}),
    (
        lambda c: mock.patch.object(c, "differences", [Planned("store-1", "Redis | Write redis.conf", "changes")]),
        {"drift": "store-1: Redis | Write redis.conf"},
    ),
    (gauges(HEALTHY | FILLED), {"spools": f"the spool of {MEMBER} is 73% full"}),
    (gauge("capacity_remaining", 400 * MB), {"store": "HDFS has 400 MiB free; the show needs 473 MiB"}),
    (gauge("used_bytes", 400 * MB), {"redis": "112 MiB free; the show needs 182 MiB"}),
    (
        gauges(HEALTHY | {'ALERTS{alertname="BlocksMissing",alertstate="firing",severity="page"}': 1}),
        {"firing": "BlocksMissing"},
    ),
    (
        between(
            lambda c: c.replace_in_collector(f"quiz-{c.begins:%Y%m%d}", "quiz"),
            lambda c: c.replace_in_collector("quiz", f"quiz-{c.begins:%Y%m%d}"),
        ),
        {"name": "has a show that is not declared"},
    ),
    (
        between(lambda c: c.replace_in_collector(ORIGIN, "old"), lambda c: c.replace_in_collector("old", ORIGIN)),
        {"origins": f"a preflight from {ORIGIN} with status 403"},
    ),
    (backups(2 * DAY, DAY), {"backup": "the newest backup is 2 d old"}),
    (backups(DAY / 12, None), {"drill": "no restore drill is recorded"}),
    (other_store, {"burst": "stopped between the collector's spool and HBase"}),
]
MORE_BREAKS: list[tuple[Break, dict[str, str]]] = [
    (
        lambda c: mock.patch.dict(c.ports, {Monitoring.prometheus_port: free_port()}),
        {"hosts": "does not answer"},
    ),
    (gauge("probe_success", 0), {"capacity": "0 are ready"}),
    (edited("max: 12", "max: 4"), {"capacity": "but the topology allows 4", "drift": "max 12, not 4"}),
    (action(0, by=timedelta(minutes=20)), {"calendar": "AWS keeps 1 collector instead of 6"}),
    (action(1, by=timedelta(minutes=-10)), {"calendar": "AWS keeps 1 collector instead of 6"}),
    (
        between(
            lambda c: c.administrator.scaling.ex_suspend(GROUP, ["ScheduledActions", "ReplaceUnhealthy"]),
            lambda c: c.administrator.scaling.ex_resume(GROUP, ["ScheduledActions", "ReplaceUnhealthy"]),
        ),
        {"calendar": "has suspended ScheduledActions, ReplaceUnhealthy"},
    ),
    (lambda c: mock.patch.object(c, "quota", 14), {}),  # enough for the show, though not for the group's max
    (lambda c: mock.patch.dict(c.addresses, {NAME: "127.0.0.9"}), {"dns": f"{NAME} leads to 127.0.0.9, but"}),
    (certificate("other.example.test", 90), {"certificate": f"is not for {NAME}"}),
    (gauges(HEALTHY | {CHAIN_END: time.time() + 86400}), {"certificate": f"at {MEMBER} expires"}),
    (gauge("/var/spool/primetime", 20 * MB), {"spools": "has 20 MiB free; the show needs 31 MiB"}),
    (gauge("capacity_remaining", None), {"store": "no hdfs/namenode reports its free space"}),
    (backups(None, None), {"backup": "no backup is known", "drill": "no restore drill"}),
    (backups(DAY / 12, 40 * DAY), {"drill": "passed a drill is 40 d old"}),
    (closed_balancer, {"certificate": "presents no certificate", "burst": "stopped before a collector"}),
]


def see_each_named(cluster: ReadyCluster, breaks: list[tuple[Break, dict[str, str]]]) -> None:
    for broken, expected in breaks:
        with broken(cluster):
            code, result = cluster.run()
        failed = {line["check"]: line for line in result["checks"] if line["state"] == FAILED}
        assert (code, result["go"], set(failed)) == (3 if expected else 0, not expected, set(expected)), failed
        for name, part in expected.items():
            assert part in failed[name]["detail"] and failed[name]["next_step"], failed[name]
            assert f"No-go for {result['show']}" in Path(result["page"]).read_text()


def test_each_broken_condition_is_named(cluster: ReadyCluster) -> None:
    assert {name for _, names in BREAKS for name in names} == TITLES.keys() - ELSEWHERE
    code, result = cluster.run()
    assert [line for line in result["checks"] if line["state"] != PASSED and line["check"] not in ELSEWHERE] == []
    assert (code, result["show"]) == (0, f"quiz-{cluster.begins:%Y%m%d}")
    assert len({probe.id_of(each) for each in cluster.server.stored()} - {None}) == entrance.EVENTS
    assert cluster.gateway.events() == []
    see_each_named(cluster, BREAKS)


@pytest.mark.parametrize("series", ['up{job="redis",node="a"}', 'probe_success{group="redis",node="a"}'])
def test_the_scrape_after_a_single_missed_one_decides(tmp_path: Path, series: str) -> None:
    def check(*scrapes: int) -> str:
        """Prometheus has all scrapes but the last, which follows its first answer."""

        def now(expression: str) -> list[Sample]:
            found = Latest(f"http://127.0.0.1:{prometheus.port}").now(expression)
            prometheus.write({series: scrapes[-1]})
            return found

        for value in scrapes[:-1]:
            prometheus.write({series: value})
        return Gauges(mock.Mock(), mock.Mock(now=now)).hosts()

    with written_prometheus(tmp_path) as prometheus:
        assert check(1, 0, 1) == "all monitored services answer on 1 host"
        series = series.replace('"a"', '"b"')
        with pytest.raises(PrimetimeError, match=r"no answer from b \(redis\)"):
            check(1, 0, 0)


def test_a_collector_without_a_shipper_is_a_no_go_and_adds_no_capacity(cluster: ReadyCluster) -> None:
    with edited("[collector, shipper]", "[collector]")(cluster):
        code, result = cluster.run()
    failed = {line["check"]: line["detail"] for line in result["checks"] if line["state"] == FAILED}
    assert code == 3
    assert "has a collector without a shipper" in failed["hosts"]
    assert failed["capacity"].endswith("but 0 are ready")


def test_a_new_key_of_the_backups_is_a_no_go_until_it_is_kept_or_given(cluster: ReadyCluster, monkeypatch) -> None:
    def check() -> str:
        return check_secrets(topology, needs_kept_key=True)

    topology = load(str(cluster.file))
    keeping = (
        lambda: kept_outside.write(topology, cluster.folder / "safe"),
        lambda: set_secret(topology, "backup_key", new_key()),
        lambda: monkeypatch.setenv(backup_keys.VARIABLE, backup_keys.read_shared(topology)[0]),
    )
    for keep in keeping:
        replace_key(topology)
        with pytest.raises(PrimetimeError, match=r"no copy of the backups' key is known: run .*secret keep .*--to"):
            check()
        keep()
        assert check().startswith("the key of the backups was given or exported")
    monkeypatch.delenv(backup_keys.VARIABLE)
    code, result = cluster.run()
    assert (code, [line["check"] for line in result["checks"] if line["state"] == FAILED]) == (3, ["secrets"])


def test_a_prometheus_without_rules_and_an_undeclared_host_are_warnings(cluster: ReadyCluster) -> None:
    cluster.prometheus.write({series: value for series, value in HEALTHY.items() if "Watchdog" not in series})
    with mock.patch.object(Ec2Provider, "list_undeclared", return_value=["old-1"]):
        lines = {line["check"]: line for line in cluster.run()[1]["checks"]}
    assert lines["firing"]["state"] == NOT_CHECKED
    assert "warning: Prometheus evaluates no alerts" in lines["firing"]["detail"]
    assert "warning: old-1 exists, but is not declared" in lines["drift"]["detail"]


def test_tickets_are_a_warning_and_a_broken_replica_is_a_no_go(cluster: ReadyCluster) -> None:
    cluster.prometheus.write(HEALTHY | {TICKET % ("DiskNearlyFull", number): 1 for number in (1, 2)})
    code, result = cluster.run()
    [line] = [line for line in result["checks"] if line["check"] == "firing"]
    assert code == 0 and line["detail"].endswith("warning: open tickets: DiskNearlyFull on store-1, store-2")
    see_each_named(cluster, [(gauges(HEALTHY | {TICKET % ("RedisReplicaBroken", 2): 1}), {"redis": "on store-2"})])


def test_a_group_that_replaces_no_member_is_a_warning(cluster: ReadyCluster) -> None:
    cluster.administrator.scaling.ex_suspend(GROUP, ["Terminate"])
    try:
        code, result = cluster.run()
    finally:
        cluster.administrator.scaling.ex_resume(GROUP, ["Terminate"])
    [line] = [line for line in result["checks"] if line["check"] == "calendar"]
    assert code == 0 and f"warning: group {GROUP} has suspended Terminate" in line["detail"]


def test_a_reservation_that_is_not_in_force_is_a_warning(cluster: ReadyCluster) -> None:
    pending = (FIXTURES / "DescribeCapacityReservation.xml").read_bytes()
    with mock.patch.dict(cluster.account.proxy.answers, DescribeCapacityReservation=lambda _: (200, pending)):
        code, result = cluster.run()
    [line] = [line for line in result["checks"] if line["check"] == "quotas"]
    assert code == 0
    assert line["detail"].endswith(
        "warning: the 8,250 reserved units of balancer collector are pending in eu-central-1b"
    )


def test_a_stream_that_is_not_read_is_a_no_go(cluster: ReadyCluster) -> None:
    see_each_named(cluster, [(gauges(HEALTHY | {TICKET % ("StreamBehind", 1): 1}), {"firing": "not being read"})])


def test_other_causes_are_named(cluster: ReadyCluster) -> None:
    see_each_named(cluster, MORE_BREAKS)


def test_the_manual_shows_a_real_no_go(cluster: ReadyCluster) -> None:
    with certificate(NAME, 3)(cluster), backups(2 * DAY, DAY)(cluster):
        code, text = cluster.printed()
    assert code == 3
    text = text.replace(str(cluster.file), "production").replace("bin/primetime", "primetime")
    assert_shown("docs/run/show.md", text, "No-go")


def converged_config(cluster: ReadyCluster) -> scheduled.Config:
    """The job's file, as the monitoring host writes it while it configures itself. Its role stays the caller."""
    patch, tar = cluster.account.patch, cluster.folder / "jobs-1.tar"
    tar.touch()
    patch.setattr(pyinfra, "is_cli", True)
    patch.setattr(artifacts, "ensure", lambda *_, **__: {"jobs": str(tar)})
    patch.setattr(noted_hosts, "groups_of", partial(groups_of, here="store-1"))
    patch.setattr(noted_hosts.runpy, "run_path", lambda _: monitoring_ready())
    patch.setattr(noted_hosts.RecordingConnector, "recorded", recorded := noted_hosts.Recorded())
    cluster.account.as_instance(cluster.topology, "store")
    state = noted_hosts.prepare(live(load(str(cluster.file)), here=True))
    try:
        state.set_stage(StateStage.Execute)
        run_ops(state)
    finally:
        for context in (ctx_state, ctx_config, ctx_inventory):
            context.reset()
    assert any(scheduled.TOKEN_KEY in command for command in recorded.commands)
    [text] = [text for text in recorded.files.values() if '"before_s"' in text]
    return msgspec.json.decode(text, type=scheduled.Config)


class Recorder(BaseHTTPRequestHandler):
    """Keeps what is posted. tests/cluster/test_show_ready.py has the real Alertmanager."""

    def do_POST(self) -> None:
        self.server.alerts += json.loads(self.rfile.read(int(self.headers["Content-Length"])))
        self.send_response(200)
        self.end_headers()

    def log_message(self, *_: Any) -> None:
        pass


def test_the_timer_sends_one_result_for_each_broadcast_with_the_host_s_permissions(
    cluster: ReadyCluster, tmp_path: Path
) -> None:
    def run(before: timedelta, port: int) -> list[tuple[str, str, str]]:
        on_loopback = replace(config, alertmanager=("127.0.0.1", port), with_trial=False)
        (tmp_path / "config.json").write_bytes(msgspec.json.encode(on_loopback))
        web.alerts = []
        scheduled.run(tmp_path, tmp_path, cluster.begins - before)
        return [
            (each["labels"]["alertname"], each["labels"]["severity"], each["annotations"]["says"])
            for each in web.alerts
        ]

    config = converged_config(cluster)
    (tmp_path / scheduled.TOKEN_KEY).write_text("first\n")
    cluster.prometheus.write(HEALTHY | dict.fromkeys((SUCCESS, drills.DRILL_METRIC), cluster.begins.timestamp() - 7200))
    with ThreadingHTTPServer(("127.0.0.1", 0), Recorder) as web:
        threading.Thread(target=web.serve_forever, daemon=True).start()
        port, minute = web.server_address[1], timedelta(minutes=1)
        assert run(61 * minute, port) == []
        with pytest.raises(PrimetimeError, match="Alertmanager does not answer"):
            run(59 * minute, free_port())
        [(name, severity, says)] = run(54 * minute, port)
        assert (name, severity) == ("ShowReady", "change") and "14 checks passed, 10 not checked" in says, says
        assert "not checked: quotas: " in says and "not checked: drift: " in says
        assert run(49 * minute, port) == run(-minute, port) == []
        page, change = run(10 * minute - 7 * DAY, port)  # a week later, and the host has missed the hour
        assert (page[:2], change[:2]) == (("ShowNotReady", "page"), ("ShowNotReady", "change"))
        assert "but 1 is ready" in page[2] and "failed: backup: the newest backup is 7 d old" in page[2]
        assert web.alerts[0]["endsAt"] == (cluster.begins + 7 * DAY + 120 * minute).isoformat()
        web.shutdown()
