"""A topology's vagrant project: its provider, its folder, and the environment in which vagrant runs.

/var/lib/primetime/<topology>/network.json    the addresses (primetime/drivers/nspawn/state.py), for any provider
                              vagrant.json    this record: provider, folders
                              topology.yml    the topology file from which its machines were created
                              sizes.json      machines that still have an earlier size (sizes.py)
                              vagrant/        vagrant's own folder (VAGRANT_DOTFILE_PATH), with
                                  primetime.json    machine → address, written by the Vagrantfile
"""

from __future__ import annotations

import os
from dataclasses import asdict, dataclass
from datetime import datetime
from pathlib import Path

from primetime.core import yaml_text
from primetime.core.files import read_json, write_json, write_text
from primetime.core.paths import REPO, cache
from primetime.core.text_files import read_text
from primetime.drivers.nspawn import commands
from primetime.drivers.nspawn.state import Network, modified_at

# Set when primetime runs vagrant: the Vagrantfile then skips steps that primetime does itself.
DRIVEN = "PRIMETIME_DRIVES_VAGRANT"
# Set while primetime builds boxes with roles: the Vagrantfile then uses only plain boxes.
PLAIN = "PRIMETIME_PLAIN_BOXES"
VAGRANTFILE = REPO / "vagrant"


@dataclass(frozen=True)
class Project:
    """One topology's machines at one of vagrant's providers."""

    name: str
    provider: str  # in vagrant's terms
    dotfile: str  # vagrant's folder for this topology
    home: str  # its folder for boxes and plugins; empty: the user's own

    @property
    def network(self) -> Network:
        return Network(self.name)

    @property
    def topology(self) -> Path:
        return self.network.folder / "topology.yml"

    @property
    def made(self) -> bool:
        return recorded(self.name) is not None

    def environment(self) -> dict[str, str]:
        """Vagrant's environment: ignores the user's own Vagrantfiles and folders, except for plugins."""
        ours = {
            "VAGRANT_CWD": str(VAGRANTFILE),
            "VAGRANT_DOTFILE_PATH": self.dotfile,
            "VAGRANT_CHECKPOINT_DISABLE": "1",
            "VAGRANT_NO_COLOR": "1",
            "PRIMETIME_TOPOLOGY": str(self.topology),
            "PRIMETIME_CACHE": str(cache()),
            DRIVEN: "1",
        }
        theirs = {
            key: value
            for key, value in commands.environment().items()
            if key not in ("VAGRANT_VAGRANTFILE", "VAGRANT_LOG")
        }
        return {**theirs, **ours, **({"VAGRANT_HOME": self.home} if self.home else {})}

    def remember(self, topology_file: str) -> None:
        """Write the record and a copy of the current topology file. The network's folder must exist."""
        write_text(self.topology, read_text(Path(topology_file), "a topology file"))
        write_json(_record(self.name), asdict(self))

    def ids(self) -> dict[str, str]:
        """Machine → the provider's id, as recorded by vagrant, including machines that no longer exist."""
        found = {}
        for path in sorted(Path(self.dotfile).glob(f"machines/*/{self.provider}/id")):
            found[path.parent.parent.name] = path.read_text().strip()
        return found

    def created_at(self, machine: str) -> datetime | None:
        """The time at which vagrant has recorded a machine's id."""
        return modified_at(Path(self.dotfile) / "machines" / machine / self.provider / "id")

    def release(self) -> str:
        """The Debian release that the topology declares."""
        declared = yaml_text.load(read_text(self.topology, "a topology file")) if self.topology.exists() else {}
        return str(declared.get("image", ""))

    def addresses(self) -> dict[str, str]:
        """Machine → address, from the last time vagrant read the Vagrantfile."""
        return {str(name): str(at) for name, at in (read_json(Path(self.dotfile) / "primetime.json") or {}).items()}

    def box(self, machine: str) -> str:
        """The name of a machine's box; empty if vagrant has not recorded it."""
        noted = read_json(Path(self.dotfile) / "machines" / machine / self.provider / "box_meta")
        return str((noted or {}).get("name", ""))


def recorded_or_new(name: str, provider: str) -> Project:
    """The project of a topology: the recorded one, or a new one."""
    return recorded(name) or Project(name, provider, *_folders(name, provider))


def recorded(name: str) -> Project | None:
    """The recorded project of a topology, or None."""
    record = read_json(_record(name))
    return Project(**record) if record else None


def _folders(name: str, provider: str) -> tuple[str, str]:
    """Vagrant's folders: for this topology, and for boxes.

    The user's home has the plugins, so other providers use it. vagrant-lxc is installed by Debian, so boxes of
    containers can go to the cache.
    """
    dotfile = os.environ.get("PRIMETIME_VAGRANT_FOLDER") or str(Network(name).folder / "vagrant")
    home = os.environ.get("VAGRANT_HOME") or (str(cache() / "vagrant") if provider == "lxc" else "")
    return dotfile, home


def _record(name: str) -> Path:
    return Network(name).folder / "vagrant.json"
