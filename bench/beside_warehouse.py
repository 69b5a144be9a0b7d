"""Measures if a warehouse delays the answers to phones.

The same burst is sent without the warehouse's lane, with it, without PostgreSQL, and during a query.
"""

import json
import statistics
import subprocess
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import AbstractContextManager, closing, contextmanager, nullcontext
from threading import Event

from bench.burst import Bench
from primetime.core.paths import REPO
from primetime.core.terminal.console import table
from primetime.inventory.clients.warehouse import warehouse_of
from primetime.inventory.model import Inventory
from primetime.inventory.phones import headers
from primetime.rolespec.settings import from_data
from primetime.shows.rehearsal.ids import event_id, new_run
from primetime.shows.rehearsal.seeding.send import Sender
from primetime.topology import NodeSpec
from roles.shipper.settings import Shipper

COLUMNS = ("a burst", "accepted in s", "ratio")
QUERY = (  # some seconds of work for one core
    "SELECT count(DISTINCT md5(id || n)) FROM (SELECT id FROM events LIMIT 200000) AS few, generate_series(1, 10) AS n"
)


def lanes(inventory: Inventory, node: NodeSpec) -> dict[str, slice]:
    """Sink → place of its lanes among the children of a shipper, which starts them in this order."""
    settings, found, first = from_data(Shipper, inventory.settings(node)), {}, 0
    for sink in ("hbase", "redis", "warehouse"):
        if inventory.topology.in_group("hbase_regionserver" if sink == "hbase" else sink):
            found[sink] = slice(first, first := first + settings.of_sink(sink)["lanes"])
    return found


def accepted(inventory: Inventory, bench: Bench, updates: int, within_s: float, rounds: int) -> str:
    """Send bursts in each situation in turn. Returns a table of the median times to accept them."""
    situations: dict[str, Callable[[], AbstractContextManager[None]]] = {
        "without the warehouse's lane": lambda: _without_lane(inventory),
        "with the warehouse": nullcontext,
        "with PostgreSQL stopped": lambda: _stopped(inventory),
        "beside a query in the warehouse": lambda: _asked(inventory.topology.name),
    }
    took: dict[str, list[float]] = {name: [] for name in situations}
    for _ in range(rounds):
        for name, situation in situations.items():
            bench.settle()
            with situation():
                took[name].append(float(bench.rehearse(updates, within_s, 10)["accept_seconds"]))
    medians = {name: statistics.median(values) for name, values in took.items()}
    alone = medians["without the warehouse's lane"]
    return table([(name, f"{value:.2f}", f"{value / alone:.2f}") for name, value in medians.items()], COLUMNS)


def readable(inventory: Inventory) -> str:
    """Send 500 events, ten at a time, and measure the time from each answer until PostgreSQL has its events."""
    show, run, delays = inventory.topology.shows[0], new_run(time.time_ns() // 1_000_000).encode(), []
    sender = Sender(inventory.entrance(), 0, lambda: True, headers(inventory.topology, show))
    with closing(sender), warehouse_of(inventory) as connection:
        for first in range(0, 500, 10):
            ids = [event_id(run, number).decode() for number in range(first, first + 10)]
            events = [{"id": id_, "show": show, "pos_ms": 0, "user": "u1", "type": "join"} for id_ in ids]
            sender.send(json.dumps(events).encode())
            answered = time.monotonic()
            there = "SELECT count(*) FROM events WHERE show_id = %s AND id = ANY(%s)"
            while connection.execute(there, (show, ids)).fetchone() != (10,):
                time.sleep(0.01)
            delays.append(time.monotonic() - answered)
    return f"from 204 to readable in PostgreSQL: median {statistics.median(delays):.2f} s, at most {max(delays):.2f} s"


def _on(inventory: Inventory, node: NodeSpec, command: str) -> None:
    inventory.host(node.name).run(command)


@contextmanager
def _without_lane(inventory: Inventory) -> Iterator[None]:
    shippers = {node: lanes(inventory, node)["warehouse"] for node in inventory.topology.in_group("shipper")}

    def tell(signal: str) -> None:
        for node, place in shippers.items():
            children = "pgrep -P $(systemctl show -P MainPID primetime-shipper) | sort -n"
            _on(inventory, node, f"kill -{signal} $({children} | sed -n {place.start + 1},{place.stop}p)")

    tell("STOP")
    try:
        yield
    finally:
        tell("CONT")


@contextmanager
def _stopped(inventory: Inventory) -> Iterator[None]:
    (node,) = inventory.topology.in_group("warehouse")
    _on(inventory, node, "systemctl stop primetime-warehouse")
    try:
        yield
    finally:
        _on(inventory, node, "systemctl start primetime-warehouse")


@contextmanager
def _asked(topology: str) -> Iterator[None]:
    enough = Event()
    ask = [str(REPO / "bin" / "primetime"), "warehouse", "sql", "--csv", "-t", topology, QUERY]

    def keep_asking() -> None:
        while not enough.is_set():
            subprocess.run(ask, check=True, stdout=subprocess.DEVNULL)

    with ThreadPoolExecutor(1) as pool:
        asking = pool.submit(keep_asking)
        try:
            yield
        finally:
            enough.set()
        asking.result()  # a failed query would have measured nothing
