"""Connects to the warehouse and stores events in it."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from dataclasses import dataclass
from typing import Any, NamedTuple

import psycopg
from psycopg.adapt import Dumper
from psycopg.pq import Format

from primetime.storage.classify import Unfit, select

PIECE_BYTES = 8 << 20  # of events in one call: PostgreSQL needs several times that for them, and takes 1 GB at most
Connection = psycopg.Connection[Any]


@dataclass(frozen=True)
class Login:
    """Where PostgreSQL is, and who logs in. The password is read each time: a new one needs no restart."""

    host: str
    port: int
    user: str
    password: Callable[[], str]

    def connect(self) -> Connection:
        """A connection that commits each statement; an OperationalError also when there is no password."""
        try:
            password = self.password().rstrip("\n")
        except OSError as error:
            raise psycopg.OperationalError(f"no password for {self.user}: {error}") from error
        return psycopg.connect(
            host=self.host,
            port=self.port,
            user=self.user,
            password=password,
            dbname="warehouse",
            autocommit=True,
            connect_timeout=5,
            tcp_user_timeout=30_000,  # ms; a host that is gone answers nothing
            keepalives_idle=10,
            application_name="primetime-shipper",
        )


@dataclass(frozen=True, slots=True)
class Lines:
    """Events as PostgreSQL's type text. They are UTF-8 already, so no copy is made."""

    text: bytes


class _AsText(Dumper):
    format, oid = Format.BINARY, 25

    def dump(self, obj: Lines) -> bytes:
        return obj.text


psycopg.adapters.register_dumper(Lines, _AsText)


def pieces(texts: list[bytes]) -> list[bytes]:
    """Texts of events, joined to pieces of at most PIECE_BYTES or one text. UnicodeDecodeError when one is no text."""
    found, first, size = [], 0, 0
    for index, text in enumerate(texts):
        if size + len(text) > PIECE_BYTES and index > first:
            found.append(b"\n".join(texts[first:index]))
            first, size = index, 0
        size += len(text)
    found += [b"\n".join(texts[first:])] if texts else []
    for piece in found:
        if not piece.isascii():
            piece.decode()
    return found


class Stored(NamedTuple):
    """How many events were not there before, and how many PostgreSQL refused."""

    new: int
    refused: int


def store(connection: Connection, source: str, piece: bytes) -> Stored:
    """Store events, a line each; those that cannot be rows are set aside. Again, it changes nothing."""
    new, refused, reasons = fetch_row(connection, "SELECT * FROM lane.take(%s, %b)", source, Lines(piece))
    set_aside(connection, refused or (), reasons or ())
    return Stored(new, len(refused or ()))


def set_aside(connection: Connection, refused: Sequence[str], reasons: Sequence[str]) -> None:
    """Keep events that PostgreSQL refuses as bytes, but for dead letters, which HBase does not store either."""
    for text, reason in zip(refused, reasons, strict=True):
        event = text.encode()
        selected = select(event)
        if isinstance(selected, Unfit):
            continue
        viewer = selected.get("user")
        known = isinstance(viewer, str) and "\0" not in viewer  # PostgreSQL has no text with a NUL
        values = selected["show"], selected["id"], viewer if known else None, event, reason
        fetch_row(connection, "SELECT lane.set_aside(%s, %s, %s, %b, %s)", *values)


def fetch_row(connection: Connection, question: Any, *values: object) -> Any:
    return connection.execute(question, values).fetchone()
