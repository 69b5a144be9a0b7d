"""Compares a checkout with the cluster's records: what it would undo, and whether it knows that.

A project is a set of named values: its files, the keys of its topology, its shows, its operators' keys. The cluster
records the *origin* of each value that is applied: who applied it, from which commit, and the values that led to it.
A checkout that has another value has either moved on from the applied one, or has never had it. Git's history tells
which.

For example, a first operator commits `keep_shows: 20` in the place of 8, and converges. A second one has not pulled,
so that checkout still says 8, and 20 is nowhere in its history: it *lacks* the value, and is *behind*. After a pull it
may go back to 8 on purpose. It then *drops* a guarded value, but lacks nothing.

    lacking     an applied value that the checkout would replace, and has never had
    dropped     a protection, key, show or retention that the file takes back, knowingly or not
    readmitted  a revoked key that the file lists
    doubtful    a lacking value that a review may have changed before its squash
    behind      something lacking is neither doubtful nor a colleague's uncommitted trial
"""

from __future__ import annotations

from collections.abc import Mapping
from functools import cached_property
from typing import Any

from primetime.core.errors import PrimetimeError
from primetime.inventory.locator import locator_of
from primetime.inventory.records import applied_origins, revocations
from primetime.inventory.records.applied_origins import COMMIT
from primetime.inventory.records.checkout import Checkout, Origin
from primetime.inventory.records.contents import KEY, PART, SHOW, WHOLE_FILE, key_of
from primetime.inventory.records.guard_record import GuardRecord
from primetime.topology import Topology
from primetime.topology.guarded_keys import GUARDED


class Review:
    """`stored` is None before a cluster's first record. If it does not know the keys, the hosts are asked."""

    def __init__(self, topology: Topology, stored: GuardRecord | None, is_demo: bool = False) -> None:
        if stored and not stored.knows_keys:
            stored = revocations.with_hosts_keys(topology, stored, _find_logins(topology, stored))
        self.topology = topology
        self.stored = stored
        self.checkout = Checkout(topology)
        self.declared = GuardRecord.declared_by(topology, stored, is_demo)
        self.tightened = stored.tightened_by(topology) if stored else self.declared
        self.dropped = self.declared.differences(self.tightened)
        self.readmitted = [KEY + key for key in self.tightened.revoked if key in self.declared.operators]
        self.applied: Mapping[str, Any] = {}
        self.read_error: Exception | None = None
        try:
            self.applied = applied_origins.read_checkout(topology, stored)
        except (PrimetimeError, OSError) as error:
            self.read_error = error

    @cached_property
    def origins(self) -> dict[str, Origin]:
        origins = applied_origins.read(self.applied, self.stored, self.checkout)
        self.checkout.look_up(origins.values())
        return origins

    @cached_property
    def lacking(self) -> dict[str, Origin]:
        """The applied values that the checkout would replace, but has never had."""
        compared = {name: origin for name, origin in self.origins.items() if self._is_compared(name, origin)}
        return {name: origin for name, origin in compared.items() if not self.checkout.has_had(name, origin)}

    def _is_compared(self, name: str, origin: Origin) -> bool:
        """A whole is not compared where its parts are, because they name the difference."""
        if name in self.checkout.unread:
            return False
        if name == WHOLE_FILE:
            return origin.is_edit
        is_kept_show = name.startswith(SHOW) and bool(origin.value) and name in self.checkout.values
        return not (is_kept_show and name in self._with_parts)

    @cached_property
    def _with_parts(self) -> set[str]:
        return {name.partition(PART)[0] for name in self.origins if PART in name}

    def may_lack(self, *keys: str) -> bool:
        """Whether the checkout lacks an applied value at or below these keys of the topology, or that is unknown."""
        prefixes = (PART.join(keys) + PART, COMMIT)
        return bool(self.read_error) or any((name + PART).startswith(prefixes) for name in self.lacking)

    @cached_property
    def doubtful(self) -> set[str]:
        return {name for name, origin in self.lacking.items() if self.checkout.may_have_had(name, origin)}

    @property
    def undoes_foreign_edit(self) -> bool:
        """Whether it would undo a colleague's uncommitted edit, or a value that a review may have changed."""
        edits = (origin for origin in self.lacking.values() if origin.is_edit)
        return bool(self.doubtful) or not all(map(self.checkout.is_own, edits))

    @cached_property
    def is_behind(self) -> bool:
        return any(self._must_be_pulled(name, origin) for name, origin in self.lacking.items())

    def _must_be_pulled(self, name: str, origin: Origin) -> bool:
        """An uncommitted edit may be undone, unless it guards something, or follows a commit that is lacking too."""
        if name in self.doubtful:
            return False
        is_committed = not origin.is_edit
        is_guarding = name.partition(PART)[0] in self.dropped
        return is_committed or is_guarding or self.checkout.lacks_value_before(name, origin)

    @cached_property
    def outdated(self) -> set[str]:
        """The guarded values in which the file is behind, or admits a revoked key."""
        names = [*self.lacking, *self.readmitted, *self._list_unexplained()]
        return {name for name in names if key_of(name) in GUARDED}

    @property
    def outdated_keys(self) -> list[str]:
        keys = set(map(key_of, self.outdated))
        return [key for key in GUARDED if key in keys]

    def is_own_edit(self, name: str) -> bool:
        """Whether the checkout has set a value on purpose, which differs from the applied one."""
        origin = self.origins.get(name)
        if not origin:
            return name in self.checkout.values and name not in self.outdated
        is_different = origin.value != self.checkout.values.get(name, "")
        return is_different and self.checkout.has_edited(name, origin)

    def _list_unexplained(self) -> set[str]:
        """Without an origin, as for a retention in group_data, nothing shows that a value is dropped on purpose."""
        if not self.is_behind:
            return set()
        values = self.checkout.values
        edited = {name for name, origin in self.origins.items() if origin.value != values.get(name, "")}
        return set(self.dropped) - edited


def is_in_guard_record(name: str) -> bool:
    return name.startswith(SHOW) or bool(GUARDED.get(key_of(name)))


def _find_logins(topology: Topology, record: GuardRecord) -> revocations.Logins:
    try:
        return locator_of(topology).inventory(False).logins
    except PrimetimeError:  # no host is up, which only matters if they have got keys
        return [None] if record.has_operators else []
