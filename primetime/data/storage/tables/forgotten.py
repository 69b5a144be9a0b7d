"""The list of forgotten viewers, stored in HBase. No sink stores a later or repeated event of such a viewer.

The list holds only hashes, so it identifies nobody. HBase lanes read it and copy it to a file for the shipper's other
lanes, which may have no access to HBase. An empty list adds no cost per event. Otherwise viewers.c clears nearly
all events, and only the others are parsed and hashed here.
"""

from __future__ import annotations

import json
import struct
import time
from array import array
from collections.abc import Collection, Sequence
from dataclasses import dataclass
from functools import cached_property
from hashlib import sha256
from typing import Any

import msgspec

from primetime.core.native import loops
from primetime.data.storage.classify import Rejected, select
from primetime.data.storage.hbase import Hbase
from primetime.data.storage.hbase.encoding import NO_HINT, Hint, text_pattern

TABLE = "forgotten"
FILE = "forgotten.json"  # in the shipper's run folder, and in its spool
SALT = b"salt"  # row that holds the topology's name, so that a recreated store produces the same hashes
VIEWER = b"viewer:"  # starts a viewer's row key, before the hash; other rows: erasures.py, restored_shows.py
MAX_HINTED_VIEWERS = 200  # HBase tries one name after the other, so with more it is cheaper to send every event
TABLE_POLL_S, FILE_POLL_S = 20.0, 1.0  # HBase lanes poll the table, other lanes poll the file
PROPAGATION_S = TABLE_POLL_S + FILE_POLL_S + 10  # time until every healthy lane has a new entry
MIN_COMPILED_EVENTS = 6  # Python checks fewer events in the time of one call to the library
FILTER_BITS_EACH = 256  # for each viewer, so that fewer than one in 16,000 other viewers pass the filter
_PADDING = bytes(64)  # two strides of viewers.c


class _UserField(msgspec.Struct, gc=False):
    user: Any = None


_decode_user = msgspec.json.Decoder(_UserField).decode


def viewer_of(event: bytes) -> str | None:
    """Return the event's user as PostgreSQL reads it: a number becomes its digits."""
    try:
        user = _decode_user(event).user
    except (msgspec.MsgspecError, RecursionError):
        selected = select(event)
        user = None if isinstance(selected, Rejected) else selected.get("user")
    if user is None or isinstance(user, str):
        return user
    return json.dumps(user)


def hint_for(viewers: Collection[str]) -> Hint:
    """Return a hint that keeps every event whose `viewer_of` is one of these, however its JSON spells the name."""
    if len(viewers) > MAX_HINTED_VIEWERS:
        return NO_HINT
    names = "|".join(map(text_pattern, sorted(viewers)))
    plain = rf'"?(?:{names})["\s,}}]'
    escaped = r'"[^"\\]*+\\'
    other_type = r'(?!"|null|[1-9]\d{0,17}[\s,}])'
    return Hint(rf'"user"\s*+:\s*+(?:{plain}|{escaped}|{other_type})|\\u00[67]')  # or an escaped letter of the key


@dataclass(frozen=True)
class ForgottenViewers:
    """A snapshot of the list."""

    salt: bytes = b""
    hashes: frozenset[bytes] = frozenset()

    @classmethod
    def from_json(cls, content: dict[str, Any]) -> ForgottenViewers:
        return cls(bytes.fromhex(content["salt"]), frozenset(map(bytes.fromhex, content["hashes"])))

    def to_json(self) -> dict[str, Any]:
        return {"salt": self.salt.hex(), "hashes": sorted(digest.hex() for digest in self.hashes)}

    def hash(self, viewer: str) -> bytes:
        """Hash a viewer in the same way as `lane.viewer_hash` in PostgreSQL."""
        return sha256(self.salt + viewer.encode(errors="replace")).digest()

    def places(self, events: Sequence[bytes]) -> set[int]:
        """Return the indexes of the events that belong to forgotten viewers."""
        if not self.hashes:
            return set()
        return {index for index in self.suspects(events) if self._is_listed(viewer_of(events[index]))}

    def without(self, events: list[bytes]) -> list[bytes]:
        """Return the events that do not belong to forgotten viewers."""
        excluded = self.places(events)
        if not excluded:
            return events
        remaining = events.copy()
        for index in sorted(excluded, reverse=True):
            del remaining[index]
        return remaining

    def suspects(self, events: Sequence[bytes]) -> Sequence[int]:
        """Return the indexes of the events that the compiled loops cannot clear, or all without their library."""
        if len(events) < MIN_COMPILED_EVENTS or not loops.library():
            return range(len(events))
        lines = b"\n".join([*events, _PADDING])
        size = array("Q", [len(lines) - len(_PADDING)])
        are_suspect = bytearray(len(events))
        if loops.call("find_suspects", len(events), lines, size, self._compiled_list, are_suspect) < 0:
            return range(len(events))
        indexes = []
        index = are_suspect.find(1)
        while index >= 0:
            indexes.append(index)
            index = are_suspect.find(1, index + 1)
        return indexes

    def _is_listed(self, viewer: str | None) -> bool:
        return viewer is not None and self.hash(viewer) in self.hashes

    @cached_property
    def _compiled_list(self) -> bytes:
        """The `List` of viewers.c. Its filter has a power of two of bits, and a hash's first two words set one each."""
        bits = FILTER_BITS_EACH << len(self.hashes).bit_length()
        hash_filter = bytearray(bits // 8)
        for digest in self.hashes:
            for word in (digest[:4], digest[4:8]):
                bit = int.from_bytes(word) % bits
                hash_filter[bit // 8] |= 1 << bit % 8
        return struct.pack("=QQ", bits, len(self.salt)) + self.salt + hash_filter


def read(hbase: Hbase) -> ForgottenViewers:
    """Read the list. Raises HbaseUnavailable also if the table does not exist yet."""
    salt = b""
    hashes = set[bytes]()
    for row, _, value, _ in hbase.scan(TABLE, b"", b""):
        if row == SALT:
            salt = value
        elif row.startswith(VIEWER):
            hashes.add(row.removeprefix(VIEWER))
    return ForgottenViewers(salt, frozenset(hashes))


def add(hbase: Hbase, topology: str, *viewers: str) -> ForgottenViewers:
    """Add viewers and return the new list. Lanes have it after PROPAGATION_S."""
    before = read(hbase)
    now_ms = time.time_ns() // 1_000_000
    salted = before if before.salt else ForgottenViewers(topology.encode())
    rows = {VIEWER + salted.hash(viewer): [(b"since", str(now_ms).encode(), now_ms)] for viewer in viewers}
    if not before.salt:
        rows = {SALT: [(SALT, salted.salt, now_ms)], **rows}
    hbase.put(TABLE, rows)
    return read(hbase)
