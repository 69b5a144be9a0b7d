"""Checks of the way that phones take: the DNS name, the certificate, and a burst that must arrive in HBase."""

from __future__ import annotations

import http.client
import re
import socket
import time
from collections.abc import Callable, Collection, Iterator, Mapping
from contextlib import closing, contextmanager
from dataclasses import dataclass, field
from datetime import datetime, timedelta

from cryptography import x509

from primetime.certificates import pem, renewal, roots, serving
from primetime.certificates.trust import Trust
from primetime.core.errors import PrimetimeError, Problem
from primetime.core.paths import page
from primetime.core.plurals import plural
from primetime.core.waiting import stretch
from primetime.rolespec.dependencies import WAY_TO_STORE
from primetime.shows.ready.declared import Occasion
from primetime.shows.ready.result import Check, NotApplicable, NotChecked, Warned, listed
from primetime.shows.rehearsal import probe, show_names
from primetime.topology.shows import crowds

EVENTS = 100  # for each public address
ACCEPTED_WITHIN_S = 10.0  # phones repeat a request too
WITHOUT_START = timedelta(days=1)  # a show without a start needs the certificate for this long
_PAGE_HEADERS = ("authorization", "content-type")
_STATE_THE_PORT = "set collector_public_port to the port that phones use"

Address = tuple[str, int]


@dataclass
class Way:
    """The checks of one run. Its functions may raise what a check raises."""

    occasion: Occasion
    show: str  # as in events
    addresses: Callable[[], list[Address]]  # of the load balancer, or else of the collectors
    own: Callable[[], Collection[str]]  # IP addresses to which a name may lead; empty if they are unknown
    certificates_end: Callable[[], Mapping[str, datetime]]  # of each collector
    credentials: Callable[[Address], tuple[Trust | None, str]]  # the certificate to trust there, and a token
    sender: Callable[[], probe.Probe]
    by_name: bool = True  # whether it may connect to wherever the names lead, also without a public port
    is_direct: bool = False  # whether it bypasses the public port
    _good_names: list[str] = field(default_factory=list)
    _silent: set[Address] = field(default_factory=set)  # a check has timed out there, so no later one waits again

    def checks(self) -> dict[str, Check]:
        return {check.__name__: check for check in (self.dns, self.certificate, self.name, self.origins, self.burst)}

    def dns(self) -> str:
        names = self.occasion.declared.names
        if not names:
            raise NotApplicable("the topology declares no name (dns, or collector_names)")
        hint = f"correct the record; {self.occasion.command('status')} prints the cluster's addresses"
        found = {name: resolve(name, hint) for name in names}
        own = set() if self.occasion.declared.public else set(self.own())  # a team's balancer may be anywhere
        stray = [f"{name} leads to {', '.join(sorted(at - own))}" for name, at in found.items() if own and at - own]
        if stray:
            raise PrimetimeError(f"{listed(stray)}, but the cluster is at {', '.join(sorted(own))}", hint)
        self._good_names = list(names)
        return listed(f"{name} leads to {', '.join(sorted(at))}" for name, at in found.items())

    def certificate(self) -> str:
        occasion = self.occasion
        declared = occasion.declared
        if not declared.has_https:
            raise NotChecked(f"the collectors have no HTTPS, which apps on phones need ({page('run/https.md')})")
        ends = dict(self.certificates_end())
        chains = list[list[x509.Certificate]]()
        addresses = self._public()
        for host, port in addresses:
            timeout_at = time.monotonic() + serving.HANDSHAKE_S
            chain = serving.served_chain(host, port)
            if not chain:
                if time.monotonic() >= timeout_at:
                    self._silent.add((host, port))
                raise PrimetimeError(f"{host}:{port} presents no certificate", self._hint_for_silence())
            served = chain[0]
            if chain not in chains:
                chains.append(chain)
            check_certificate(occasion, host, served, declared.names)
            ends[host] = served.not_valid_after_utc
        where, end = min(ends.items(), key=lambda each: each[1])
        check_expiry(occasion, where, end, chains)
        evidence = f"valid until {end:%Y-%m-%d %H:%M} UTC, at {listed(f'{host}:{port}' for host, port in addresses)}"
        all_doubts = [doubt for chain in chains for doubt in self._doubts(chain)]
        doubts = list(dict.fromkeys(filter(None, all_doubts)))
        if doubts:
            raise Warned(evidence, listed(doubt.message for doubt in doubts), listed(doubt.hint for doubt in doubts))
        return evidence

    def _doubts(self, chain: list[x509.Certificate]) -> list[Problem | None]:
        broadcast = self.occasion.broadcast
        needs = self.occasion.declared.cold_by_key.get(broadcast.show.name, {}) if broadcast else {}
        slow_key = crowds.key_problem(pem.key_type(chain[0]), needs)
        return [pem.browser_problem(chain[0]), self._ask_issuer(chain[0]), roots.problem_of(chain), slow_key]

    def _ask_issuer(self, served: x509.Certificate) -> Problem | None:
        """Only a doubt, because the issuer's answer does not tell a revocation from a renewal that is overdue."""
        if not (directory := self.occasion.declared.acme_directory):
            return None
        from primetime.certificates import acme  # imported late: slow

        renew = f"run {self.occasion.command('certificate', 'renew')}"
        try:
            return Problem(renewal.REQUESTED, renew) if acme.asks_for_renewal(directory, served) else None
        except PrimetimeError as error:
            return Problem(f"a revocation would not be noticed, because {error.message}", error.hint or renew)

    def name(self) -> str:
        hint = f"run {self.occasion.command('converge')}"
        for entrance in self._to_each_collector(self.addresses()):
            with self._asking(entrance):
                answer = show_names.refusal(entrance, self.show)
            if answer:
                raise PrimetimeError(f"{entrance} refuses events of {self.show}: {answer}", hint)
        return f"the collectors accept the name {self.show}"

    def origins(self) -> str:
        if not (origins := self.occasion.declared.origins):
            raise NotApplicable("collector_origins is empty, so a web page of another origin cannot vote")
        converge = self.occasion.command("converge")
        for entrance in self._to_each_collector(self._public()):
            for origin in map(_as_browsers_send, origins):
                with self._asking(entrance):
                    problem = _preflight_problem(entrance, origin)
                if problem:
                    hint = f"check that collector_origins has exactly this origin, and run {converge}"
                    raise PrimetimeError(f"{entrance} answers a preflight from {origin} {problem}", hint)
        return f"a browser's preflight passes from {', '.join(origins)}"

    def burst(self) -> str:
        if not all(self.occasion.declared.hosts.get(group) for group in WAY_TO_STORE):
            raise NotChecked("the topology lacks a collector, a shipper or HBase")
        addresses = self._public()
        entrances = [probe.Entrance(*address, *self.credentials(address)) for address in addresses]
        silent = [str(entrance) for entrance in entrances if (entrance.host, entrance.port) in self._silent]
        if silent:
            raise PrimetimeError(f"{listed(silent)} does not answer", self._hint_for_silence())
        sender = self.sender()
        with closing(sender.hbase):
            try:
                sent = [each for entrance in entrances for each in sender.burst(entrance, EVENTS, ACCEPTED_WITHIN_S)]
            except probe.Unreachable as error:
                raise PrimetimeError(error.message, self._hint_for_silence()) from None
        evidence = f"{plural(len(sent), 'event')} sent to {listed(map(str, entrances))}, and read back from HBase"
        if self._is_port_in_doubt():
            raise Warned(evidence, f"only port {addresses[0][1]} was tried", _STATE_THE_PORT)
        return evidence

    @contextmanager
    def _asking(self, entrance: probe.Entrance) -> Iterator[None]:
        """NotChecked if the entrance does not answer. The burst fails for that."""
        if (entrance.host, entrance.port) in self._silent:
            raise NotChecked(f"{entrance} does not answer")
        try:
            yield
        except (OSError, http.client.HTTPException) as error:
            if isinstance(error, TimeoutError):
                self._silent.add((entrance.host, entrance.port))
            raise NotChecked(f"{entrance} does not answer: {error}") from None

    def _is_port_in_doubt(self) -> bool:
        """Whether phones have a name, and would need an unusual port that the topology does not confirm."""
        declared = self.occasion.declared
        usual = (http.client.HTTP_PORT, http.client.HTTPS_PORT)
        return bool(declared.names) and not declared.public and self.addresses()[0][1] not in usual

    def _hint_for_silence(self) -> str:
        verify = f"run {self.occasion.command('verify')}"
        if (public := self.occasion.declared.public) and not self.is_direct:
            return f"check that your load balancer passes TCP from port {public[0][1]} to the collectors, and {verify}"
        if self._is_port_in_doubt():
            return f"{_STATE_THE_PORT}, and {verify}"
        return f"check that this machine may connect there, and {verify}"

    def _to_each_collector(self, addresses: list[Address]) -> list[probe.Entrance]:
        """A balancer chooses the collector, so it is listed twice for each one."""
        repeats = max(1, 2 * self.occasion.declared.hosts.get("collector", 0) // len(addresses))
        return [probe.Entrance(*address, *self.credentials(address)) for address in addresses] * repeats

    def _public(self) -> list[Address]:
        """The names if `dns` has passed. Otherwise the addresses, so that one fault fails one check."""
        declared = self.occasion.declared
        if declared.public and not self.is_direct and (self._good_names or not declared.names):
            return list(declared.public)
        addresses = self.addresses()
        return [(name, addresses[0][1]) for name in self._good_names if self.by_name] or addresses


def check_certificate(occasion: Occasion, host: str, served: x509.Certificate, names: Collection[str]) -> None:
    """Raise PrimetimeError if the certificate lacks one of the names, or is not valid yet."""
    hint = _hint_to_replace(occasion)
    lacking = [name for name in names if not _is_covered(name, pem.names_of(served))]
    if lacking:
        raise PrimetimeError(f"the certificate at {host} is not for {', '.join(lacking)}", hint)
    if served.not_valid_before_utc > occasion.now:
        raise PrimetimeError(f"the certificate at {host} is not valid yet", hint)


def check_expiry(occasion: Occasion, where: str, end: datetime, chains: list[list[x509.Certificate]]) -> None:
    """Raise PrimetimeError if `end` comes before the show's. It names the member of the chains that ends then."""
    until = occasion.broadcast.until if occasion.broadcast else occasion.now + WITHOUT_START
    if end > until:
        return
    subject = "the certificate"
    for chain in chains:
        if end == min(member.not_valid_after_utc for member in chain):
            subject = pem.first_to_expire(chain)
            break
    when = "before the show's end" if occasion.broadcast else "within a day"
    date = f"{end:%Y-%m-%d %H:%M} UTC"
    expiry = f"expired on {date}" if end <= occasion.now else f"expires on {date}, {when}"
    raise PrimetimeError(f"{subject} at {where} {expiry}", _hint_to_replace(occasion))


def _hint_to_replace(occasion: Occasion) -> str:
    return f"replace it ({page('run/https.md')}); {occasion.command('certificate', 'show')} describes it"


def _as_browsers_send(origin: str) -> str:
    """Browsers omit the scheme's default port."""
    default_port = ":443" if origin.startswith("https:") else ":80"
    return "https://any.example" if origin == "*" else origin.removesuffix(default_port)


def _preflight_problem(entrance: probe.Entrance, origin: str) -> str:
    """Why a browser would not post events from a page of this origin; empty if it would."""
    asked = {"Access-Control-Request-Method": "POST", "Access-Control-Request-Headers": ",".join(_PAGE_HEADERS)}
    with closing(entrance.connection(stretch(probe.RESPONSE_TIMEOUT_S))) as connection:
        connection.request("OPTIONS", "/events", headers={"Origin": origin, **asked})
        response = connection.getresponse()
    if response.status // 100 != 2:
        return f"with status {response.status}"
    if response.getheader("Access-Control-Allow-Origin") not in (origin, "*"):
        return "without allowing that origin"
    allowed = re.split(r"[,\s]+", response.getheader("Access-Control-Allow-Headers", "").lower())
    return next((f"without allowing the header {name}" for name in _PAGE_HEADERS if name not in allowed), "")


def resolve(name: str, hint: str) -> set[str]:
    try:
        return {str(record[4][0]) for record in socket.getaddrinfo(name, 0, socket.AF_INET, socket.SOCK_STREAM)}
    except socket.gaierror as error:
        raise PrimetimeError(f"{name} cannot be resolved ({error.strerror})", hint) from None


def _is_covered(name: str, certified: list[str]) -> bool:
    """A wildcard stands for exactly one label (RFC 9525)."""
    return not {name, f"*.{name.partition('.')[2]}"}.isdisjoint(each.lower() for each in certified)
