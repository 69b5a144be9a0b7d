"""Sends trials and news of changes through the cluster's Alertmanager, which has the keys of the channels."""

from __future__ import annotations

import http.client
import json
import re
import secrets
import time
import urllib.request
from collections import Counter
from collections.abc import Callable, Iterator, Mapping
from contextlib import contextmanager
from dataclasses import dataclass
from functools import partial
from typing import Any

from primetime.core import error_text, http_client, notices
from primetime.core.errors import PrimetimeError, UsageError
from primetime.core.parsing import yaml_text
from primetime.core.paths import page
from primetime.core.records import identity
from primetime.core.records.verdict import Verdict
from primetime.core.terminal.visible import visible
from primetime.core.waiting import scale_by_load, stretch, wait_for
from primetime.inventory.live import live
from primetime.inventory.model import Inventory
from primetime.rolespec.settings import from_data, settings_classes
from primetime.topology import Topology
from primetime.topology.notify import CHANGE, INTEGRATIONS
from primetime.topology.secrets.quoting import HostMask

ANSWER_S = 30.0  # of a channel, after Alertmanager's group wait
_COUNTERS = {
    "started": "alertmanager_notifications_total",
    "requests": "alertmanager_notification_requests_total",
    "failed": "alertmanager_notification_requests_failed_total",
}
_OF_HEARTBEAT = re.compile(r"receiver=heartbeat |heartbeat/webhook\[")
_NOT_DELIVERED = re.compile(r'Post "|deadline exceeded|status code 407')  # the channel itself has not answered
_ERROR = re.compile(r' err=(".*")$')


@dataclass(frozen=True)
class Trial:
    """The result for one channel. `problem` is empty if it has accepted the trial."""

    channel: str
    problem: str

    @property
    def verdict(self) -> Verdict:
        if self.problem:
            return Verdict.failed(f"{self.channel}: {self.problem}")
        return Verdict.proved(f"the routes and the answers of {self.channel} with the trial")


@dataclass(frozen=True)
class Routes:
    """The declared channels for each kind of message."""

    page: tuple[str, ...] = ()
    ticket: tuple[str, ...] = ()
    changes: tuple[str, ...] = ()
    has_webhook: bool = False
    has_heartbeat: bool = False
    group_wait_s: int = 0

    @property
    def channels(self) -> list[str]:
        """All channels that people read."""
        return [*dict.fromkeys((*self.page, *self.ticket, *self.changes)), *(["webhook"] if self.has_webhook else [])]


@dataclass(frozen=True)
class Alertmanager:
    """A topology's Alertmanager. `command` words a command for a hint; `last_error` explains a channel's failure."""

    topology: str
    address: tuple[str, int]
    routes: Routes
    command: Callable[..., str]
    last_error: Callable[[str], str] = lambda _: ""

    def trial(self, sender: str) -> list[Trial]:
        """Send an alert of each declared kind by the routes of real ones, and wait for the answers of the channels.

        The alerts end by themselves after five minutes, so that a pager has time to ring.
        """
        routes = self.routes
        kinds = {"page": routes.page, "ticket": routes.ticket, CHANGE: routes.changes}
        severities = {severity for severity, channels in kinds.items() if channels}
        if routes.has_webhook and severities <= {CHANGE}:
            severities.add("ticket")
        message = f"This is a trial by {sender}. Nothing is wrong."
        alerts = {
            severity: self.alert(f"Trial{severity.title()}", severity, message) for severity in sorted(severities)
        }
        receivers: dict[str, dict[str, str]] = {channel: {} for channel in routes.channels}  # by channel and kind
        for channel, by_kind in receivers.items():
            for kind, channels in kinds.items():
                if channel in channels:
                    by_kind[kind] = f"{channel}-changes" if kind == CHANGE else channel
        if routes.has_webhook:
            receivers["webhook"] = dict.fromkeys(sorted(severities - {CHANGE}), "people")
        trials = self._try(receivers, alerts) if receivers else []
        if routes.has_heartbeat:  # afterwards, because Alertmanager counts it together with the webhook
            trials += self._try({"heartbeat": {"none": "heartbeat"}}, {"none": self.alert("Watchdog", "none", message)})
        return trials

    def alert(self, name: str, severity: str, says: str) -> dict[str, Any]:
        """Alertmanager drops an alert with the labels of a recent one, so each gets an id."""
        labels = {"alertname": name, "severity": severity, "topology": self.topology, "id": secrets.token_hex(4)}
        return {"labels": labels, "annotations": {"says": says, "summary": says}}

    def post(self, alerts: list[dict[str, Any]]) -> None:
        """Hand alerts over. PrimetimeError if Alertmanager does not answer."""
        with self._answering() as (address, port):
            url = f"http://{address}:{port}/api/v2/alerts"
            headers = {"Content-Type": "application/json"}
            http_client.urlopen(
                urllib.request.Request(url, json.dumps(alerts).encode(), headers), timeout=stretch(10)
            ).close()

    def _try(self, receivers: Mapping[str, Mapping[str, str]], alerts: Mapping[str, dict[str, Any]]) -> list[Trial]:
        """`receivers`: channel → severity → the receiver in roles/monitoring/routing.py. `alerts` are by severity."""
        before = self._counters()
        states = dict[str, str]()
        self.post(list(alerts.values()))
        obstacles = self._obstacles(receivers, alerts)
        channels = [channel for channel in receivers if channel not in obstacles]
        # Until the group wait has ended, the counters show only other messages, such as the heartbeat.
        due = time.monotonic() + (self.routes.group_wait_s if alerts.keys() & {"page", "ticket"} else 0)

        def all_have_answered() -> bool:
            """Two readings must agree, since Alertmanager counts a request before it counts its failure."""
            now = self._counters() - before
            earlier = dict(states)
            for channel in channels:
                started, requests, failed = (now[INTEGRATIONS[channel], key] for key in _COUNTERS)
                # The end of an earlier news item counts as started too, although no request follows.
                has_open_request = requests < started and channel not in self.routes.changes
                has_all_answers = requests >= len(receivers[channel]) + failed and not has_open_request
                is_sent = time.monotonic() > due and has_all_answers
                has_failed = failed and not self._has_only_heartbeat_failed(channel)
                states[channel] = "failed" if has_failed else "accepted" if is_sent else "waiting"
            return states == earlier and "waiting" not in states.values()

        wait_for(all_have_answered, self.routes.group_wait_s + scale_by_load(ANSWER_S), every_s=0.5)
        return [Trial(name, obstacles.get(name) or self._problem(name, states[name])) for name in receivers]

    def _has_only_heartbeat_failed(self, channel: str) -> bool:
        """The webhook shares its counters with the heartbeat, so only the journal tells their failures apart."""
        is_shared = channel == "webhook" and self.routes.has_heartbeat
        return is_shared and bool(self.last_error("heartbeat")) and not self.last_error(channel)

    def _obstacles(self, receivers: Mapping[str, Mapping[str, str]], alerts: Mapping[str, Any]) -> dict[str, str]:
        """Channel → why one of its alerts will not be sent. Counters cannot tell, since they include other alerts."""
        loaded = yaml_text.load(self._get("status")["config"]["original"])["receivers"]
        integrations = {(receiver["name"], key) for receiver in loaded for key in receiver}
        known = {alert["labels"].get("id"): alert for alert in self._get("alerts")}
        obstacles = {}
        for channel, by_severity in receivers.items():
            for severity, receiver in by_severity.items():
                labels = alerts[severity]["labels"]
                alert = known.get(labels["id"], {})
                name = labels["alertname"]
                is_routed = any(route["name"] == receiver for route in alert.get("receivers", ()))
                if not is_routed or (receiver, f"{INTEGRATIONS[channel]}_configs") not in integrations:
                    obstacles[channel] = f"Alertmanager does not send {name} there; run {self.command('converge')}"
                elif alert["status"]["state"] == "suppressed":
                    obstacles[channel] = f"{name} is silenced; end the silence in Alertmanager"
        return obstacles

    def _get(self, path: str) -> Any:
        with (
            self._answering() as (address, port),
            http_client.urlopen(f"http://{address}:{port}/api/v2/{path}", timeout=stretch(10)) as answer,
        ):
            return json.load(answer)

    @contextmanager
    def _answering(self) -> Iterator[tuple[str, int]]:
        try:
            yield self.address
        except (OSError, http.client.HTTPException) as error:
            hint = f"run {self.command('verify', '--role', 'monitoring')}"
            raise PrimetimeError(f"Alertmanager does not answer ({error_text.describe(error)})", hint=hint) from None

    def _counters(self) -> Counter[tuple[str, str]]:
        """(integration, key of `_COUNTERS`) → Alertmanager's count."""
        from primetime.verify.prometheus_text import samples  # imported late, because it loads all of verify

        with self._answering() as (address, port):
            found = samples(address, port)
        counts = Counter[tuple[str, str]]()
        for sample, count in found.items():  # newer versions add labels
            for key, metric in _COUNTERS.items():
                if labelled := re.match(rf'{metric}\{{integration="(\w+)"', sample):
                    counts[labelled[1], key] += int(count)
        return counts

    def _problem(self, channel: str, state: str) -> str:
        if state == "waiting":
            return f"no answer; if the topology has changed, run {self.command('converge')} first"
        problem = "" if state == "accepted" else self.last_error(channel) or "the request failed"
        if "'require_tls' is true" in problem:  # Alertmanager's key, which no topology has
            return "the server offers no STARTTLS: use its port 465 or 587, or tls: false for a relay without a login"
        if channel != "mail" and _NOT_DELIVERED.search(problem):
            return f"{problem}; behind a proxy, check base_proxy and its password ({page('hosts/connections.md')})"
        return problem


def monitoring_settings(topology: Topology) -> Any:
    """The settings of a topology's monitoring host."""
    return from_data(settings_classes()["monitoring"], topology.settings)


def routes_of(topology: Topology) -> Routes:
    """The channels that a topology declares."""
    declared = monitoring_settings(topology)
    page, ticket, changes = (tuple(declared.channels(kind)) for kind in ("page", "ticket", "changes"))
    return Routes(page, ticket, changes, bool(declared.webhook), declared.has_heartbeat, declared.group_wait_s)


def alertmanager_of(inventory: Inventory) -> Alertmanager:
    """Raises HostsDown if the monitoring host is down."""
    topology = inventory.topology
    address = inventory.endpoint("monitoring", "alertmanager")
    return Alertmanager(topology.name, address, routes_of(topology), topology.command, partial(_last_error, inventory))


def send_trial(inventory: Inventory) -> list[Trial]:
    """Send a trial to each channel, in the operator's name. UsageError if there is none."""
    topology = inventory.topology
    routes = routes_of(inventory.topology)
    if not routes.channels and not routes.has_heartbeat:
        raise UsageError(
            f"{topology.name} has no channel for alerts", hint=f"add the key notify ({page('run/monitoring.md')})"
        )
    return alertmanager_of(inventory).trial(identity.operator())


def announce(topology: Topology, name: str, says: str) -> None:
    """Send news to the channels for changes, if there are any. A failure is only a notice."""
    if monitoring_settings(topology).channels("changes"):
        try:
            alertmanager = alertmanager_of(live(topology))
            alertmanager.post([alertmanager.alert(name, CHANGE, f"{says} (run by {identity.operator()}).")])
        except PrimetimeError as error:
            notices.send(f"this change was not announced: {error.message}")


def _last_error(inventory: Inventory, channel: str) -> str:
    """A channel's last error in Alertmanager's journal, without secrets; empty if there is none."""
    mask = HostMask(inventory.topology, ("base", "monitoring"))
    node = inventory.running("monitoring")[0].name
    script = "journalctl --no-pager -o cat -n 200 -u primetime-alertmanager"
    lines = inventory.host(node).run(script).splitlines()
    lines = [line for line in lines if bool(_OF_HEARTBEAT.search(line)) == (channel == "heartbeat")]
    matches = [_ERROR.search(line) for line in lines if f"{INTEGRATIONS[channel]}[0]" in line]
    errors = [match[1] for match in matches if match]
    if not errors:
        return ""
    unquoted = errors[-1].replace('\\"', '"')[1:-1]
    return visible(mask(unquoted))
