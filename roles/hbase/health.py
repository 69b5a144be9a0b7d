"""The state of HBase that a roll waits for between two hosts."""

from __future__ import annotations

from collections.abc import Iterator

from primetime.core.plurals import plural
from primetime.inventory.model import Inventory
from primetime.maintenance import health


def before_next_host(inventory: Inventory) -> Iterator[str]:
    masters = inventory.topology.in_group("hbase_master")
    servers = inventory.topology.in_group("hbase_regionserver")
    states = [health.read_master_state(inventory, node) for node in masters]
    active = [master for master in states if master and master.is_active]
    if masters and len(active) != 1:
        yield f"{len(active)} of {len(masters)} HBase masters are active"
    for master in active:
        if master.regionservers != len(servers):
            yield f"HBase has {master.regionservers} of {plural(len(servers), 'RegionServer')}"
        elif master.in_transition:
            regions_are = plural(master.in_transition, "region is", "regions are")
            yield f"{regions_are} in transition: no RegionServer serves them"
