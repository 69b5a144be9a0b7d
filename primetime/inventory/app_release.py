"""The app release of a cluster. `app deploy` records it; a converge installs it on hosts that lack it.

Stored with the state of local hosts; on EC2 in the topology's bucket (ec2/app_release.py); with provider ssh on the
servers, with a copy on this machine.
"""

from __future__ import annotations

import json
import os
import shutil
from contextlib import suppress
from dataclasses import asdict, dataclass, field, replace
from pathlib import Path
from typing import TYPE_CHECKING

from primetime.core.errors import PrimetimeError
from primetime.core.files import sync_folder
from primetime.drivers.nspawn.state import Network
from primetime.drivers.ssh import releases as on_servers
from primetime.drivers.ssh.login import folder_of
from primetime.inventory import cluster_record
from primetime.topology import Topology
from primetime.topology.abilities import Ability

if TYPE_CHECKING:
    from primetime.artifacts.release import Release

RECORD = "app"
RETAINED_RELEASES = 3  # releases that are kept for a rollback


@dataclass(frozen=True)
class Deployed:
    """A deployed release. `at`: UTC, ISO 8601."""

    version: str
    sha256: str
    at: str


@dataclass(frozen=True)
class History:
    """`current`: the release that hosts should run. `before`: earlier releases, the latest first.

    `withdrawn`: versions that a rollback has left. `is_rolling_back`: a rollback to `current` has not ended yet.
    """

    current: Deployed | None = None
    before: tuple[Deployed, ...] = field(default=())
    withdrawn: tuple[str, ...] = ()
    is_rolling_back: bool = False

    def then(self, release: Deployed) -> History:
        """The history after another deploy."""
        older = [each for each in (self.current, *self.before) if each and each.version != release.version]
        kept = tuple(older[: RETAINED_RELEASES - 1])
        return History(release, kept, tuple(each.version for each in kept if each.version in self.withdrawn))

    def back_to(self, release: Deployed) -> History:
        """The history during a rollback. The release that is left is withdrawn."""
        left = (self.current.version,) if self.current else ()
        return replace(replace(self, withdrawn=(*self.withdrawn, *left)).then(release), is_rolling_back=True)

    def rollback_target(self, version: str = "") -> Deployed | None:
        """The release whose version begins with `version`. Without one: that of an unfinished rollback, or else the
        latest that was not withdrawn."""
        unfinished = [self.current] if self.current and self.is_rolling_back else []
        earlier = [each for each in self.before if version or each.version not in self.withdrawn]
        return next((each for each in (*unfinished, *earlier) if each.version.startswith(version)), None)


def history(topology: Topology) -> History:
    """The deployed releases that are still available."""
    if topology.can(Ability.KEEP_STATE):
        from primetime.inventory.ec2 import app_release  # imported late: other topologies need nothing of AWS

        text = app_release.read(topology)
    else:
        text = cluster_record.read(topology, RECORD)
    found = json.loads(text) if text else {}
    current = Deployed(**found["current"]) if found.get("current") else None
    before = tuple(Deployed(**each) for each in found.get("before", ()))
    return History(current, before, tuple(found.get("withdrawn", ())), found.get("is_rolling_back", False))


def record(topology: Topology, found: History) -> None:
    """Store the history. Except on EC2, also delete the tars of releases that are not in it."""
    text = json.dumps(asdict(found))
    if topology.can(Ability.KEEP_STATE):
        from primetime.inventory.ec2 import app_release

        app_release.write(topology, text)
        return
    cluster_record.write(topology, RECORD, text)
    kept = {each.version for each in (found.current, *found.before) if each}
    for path in _folder(topology).glob("*.tar"):
        if path.stem not in kept:
            path.unlink()
    if topology.servers:
        on_servers.prune(topology.servers.site, {f"{version}.tar" for version in kept})


def store_release(topology: Topology, release: Release) -> None:
    """Store a release's tar with the cluster's state."""
    if topology.can(Ability.KEEP_STATE):
        from primetime.inventory.ec2 import app_release

        app_release.store_release(topology, release)
        return
    place = _folder(topology) / f"{release.version}.tar"
    place.parent.mkdir(parents=True, exist_ok=True)
    new = place.with_suffix(".new")
    shutil.copyfile(release.tar, new)
    with new.open("rb") as copy:
        os.fsync(copy.fileno())  # before the record names it
    new.rename(place)
    sync_folder(place.parent)
    if topology.servers:
        on_servers.store(topology.servers.site, {place: release.sha256})


def share(topology: Topology) -> None:
    """Copy the recorded releases to servers that should have them. One that is lost is left out."""
    assert topology.servers
    found, tars = history(topology), {}
    for release in filter(None, (found.current, *found.before)):
        with suppress(PrimetimeError):
            tars[tar(topology, release)] = release.sha256
    on_servers.store(topology.servers.site, tars)


def tar(topology: Topology, release: Deployed) -> Path:
    """Path of a recorded release's tar."""
    if topology.can(Ability.KEEP_STATE):
        from primetime.inventory.ec2 import app_release

        return app_release.tar(topology, release.version, release.sha256)
    place = _folder(topology) / f"{release.version}.tar"
    if topology.servers and not place.exists() and not on_servers.fetch(topology.servers.site, place, release.sha256):
        raise PrimetimeError(
            f"release {release.version} is neither on this machine nor on a server that answers",
            hint=f"converge from the machine that has deployed it, or run {topology.command('app', 'deploy')}",
        )
    return place


def recorded(topology: Topology) -> dict[str, str]:
    """`version` and `tar` of the release that hosts should run; empty before the first deploy."""
    current = history(topology).current
    return {"version": current.version, "tar": str(tar(topology, current))} if current else {}


def _folder(topology: Topology) -> Path:
    return (folder_of(topology.name) if topology.servers else Network(topology.name).folder) / "releases"
