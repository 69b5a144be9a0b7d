"""Judges the replacement of a key of viewers' tokens in the store of secrets."""

from __future__ import annotations

from collections.abc import Mapping

from primetime.core.guards.interruptions import Interruption
from primetime.inventory.records import spare_key
from primetime.topology.secrets import topology as secrets
from primetime.workflows.guards.change import Change


def before_replacing(change: Change, new: Mapping[str, str]) -> None:
    """Running collectors get the `new` secrets from a converge, but a new member of a group reads them by itself."""
    if new.keys().isdisjoint(spare_key.KEYS):
        return
    topology = change.topology
    store = secrets.store(topology)
    present = [key for key in map(store.get, spare_key.KEYS) if key]
    staying = {new.get(key.name, key.text) for key in present}
    for key in present:
        if key.text in staying:
            continue
        if spare_key.is_spare(topology, key):
            spare_key.note(topology, key)
        elif topology.scaling_collectors and change.has_cluster:
            change.check_interruptions([Interruption(f"take the present {key.name} from each new collector")])
