"""Additional flows of events, in Flume's terms: a source, a sink, and a selector.

`flows: {partner: {source: spool, sink: "kinesis:quiz-events", shows: [quiz]}}`. The flows to HBase, Redis and the store
for logs follow from the roles and are not declared.
"""

from __future__ import annotations

import re
from collections.abc import Iterator
from dataclasses import dataclass
from typing import Any

from primetime.core.errors import Problem
from primetime.core.messages.suggestions import suggestion
from primetime.core.parsing.quantities import kind
from primetime.drivers.aws.regions import REGION
from primetime.topology.parsing import validate_values, values
from primetime.topology.parsing.validate_values import DeclaredGroup
from primetime.topology.parsing.values import Place, Value
from primetime.topology.parsing.yaml_source import Source
from primetime.topology.shows import declared_shows

READER = "stream"  # the role
SPOOL, COLLECTOR, KINESIS = "spool", "collector", "kinesis"
_STREAM = re.compile(rf"{KINESIS}:([a-zA-Z0-9_.-]{{1,128}})")
_EXAMPLE = '{source: spool, sink: "kinesis:quiz-events"}'
_LONGEST_TYPE = 64


@dataclass(frozen=True)
class Flow:
    """A flow from a source to a sink. Empty `shows` or `types` mean all."""

    name: str
    source: str
    sink: str
    region: str  # region of its stream
    shows: tuple[str, ...] = ()
    types: tuple[str, ...] = ()

    @property
    def stream(self) -> str:
        """The Kinesis stream at one of its ends."""
        return stream_of(self.source) or stream_of(self.sink)


def stream_of(end: Any) -> str:
    """The stream in an end of a flow, such as `kinesis:quiz-events`; empty if it is not a stream."""
    match = _STREAM.fullmatch(end) if isinstance(end, str) else None
    return match[1] if match else ""


def read(data: dict[str, Any]) -> tuple[Flow, ...]:
    """The flows in a validated file."""
    default = {"region": data.get("region", "")}  # of a topology on EC2
    return tuple(Flow(name, **default | values.read(KEYS, flow)) for name, flow in _list_flows(data))


def ends(data: Any) -> set[str]:
    """Sinks that need a daemon: `kinesis` if a flow ends there. The file need not be valid."""
    return {KINESIS for _, flow in _list_flows(data) if stream_of(flow.get("sink"))}


def streams(data: Any, end: str) -> dict[str, tuple[str, str]]:
    """Flow → (region, stream) at its `source` or `sink`. The file need not be valid."""
    by_flow = {}
    for name, flow in _list_flows(data):
        stream = stream_of(flow.get(end))
        if stream:
            region = flow.get("region", data.get("region"))
            by_flow[name] = (str(region), stream)
    return by_flow


def _list_flows(data: Any) -> list[tuple[str, dict[str, Any]]]:
    flows = data.get("flows") if isinstance(data, dict) else None
    if not isinstance(flows, dict):
        return []
    return [(name, flow) for name, flow in flows.items() if isinstance(flow, dict)]


def settings(data: dict[str, Any]) -> dict[str, Any]:
    """Settings that follow from the flows of a validated file: outside of EC2, hosts need AWS keys."""
    if data["provider"] == "ec2":
        return {}
    begins = any(stream_of(flow["source"]) for _, flow in _list_flows(data))
    asked = {"shipper_kinesis_keys": bool(ends(data)), "stream_keys": begins}
    return {key: "given" for key, needed in asked.items() if needed}


def fits(source: Source, groups: list[DeclaredGroup]) -> Iterator[Problem]:
    """Problems between flows, and between flows and groups."""
    sinks = {stream_of(flow.get("sink")): name for name, flow in _list_flows(source.data)}
    for name, flow in _list_flows(source.data):
        stream = stream_of(flow.get("source"))
        if not stream:
            continue
        at = source.at("flows", name, "source")
        if stream in sinks:
            yield Problem(
                f"{at}: flow {name} reads the stream that flow {sinks[stream]} writes, which is an endless loop",
                "use different streams",
            )
        if not any({READER, COLLECTOR} <= set(group.roles) for group in groups):
            where = f"add {READER} to the roles of a group with a collector and count: 1"
            yield Problem(f"{at}: no group reads the stream of flow {name}", where)


def _flow(place: Place) -> Iterator[Problem]:
    flow = values.read(KEYS, place.value)
    if {"source", "sink"} <= flow.keys() and bool(stream_of(flow["source"])) == bool(stream_of(flow["sink"])):
        pairs = "write source: spool with a stream as sink, or a stream as source with sink: collector"
        yield place.child("sink").problem(f"{place.label} goes from {flow['source']} to {flow['sink']}", pairs)
    for key in ("shows", "types"):
        if key in flow and stream_of(flow.get("source")):
            at = place.source.key(*place.path, key)
            yield Problem(f"{at}: {key} of {place.label}: not available for a stream as source", "remove it")
    if "region" not in place.value and "region" not in place.source.data:
        yield place.child("region").problem(f"region of {place.label} is missing", KEYS["region"].hint)


def _shows(place: Place) -> Iterator[Problem]:
    known = declared_shows.declared_names(place.source) or place.value
    for index, show in enumerate(place.value):
        if show not in known:
            hint = suggestion(show, known) or f"write one of {', '.join(known)}"
            yield place.child(index).problem(f"flow {place.path[1]} has a show {kind(show)}", hint)


def _types(place: Place) -> Iterator[Problem]:
    for index, name in enumerate(place.value):
        if len(name) > _LONGEST_TYPE:
            yield place.child(index, f"a type of flow {place.path[1]}").wrong(
                f"types have at most {_LONGEST_TYPE} letters"
            )


def _end(word: str) -> Value:
    return values.text(f"write {word}, or a stream, as in kinesis:quiz-events", f"{word}|{_STREAM.pattern}").required()


_TEXT = Value("", {"type": "string"}, lambda value: isinstance(value, str))
KEYS = {
    "source": _end(SPOOL),
    "sink": _end(COLLECTOR),
    "shows": values.list_of(_TEXT, "list some of shows, or leave it out").where(bool).then(_shows),
    "types": values.list_of(_TEXT, "list types of events, as in [vote], or leave it out").where(bool).then(_types),
    "region": values.text("write the region of its stream, for example region: eu-central-1", REGION),
}
_FLOW = values.record(KEYS, f"write source and sink, as in {_EXAMPLE}").then(_flow)
VALUE = values.by_name(
    "flow", validate_values.name_like("partner"), _FLOW, f"name each flow, as in {{partner: {_EXAMPLE}}}"
).where(bool)
