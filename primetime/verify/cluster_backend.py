"""testinfra's connection to the hosts of a topology, for all tests that pytest runs."""

from __future__ import annotations

import os
import shlex
import subprocess
import tempfile
from collections.abc import Sequence
from contextlib import suppress
from functools import cache, cached_property
from typing import IO, Any
from urllib.parse import unquote

import pytest
from testinfra.backend.base import BaseBackend, CommandResult

from primetime.core import ssh
from primetime.core.errors import PrimetimeError
from primetime.core.paths import program_beside
from primetime.core.processes import private_script
from primetime.core.project_folder.project_file import default_topology
from primetime.core.waiting import scale_by_load
from primetime.inventory.host_releases import observed
from primetime.inventory.live import live
from primetime.inventory.model import Inventory
from primetime.inventory.records import maintenance, member_record
from primetime.inventory.selection import ALL, Selection
from primetime.topology import Topology, load, name_in, own_names
from primetime.verify.live_node import LiveNode, live_node, observe_network
from primetime.verify.port_matrix import Network

SSH_FAILED = 255
GREP_FAILED = 2
KILL_TIMEOUT_S = 3
_LOGINS = ("ssh", "safe-ssh", "paramiko", "ansible")  # testinfra's backends whose hosts can be ours
_PID_MARKER = "primetime-pid:"
_KILL_TREE = program_beside(__file__, "kill_tree.sh")


class Cluster:
    """The hosts of a topology, read at first use unless `verify` supplies them. `check` has no topology."""

    def __init__(self, topology: Topology | None, nodes: Sequence[LiveNode] = (), network: Network | None = None):
        self.topology = topology
        self._nodes = {node.name: node for node in nodes}
        self._network = network
        self._local = {node.name for node in nodes if not node.ssh_config}  # a host that checks itself

    @cached_property
    def _inventory(self) -> Inventory:
        assert self.topology
        return member_record.with_order(live(self.topology))

    @cached_property
    def _in_maintenance(self) -> frozenset[str]:
        return frozenset(maintenance.windows(self._inventory.topology))

    def select(self, word: str) -> list[str]:
        if word in self._nodes or not self.topology:
            return [word]
        return Selection((word,)).names(self._inventory.topology)

    def node(self, name: str) -> LiveNode:
        if name not in self._nodes:
            [spec] = [spec for spec in self._inventory.topology.nodes if spec.name == name]
            self._nodes[name] = live_node(observed(self._inventory, [name]), spec, self._in_maintenance)
        return self._nodes[name]

    def network(self) -> Network:
        if not self._network:
            names = [spec.name for spec in self._inventory.topology.nodes if spec.name not in self._inventory.down]
            self._network = observe_network(self._inventory, list(map(self.node, names)), names)
        return self._network

    def command(self, name: str, line: str) -> list[str]:
        """The arguments that run a command line on a host."""
        if not self.topology:
            pytest.skip("this needs a host", allow_module_level=True)
        if name in self._local:
            return ["sh", "-c", line]
        if name not in self._nodes:
            self._inventory.topology.require_nodes([name])
        config = (self._nodes.get(name) or self._inventory.located[name]).ssh_config
        return ssh.command(config, name, line, ssh.login_limit())


CLUSTERS: dict[str, Cluster] = {}  # by the word after @


def _cluster(topology: str) -> Cluster:
    if topology not in CLUSTERS:
        is_offline = "" in CLUSTERS and not CLUSTERS[""].topology
        CLUSTERS[topology] = Cluster(None if is_offline else load(topology or default_topology()))
    return CLUSTERS[topology]


class _Result(CommandResult):  # type: ignore[misc]
    def __str__(self) -> str:
        """It ends testinfra's message "Unexpected exit code 2 for ...", which operators read."""
        command: str = self.command.decode(errors="replace")
        reason = (self.stderr_bytes or self.stdout_bytes).decode(errors="replace").strip()
        if not reason and self.rc == GREP_FAILED and command.startswith("grep -qs "):  # as in File.contains
            reason = "the file does not exist, or cannot be read"
        return f"{command}: {reason}" if reason else command


class ClusterBackend(BaseBackend):  # type: ignore[misc]
    """Runs commands as root on `NODE[@TOPOLOGY]`, by the same way as primetime's commands."""

    NAME = "primetime"

    @classmethod
    def get_hosts(cls, host: str, **kwargs: Any) -> list[str]:
        """The hosts of a name, a pattern, a group or a role."""
        selection, at, topology = unquote(host or "").partition("@")
        try:
            names = _cluster(topology).select(selection or ALL)
        except PrimetimeError as error:
            raise pytest.Collector.CollectError(f"primetime://{unquote(host or '')}: {error}") from None
        return [f"{name}{at}{topology}" for name in names]

    @property
    def node_name(self) -> str:
        return str(self.hostname.partition("@")[0])

    @property
    def cluster(self) -> Cluster:
        return _cluster(self.hostname.partition("@")[2])

    def get_sudo_command(self, command: str, sudo_user: str | None) -> str:
        """Switch the user with runuser, since local hosts may have no sudo."""
        if not sudo_user:
            return command
        return private_script.in_variable(shlex.join(["runuser", "-u", sudo_user, "--"]), command)

    def run(self, command: str, *args: str, **kwargs: Any) -> CommandResult:
        """Run a command in bash, in a session of its own, as testinfra's ssh backend does."""
        line = self.get_command(command, *args)
        script = private_script.piped(line)
        start = f"echo {_PID_MARKER}$$ >&2; exec bash --norc -c {shlex.quote(script.line)}"
        argv = self.cluster.command(self.node_name, start)
        with tempfile.TemporaryFile() as file:  # unlike a pipe, it can be read after an interruption
            process = subprocess.Popen(argv, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=file)
            try:
                output = process.communicate(os.fsencode(script.text))[0]
            except BaseException:  # a timeout or Ctrl-C; sshd would let the command run on
                self._kill(_pid_and_errors(file)[0])
                with process:
                    process.kill()
                raise
            pid, errors = _pid_and_errors(file)
        if process.returncode == SSH_FAILED or not pid:  # otherwise a test for a missing file or service would pass
            raise PrimetimeError(f"{self.node_name}: ssh failed: {errors.decode(errors='replace').strip()}")
        return _Result(self, process.returncode, line.encode(), output, errors)

    def _kill(self, pid: int) -> None:
        if pid:
            command = self.cluster.command(self.node_name, shlex.join(["sh", "-c", _KILL_TREE, "sh", str(pid)]))
            with suppress(subprocess.TimeoutExpired):
                subprocess.run(command, input=b"", capture_output=True, timeout=scale_by_load(KILL_TIMEOUT_S))


def same_host(backend: BaseBackend) -> ClusterBackend | None:
    """Our backend for the host of any backend, such as that of `ssh://cache-1`. None if it is no host of primetime."""
    if isinstance(backend, ClusterBackend):
        return backend
    return named(str(backend.hostname)) if backend.NAME in _LOGINS else None


@cache
def named(hostname: str) -> ClusterBackend | None:
    """The host with a name of `export ssh-config`: `NODE.TOPOLOGY`, or `NODE` of the default topology."""
    node, _, cluster = hostname.partition(".")
    with suppress(PrimetimeError):
        files = {name_in(file): file for file in own_names()} if cluster else {"": ""}
        topology = _cluster(files[cluster]).topology if cluster in files else None
        if topology and any(spec.name == node for spec in topology.nodes):
            return ClusterBackend(f"{node}@{files[cluster]}" if cluster else node)
    return None


def _pid_and_errors(file: IO[bytes]) -> tuple[int, bytes]:
    """A command's process id and standard error. If it never began, 0 and the errors of the login."""
    file.seek(0)
    of_login, has_begun, rest = file.read().partition(_PID_MARKER.encode())
    pid, _, errors = rest.partition(b"\n")
    return (int(pid), errors) if has_begun else (0, of_login)
