"""Finds the services that restart or reload after a change of a project's file, and their operations."""

from __future__ import annotations

import posixpath
import re
from collections import defaultdict

from pyinfra.api.host import Host

from primetime.converge import pyinfra_patches
from primetime.converge.project_code.state import ProjectState
from primetime.converge.put_back import plain_services
from primetime.converge.put_back.watch import list_readers, list_watches

_HANDLER = re.compile(r"\bsystemctl +(?:try-)?(reload|restart)(?:-or-restart)? +([\w@.-]+?)(?:\.service)?(?![\w@.-])")
_UNIT_FILE = re.compile(r".*/systemd/system/([^/]*[^/@])\.service(?:\.d/.*)?")


class Readers:
    """Knows the handlers of `systemd.service`, and those of `server.shell` that call systemctl."""

    def __init__(self, state: ProjectState, host: Host) -> None:
        self._host = host
        self._by_shell = defaultdict[str, dict[str, str]](dict)  # the hash of a cause → service → action
        self._concerned = defaultdict[str, set[str]](set)  # the hash of an operation → services
        for service, watch in list_watches(host).items():
            for op_hash in watch.trials:
                self._concerned[op_hash].add(service)
        for op_hash in filter(state.ops[host].__contains__, state.project_order):
            function, arguments = pyinfra_patches.call_of(state.ops[host][op_hash])
            for action, service in _HANDLER.findall(str(arguments.get("commands")) if function == "shell" else ""):
                self._concerned[op_hash].add(service)
                for cause in plain_services.list_causes(host, op_hash):
                    self._by_shell[cause][service] = action

    def of_file(self, op_hash: str, path: str) -> dict[str, str]:
        """Service → `restart` or `reload`, for a file of this operation. A unit's own service is one of them."""
        readers = {**self._by_shell[op_hash], **list_readers(self._host, path)}
        if unit := _UNIT_FILE.fullmatch(posixpath.normpath(path)):
            readers[unit[1]] = "restart"
        self._concerned[op_hash].update(readers)
        return readers

    def concerned_by(self, op_hash: str) -> set[str]:
        """The services that an operation starts or reloads, and those for whose files `of_file` has been asked."""
        return self._concerned[op_hash]
