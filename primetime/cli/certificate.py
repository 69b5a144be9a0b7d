"""`certificate`: shows, installs, renews and trusts the TLS certificate that phones see."""

import argparse
from collections.abc import Sequence
from datetime import UTC, datetime
from typing import Any

from cryptography import x509

from primetime.certificates import own_authority, pem, roots, trust_stores
from primetime.certificates.renewal import SECRET
from primetime.cli import add_topology
from primetime.cli.host_options import add_allow_behind, overrides_of
from primetime.core.errors import PrimetimeError
from primetime.core.plurals import plural
from primetime.core.terminal.console import Console
from primetime.inventory import needed_collectors, phones
from primetime.maintenance import collector_certificates
from primetime.providers.base import provider_for
from primetime.topology import Topology, load
from primetime.topology.secrets import topology as secrets
from primetime.topology.shows.capacity_data import CHEAPEST_KEY, KEY_COSTS
from primetime.workflows.credentials.certificate import renew, store


def add(parser: argparse.ArgumentParser) -> None:
    add_topology(parser)
    actions = parser.add_subparsers(dest="action", required=True, metavar="ACTION")
    looking = actions.add_parser("show", help="show its names and expiry date")
    giving = actions.add_parser("set", help="install a signed certificate from PEM, DER, .p7b or .pfx files")
    giving.add_argument(
        "files", nargs="+", metavar="FILE", help="the certificate chain, and the key if it is in its own file"
    )
    renewing = actions.add_parser(
        "renew", help="get a new certificate by ACME if it is due, and install it where it is missing"
    )
    renewing.add_argument("--now", action="store_true", help="renew it even if it does not expire soon")
    renewing.add_argument(
        "--during-show", action="store_true", help="on air, also drop a name, or restart a collector without HTTPS"
    )
    add_allow_behind(renewing)
    trusting = actions.add_parser(
        "trust", help="make this machine's programs and browsers trust the certificates of demos"
    )
    trusting.add_argument("--remove", action="store_true", help="stop trusting them")
    for action in (looking, giving, renewing, trusting):
        add_topology(action, of_action=True)


def run(arguments: argparse.Namespace, console: Console) -> int:
    if arguments.action == "trust":
        return _trust(arguments.remove, console)
    topology = load(arguments.topology)
    return {"show": _show, "set": _set, "renew": _renew}[arguments.action](topology, arguments, console)


def _show(topology: Topology, arguments: argparse.Namespace, console: Console) -> int:
    """Print the stored certificate, and what each collector serves if that is another one. 3 if any has expired."""
    source, now, code = phones.certificate_source(topology), datetime.now(UTC), 0
    if phones.has_tls_balancer(topology) and (trust := phones.public_trust(topology)):
        leaf = pem.Bundle((trust.pem,), "")
        console.print(f"the load balancer has {', '.join(leaf.names)} from ACM: {_validity(leaf.certificates)}")
        code = 0 if leaf.ends > now else 3
        if not source:
            console.result(
                {"topology": topology.name, "source": "acm", "names": leaf.names, "ends": leaf.ends.isoformat()}
            )
            return code
    if not source:
        console.print_wrapped(phones.NO_HTTPS)
        console.result({"topology": topology.name, "source": source})
        return 0
    stored = _present(topology) if source == "given" else None
    if source == "own":
        renewing = provider_for(topology).applied_by
        console.print(f"signed by this machine's own CA, {own_authority.file()}, and renewed by each {renewing}")
    try:
        collectors = collector_certificates.collectors(topology)
    except PrimetimeError as error:
        console.print_error(f"primetime: the collectors were not asked: {error}")
        collectors = []
    served: dict[str, Any] = {}
    for collector in collectors:
        if not collector.served:
            served[collector.name] = None
            console.print(f"{collector.name} does not answer over HTTPS")
            continue
        names, ends = pem.names_of(collector.served), collector.served.not_valid_after_utc
        has_expired = any(member.not_valid_after_utc <= now for member in collector.chain)
        code = 3 if has_expired else code
        served[collector.name] = {"names": names, "ends": ends.isoformat(), "has_expired": has_expired}
        if not stored or collector.chain != stored.certificates:
            apply = provider_for(topology).applying_command()
            advice = f"; {apply} installs the stored one" if stored else ""
            if has_expired and source == "own":
                advice = f"; {apply} renews it"
            console.print(f"{collector.name} serves {', '.join(names)}: {_validity(collector.chain)}{advice}")
    if source == "given":
        return _print_certificate(topology, stored, console, collectors=served) or code
    console.result({"topology": topology.name, "source": source, "collectors": served})
    return code


def _validity(chain: Sequence[x509.Certificate]) -> str:
    ends = min(member.not_valid_after_utc for member in chain)
    text = f"{'valid until' if ends > datetime.now(UTC) else 'expired on'} {ends:%Y-%m-%d %H:%M} UTC"
    return text if ends == chain[0].not_valid_after_utc else f"{text}, with {pem.first_to_expire(chain)}"


def _set(topology: Topology, arguments: argparse.Namespace, console: Console) -> int:
    bundle = store(topology, arguments.files, console)
    first = f"{topology.command('up', '--yes')} and then " if "collector_tickets" in secrets.missing(topology) else ""
    console.print(f"saved; to install it on the collectors, run {first}{provider_for(topology).applying_command()}")
    if (key := pem.key_type(bundle.certificates[0])) in KEY_COSTS:
        cost = f"{KEY_COSTS[key]:g} times the CPU time of {CHEAPEST_KEY}"
        console.print(f"warning: its key is {key}, so each new connection takes {cost} on collectors")
        for line in needed_collectors.key_warnings(topology, key):
            console.print(line)
    return _print_certificate(topology, bundle, console)


def _renew(topology: Topology, arguments: argparse.Namespace, console: Console) -> int:
    renewed = renew(topology, arguments.now, overrides_of(arguments), console)
    bundle, installed, failures = renewed.bundle, renewed.installed, renewed.failures
    if installed:
        console.print(f"installed on {', '.join(installed)}")
    for name, error in failures.items():
        console.print_error(f"primetime: the certificate is not installed on {name}: {error}")
    if failures:
        console.print_error(f"primetime: check {topology.command('status')}, then run this command again")
    code = _print_certificate(topology, bundle, console, installed=installed, not_installed=failures)
    return 3 if failures else code


def _trust(remove: bool, console: Console) -> int:
    """Change the trust stores of the current user, and as root also the system's."""
    authority = own_authority.authority()
    done = trust_stores.forget() if remove else trust_stores.trust(authority.pem)
    for sentence in done:
        console.print(sentence)
    if not remove:
        console.print(f"on a phone: install {own_authority.file()}; on iOS, also enable it under")
        console.print("Settings > General > About > Certificate Trust Settings")
    console.result({"authority": str(own_authority.file()), "done": done})
    return 0


def _present(topology: Topology) -> pem.Bundle | None:
    secret = secrets.store(topology).get(SECRET)
    return pem.read(secret.text) if secret else None


def _print_certificate(topology: Topology, bundle: pem.Bundle | None, console: Console, **more: Any) -> int:
    """Print its names and expiry date. `more` joins the JSON. Returns 3 if there is none, or it has expired."""
    if bundle is None:
        install, issue = (
            topology.command("certificate", "set", "CHAIN", "KEY"),
            topology.command("certificate", "renew"),
        )
        console.print(f"no certificate installed: run {install}, or {issue}")
        console.result({"topology": topology.name, "source": "given", "names": [], "ends": None, **more})
        return 3
    left = bundle.days_left()
    days = f" ({plural(left, 'day')})" if left >= 0 else ""
    console.print(f"{', '.join(bundle.names)}: {_validity(bundle.certificates)}{days}")
    if problem := pem.browser_problem(bundle.certificates[0]):
        console.print(f"warning: {problem}")
    result: dict[str, Any] = {"names": bundle.names, "ends": bundle.ends.isoformat(), "days_left": left}
    if doubt := roots.problem_of(bundle.certificates):
        console.print(f"warning: {doubt}")
    result["has_known_root"] = doubt is None
    console.result({"topology": topology.name, "source": "given", **result, **more})
    return 0 if bundle.ends > datetime.now(UTC) else 3
