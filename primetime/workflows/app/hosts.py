"""The hosts of an app, and the commands that app-slots and app-process run there over SSH."""

from __future__ import annotations

import json
import re
import shlex
import subprocess
from collections.abc import Callable, Iterable, Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any, TypeVar

from primetime.core import ssh
from primetime.core.errors import PrimetimeError
from primetime.core.messages.masking import masked
from primetime.core.parallel import in_parallel
from primetime.core.processes.subprocesses import dies_with_parent
from primetime.inventory.availability import mark_silent_hosts
from primetime.inventory.host_releases import observed
from primetime.inventory.model import HostsDown, Inventory
from primetime.inventory.records import maintenance
from primetime.rolespec.group_data import overrides
from primetime.rolespec.settings import value
from primetime.topology import NodeSpec, Topology, app, host_groups
from primetime.topology.secrets.quoting import HostMask

T = TypeVar("T")
State = dict[str, Any]
MAX_PARALLEL = 8
_NOT_FOUND = 127  # a shell's exit code
_EXIT_MARK = "--primetime-exit--"
_REPORTED = re.compile(rf"(.*){_EXIT_MARK}(\d+).*", re.DOTALL)


class ToolFailed(PrimetimeError):
    """app-slots, or the command that it has run, has ended with an error."""

    def __init__(self, node: str, said: str, code: int) -> None:
        super().__init__(f"{node}: {said or f'exit code {code}'}")
        self.said = said
        self.remote_code = code


@dataclass(frozen=True)
class Process:
    """A process of the app on one host: `web` on web-1."""

    node: str
    name: str
    ssh_config: str
    debian: str = ""  # the release that its host runs
    is_plain: bool = False  # it has no port, and so no slots
    mask: Callable[[str], str] = field(default=masked, compare=False)  # for its host's output

    @property
    def tool(self) -> str:
        return f"/opt/primetime/bin/app-{'process' if self.is_plain else 'slots'}"

    def command(self, *words: str, restores: bool = False) -> list[str]:
        """Command line that runs app-slots on the host. It exits with 1 if that fails, so a 255 is always ssh's."""
        variables = ["env", "RESTORE=1"] if restores else []  # a host that awaits its converge would refuse an option
        line = shlex.join([*variables, self.tool, self.name, *words])
        reporting = f"""{line} || {{ printf '\\n{_EXIT_MARK}%s' "$?" >&2; exit 1; }}"""
        return ssh.command(self.ssh_config, self.node, reporting, connect_s=ssh.login_limit())

    def run_slots(
        self, *words: str, say: Callable[[str], None] | None = None, tar: Path | None = None, restores: bool = False
    ) -> str:
        """Run app-slots, pass its lines to `say`, and return the last one. Raises ToolFailed, or PrimetimeError.

        With `restores`, a release gets the variables that last worked, instead of the declared ones.
        """
        with tar.open("rb") if tar else open("/dev/null", "rb") as given:  # noqa: PTH123
            process = subprocess.Popen(
                dies_with_parent(self.command(*words, restores=restores)),
                stdin=given,
                stdout=subprocess.PIPE,
                stderr=subprocess.PIPE,
                text=True,
                errors="replace",
            )
            assert process.stdout and process.stderr
            with ThreadPoolExecutor(1) as pool:
                errors = pool.submit(process.stderr.read)
                last = ""
                for line in process.stdout:
                    last = line.strip()
                    if say:
                        say(f"{self.node}: {self.mask(last)}")
            code = process.wait()
        if code:
            raise self._error(self.mask(errors.result()), code)
        return last

    def _error(self, errors: str, ssh_code: int) -> PrimetimeError:
        reported = _REPORTED.fullmatch(errors)
        if not reported:
            return PrimetimeError(f"{self.node}: cannot connect: {errors.strip() or f'exit code {ssh_code}'}")
        said, code = reported[1].strip(), int(reported[2])
        if code == _NOT_FOUND and self.tool in said:
            return PrimetimeError(f"{self.node} is not set up for the process {self.name}", hint="converge it first")
        return ToolFailed(self.node, said, code)

    def status(self) -> State:
        """State of the process: version, slot, since, answers, watched_until, previous, trouble, requests, errors."""
        state: State = json.loads(self.run_slots("status"))
        if trouble := state["trouble"]:
            trouble["said"] = self.mask(trouble["said"])
        return state


def processes(inventory: Inventory) -> list[Process]:
    """Every process of the app on the hosts that are not down, in order of declaration."""
    inventory = observed(inventory, [node.name for node in inventory.topology.in_group(app.ROLE)])
    groups = {group for node in inventory.topology.in_group(app.ROLE) for group in node.groups}
    mask = HostMask(inventory.topology, groups)
    running = []
    for node in inventory.topology.nodes:
        if node.name in inventory.down:
            continue
        for name, is_plain in processes_on(inventory.topology, node):
            ssh_config = inventory.located[node.name].ssh_config
            running.append(Process(node.name, name, ssh_config, inventory.release_of(node.name), is_plain, mask))
    return running


def processes_on(topology: Topology, node: NodeSpec) -> Iterator[tuple[str, bool]]:
    """Yield the name of each process that a host runs, and whether it is plain."""
    for group in node.groups:
        if group in (f"{app.ROLE}_web", f"{app.ROLE}_worker"):
            yield group.removeprefix(f"{app.ROLE}_"), False
        elif group == f"{app.ROLE}_process":
            yield (
                value(group, "name", overrides(host_groups.files_of(topology, node), topology.settings_on(node))),
                True,
            )


def answering(inventory: Inventory) -> tuple[list[Process], dict[str, str]]:
    """The processes of the hosts that answer, and why the app's other hosts are down. HostsDown if none answers."""
    nodes = inventory.topology.in_group(app.ROLE)
    inventory = mark_silent_hosts(maintenance.as_down(inventory, nodes), nodes)
    targets = processes(inventory)
    down = inventory.down_among(nodes)
    if down and not targets:
        raise HostsDown(inventory.topology, down, "no host of the app runs")
    return targets, down


def status(targets: Sequence[Process]) -> list[State]:
    """The state of every process: `node`, `process`, and the fields of Process.status."""
    states = map_processes(Process.status, targets)
    return [
        {"node": process.node, "process": process.name, **state} for process, state in zip(targets, states, strict=True)
    ]


def map_processes(do: Callable[[Process], T], targets: Iterable[Process]) -> list[T]:
    """Run `do` for all processes in parallel; returns the results in order, or raises the first error."""
    return in_parallel(do, targets, MAX_PARALLEL)
