"""Lists and removes the packages of a server. Sent there with `on_server`."""

from __future__ import annotations

import os
import re
from contextlib import suppress
from pathlib import Path

from primetime.core import deletion
from primetime.drivers.ssh import commands

APT = ("apt-get", "-qq", "-y", "-oDPkg::Lock::Timeout=600")


def list_packages(with_removed: bool = False) -> dict[str, str]:
    """Name → the virtual packages that it provides. Removed packages still have configuration files."""
    columns = "${db:Status-Status} ${Package} ${Provides}\n"
    lines = commands.run("dpkg-query", "--show", f"--showformat={columns}").splitlines()
    absent = ("not-installed",) if with_removed else ("not-installed", "config-files")
    rows = [line.split(" ", 2) for line in lines]
    return {name: provides for status, name, provides in rows if status not in absent}


def time_services(packages: dict[str, str]) -> list[str]:
    return [name for name, provides in packages.items() if "time-daemon" in provides]


def brought_by(packages: list[str], new: set[str]) -> set[str]:
    """Those of `new` that these packages need or recommend, but not by way of a package of the owner.

    An upgrade of the distribution gives the owner's packages new parts, such as systemd-cryptsetup.
    """
    weak = [f"--no-{kind}" for kind in ("suggests", "conflicts", "breaks", "replaces", "enhances")]
    reached, latest = new.intersection(packages), set(packages)
    while latest:
        latest = new.intersection(commands.run("apt-cache", "depends", *weak, *latest).split()) - reached
        reached |= latest
    return reached


def restore_clock(clocks: list[str], added: list[str]) -> None:
    """Replace chrony by the time service that it had replaced. If the mirror fails, chrony keeps running."""
    if clocks and set(time_services(list_packages())) <= set(added):
        commands.try_run(*APT, "update")  # mirrors no longer have the versions of old lists
        commands.run(*APT, "install", *clocks)


def remove_unused(added: list[str]) -> None:
    """Remove those of these packages that no other package needs."""
    lenient = [f"-oAPT::AutoRemove::{kind}Important=false" for kind in ("Recommends", "Suggests")]
    unused = _removed_by("autoremove", *lenient).intersection(added)
    if not _removed_by("remove", *unused) <= unused:  # an unused package of the company's needs some of them
        unused = {name for name in unused if _removed_by("remove", name) <= unused}
    commands.run(*APT, "remove", *unused)
    if any("jre" in name for name in unused):
        with suppress(OSError):  # Java's installation leaves it empty
            Path("/tmp/hsperfdata_root").rmdir()


def purge(added: set[str], spared: set[str], state: Path) -> None:
    """Purge the removed packages among `added`, unless they have files from before the folder `state` was created.

    The scripts of a purged package delete its data folders, also those that the company had filled before.
    """
    removed = added.intersection(list_packages(with_removed=True)).difference(list_packages())
    purgeable = [name for name in removed - spared if not _has_older_files(name, removed, state)]
    if purgeable:
        commands.run("dpkg", "--purge", *purgeable)


def _has_older_files(package: str, leaving: set[str], state: Path) -> bool:
    """Whether the purge of a removed package may enter a mount, or delete something that may predate the claim."""
    deletions = re.findall(r"\brm\s.*", commands.try_run("dpkg-query", "--control-show", package, "postrm"))
    text = "\n".join([commands.try_run("dpkg-query", "--listfiles", package), *deletions])
    paths = sorted(filter(os.path.lexists, re.findall(r"/(?:etc|var/(?:lib|log|spool))(?:/[\w.+@-]+)+", text)))
    claimed, *births = map(float, commands.run("stat", "--format=%.9W", state, *paths).split())
    older = [path for path, birth in zip(paths, births, strict=True) if birth <= claimed or not claimed]
    for mount in deletion.mount_points():
        older += [path for path in paths if mount.is_relative_to(path)]
    # Folders such as /etc/init.d also belong to packages that stay.
    return any(_packages_with(path) <= leaving for path in older)


def _packages_with(path: str) -> set[str]:
    return set(re.findall(r"(?:^|, )([^\s:,]+)", commands.try_run("dpkg-query", "--search", path)))


def _removed_by(*arguments: str) -> set[str]:
    return set(re.findall(r"^Remv ([^\s:]+)", commands.run("apt-get", "--simulate", *arguments), re.MULTILINE))
