"""A show's events as CSV, with one row for each event however often it was sent."""

from __future__ import annotations

import json
from collections.abc import Iterable, Iterator
from itertools import groupby
from operator import attrgetter

from primetime.data.storage.classify import Rejected, poll_and_choice, select
from primetime.data.storage.receipts import Receipt
from primetime.data.storage.warehouse import csv_output

COLUMNS = ("received_utc", "viewer", "type", "poll", "choice", "verified", "pos_ms", "id", "data")

_encode_json = json.JSONEncoder(ensure_ascii=False, separators=(",", ":")).encode


def lines(receipts: Iterable[Receipt], writer: csv_output.Writer) -> Iterator[bytes]:
    """The rows without their header and line endings. The receipts of one event must follow each other."""
    events = groupby(receipts, attrgetter("event", "verified"))
    return writer.lines(_row(min(repeats, key=attrgetter("received_ms"))) for _, repeats in events)


def _row(receipt: Receipt) -> tuple[str, ...]:
    received = csv_output.time_cell(receipt.received_ms)
    verified = str(int(receipt.verified))
    fields = select(receipt.event)
    if isinstance(fields, Rejected):
        return received, "", "", "", "", verified, "", "", receipt.event.decode(errors="backslashreplace")
    poll, choice = poll_and_choice(fields, receipt.event)
    values = fields.get("user"), fields.get("type"), poll, choice, verified, fields["pos_ms"], fields["id"]
    data = _encode_json(fields["data"]) if "data" in fields else ""
    return received, *map(_text, values), data


def _text(value: object) -> str:
    if value is None:
        return ""
    return value if isinstance(value, str) else _encode_json(value)
