"""The record of what was applied, for the guard. The cluster keeps it, because a file may be outdated."""

from __future__ import annotations

import json
import os
from collections.abc import Mapping
from dataclasses import asdict, dataclass, field, replace
from datetime import datetime
from typing import Any

from primetime.core import error_text, notices
from primetime.core.errors import NotAsDeclared, PrimetimeError
from primetime.core.guards.confirmation import ACCEPT, Answer
from primetime.core.records import identity
from primetime.drivers.ssh.revoked_keys import fingerprints
from primetime.inventory.records.accepted_votes import list_accepted
from primetime.inventory.records.checkout import Origin, from_known_keys
from primetime.inventory.records.cluster_state import ClusterState, state_of
from primetime.inventory.records.contents import KEY, SHOW
from primetime.topology import Topology
from primetime.topology.guarded_keys import GUARDED
from primetime.topology.shows import schedule
from primetime.topology.shows.declared_shows import Show

NAME, FORMAT = "guards", 1
_BACKUP_SETTINGS = ("backup_to", "backup_keep", "backup_keep_days")


class DamagedRecord(PrimetimeError):
    """The record is not valid. Applying the topology replaces it."""


@dataclass(frozen=True, kw_only=True)
class GuardRecord:
    """See FORMAT.md. The first three fields never change."""

    id: str
    created_by: str
    is_demo: bool
    shows: tuple[str, ...]
    timed: tuple[Show, ...]
    keep_shows: int
    keep_days: int = 0
    backup: Mapping[str, Any]
    has_operators: bool
    protect_shows: bool
    protect_data: bool
    operators: Mapping[str, str] = field(default_factory=dict)  # fingerprint → name
    revoked: Mapping[str, str] = field(default_factory=dict)  # the same for former keys
    knows_keys: bool = True  # otherwise only the hosts' authorized_keys have the complete lists
    accepted: tuple[str, ...] = ()  # by new members of the collectors' group
    origins: Mapping[str, Origin] = field(default_factory=dict)  # by the names of `values` and of their parts
    text: str = ""  # the guarded keys as YAML
    # Only `update` changes these three. The first two are None up to 0.11.0, which has records of their own.
    checkout: Mapping[str, Any] | None = field(default=None, compare=False)  # the commit, and all other origins
    app_source: str | None = field(default=None, compare=False)  # the origins of the deployed app
    extensions: Mapping[str, datetime] = field(default_factory=dict, compare=False)  # broadcast → its new end

    @classmethod
    def blank(cls, topology: Topology, is_demo: bool = False) -> GuardRecord:
        """Stands in for the missing or damaged record of a cluster that exists, and whose hosts may have keys."""
        return replace(cls.declared_by(replace(topology, operators={}), is_demo=is_demo), knows_keys=False)

    @classmethod
    def declared_by(cls, topology: Topology, earlier: GuardRecord | None = None, is_demo: bool = False) -> GuardRecord:
        """The record after applying a topology. `is_demo` counts only for a cluster's first record."""
        listed, revoked = (earlier.operators, earlier.revoked) if earlier else ({}, {})
        operators = fingerprints(topology.operators) or listed  # a topology without operators revokes no key
        # Guards know the history of the topology's file, and not that of the roles' files.
        written = topology.settings.keys() - topology.file_settings.cluster.keys()
        return cls(
            id=earlier.id if earlier else os.urandom(8).hex(),
            created_by=earlier.created_by if earlier else identity.operator(),
            is_demo=earlier.is_demo if earlier else is_demo,
            shows=tuple(topology.shows),
            timed=tuple(topology.timed),
            keep_shows=topology.keep_shows,
            keep_days=topology.keep_days,
            backup={key: topology.settings[key] for key in _BACKUP_SETTINGS if key in written},
            has_operators=bool(topology.operators),
            protect_shows=topology.protect_shows,
            protect_data=topology.protect_data,
            operators=operators,
            revoked={key: name for key, name in {**revoked, **listed}.items() if key not in operators},
            knows_keys=earlier.knows_keys if earlier else True,
            accepted=list_accepted(topology),
            origins=earlier.origins if earlier else {},
            text=earlier.text if earlier else "",
        )

    @property
    def is_exempt(self) -> bool:
        """Whether `demo` or `validate` has created the cluster, and nothing shows that it has become a real one."""
        return self.is_demo and not self.timed and not self.protect_data

    @property
    def values(self) -> dict[str, object]:
        """All that a file can take back, by name. The value of a revoked key is False."""
        plain = {key: getattr(self, name) for key, name in GUARDED.items() if name}
        values: dict[str, object] = {KEY + key: key in self.operators for key in (*self.revoked, *self.operators)}
        values |= {key: value for key, value in plain.items() if value}
        timed_names = [show.name for show in self.timed]
        for name in (*self.shows, *timed_names):
            values[SHOW + name] = {show for show in self.timed if show.name == name}
        return values

    def differences(self, other: GuardRecord) -> list[str]:
        """The names of the values in which two records differ."""
        own, others = self.values, other.values
        return [name for name in others | own if own.get(name) != others.get(name)]

    def tightened_by(self, topology: Topology) -> GuardRecord:
        """This record with a topology's further shows, protections and new keys. It takes nothing back."""
        new_keys = {key: name for key, name in fingerprints(topology.operators).items() if key not in self.revoked}
        return replace(
            self,
            shows=tuple(dict.fromkeys((*self.shows, *topology.shows))),
            timed=tuple(dict.fromkeys((*self.timed, *topology.timed))),
            keep_shows=self.keep_shows and max(self.keep_shows, topology.keep_shows),
            keep_days=self.keep_days and max(self.keep_days, topology.keep_days),
            has_operators=self.has_operators or bool(topology.operators),
            protect_shows=self.protect_shows or topology.protect_shows,
            protect_data=self.protect_data or topology.protect_data,
            operators={**self.operators, **new_keys},
            accepted=tuple(dict.fromkeys((*self.accepted, *list_accepted(topology)))),
        )

    def imposed_on(self, topology: Topology) -> Topology:
        """The topology with the recorded values instead of its own. It is for guards, and must not be applied."""
        settings = {key: value for key, value in topology.settings.items() if key not in _BACKUP_SETTINGS}
        return replace(
            topology,
            shows=self.shows,
            timed=schedule.extend(self.timed, self.extensions),
            keep_shows=self.keep_shows,
            keep_days=self.keep_days,
            settings={**settings, **self.backup},
            protect_shows=self.protect_shows,
            protect_data=self.protect_data,
        )


def read(topology: Topology, state: ClusterState | None = None) -> GuardRecord | None:
    """The cluster's record; None without a cluster, or before its first record. PrimetimeError if it is unreadable."""
    try:
        text = (state or state_of(topology)).read_if_any(NAME)
    except Exception as error:  # also libcloud's
        kind = NotAsDeclared if isinstance(error, NotAsDeclared) else PrimetimeError
        raise kind(f"the guard record of {topology.name} cannot be read: {error_text.describe(error)}") from error
    try:
        return _decode(json.loads(text), topology.name) if text else None
    except (ValueError, TypeError, KeyError, AttributeError):
        hint = f"replace it with {topology.command('up', '--yes', ACCEPT, Answer.NEW_RECORD)}"
        raise DamagedRecord(f"the guard record of {topology.name} is damaged", hint) from None


def write(state: ClusterState, record: GuardRecord) -> None:
    """Store the record with a cluster that exists. The applied checkout, the app and the extensions stay."""
    stored = _read_unless_damaged(state)
    if stored:
        record = replace(record, checkout=stored.checkout, app_source=stored.app_source, extensions=stored.extensions)
    _store(state, record)


def update(topology: Topology, first: GuardRecord, **values: Any) -> None:
    """Change fields of the stored record, or of `first` if the cluster has none."""
    state = state_of(topology)
    _store(state, replace(_read_unless_damaged(state) or first, **values))


def _read_unless_damaged(state: ClusterState) -> GuardRecord | None:
    try:
        return read(state.topology, state)
    except DamagedRecord:
        return None


def _store(state: ClusterState, record: GuardRecord) -> None:
    data = asdict(record)
    for show in data["timed"]:
        del show["extended"]
    state.write(NAME, json.dumps({"format": FORMAT, **data}, default=datetime.isoformat))


def as_applied(topology: Topology) -> Topology:
    """The topology with the recorded values, if there are any. PrimetimeError if the record is unreadable."""
    record = read(topology)
    return record.imposed_on(topology) if record else topology


def strictest(topology: Topology) -> Topology:
    """The topology with the shows and protections of both file and record. An unreadable record is only a warning."""
    try:
        record = read(topology)
    except PrimetimeError as error:
        notices.send(f"warning: {error}")
        return topology
    return record.tightened_by(topology).imposed_on(topology) if record else topology


def _decode(data: dict[str, Any], name: str) -> GuardRecord:
    if data["format"] > FORMAT:
        raise PrimetimeError(f"a newer primetime wrote the guard record of {name}", hint="update primetime")
    timed = (
        from_known_keys(
            Show,
            show
            | {"start": datetime.fromisoformat(show["start"])}
            | {key: tuple(show.get(key, ())) for key in ("skip", "weekdays")},
        )
        for show in data["timed"]
    )
    origins = {value: from_known_keys(Origin, origin) for value, origin in data.get("origins", {}).items()}
    if "checkout" not in data and not data["protect_shows"]:  # up to 0.11.0, that was the default and no decision
        data = data | {"protect_shows": True}
        origins.pop("protect_shows", None)
    decoded = {"shows": tuple(data["shows"]), "timed": tuple(timed), "origins": origins}
    decoded["accepted"] = tuple(data.get("accepted", ()))
    decoded["extensions"] = {show: datetime.fromisoformat(end) for show, end in data.get("extensions", {}).items()}
    return from_known_keys(GuardRecord, {"knows_keys": not data["has_operators"]} | data | decoded)
