"""The downloads that a topology needs. `up --prepare` fetches them, and `doctor` names the missing ones."""

from __future__ import annotations

import os
from collections.abc import Callable, Collection, Iterable, Iterator
from dataclasses import dataclass
from functools import partial

from primetime import artifacts
from primetime.artifacts import debs, jars, uv
from primetime.core import architectures, distributions
from primetime.core.messages.progress import Progress
from primetime.drivers.nspawn import images
from primetime.inventory.providers import provider_of
from primetime.providers import scratch_store
from primetime.providers.doctor import host, prerequisites
from primetime.rolespec import project_packages
from primetime.rolespec.settings import local_host_packages
from primetime.topology import Topology

PYTHON_INDEX, MAVEN, DEBIAN = "the Python index", "Maven's repository", "Debian's mirror"


@dataclass(frozen=True)
class Download:
    """A part of the cache. `source` is where it comes from."""

    title: str
    source: str
    is_cached: Callable[[], bool]
    fetch: Callable[[Progress], object]


def for_programs(groups: Collection[str], release: str, architecture: str) -> Iterator[Download]:
    """The jars and bundles of hosts in these groups, and the Python packages of the project's roles."""
    if project_packages.is_listed():
        is_installed = project_packages.install_folder().exists
        title = f"the packages of {project_packages.FILE}"
        yield Download(title, PYTHON_INDEX, is_installed, lambda _: project_packages.ensure())
    if artifacts.needs_jars(groups):
        yield Download("the jars of the store", MAVEN, jars.packed_folder().is_dir, jars.ensure)
    if "app_python" in groups:
        yield Download("uv, which builds the app", PYTHON_INDEX, uv.path().exists, lambda _: uv.ensure())
    python = distributions.python(release)
    for bundle in artifacts.bundles_of(groups).values():
        is_cached = partial(bundle.has_downloads, python, architecture)
        fetch = partial(bundle.ensure, python=python, architecture=architecture)
        yield Download(f"the programs for Python {python} on {architecture}", PYTHON_INDEX, is_cached, fetch)


def for_local_hosts(topology: Topology) -> Iterator[Download]:
    """The same, with the image and the packages of hosts on this machine."""
    release = topology.image
    hosts = {node.groups for node in topology.nodes}
    title = distributions.title(release)

    def has_packages() -> bool:
        built = images.built(release)
        wanted = (local_host_packages(groups, release) for groups in hosts)
        return bool(built) and all(debs.is_available(debs.DebSet.of(names, built[0].root)) for names in wanted)

    def fetch_packages(progress: Progress) -> None:
        artifacts.ensure_debs(hosts, release, images.ensure(release, progress).root, progress)

    yield Download(f"the image or packages of {title} for {topology.name}", DEBIAN, has_packages, fetch_packages)
    yield from for_programs(topology.all_groups(), release, architectures.local())


def for_this_machine(topology: Topology) -> Iterator[Download]:
    """The downloads of a local topology. A VM of Vagrant gets its packages from the mirror."""
    if provider_of(topology) in ("nspawn", "vagrant:lxc"):
        return for_local_hosts(topology)
    return for_programs(topology.all_groups(), topology.image, architectures.local())


def for_restore_test(topology: Topology) -> Iterator[Download]:
    """The scratch store of `restore --drill`, if the topology has a store and this machine can test it."""
    if needs_restore_test(topology) and not why_no_restore_test():
        yield from for_local_hosts(scratch_store.topology_for(topology))


def needs_restore_test(topology: Topology) -> bool:
    return bool(topology.in_group("hbase_thrift"))


def why_no_restore_test() -> str:
    """Empty if this machine can create local hosts."""
    if os.geteuid() != 0:
        return "it needs root"
    if reason := host.why_no_hosts():
        return reason
    missing = prerequisites.missing_for("nspawn")
    return f"it needs {', '.join(missing)}" if missing else ""


def fetch_all(topology: Topology, downloads: Iterable[Download], progress: Progress) -> list[str]:
    """Fill the cache, also for a restore test. Returns the lines of the result."""
    own = list(downloads)
    for download in (*own, *for_restore_test(topology)):
        download.fetch(progress)
    if any(download.source == DEBIAN for download in own):
        cached = "the image, the programs and the roles' declared packages"
        left_out = "base_extra_packages, and for packages that a role installs without declaring them"
    else:
        cached = "the programs"
        left_out = "all Debian packages"
    lines = [f"{topology.name}: the cache has {cached} for its hosts", f"they still need a mirror for {left_out}"]
    if needs_restore_test(topology) and (reason := why_no_restore_test()):
        lines.append(f"warning: no restore test was prepared, because {reason}")
    return lines
