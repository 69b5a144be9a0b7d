"""The record of spools. A spool is recorded when its shipper starts, so its loss shows even if nothing was shipped."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from enum import Enum

import msgspec

from primetime.data.storage.hbase import Hbase
from primetime.data.storage.tables import evidence

HEARTBEAT_S = 5.0  # a shipper writes its record this often
IN_REDIS = "spools"  # a hash with the records that HBase did not take
_PREFIX = b"spool:"
_CELL = b"record"


class SpoolState(Enum):
    OPEN = "open"  # it may have accepted events that nothing else knows
    DRAINED = "drained"  # `last` is final
    GIVEN_UP = "given_up"  # by `ledger accept`


class SpoolRecord(msgspec.Struct, frozen=True):
    """A spool at `at_ms`, by its host's clock."""

    node: str = ""
    state: SpoolState = SpoolState.OPEN
    at_ms: int = 0
    last: dict[str, int] = {}  # source → the highest segment number ever used
    removed: dict[str, int] = {}  # source → the number up to which all segments have left the spool
    waiting: int = 0  # an estimate of the events that were not stored yet


def read_all(hbase: Hbase) -> dict[str, SpoolRecord]:
    """Return the records by the ULID of their spool."""
    return {row.decode(): decode(value) for row, name, value, _ in evidence.scan(hbase, _PREFIX) if name == _CELL}


def removed(records: Mapping[str, SpoolRecord]) -> dict[str, int]:
    """Return source → the number up to which its segments have left their spool."""
    return {source: number for record in records.values() for source, number in record.removed.items()}


def read(hbase: Hbase, spool: str) -> SpoolRecord:
    """Return a spool's record, or an empty one."""
    return decode(hbase.get(evidence.TABLE, _PREFIX + spool.encode()).get(_CELL, b"{}"))


def write(hbase: Hbase, spool: str, record: SpoolRecord) -> None:
    evidence.update(hbase, _PREFIX + spool.encode(), {_CELL: msgspec.json.encode(record)})


def delete(hbase: Hbase, spools: Iterable[str]) -> None:
    rows = [_PREFIX + spool.encode() for spool in spools]
    if rows:
        hbase.delete_rows(evidence.TABLE, rows)


def decode(value: bytes) -> SpoolRecord:
    try:
        return msgspec.json.decode(value, type=SpoolRecord)
    except msgspec.DecodeError:  # a damaged record still shows that the spool existed, and proves no drain
        return SpoolRecord()
