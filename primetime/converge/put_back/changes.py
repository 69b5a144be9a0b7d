"""Finds what an operation is about to change, and the reasons against going back that the control machine knows."""

from __future__ import annotations

import json
import posixpath
import shlex
from collections.abc import Iterable
from dataclasses import dataclass

from pyinfra import host
from pyinfra.api import FileUploadCommand, StringCommand
from pyinfra.api.command import PyinfraCommand
from pyinfra.api.host import Host
from pyinfra.api.state import StateOperationHostData

from primetime.converge import pyinfra_patches, this_host
from primetime.converge.put_back.kept_files import is_within_any
from primetime.core.messages.masking import SHORTEST
from primetime.topology.secrets import topology as secrets
from primetime.topology.secrets.value import Value

# The operations that change only files → the argument with their path.
_PATH_ARGUMENTS = dict.fromkeys(("put", "template", "sync", "secret_file", "own", "self_signed"), "dest")
_PATH_ARGUMENTS |= dict.fromkeys(("file", "line", "replace", "block", "directory", "link"), "path")


@dataclass(frozen=True)
class Change:
    """`root` is the file or folder that an operation writes, or the name of one that does something else."""

    root: str
    is_folder: bool = False
    secret: Value | None = None
    is_link: bool = False

    @classmethod
    def of(cls, data: StateOperationHostData, name: str) -> Change:
        function, arguments = pyinfra_patches.call_of(data)
        path = str(arguments.get(_PATH_ARGUMENTS.get(function, ""), ""))
        if not path.startswith("/"):
            return cls(f'"{name}"')
        secret = arguments.get("content") if function == "secret_file" else None
        return cls(posixpath.normpath(path), function == "sync", secret, function == "link")

    def paths_in(self, commands: Iterable[PyinfraCommand]) -> list[str]:
        """The paths in the folder that these commands name. Its other files may be the service's data."""
        named = []
        for command in commands:
            if isinstance(command, FileUploadCommand):
                named.append(str(command.dest))
            elif isinstance(command, StringCommand):
                named += shlex.split(command.get_raw_value())[-1:]
        paths = dict.fromkeys(map(posixpath.normpath, named))
        return [path for path in paths if is_within_any(path, [self.root])]

    def find_risk(self) -> str:
        """The reason not to go back, or an empty string."""
        if not self.root.startswith("/"):
            return f"{self.root} cannot be undone, and may have brought a new version of the program"
        if _has_topology() and this_host.membership().before:
            return f"the store's members are changing: {this_host.membership()}"
        return ""

    def find_shared_secrets(self) -> dict[str, str]:
        """Text in the new file → the secret that it stands for, if other hosts need that secret too."""
        if not (self.secret and _has_topology()):
            return {}
        topology = this_host.declared_topology()
        others = [node for node in topology.nodes if node.name != host.name]
        other_groups = set[str]().union(*(node.groups for node in others))
        shared = set(secrets.readable(topology, other_groups)) & set(secrets.readable(topology, host.groups))
        names = {}
        for value in filter(None, map(secrets.store(topology).get, sorted(shared))):
            for text in (value.text, json.dumps(value.text)[1:-1], value.sha256):
                if len(text) >= SHORTEST and text in self.secret.text:
                    names[text] = value.name
        return names


def list_versions(of: Host) -> list[str]:
    """The folders of the bundles and jars that a host is to have. Each has its version in its name."""
    calls = map(pyinfra_patches.call_of, of.state.ops[of].values())
    return [str(arguments["into"]) for function, arguments in calls if function == "unpack_tar"]


def _has_topology() -> bool:
    return hasattr(host.data, "topology_name")
