"""The part of a snapshot that may leave this machine in a recording. A field is private until it is listed here."""

import ipaddress
import re
from collections import defaultdict
from collections.abc import Iterable, Mapping
from enum import Enum, auto
from typing import Any

UNKNOWN_HOST = "a host"


class Kind(Enum):
    VALUE = auto()  # numbers and names, also in lists and as the values of a mapping by name
    MESSAGE = auto()  # text that may quote an error, or a list of such texts


def _fields(values: str, messages: str = "", **parts: Any) -> dict[str, Any]:
    return dict.fromkeys(values.split(), Kind.VALUE) | dict.fromkeys(messages.split(), Kind.MESSAGE) | parts


# The fields of a list apply to each of its items.
PUBLIC = _fields(
    "topology show scale goal accepted refusing verified_ms phase screen has_room_in_panel",
    counter=_fields("last best rate total behind_s burst", "counted"),
    proof=_fields(
        "sent stored duplicates waiting dead missing comparing at_ms checked_ms uncompared", "trouble problems doubts"
    ),
    nodes=_fields("name kind groups state", "verified"),
    queues=_fields("node sink waiting oldest_s rate silent", "failing"),
    poll=_fields("name choices show unverified has_gap"),
    moments=_fields("id key name state since_ms began_ms hidden is_on_poll_screen", "line"),
    audience=_fields("show viewers parts", "trouble"),
    clients=_fields(
        "span_s step_s devices",
        "trouble",
        versions=_fields("name points slow_ms retries refusals errors"),
        marks=_fields("from_s to_s kind", "text"),
    ),
    room=_fields(
        "show poll question state rehearsal opened_ms votes total takes_votes is_demo is_complete has_gap",
        choices=_fields("choice label"),
    ),
    last_burst=_fields("sent opened_ms accepted seconds stored repeats"),
)
_POLL_SPEC = _fields("question choices")

_PORT = r"(?::\d+)?"
_IP_ADDRESS = re.compile(
    rf"(?<![\w.])(?P<v4>\d{{1,3}}(?:\.\d{{1,3}}){{3}}){_PORT}"
    rf"|\[(?P<bracketed>[0-9a-f:.]+)\]{_PORT}"
    r"|(?<![\w:])(?P<v6>[0-9a-f]{0,4}(?::[0-9a-f]{0,4}){1,6}:[0-9a-f]{1,4})\b",
    re.IGNORECASE,
)
# A URL, a name with dots and a port, or the name that EC2 makes of an address.
_NAMED_ADDRESS = re.compile(
    r"\b[a-z]+://[^\s'\")]*[^\s'\").,:]|\b(?:[\w-]+\.)+[a-z]+[:,]\d+|\blocalhost:\d+|\bip(?:-\d+){4}(?:\.[\w-]+)*",
    re.IGNORECASE,
)


def public_part(snapshot: Mapping[str, Any]) -> dict[str, Any]:
    """The listed fields of `Snapshot.to_json()`, with names of hosts in place of addresses."""
    hosts = HostNames(snapshot["nodes"])
    public: dict[str, Any] = _select(snapshot, PUBLIC, hosts)
    counted = snapshot["poll"]["name"] if snapshot["poll"] else ""
    specs = snapshot["polls"]  # those of polls that were not shown are still secret
    public["polls"] = {counted: _select(specs[counted], _POLL_SPEC, hosts)} if counted in specs else {}
    return public


class HostNames:
    """Replaces the addresses in a text."""

    def __init__(self, nodes: Iterable[Mapping[str, Any]]) -> None:
        names = defaultdict[str, set[str]](set)
        for node in nodes:
            if node["address"] and node["address"] != node["name"]:
                names[node["address"]].add(node["name"])
        self._names = {address: own.pop() if len(own) == 1 else UNKNOWN_HOST for address, own in names.items()}

    def replace(self, text: str) -> str:
        for address in sorted(self._names, key=len, reverse=True):
            if address in text:
                known = rf"(?:\b[a-z]+://)?(?<![\w.-])\[?{re.escape(address)}\]?(?![\w-]|\.\w){_PORT}"
                text = re.sub(known, self._names[address], text)
        text = _NAMED_ADDRESS.sub(UNKNOWN_HOST, text)
        return _IP_ADDRESS.sub(_without_ip_address, text)


def _without_ip_address(match: re.Match[str]) -> str:
    try:
        ipaddress.ip_address(match["v4"] or match["bracketed"] or match["v6"])
    except ValueError:  # such as a time of day
        return match[0]
    return UNKNOWN_HOST


def _select(value: Any, listed: Any, hosts: HostNames) -> Any:
    if value is None or listed is Kind.VALUE:
        return value
    if isinstance(value, list | tuple):
        return [_select(item, listed, hosts) for item in value]
    if listed is Kind.MESSAGE:
        return hosts.replace(value)
    return {name: _select(value[name], inner, hosts) for name, inner in listed.items() if name in value}
