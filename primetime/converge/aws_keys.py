"""AWS keys for services on hosts without an instance role."""

from __future__ import annotations

import re

from primetime.core import program
from primetime.core.errors import PrimetimeError
from primetime.topology.secrets.value import Value

__all__ = ["profile"]

_ID_AND_SECRET = re.compile(r"\s*(\w{16,128}):([A-Za-z0-9/+=]{16,})\s*")


def profile(secret: Value) -> Value:
    """Convert a secret `ID:SECRET` to the format of ~/.aws/credentials."""
    found = _ID_AND_SECRET.fullmatch(secret.text)
    if not found:
        raise PrimetimeError(
            f"secret {secret.name} is not an AWS key: set the access key's ID, a colon and the secret key",
            hint=f"echo AKIA...:... | {program.command('secret', 'set', secret.name)}",
        )
    lines = ("[default]", f"aws_access_key_id = {found[1]}", f"aws_secret_access_key = {found[2]}")
    return Value(secret.name, "\n".join(lines))
