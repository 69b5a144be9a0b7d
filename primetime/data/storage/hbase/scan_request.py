"""HBase's `Scan` call: its requests and responses.

Field numbers are those of HBase 2.6's Client.proto, Filter.proto, Comparator.proto and HBase.proto.
"""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator
from typing import NamedTuple

from primetime.data.storage.hbase.encoding import ALL_VERSIONS, FAMILY, NO_HINT, Hint, Period, RowRange
from primetime.data.storage.protobuf import field, fields

PAGE_BYTES = 4 * 1024 * 1024  # of cells in a response, in HBase's memory
MAX_ROWS = 1_000_000  # a page ends at PAGE_BYTES
_PREAD = 2  # Scan.ReadType. By default, HBase reopens its files for each scan
_MUST_PASS_ALL = 1  # FilterList.Operator
_EQUAL = 2  # CompareType
_FILTERS = b"org.apache.hadoop.hbase.filter."
# The client accepts partial rows, and heartbeats (responses without cells) during a long search.
_PAGES = field(4, MAX_ROWS) + field(7, 1) + field(8, 1)
_REGION_BY_NAME = field(1, 1)  # RegionSpecifier.type

# Some fields have a value for each row. They would take longer to read than the cells, and are not used.
_PER_ROW_FIELDS = re.compile(
    rb"(?:\x08[\x80-\xff]*+[\x00-\x7f])*+"  # 1, cells_per_result
    rb"((?:[\x10\x18\x20\x30][\x80-\xff]*[\x00-\x7f])*)"  # 2, 3, 4 and 6 are numbers
    rb"(?:\x38[\x00\x01])*+"  # 7, partial_flag_per_result
)


class Page(NamedTuple):
    """The fields of a response besides its cells."""

    scanner: int
    has_more: bool  # in this region


def open_request(
    region: bytes,
    start: bytes,
    stop: bytes,
    prefix: bytes,
    keys_only: bool,
    period: Period | None,
    hint: Hint = NO_HINT,
) -> bytes:
    """Return the request for the first page of a region's rows from `start` to before `stop`.

    With a `period`, it asks for all versions of that time.
    """
    scan = field(1, field(1, FAMILY)) + field(3, start)
    if stop:
        scan += field(4, stop)
    scan += _filter(prefix, keys_only, hint)
    if period is not None:
        since_ms, until_ms = period
        scan += field(6, field(1, since_ms) + field(2, until_ms)) + field(7, ALL_VERSIONS)
    scan += field(10, PAGE_BYTES) + field(17, MAX_ROWS) + field(18, 1) + field(23, _PREAD)
    return region_field(region) + field(2, scan) + _PAGES


def region_field(region: bytes) -> bytes:
    """Return the first field of a request about the region with this name."""
    return field(1, _REGION_BY_NAME + field(2, region))


def next_request(scanner: int) -> bytes:
    """Return the request for the next page."""
    return field(3, scanner) + _PAGES


def close_request(scanner: int) -> bytes:
    """Return the request that closes a scanner before the end of its region."""
    return field(3, scanner) + field(4, 0) + field(5, 1)


def parse_page(message: bytes) -> Page:
    """Parse a ScanResponse."""
    values = dict(fields(_PER_ROW_FIELDS.sub(rb"\1", message, count=1)))
    scanner = int(values.get(2, 0))
    has_more_in_region = bool(values.get(8, 0))
    has_more_in_scan = bool(values.get(3, 1))
    return Page(scanner, has_more_in_region and has_more_in_scan)


def _filter(prefix: bytes, keys_only: bool, hint: Hint) -> bytes:
    """Encode a filter that selects qualifiers with this prefix, and omits the values if `keys_only` is set."""
    filters = []
    if hint.skipped:
        ranges = (field(1, start) + field(2, 1) + field(3, stop) + field(4, 0) for start, stop in _gaps(hint.skipped))
        filters.append(_encode_filter(b"MultiRowRangeFilter", b"".join(field(1, row_range) for row_range in ranges)))
    if hint.pattern:
        regex = field(1, hint.pattern.encode()) + field(2, 0) + field(3, b"ISO-8859-1")  # the fastest to decode
        comparison = field(1, _EQUAL) + field(2, _encode_filter(b"RegexStringComparator", regex))
        filters.append(_encode_filter(b"ValueFilter", field(1, comparison)))
    if prefix:
        filters.append(_encode_filter(b"ColumnPrefixFilter", field(1, prefix)))
    if keys_only:
        filters.append(_encode_filter(b"KeyOnlyFilter", field(1, 0)))
    if len(filters) > 1:
        filter_list = field(1, _MUST_PASS_ALL) + b"".join(field(2, part) for part in filters)
        return field(5, _encode_filter(b"FilterList", filter_list))
    return field(5, filters[0]) if filters else b""


def _gaps(ranges: Iterable[RowRange]) -> Iterator[RowRange]:
    """Yield the rest of a table. An empty key is its start or its end."""
    position = b""
    for start, stop in sorted(ranges):
        if position < start:
            yield position, start
        position = max(position, stop)
    yield position, b""


def _encode_filter(name: bytes, content: bytes) -> bytes:
    return field(1, _FILTERS + name) + field(2, content)
