"""TLS certificates of web pages on hosts: from the secret store, self-signed, or from this machine's own CA."""

from __future__ import annotations

import shlex
from collections.abc import Generator, Sequence
from pathlib import Path

from pyinfra import host
from pyinfra.api import StringCommand, operation
from pyinfra.facts.server import Command

from primetime.certificates import lost_names, own_authority, pem
from primetime.core import program
from primetime.core.errors import PrimetimeError, UsageError
from primetime.core.paths import program_beside
from primetime.topology.secrets.value import Value

__all__ = ["given", "own", "self_signed"]

RENEW_BEFORE_S = 30 * 86_400  # before expiry

_CHECK = program_beside(__file__, "check_certificate.sh")
_CREATE = program_beside(__file__, "create_certificate.sh")


@operation()
def self_signed(dest: str, user: str, node: str, address: str, days: int) -> Generator[StringCommand]:
    """Create a self-signed certificate for `node` and `address`, with its key, in a file that only `user` can read."""
    printed_names = f"DNS:{node}, IP Address:{address}"  # as openssl prints them
    check = shlex.join(["sh", "-c", _CHECK, "sh", dest, user, str(RENEW_BEFORE_S), printed_names])
    if host.get_fact(Command, command=check):
        host.noop("the certificate is valid")
        return
    names = f"DNS:{node},IP:{address}"
    yield StringCommand(shlex.join(["sh", "-c", _CREATE, "sh", dest, user, str(days), node, names]))


@operation()
def own(dest: str, user: str, names: Sequence[str], days: int) -> Generator[StringCommand]:
    """Create a certificate for `names` from this machine's own CA, with its key, in a file that only `user` can read.

    The key is created here and passed by standard input, as in `secret_file`.
    """
    place = shlex.quote(dest)
    new = shlex.quote(f"{dest}.new")
    signer = own_authority.authority()
    inspect = f"stat -c '%U %a' {place} 2>/dev/null && sed '/^-----END CERT/q' {place} || true"
    owner, _, certificate = str(host.get_fact(Command, command=inspect) or "").partition("\n")
    if owner == f"{user} 400" and signer.has_issued(certificate, names):
        host.noop("the certificate is valid")
        return
    yield StringCommand("mkdir", "-p", shlex.quote(str(Path(dest).parent)))
    yield StringCommand(f"umask 077 && rm -f {new} && cat >{new}", _stdin=signer.issue(names, days))
    yield StringCommand(f"chown {user}:{user} {new} && chmod 400 {new} && mv {new} {place}")


def given(secret: Value) -> Value:
    """Decode the PEM in a secret, which is in one line or in base64."""
    try:
        bundle = pem.read(secret.text)
        bundle.check_loadable()
        return Value(secret.name, bundle.text)
    except UsageError as error:
        raise PrimetimeError(
            f"secret {secret.name} is not a certificate with its key ({error})",
            hint=f"cat chain.pem key.pem | base64 -w0 | {program.command('secret', 'set', secret.name)}",
        ) from None


def valid_names(given_pem: Value) -> list[str]:
    """The names for which the result of `given` is valid now."""
    return lost_names.valid_names(pem.read(given_pem.text).certificates[0])
