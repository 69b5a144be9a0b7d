"""Creates, lists and removes HBase tables through the gateway."""

from __future__ import annotations

import contextlib
from collections.abc import Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor, wait
from contextlib import contextmanager
from typing import Any

from primetime.core.errors import PrimetimeError
from primetime.data.storage.hbase import gateway_api as api
from primetime.data.storage.hbase.encoding import ALL_VERSIONS, FAMILY
from primetime.data.storage.hbase.thrift_gateway import Gateway, HbaseUnavailable

TIMEOUT_S = 120  # creating a table waits until all of its regions are open
BLOCK_BYTES = 256 * 1024  # tables are read in ranges, with a request to a DataNode for each block
# A repeated event is a new version of its cell. Without the earlier one, a vote that came in time would look late.
VERSIONED = "events"
COMPRESSED = {
    b"COMPRESSION": b"SNAPPY",
    # A scan skips whole files by their times. Below this size, by default 128 MiB, a compaction joins all of a region's
    # files, so a count would read the whole evening. Above it, only files of similar sizes are joined.
    b"hbase.hstore.compaction.min.size": b"%d" % (256 * 1024),
}
EXPIRING = {"arrivals": 3 * 3600}  # table → the seconds after which HBase drops a cell
FOREVER_S = 2**31 - 1
POLL_S = 0.3  # each poll scans hbase:meta, which delays the table


def tables(host: str, port: int) -> list[str]:
    """Return the names of all tables, except HBase's system tables."""
    with _gateway(host, port) as gateway:
        return _tables(gateway)


def create_table(host: str, port: int, name: str, splits: Sequence[bytes], *, may_compress: bool = True) -> None:
    """Create a table with the family `e` and regions that start at `splits`, unless it exists."""
    if b"" in splits or len(set(splits)) < len(splits):
        raise ValueError(f"{name}: split keys must be distinct and not empty: {splits!r}")
    versions = ALL_VERSIONS if name == VERSIONED else 1
    attributes = COMPRESSED if name == VERSIONED and may_compress else None
    if name in EXPIRING:
        attributes = {b"TTL": b"%d" % EXPIRING[name]}
    family = api.Family(FAMILY, attributes, blockSize=BLOCK_BYTES, maxVersions=versions)
    table = api.Table(_table_name(name), [family])
    with _gateway(host, port) as gateway, ThreadPoolExecutor(max_workers=1) as pool, _gateway(host, port) as creating:
        if name in _tables(gateway):
            return
        creation = pool.submit(creating.call, "createTable", table=table, splitKeys=sorted(splits))
        # The gateway polls for the table with a growing interval, so it responds about a second late.
        while not wait([creation], POLL_S).done:
            if _is_available(gateway, name):
                return  # closing the connection ends the call
        try:
            creation.result()
        except HbaseUnavailable:
            if name not in _tables(gateway):  # otherwise another client created it, or only the response was lost
                raise


def keeps_receipts(host: str, port: int, timeout_s: float = TIMEOUT_S) -> bool:
    """Whether `events` keeps all versions of a cell. A table of version 0.3.0 or earlier keeps only the newest."""
    with _gateway(host, port, timeout_s) as gateway:
        return bool(_family(gateway).maxVersions == ALL_VERSIONS)


def keep_receipts(host: str, port: int) -> None:
    """Make `events` keep all versions. HBase reopens its regions, so writes pause for a moment."""
    with _gateway(host, port) as gateway:
        family = _family(gateway)  # its attributes have all other settings, such as an operator's compression
        family.maxVersions = ALL_VERSIONS
        gateway.call("modifyColumnFamily", table=_table_name(VERSIONED), family=family)


def is_compressed(host: str, port: int) -> bool:
    """Whether `events` compresses its new files, by any method. A table of version 0.7.0 or earlier does not."""
    with _gateway(host, port) as gateway:
        compression = _family(gateway).attributes.get(b"COMPRESSION", b"NONE")
        return bool(compression.upper() != b"NONE")


def compress(host: str, port: int) -> None:
    """Make `events` compress its new files. HBase reopens its regions, so writes pause for a moment."""
    with _gateway(host, port) as gateway:
        family = _family(gateway)
        family.attributes |= COMPRESSED
        gateway.call("modifyColumnFamily", table=_table_name(VERSIONED), family=family)


def risks_of_loss(host: str, port: int, name: str) -> list[str]:
    """Describe the attributes of a table with which HBase drops cells, or acknowledges them before they are on disk."""
    with _gateway(host, port) as gateway:
        table = gateway.call("getTableDescriptor", table=_table_name(name))
    ttls_s = [int(family.attributes.get(b"TTL", FOREVER_S)) for family in table.columns if family.name == FAMILY]
    declared_s = (EXPIRING[name],) if name in EXPIRING else (FOREVER_S, -1)
    risks = [f"{name} has a time to live (TTL) of {ttl_s} s" for ttl_s in ttls_s if ttl_s not in declared_s]
    durability = (table.attributes or {}).get(b"DURABILITY", b"USE_DEFAULT").decode().upper()
    if durability not in ("USE_DEFAULT", "FSYNC_WAL"):
        risks.append(f"{name} has the DURABILITY {durability}, which does not wait for the disk")
    return risks


def _family(gateway: Gateway) -> Any:
    families = gateway.call("getTableDescriptor", table=_table_name(VERSIONED)).columns
    return next(family for family in families if family.name == FAMILY)


def regions(host: str, port: int, name: str, timeout_s: float = TIMEOUT_S) -> list[bytes]:
    """Return the sorted start keys of a table's regions. The first one is empty."""
    with _gateway(host, port, timeout_s) as gateway:
        locations = gateway.call("getAllRegionLocations", table=name.encode())
        return sorted(location.regionInfo.startKey or b"" for location in locations)


def flush_table(host: str, port: int, name: str) -> None:
    """Write all cells of a table to disk by closing and reopening its regions. The table is unavailable meanwhile."""
    with _gateway(host, port) as gateway:
        gateway.call("disableTable", table=_table_name(name))
        gateway.call("enableTable", table=_table_name(name))


def drop_table(host: str, port: int, name: str) -> None:
    """Delete a table and its cells permanently."""
    with _gateway(host, port) as gateway:
        with contextlib.suppress(PrimetimeError):  # already disabled; any other error recurs below
            gateway.call("disableTable", table=_table_name(name))
        gateway.call("deleteTable", table=_table_name(name))


def truncate_table(host: str, port: int, name: str) -> None:
    """Delete a table's cells permanently, and keep its split keys. Can be repeated after an interruption."""
    with _gateway(host, port) as gateway:
        with contextlib.suppress(PrimetimeError):  # already disabled; any other error recurs below
            gateway.call("disableTable", table=_table_name(name))
        gateway.call("truncateTable", table=_table_name(name), preserveSplits=True)


@contextmanager
def _gateway(host: str, port: int, timeout_s: float = TIMEOUT_S) -> Iterator[Gateway]:
    gateway = Gateway(host, port, timeout_s)
    try:
        yield gateway
    finally:
        gateway.close()


def _tables(gateway: Gateway) -> list[str]:
    names = gateway.call("getTableNamesByPattern", regex=".*", system=False)
    return sorted(map(api.full_name, names))


def _is_available(gateway: Gateway, name: str) -> bool:
    """Return whether all regions of a table are open."""
    try:
        return bool(gateway.call("isTableAvailable", table=_table_name(name)))
    except HbaseUnavailable:  # it does not exist yet
        return False


def _table_name(name: str) -> Any:
    return api.TableName(qualifier=name.encode())
