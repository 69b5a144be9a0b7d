"""Lists what a new member of the collectors' group accepts from phones, for the guard record.

A converge compares the files on a host. A member that starts later has none yet, so `up` compares these lists.
"""

from __future__ import annotations

from collections.abc import Collection, Iterator
from typing import Any

from primetime.rolespec.settings import from_data, settings_classes
from primetime.topology import Topology
from primetime.topology.collector_defaults import with_app_origins

_ORIGIN = "the origin "


def list_accepted(topology: Topology) -> tuple[str, ...]:
    """Each entry completes "take ... from each new collector". Empty unless the collectors scale."""
    return tuple(_describe(topology)) if topology.scaling_collectors else ()


def list_lost(applied: Collection[str], topology: Topology) -> list[str]:
    """The `applied` entries that a member of this topology would refuse."""
    declared = set(list_accepted(topology))
    if f"{_ORIGIN}*" in declared:
        declared.update(entry for entry in applied if entry.startswith(_ORIGIN))
    return [entry for entry in applied if entry not in declared]


def _describe(topology: Topology) -> Iterator[str]:
    collector: Any = from_data(settings_classes()["collector"], topology.settings)
    for name, poll in topology.poll_specs.items():
        yield f"the poll {name}"
        yield from (f"the choice {choice} of the poll {name}" for choice in poll.choices)
        yield from (f"vote {number} of the poll {name}" for number in range(2, poll.votes_per_viewer + 1))
    for origin in with_app_origins(topology, collector.origins):
        usual_port = ":443" if origin.startswith("https:") else ":80"  # which browsers leave out
        yield _ORIGIN + origin.removesuffix(usual_port)
    if collector.tokens in ("off", "counted"):
        yield "the counting of votes without a token"
    if collector.tokens != "required":
        yield "events without a token"
