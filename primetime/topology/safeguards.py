"""The safeguards that a show with a time needs, unless its team states that it does without them."""

from __future__ import annotations

from collections.abc import Iterator
from enum import Enum
from typing import NamedTuple

from primetime.core.parsing import yaml_text
from primetime.rolespec.settings import value
from primetime.topology import Topology, app_entrance, cloud_of, notify
from primetime.topology.parsing.values import NONE
from primetime.topology.shows import crowds
from primetime.topology.store_limits import most_hosts


class State(Enum):
    PRESENT = "present"
    DECLINED = "declined"
    UNDECIDED = "undecided"


class Safeguard(NamedTuple):
    """`risk` is what happens without it, and `refusal` the line with which a team accepts that."""

    key: str
    state: State
    risk: str
    refusal: str


def list_safeguards(topology: Topology) -> Iterator[Safeguard]:
    """Those that apply to the roles of a topology."""
    data, settings = yaml_text.load(topology.text) or {}, topology.settings
    if topology.in_group("hbase_master"):
        state = _state("backup" in topology.all_groups(), data.get("backup") == NONE)
        yield Safeguard("backup", state, "the events have no backup", "backup: none")
    pagers = value("monitoring", "notify", settings).get("page") or value("monitoring", "webhook", settings)
    state = _state(pagers and topology.in_group("monitoring"), notify.declines_pager(data))
    refusal = "page: none under notify" if isinstance(data.get("notify"), dict) else "notify: none"
    yield Safeguard("notify", state, "no alert pages a person", refusal)
    if most_hosts(topology, "collector"):
        state = _state(value("collector", "checks_tokens", settings), "collector_tokens" in settings)
        yield Safeguard("collector_tokens", state, "anyone can vote in any name", "collector_tokens: off")
        origins = value("collector", "origins", settings) or app_entrance.names(topology)
        state = _state(origins, "collector_origins" in settings)
        yield Safeguard("collector_origins", state, "web pages repeat their votes for ever", "collector_origins: []")
    if crowds.reserved_units(topology):
        state = _state(cloud_of(topology).reserves_units, data.get("reservation") == NONE)
        yield Safeguard("reservation", state, "the burst can outrun the balancer", "reservation: none")


def _state(is_present: object, is_stated: bool) -> State:
    if is_present:
        return State.PRESENT
    return State.DECLINED if is_stated else State.UNDECIDED
