"""Adds the removals to a prepared converge as operations, so that a dry run shows them, and writes the records."""

from __future__ import annotations

from collections.abc import Collection, Generator
from contextlib import suppress
from dataclasses import replace
from functools import partial
from typing import Any

from pyinfra.api import StringCommand, operation
from pyinfra.api.host import Host
from pyinfra.context import ctx_host
from pyinfra.facts.server import Command

from primetime.converge.each_host import on_each
from primetime.converge.origins import Origin, origins_of
from primetime.converge.project_code.state import ProjectState
from primetime.converge.removal import record, refusals, steps
from primetime.converge.removal.deletion_command import preview
from primetime.converge.removal.record import Record
from primetime.converge.removal.steps import HostChange, Phase, RemovalOperation
from primetime.converge.removal.withdrawals import Withdrawals
from primetime.core.errors import PrimetimeError
from primetime.inventory.model import Inventory
from primetime.rolespec.dependencies import label

STEPS_PER_PHASE = 10_000


class Removals:
    """The removals on the active hosts of a prepared state. `refused` has the reasons why the converge must not run.

    With `record_only`, nothing is removed: a host that converges itself may have an older bundle than its roles.
    """

    def __init__(self, state: ProjectState, inventory: Inventory, purge: bool, record_only: bool) -> None:
        self._state = state
        self._stored: dict[Host, str] = {}  # the record that each host has now
        self._operations: dict[str, Phase] = {}
        self._withdrawals: dict[Host, Withdrawals] = {}
        self._is_cut_short = False  # whether the run has ended before the roles began
        active = {host.name: host for host in state.active_hosts}
        nodes = {active[node.name]: node for node in inventory.topology.nodes if node.name in active}

        def read(host: Host) -> tuple[Record, HostChange]:
            node = nodes[host]
            query = partial(self._query_host, node.name)
            output = query(record.READ_COMMAND)
            recorded = record.parse(output, node.name, node.groups, inventory.settings(node))
            self._stored[host] = output.rpartition("\n")[2]
            self._withdrawals[host] = Withdrawals(state, host, recorded, query)
            before = self._withdrawals[host].before
            declared = self._withdrawals[host].declarations
            if record_only:
                during = steps.extended_record(inventory, node, before, declared)
                return before, HostChange(steps.backup_steps(declared, query), during, during)
            change = steps.host_change(inventory, node, before, declared, query, partial(preview, host), purge)
            # a role with an error has not declared all of its items
            return before, change if state.role_errors else self._withdrawals[host].add_to(change)

        results = on_each(nodes, read)
        self._before = {host: before for host, (before, _) in results.items()}
        self._changes = {host: change for host, (_, change) in results.items()}
        records = {nodes[host].name: before for host, before in self._before.items()}
        self.refused = [] if record_only else list(refusals.refusals(inventory, records, self._query_host, purge))
        self._add_operations()

    def new_hosts(self) -> list[str]:
        """The hosts that have never been converged to the end."""
        return [str(host.name) for host in self._before if self._is_new(host)]

    def of_phase(self, phase: Phase) -> set[str]:
        """The operations of a phase."""
        return {op_hash for op_hash, op_phase in self._operations.items() if op_phase == phase}

    def remaining_data(self) -> list[dict[str, str]]:
        """The data of removed roles that stays after this converge. An unfinished removal may still need its data."""
        remaining = []
        for host, change in self._changes.items():
            if self._is_done(host) or not self._state.is_executing:
                remaining += [
                    {"node": str(host.name), "role": label(group), "path": path} for group, path in change.left
                ]
        return remaining

    def lasting_effects(self) -> list[dict[str, str]]:
        """The effects of removed roles that stay, such as a login. The record forgets them with their role."""
        effects = []
        for host, change in self._changes.items():
            effects += [{"node": str(host.name), "role": label(group), "what": what} for group, what in change.stays]
        return effects

    def spared_paths(self) -> list[dict[str, str]]:
        """The paths and units that the removals leave alone."""
        return [
            {"node": str(host.name), "path": path, "reason": reason}
            for host, change in self._changes.items()
            for path, reason in change.kept.items()
        ]

    def open_access(self) -> list[dict[str, Any]]:
        """The withdrawn keys and sudo rules that still work, each with the command on its host that ends it."""
        found = []
        for host in self._changes:
            for what, reason, command in self._withdrawals[host].list_open_access():
                found.append({"node": str(host.name), "what": what, "reason": reason, "command": command})
        return found

    def record_base(self, hosts: Collection[Host]) -> None:
        """Record that `base` is about to be put on these hosts. All other records stay until `record_beginning`."""

        def write(host: Host) -> str:
            return self._write(host, steps.with_base_only(self._before[host], self._during(host)))

        self._is_cut_short = True
        on_each(hosts, write)

    def record_beginning(self) -> None:
        """Record the resources that are about to be put on each host. A failure is left to `record_end`."""

        def write(host: Host) -> None:
            self._write(host, self._during(host))
            with suppress(PrimetimeError):
                self._withdrawals[host].record_beginning()

        self._is_cut_short = False
        on_each(self._changes, write)

    def record_end(self, unfinished: Collection[str] = ()) -> list[dict[str, str]]:
        """Drop the removed resources from the records. Returns a failure for each host that cannot be written to.

        The hosts in `unfinished` have skipped a role.
        """
        if self._is_cut_short:
            return []

        def write(host: Host) -> str:
            is_active = host in self._state.active_hosts
            is_done = is_active and self._is_done(host)
            try:
                self._withdrawals[host].record_end()
            except PrimetimeError as error:
                return error.message if is_active else ""
            if not is_active:
                return ""
            after = replace(self._changes[host].after, is_new=self._is_new(host) and host.name in unfinished)
            return self._write(host, after if is_done else self._during(host))

        errors = on_each(self._changes, write)
        name = "Base | Record the roles"
        return [{"host": str(host.name), "operation": name, "said": error} for host, error in errors.items() if error]

    def _is_new(self, host: Host) -> bool:
        return self._before[host].is_new or not self._before[host].roles

    def _during(self, host: Host) -> Record:
        return replace(self._changes[host].during, is_new=self._is_new(host))

    def _is_done(self, host: Host) -> bool:
        removals = [self._state.ops[host].get(op) for op in host.op_hash_order if op in self._operations]
        return all(removal and removal.operation_meta.is_complete() for removal in removals)

    def _write(self, host: Host, content: Record) -> str:
        """Replace the host's record if it differs. Returns the error, or an empty string."""
        if self._stored[host] == content.text():
            return ""
        with suppress(OSError):
            if content.contents or content.unpacked:
                command = record.WRITE_INPUT_COMMAND
                stdin = content.text()
            else:
                command = record.write_command(content)
                stdin = None
            is_written, output = host.run_shell_command(StringCommand(command), _stdin=stdin)
            if not is_written:
                return "\n".join(output.stderr_lines) or "the command failed"
            self._stored[host] = content.text()
            return ""
        return "the connection was lost"

    def _query_host(self, name: str, command: str) -> str:
        host = self._state.inventory.get_host(name)
        with ctx_host.use(host):
            return str(host.get_fact(Command, command=command) or "")

    def _add_operations(self) -> None:
        """Add each step as an operation, with its own file number, by which pyinfra identifies and orders them."""
        numbers: dict[tuple[Phase, str, str], int] = {}
        for change in self._changes.values():
            for step in change.steps:
                numbers.setdefault(_key(step), step.phase * STEPS_PER_PHASE + len(numbers))
        for host, change in self._changes.items():
            for step in sorted(change.steps, key=lambda step: numbers[_key(step)]):
                self._state.current_op_file_number = numbers[_key(step)]
                with (
                    ctx_host.use(host),
                    origins_of(self._state).giving(host, Origin.of_group(step.group)),
                    host.deploy(name=step.title, kwargs=None, data=None),
                ):
                    _run_step(name=step.name, step=step)
                self._operations[host.op_hash_order[-1]] = step.phase
            host.op_hash_order.sort(key=lambda op: self._operations.get(op, 0))


@operation()
def _run_step(step: RemovalOperation) -> Generator[str | StringCommand]:
    yield from step.commands


def _key(step: RemovalOperation) -> tuple[Phase, str, str]:
    return step.phase, step.title, step.name
