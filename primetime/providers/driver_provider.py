"""The shared parts of providers whose fixed hosts are the nodes of a libcloud driver."""

from __future__ import annotations

from abc import abstractmethod
from collections.abc import Callable
from contextlib import AbstractContextManager
from typing import TYPE_CHECKING

from primetime.core.guards.refusals import OtherCluster
from primetime.core.messages.progress import Progress
from primetime.core.paths import HOME_VARIABLE, PROJECT_VARIABLE, home
from primetime.inventory.availability import mark_silent_hosts
from primetime.inventory.host_releases import observed
from primetime.inventory.live import live
from primetime.inventory.locator import locator_of
from primetime.inventory.model import Inventory, NoHostUp
from primetime.inventory.providers import driver_for, provider_of, remembered
from primetime.providers.base import Deleted, Obstacles, Provider, Status
from primetime.providers.local import expiry, hosts, ownership

if TYPE_CHECKING:
    from primetime.drivers.base import MachineDriver
    from primetime.providers.doctor import Finding


class DriverProvider(Provider):
    def status(self, on_located: Callable[[Inventory], None]) -> Status:
        topology = self.topology
        states = hosts.existing_states(topology)
        running_command = driver_for(topology).ex_at_work()
        lines = [f"{running_command} is running on {topology.name}, so this may change"] if running_command else []
        if undeclared := hosts.list_undeclared(topology, states):
            lines.append(f"warning: {self._describe_undeclared(undeclared)}")
        stopped = [node.name for node in topology.nodes if states.get(node.name) != "running"]
        if stopped:
            others = live(topology) if len(stopped) < len(topology.nodes) else None
            if others:
                on_located(others)
                others = mark_silent_hosts(others, topology.nodes)
            lines += [f"{node.name}: {self._describe_state(states.get(node.name))}" for node in topology.nodes]
            lines.append(f"not running: {', '.join(stopped)}: {locator_of(topology).advice_for_stopped(stopped)}")
            left_out = tuple(others.down if others else ())
            return Status(
                inventory=others,
                is_complete=False,
                left_out=left_out,
                lines=lines,
                details={"nodes": [], "down": stopped},
            )
        inventory = live(topology)
        on_located(inventory)
        silent = list(mark_silent_hosts(inventory, topology.nodes).down)
        details = {"expires": expiry.expires_at(topology.name), "down": silent}
        return Status(inventory=inventory, is_complete=not silent, lines=lines, details=details)

    def lock(self, command: str) -> AbstractContextManager[None]:
        return driver_for(self.topology).ex_lock(command)

    def releases(self) -> dict[str, str]:
        try:
            inventory = observed(locator_of(self.topology).inventory(here=False))
        except NoHostUp:
            return {}
        return {name: access.release for name, access in inventory.located.items() if access.release}

    def list_undeclared(self) -> list[str]:
        return hosts.list_undeclared(self.topology, hosts.existing_states(self.topology))

    def _describe_state(self, state: str | None) -> str:
        return state or "not created"

    def _describe_undeclared(self, names: list[str]) -> str:
        return f"not declared, and so not examined: {', '.join(names)}: see {self.topology.command('plan')}"


class ThisMachineProvider(DriverProvider):
    """Its nodes run on this machine."""

    burst_scale = 10
    locating_variables = (PROJECT_VARIABLE, HOME_VARIABLE)

    def owner_conflict(self) -> OtherCluster | None:
        return ownership.conflict(self.topology)

    def require_own_name(self, verb: str, take_over: bool) -> None:
        ownership.require(self.topology, verb, take_over)

    def doctor(self) -> list[Finding]:
        from primetime.providers import doctor  # imported late: every command that locks loads this module

        return doctor.findings(self.topology, self.topology.given, try_mirror=True)

    def list_running(self) -> list[str]:
        """The existing hosts that are not stopped, whether they are declared or not."""
        return [name for name, state in hosts.existing_states(self.topology).items() if state != "stopped"]

    def _describe_deletion(self) -> Deleted:
        """The start of the result of `down`, from before it runs. `confirm_deleted` completes it."""
        outcome = "deleted" if remembered(self.topology.name) else "had no hosts to delete"
        return Deleted(lines=[f"{self.topology.name} {outcome}"])

    def _describe_nothing_left(self, searched: str) -> str:
        """Secrets and records outlive the hosts, because a backup needs its key and its list of forgotten viewers."""
        return f"nothing left behind ({searched}) outside of {home()}, which keeps its secrets, logs and records"

    def check_stop(self) -> None:
        """Raise PrimetimeError if `stop` cannot work. This runs before the lock is taken."""

    @abstractmethod
    def stop(self, progress: Progress) -> None:
        """Stop all hosts, and keep their data."""

    def is_disposable(self) -> bool:
        return not remembered(self.topology.name)

    def fault_driver(self) -> MachineDriver:
        return driver_for(self.topology)

    def obstacles(self) -> Obstacles:
        name = provider_of(self.topology)
        breaks = self.fault_driver().ex_breaks
        return Obstacles(
            faults="" if breaks else f"only with the providers nspawn and vagrant:lxc, not {name}",
            full_disk="" if name == "nspawn" else f"only with the provider nspawn, not {name}",
        )
