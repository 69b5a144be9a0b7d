"""Fires alerts on real hosts: something breaks, the alert arrives, and after the repair its end arrives too.

Alertmanager sends the alerts to a receiver on the monitoring host. The expressions are those of the roles. Durations,
one threshold (SHRUNK) and budgets are reduced, so that nothing takes hours. The repair is the alert's runbook: its
commands word for word, with the alert's host for HOST.
"""

import json
from collections.abc import Iterator
from typing import Any

import pytest

from primetime.core import http_client
from primetime.inventory.live import live
from primetime.topology import load
from tests.alerts.conftest import RECEIVED, WATCH
from tests.alerts.fired import FIRED, Fault
from tests.conftest import Cli
from tests.support.docs.operations_page import commands
from tests.support.waiting import wait_for

pytestmark = pytest.mark.release

SETTLES_S = 180 + 360  # until what was started serves, and timers have repeated the jobs that failed without it
ARRIVES_S = 180  # a session ends, a DataNode is given up, on a busy machine


def received(cli: Cli) -> list[Any]:
    """The alerts of all notifications, in order."""
    lines = cli.ssh(WATCH, "sh", "-c", f"cat {RECEIVED} 2>/dev/null || true").splitlines()
    return [each for line in lines if line for each in json.loads(line)["alerts"]]


def notified(cli: Cli) -> set[tuple[str, str]]:
    """(alert, `firing` or `resolved`) of each of them."""
    return {(each["labels"]["alertname"], each["status"]) for each in received(cli)}


def firing(cli: Cli) -> set[str]:
    """The names of Alertmanager's alerts."""
    address, port = live(load(str(cli.topology))).endpoint("monitoring", "alertmanager")
    with http_client.urlopen(f"http://{address}:{port}/api/v2/alerts", timeout=10) as answer:
        return {alert["labels"]["alertname"] for alert in json.load(answer)}


def wait_for_notifications(cli: Cli, fault: Fault, status: str) -> None:
    expected = {(alert, status) for alert in fault.alerts}
    wait_for(lambda: expected <= notified(cli), f"the notifications {expected}", ARRIVES_S)


def run_the_runbooks(cli: Cli, fault: Fault) -> None:
    """The commands that only read may find the fault. Those that repair must succeed."""
    hosts = {each["labels"]["alertname"]: each["labels"].get("node") for each in received(cli)}

    def filled_in(kind: str) -> Iterator[list[str]]:
        for alert in fault.alerts:
            own = {"HOST": hosts[alert], "UNIT": fault.unit}
            yield from ([own.get(word, word) for word in line] for line in commands(kind, f"docs/runbooks/{alert}.md"))

    for verb, *words in filled_in("console"):
        assert cli.run(verb, *words, check=False).returncode != 2, (verb, words)
    segments = fault.segments(cli)
    fault.by_hand(cli)
    for words in filled_in("sh"):
        for segment in segments if "SEGMENT" in words else [""]:
            mend(cli, [word.replace("SEGMENT", segment) for word in words])


def mend(cli: Cli, words: list[str]) -> None:
    """Run a runbook's command. `verify` is repeated until it passes, and `ledger` may find waiting events."""
    output = ""

    def good() -> bool:
        nonlocal output
        done = cli.run(words[0], *words[1:], check=False)
        output = f"{words} exited {done.returncode}: {done.stdout[-2000:]}{done.stderr[-2000:]}"
        assert done.returncode == 0 or (done.returncode == 3 and words[0] in ("verify", "ledger")), output
        return done.returncode == 0 or words[0] == "ledger"

    try:
        wait_for(good, f"success of {words}", SETTLES_S)
    except AssertionError as late:
        raise AssertionError(f"{late}: {output}") from late


@pytest.mark.parametrize("fault", FIRED, ids=lambda fault: f"{fault.alert} {fault.how.__name__}")
def test_an_alert_arrives_and_its_runbook_resolves_it(request: pytest.FixtureRequest, fault: Fault) -> None:
    watched: Cli = request.getfixturevalue(fault.cluster)
    wait_for(lambda: firing(watched) == {"Watchdog"}, "nothing fires before it", ARRIVES_S)
    watched.ssh(WATCH, "rm", "-f", RECEIVED)
    try:
        fault.how(watched)
        wait_for_notifications(watched, fault, "firing")
        run_the_runbooks(watched, fault)
        wait_for_notifications(watched, fault, "resolved")
        wait_for(lambda: firing(watched).isdisjoint(fault.alerts), f"the end of {fault.alerts}", ARRIVES_S)
    finally:
        fault.after(watched)
