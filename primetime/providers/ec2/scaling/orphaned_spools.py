"""Spools of terminated instances: list them, explain their state, and take one over by hand.

Guards take spools over automatically (primetime.data.storage.spool.adoption). `spool adopt` is for when no guard does.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from dataclasses import dataclass

from primetime.core import program, ssh
from primetime.core.errors import PrimetimeError, UsageError
from primetime.core.paths import page
from primetime.core.waiting import attempts
from primetime.data.storage.spool.adoption import Adoption
from primetime.drivers.aws.ebs_volumes import Volume, Volumes
from primetime.drivers.aws.tags import KEPT, NAME, OWNER, SHIPPED
from primetime.providers.ec2.hosts import live
from primetime.providers.ec2.resources.existing import Aws, is_orphan
from primetime.topology import Topology

WITHIN_S = 1800.0  # enough for a full spool while the store is busy
RETRY_S = 2.0
_LIST_REQUESTS = "ls /run/primetime-guard/wanted 2>/dev/null; true"
_LIST_RESULTS = "cd /run/primetime-adopt 2>/dev/null && grep -Hs '' vol-*.[0-9]*; true"
_REQUEST = "install -d -o collector /run/primetime-guard/wanted && touch /run/primetime-guard/wanted/{}"


def volume_driver(services: Aws) -> Volumes:
    return Volumes(services.ec2.connection)


def list_orphans(services: Aws, topology: str) -> list[Volume]:
    """Spools without an instance, and those that another instance has taken over."""
    return [each for each in volume_driver(services).list_volumes({OWNER: topology}) if is_orphan(each)]


def text_lines(every: Sequence[Volume]) -> list[str]:
    """One line for each spool: its group, and what happens to it."""
    return [f"spool {each.id} of {each.tags.get(NAME)} in {each.zone}: {_describe_orphan(each)}" for each in every]


def _describe_orphan(volume: Volume) -> str:
    if SHIPPED in volume.tags:
        return "all events are stored; a guard deletes the volume"
    adopt, delete = (program.command("spool", verb, volume.id) for verb in ("adopt", "delete"))
    if KEPT in volume.tags:
        return f"{volume.tags[KEPT]}: see {page('repair/ledger.md')}, then {adopt}"
    if volume.instance:
        return f"{volume.instance} has taken it over and stores its events"
    return (
        f"its instance is gone, and it may hold events: a guard in its zone takes it over, or {adopt} does; "
        f"{delete} deletes it with its events, unless the cluster has protect_data"
    )


def find_free(services: Aws, topology: str, name: str) -> Volume:
    """UsageError unless the volume is a spool without an instance."""
    for volume in list_orphans(services, topology):
        if volume.id == name and not volume.instance:
            return volume
    hint = f"list them with {program.command('spool', 'list')}"
    raise UsageError(f"{name} is not a free spool of {topology}", hint=hint)


def delete(services: Aws, topology: str, name: str) -> Volume:
    """Delete a free spool with its events."""
    volume = find_free(services, topology, name)
    volume_driver(services).destroy_volume(name)
    return volume


def delete_shipped(services: Aws, topology: str, progress: Callable[[str], None]) -> None:
    """Delete the spools that a guard has marked as shipped, when no guard is left to do it."""
    for each in list_orphans(services, topology):
        if SHIPPED in each.tags and each.state == "available":
            progress(f"remove spool {each.id}: all its events are stored")
            volume_driver(services).destroy_volume(each.id)


@dataclass(frozen=True)
class RemoteAdopter:
    """Asks another host over SSH to take over a spool. If its guard asks for the same, that is one request."""

    node: str
    ssh_config: str

    def pending(self) -> frozenset[str]:
        return frozenset(self._run(_LIST_REQUESTS).split())

    def answered(self) -> dict[str, str]:
        lines = [each.partition(":") for each in self._run(_LIST_RESULTS).splitlines()]
        return {name: text for name, _, text in lines}

    def request(self, name: str) -> None:
        self._run(_REQUEST.format(name))

    def _run(self, command: str) -> str:
        result = ssh.Host(self.ssh_config, self.node).attempt(f"set +e; {command}")
        if result.returncode:
            raise PrimetimeError(f"{self.node} cannot take over a spool ({ssh.failure(result)})", hint="converge it")
        return result.stdout.decode()


@dataclass(frozen=True)
class Adopted:
    """How an adoption has ended. A volume whose events are not all stored is kept."""

    sentence: str
    is_stored: bool


def adopt(
    services: Aws, topology: Topology, name: str, progress: Callable[[str], None], within_s: float = WITHIN_S
) -> Adopted:
    """Have a running member in the spool's zone take it over now.

    A spool that was found to be damaged is tried again. UsageError if there is no such spool. PrimetimeError if no
    member of its group runs in its zone, because a volume cannot leave its zone.
    """
    volume = _require_orphan(services, topology, name)
    if KEPT in volume.tags:
        volume_driver(services).ex_unmark_volume(name, [KEPT])
    inventory = live.inventory(topology, services, with_stopped=True)
    machine = next(
        (
            each
            for each in live.machines(services, topology)
            if (each.group, each.zone) == (volume.tags[NAME], volume.zone) and volume.instance in ("", each.id)
        ),
        None,
    )
    if machine is None:
        raise PrimetimeError(
            f"{name} is in {volume.zone}, where no member of group {volume.tags[NAME]} runs",
            hint=f"add members with {topology.command('scale', volume.tags[NAME], 'N')}, then run the command again",
        )
    desk = RemoteAdopter(machine.name, inventory.located[machine.name].ssh_config)
    adoption = Adoption(
        machine.id,
        machine.zone,
        volume.tags,
        lambda: volume_driver(services),
        desk,
        orphan_after_s=0,
        poll_interval_s=0,
    )
    progress(f"{machine.name} takes over {name}")
    return _wait_until_adopted(services, topology, name, adoption, within_s)


def _wait_until_adopted(services: Aws, topology: Topology, name: str, adoption: Adoption, within_s: float) -> Adopted:
    for _ in attempts(within_s, RETRY_S):
        adoption.step(going=False)
        remaining = [volume for volume in list_orphans(services, topology.name) if volume.id == name]
        if not remaining:
            return Adopted(f"{name}: all its events are stored, and the volume is deleted", is_stored=True)
        if KEPT in remaining[0].tags and not remaining[0].instance:
            return Adopted(f"{name}: {remaining[0].tags[KEPT]}", is_stored=False)
    raise PrimetimeError(
        f"{name} still has events after {within_s:.0f} s",
        hint="check that the store runs, and journalctl -u 'primetime-shipper@*' on "
        f"{remaining[0].instance or 'the members of its zone'}; then run the command again",
    )


def _require_orphan(services: Aws, topology: Topology, name: str) -> Volume:
    every = list_orphans(services, topology.name)
    found = next((each for each in every if each.id == name), None)
    if found is None:
        known = ", ".join(each.id for each in every) or "none"
        raise UsageError(f"{name} is not a spool of a terminated instance of {topology.name}. Those are: {known}")
    return found
