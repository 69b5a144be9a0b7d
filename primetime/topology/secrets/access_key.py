"""Secrets of the form `ID:SECRET`: an access key of AWS, or of another S3 server."""

from __future__ import annotations

import re
from collections.abc import Iterable

from primetime.core import program
from primetime.core.errors import PrimetimeError
from primetime.topology.secrets.value import Value

_ID_AND_SECRET = re.compile(r"\s*([\w.@+=-]{3,128}):([!-~]{8,})\s*")  # other servers let people choose both


def split(secret: Value) -> tuple[str, str]:
    """(ID, secret key). PrimetimeError for a value of another form."""
    match = _ID_AND_SECRET.fullmatch(secret.text)
    if not match:
        raise PrimetimeError(
            f"secret {secret.name} is not an AWS key: set the access key's ID, a colon and the secret key",
            hint=f"echo AKIA...:... | {program.command('secret', 'set', secret.name)}",
        )
    return match[1], match[2]


def split_valid(texts: Iterable[str]) -> list[tuple[str, str]]:
    """(ID, secret key) of each value that has this form. An earlier value may have been a mistake."""
    return [(match[1], match[2]) for match in map(_ID_AND_SECRET.fullmatch, texts) if match]
