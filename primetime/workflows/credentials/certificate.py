"""Stores, renews and installs the TLS certificate that phones see."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass
from datetime import UTC, datetime
from functools import partial

from primetime.certificates import acme, dns, external_account, given_files, lost_names, pem, renewal, roots
from primetime.certificates.renewal import SECRET
from primetime.converge import converge
from primetime.core import notices
from primetime.core.errors import PrimetimeError, UsageError
from primetime.core.guards.interruptions import Interruption
from primetime.core.guards.refusals import CheckoutBehind
from primetime.core.messages.progress import SILENT, Reporter
from primetime.core.paths import home, page
from primetime.inventory import phones
from primetime.inventory.records.revocations import require_none_listed
from primetime.maintenance import collector_certificates
from primetime.topology import Topology
from primetime.topology.secrets import earlier
from primetime.topology.secrets import topology as secrets
from primetime.workflows.guards.change import Change
from primetime.workflows.guards.changing import Terms, changing
from primetime.workflows.guards.policy import Overrides

_TICKETS = "collector_tickets"


@dataclass(frozen=True)
class Renewal:
    """The stored certificate, the collectors that have received it now, and the errors of the others."""

    bundle: pem.Bundle
    installed: list[str]
    failures: dict[str, str]


def store(topology: Topology, files: Sequence[str], reporter: Reporter = SILENT) -> pem.Bundle:
    """Store a certificate and its key from files. The next converge installs them."""
    _require_own_certificate(topology)
    given = given_files.read(files)
    bundle = roots.without_expired(given)
    bundle.check()
    phones.require_app_names(topology, bundle.names)
    for member in given.certificates:
        if member not in bundle.certificates:
            ends = f"valid until {member.not_valid_after_utc:%Y-%m-%d}"
            reporter.print(f"left out {pem.name_member(member)}, {ends}: the rest leads to a known root")
    with changing(topology, "certificate set") as change:
        secrets.store(topology).set({SECRET: bundle.line})
        _make_ticket_key(change)
        earlier.erase_histories(topology, [SECRET], reporter.progress)
    return bundle


def _make_ticket_key(change: Change) -> None:
    """So a converge suffices to start HTTPS. On EC2 it takes `up` anyway, which has the key in its plan."""
    topology = change.provider.topology
    declared = secrets.declared(topology)
    if _TICKETS in declared and not change.provider.converges_on_up:
        secrets.store(topology).set({_TICKETS: declared[_TICKETS][1].make()}, replace=False)


def renew(topology: Topology, now: bool, overrides: Overrides, reporter: Reporter) -> Renewal:
    """Get a certificate if the stored one is due, then install it wherever another is served.

    Neither step relies on an earlier run, so the command can be killed anywhere and repeated.
    """
    bundle = _issue_if_due(topology, now, reporter)
    outdated = [host for host in collector_certificates.collectors(topology) if host.served != bundle.certificates[0]]
    if not outdated:
        return Renewal(bundle, [], {})
    with (
        changing(topology, "certificate renew", overrides, Terms(checks_commit=False)) as change,
        reporter.stage("install"),
    ):
        change.check_interruptions(_list_lost_names(outdated, bundle))
        set_up = partial(_set_up_https, change, reporter)
        failures = collector_certificates.install(outdated, bundle, set_up, reporter.progress)
        change.exit_code = 3 if failures else 0
    return Renewal(bundle, list(dict.fromkeys(host.name for host in outdated if host.name not in failures)), failures)


def _list_lost_names(hosts: Sequence[collector_certificates.Collector], bundle: pem.Bundle) -> list[Interruption]:
    lost = []
    for host in hosts:
        names = lost_names.find(host.served, bundle.names) if host.served else []
        lost += [Interruption(f"take the name {name} from {host.name}") for name in names]
    return lost


def require_valid(topology: Topology, reporter: Reporter) -> None:
    """Before a cluster wakes: renew a certificate that is due. UsageError if the stored one has then still expired.

    New members would fail their checks with it.
    """
    if not (bundle := _read_stored(topology)):
        return
    hint = f"store a new one with {topology.command('certificate', 'set', 'CHAIN', 'KEY')}, and run the command again"
    if phones.settings(topology).acme_dns:
        try:
            bundle = _issue_if_due(topology, False, reporter)
        except PrimetimeError as error:
            notices.send(f"warning: the certificate was not renewed: {error}")
            hint = f"repair its renewal or {hint}"
    if bundle.ends <= datetime.now(UTC):
        raise UsageError(f"the certificate expired on {bundle.ends:%Y-%m-%d}, so no host was started", hint)


def install_on_fixed_hosts(topology: Topology, reporter: Reporter) -> None:
    """After a cluster has woken: replace the certificate with which its fixed hosts were stopped."""
    fixed = {node.name for group in phones.tls_ports(topology) for node in topology.in_group(group)}
    if not (fixed and (bundle := _read_stored(topology))):
        return
    hosts = [host for host in collector_certificates.collectors(topology) if host.name in fixed]
    outdated = [host for host in hosts if host.served not in (None, bundle.certificates[0])]
    failures = collector_certificates.install(outdated, bundle, lambda _: "it has no HTTPS yet", reporter.progress)
    for name, error in failures.items():
        raise PrimetimeError(f"{name} has an old certificate: {error}", hint=f"run {topology.command('converge')}")


def _read_stored(topology: Topology) -> pem.Bundle | None:
    stored = secrets.store(topology).get(SECRET) if phones.certificate_source(topology) == "given" else None
    return pem.read(stored.text) if stored else None


def _set_up_https(change: Change, reporter: Reporter, collector: str) -> str | None:
    """Converge a collector, which applies the checkout. Returns the error, if any."""
    try:
        change.check_commit()
    except CheckoutBehind as error:
        return str(error)
    topology = change.provider.topology
    require_none_listed(topology, change.record, "run git pull, or remove that key from operators")
    with change.applying(only_keys=True):
        _make_ticket_key(change)
        earlier.erase_histories(topology, [SECRET], reporter.progress)
        report = converge(topology, limit=[collector], progress=reporter.progress)
        change.exit_code = 1 if report.failures else 0
        change.record_commit()
    change.read_record()  # so that the next collector does not note the same revocation again
    return report.complaint() if report.failures else None


def _issue_if_due(topology: Topology, now: bool, reporter: Reporter) -> pem.Bundle:
    _require_own_certificate(topology)
    settings, names = phones.settings(topology), phones.certified_names(topology)
    if not settings.acme_dns or not names:
        raise UsageError(
            f"{topology.name} has no names for ACME",
            hint=f"set collector_names and collector_acme_dns ({page('run/https.md')})",
        )
    binding = _read_binding(topology) if settings.acme_eab else None
    issuer = acme.Issuer(settings.acme_directory, home() / "acme", settings.acme_email, binding)
    stored = secrets.store(topology).get(SECRET)
    reason = renewal.find_reason(stored.text if stored else None, names, settings.acme_directory, reporter.print)
    if stored and not reason and not now:
        bundle = pem.read(stored.text)
        if issuer.leftovers(names):
            issuer.remove_leftovers(names, dns.records(settings.acme_dns), reporter.progress)
    else:
        if reason == renewal.REQUESTED:
            reporter.print(reason)
        with reporter.stage("issue"):
            reporter.progress(reason or "renewing it now")
            bundle = renewal.issue_and_store(
                home() / "acme",
                names,
                settings.acme_directory,
                lambda: issuer.issue(names, dns.records(settings.acme_dns), settings.acme_wait_s, reporter.progress),
                lambda text: secrets.store(topology).set({SECRET: text}),
            )
            earlier.erase_histories(topology, [SECRET], reporter.progress)
    return bundle


def _read_binding(topology: Topology) -> external_account.ExternalAccount:
    name = external_account.SECRET
    if not (secret := secrets.store(topology).get(name)):
        hint = f"pass the issuer's key id, a space and its HMAC key to {topology.command('secret', 'set', name)}"
        raise UsageError(f"the secret {name} is not set", hint=hint)
    return external_account.parse(secret.text)


def _require_own_certificate(topology: Topology) -> None:
    if phones.certificate_source(topology) != "given":
        raise UsageError(
            f"{topology.name} uses no certificate of yours", hint="add collector_certificate: given to its settings"
        )
