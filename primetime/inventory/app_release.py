"""The app release of a cluster. `app deploy` records it; a converge installs it on hosts that lack it."""

from __future__ import annotations

import json
from contextlib import suppress
from dataclasses import asdict, dataclass, field, replace
from pathlib import Path
from typing import TYPE_CHECKING

from primetime.core.errors import PrimetimeError
from primetime.drivers.ssh import releases as on_servers
from primetime.inventory.cluster_state import state_of
from primetime.topology import Topology

if TYPE_CHECKING:
    from primetime.artifacts.release import Release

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
    text = state_of(topology).read_releases()
    stored = json.loads(text) if text else {}
    current = Deployed(**stored["current"]) if stored.get("current") else None
    before = tuple(Deployed(**release) for release in stored.get("before", ()))
    return History(current, before, tuple(stored.get("withdrawn", ())), stored.get("is_rolling_back", False))


def record(topology: Topology, stored: History) -> None:
    """Store the history. Except on EC2, also delete the tars of releases that are not in it."""
    versions = {release.version for release in (stored.current, *stored.before) if release}
    state_of(topology).write_releases(json.dumps(asdict(stored)), versions)


def store_release(topology: Topology, release: Release) -> None:
    """Store a release's tar with the cluster's state."""
    state_of(topology).store_release(release)


def share(topology: Topology) -> None:
    """Copy the recorded releases to servers that should have them. One that is lost is left out."""
    assert topology.servers
    stored, tars = history(topology), {}
    for release in filter(None, (stored.current, *stored.before)):
        with suppress(PrimetimeError):
            tars[tar(topology, release)] = release.sha256
    on_servers.store(topology.servers.site, tars)


def tar(topology: Topology, release: Deployed) -> Path:
    """Path of a recorded release's tar."""
    return state_of(topology).release_tar(release.version, release.sha256)


def recorded(topology: Topology) -> dict[str, str]:
    """`version` and `tar` of the release that hosts should run; empty before the first deploy."""
    current = history(topology).current
    return {"version": current.version, "tar": str(tar(topology, current))} if current else {}
