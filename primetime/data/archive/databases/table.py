"""The table that shows are copied into, independent of the database."""

from __future__ import annotations

import re
from collections.abc import Mapping, Sequence
from typing import NamedTuple, Protocol

from primetime.core.errors import UsageError

DEFAULT = "primetime_events"
KEY = ("show_id", "id")
_NAME = re.compile(r"[A-Za-z_][A-Za-z0-9_]{0,62}(\.[A-Za-z_][A-Za-z0-9_]{0,62})?")

RECEIPT = ("verified", "received_ms")  # tables up to version 0.6.0 lack these columns


class Row(NamedTuple):
    """An event as a row. `data` is JSON."""

    id: str
    pos_ms: int
    viewer: str | None
    type: str
    data: str | None
    verified: bool | None = None
    received_ms: int | None = None


class Table(Protocol):
    def prepare(self) -> bool:
        """Create the table if it does not exist, and return whether it has RECEIPT. UsageError for other columns."""

    def fingerprints(self, show: str, after: str, last: str | None) -> Sequence[tuple[str, str]]:
        """Return (id, fingerprint) of a show's rows with ids after `after` up to `last`, or up to the end."""

    def replace(self, show: str, ids: Sequence[str], rows: Sequence[Row]) -> None:
        """Remove the show's rows with these ids and add new ones, in one transaction."""


def names(table: str) -> list[str]:
    """Return [table] or [schema, table]. UsageError if the name is invalid."""
    if not _NAME.fullmatch(table):
        raise UsageError(f"{table!r} is not a valid table name", hint="use letters, digits and _, or SCHEMA.TABLE")
    return table.split(".")


def fingerprint_sql(data: str, columns: Sequence[str]) -> str:
    """Return SQL that tells apart two rows with the same id, for all supported databases. A NULL is left out."""
    receipt = ", CASE WHEN verified THEN 'True' WHEN NOT verified THEN 'False' END, received_ms"
    return f"md5(concat_ws(' ', pos_ms, md5(viewer), md5(type), md5({data}){receipt if RECEIPT[0] in columns else ''}))"


def require_shape(table: str, found: Mapping[str, tuple[str, bool]], wanted: Mapping[str, str]) -> list[str]:
    """Return the table's columns in the order of `wanted`, with or without RECEIPT.

    Raises UsageError unless it has exactly these, with the right types and primary key.
    """
    columns = [column for column in wanted if column not in RECEIPT or RECEIPT[0] in found]
    if found != {column: (wanted[column], column in KEY) for column in columns}:
        there = ", ".join(f"{column} {type_}" for column, (type_, _) in found.items())
        raise UsageError(
            f"the table {table} exists and has other columns ({there})",
            hint="choose a name with --table that does not exist yet, and the table is created",
        )
    return columns
