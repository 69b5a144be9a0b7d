"""Connects to the warehouse and stores events in it."""

from __future__ import annotations

import json
import re
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from typing import Any, NamedTuple

import psycopg
from psycopg.adapt import Dumper
from psycopg.pq import Format

from primetime.core.poll_spec import MAX_VOTES_PER_VIEWER, place_of
from primetime.data.storage.classify import MAX_USER, Rejected, kind, poll_and_choice, select, short, stated_place

PIECE_BYTES = 1 << 20  # per call: PostgreSQL needs about 15 times as much memory, for each lane of each collector
_RECEIPT = re.compile(rb"\t[0-9]+\t[tf]$", re.MULTILINE)
_DESCRIBE = "SELECT lane.describe_odd(%s, %s, hashtextextended(encode(%b, 'hex'), 0), %s, %s, ARRAY[%s::bigint])"
Connection = psycopg.Connection[Any]


@dataclass(frozen=True)
class Login:
    """PostgreSQL's address and credentials. The password is read at each login, so a new one needs no restart."""

    host: str
    port: int
    user: str
    password: Callable[[], str]
    timeout_s: int = 5

    def connect(self) -> Connection:
        """Return an autocommit connection. Raises OperationalError also if the password cannot be read."""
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
            connect_timeout=self.timeout_s,
            tcp_user_timeout=30_000,  # ms; detects a host that has disappeared
            keepalives_idle=10,
            application_name="primetime-shipper",
        )


@dataclass(frozen=True, slots=True)
class Lines:
    """Events to send as PostgreSQL's type `text`. They are already UTF-8, so they are not copied."""

    text: bytes


class _AsText(Dumper):
    format = Format.BINARY
    oid = 25  # of the type `text`

    def dump(self, obj: Lines) -> bytes:
        return obj.text


psycopg.adapters.register_dumper(Lines, _AsText)


def with_receipt(lines: bytes, received_ms: int, verified: bool) -> bytes:
    """Append the receipt to each line of events, as agents/standalone/warehouse/functions/lane.sql reads it."""
    receipt = b"\t%d\t%b" % (received_ms, b"t" if verified else b"f")
    return lines.replace(b"\n", receipt + b"\n") + receipt


def pieces(texts: list[bytes]) -> list[bytes]:
    """Join texts into pieces of at most PIECE_BYTES, or of one larger text. Raises UnicodeDecodeError if not UTF-8."""
    joined = []
    first = 0
    size = 0
    for index, text in enumerate(texts):
        if size + len(text) > PIECE_BYTES and index > first:
            joined.append(b"\n".join(texts[first:index]))
            first = index
            size = 0
        size += len(text)
    if texts:
        joined.append(b"\n".join(texts[first:]))
    for piece in joined:
        if not piece.isascii():
            piece.decode()
    return joined


class InsertCounts(NamedTuple):
    """The number of new events, and the number that PostgreSQL rejected."""

    new: int
    refused: int


def store(connection: Connection, source: str, piece: bytes) -> InsertCounts:
    """Store events, one per line, and set aside those that cannot be rows. Idempotent."""
    lines = Lines(piece)
    new, refused, reasons = fetch_row(connection, "SELECT * FROM lane.take(%s, %b)", source, lines)
    set_aside(connection, refused or (), reasons or ())
    return InsertCounts(new, len(refused or ()))


def set_aside(connection: Connection, refused: Sequence[str], reasons: Sequence[str]) -> None:
    """Store events that PostgreSQL rejected as raw bytes. Skips dead letters, which are not events in HBase either."""
    for text, reason in zip(refused, reasons, strict=True):
        event = _RECEIPT.sub(b"", text.encode())
        selected = select(event)
        if isinstance(selected, Rejected):
            continue
        viewer = selected.get("user")
        is_storable = isinstance(viewer, str) and "\0" not in viewer  # PostgreSQL's text cannot contain NUL
        show = selected["show"]
        event_id = selected["id"]
        stored_viewer = viewer if is_storable else None
        query = "SELECT lane.set_aside(%s, %s, %s, %b, %s)"
        fetch_row(connection, query, show, event_id, stored_viewer, event, reason)
        if len(event) < len(text.encode()):  # the text has a receipt
            _, received_ms, verified = text.rsplit("\t", 2)
            fields = _storable_fields(selected, event)
            fetch_row(connection, _DESCRIBE, show, event_id, event, fields, verified == "t", int(received_ms))


def _storable_fields(fields: dict[str, Any], event: bytes) -> str:
    """Return the fields of a refused event that decide about a vote, as JSON. A NUL becomes the symbol U+2400."""

    def storable(value: object) -> object:
        return value.replace("\0", "\u2400") if isinstance(value, str) else value

    poll, choice = poll_and_choice(fields, event)
    data = {
        "poll": storable(poll),
        "choice": storable(choice),
        "place": place_of(stated_place(fields), MAX_VOTES_PER_VIEWER),
    }
    texts = {"viewer": storable(short(fields.get("user"), MAX_USER)), "type": storable(kind(fields))}
    return json.dumps({"pos_ms": fields["pos_ms"], **texts, "data": None if poll is None else data})


def fetch_row(connection: Connection, query: Any, *values: object) -> Any:
    return connection.execute(query, values).fetchone()
