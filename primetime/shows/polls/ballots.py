"""Reads a poll's votes from HBase, and groups them by voter on disk, since they may not fit in memory."""

from __future__ import annotations

import os
import secrets
from array import array
from collections import deque
from collections.abc import Iterator, Sequence
from contextlib import suppress
from operator import eq
from tempfile import TemporaryFile
from typing import IO

import msgspec

from primetime.core import loops
from primetime.core.event import SALTS, rows_of_show
from primetime.core.paths import home
from primetime.storage.classify import MAX_USER, CountFields, Data, Rejected, kind, poll_and_choice, select, short
from primetime.storage.hbase import Hbase, side_by_side
from primetime.storage.hbase.encoding import Period
from primetime.storage.hbase.key_values import KeyValues
from primetime.storage.polls.records import Poll

PARTITIONS = 1024  # with a million votes, one fits in the CPU cache
MAX_BUFFERED_RECEIPTS = 50_000  # receipts in memory before they go to disk
PAGES_AHEAD = 6  # of up to 4 MiB. Their sizes differ, so with one the reader and the parser wait for each other
CHUNK_EVENTS = 250  # parsed together: more do not fit in the CPU cache
_HASH_MASK = (1 << 30) - 1  # Python compares integers of 30 bits fastest

# One receipt of a vote: a random hash of the user, the user, pos_ms, id, choice, the cell's digest, whether it came
# in time, received_ms, and whether it had a valid token. The choice is empty if the vote is invalid.
Receipt = tuple[int, str, int, str, str, bytes, bool, int, bool]

_decode_event = msgspec.json.Decoder(CountFields).decode
_encode_receipt = msgspec.msgpack.Encoder().encode
_ARRAY_MARKER = b"\xdd"  # MessagePack: four bytes with the number of items follow
_decode_receipts = msgspec.msgpack.Decoder(list[Receipt]).decode


def by_voter(hbase: Hbase, poll: Poll, periods: Sequence[Period], identities: bytearray) -> Iterator[list[Receipt]]:
    """All receipts, in parts. Voters have a random order. Each one's latest vote, and its best receipt, come first.

    `identities` gets the digest of each event of the show that was received in the `periods`.
    """
    home().mkdir(parents=True, exist_ok=True)
    with TemporaryFile(dir=home()) as file:
        partitions = _Partitions(file, poll, identities)
        scans = ((*rows_of_show(salt, poll.show), *period) for period in periods for salt in range(SALTS))
        pages = (page for scan in scans for page in hbase.versions("events", *scan))
        with side_by_side([hbase]) as reader:  # one thread, so the pages keep their order
            ahead = deque(reader.submit(next, pages, None) for _ in range(PAGES_AHEAD))
            while (page := ahead.popleft().result()) is not None:
                ahead.append(reader.submit(next, pages, None))
                partitions.add(page)
        for receipts in partitions:
            receipts.sort(reverse=True)
            yield receipts


class _Partitions:
    def __init__(self, file: IO[bytes], poll: Poll, identities: bytearray) -> None:
        self._file, self._poll, self._salt = file, poll, secrets.randbits(60)
        self._identities, self._last_digest = identities, b""
        # Encoded at once, while they are in the CPU cache.
        self._buffers: list[list[bytes]] = [[] for _ in range(PARTITIONS)]
        self._written = [0] * PARTITIONS  # receipts
        self._extents: list[list[tuple[int, int]]] = [[] for _ in range(PARTITIONS)]  # (size, offset) in the file

    def add(self, page: KeyValues) -> None:
        for first in range(0, len(page), CHUNK_EVENTS):
            self._add_chunk(page, slice(first, first + CHUNK_EVENTS))
        if sum(map(len, self._buffers)) >= MAX_BUFFERED_RECEIPTS:
            offset = self._file.tell()
            for partition, buffer in enumerate(self._buffers):
                size = self._file.write(b"".join(buffer))
                self._extents[partition].append((size, offset))
                self._written[partition] += len(buffer)
                offset += size
                buffer.clear()

    def _add_chunk(self, page: KeyValues, part: slice) -> None:
        lines, digests, times_ms = page.columns(part)
        distinct = dict.fromkeys(digests)
        distinct.pop(self._last_digest, None)  # its versions began in the chunk before
        self._identities += b"".join(distinct)
        self._last_digest = digests[-1]
        # An unverified event is stored under another digest than its own.
        are_verified = map(eq, array("Q", b"".join(digests)), array("Q", loops.Texts(lines).digests()))
        (opened_ms, closed_ms, choices), name = self._poll.window, self._poll.name
        buffers, salt = self._buffers, self._salt
        for line, event, digest, at_ms, verified in zip(
            lines, _decode(lines), digests, times_ms, are_verified, strict=True
        ):
            if event.type != "vote" or type(data := event.data) is not Data:
                continue
            if type(data.poll) is not str or type(data.choice) is not str:
                data = _as_text(data, line)
            if data.poll != name:
                continue
            user, choice = event.user, data.choice
            if user is None:
                user, choice = "\0" + event.id, ""
            elif type(choice) is not str or choice not in choices:
                choice = ""
            key, in_time = hash((salt, user)) & _HASH_MASK, opened_ms <= at_ms < closed_ms
            receipt = key, user, event.pos_ms, event.id, choice, digest, in_time, at_ms, verified
            buffers[key % PARTITIONS].append(_encode_receipt(receipt))

    def __iter__(self) -> Iterator[list[Receipt]]:
        self._file.flush()
        for buffer, extents, written in zip(self._buffers, self._extents, self._written, strict=True):
            if not (written or buffer):
                continue
            on_disk = [os.pread(self._file.fileno(), *extent) for extent in extents]
            yield _decode_receipts(b"".join([_ARRAY_MARKER, (written + len(buffer)).to_bytes(4), *on_disk, *buffer]))


def _decode(lines: Sequence[bytes]) -> list[CountFields]:
    with suppress(msgspec.MsgspecError, RecursionError, UnicodeDecodeError):
        return list(map(_decode_event, lines))
    return list(map(_decode_leniently, lines))


def _decode_leniently(line: bytes) -> CountFields:
    fields = select(line)
    if isinstance(fields, Rejected):
        return CountFields("", "", 0)
    user, data = short(fields.get("user"), MAX_USER), Data(*poll_and_choice(fields, line))
    return CountFields(fields["id"], fields["show"], fields["pos_ms"], user, kind(fields), data)


def _as_text(data: Data, line: bytes) -> Data:
    return Data(*poll_and_choice({"data": {"poll": data.poll, "choice": data.choice}}, line))
