"""Writes the secrets of a collector, for TLS and viewers' tokens."""

import base64
import hashlib
import shlex

from pyinfra import host
from pyinfra.api.operation import OperationMeta
from pyinfra.facts.server import Command

from primetime.converge import admissions, this_host, tls
from primetime.converge.operations import secret_file
from primetime.core.paths import program_beside
from primetime.inventory.records import spare_key
from primetime.topology import load
from primetime.topology.secrets.value import Value
from roles.collector.settings import Collector

TICKET_KEY = "tickets.key"
TICKET_KEY_LENGTH = 79  # characters; with a newline, the 80 bytes of a key for nginx
SERVICE = "primetime-collector"

_LIST_KEYS = program_beside(__file__, "keys_in_use.sh")


def write_secrets(settings: Collector, folder: str, run_path: str) -> list[OperationMeta]:
    """Write the secrets that a reload applies to `folder`, and return the operations."""
    written = []
    if settings.certificate:
        written.append(_write_certificate(settings, f"{folder}/certificate.pem"))
    if settings.checks_tokens:
        written.append(_write_token_keys(f"{folder}/tokens.keys", f"{run_path}/second-key-used"))
    return written


def _write_certificate(settings: Collector, dest: str) -> OperationMeta:
    if settings.certificate == "given":
        content = tls.given(this_host.secret("collector_certificate"))
        admissions.compare_certificate(SERVICE, dest, tls.valid_names(content))
        return secret_file(
            name="Write the certificate that was given",
            content=content,
            dest=dest,
            user="collector",
            group="collector",
            mode="400",
        )
    balancers = [peer.address for peer in this_host.peers("balancer")]
    names = [this_host.address(), *balancers, *settings.names]
    admissions.compare_certificate(SERVICE, dest, names)
    return tls.own(
        name="Write a certificate of this machine's own authority",
        dest=dest,
        user="collector",
        names=names,
        days=settings.certificate_days,
    )


def write_ticket_key(settings: Collector, folder: str) -> list[OperationMeta]:
    """Write the key with which collectors that share a certificate resume each other's sessions. It needs a restart."""
    if not settings.certificate_is_given:
        return []
    secret = this_host.secret("collector_tickets")
    key = base64.urlsafe_b64encode(hashlib.sha512(secret.text.encode()).digest()).decode()[:TICKET_KEY_LENGTH]
    written = secret_file(
        name="Write the key of TLS tickets",
        content=Value(secret.name, key),
        dest=f"{folder}/{TICKET_KEY}",
        user="collector",
        group="collector",
        mode="400",
    )
    return [written]


def _write_token_keys(dest: str, second_used: str) -> OperationMeta:
    keys = [this_host.secret(name) for name in spare_key.KEYS]
    listed = str(host.get_fact(Command, command=shlex.join(["sh", "-c", _LIST_KEYS, "sh", dest, second_used])) or "")
    lost = set(listed.split()) - {"unused", *(key.sha256 for key in keys)}
    if lost and "unused" in listed:
        lost.discard(spare_key.read(load(host.data.topology)))
    if lost:
        admissions.withdraw(SERVICE, ["a key of viewers' tokens"])
    return secret_file(
        name="Write the keys of viewers' tokens",
        content=Value("collector_token_key", "\n".join(key.text for key in keys)),
        dest=dest,
        user="collector",
        group="collector",
        mode="400",
    )
