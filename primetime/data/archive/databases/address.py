"""Addresses of databases: `postgresql://USER@HOST:PORT/DATABASE`, and the same with `mysql://`."""

from __future__ import annotations

import re
from dataclasses import dataclass
from urllib.parse import unquote

from primetime.core.errors import PrimetimeError, UsageError

POSTGRESQL, MYSQL = "postgresql", "mysql"
SCHEMES = {"postgresql": POSTGRESQL, "postgres": POSTGRESQL, "mysql": MYSQL, "mariadb": MYSQL}
PASSWORD = {POSTGRESQL: "PGPASSWORD", MYSQL: "MYSQL_PWD"}  # the variables that the databases' own clients read
_ADDRESS = re.compile(r"(?:([^/@]*)@)?(\[[0-9a-fA-F:.]+\]|[^/:@\[\]]*)(?::(\d{1,5}))?/([^/?#]+)")


@dataclass(frozen=True)
class Address:
    """A database's address. Its client chooses empty parts. A host that starts with a slash is a socket's folder."""

    kind: str
    user: str
    host: str
    port: int | None
    database: str

    def __str__(self) -> str:
        return f"{'PostgreSQL' if self.kind == POSTGRESQL else 'MySQL'} at {self.host or 'this machine'}"


def is_one(text: str) -> bool:
    """Whether the text starts like a database's address, even if it is not a valid one."""
    return text.partition("://")[0].lower() in SCHEMES and "://" in text


def address(text: str) -> Address:
    """Parse an address. UsageError if it is invalid or has a password; its message does not repeat the text."""
    scheme, _, rest = text.partition("://")
    kind = SCHEMES[scheme.lower()]
    found = _ADDRESS.fullmatch(rest)
    if ":" in rest.rpartition("@")[0]:
        raise UsageError(
            "everybody on this machine can see a password in an address",
            hint=f"leave it out, and give it with --password-file, in {PASSWORD[kind]}, or when asked",
        )
    if not found or not 0 < int(found[3] or 1) < 65536:
        raise UsageError(
            "this is not an address of a database",
            hint=f"write {kind}://USER@HOST/DATABASE, or HOST:PORT in place of HOST",
        )
    user, host, database = (unquote(part or "") for part in found.group(1, 2, 4))
    return Address(kind, user, host.strip("[]"), int(found[3]) if found[3] else None, database)


def failure(to: Address, said: str) -> PrimetimeError:
    """Return an error with the message of a database or its client, and the next step."""
    step = "fix this"
    if "password" in said.lower():
        step = f"give the right password with --password-file or in {PASSWORD[to.kind]}"
    return PrimetimeError(f"{to}: {said}", hint=f"{step} and run the command again; it continues where it stopped")
