"""Compares a checkout with the cluster's records: what it would undo, and whether it knows that."""

from __future__ import annotations

import json
from collections.abc import Iterable, Mapping
from contextlib import suppress
from dataclasses import replace
from functools import cached_property
from typing import Any

from primetime.core import error_text, notices
from primetime.core.errors import PrimetimeError
from primetime.core.git_checkout import SHOWN_DIGITS
from primetime.core.paths import REPO
from primetime.drivers.ssh.revoked_keys import fingerprints
from primetime.inventory import cluster_record, revocations
from primetime.inventory.checkout import Checkout, Origin, from_known_keys, pack_origins, unpack_origins
from primetime.inventory.contents import FILE, KEY, ON, PART, SHOW, WHOLE_FILE, digest, key_of
from primetime.inventory.converge_inputs import may_be_input
from primetime.inventory.guard_record import GuardRecord
from primetime.inventory.locator import locator_of
from primetime.topology import Topology, as_running, parse
from primetime.topology.guarded_keys import GUARDED, with_keys

APPLIED = "applied"  # the record with the origins of all that the guard record does not have
_COMMIT = "commit "  # names all files, where they cannot be compared


class Review:
    """`stored` is None before a cluster's first record. If it does not know the keys, the hosts are asked."""

    def __init__(self, topology: Topology, stored: GuardRecord | None, is_demo: bool = False) -> None:
        if stored and not stored.knows_keys:
            stored = revocations.with_hosts_keys(topology, stored, _find_logins(topology, stored))
        self.topology, self.stored, self.checkout = topology, stored, Checkout(topology)
        self.declared = GuardRecord.declared_by(topology, stored, is_demo)
        self.tightened = stored.tightened_by(topology) if stored else self.declared
        self.dropped = self.declared.differences(self.tightened)  # the names of the values that the file takes back
        self.readmitted = [KEY + key for key in self.tightened.revoked if key in self.declared.operators]
        self.is_strict = self.tightened.protect_data or self.tightened.has_operators
        self.applied: dict[str, Any] = {}
        self.read_error: Exception | None = None
        try:
            self.applied = json.loads(cluster_record.read(topology, APPLIED) or "{}")
        except (PrimetimeError, OSError) as error:
            self.read_error = error

    @cached_property
    def _origins(self) -> dict[str, Origin]:
        """The origins of both records. Where they have none, the last applied commit stands in."""
        applied, checkout, origins = self.applied, self.checkout, dict[str, Origin]()
        last = from_known_keys(Origin, {"value": ON, "commit": "", **applied})
        if checkout.head and applied.get("origins"):
            origins = unpack_origins(applied["origins"])
        elif applied.get("edit"):
            origins[WHOLE_FILE] = from_known_keys(Origin, applied["edit"] | {"is_edit": True})
        is_complete = checkout.head and applied.get("origins") and self.stored and self.stored.origins
        if applied and not is_complete and last.commit != checkout.head and not checkout.contains(last.commit):
            if (history := checkout.history_of(last.commit)).values:
                names = (*history.file_changes, *history.topology_changes)
                origins = {
                    name: replace(last, value=history.values.get(name, "")) for name in filter(may_be_input, names)
                } | origins
            else:
                origins[_COMMIT + last.commit[:SHOWN_DIGITS]] = last
        if self.stored and applied and checkout.is_tracked:
            switches = {name: value for name, value in self.stored.values.items() if isinstance(value, bool)}
            origins |= {name: replace(last, value=ON if is_on else "") for name, is_on in switches.items()}
        return origins | dict(self.stored.origins if self.stored else {})

    @cached_property
    def lacking(self) -> dict[str, Origin]:
        """The applied values that the checkout would replace, but has never had."""
        origins, checkout = self._origins, self.checkout
        in_parts = {name.partition(PART)[0] for name in origins if PART in name} & checkout.values.keys()
        skipped = {name for name in in_parts if name in origins and origins[name].value and name.startswith(SHOW)}
        skipped |= set() if WHOLE_FILE in origins and origins[WHOLE_FILE].is_edit else {WHOLE_FILE}
        skipped |= checkout.unread
        is_strict = self.topology.is_strict or ("hardened" in origins and origins["hardened"].value == digest("strict"))
        return {
            name: each
            for name, each in origins.items()
            if name not in skipped and not checkout.has_had(name, each, is_strict=is_strict)
        }

    def may_lack(self, *keys: str) -> bool:
        """Whether the checkout lacks an applied value at or below these keys of the topology, or that is unknown."""
        prefixes = (PART.join(keys) + PART, _COMMIT)
        return bool(self.read_error) or any((name + PART).startswith(prefixes) for name in self.lacking)

    @property
    def undoes_guard_record(self) -> bool:
        return any(map(_is_in_guard_record, self.lacking))

    @property
    def undoes_foreign_edit(self) -> bool:
        return any(origin.is_edit and not self.checkout.is_own(origin) for origin in self.lacking.values())

    @cached_property
    def is_behind(self) -> bool:
        """Whether it lacks a committed change, or an uncommitted one that it would take out of the guard record."""

        def lacks_commit(name: str, edit: Origin) -> bool:
            trail = edit.trail[:-1]
            committed = trail and replace(edit, value=trail[-1], trail=trail, is_edit=False, lines="")
            return isinstance(committed, Origin) and not self.checkout.has_had(name, committed)

        return any(
            not origin.is_edit or name.partition(PART)[0] in self.dropped or lacks_commit(name, origin)
            for name, origin in self.lacking.items()
        )

    @property
    def outdated_keys(self) -> list[str]:
        """The guarded keys in which the file is behind, or admits a revoked key."""
        # Without an origin, as for a retention in group_data, nothing shows that a value is dropped on purpose.
        edited = {name for name, origin in self._origins.items() if origin.value != self.checkout.values.get(name, "")}
        unexplained = set(self.dropped) - edited if self.is_behind else ()
        keys = set(map(key_of, [*self.lacking, *self.readmitted, *unexplained]))
        return [key for key in GUARDED if key in keys]

    def as_hotfix(self) -> Topology:
        """The topology with the applied text of its outdated keys, if the record has that and it fits."""
        own = self.topology
        if self.stored and self.stored.text and self.outdated_keys:
            with suppress(PrimetimeError):
                text = with_keys(own.text, self.stored.text, self.outdated_keys)
                new = parse(text, own.file, with_groups=own.with_groups)
                kept = {name: getattr(own, name) for name in ("given", "project", "provider", "extends", "conflicts")}
                return as_running(replace(new, **kept))
        return own

    @property
    def problem(self) -> str:
        """A sentence about all that is `lacking`."""
        checkout, lacking = self.checkout, self.lacking
        people = " and ".join(sorted({origin.by for origin in lacking.values()}))
        applied = f"{people} applied to {self.topology.name} on {max(origin.at for origin in lacking.values())}"
        subject = "this checkout lacks" if checkout.head else f"{checkout.folder} is not a git checkout, so it may lack"
        problem = f"{subject} a change that {applied}, so it would {self.describe({*lacking, *self.readmitted})}"
        if checkout.is_shallow or any(name.startswith(_COMMIT) for name in lacking):
            return f"{problem} (without git's history, the contents cannot tell whether that is meant)"
        edited = self._own_edits
        doubt = f" (the contents cannot tell whether your own edit replaces it on purpose: {', '.join(sorted(edited))})"
        return problem + (doubt if edited else "")

    @property
    def _own_edits(self) -> list[str]:
        """The lacking names whose value in the checkout is not among those that led to the applied one."""
        values, trail_of = self.checkout.values, self.checkout.trail_of
        return [name for name, origin in self.lacking.items() if values.get(name, "") not in trail_of(name, origin)]

    @property
    def remedy(self) -> str:
        """The steps that bring all that is `lacking`."""
        commits, steps = set[str](), set[str]()
        for name, origin in self.lacking.items():
            if self.checkout.has_old_submodule(name, origin):
                steps.add("run git submodule update")
            elif origin.is_forced or (not origin.trail and self.checkout.contains(origin.commit)):
                steps.add("run git pull or repeat the change in your files")
            elif not origin.is_edit:
                commits.add(origin.commit[:SHOWN_DIGITS])
            elif self.checkout.is_own(origin):
                steps.add("bring back your own edit")
            else:
                steps.add(f"pull the uncommitted edit once {origin.by} has pushed it")
        if commits:  # the commit of a squashed branch may never have been pushed
            noun, squash = ("commits", "their squashes") if len(commits) > 1 else ("commit", "its squash")
            if authors := " and ".join(sorted({self.lacking[name].by for name in self._own_edits})):
                squash += f"; if a review has changed it, {authors} can delete the branch and converge on a terminal"
            steps.add(f"pull or merge {noun} {', '.join(sorted(commits))} (or {squash})")
        first = ["run git fetch --unshallow"] if self.checkout.is_shallow else []
        return " and ".join([*first, *sorted(steps)])

    def describe(self, names: Iterable[str]) -> str:
        """The effects of applying these values, the keys and protections first."""
        ranks = {key: rank for rank, key in enumerate(GUARDED)}
        ranked = sorted({(ranks.get(key_of(name), len(ranks)), self._describe(name)) for name in names})
        *others, last = (effect for _, effect in ranked)
        return f"{', '.join(others)} and {last}" if others else last

    def _describe(self, name: str) -> str:
        record, values, key = self.tightened, self.checkout.values, name.removeprefix(KEY)
        if name.startswith(KEY):
            person = {**fingerprints(self.topology.operators), **record.operators, **record.revoked}.get(key, key)
            return f"{'admit the revoked' if name in values else 'revoke the'} key of {person}"
        if name.startswith(SHOW):
            show = name.partition(PART)[0]
            return f"{'change' if show in values else 'remove'} the {show}"
        if name == "parked":
            return "park the cluster" if self.topology.is_parked else "wake the cluster"
        if record.values.get(name) is True:
            return f"turn {'on' if name in values else 'off'} {name}"
        verb = "undo" if name.startswith(_COMMIT) else "change" if name in values else "remove"
        return f"{verb} {name.removeprefix(FILE).replace(PART, '.')}"

    def with_origins(self, record: GuardRecord, is_current: bool) -> GuardRecord:
        """A record that is to replace the stored one, with this checkout as the origin of the values that it sets."""
        unapplied = record.differences(self.declared)
        changed = record.differences(self.stored) if self.stored else list(record.values)
        origins, names = {}, {*record.origins, *self.checkout.values, *(KEY + key for key in record.revoked)}
        if self.is_strict and not record.text:  # an old checkout would bring back what was removed before this record
            names.update(self.checkout.history.topology_changes)
        for name in filter(_is_in_guard_record, names):
            whole = name.partition(PART)[0]
            is_set = whole not in unapplied and (is_current or (whole in changed and name not in self.lacking))
            if is_set and self.checkout.is_tracked and (self.topology.operators or not name.startswith(KEY)):
                origins[name] = self.checkout.origin(name, self._origins.get(name))
            elif name in record.origins and not (is_set and whole in changed):
                origins[name] = record.origins[name]
        has_text = is_current and not unapplied and self.checkout.head
        text = with_keys("{}", self.topology.text, GUARDED) if has_text else record.text
        return replace(record, origins=origins, text=text)

    def record_checkout(self) -> None:
        """Note that the checkout was applied, wholly or in part. A failure is only a notice."""
        checkout = self.checkout
        earlier = self._origins
        if not checkout.head:
            return
        now = Origin(checkout.values[WHOLE_FILE], checkout.head, clone=checkout.clone)
        is_edited = checkout.history.topology.get(WHOLE_FILE, now.value) != now.value
        edit = vars(now) if is_edited else {}
        new = {"commit": now.commit, "origins": ""}
        if self.is_strict or checkout.folder != REPO:  # primetime's own history would slow down the demo
            new["origins"] = pack_origins(self._origins_to_record(earlier))
        is_recorded = new.items() <= self.applied.items()
        if not is_recorded or self.applied.get("edit", {}).get("value") != edit.get("value"):
            applied = {**new, "by": now.by, "at": now.at, "edit": edit}
            try:
                cluster_record.write(self.topology, APPLIED, json.dumps(applied))
            except Exception as error:  # also libcloud's
                notices.send(f"the applied commit was not recorded: {error_text.describe(error)}")

    def _origins_to_record(self, earlier: Mapping[str, Origin]) -> dict[str, Origin]:
        checkout = self.checkout
        if self.applied.get("origins"):
            known = set(earlier)
        else:
            known = {*filter(may_be_input, checkout.history.file_changes), *checkout.history.topology_changes}
        origins = {}
        for name in sorted({*known, *checkout.values} - {WHOLE_FILE} - checkout.unread):
            is_compared = name.startswith(FILE) or (checkout.is_tracked and not _is_in_guard_record(name))
            if is_compared and not name.startswith(_COMMIT):
                origins[name] = checkout.origin(name, earlier.get(name))
        return origins


def _is_in_guard_record(name: str) -> bool:
    return name.startswith(SHOW) or bool(GUARDED.get(key_of(name)))


def _find_logins(topology: Topology, record: GuardRecord) -> revocations.Logins:
    try:
        return locator_of(topology).inventory(False).logins
    except PrimetimeError:  # no host is up, which only matters if they have got keys
        return [None] if record.has_operators else []
