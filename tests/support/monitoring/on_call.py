"""Causes an incident during a show, and handles it as the person on call does: with the message and the manual."""

import http.client
import json
import re
import ssl
import subprocess
import time
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import AbstractContextManager, closing, contextmanager, nullcontext, suppress
from dataclasses import dataclass, field
from itertools import count
from threading import Event, Thread
from typing import Any

from primetime.core.shows.viewer_tokens import sign_token
from tests.support.docs.operations_page import REPAIRS, lines_under, page
from tests.support.first_show.steps import POLL, TOKEN_KEY
from tests.support.monitoring.channels import Channels
from tests.support.shipping import ulid
from tests.support.waiting import CLUSTER_S, LostEvent, wait_for

WATCH = "watch-1"
FINDINGS = re.compile(r"primetime (status|verify|plan|ledger$|warehouse status)")  # exit 3 for what is broken


@dataclass
class Phones:
    """Sends votes to each of the collectors in turn. A test changes `show` and `key` as a faulty app would."""

    collectors: Sequence[tuple[str, int]]
    show: str
    tls: ssl.SSLContext | None = None
    key: str = TOKEN_KEY
    pause_s: float = 0.5
    acknowledged: list[str] = field(default_factory=list)

    @contextmanager
    def voting(self) -> Iterator[None]:
        stop = Event()
        (thread := Thread(target=self._vote_until, args=(stop,))).start()
        try:
            yield
        finally:
            stop.set()
            thread.join()

    def request(self, number: int, *request: Any) -> tuple[int, bytes]:
        address = self.collectors[number % len(self.collectors)]
        plain = http.client.HTTPConnection(*address, timeout=3)
        with closing(http.client.HTTPSConnection(*address, timeout=3, context=self.tls) if self.tls else plain) as to:
            to.request(*request)
            return (answer := to.getresponse()).status, answer.read()

    def _vote_until(self, stop: Event) -> None:
        for number in count():
            if stop.wait(self.pause_s):
                return
            name, show = ulid(time.time_ns() // 1_000_000, number), self.show
            vote = {"id": name, "show": show, "pos_ms": number, "user": name, "type": "vote"}
            body = json.dumps([vote | {"data": {"poll": POLL, "choice": "a"}}])
            token = sign_token(self.key.encode(), show.encode(), name.encode(), int(time.time()) + 600).decode()
            with suppress(OSError, http.client.HTTPException):
                if self.request(number, "POST", f"/events?t={token}", body)[0] == 204:
                    self.acknowledged.append(name)


@dataclass(frozen=True)
class Site:
    """A cluster on air. `start` types a line on the operator's machine, and `console` runs a script on a host."""

    name: str
    start: Callable[[str], subprocess.Popen[str]]
    console: Callable[[str, str], str]
    channels: Channels
    phones: Phones
    redis_hosts: Sequence[str]

    def run(self, line: str) -> str:
        with self.start(line) as process:
            out, error = process.communicate()
        print(report := f"{time.strftime('%X')} $ {line}  # exit {process.returncode}\n{error[-1500:]}{out[:1500]}")
        assert process.returncode in ((0, 3) if FINDINGS.match(line) else (0,)), report
        return out

    def firing(self) -> dict[str, str]:
        """Alert → severity, without trials."""
        alerts = json.loads(self.console(WATCH, "amtool alert query --active --inhibited -o json"))
        return {
            each["labels"]["alertname"]: each["labels"]["severity"] for each in alerts if "id" not in each["labels"]
        }


@dataclass(frozen=True)
class Incident:
    """A fault lasts for the block of `cause`, unless the runbook ends it. Leaving the block is the repair by hand.

    `message` must reach `channel`, and `pages` counts the critical incidents. The operator types the runbook's
    commands for a show, and the sections `repairs` of the page to which it links. `words` fill their placeholders.
    """

    name: str
    cause: Callable[[Site], AbstractContextManager[object]]
    pages: int
    message: str = ""
    channel: str = "pagerduty"
    repairs: Sequence[str] = ()
    words: Mapping[str, str] = field(default_factory=dict)
    disk: Callable[[Site], AbstractContextManager[object]] = nullcontext
    alerts: Sequence[str] = ()  # the repair waits until all of these fire


def handle(site: Site, incident: Incident) -> None:
    """Require the message, the number of pages, the end of the alerts, and every acknowledged vote in the store."""
    with incident.disk(site):
        wait_for(lambda: _is_calm(site), "no page before the incident", CLUSTER_S)
        seen, before = {name: len(site.channels.got[name]) for name in ("pagerduty", "slack")}, site.firing()
        with incident.cause(site):
            runbook = _read_message(site, incident, seen[incident.channel]) if incident.message else ""
            if incident.alerts:
                wait_for(lambda: set(incident.alerts) <= set(site.firing()), f"{incident.alerts} fire", CLUSTER_S)
            _type(site, incident, lines_under(runbook, "On air", "console") if runbook else [])
            for heading in incident.repairs:
                assert not runbook or "../repair/services.md" in page(runbook)
                _type(site, incident, lines_under(REPAIRS, heading, "sh example"))
        _type(site, incident, lines_under(runbook, "On air", "sh") if runbook else [])
        require_every_vote(site)
        lasting = {*before, "LogsLost"}  # for an hour, if a failing service has exceeded the journal's rate limit
        wait_for(lambda: _is_calm(site) and set(site.firing()) <= lasting, "the alerts end", 2 * CLUSTER_S)

        def events() -> list[Any]:
            sent = site.channels.got["pagerduty"][seen["pagerduty"] :]
            return [each for each in sent if "Trial" not in each["payload"]["summary"]]

        def are_resolved() -> bool:
            return "trigger" not in {each["dedup_key"]: each["event_action"] for each in events()}.values()

        wait_for(are_resolved, "the pager's incidents are resolved", CLUSTER_S)
    pages = [
        each for each in events() if (each["event_action"], each["payload"]["severity"]) == ("trigger", "critical")
    ]
    assert len({each["dedup_key"] for each in pages}) == incident.pages, [each["payload"]["summary"] for each in pages]
    assert site.channels.refused == []


def _is_calm(site: Site) -> bool:
    firing = site.firing()
    return "Watchdog" in firing and "page" not in firing.values()


def _read_message(site: Site, incident: Incident, seen: int) -> str:
    """Wait for the message, and return the path of its runbook."""

    def matching() -> list[str]:
        texts = (
            each["attachments"][0]["text"] if "attachments" in each else each["payload"]["custom_details"]["message"]
            for each in site.channels.got[incident.channel][seen:]
        )
        return [text for text in texts if re.match(incident.message, text)]

    began = time.monotonic()
    text = wait_for(matching, incident.message, CLUSTER_S)[0]
    print(f"{incident.channel} after {time.monotonic() - began:.0f} s: {text}")
    assert f"First type: primetime status -t {site.name}\n" in text
    return "docs/" + re.findall(r"Runbook: primetime help (\S+\.md)", text)[0]


def _type(site: Site, incident: Incident, lines: Sequence[str]) -> None:
    words = {"NAME": site.name, **incident.words}
    for line in lines:
        site.run(re.sub(r"\b(NAME|HOST|UNIT|FOLDER)\b", lambda found: words[found[0]], line))


def require_every_vote(site: Site) -> None:
    """Wait until one more vote is acknowledged, and until the store has the ids of all."""
    known = len(site.phones.acknowledged)
    wait_for(lambda: len(site.phones.acknowledged) > known, "a vote is accepted", CLUSTER_S)
    acknowledged = set(site.phones.acknowledged)

    def are_stored() -> bool:
        with site.start(f"primetime events {site.phones.show}") as process:
            return acknowledged <= {json.loads(line)["id"] for line in process.communicate()[0].splitlines()}

    wait_for(are_stored, f"all {len(acknowledged)} acknowledged votes are stored", 2 * CLUSTER_S, error=LostEvent)
    print(f"{time.strftime('%X')} {len(acknowledged)} acknowledged votes are stored")
