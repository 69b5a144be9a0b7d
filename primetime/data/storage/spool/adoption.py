"""Adoption of orphaned spool volumes by a running instance in the same availability zone.

AWS attaches a volume to only one instance, so the attachment acts as a lease: if two guards race, one is refused, and
the volume is free again when its holder dies. The holder derives its next action from the volume's tags, the requests
to this host (one file per volume under `wanted`) and their results (a file of the same name under `results`). Every
action is idempotent, so a guard may die between any two calls.

Every unattached volume without a shipped or kept tag is inspected, even if its instance drained: only reading the
volume proves that it is empty.
"""

from __future__ import annotations

import hashlib
import logging
import time
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field
from enum import Enum
from pathlib import Path
from typing import Protocol

from primetime.core.errors import PrimetimeError
from primetime.drivers.aws.ebs_volumes import Volume, Volumes
from primetime.drivers.aws.errors import InUse, NotFound
from primetime.drivers.aws.tags import ADOPTED_DEVICES, KEPT, NAME, OWNER, SHIPPED, SPOOL_DEVICE

log = logging.getLogger("guard")

POLL_S = 20.0
ORPHAN_S = 60.0  # time unattached before adoption: a launching instance's volume is also briefly free
MAX_ADOPTED = 2  # adopted volumes per host: its own spool has priority
EMPTY = "shipped"  # the result for a volume with no events left
NO_TRACE = "has no file system and no trace of data"  # in the result for a volume of random bytes
REASON_BYTES = 200  # AWS limits a tag value to 256 characters


class AdoptionAction(Enum):
    """An idempotent step: one API call or one file write. The value is its log message."""

    ATTACH = "attach the spool volume of a terminated instance"
    ASK = "request shipping of its events"
    MARK = "tag the volume as shipped"
    KEEP = "tag the volume as kept: it cannot be shipped"
    DETACH = "detach the volume"
    DELETE = "delete the shipped volume"


@dataclass(frozen=True)
class VolumeState:
    """A snapshot of the spool volumes, as one guard observes them.

    `requested` and `results` are keyed by `request(volume)`.
    """

    instance: str
    zone: str
    volumes: Sequence[Volume]
    free_s: Mapping[str, float]  # volume id → seconds for which it has been observed unattached
    requested: frozenset[str] = frozenset()
    results: Mapping[str, str] = field(default_factory=dict)
    is_terminating: bool = False
    orphan_after_s: float = ORPHAN_S
    detached: frozenset[str] = frozenset()  # ids of the volumes that this guard has detached

    def adopted(self) -> list[Volume]:
        """Return the volumes of other instances that are attached to this one. Its root disk has the same tags."""
        return [
            volume for volume in self.volumes if volume.instance == self.instance and volume.device in ADOPTED_DEVICES
        ]

    def own(self) -> list[Volume]:
        """Return the volume that holds this instance's own spool."""
        return [volume for volume in self.volumes if (volume.instance, volume.device) == (self.instance, SPOOL_DEVICE)]


def request(volume: Volume) -> str:
    """Return the request name for this attachment of a volume. Results of earlier attachments never match it."""
    return f"{volume.id}.{volume.attached_at}"


def decide(state: VolumeState) -> list[tuple[AdoptionAction, Volume]]:
    """Return the next actions, in order."""
    actions = [action for volume in state.adopted() for action in _next_actions(state, volume)]
    unattached = [volume for volume in state.volumes if volume.state == "available"]
    actions += [(AdoptionAction.DELETE, volume) for volume in unattached if _may_delete(state, volume)]
    orphans = [volume for volume in unattached if _is_orphan(state, volume)]
    if orphans and not state.is_terminating and len(state.adopted()) < MAX_ADOPTED:
        chosen = min(orphans, key=lambda volume: _sort_key(state, volume))
        actions.append((AdoptionAction.ATTACH, chosen))
    return actions


def _may_delete(state: VolumeState, volume: Volume) -> bool:
    """Return whether this guard may delete an unattached volume."""
    if SHIPPED not in volume.tags:
        return False
    # Dozens of guards leave together after a show, so each deletes only what it has detached.
    return not state.is_terminating or volume.id in state.detached


def _is_orphan(state: VolumeState, volume: Volume) -> bool:
    """Return whether an unattached volume in this zone has waited long enough for its inspection."""
    is_inspected = SHIPPED in volume.tags or KEPT in volume.tags
    return volume.zone == state.zone and not is_inspected and state.free_s[volume.id] >= state.orphan_after_s


def _next_actions(state: VolumeState, volume: Volume) -> list[tuple[AdoptionAction, Volume]]:
    """Return the next actions for a volume that is attached to this instance."""
    if volume.attachment != "attached":
        return []  # still attaching or detaching
    result = state.results.get(request(volume))
    if result is None:
        return [] if request(volume) in state.requested else [(AdoptionAction.ASK, volume)]
    actions = []
    is_empty = result == EMPTY or (NO_TRACE in result and volume.is_new)
    if is_empty and SHIPPED not in volume.tags:
        actions.append((AdoptionAction.MARK, volume))
    if not is_empty and KEPT not in volume.tags:
        actions.append((AdoptionAction.KEEP, volume))
    actions.append((AdoptionAction.DETACH, volume))
    return actions


def _sort_key(state: VolumeState, volume: Volume) -> bytes:
    """Return a sort key that differs between guards, so that they do not all race for the same volume."""
    return hashlib.sha256(f"{volume.id} {state.instance}".encode()).digest()


class AdoptionChannel(Protocol):
    """Requests to ship a volume, and their results. `agents/standalone/guard/adopt_spool.py` handles them."""

    def pending(self) -> frozenset[str]: ...

    def answered(self) -> dict[str, str]: ...

    def request(self, name: str) -> None: ...


@dataclass(frozen=True)
class Folders:
    """An adoption channel made of two directories on this host."""

    wanted: Path
    results: Path

    def pending(self) -> frozenset[str]:
        return frozenset(path.name for path in self.wanted.iterdir()) if self.wanted.is_dir() else frozenset()

    def answered(self) -> dict[str, str]:
        if not self.results.is_dir():
            return {}
        return {path.name: path.read_text().strip() for path in self.results.iterdir() if "." in path.name[1:]}

    def request(self, name: str) -> None:
        self.wanted.mkdir(exist_ok=True)
        (self.wanted / name).touch()


class Adoption:
    """Attaches orphaned volumes to this instance, has them shipped, and releases them."""

    def __init__(
        self,
        instance: str,
        zone: str,
        tags: Mapping[str, str],
        volumes: Callable[[], Volumes],
        channel: AdoptionChannel,
        clock: Callable[[], float] = time.monotonic,
        orphan_after_s: float = ORPHAN_S,
        poll_interval_s: float = POLL_S,
    ) -> None:
        """`tags` are those of the instance's group. Its volumes carry the same owner and name tags."""
        self._orphan_after_s = orphan_after_s
        self._poll_interval_s = poll_interval_s
        self._instance = instance
        self._zone = zone
        self._channel = channel
        self._clock = clock
        self._tags = {OWNER: tags[OWNER], NAME: tags[NAME]}
        self._volumes = volumes
        self._free_since: dict[str, float] = {}
        self._polled_s = float("-inf")
        self._adopted: list[Volume] = []
        self._detached: frozenset[str] = frozenset()
        self._is_own_unmarked = False  # true once this instance's own volume is known to have no shipped tag

    def is_busy(self) -> bool:
        """Return whether an adopted volume is still waiting for its result."""
        answered = self._channel.answered()
        return any(request(volume) not in answered for volume in self._adopted)

    def step(self, going: bool) -> list[AdoptionAction]:
        """Poll the volumes if a poll is due, and return the actions that were carried out.

        `going` means that the instance is terminating.
        Raises PrimetimeError if an action failed for a volume, after all other volumes have been handled.
        """
        if self._clock() < self._polled_s + self._poll_interval_s:
            return []
        self._polled_s = self._clock()
        state = self._observe(going)
        if not going and not self._is_own_unmarked:
            self._unmark_own(state)
        self._adopted = state.adopted()
        done = []
        errors: dict[str, str] = {}  # by volume id
        for action, volume in decide(state):
            if volume.id in errors:
                continue  # later actions for this volume depend on the failed one
            try:
                if self._apply(action, volume, state):
                    log.info("%s: %s", volume.id, action.value)
                    done.append(action)
            except (PrimetimeError, OSError) as error:
                errors[volume.id] = f"{volume.id}: {action.value}: {error}"
        if errors:
            raise PrimetimeError("; ".join(errors.values()))
        return done

    def mark_own(self) -> None:
        """Tag this instance's own volume as shipped, so that no guard needs to inspect it."""
        for volume in self._observe(is_terminating=True).own():
            self._volumes().ex_mark_volume(volume.id, {SHIPPED: self._now()})

    def _unmark_own(self, state: VolumeState) -> None:
        """Remove the shipped tag: the spool of an instance that accepts events must be inspected if it dies."""
        for volume in state.own():
            if SHIPPED in volume.tags:
                self._volumes().ex_unmark_volume(volume.id, [SHIPPED])
        self._is_own_unmarked = True

    def _observe(self, is_terminating: bool) -> VolumeState:
        volumes = self._volumes().list_volumes(self._tags)  # of all zones, since one may have no guard
        free = [volume.id for volume in volumes if volume.state == "available"]
        self._free_since = {volume_id: self._free_since.get(volume_id, self._clock()) for volume_id in free}
        free_s = {volume_id: self._clock() - since for volume_id, since in self._free_since.items()}
        return VolumeState(
            instance=self._instance,
            zone=self._zone,
            volumes=volumes,
            free_s=free_s,
            requested=self._channel.pending(),
            results=self._channel.answered(),
            is_terminating=is_terminating,
            orphan_after_s=self._orphan_after_s,
            detached=self._detached,
        )

    def _apply(self, action: AdoptionAction, volume: Volume, state: VolumeState) -> bool:
        """Carry out an action. Return False if another guard was faster."""
        volumes = self._volumes()
        try:
            if action is AdoptionAction.ATTACH:
                in_use = {adopted.device for adopted in state.adopted()}
                device = next(name for name in ADOPTED_DEVICES if name not in in_use)
                volumes.attach_volume(volume.id, self._instance, device)
                self._polled_s = float("-inf")  # poll again at once, to request the shipping
            elif action is AdoptionAction.ASK:
                self._channel.request(request(volume))
            elif action is AdoptionAction.MARK:
                volumes.ex_mark_volume(volume.id, {SHIPPED: self._now()})
            elif action is AdoptionAction.KEEP:
                reason = state.results[request(volume)].encode()[:REASON_BYTES].decode(errors="ignore")
                volumes.ex_mark_volume(volume.id, {KEPT: reason})
            elif action is AdoptionAction.DETACH:
                volumes.detach_volume(volume.id, self._instance)
                self._detached |= {volume.id}
            else:
                volumes.destroy_volume(volume.id)
        except (InUse, NotFound):
            return False
        return True

    def _now(self) -> str:
        return time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime())
