"""Reads the origins of all applied values from a cluster's record, also as older versions have written them."""

from __future__ import annotations

import json
from collections.abc import Mapping
from dataclasses import replace
from typing import Any

from primetime.core.project_folder.git_checkout import SHOWN_DIGITS
from primetime.inventory.records.checkout import Checkout, Origin, from_known_keys, unpack_origins
from primetime.inventory.records.cluster_state import state_of
from primetime.inventory.records.contents import ON, WHOLE_FILE
from primetime.inventory.records.converge_inputs import may_be_input
from primetime.inventory.records.guard_record import GuardRecord
from primetime.topology import Topology

_OLD_CHECKOUT, _OLD_APP_SOURCE = "applied", "app-source"  # records that 0.11.0 and older have beside the guard record
COMMIT = "commit "  # names all files, where they cannot be compared


def read_checkout(topology: Topology, stored: GuardRecord | None) -> Mapping[str, Any]:
    """The last applied checkout; empty if there is none."""
    if stored and stored.checkout is not None:
        return stored.checkout
    return dict(json.loads(state_of(topology).read_if_any(_OLD_CHECKOUT) or "{}"))


def read_app_source(topology: Topology, stored: GuardRecord | None) -> dict[str, Origin]:
    """Name → origin for the files of the last deploy from source."""
    if stored and stored.app_source is not None:
        return unpack_origins(stored.app_source)
    return unpack_origins(state_of(topology).read_if_any(_OLD_APP_SOURCE))


def read(applied: Mapping[str, Any], stored: GuardRecord | None, checkout: Checkout) -> dict[str, Origin]:
    """Name → origin. `applied` is from `read_checkout`."""
    guarded = dict(stored.origins) if stored else {}
    if not applied:
        return guarded
    # A version up to 0.6.0 has recorded fewer origins. The last applied commit stands in for the missing ones.
    last = from_known_keys(Origin, {"value": ON, "commit": "", **applied})
    has_origins = bool(checkout.head and applied.get("origins"))
    origins = unpack_origins(applied["origins"]) if has_origins else _from_edit(applied)
    is_complete = has_origins and bool(guarded)
    if not is_complete:
        origins = _from_commit(last, checkout) | origins
    if stored and checkout.is_tracked:
        origins |= _from_switches(last, stored)
    return origins | guarded


def _from_edit(applied: Mapping[str, Any]) -> dict[str, Origin]:
    """The origin of a topology file that was applied with uncommitted edits."""
    if not applied.get("edit"):
        return {}
    return {WHOLE_FILE: from_known_keys(Origin, applied["edit"] | {"is_edit": True})}


def _from_commit(last: Origin, checkout: Checkout) -> dict[str, Origin]:
    """The values of a commit that the checkout does not contain. If git lacks it too, one entry stands for all."""
    if last.commit == checkout.head or checkout.contains(last.commit):
        return {}
    history = checkout.history_of(last.commit)
    if not history.values:
        return {COMMIT + last.commit[:SHOWN_DIGITS]: last}
    names = filter(may_be_input, (*history.file_changes, *history.topology_changes))
    return {name: replace(last, value=history.values.get(name, "")) for name in names}


def _from_switches(last: Origin, stored: GuardRecord) -> dict[str, Origin]:
    """A protection or a key without an origin counts as set by the last applied commit."""
    switches = {name: value for name, value in stored.values.items() if isinstance(value, bool)}
    return {name: replace(last, value=ON if is_on else "") for name, is_on in switches.items()}
