"""The role's rules and routes in a real Prometheus and Alertmanager, with stand-ins for the channels."""

import json
import os
import signal
import ssl
import subprocess
import sys
import time
from collections.abc import Iterator
from contextlib import ExitStack, suppress
from dataclasses import dataclass, field, replace
from threading import Event, Thread
from typing import Any

import pytest
import requests
import yaml

from bench.ports import free_port
from primetime.core.paths import REPO
from primetime.rolespec import alerts
from primetime.topology.secrets.value import Value
from roles.monitoring import routing, runbook_page, watchdog
from roles.monitoring.settings import Monitoring
from tests.support.first_show.steps import given_secrets
from tests.support.monitoring import channels as stand_in
from tests.support.monitoring.live_show import START, STORE, WAREHOUSE, collector, shipper, up
from tests.support.monitoring.written_prometheus import WrittenPrometheus, written_prometheus
from tests.support.waiting import wait_for

pytestmark = pytest.mark.release

HEALTHY = {START: 0, up("monitoring", "watch-1"): 1, collector("ready"): 1}
QUICKER = {"MonitoringBlind": {"window_s": 8}, "Watchdog": {"window_s": 8}}


@dataclass
class Monitor:
    """Prometheus gets `values` twice a second, and nothing while they are empty."""

    prometheus: WrittenPrometheus
    alertmanager: str
    channels: stand_in.Channels
    values: dict[str, float] = field(default_factory=HEALTHY.copy)

    def feed(self, stop: Event) -> None:
        while not stop.wait(0.5):
            if values := dict(self.values):
                self.prometheus.write(values)

    def page(self, part: str) -> Any:
        sent = self.channels.got["pagerduty"]
        return wait_for(lambda: [each for each in sent if part in each["payload"]["summary"]], part)[0]

    def firing(self) -> set[str]:
        with suppress(requests.ConnectionError):
            return {each["labels"]["alertname"] for each in requests.get(self.alertmanager, timeout=60).json()}
        return set()


@pytest.fixture
def monitor(tmp_path) -> Iterator[Monitor]:
    with ExitStack() as stack:
        channels = stack.enter_context(stand_in.channels(ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)))
        url, address = f"http://127.0.0.1:{channels.http_port}", f"127.0.0.1:{free_port()}"
        notify = {"page": ["pagerduty"], "ticket": ["slack"], "pagerduty": {"url": f"{url}/v2/enqueue"}}
        settings = Monitoring(notify=notify, group_wait_s=1, resend_s=3, scrape_interval_s=1)
        routes = routing.configuration(settings, lambda name: Value(name, given_secrets(url)[name]))
        (tmp_path / "alertmanager.yml").write_text(routes.text)
        command = ["prometheus-alertmanager", "--config.file=alertmanager.yml", "--storage.path=alerts"]
        command += [f"--web.listen-address={address}", "--cluster.listen-address="]
        stack.callback(stack.enter_context(subprocess.Popen(command, cwd=tmp_path)).kill)
        watched = alerts.of(["monitoring", "shipper", "zookeeper"], QUICKER)
        (tmp_path / "rules.yml").write_text(alerts.rules(replace(alert, lasts_s=2) for alert in watched))
        (tmp_path / "runbooks.html").write_text(runbook_page.render("tv", watched))
        config = {
            "global": {"evaluation_interval": "1s", "external_labels": {"topology": "tv"}},
            "rule_files": ["rules.yml"],
            "alerting": {"alertmanagers": [{"static_configs": [{"targets": [address]}]}]},
        }
        options = (f"--rules.alert.resend-delay={settings.resend_s}s", f"--web.user-assets={tmp_path}")
        prometheus = stack.enter_context(written_prometheus(tmp_path, yaml.safe_dump(config), *options))
        made, stop = Monitor(prometheus, f"http://{address}/api/v2/alerts", channels), Event()
        (feeding := Thread(target=made.feed, args=(stop,))).start()
        stack.callback(feeding.join)
        stack.callback(stop.set)
        wait_for(lambda: made.firing() == {"Watchdog"}, "alerts arrive")
        watching = watchdog.configuration(settings, "", "tv", "watch-1") | {"url": made.alertmanager, "silent_s": 15}
        (tmp_path / "watchdog.json").write_text(json.dumps(watching))
        command = [sys.executable, REPO / watchdog.SOURCE, tmp_path / "watchdog.json"]
        stack.callback(stack.enter_context(subprocess.Popen(command)).kill)
        yield made
        assert channels.refused == []


def test_each_cause_opens_one_incident_whose_message_leads_to_the_runbook(monitor: Monitor) -> None:
    monitor.values |= dict.fromkeys((*WAREHOUSE, *STORE), 0)
    first = monitor.page("store-1")
    time.sleep(10)
    monitor.values[shipper("lag_seconds", "hbase")] = 50
    harm = monitor.page("[tv] VotesNotStored: Votes are not stored: ")
    monitor.values[up("collector", "collector-2")] = 0
    second = monitor.page("collector-2 has not answered")
    assert harm["dedup_key"] == first["dedup_key"] != second["dedup_key"]
    assert len({each["dedup_key"] for each in monitor.channels.got["pagerduty"]}) == 2
    assert monitor.channels.texts("slack", "sql-1") and not monitor.channels.texts("pagerduty", "sql-1")
    print(text := harm["payload"]["custom_details"]["message"])
    link = f"http://127.0.0.1:{monitor.prometheus.port}/user/runbooks.html#VotesNotStored"
    assert (
        f"First type: primetime status -t tv\nRunbook: primetime help runbooks/VotesNotStored.md, or {link}\n" in text
    )
    assert harm["client_url"] == link and 'id="VotesNotStored"' in requests.get(link, timeout=60).text


def test_an_unchanged_incident_is_not_sent_again_for_its_resolved_alerts(monitor: Monitor) -> None:
    services = [up(f"hdfs_{number}", "store-1") for number in range(4)]
    monitor.values |= dict.fromkeys(services, 0)
    monitor.page("store-1")
    for service in services[1:]:
        monitor.values[service] = 1
        time.sleep(1)
    wait_for(lambda: monitor.channels.texts("pagerduty", '"num_firing": "1"'), "one alert is left")
    time.sleep(7)
    sent = len(monitor.channels.got["pagerduty"])
    time.sleep(20)
    assert len(monitor.channels.got["pagerduty"]) == sent


def test_a_blind_prometheus_pages_stops_the_heartbeat_and_resolves_nothing(monitor: Monitor) -> None:
    monitor.values[STORE[1]] = 0
    monitor.page("store-1")
    monitor.values = {}
    monitor.page("Prometheus on watch-1 stores no samples")
    monitor.prometheus.write({})  # as after five minutes without samples
    wait_for(lambda: monitor.firing() == {"MonitoringBlind"}, "all other alerts end")
    time.sleep(13)
    assert monitor.channels.texts("pagerduty", '"event_action": "resolve"') == []
    monitor.values = HEALTHY
    monitor.page("TargetDown is resolved")


def test_a_hung_prometheus_pages_stops_the_heartbeat_and_resolves_nothing(monitor: Monitor) -> None:
    monitor.values[STORE[1]] = 0
    monitor.page("store-1")
    os.kill(monitor.prometheus.pid, signal.SIGSTOP)
    try:
        monitor.page("Prometheus on watch-1 has stopped or hangs")
        assert monitor.firing() == {"MonitoringBlind", "TargetDown"}
        assert monitor.channels.texts("pagerduty", '"event_action": "resolve"') == []
    finally:
        os.kill(monitor.prometheus.pid, signal.SIGCONT)
    monitor.page("MonitoringBlind is resolved")
    assert monitor.channels.texts("pagerduty", "TargetDown is resolved") == []
    monitor.values[STORE[1]] = 1
    monitor.page("TargetDown is resolved")


def test_only_a_failure_of_the_channel_for_tickets_goes_to_the_pager(monitor: Monitor) -> None:
    labels = {"alertname": "NotificationsFailing", "severity": "ticket", "topology": "tv"}
    failing = [
        {"labels": labels | {"integration": name}, "annotations": {"says": name}} for name in ("slack", "webhook")
    ]
    requests.post(monitor.alertmanager, json=failing, timeout=60).raise_for_status()
    payload = monitor.page("NotificationsFailing")["payload"]
    assert (payload["severity"], payload["custom_details"]["message"]) == ("warning", "slack\n")
