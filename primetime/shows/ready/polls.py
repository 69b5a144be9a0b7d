"""Lists the state of each declared poll. A poll may be open or closed on purpose, so that prevents no go."""

from __future__ import annotations

from contextlib import closing

from primetime.data.storage.polls.records import AUTHENTICATING
from primetime.inventory import phones
from primetime.inventory.clients.hbase import hbase_of
from primetime.inventory.clients.redis import client_of
from primetime.inventory.model import Inventory
from primetime.shows.polls.clocks import Clocks
from primetime.shows.polls.lifecycle import describe
from primetime.shows.polls.stores import NoStore, Stores
from primetime.shows.polls.times import zone_of
from primetime.shows.ready.result import NotApplicable, NotChecked, Warned
from primetime.shows.ready.services import RESPONSE_TIMEOUT_S


def list_polls(inventory: Inventory, show: str) -> str:
    topology = inventory.topology
    if not topology.poll_specs or not topology.in_group("hbase_thrift"):
        raise NotApplicable("the topology has no poll, or no HBase")
    client = client_of(inventory, RESPONSE_TIMEOUT_S)
    with closing(Stores(show, lambda: hbase_of(inventory, RESPONSE_TIMEOUT_S), client)) as stores:
        try:
            stores.load()
        except NoStore as error:
            raise NotChecked(error.message) from error
    states, zone = [], zone_of(topology, show)
    used: list[str] = []
    for name, spec in topology.poll_specs.items():
        poll = stores.poll(name, spec).current(Clocks().now_ms(), spec)
        states.append(
            f"{name} is {describe(poll, Clocks().now_ms(), zone)}{'' if poll.spec == spec else ', not as declared'}"
        )
        if poll.marks and not poll.is_rehearsal:
            used.append(name)
    if phones.settings(topology).tokens not in AUTHENTICATING:
        states.append("voters are not authenticated")
    if stores.failures:
        states.insert(0, f"{', '.join(stores.failures)} was not read")
    detail = "; ".join(states)
    if used:
        doubt = f"{', '.join(used)} {'has' if len(used) == 1 else 'have'} already been opened or closed"
        again = " and ".join(topology.command("poll", "open", show, name, "--again") for name in used)
        next_step = f"if that was only practice, start the vote on air with {again}"
        raise Warned("", f"{doubt}; {detail}", next_step) if stores.failures else Warned(detail, doubt, next_step)
    if stores.failures:
        raise NotChecked(detail)
    return detail
