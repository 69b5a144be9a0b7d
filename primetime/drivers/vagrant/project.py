"""A topology's vagrant project: its provider, its folder, and the environment in which vagrant runs.

/var/lib/primetime/<topology>/network.json    the addresses (primetime/drivers/nspawn/state.py), for any provider
                              vagrant.json    this record: provider, folders
                              machines.json   the machines, as they were last declared (declaration.py)
                              sizes.json      machines that still have an earlier size (sizes.py)
                              vagrant/        vagrant's own folder (VAGRANT_DOTFILE_PATH)
"""

from __future__ import annotations

import json
import os
from dataclasses import asdict, dataclass
from datetime import datetime
from ipaddress import IPv4Network
from pathlib import Path

from primetime.core.errors import PrimetimeError
from primetime.core.files import read_json, write_json
from primetime.core.paths import REPO, cache
from primetime.drivers.nspawn import commands
from primetime.drivers.nspawn.state import Network, modified_at
from primetime.drivers.vagrant import NETWORK
from primetime.drivers.vagrant.declaration import Declaration

# The machines as JSON. Without it, the Vagrantfile passes the command to primetime.
MACHINES = "PRIMETIME_VAGRANT_MACHINES"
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
    def made(self) -> bool:
        return recorded(self.name) is not None

    def environment(self, wanted: Declaration | None = None, cidr: IPv4Network | None = None) -> dict[str, str]:
        """Vagrant's environment, with the recorded machines by default. `cidr` is for a network that is missing."""
        network = self.network
        declared = self.resolve(wanted, cidr) if wanted else self.declaration()
        facts = {"name": self.name, "network": cidr or self._cidr, "key": network.key, "bridge": network.bridge}
        ours = {
            "VAGRANT_CWD": str(VAGRANTFILE),
            "VAGRANT_DOTFILE_PATH": self.dotfile,
            "VAGRANT_DEFAULT_PROVIDER": self.provider,
            "VAGRANT_CHECKPOINT_DISABLE": "1",
            "PRIMETIME_CACHE": str(cache()),
            MACHINES: json.dumps(asdict(declared) | facts, default=str),
        }
        inherited = {key: value for key, value in commands.environment().items() if key != "VAGRANT_VAGRANTFILE"}
        return {**inherited, **ours, **({"VAGRANT_HOME": self.home} if self.home else {})}

    @property
    def _cidr(self) -> IPv4Network:
        return self.network.cidr() or NETWORK

    def declaration(self) -> Declaration:
        """The recorded machines, with their addresses."""
        if data := read_json(self.network.folder / "machines.json"):
            return Declaration.from_json(data)
        if (self.network.folder / "topology.yml").exists():
            raise PrimetimeError(
                f"the machines of {self.name} were last changed by primetime 0.8.0 or older",
                hint="run `up` or `down` with primetime 0.12.0 first",
            )
        return Declaration()

    def resolve(self, wanted: Declaration, cidr: IPv4Network | None = None) -> Declaration:
        """The wanted machines and the other existing ones, with their addresses."""
        known = self.declaration().machines
        return wanted.placed(self.network, cidr or self._cidr, {name: known[name] for name in self.ids()})

    def remember(self, resolved: Declaration) -> None:
        """Write the record and its machines. The network's folder must exist."""
        write_json(self.network.folder / "machines.json", asdict(resolved))
        write_json(_record(self.name), asdict(self))

    def ids(self) -> dict[str, str]:
        """Machine → the provider's id, as recorded by vagrant, including machines that no longer exist."""
        known = self.declaration().machines
        files = sorted(Path(self.dotfile).glob(f"machines/*/{self.provider}/id"))
        ids = {file.parent.parent.name: file.read_text().strip() for file in files}
        return {name: machine_id for name, machine_id in ids.items() if machine_id and name in known}

    def folder_of(self, machine: str) -> Path:
        """Vagrant empties this folder when the machine is destroyed."""
        return Path(self.dotfile) / "machines" / machine / self.provider

    def global_id(self, machine: str) -> str:
        """The id of `vagrant global-status`; empty if there is none."""
        file = self.folder_of(machine) / "index_uuid"
        return file.read_text().strip() if file.exists() else ""

    def created_at(self, machine: str) -> datetime | None:
        """The time at which vagrant has recorded a machine's id."""
        return modified_at(self.folder_of(machine) / "id")

    def addresses(self) -> dict[str, str]:
        """Machine → address."""
        return {name: str(machine.address) for name, machine in self.declaration().machines.items()}

    def box(self, machine: str) -> str:
        """The name of a machine's box; empty if vagrant has not recorded it."""
        return str((read_json(self.folder_of(machine) / "box_meta") or {}).get("name", ""))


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
    dotfile = str(Network(name).folder / "vagrant")
    home = os.environ.get("VAGRANT_HOME") or (str(cache() / "vagrant") if provider == "lxc" else "")
    return dotfile, home


def _record(name: str) -> Path:
    return Network(name).folder / "vagrant.json"
