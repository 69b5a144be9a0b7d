"""HBase's `Scan` call: its requests, and whether an answer is the last one.

Field numbers are those of HBase 2.6's Client.proto, Filter.proto and HBase.proto.
"""

from __future__ import annotations

import re
from typing import NamedTuple

from primetime.storage.hbase.encoding import FAMILY
from primetime.storage.protobuf import field, fields

PAGE_BYTES = 4 * 1024 * 1024  # of cells in an answer, in HBase's memory
MOST_ROWS = 1_000_000  # a page ends at PAGE_BYTES
_PREAD = 2  # Scan.ReadType. By default, HBase opens its files anew for each scan
_ALL = 1  # FilterList.Operator
_FILTERS = b"org.apache.hadoop.hbase.filter."
# The client takes rows in parts, and answers without cells while HBase searches.
_PAGES = field(4, MOST_ROWS) + field(7, 1) + field(8, 1)
_REGION_BY_NAME = field(1, 1)  # RegionSpecifier.type

# Some fields have a value for each row. They would take longer to read than the cells, and are not used.
_OF_EACH_ROW = re.compile(
    rb"(?:\x08[\x80-\xff]*+[\x00-\x7f])*+"  # 1, cells_per_result
    rb"((?:[\x10\x18\x20\x30][\x80-\xff]*[\x00-\x7f])*)"  # 2, 3, 4 and 6 are numbers
    rb"(?:\x38[\x00\x01])*+"  # 7, partial_flag_per_result
)


class Page(NamedTuple):
    """What an answer says besides its cells."""

    scanner: int
    more: bool  # in this region


def opening(region: bytes, start: bytes, stop: bytes, prefix: bytes, keys_only: bool) -> bytes:
    """The request for the first page of a region's rows from `start` to before `stop`."""
    scan = field(1, field(1, FAMILY)) + field(3, start) + (field(4, stop) if stop else b"") + _filter(prefix, keys_only)
    scan += field(10, PAGE_BYTES) + field(17, MOST_ROWS) + field(18, 1) + field(23, _PREAD)
    return field(1, _REGION_BY_NAME + field(2, region)) + field(2, scan) + _PAGES


def following(scanner: int) -> bytes:
    """The request for the next page."""
    return field(3, scanner) + _PAGES


def closing(scanner: int) -> bytes:
    """The request that ends a scan before its region does."""
    return field(3, scanner) + field(4, 0) + field(5, 1)


def page(message: bytes) -> Page:
    """What the answer to one of these requests says."""
    said = dict(fields(_OF_EACH_ROW.sub(rb"\1", message, count=1)))
    return Page(int(said.get(2, 0)), bool(said.get(8, 0)) and bool(said.get(3, 1)))


def _filter(prefix: bytes, keys_only: bool) -> bytes:
    """Only qualifiers that begin with `prefix`; values left out."""
    filters = []
    if prefix:
        filters.append(_named(b"ColumnPrefixFilter", field(1, prefix)))
    if keys_only:
        filters.append(_named(b"KeyOnlyFilter", field(1, 0)))
    if len(filters) == 2:
        return field(5, _named(b"FilterList", field(1, _ALL) + b"".join(field(2, each) for each in filters)))
    return field(5, filters[0]) if filters else b""


def _named(name: bytes, content: bytes) -> bytes:
    return field(1, _FILTERS + name) + field(2, content)
