"""Causes the faults and changes of a drill, and reverts them.

Each is recorded before it is caused, so the next drill repairs what a killed one has left.
"""

from collections.abc import Callable, Iterator
from contextlib import contextmanager
from typing import NamedTuple

from primetime.core import waiting
from primetime.core.errors import PrimetimeError
from primetime.core.messages.progress import Progress
from primetime.inventory.clients.answering import using
from primetime.inventory.live import live
from primetime.inventory.model import Inventory
from primetime.inventory.providers import driver_for
from primetime.providers.base import provider_for
from primetime.shows.drills import ssh_faults
from primetime.shows.drills.cluster import RECOVERY_S
from primetime.topology import Topology
from primetime.workflows.control import session_state
from primetime.workflows.control.session_state import StateFile

# Repairs in their order: the later ones need hosts that answer.
_REPAIRS = {
    "start": "started {}",
    "plug": "plugged in {}",
    "empty": "freed the disk of {}",
    "remove": "removed {}",
    "scale": "scaled {}",
}


class GroupSize(NamedTuple):
    """The size to which a group must return. State files of all versions store it as `GROUP to MEMBERS`."""

    group: str
    members: int

    def encode(self) -> str:
        return f"{self.group} to {self.members}"

    @staticmethod
    def decode(stored: str) -> GroupSize:
        group, _, members = stored.split()
        return GroupSize(group, int(members))


class Changes:
    """Faults and changes of one cluster. Methods raise PrimetimeError."""

    def __init__(self, inventory: Inventory, state: StateFile, progress: Progress) -> None:
        # imported late: `check` only reads the steps
        from primetime.workflows.control.cluster_control import ClusterControl
        from primetime.workflows.control.own_commands import OwnCommands

        self.control = ClusterControl(inventory, is_drill=True)
        self._state = state
        self._progress = progress
        self._commands = OwnCommands(self.control.identity)

    def kill(self, host: str) -> None:
        self._state.add(("start", host))
        self._break(self.control.kill, ssh_faults.KILL, host)

    def start(self, host: str) -> None:
        self._break(self.control.start, ssh_faults.START, host)
        self._note_back("start", host)

    def unplug(self, host: str) -> None:
        self._state.add(("plug", host))
        self._break(self.control.unplug, ssh_faults.UNPLUG, host)

    def plug(self, host: str) -> None:
        self._break(self.control.plug, ssh_faults.PLUG, host)
        self._note_back("plug", host)

    def fill(self, host: str) -> None:
        self._state.add(("empty", host))
        self.control.fill(host)

    def empty(self, host: str) -> None:
        self.control.empty(host)
        self._state.remove(("empty", host))

    def crash(self, service: str, host: str) -> None:
        self._run(host, ssh_faults.crash(service))

    def add(self) -> str:
        host = self.control.next_collector_name()
        self._state.add(("remove", host))
        self.control.add(self._progress)
        self._wait_for_collector(host)
        return f"{host} accepts events"

    def remove(self, host: str = "") -> None:
        host = host or self.control.extra
        self.control.remove(host, self._progress)
        self._state.remove(("remove", host))

    def scale(self, group: str, number: int) -> None:
        members = [name for name in self.control.inventory.members if name.startswith(f"{group}-i-")]
        repair = "scale", GroupSize(group, len(members)).encode()
        if members and repair not in self._state.broken:
            self._state.add(repair)
        self._command("scale", group, str(number))

    def converge(self) -> None:
        self._command("converge")

    def deploy(self) -> None:
        self._command("app", "deploy")

    def roll_back(self) -> None:
        self._command("app", "rollback")

    def repair_all(self) -> list[str]:
        """Revert all faults and sizes, and describe each repair. A repair that fails does not stop the others."""
        repairs = {"start": self.start, "plug": self.plug, "empty": self.empty, "remove": self.remove}
        hosts = {node.name for node in self.control.inventory.topology.nodes}
        repaired = []
        problems = []
        for verb, target in sorted(self._state.broken, key=lambda broken: list(_REPAIRS).index(broken[0])):
            self._progress(f"repairing {target}")
            try:
                if verb == "scale":
                    size = GroupSize.decode(target)
                    self._command("scale", size.group, str(size.members))
                elif target in hosts or verb == "remove":  # otherwise the host was replaced or removed
                    repairs[verb](target)
                self._state.remove((verb, target))
                repaired.append(_REPAIRS[verb].format(target))
            except PrimetimeError as error:
                problems.append(f"{target} was not repaired: {error}")
        if problems:
            raise PrimetimeError("; ".join(problems), hint="the next drill tries again")
        return repaired

    def _break(self, by_driver: Callable[[str], None], script: str, host: str) -> None:
        if self.control.cannot_break:
            self._run(host, script)
        else:
            by_driver(host)

    def _note_back(self, repair: str, host: str) -> None:
        """Forget a fault, and wait for the host unless it has another one."""
        self._state.remove((repair, host))
        if not self.control.cannot_break and not {("start", host), ("plug", host)} & set(self._state.broken):
            driver = driver_for(self.control.inventory.topology)
            driver.ex_wait_for_ssh([node for node in driver.list_nodes() if node.name == host])

    def _wait_for_collector(self, host: str) -> None:
        waiting.wait_until(lambda: self.control.accepts(host), RECOVERY_S, lambda: f"{host} accepts no events", 0.2)

    def _run(self, host: str, script: str) -> None:
        self.control.inventory.host(host).run(script)

    def _command(self, *arguments: str) -> None:
        self._commands.run(list(arguments), self.control.inventory.topology.argument, self._progress, codes=(0,))


@contextmanager
def drilling(topology: Topology, progress: Progress, say: Callable[[str], None]) -> Iterator[Changes]:
    """Allow one drill at a time, if all hosts answer. Faults are repaired before and after the block."""
    with session_state.session_lock(topology.name, session_state.DRILL):
        state = StateFile(topology.name, session_state.DRILL)
        try:
            if state.broken:
                _start_killed_hosts(topology, state)
                for repair in Changes(live(topology), state, progress).repair_all():
                    say(f"an earlier drill was not finished: {repair}")
                inventory = live(topology)  # a host that was just repaired may not answer yet
            else:
                inventory = using(live(topology), "base")
            inventory.require("base")
            changes = Changes(inventory, state, progress)
            if other := changes.control.running_command():
                raise PrimetimeError(f"{other} is running on {topology.name}", hint="run the drill when it has ended")
            try:
                yield changes
            except BaseException:
                changes.repair_all()
                raise
        finally:
            if not state.broken:
                state.forget()


def _start_killed_hosts(topology: Topology, state: StateFile) -> None:
    """Without a running host there is no inventory, which the other repairs need."""
    if driver := provider_for(topology).fault_driver():
        for node in driver.list_nodes():
            if ("start", node.name) in state.broken:
                driver.start_node(node)
