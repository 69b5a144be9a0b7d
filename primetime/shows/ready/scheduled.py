"""The timer of `show ready`: `python -m primetime.shows.ready.scheduled FOLDER` (converge/scheduled_job.py).

The timer starts it every few minutes. It checks each broadcast once, and again only if its result was not handed over.
Each run also looks days ahead for a show that will lack its machines.
"""

from __future__ import annotations

import logging
import sys
import time
from dataclasses import dataclass
from datetime import UTC, datetime, timedelta
from functools import partial
from pathlib import Path
from typing import Any

import msgspec
from cryptography.hazmat.primitives.serialization import Encoding

from primetime.certificates import serving
from primetime.certificates.trust import Trust
from primetime.core import files, notices, program
from primetime.core.errors import PrimetimeError
from primetime.core.messages import journal
from primetime.data.storage.hbase import Hbase
from primetime.inventory import phones
from primetime.maintenance.notifications import Alertmanager
from primetime.shows.ready import app, calendar, safeguards, trial
from primetime.shows.ready.declared import Declared, Occasion
from primetime.shows.ready.entrance import Address, Way
from primetime.shows.ready.gauges import Gauges, Latest
from primetime.shows.ready.result import FAILED, NOT_CHECKED, PASSED, Check, NotChecked, Readiness, run_checks, skipped
from primetime.shows.rehearsal import probe
from primetime.topology.notify import CHANGE
from primetime.topology.shows.schedule import Broadcast, broadcasts

TOKEN_KEY = "token.key"  # beside the configuration, if collectors check tokens
TOKEN_SHOW = "show-ready-probe"  # a token of any show admits probes, and this one is good for nothing else
SENT = "sent.json"  # in the working folder: broadcast → its start, for those whose result was sent
STORED_WITHIN_S = 120.0
RISK_LASTS = timedelta(minutes=20)  # Alertmanager resolves the ticket unless a later run repeats it


@dataclass(frozen=True)
class Config:
    """The settings of the timer's `show ready`, read from config.json."""

    declared: Declared
    before_s: int
    with_trial: bool
    prometheus: Address
    alertmanager: Address
    gateways: list[Address]
    entrances: list[Address]  # empty if this host cannot know them
    own: list[str]  # IP addresses to which the names may lead; empty if they are unknown
    is_direct: bool = False  # bypass the public port


def run(folder: Path, work: Path, now: datetime) -> None:
    """Check the broadcasts that are due, and send their results. PrimetimeError if Alertmanager does not answer."""
    config = msgspec.json.decode((folder / "config.json").read_bytes(), type=Config)
    coming = broadcasts(config.declared.shows, now, now + timedelta(seconds=config.before_s))
    due = {each.name: each for each in coming if each.begins > now}
    sent = {name: start for name, start in (files.read_json(work / SENT) or {}).items() if name in due}
    command = partial(program.command, topology=config.declared.topology)
    alertmanager = Alertmanager(config.declared.topology, config.alertmanager, config.declared.routes, command)
    for name, broadcast in due.items():
        if sent.get(name) != broadcast.begins.isoformat():  # a show that was moved is checked again
            occasion = Occasion(config.declared, broadcast, now, command, is_on_host=True)
            result = _check(config, folder, occasion, alertmanager)
            for line in result.lines:
                level = logging.ERROR if line.state == FAILED else logging.INFO
                journal.write(f"{name}: {line.state}: {line.check}: {line.text}", level)
            alertmanager.post(_alerts(result, broadcast, alertmanager))
            sent[name] = broadcast.begins.isoformat()
            files.write_json(work / SENT, sent)
    _report_risks(Occasion(config.declared, None, now, command, is_on_host=True), alertmanager)


def _report_risks(occasion: Occasion, alertmanager: Alertmanager) -> None:
    """The alert has no id, so that all runs prolong one ticket."""
    if says := "\n".join(map(str, calendar.find_risks(occasion))):
        journal.write(says, logging.WARNING)
        severity = CHANGE if alertmanager.routes.changes and not alertmanager.routes.ticket else "ticket"
        alert = alertmanager.alert("ShowAtRisk", severity, says)
        del alert["labels"]["id"]
        alertmanager.post([alert | {"endsAt": (occasion.now + RISK_LASTS).isoformat()}])


def _check(config: Config, folder: Path, occasion: Occasion, alertmanager: Alertmanager) -> Readiness:
    assert occasion.broadcast
    name, gauges = occasion.broadcast.name, Gauges(occasion, Latest("http://{}:{}".format(*config.prometheus)))
    words = ("show", "ready", name)

    def entrances() -> list[Address]:
        if not config.entrances:
            raise NotChecked("a host knows the public address only if the topology has dns or collector_names")
        return config.entrances

    def sender() -> probe.Probe:
        (host, port), *others = config.gateways
        hbase = Hbase(host, port, probe.RESPONSE_TIMEOUT_S, others)
        shippers = ["the timer cannot ask the shippers"]
        return probe.Probe(hbase, lambda: shippers, occasion.command, lambda _: None, STORED_WITHIN_S, words)

    credentials = partial(_credentials, folder, config.declared.has_https)
    # The firewall lets this host reach the entrances and the public port, but not any address that a name may have.
    way = Way(
        occasion,
        name,
        entrances,
        lambda: config.own,
        gauges.certificates_end,
        credentials,
        sender,
        by_name=False,
        is_direct=config.is_direct,
    )
    send_trial = partial(alertmanager.trial, f"the check before {name}")
    checks: dict[str, Check] = {
        **gauges.checks(),
        **way.checks(),
        "safeguards": partial(safeguards.check, occasion),
        "calendar": partial(calendar.check, occasion),
        "web": partial(app.check_hosts, gauges),
        "app": partial(app.check_page, occasion, config.is_direct),
        "quotas": skipped("no host may read quotas" if config.declared.scaling else "no group follows the calendar"),
        "launch": skipped("no host may read the members' logs" if config.declared.scaling else "no collectors scale"),
        "drift": skipped("only the control machine has the declaration and can log in to all hosts"),
        "secrets": skipped("only the control machine reads all secrets"),
        **dict.fromkeys(("ledger", "counts"), skipped("only the control machine can read the spools")),
        "polls": skipped("only the control machine reads the polls"),
        "alert": partial(trial.check, occasion, send_trial),
    }
    checks |= {} if config.with_trial else {"alert": skipped("monitoring_ready_trial is off")}
    lines = run_checks(checks, f"run {occasion.command(*words)}", lambda _: None)
    return Readiness(config.declared.topology, name, occasion.broadcast, occasion.now, tuple(lines))


def _credentials(folder: Path, has_https: bool, address: Address) -> tuple[Trust | None, str]:
    """Trusts the certificate that is served, since renewals change it without a converge. Probes are no secret."""
    key, ends_s = folder / TOKEN_KEY, int(time.time()) + phones.TOKEN_S
    token = phones.token_for_all_viewers(key.read_text().strip(), TOKEN_SHOW, ends_s) if key.exists() else ""
    if not has_https:
        return None, token
    if (served := serving.served(*address)) is None:
        raise PrimetimeError("{}:{} does not answer the monitoring host by HTTPS".format(*address))
    return Trust(served.public_bytes(Encoding.PEM).decode(), pinned=True), token


def _alerts(result: Readiness, broadcast: Broadcast, alertmanager: Alertmanager) -> list[dict[str, Any]]:
    """Every result takes the quietest route. A no-go also takes the most urgent one."""
    routes, verdict = alertmanager.routes, result.verdict
    by_urgency = {"page": routes.page, "ticket": routes.ticket, CHANGE: routes.changes}
    used = [severity for severity, channels in by_urgency.items() if channels] or ["ticket"]
    severities = [used[0] if verdict.is_failed else used[-1]]
    if not set(by_urgency[used[-1]]) <= set(by_urgency[severities[0]]):
        severities.append(used[-1])
    says = [f"{result.headline}, {result.local(broadcast.begins)}: {result.counts}."]
    says += [
        f"{line.state}: {line.check}: {line.text}" for state in (FAILED, NOT_CHECKED) for line in result.having(state)
    ]
    notable = [line for line in result.having(PASSED) if line.check == "burst" or line in result.warnings]
    says += [f"{line.state}: {line.check}: {line.text}" for line in notable]  # the burst names its addresses
    says.append(f"All checks and the page: {alertmanager.command('show', 'ready', result.show)}")
    name = "ShowReady" if verdict.is_proved else "ShowNotReady" if verdict.is_failed else "ShowNotProved"
    # Otherwise Alertmanager would call a no-go resolved after five minutes.
    ends = {"endsAt": broadcast.until.isoformat()} if verdict.is_failed else {}
    return [alertmanager.alert(name, severity, "\n".join(says)) | ends for severity in severities]


def main(folder: Path) -> int:
    notices.listen(lambda text: journal.write(text, logging.WARNING))
    Path("metrics.prom").touch()  # the unit passes it on
    try:
        run(folder, Path.cwd(), datetime.now(UTC))
    except PrimetimeError as error:
        print(error, file=sys.stderr)
        return 1
    return 0


if __name__ == "__main__":
    sys.exit(main(Path(sys.argv[1])))
