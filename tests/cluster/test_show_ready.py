"""`show ready` and its timer on real hosts. tests/wire/shows/test_ready.py breaks the conditions that need no host."""

import json
import ssl
import subprocess
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from datetime import UTC, datetime, timedelta

import pytest
import yaml

from primetime.core import ssh
from primetime.core.paths import REPO
from primetime.inventory.live import live
from primetime.shows.ready.result import FAILED, NOT_CHECKED, PASSED
from primetime.topology import load
from primetime.topology.secrets import topology as secrets
from tests.conftest import Cli
from tests.support.hosts.outages import STOPPED, outage, taken_away
from tests.support.monitoring import channels as stand_in
from tests.support.waiting import CLUSTER_S, wait_for

pytestmark = pytest.mark.release

NAME, WATCH, PORT = "test-ready", "watch-1", 8099
URL = f"http://127.0.0.1:{PORT}"
LOCAL = {"hosts", "capacity", "certificate", "spools", "store", "redis", "firing", "alert", "name", "burst"}
LOCAL.add("safeguards")

Lines = dict[str, dict[str, str]]


@dataclass(frozen=True)
class Cluster:
    cli: Cli
    channels: stand_in.Channels
    ssh_config: str

    def shell(self, node: str, script: str) -> str:
        return ssh.run(self.ssh_config, node, script, within_s=2 * CLUSTER_S)

    def check(self, *flags: str) -> Lines:
        page = self.cli.topology.with_name("page.html")
        done = self.cli.run("show", "ready", "quiz", "--json", "--output", str(page), *flags, check=False)
        result = json.loads(done.stdout.splitlines()[-1])
        assert done.returncode == (0 if result["go"] else 3)
        return {line["check"]: line for line in result["checks"]}

    def run_timer(self) -> list[str]:
        """Start the job as its timer does, and return the lines that it has logged."""
        log = "journalctl --sync; journalctl -q -o cat _SYSTEMD_UNIT=primetime-ready.service _TRANSPORT=stdout"
        before = self.shell(WATCH, log).splitlines()
        self.shell(WATCH, f"systemctl start primetime-ready || {{ {{ {log}; }} >&2; exit 1; }}")
        return self.shell(WATCH, log).splitlines()[len(before) :]


def having(lines: Lines, state: str) -> set[str]:
    return {name for name, line in lines.items() if line["state"] == state}


def topology() -> str:
    start = f"{datetime.now(UTC) + timedelta(hours=2):%Y-%m-%d %H:%M}"
    demo = yaml.safe_load((REPO / "inventories" / "demo.yml").read_text())
    del demo["seeded"], demo["groups"]["warehouse"], demo["groups"]["watch"]["cpu_weight"]
    show = {"name": "quiz", "start": start, "time_zone": "UTC", "lasts": "90m", "updates": 2000, "within": "5s"}
    notify = {"page": "pagerduty", "changes": "slack", "pagerduty": {"url": f"{URL}/v2/enqueue"}}
    demo["settings"] |= {"collector_tokens": "required", "collector_origins": [], "monitoring_group_wait_s": 1}
    demo["settings"] |= {"monitoring_ready_before_s": 3 * 3600}
    return yaml.safe_dump(demo | {"name": NAME, "shows": [show], "notify": notify, "backup": "none"})


@contextmanager
def forwarding(ssh_config: str, port: int) -> Iterator[None]:
    """The monitoring host's loopback leads to the stand-ins of the channels."""
    options = ["-F", ssh_config, "-o", "ControlPath=none", f"-R127.0.0.1:{PORT}:127.0.0.1:{port}"]
    with subprocess.Popen(["ssh", *options, WATCH, "echo; cat"], stdin=subprocess.PIPE, stdout=subprocess.PIPE) as each:
        try:
            assert each.stdout.readline()
            yield
        finally:
            each.terminate()


@pytest.fixture(scope="module")
def cluster(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Cluster]:
    cli = Cli(tmp_path_factory.mktemp("topology") / f"{NAME}.yml")
    cli.topology.write_text(topology())
    declared = load(str(cli.topology))
    keys = {"monitoring_pagerduty_key": stand_in.PAGERDUTY_KEY, "monitoring_slack_url": URL + stand_in.SLACK_PATH}
    secrets.store(declared).set(keys)
    try:
        with stand_in.channels(ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)) as channels, cli.converged():
            config = live(declared).located[WATCH].ssh_config
            with forwarding(config, channels.http_port):
                yield Cluster(cli, channels, config)
    finally:
        secrets.forget(declared)


def test_a_healthy_cluster_is_a_go_and_the_burst_counts_for_no_show(cluster: Cluster) -> None:
    def find_go() -> Lines:
        lines = cluster.check()
        return lines if having(lines, PASSED) >= LOCAL and not having(lines, FAILED) else {}

    lines = wait_for(find_go, "a go after the first scrapes", CLUSTER_S)
    assert having(lines, PASSED) == LOCAL | {"drift", "secrets", "ledger", "counts"}, lines
    assert cluster.channels.texts("pagerduty", "This is a trial by ")
    assert cluster.cli.run("events", "quiz").stdout == ""
    assert cluster.cli.run("ledger", check=False).returncode == 0


def test_the_timer_sends_a_go_once(cluster: Cluster) -> None:
    logged = cluster.run_timer()
    assert {line.split(": ")[2] for line in logged if line.startswith("quiz: passed")} == LOCAL, logged
    [message] = wait_for(lambda: cluster.channels.texts("slack", "ShowReady"), "the result")
    assert "Go for quiz" in message and "not checked: drift: only the control machine" in message
    assert cluster.channels.texts("pagerduty", "Go for") == []
    assert cluster.run_timer() == []


def test_only_the_timer_s_user_reaches_hbase_from_the_monitoring_host(cluster: Cluster) -> None:
    address, port = live(load(str(cluster.cli.topology))).endpoint("hbase_thrift", "thrift")
    connect = f"bash -c ': </dev/tcp/{address}/{port}' 2>/dev/null && echo open || echo closed"
    found = [cluster.shell(WATCH, f"runuser -u {user} -- {connect}") for user in ("primetime-ready", "prometheus")]
    assert found == ["open", "closed"]


def test_a_refused_trial_and_a_changed_file_are_named(cluster: Cluster) -> None:
    file = "/etc/primetime/ready/config.json"
    cluster.channels.revoked.add("slack")
    cluster.shell(WATCH, f"cp -p {file} /root/kept && echo >>{file}")
    try:
        lines = cluster.check()
    finally:
        cluster.channels.revoked.clear()
        cluster.shell(WATCH, f"mv /root/kept {file}")
    assert having(lines, FAILED) == {"alert", "drift"}, lines
    assert "slack" in lines["alert"]["detail"] and "invalid_token" in lines["alert"]["detail"]
    assert "token-of" not in str(lines)
    assert "watch-1: Monitoring ready | Write the configuration of the ready job" in lines["drift"]["detail"]


def test_with_a_host_down_the_rest_is_checked_and_the_timer_pages(cluster: Cluster) -> None:
    def has_paged() -> bool:
        cluster.shell(WATCH, "rm /var/lib/primetime-ready/sent.json")
        return any("failed: hosts: no answer from redis-1" in line for line in cluster.run_timer())

    with outage(cluster.cli, "redis-1", STOPPED):
        lines = cluster.check("--no-trial")
        wait_for(has_paged, "Prometheus notices it", CLUSTER_S)
    assert "redis-1 is stopped" in lines["hosts"]["detail"]
    assert having(lines, FAILED) <= {"hosts", "redis", "firing", "ledger", "counts"} and "drift" in having(
        lines, NOT_CHECKED
    ), lines
    assert {"burst", "store", "spools", "certificate"} <= having(lines, PASSED)
    for channel in ("pagerduty", "slack"):
        wait_for(lambda channel=channel: cluster.channels.texts(channel, "No-go for quiz"), f"the no-go at {channel}")
    assert cluster.channels.refused == []


def test_without_the_monitoring_host_the_burst_is_still_sent(cluster: Cluster) -> None:
    with taken_away(cluster.cli, [WATCH], STOPPED):
        lines = cluster.check()
    assert having(lines, FAILED) == {"hosts", "alert"}, lines
    assert {"capacity", "certificate", "redis", "name", "burst", "counts"} <= having(lines, PASSED), lines
    assert lines["spools"]["detail"] == "the monitoring host is down"
