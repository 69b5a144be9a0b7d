"""`status --check` and the field `healthy` cover each fault that `status` prints. Plain `status` exits as released."""

import json
import time
from dataclasses import replace

import pytest

from primetime import cli
from primetime.core import notices
from primetime.core.terminal.console import Console
from primetime.inventory.model import HostAccess, Inventory
from primetime.inventory.records import maintenance
from primetime.inventory.service_health import Fault, Health
from primetime.logs import backlog
from primetime.providers import driver_provider
from primetime.shows.flow import firing_alerts, shipper_errors, vote_flow
from primetime.topology import load
from primetime.workflows.diagnosis import status

TOPOLOGY = """\
name: test-status-check
provider: nspawn
image: bookworm
shows: [quiz, drill]
partial: true
groups:
  edge: {roles: [collector, shipper], count: 2, memory_mb: 384}
  cache: {roles: [redis], count: 1, memory_mb: 256}
  watch: {roles: [monitoring], count: 1, memory_mb: 256}
"""
STOPPED_COLLECTOR = Fault("collector", "primetime-collector is inactive", "primetime-collector")
STOPPED_EXPORTER = Fault("base_exporter", "primetime-base-exporter is failed", "primetime-base-exporter")


class Cluster:
    """Hosts whose answers a test can spoil. They are well at first."""

    def __init__(self, file, capsys):
        self.file, self._capsys = str(file), capsys
        self.faults = {}
        self.windows = {}
        self.lines = []
        self.details = {}
        self.alerts = [("none", "Watchdog", "")]
        self.lag_s = 0
        self.collector = "primetime_collector_events_total 0\n"
        self.unsent_s = 0
        self.sinks = {}  # node → the sinks in its shipper's status file

    def examine(self, inventory, node, pages, files):
        shipper = f'primetime_shipper_lag_seconds{{sink="redis"}} {self.lag_s}\n'
        answers = dict.fromkeys((vote_flow.BEFORE, vote_flow.AFTER), self.collector)
        answers |= {vote_flow.SHIPPER: shipper, firing_alerts.PAGE: self._alerts_page()}
        texts = {backlog.METRICS: f"{backlog.OLDEST} {self.unsent_s}\n"}
        if node.name in self.sinks and shipper_errors.STATUS in files:
            texts[shipper_errors.STATUS] = json.dumps({"sinks": self.sinks[node.name]})
        return Health(node, faults=self.faults.get(node.name, ()), pages=answers, files=texts)

    def with_findings(self, result, _):
        return replace(result, lines=self.lines, details=self.details)

    def _alerts_page(self):
        alerts = [
            {"state": "firing", "labels": {"severity": severity, "alertname": name, "node": node}, "annotations": {}}
            for severity, name, node in self.alerts
        ]
        return json.dumps({"data": {"alerts": alerts}})

    def run(self, *options):
        code = cli._run(["status", "-t", self.file, *options], Console(as_json="--json" in options))
        self.printed = self._capsys.readouterr().out
        return code, self.printed.splitlines()[-1]


@pytest.fixture
def cluster(tmp_path, monkeypatch, capsys, no_local_hosts):
    monkeypatch.setattr(vote_flow, "pause", lambda _: None)
    file = tmp_path / "check.yml"
    file.write_text(TOPOLOGY)
    cluster, topology = Cluster(file, capsys), load(str(file))
    located = {node.name: HostAccess("127.0.0.9", "", "", "") for node in topology.nodes}
    inventory = Inventory(topology, located, "", ())
    monkeypatch.setattr(notices, "_listeners", [])
    monkeypatch.setattr(status, "examine", cluster.examine)
    monkeypatch.setattr(status, "with_hosts_behind", cluster.with_findings)
    monkeypatch.setattr(maintenance, "windows", lambda _: cluster.windows)
    monkeypatch.setattr(driver_provider, "live", lambda _: inventory)
    monkeypatch.setattr(driver_provider, "mark_silent_hosts", lambda inventory, _: inventory)
    monkeypatch.setattr(driver_provider.hosts, "existing_states", lambda _: dict.fromkeys(located, "running"))
    return cluster


def test_an_alert_of_another_severity_is_listed_and_keeps_the_released_exit_code(cluster):
    cluster.alerts = [("none", "Watchdog", ""), ("info", "EncoderHot", "encoder")]
    assert cluster.run("--check")[0] == 0
    assert "EncoderHot" in cluster.run("--json")[1]


def test_status_names_the_working_addresses_for_phones_and_a_trial_vote(cluster):
    cluster.run()
    assert "phones connect to http://127.0.0.9:8080\n" in cluster.printed
    assert "cast a trial vote in the show drill:\n  curl -i " in cluster.printed
    result = json.loads(cluster.run("--json")[1])
    assert result["phones"] == ["http://127.0.0.9:8080"] and '"show":"drill"' in result["trial_vote"]
    cluster.faults = dict.fromkeys(("edge-1", "edge-2"), (STOPPED_COLLECTOR,))
    cluster.run()
    assert "phones" not in cluster.printed and "curl" not in cluster.printed


def test_only_verbose_lists_the_ports_in_a_pipe_too(cluster, capsys):
    for verbose in (False, True):
        cli._run(["status", "-t", cluster.file], Console(verbose=verbose))
        assert (":6379" in capsys.readouterr().out) == verbose


def test_a_cluster_without_a_problem_is_healthy(cluster):
    assert cluster.run("--check") == (0, "healthy: status has found no problem")
    assert json.loads(cluster.run("--json")[1])["healthy"] is True


@pytest.mark.parametrize(
    ("name", "value", "problem"),
    [
        ("faults", {"cache-1": (STOPPED_EXPORTER,)}, "cache-1: primetime-base-exporter is failed"),
        ("faults", {"edge-1": (STOPPED_COLLECTOR,)}, "votes accepted: partly"),
        ("lag_s", 60, "votes counted: late"),
        ("alerts", [("none", "Watchdog", ""), ("ticket", "DiskNearlyFull", "cache-1")], "DiskNearlyFull is firing"),
        ("unsent_s", 60, "logs of cache-1 are behind"),
        ("alerts", [], "the alerts are unknown"),
        ("details", {"behind": ["edge-1"]}, "some hosts do not run the release of image"),
        ("details", {"spools": ["spool vol-1"]}, "spools of terminated instances wait"),
        ("lines", ["warning: quiz will lack 3 collectors"], "quiz will lack 3 collectors"),
    ],
)
def test_each_problem_fails_the_check_but_not_plain_status(cluster, name, value, problem):
    setattr(cluster, name, value)
    code, verdict = cluster.run("--check")
    assert code == 3 and verdict.startswith("not healthy: ") and problem in verdict
    code, result = cluster.run("--json")
    assert (code, json.loads(result)["healthy"]) == (0, False)


def test_a_poll_that_nobody_has_opened_is_named_and_passes_the_check(cluster):
    cluster.collector += 'primetime_collector_unopened_poll_votes{show="quiz",poll="jury"} 940\n'
    assert cluster.run("--check")[0] == 0
    assert "poll jury of quiz is not open: 940 votes, which its opening will leave out" in cluster.printed
    assert json.loads(cluster.run("--json")[1])["unopened_polls"] == [{"show": "quiz", "poll": "jury", "votes": 940}]


def test_a_gap_in_the_live_counts_fails_the_check_with_its_reason(cluster):
    cluster.collector += 'primetime_collector_poll_count_gap{show="quiz",poll="jury",reason="loss"} 1\n'
    assert cluster.run("--check")[0] == 3
    assert "poll jury of quiz has no live counts, because Redis has missed votes" in " ".join(cluster.printed.split())


def test_a_trial_vote_is_no_forgotten_poll(cluster):
    cluster.collector += 'primetime_collector_unopened_poll_votes{show="drill",poll="jury"} 1\n'
    assert cluster.run()[0] == 0 and "is not open" not in cluster.printed


def test_a_shipper_s_error_is_printed_with_its_runbook_while_its_writes_fail(cluster, capsys):
    for node, failing_s in (("edge-1", 12), ("edge-2", 0)):
        redis = {"failing_s": failing_s, "last_error": "cannot connect\n(timed out)"}
        cluster.sinks[node] = {"redis": redis, "warehouse": {"disabled": True}}
    cli._run(["status", "-t", cluster.file], Console())
    lines = capsys.readouterr().out.splitlines()
    assert "edge-1 cannot ship to redis: cannot connect (timed out)" in lines
    assert [line for line in lines if line.startswith("repairs: ") and line.endswith("VotesNotCounted.md")]
    [error] = json.loads(cluster.run("--json")[1])["shipper_errors"]
    assert error["nodes"] == ["edge-1"]


def test_an_open_step_is_named_and_fails_the_check(cluster, monkeypatch):
    monkeypatch.setattr(status.open_steps, "describe", lambda _: ["a step is open"])
    assert cluster.run() == (0, "warning: a step is open")
    assert cluster.run("--check") == (3, "not healthy: a step is open")
    assert json.loads(cluster.run("--json")[1])["open_steps"] == ["a step is open"]


def test_a_host_that_is_no_longer_declared_is_named_and_fails_the_check(cluster, monkeypatch):
    states = dict.fromkeys(("edge-1", "edge-2", "edge-3", "cache-1", "watch-1"), "running")
    monkeypatch.setattr(driver_provider.hosts, "existing_states", lambda _: states)
    monkeypatch.setattr(status, "with_hosts_behind", lambda result, _: result)
    code, warning = cluster.run()
    assert code == 0 and warning.startswith("warning: not declared, and so not examined: edge-3: ")
    code, verdict = cluster.run("--check")
    assert code == 3 and "edge-3" in verdict


def test_maintenance_excuses_only_its_own_host(cluster):
    cluster.windows = {"edge-1": maintenance.Window(time.time() + 3600)}
    cluster.faults = {"edge-1": (STOPPED_COLLECTOR,)}
    cluster.alerts.append(("page", "TargetDown", "edge-1"))
    assert cluster.run("--check")[0] == 0
    cluster.faults["edge-2"] = (STOPPED_COLLECTOR,)
    assert cluster.run("--check") == (3, "not healthy: votes accepted: no; edge-2: primetime-collector is inactive")


def test_a_cluster_without_hosts_is_not_healthy(cluster, monkeypatch):
    monkeypatch.setattr(driver_provider.hosts, "existing_states", lambda _: {})
    assert cluster.run("--check") == (3, "not healthy: not all hosts are up")
