"""Removes the items that a project's roles no longer declare, and names those that must stay."""

from __future__ import annotations

import json
from collections import defaultdict
from collections.abc import Callable, Iterator, Mapping
from dataclasses import replace
from functools import partial
from pathlib import PurePosixPath
from typing import Any

from pyinfra.api.host import Host

from primetime.converge import host_programs, pyinfra_patches
from primetime.converge.project_code.state import ProjectState
from primetime.converge.put_back.watch import list_undone
from primetime.converge.removal import claims, early_removal, item_states, items, items_on_host, lasting, written
from primetime.converge.removal.claims import Shape
from primetime.converge.removal.declared import declarations_of
from primetime.converge.removal.deletion_command import LastWithdrawal, Withdrawal, list_effects
from primetime.converge.removal.item_states import (
    CRON_JOB,
    EDIT,
    FILE,
    GOES,
    GRANT,
    INSTANCE,
    IS_GONE,
    LINK_TO,
    LOGIN,
    MEMBER,
    Item,
    Spared,
)
from primetime.converge.removal.items_on_host import STOPS, Survey
from primetime.converge.removal.places import Places
from primetime.converge.removal.premises import HostPremises
from primetime.converge.removal.readers import Readers
from primetime.converge.removal.record import UNITS, Record, Resources
from primetime.converge.removal.steps import HostChange, Phase, RemovalOperation
from primetime.rolespec.built_in import is_built_in

NAMED_ITEMS = 3
MAY_BE_CONDITIONAL = "its role no longer declares it, but that may follow from a fact of the host"
WAS_CHANGED = "its role no longer declares it, but its line was changed on the host"
NOT_REMOVED = "its role no longer declares it, but this converge has not removed it"
_READ = f"test ! -e {items_on_host.PATH} || cat {items_on_host.PATH}"


class Withdrawals:
    """Compares a host's recorded items with the declared ones. `query` runs a command there that changes nothing.

    `before` is the host's record of roles in the spelling of its `declarations`.
    """

    def __init__(self, state: ProjectState, host: Host, recorded: Record, query: Callable[[str], str]) -> None:
        self._state = state
        self._host = host
        self._as_stored: dict[str, Item] = json.loads(query(_READ) or "{}")
        self._operations = [state.ops[host][name] for name in state.project_order if name in state.ops[host]]
        self._claims = claims.find_claims(state, host) if self._operations or self._as_stored else []
        self._premises = HostPremises(state, host)
        self._readers = Readers(state, host)
        self._places = self._find_places(recorded)
        things = items.find_things(state, host, self._claims, self._places)
        self._stored = items.at_present_places(self._as_stored, self._places, {thing.key for _, thing in things})
        self.before = self._places.respell(recorded)
        self.declarations = declarations_of(state, host, self._with_own_files(things), query)
        self._places.add_other_spellings(self.declarations, self.before)
        self._declared = items.find_items(host, things, self.declarations, self.before, self._premises, self._readers)
        self._withdrawn: dict[str, Item] = {}
        self._verdicts: dict[str, str] = {}
        self._against_access: dict[str, list[str]] = {}  # the key of an item → the command that ends its access
        self._has_begun = False

    def add_to(self, change: HostChange) -> HostChange:
        """The change of the host, with the removals and with what stays. Some removals join the roles' operations."""
        recorded = {**dict(self._list_unrecorded()), **self._stored}
        self._withdrawn = {key: item for key, item in recorded.items() if key not in self._declared}
        reshaped = {
            key: item for key, item in self._stored.items() if key in self._declared and self._is_reshaped(item)
        }
        surveys = self._judge(reshaped)
        going = {key: item for key, item in reshaped.items() if surveys[key]["verdict"] == GOES}
        self._remove_early(going | self._with_verdict(GOES), surveys)
        written.note_private_files(self._state, self._host, self._declared)
        kept = {}
        for key, item in self._withdrawn.items():
            stays = self._verdicts[key] not in (GOES, STOPS, IS_GONE) and item["kind"] not in (GRANT, MEMBER)
            if stays and not item["is_named"] and key not in self._against_access:
                kept[item["label"]] = self._verdicts[key]
        return replace(
            change,
            steps=(*change.steps, *self._list_steps()),
            after=self._without_removed(change.after),
            kept={**change.kept, **kept},
        )

    def list_open_access(self) -> Iterator[tuple[str, str, list[str]]]:
        """(label, reason, command that ends it) for each withdrawn key, group or sudo rule that still works."""
        for key, command in sorted(self._against_access.items()):
            reasons = {GOES: NOT_REMOVED, IS_GONE: WAS_CHANGED}
            yield self._withdrawn[key]["label"], reasons.get(self._verdicts[key], self._verdicts[key]), command

    def record_beginning(self) -> None:
        """Record the items that are new or have another place, before anything changes. Raises PrimetimeError."""
        recorded = {**self._withdrawn, **self._stored}
        if not self._has_begun and (recorded != self._as_stored or self._declared.keys() - recorded.keys()):
            host_programs.call(items_on_host, "begin", self._host, recorded=recorded, declared=self._declared_items())
        self._has_begun = True

    def record_end(self) -> None:
        """Record what the operations and the removals have achieved. Raises PrimetimeError."""
        if not (self._declared or self._verdicts):
            return
        self.record_beginning()
        outcomes = self._list_outcomes()
        new = [key for key in outcomes if key not in self._stored and self._declared[key].item["is_own"] is None]
        self._against_access = host_programs.call(
            items_on_host,
            "end",
            self._host,
            declared=self._declared_items(),
            made=list(outcomes),
            found=[key for key in new if not outcomes[key]],
            verdicts=self._verdicts,
            spared=self._list_spared(),
        )

    def _list_operations_on(self, user: str) -> list[Mapping[str, Any]]:
        """The arguments of each operation that declares this user, in any role."""
        calls = map(pyinfra_patches.call_of, self._state.ops[self._host].values())
        return [given for function, given in calls if function.endswith("user") and given.get("user") == user]

    def _has_other_groups(self, user: str) -> bool:
        """Whether an operation replaces all groups of a user, or deletes the user."""
        return any(
            (given.get("groups") and not given.get("append")) or not given.get("present", True)
            for given in self._list_operations_on(user)
        )

    def _find_places(self, recorded: Record) -> Places:
        stored = [item for item in self._as_stored.values() if item["kind"] not in item_states.WITHOUT_PATH]
        paths = {item["place"] for item in stored}
        for resources in recorded.all_resources() if self._claims else ():
            paths.update(resources.paths, resources.data)
        links = [item for item in stored if item["is_own"] and item["proof"].startswith(LINK_TO)]
        return Places(self._host, self._claims, paths, [item for item in links if not self._is_doubtful(item)])

    def _with_own_files(self, things: list[tuple[str, items.Thing]]) -> Record:
        """`before` with the declared files that replace only own items, so that none counts as the host's original."""
        own = [item for item in self._stored.values() if item["is_own"]]
        places = {item["place"] for item in own if item["kind"] == FILE or item.get("is_in_new_file")}
        places |= {str(folder) for place in places for folder in PurePosixPath(place).parents}
        places |= self._places.empty_folders
        files = [thing for _, thing in things if thing.kind == FILE]
        paths = [each.path for each in files if each.place in places or self._places.is_behind_own_link(each.place)]
        return replace(self.before, roles={**self.before.roles, "": Resources(paths=tuple(paths))})

    def _list_outcomes(self) -> dict[str, bool]:
        """For each item that is now as its operation wants it, whether that has changed something."""
        outcomes = {}
        undone = list_undone(self._host)
        for key, (_, op_hash) in self._declared.items():
            data = self._state.ops[self._host].get(op_hash)
            if not data or op_hash in undone or not data.operation_meta.did_succeed(_raise_if_not_complete=False):
                continue
            has_changed = data.operation_meta.did_change()
            function, _ = pyinfra_patches.call_of(data)
            has_compared = not data.global_arguments.get("_if") and function not in ("download", "file")
            is_new = key not in self._stored
            if has_compared or (has_changed and (is_new or function != "file")):
                outcomes[key] = has_changed
        return outcomes

    def _judge(self, reshaped: Mapping[str, Item]) -> dict[str, Survey]:
        """Give each withdrawn item its verdict, in every converge anew."""
        self._verdicts = {key: IS_GONE for key, item in self._withdrawn.items() if self._is_left_to_others(item)}
        undecided = {key: item for key, item in self._withdrawn.items() if key not in self._verdicts}
        surveys = self._survey({**undecided, **reshaped})
        edited = {self._places.of_claim(claim) for claim in self._claims if claim.shape == Shape.EDITED}
        for key, item in undecided.items():
            verdict = surveys[key]["verdict"]
            is_doubtful = verdict in (GOES, STOPS) and self._is_doubtful(item)
            self._verdicts[key] = MAY_BE_CONDITIONAL if is_doubtful else verdict
            may_be_replaced = item["kind"] == GRANT and item["place"] in edited
            may_be_replaced |= item["kind"] == MEMBER and self._has_other_groups(item["place"])
            if surveys[key]["command"] and self._verdicts[key] != GOES and not may_be_replaced:
                self._against_access[key] = surveys[key]["command"]
        return surveys

    def _survey(self, chosen: Mapping[str, Item]) -> dict[str, Survey]:
        if not chosen:
            return {}
        declared_files = [self._places.of_claim(claim) for claim in self._claims if claim.shape == Shape.FILE]
        units = {place.rpartition("/")[2] for place in declared_files if "/systemd/system/" in place}
        units.update(self.declarations.managed_units, self.declarations.services)
        patterns = []
        for claim in self._claims:
            patterns += [(claim.op_hash, self._places.of_claim(claim), *pattern) for pattern in claim.patterns]
        arguments = {"items": chosen, "kept_units": sorted(units), "patterns": patterns, "spared": self._list_spared()}
        surveys: dict[str, Survey] = host_programs.call(items_on_host, "survey", self._host, **arguments)
        return surveys

    def _is_doubtful(self, item: Item) -> bool:
        return not self._is_of_removed_role(item) and self._premises[item["group"]].may_hide(item)

    def _list_unrecorded(self) -> Iterator[tuple[str, Item]]:
        """The files and root's cron jobs in the record of roles. Those that only it has lack a proof."""
        folders = {*self.before.folders, *self.before.contents}
        for group, resources in self.before.roles.items():
            if is_built_in(group) or group not in self._host.groups:
                continue
            paths = sorted(set(resources.paths) - folders - set(self.declarations.everything.paths))
            things = [items.Thing(FILE, self._places.of_path(path), path) for path in paths]
            for kind, _, name in (effect.partition(" ") for effect in self.before.lasting.get(group, ())):
                if kind == lasting.CRON_JOB:
                    things.append(items.Thing(CRON_JOB, "root", f'the cron job "{name}"', name=name))
            yield from ((thing.key, items.new_item(thing, group, is_own=True)) for thing in things)

    def _is_left_to_others(self, item: Item) -> bool:
        """Whether another operation decides on the item now, or the removal of its whole role."""
        if item["kind"] in (FILE, EDIT, LOGIN) and self._is_of_removed_role(item):
            is_in_record = item["label"] in getattr(self.before.roles.get(item["group"]), "paths", ())
            return is_in_record or self._places.has_backup(item["place"]) or not item_states.can_grant(item)
        if item["kind"] == MEMBER:
            return any(item["text"] in items.list_groups(given) for given in self._list_operations_on(item["place"]))
        if item["kind"] == INSTANCE:
            is_named_with_role = self._is_of_removed_role(item) and not item["is_own"]
            return is_named_with_role or item["place"] in self.declarations.managed_units | self.declarations.services
        if item["kind"] == LOGIN:
            return item["place"] in self.declarations.mentioned
        if item["kind"] == CRON_JOB:  # a job that has only lost its name
            jobs = [each.item for each in self._declared.values() if each.item["place"] == item["place"]]
            return any(job["text"] == item["text"] and not job["name"] for job in jobs)
        at_place = self._places.list_claims(item["place"])
        if item["kind"] == FILE:
            return any(claim.shape not in (Shape.EDITED, Shape.FOLDER) for claim in at_place)
        return any(claim.shape == Shape.FILE or item["text"] in claim.lines for claim in at_place)

    def _is_reshaped(self, item: Item) -> bool:
        """Whether a link is now declared as a file, or a file as a link."""
        if item["kind"] != FILE or not item["proof"]:
            return False
        return not any(early_removal.has_shape(item, claim) for claim in self._places.list_claims(item["place"]))

    def _is_of_removed_role(self, item: Item) -> bool:
        return item["group"] not in ("", *self._host.groups)

    def _remove_early(self, going: Mapping[str, Item], surveys: Mapping[str, Survey]) -> None:
        early = early_removal.EarlyRemoval(self._state, self._host)
        own_claims = [claim for claim in self._claims if claim.op_hash in self._state.declared_at]
        in_the_way = defaultdict[tuple[str, str], dict[str, Item]](dict)
        for claim in own_claims:  # an earlier removal may have left the folder
            if claim.shape == Shape.LINK and self._places.of_claim(claim) in self._places.empty_folders:
                in_the_way[claim.op_hash, self._places.of_claim(claim)] = {}
        others = {}
        for key, item in going.items():
            for claim in own_claims:
                place = self._places.of_claim(claim)
                if claim.op_hash in surveys[key]["matches"] or early_removal.is_in_the_way(item, claim, place):
                    in_the_way[claim.op_hash, place][key] = item
                    break
            else:
                others[key] = item
        early.remove_with_changes(others, self._readers, self._list_spared)
        for (op_hash, place), chosen in in_the_way.items():
            early.clear_before(op_hash, place, chosen)

    def _list_steps(self) -> Iterator[RemovalOperation]:
        """Units go before the roles, to free their ports. The last step tries again what an earlier one has left."""
        units = self._with_verdict(STOPS)
        others = self._with_verdict(GOES)
        if units:
            kind = Withdrawal if others else LastWithdrawal
            arguments = partial(self._list_arguments, units, follows_roles=False)
            command = kind(units, "remove", arguments, list_effects(units, stops=True), stops=True)
            yield _step(Phase.REMOVE, units, command)
        if others:
            arguments = partial(self._list_arguments, units | others, follows_roles=True)
            command = LastWithdrawal(others, "remove", arguments, list_effects(others, stops=False))
            yield _step(Phase.TIDY, others, command)

    def _list_arguments(self, chosen: Mapping[str, Item], follows_roles: bool) -> dict[str, Any]:
        """While an operation is left undone, an old item may still stand in for it. Only access ends all the same."""
        must_wait = follows_roles and not self._are_roles_applied()
        keys = [key for key, item in chosen.items() if item_states.can_grant(item) or not must_wait]
        return {"keys": keys, "stopping": list(self._with_verdict(STOPS)), "spared": self._list_spared()}

    def _are_roles_applied(self) -> bool:
        for data in self._operations:
            has_succeeded = data.operation_meta.did_succeed(_raise_if_not_complete=False)
            if not (has_succeeded or data.global_arguments["_ignore_errors"]):
                return False
        return not list_undone(self._host)

    def _list_spared(self) -> Spared:
        """Operations may have added nested ones by now."""
        present = claims.find_claims(self._state, self._host) if self._withdrawn else []
        return claims.list_spared(self._state, self._host, present, self._places.is_folder)

    def _with_verdict(self, *verdicts: str) -> dict[str, Item]:
        return {key: item for key, item in self._withdrawn.items() if self._verdicts[key] in verdicts}

    def _without_removed(self, record: Record) -> Record:
        removed = self._with_verdict(GOES, STOPS, IS_GONE).values()
        places = {item["place"] for item in removed if item["kind"] == FILE}
        units = {place.removeprefix(f"{UNITS}/") for place in places} - self.declarations.services
        needed = self.declarations.everything
        roles = {}
        for group, resources in record.roles.items():
            paths = [
                path for path in resources.paths if path in needed.paths or self._places.of_path(path) not in places
            ]
            other_units = tuple(unit for unit in resources.units if unit not in units)
            roles[group] = replace(resources, paths=tuple(paths), units=other_units)
        return replace(record, roles=roles)

    def _declared_items(self) -> dict[str, Item]:
        return {key: each.item for key, each in self._declared.items()}


def _step(phase: Phase, chosen: Mapping[str, Item], command: Withdrawal) -> RemovalOperation:
    labels = [item["label"] for item in chosen.values()]
    more = f" and {len(labels) - NAMED_ITEMS} more" if len(labels) > NAMED_ITEMS else ""
    return RemovalOperation(phase, f"Remove {', '.join(labels[:NAMED_ITEMS])}{more}", (command,))
