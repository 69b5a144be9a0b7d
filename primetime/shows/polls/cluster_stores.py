"""Connects to the stores of a running cluster's polls."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import closing, contextmanager, suppress
from functools import partial

from primetime.core.errors import UsageError
from primetime.data.storage.hbase import Hbase, HbaseUnavailable, admin
from primetime.data.storage.polls import in_hbase
from primetime.data.storage.polls.records import Poll
from primetime.inventory.clients.hbase import hbase_of
from primetime.inventory.clients.redis import client_of
from primetime.inventory.model import Inventory
from primetime.shows.polls.stores import HBASE, Stores
from primetime.shows.polls.vote_results import spec_of
from primetime.topology import Topology
from primetime.topology.shows import series

SHORT_TIMEOUT_S = 2.0  # on air, a store that hangs must not hold up the other one
LONG_TIMEOUT_S = 30.0


def _runs_beside(topology: Topology, counted: Poll, name: str) -> bool:
    """Whether votes for an unopened poll are to be expected while the `counted` one is open."""
    if name in topology.poll_specs:
        return not counted.opened_ms
    return counted.show == series.rehearsal_show(topology) and spec_of(topology, name) is not None


@contextmanager
def loaded(inventory: Inventory, show: str, timeout_s: float) -> Iterator[Stores]:
    """The stores with the show's records, ready for writing. Raises NoStore."""
    if not inventory.topology.in_group("hbase_thrift"):
        raise UsageError(f"polls need HBase, which {inventory.topology.given} lacks", hint="choose another topology")
    with closing(connect(inventory, show, timeout_s)) as stores:
        stores.load()
        if stores.copies.get(HBASE) == {}:  # its table may not exist
            with stores.recording_failure(HBASE):
                if not stores.hbase.has_table(in_hbase.TABLE):
                    upgrade_tables(stores.hbase)
        yield stores


def connect(inventory: Inventory, show: str, timeout_s: float) -> Stores:
    client, runs_beside = client_of(inventory, SHORT_TIMEOUT_S), partial(_runs_beside, inventory.topology)
    argument = series.argument_for(inventory.topology, show)
    return Stores(show, lambda: hbase_of(inventory, timeout_s), client, runs_beside, argument)


def upgrade_tables(hbase: Hbase) -> None:
    """Change a store that has returned to a snapshot of version 0.3.0, as a converge would."""
    is_outdated = False
    with suppress(HbaseUnavailable):  # only this request needs the master
        is_outdated = not admin.keeps_receipts(*hbase.address, SHORT_TIMEOUT_S)
    if is_outdated:
        admin.keep_receipts(*hbase.address)
    if not hbase.has_table(in_hbase.TABLE):
        admin.create_table(*hbase.address, in_hbase.TABLE, [])
