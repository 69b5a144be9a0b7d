"""Compares a topology file with the cluster's guard record: what it would undo, and whether it knows that."""

from __future__ import annotations

from dataclasses import replace
from functools import cached_property

from primetime.core.errors import PrimetimeError
from primetime.inventory import revocations
from primetime.inventory.applied_commit import Checkout
from primetime.inventory.guard_record import GuardRecord
from primetime.inventory.locator import locator_of
from primetime.inventory.origins import KEY, ON, SHOW, SWITCHES, Origin
from primetime.topology import Topology


class Review:
    """`stored` is None before a cluster's first record. If it does not know the keys, the hosts are asked."""

    def __init__(
        self, topology: Topology, stored: GuardRecord | None, is_demo: bool = False, allows_behind: bool = False
    ) -> None:
        if stored and not stored.knows_keys:
            stored = revocations.with_hosts_keys(topology, stored, _find_logins(topology, stored))
        self.topology, self.stored, self.checkout = topology, stored, Checkout(topology)
        self._allows_behind = allows_behind
        self.declared = GuardRecord.declared_by(topology, stored, is_demo)
        self.tightened = stored.tightened_by(topology) if stored else self.declared
        self.dropped = self.declared.differences(self.tightened)  # the names of the values that the file takes back

    @cached_property
    def _unknown(self) -> dict[str, Origin]:
        """The origins of the values that the file takes back, but has never had."""
        origins = {name: origin for name in self.dropped if (origin := self._find_origin(name))}
        return {name: origin for name, origin in origins.items() if not self.checkout.file.has_had(name, origin)}

    @cached_property
    def problem(self) -> str:
        """A sentence if the file takes back values that it has never had; otherwise empty."""
        if not (unknown := self._unknown):
            return ""
        last = max(unknown.values(), key=lambda origin: origin.at)
        effects = " and ".join(dict.fromkeys(map(self._describe, unknown)))
        applied = f"{last.by} applied to {self.topology.name} on {last.at}"
        return f"this checkout lacks a change that {applied}, so it would {effects}"

    @property
    def is_behind(self) -> bool:
        """Whether the file takes something back, but lacks that value or the last applied commit."""
        return bool(self.dropped and (self.checkout.is_behind or self.problem))

    def with_origins(self, record: GuardRecord) -> GuardRecord:
        """A record that is to replace the stored one, with this checkout as the origin of the values that it sets."""
        file, unapplied = self.checkout.file, record.differences(self.declared)
        changed = set(record.differences(self.stored) if self.stored else record.values).difference(unapplied)
        names = record.values.keys()
        origins = {name: origin for name, origin in record.origins.items() if name in names - changed}
        # An unchanged value needs a new origin if 0.5.0 or a file without git has set it, or if its commit is gone.
        missing = [name for name in names if name not in origins or file.has_replaced(origins[name])]
        if missing and file.is_tracked:
            is_current = self._allows_behind or not self.checkout.is_behind
            adopted = set(missing).difference(unapplied) if is_current else changed.intersection(missing)
            origins |= {name: file.origin(name) for name in sorted(adopted)}
        for name in changed & origins.keys() & {KEY + key for key in record.revoked}:
            # A commit from before the key was added lacks it too, but says nothing about this revocation.
            origins[name] = replace(origins[name], is_forced=name in self._unknown)
        return replace(record, origins=origins)

    def _find_origin(self, name: str) -> Origin | None:
        """Without a recorded origin, a key or a switch counts as applied from the last applied commit."""
        assert self.stored
        if name in self.stored.origins:
            return self.stored.origins[name]
        if name.startswith((KEY, *SWITCHES)) and self.checkout.file.is_tracked and (last := self.checkout.applied):
            return Origin(ON if self.stored.values[name] else "", last["commit"], last["by"], last["at"])
        return None

    def _describe(self, name: str) -> str:
        record, key = self.tightened, name.removeprefix(KEY)
        if key in record.revoked:
            return f"admit the revoked key of {record.revoked[key]}"
        if key in record.operators:
            return f"revoke the key of {record.operators[key]}"
        if name.startswith(SHOW):
            return f"{'change' if name in self.declared.values else 'remove'} the {name}"
        return f"turn off {name}" if name in SWITCHES else f"change {name}"


def _find_logins(topology: Topology, record: GuardRecord) -> revocations.Logins:
    try:
        return locator_of(topology).inventory(False).logins
    except PrimetimeError:  # no host is up, which only matters if they have got keys
        return [None] if record.has_operators else []
