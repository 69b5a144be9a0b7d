"""The kinds of sinks. A new one is a line here, and a module with its settings and its class."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from dataclasses import MISSING, dataclass, fields
from typing import Any

from primetime.agents.shipper import hbase_sink, kinesis_sink, redis_sink, warehouse_sink
from primetime.agents.shipper.sink import Part, Sink, SinkSettings
from primetime.core.errors import PrimetimeError


@dataclass(frozen=True)
class Kind:
    """How its table in shipper.toml is read, and a lane's sink made of it."""

    settings: type[SinkSettings]
    make: Callable[[Part, Any], Sink]


# HBase is always there: it keeps every event for good, and removes segments from the spool. Each gives way to those
# before it, where its settings say so.
KINDS = {
    "hbase": Kind(hbase_sink.Settings, hbase_sink.make),
    "redis": Kind(redis_sink.Settings, redis_sink.make),
    "warehouse": Kind(warehouse_sink.Settings, warehouse_sink.make),
    "kinesis": Kind(kinesis_sink.Settings, kinesis_sink.make),
}


ALONE = ("hbase", "redis", "warehouse")  # there is one of each at most, and the status says so where there is none


def kind(sink: str) -> Kind | None:
    """Of a sink by its name, which is a kind's, or where there may be several `<kind>-<name>`."""
    return KINDS.get(sink.partition("-")[0])


def settings(tables: Mapping[str, Mapping[str, Any]]) -> dict[str, SinkSettings]:
    """Sink → its settings; PrimetimeError when a table is of no kind, or has other keys."""
    if unknown := [name for name in tables if kind(name) is None]:
        raise PrimetimeError(f"no sink is called {', '.join(sorted(unknown))}: converge this host again")
    return {name: _read(name, table) for name, table in sorted(tables.items(), key=_order)}


def _order(table: tuple[str, Any]) -> tuple[int, str]:
    name, _ = table
    return list(KINDS).index(name.partition("-")[0]), name


def _read(name: str, table: Mapping[str, Any]) -> SinkSettings:
    of_kind = kind(name)
    assert of_kind
    named = {field.name for field in fields(of_kind.settings)}
    needed = {field.name for field in fields(of_kind.settings) if field.default is MISSING}
    if wrong := (table.keys() - named) | (needed - table.keys()):
        keys = ", ".join(sorted(wrong))
        raise PrimetimeError(f"[{name}]: {keys}: missing or unknown: converge this host again")
    return of_kind.settings(**table)


def lane_names(sinks: Mapping[str, SinkSettings]) -> list[str]:
    """`hbase-0`, `hbase-1`, ..., `redis-0`, ..."""
    return [f"{name}-{number}" for name, sink in sinks.items() for number in range(sink.lanes)]


def sink_of(lane: str) -> str:
    """The name of a lane's sink."""
    return lane.rpartition("-")[0]
