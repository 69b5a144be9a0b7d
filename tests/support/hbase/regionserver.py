"""The RPC protocol of a RegionServer with tables in memory: `Multi` calls with puts, and `Scan` calls. It fails on
demand.

Its responses to puts equal the recorded ones. Unlike HBase, it stores rows that are outside their region.
"""

import re
import socket
import threading
from collections.abc import Callable, Iterator, Mapping
from contextlib import suppress
from itertools import count, starmap
from struct import pack, unpack_from

from primetime.data.storage.hbase import Cell
from primetime.data.storage.protobuf import delimited, field, fields, messages, read_delimited
from tests.support.hbase.recording import multi_response

Store = Callable[[str, Mapping[bytes, list[Cell]]], None]
Found = list[tuple[bytes, bytes, bytes, int]]  # row, qualifier, value, time
Read = Callable[[bytes, bytes, bytes, bytes, bool], Found]  # name of the region, start, stop, prefix, keys only
Value = Callable[[str, bytes, bytes], bytes | None]  # table, row, qualifier
PREAMBLE = b"HBas\x00\x50"


class RegionServer:
    """`fail_next` is used up by the next call: bytes to answer with, or None to hang up; b"" is silence."""

    def __init__(self, store: Store, read: Read = lambda *_: [], value: Value = lambda *_: None) -> None:
        self.page_cells = 3  # of an answer to a scan
        self.scans: dict[int, Found] = {}  # open scanners and what they have not returned yet
        self._numbers, self._read = count(2**60), read
        self.calls: list[list[bytes]] = []  # of each, the names of its regions
        self.headers: list[bytes] = []  # of each connection
        self.fail_next: list[bytes | None] = []
        self.refuse: dict[bytes, str] = {}  # the exception with which a region answers, by its name
        self.open_regions: set[bytes] | None = None  # if set, other regions of `events` are refused as after a split
        self._store, self._value = store, value
        self._open: list[socket.socket] = []
        self._listener = socket.create_server(("127.0.0.1", 0))
        self.port: int = self._listener.getsockname()[1]
        self._thread = threading.Thread(target=self._serve, daemon=True)
        self._thread.start()

    def hang_up(self) -> None:
        """Close all connections."""
        for sock in self._open:
            with suppress(OSError):
                sock.shutdown(socket.SHUT_RDWR)

    def close(self) -> None:
        with suppress(OSError):
            self._listener.shutdown(socket.SHUT_RDWR)
        self._listener.close()
        self.hang_up()

    def _serve(self) -> None:
        with suppress(OSError):
            while True:
                sock, _ = self._listener.accept()
                self._open.append(sock)
                threading.Thread(target=self._talk, args=(sock,), daemon=True).start()

    def _talk(self, sock: socket.socket) -> None:
        def read(size: int) -> bytes:
            if len(data := stream.read(size)) < size:
                raise ConnectionAbortedError  # a client that is killed ends anywhere
            return data

        with suppress(OSError), sock, sock.makefile("rb") as stream:
            assert read(len(PREAMBLE)) == PREAMBLE
            self.headers.append(read(*unpack_from(">I", read(4))))
            while (answer := self._answer(read(*unpack_from(">I", read(4))))) is not None:
                sock.sendall(answer)

    def _answer(self, call: bytes) -> bytes | None:
        header, at = read_delimited(call, 0)
        message, at = read_delimited(call, at)
        known = dict(fields(header))
        if known[3] == b"Scan":
            return self._answer_scan(known[1], message)
        assert known[3] == b"Multi"
        regions = list(regions_of(message))
        self.calls.append([name for name, _ in regions])
        if self.fail_next:
            return self.fail_next.pop(0)
        results, cells = b"", cells_of(call[at:])
        for (name, rows), action in zip(regions, messages(message, 1), strict=True):
            table = name.partition(b",")[0].decode()
            puts = [(row, [next(cells) for _ in range(count)]) for row, count in rows]
            error = self.refuse.get(name)
            if error:
                results += field(1, field(2, exception(error)))
                continue
            if table == "events" and self.open_regions is not None and name not in self.open_regions:
                results += recorded_result("split")
                continue
            condition = next(messages(action, 4), None)
            if condition and not self._holds(table, condition):
                results += recorded_result("condition fails")
                continue
            for row, found in puts:
                assert {one[0] for one in found} == {row}
                self._store(table, {row: [cell for _, cell in found]})
            results += recorded_result("condition holds") if condition else stored_result(len(rows))
        return frame_answer(known[1], results + field(3, b""))

    def _holds(self, table: str, condition: bytes) -> bool:
        row, family, qualifier, comparator = (next(messages(condition, number)) for number in (1, 2, 3, 5))
        assert (family, dict(fields(condition))[4]) == (b"e", 2)  # CompareType.EQUAL
        assert next(messages(comparator, 1)) == b"org.apache.hadoop.hbase.filter.BinaryComparator"
        expected = next(messages(next(messages(next(messages(comparator, 2)), 1)), 1))
        return self._value(table, row, qualifier) == expected

    def _answer_scan(self, call: int | bytes, message: bytes) -> bytes | None:
        asked = dict(fields(message))
        if self.fail_next:
            return self.fail_next.pop(0)
        if 1 in asked:
            region = dict(fields(asked[1]))[2]  # type: ignore[arg-type]
            self.calls.append([region])  # type: ignore[list-item]
            if region in self.refuse:  # type: ignore[comparison-overlap]
                return frame_answer(call, b"", exception(self.refuse[region]))  # type: ignore[index]
            scanner = next(self._numbers)
            *selection, pattern = scan_of(asked[2])
            self.scans[scanner] = [cell for cell in self._read(region, *selection) if re.search(pattern, cell[2])]
        else:
            scanner = asked[3]  # type: ignore[assignment]
            if scanner not in self.scans:
                return frame_answer(call, b"", exception("org.apache.hadoop.hbase.UnknownScannerException: unknown"))
        if asked.get(5):
            del self.scans[scanner]
            return frame_answer(call, b"")
        found, rest = self.scans[scanner][: self.page_cells], self.scans[scanner][self.page_cells :]
        self.scans[scanner] = rest
        if not rest:
            del self.scans[scanner]
        counts = b"".join(field(1, 1) for _ in found) + field(2, scanner) + field(3, 1) + field(4, 60_000)
        flags = b"".join(field(7, 0) for _ in found) + field(8, int(bool(rest))) + field(9, 0)
        return frame_answer(call, counts + flags, cells=b"".join(starmap(key_value, found)))


def recorded_result(situation: str) -> bytes:
    """The field of a recorded MultiResponse with the result of its region."""
    return field(1, next(messages(multi_response(situation), 1)))


def stored_result(puts: int) -> bytes:
    """The field of a MultiResponse for a region that has stored this many puts."""
    return field(1, b"".join(field(1, field(1, index) + field(2, b"")) for index in range(puts)))


def scan_of(scan: bytes) -> tuple[bytes, bytes, bytes, bool, bytes]:
    """Parse a Scan: start, stop, prefix of the qualifiers, keys only, pattern of the values."""
    asked = dict(fields(scan))
    assert asked[1] == field(1, b"e")
    prefix, keys_only, pattern = b"", False, b""
    filters = [asked[5]] if 5 in asked else []
    while filters:
        name, content = next(messages(filters[0], 1)), next(messages(filters.pop(0), 2))  # type: ignore[arg-type]
        kind = name.rpartition(b".")[2]
        if kind == b"FilterList":
            assert dict(fields(content))[1] == 1  # all of them must pass
            filters += messages(content, 2)
        elif kind == b"ValueFilter":
            comparison = dict(fields(next(messages(content, 1))))
            comparator = dict(fields(comparison[2]))
            assert comparison[1] == 2 and comparator[1].endswith(b".RegexStringComparator")  # 2 is EQUAL
            pattern = next(messages(comparator[2], 1))
        elif kind == b"ColumnPrefixFilter":
            prefix = next(messages(content, 1))
        else:
            assert (kind, dict(fields(content))) == (b"KeyOnlyFilter", {1: 0})
            keys_only = True
    return asked[3], asked.get(4, b""), prefix, keys_only, pattern  # type: ignore[return-value]


def key_value(row: bytes, qualifier: bytes, value: bytes, time_ms: int) -> bytes:
    """A cell of a cell block."""
    key = pack(">H", len(row)) + row + b"\x01e" + qualifier + pack(">qB", time_ms, 4)
    return pack(">III", 8 + len(key) + len(value), len(key), len(value)) + key + value


def regions_of(message: bytes) -> Iterator[tuple[bytes, list[tuple[bytes, int]]]]:
    """(name, [(row, number of cells)]) of each region of a MultiRequest."""
    for action in messages(message, 1):
        region = dict(fields(next(messages(action, 1))))
        assert region[1] == 1
        rows = []
        for put in messages(action, 3):
            mutation = dict(fields(next(messages(put, 2))))
            assert mutation[2] == 2
            rows.append((mutation[1], mutation[8]))
        yield region[2], rows  # type: ignore[misc]


def cells_of(block: bytes) -> Iterator[tuple[bytes, Cell]]:
    """(row, cell) of a cell block: HBase's KeyValues, each after its length."""
    at = 0
    while at < len(block):
        whole, key, value = unpack_from(">III", block, at)
        assert whole == 8 + key + value
        at += 12
        (row_length,) = unpack_from(">H", block, at)
        row = block[at + 2 : at + 2 + row_length]
        family_at = at + 2 + row_length
        assert block[family_at : family_at + 2] == b"\x01e"
        qualifier = block[family_at + 2 : at + key - 9]
        time_ms, kind = unpack_from(">qB", block, at + key - 9)
        assert kind == 4
        yield row, (qualifier, block[at + key : at + key + value], time_ms)
        at += key + value


def exception(message: str) -> bytes:
    """A NameBytesPair as HBase makes it of an exception: class, and stack trace."""
    return field(1, message.partition(":")[0].encode()) + field(2, f"{message}\n\tat org.apache.hadoop.hbase".encode())


def frame_answer(call: int | bytes, message: bytes, error: bytes = b"", cells: bytes = b"") -> bytes:
    """An answer on the wire; with `error`, an ExceptionResponse, there is no message."""
    header = delimited(field(1, call) + (field(2, error) if error else b""))
    body = header if error else header + delimited(message) + cells
    return len(body).to_bytes(4, "big") + body
