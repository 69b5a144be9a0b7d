"""The operation that creates missing tables.

It runs on this machine through the Thrift gateway, because hosts have no Thrift library, and HBase's own shell is not
installed.
"""

from __future__ import annotations

import time
from collections.abc import Callable, Generator, Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing, suppress
from typing import TypeVar

from pyinfra.api.command import FunctionCommand
from pyinfra.api.operation import operation
from pyinfra.api.state import StateStage
from pyinfra.context import host, state

from primetime.core import http_client
from primetime.core.waiting import attempts, load_factor, scale_by_load, stretch, wait_for, wait_while
from primetime.data.storage.hbase import HbaseUnavailable, admin
from primetime.data.storage.hbase.gateway_api import TableName, full_name
from primetime.data.storage.hbase.thrift_gateway import Gateway
from primetime.data.storage.tables.events import with_retries

RESPONSE_TIMEOUT_S = 3  # per attempt; a gateway without a master waits longer and longer between its own attempts
STATE_TIMEOUT_S = 10  # a table's state is in hbase:meta, which may be moving
READY_S = 120
INITIALISED_METRIC = "server_master_finished_initialization_time"
REGIONSERVERS_METRIC = "server_num_region_servers"

T = TypeVar("T")


@operation()
def create_tables(
    gateway: str,
    port: int,
    wanted: Mapping[str, Sequence[bytes]],
    masters: Sequence[str],
    may_compress: bool = True,
    was_silent: bool = False,
) -> Generator[FunctionCommand, None, None]:
    """Create these tables with the family `e`, split at the given keys. Enable those that are disabled.

    An `events` of an earlier version is changed to keep all versions of a cell, and with `may_compress` to
    compress its files.
    `masters` are the addresses of the masters' web pages. If HBase `was_silent`, a plan does not wait for it again.
    """
    executing = state.current_stage == StateStage.Execute
    if was_silent and not executing:
        yield FunctionCommand(_create, (gateway, port, wanted), {})
        return
    if executing:  # before, the gateway would try, which takes as much CPU time as the master's own start
        wait_for(lambda: any(map(is_initialised, masters)), READY_S / 2, every_s=0.5)
    present = existing(gateway, port, READY_S if executing else 0)
    missing = {table: splits for table, splits in wanted.items() if table not in present}
    offline = list_disabled(gateway, port, [table for table in wanted if table in present], RESPONSE_TIMEOUT_S)
    if offline and (executing or not any(map(lacks_regionservers, masters))):  # without any, waiting is useless
        offline = list_disabled(gateway, port, offline, scale_by_load(STATE_TIMEOUT_S))
    is_outdated = admin.VERSIONED in present and not _retry(admin.keeps_receipts, gateway, port)
    is_plain = may_compress and admin.VERSIONED in present and not _retry(admin.is_compressed, gateway, port)
    if missing:  # first, because it waits until the master has started
        yield FunctionCommand(_create, (gateway, port, missing), {})
    if offline:
        yield FunctionCommand(enable, (gateway, port, offline), {})
    if is_outdated:
        yield FunctionCommand(_retry, (admin.keep_receipts, gateway, port), {})
    if is_plain:
        yield FunctionCommand(compress_events, (gateway, port), {})
    if not (missing or offline or is_outdated or is_plain):
        host.noop("all tables exist and are enabled")


def is_silent(gateway: str, port: int, masters: Sequence[str]) -> bool:
    """Whether HBase fails to tell the names or the states of its tables."""

    def answers(timeout_s: float) -> bool:
        with suppress(HbaseUnavailable), closing(Gateway(gateway, port, timeout_s)) as connection:
            for table in connection.call("getTableNamesByPattern", regex=".*", system=False)[:1]:
                connection.call("isTableDisabled", table=table)
            return True
        return False

    if answers(RESPONSE_TIMEOUT_S):
        return False
    may_be_slow = any(is_initialised(master) and not lacks_regionservers(master) for master in masters)
    return not (may_be_slow and answers(STATE_TIMEOUT_S * load_factor()))


def list_disabled(gateway: str, port: int, tables: Sequence[str], timeout_s: float) -> list[str]:
    """Return those of these tables that are disabled. All of them if HBase does not tell."""
    with suppress(HbaseUnavailable), closing(Gateway(gateway, port, timeout_s)) as connection:
        return [name for name in tables if connection.call("isTableDisabled", table=TableName(qualifier=name.encode()))]
    return list(tables)


def enable(gateway: str, port: int, tables: Sequence[str]) -> None:
    """Enable those of these tables that are disabled."""
    with closing(Gateway(gateway, port, admin.TIMEOUT_S)) as connection:
        for table in (TableName(qualifier=name.encode()) for name in tables):
            if connection.call("isTableDisabled", table=table):
                connection.call("enableTable", table=table)


def compress_events(gateway: str, port: int) -> None:
    if not _retry(admin.is_compressed, gateway, port):
        _retry(admin.compress, gateway, port)


def _retry(call: Callable[[str, int], T], gateway: str, port: int) -> T:
    return with_retries(lambda: call(gateway, port), time.monotonic() + stretch(READY_S))


def _create(gateway: str, port: int, missing: Mapping[str, Sequence[bytes]]) -> None:
    """Create all tables at the same time, because each one waits for HBase."""
    with ThreadPoolExecutor(max_workers=len(missing)) as pool:
        list(pool.map(lambda table: create_after_start(gateway, port, table, missing[table]), missing))


def create_after_start(gateway: str, port: int, table: str, splits: Sequence[bytes], may_compress: bool = True) -> None:
    """Create a table. A master lists tables long before it creates one, and a gateway tries for only a minute."""

    def refusal() -> str:
        try:
            admin.create_table(gateway, port, table, splits, may_compress=may_compress)
        except HbaseUnavailable as error:
            return str(error)
        return ""

    if why := wait_while(refusal, READY_S * load_factor()):
        raise HbaseUnavailable(why.removesuffix(", exceptions:"), hint="see `logs --unit hbase-master`")


def existing(gateway: str, port: int, timeout_s: float) -> list[str]:
    """Return the existing tables; none if HBase does not answer within `timeout_s` or is not installed yet."""
    for _ in attempts(timeout_s, 0.2):
        with closing(Gateway(gateway, port, RESPONSE_TIMEOUT_S)) as connection, suppress(HbaseUnavailable):
            names = connection.call("getTableNamesByPattern", regex=".*", system=False)
            return list(map(full_name, names))
    return []


def is_initialised(master: str) -> bool:
    """Whether the master with this web page is active and has finished its start."""
    return any(value != "0" for value in _metric(master, INITIALISED_METRIC))


def lacks_regionservers(master: str) -> bool:
    """Whether the master with this web page is active, and says that no RegionServer is live."""
    return _metric(master, REGIONSERVERS_METRIC) == ["0"] and is_initialised(master)


def _metric(master: str, name: str) -> list[str]:
    """The values of a master's metric; none if it does not answer yet. Those in /jmx may be ten seconds old."""
    try:
        with http_client.urlopen(f"http://{master}/prometheus?qry={name}", timeout=RESPONSE_TIMEOUT_S) as page:
            return [line.rpartition(" ")[2] for line in page.read().decode().splitlines() if line[:1] not in "#"]
    except (OSError, ValueError):
        return []
