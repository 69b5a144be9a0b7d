"""`certificate`: shows, installs, renews and trusts the TLS certificate that phones see."""

from __future__ import annotations

import argparse
from datetime import UTC, datetime, timedelta
from pathlib import Path
from typing import Any

from primetime.certificates import acme, dns, own_authority, pem, trust_stores
from primetime.cli import add_topology
from primetime.cli import converge as converge_verb
from primetime.converge import converge
from primetime.core.console import Console
from primetime.core.errors import PrimetimeError, UsageError
from primetime.core.paths import home, page
from primetime.core.text_files import decoded
from primetime.inventory import phones
from primetime.inventory.live import live
from primetime.machines.lock import held
from primetime.topology import Topology, load
from primetime.topology.schedule import broadcasts, on_air
from primetime.topology.secrets import topology as secrets

SECRET = "collector_certificate"
RENEWED_DAYS = 30  # before expiry, so `renew` can run daily


def add(parser: argparse.ArgumentParser) -> None:
    add_topology(parser)
    actions = parser.add_subparsers(dest="action", required=True, metavar="ACTION")
    looking = actions.add_parser("show", help="show its names and expiry date")
    giving = actions.add_parser("set", help="install a signed certificate from PEM files")
    giving.add_argument(
        "files", nargs="+", metavar="FILE", help="the certificate chain, and the key if it is in its own file"
    )
    renewing = actions.add_parser(
        "renew", help="get a new certificate by ACME if it expires soon, and install it on the hosts"
    )
    renewing.add_argument("--now", action="store_true", help="renew it even if it does not expire soon")
    renewing.add_argument(
        "--during-show", action="store_true", help="allow it while a show is on air; all phones then reconnect"
    )
    trusting = actions.add_parser(
        "trust", help="make this machine's programs and browsers trust the certificates of demos"
    )
    trusting.add_argument("--remove", action="store_true", help="stop trusting them")
    for action in (looking, giving, renewing):
        add_topology(action, of_action=True)


def run(arguments: argparse.Namespace, console: Console) -> int:
    if arguments.action == "trust":
        return _trust(arguments.remove, console)
    topology = load(arguments.topology)
    return {"show": _show, "set": _set, "renew": _renew}[arguments.action](topology, arguments, console)


def _show(topology: Topology, arguments: argparse.Namespace, console: Console) -> int:
    source = phones.certificate(topology)
    if source != "given":
        if source:
            console.say(f"signed by this machine's own CA, {own_authority.file()}, and renewed by each converge")
        else:
            console.say(phones.NO_HTTPS)
        console.result({"topology": topology.name, "source": source})
        return 0
    return _print_certificate(topology, _present(topology), console)


def _set(topology: Topology, arguments: argparse.Namespace, console: Console) -> int:
    _require_given(topology)
    try:
        text = "\n".join(decoded(Path(file).read_bytes(), file) for file in arguments.files)
    except OSError as error:
        raise UsageError(f"cannot read the PEM file: {error}") from None
    found = pem.read(text)
    found.check()
    secrets.store(topology).set({SECRET: found.line})
    console.say(f"saved; to install it on the collectors, run {topology.command('converge')}")
    if not found.is_ecdsa:
        console.say("warning: its key is not ECDSA, so each new connection takes twice the CPU time on collectors")
    return _print_certificate(topology, found, console)


def _renew(topology: Topology, arguments: argparse.Namespace, console: Console) -> int:
    _require_given(topology)
    settings = phones.settings(topology)
    if not settings.acme_dns or not settings.names:
        raise UsageError(
            f"{topology.name} has no names for ACME: set collector_names and collector_acme_dns ({page('https.md')})"
        )
    present = _present(topology)
    fits = present is not None and set(present.names) == set(settings.names)
    if present and fits and present.days_left() > RENEWED_DAYS and not arguments.now:
        return _print_certificate(topology, present, console)
    now = datetime.now(UTC)
    on = on_air(broadcasts(topology.timed, now, now + timedelta(days=1)), now)
    if on and not arguments.during_show:
        raise PrimetimeError(
            f"{on[0].name} is on air until {on[0].until:%H:%M} UTC, and a new certificate makes every phone reconnect: "
            "wait, or add --during-show"
        )
    with console.stage("issue"):
        issuer = acme.Issuer(settings.acme_directory, home() / "acme", settings.acme_email)
        records = dns.records(settings.acme_dns)
        found = issuer.issue(settings.names, records, settings.acme_wait_s, console.progress)
        found.check()
        secrets.store(topology).set({SECRET: found.line})
    if collectors := _collectors(topology):
        with held(topology, "certificate renew"), console.stage("converge"):
            report = converge(arguments.topology, limit=collectors, progress=console.progress)
        converge_verb.print_changes(console, report, dry=False)
        if report.failures:
            return 1
    return _print_certificate(topology, found, console)


def _collectors(topology: Topology) -> list[str]:
    """Collectors that are up; others get the certificate when they are created."""
    try:
        return [node.name for node in live(topology).topology.in_group("collector")]
    except UsageError:
        return []


def _trust(remove: bool, console: Console) -> int:
    """Change the trust stores of the current user, and as root also the system's."""
    authority = own_authority.authority()
    done = trust_stores.forget() if remove else trust_stores.trust(authority.pem)
    for sentence in done:
        console.say(sentence)
    if not remove:
        console.say(f"on a phone: install {own_authority.file()}; on iOS, also enable it under")
        console.say("Settings > General > About > Certificate Trust Settings")
    console.result({"authority": str(own_authority.file()), "done": done})
    return 0


def _require_given(topology: Topology) -> None:
    if phones.certificate(topology) != "given":
        raise UsageError(
            f"{topology.name} uses no certificate of yours: add collector_certificate: given to its settings"
        )


def _present(topology: Topology) -> pem.Bundle | None:
    found = secrets.store(topology).get(SECRET)
    return pem.read(found.text) if found else None


def _print_certificate(topology: Topology, found: pem.Bundle | None, console: Console) -> int:
    """Print its names and expiry date. Returns 3 if there is none, or if it has expired."""
    if found is None:
        install, renew = (
            topology.command("certificate", "set", "CHAIN", "KEY"),
            topology.command("certificate", "renew"),
        )
        console.say(f"no certificate installed: run {install}, or {renew}")
        console.result({"topology": topology.name, "source": "given", "names": [], "ends": None})
        return 3
    left = found.days_left()
    console.say(f"{', '.join(found.names)}: valid until {found.ends:%Y-%m-%d %H:%M} UTC ({left} days)")
    result: dict[str, Any] = {"names": found.names, "ends": found.ends.isoformat(), "days_left": left}
    console.result({"topology": topology.name, "source": "given", **result})
    return 0 if found.ends > datetime.now(UTC) else 3
