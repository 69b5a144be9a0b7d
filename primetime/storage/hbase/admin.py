"""Tables of HBase and their regions. Called at the end of a converge, by `verify` and by measurements."""

from __future__ import annotations

import contextlib
from collections.abc import Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor, wait
from contextlib import contextmanager
from typing import Any

from primetime.core.errors import PrimetimeError
from primetime.storage.hbase import gateway_api as api
from primetime.storage.hbase.encoding import FAMILY
from primetime.storage.hbase.thrift_gateway import Gateway, HbaseUnavailable

TIMEOUT_S = 120  # creating a table waits until all of its regions are open
BLOCK_BYTES = 256 * 1024  # tables are read in ranges, with a request to a DataNode for each block
LOOK_S = 0.3  # each look scans hbase:meta, which delays the table


def tables(host: str, port: int) -> list[str]:
    """The names of all tables, HBase's own left out."""
    with _gateway(host, port) as gateway:
        return _tables(gateway)


def create_table(host: str, port: int, name: str, splits: Sequence[bytes]) -> None:
    """A table with family `e` that keeps one version, regions beginning at `splits`. One that exists is left alone."""
    if b"" in splits or len(set(splits)) < len(splits):
        raise ValueError(f"{name}: splits are different and not empty: {splits!r}")
    table = api.Table(_named(name), [api.Family(FAMILY, blockSize=BLOCK_BYTES, maxVersions=1)])
    with _gateway(host, port) as gateway, ThreadPoolExecutor(max_workers=1) as pool, _gateway(host, port) as creating:
        if name in _tables(gateway):
            return
        created = pool.submit(creating.call, "createTable", table=table, splitKeys=sorted(splits))
        # The gateway looks less and less often whether the table is complete, and answers a second late.
        while not wait([created], LOOK_S).done:
            if _is_available(gateway, name):
                return  # closing the connection ends the call
        try:
            created.result()
        except HbaseUnavailable:
            if name not in _tables(gateway):  # otherwise another was faster, or only the answer was lost
                raise


def regions(host: str, port: int, name: str) -> list[bytes]:
    """The start keys of a table's regions, in order; the first is empty."""
    with _gateway(host, port) as gateway:
        found = gateway.call("getAllRegionLocations", table=name.encode())
        return sorted(location.regionInfo.startKey or b"" for location in found)


def flush_table(host: str, port: int, name: str) -> None:
    """Has all cells of a table written to disk, by closing its regions and opening them again: for measurements."""
    with _gateway(host, port) as gateway:
        gateway.call("disableTable", table=_named(name))
        gateway.call("enableTable", table=_named(name))


def drop_table(host: str, port: int, name: str) -> None:
    """Removes a table and its cells for good."""
    with _gateway(host, port) as gateway:
        with contextlib.suppress(PrimetimeError):  # one that is disabled already; if not, deleting it says so
            gateway.call("disableTable", table=_named(name))
        gateway.call("deleteTable", table=_named(name))


def truncate_table(host: str, port: int, name: str) -> None:
    """Removes a table's cells for good; its regions begin where they did. One that is cut short can be done again."""
    with _gateway(host, port) as gateway:
        with contextlib.suppress(PrimetimeError):  # one that is disabled already; if not, truncating it says so
            gateway.call("disableTable", table=_named(name))
        gateway.call("truncateTable", table=_named(name), preserveSplits=True)


@contextmanager
def _gateway(host: str, port: int) -> Iterator[Gateway]:
    gateway = Gateway(host, port, TIMEOUT_S)
    try:
        yield gateway
    finally:
        gateway.close()


def _tables(gateway: Gateway) -> list[str]:
    found = gateway.call("getTableNamesByPattern", regex=".*", system=False)
    return sorted(name.qualifier.decode() for name in found)


def _is_available(gateway: Gateway, name: str) -> bool:
    """Whether all regions of a table are open."""
    try:
        return bool(gateway.call("isTableAvailable", table=_named(name)))
    except HbaseUnavailable:  # it does not exist yet
        return False


def _named(name: str) -> Any:
    return api.TableName(qualifier=name.encode())
