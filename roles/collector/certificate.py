"""Writes the secrets that a collector reloads without a restart, for TLS and viewers' tokens."""

import base64
import hashlib

from pyinfra.api.operation import OperationMeta

from primetime.converge import this_host, tls
from primetime.converge.operations import secret_file
from primetime.topology.secrets.value import Value
from roles.collector.settings import Collector

TICKET_KEY_LENGTH = 79  # characters; with a newline, the 80 bytes of a key for nginx


def write_secrets(settings: Collector, folder: str) -> list[OperationMeta]:
    """Write the secrets that the settings require to `folder`, and return the operations."""
    written = []
    if settings.certificate:
        written.append(_write_certificate(settings, f"{folder}/certificate.pem"))
    if settings.certificate_is_given:  # tickets are valid only on hosts with the same certificate
        written.append(_write_ticket_key(f"{folder}/tickets.key"))
    if settings.checks_tokens:
        written.append(_write_token_keys(f"{folder}/tokens.keys"))
    return written


def _write_certificate(settings: Collector, dest: str) -> OperationMeta:
    if settings.certificate == "given":
        return secret_file(
            name="Write the certificate that was given",
            content=tls.given(this_host.secret("collector_certificate")),
            dest=dest,
            user="collector",
            group="collector",
            mode="400",
        )
    balancers = [peer.address for peer in this_host.peers("balancer")]
    return tls.own(
        name="Write a certificate of this machine's own authority",
        dest=dest,
        user="collector",
        names=[this_host.address(), *balancers, *settings.names],
        days=settings.certificate_days,
    )


def _write_ticket_key(dest: str) -> OperationMeta:
    secret = this_host.secret("collector_tickets")
    key = base64.urlsafe_b64encode(hashlib.sha512(secret.text.encode()).digest()).decode()[:TICKET_KEY_LENGTH]
    return secret_file(
        name="Write the key of TLS tickets",
        content=Value(secret.name, key),
        dest=dest,
        user="collector",
        group="collector",
        mode="400",
    )


def _write_token_keys(dest: str) -> OperationMeta:
    keys = [this_host.secret(name) for name in ("collector_token_key", "collector_token_key_2")]
    return secret_file(
        name="Write the keys of viewers' tokens",
        content=Value("collector_token_key", "\n".join(key.text for key in keys)),
        dest=dest,
        user="collector",
        group="collector",
        mode="400",
    )
