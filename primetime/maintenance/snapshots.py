"""Manages the snapshots of HBase's tables, with primetime/agents/standalone/hbase/Snapshots.java on a master's host."""

from __future__ import annotations

import shlex
from collections.abc import Callable
from pathlib import Path

from primetime.core.errors import PrimetimeError, UsageError
from primetime.inventory.model import Inventory
from primetime.maintenance.handover import TOOL

PROGRAM = "/opt/primetime/hbase/Snapshots.java"
TIMEOUT_S = 3600.0
DEFAULT_DAYS = 7  # for snapshots that are taken on request while the daily ones are off


class Snapshots:
    """`run` calls the program with arguments and returns its output. New snapshots are kept for `days`."""

    def __init__(self, run: Callable[..., str], days: int) -> None:
        self._run = run
        self._days = str(days if days > 0 else DEFAULT_DAYS)

    def take(self) -> str:
        """Take a snapshot, and return its name."""
        [[name]] = fields_of(self._run("take", self._days), "taken")
        return name

    def restore(self, name: str) -> str:
        """Return the tables to a snapshot. The result names a snapshot of their previous state, if they existed."""
        output = self._run("restore", name, self._days)
        return "".join(previous for [previous] in fields_of(output, "taken"))

    def delete(self, name: str) -> None:
        self._run("delete", name)


def on_master(inventory: Inventory, program: str = PROGRAM) -> Callable[..., str]:
    """Return a function that runs the program on the first master's host that answers."""
    topology = inventory.topology
    if not topology.in_group("hbase_master"):
        raise UsageError(f"topology {topology.name} has no hbase/master", hint="add it to a group's roles")
    errors = []
    for node in inventory.running("hbase_master"):
        host = inventory.host(node.name)
        try:
            is_installed = host.run(f"test ! -e {program} || echo yes").strip()
        except PrimetimeError as error:
            errors.append(str(error))
            continue
        if not is_installed:
            problem = f"{node.name} has no program for {Path(program).stem.lower()}"
            raise PrimetimeError(problem, hint=f"run {topology.command('converge')}")
        return lambda *args: host.run(f"cd /; {TOOL} hbase-master {program} {shlex.join(args)}", TIMEOUT_S)
    raise PrimetimeError("; ".join(errors), hint=f"check {topology.command('status')}")


def fields_of(output: str, kind: str) -> list[list[str]]:
    """Return the fields of the program's lines of one kind. Its output also has HBase's warnings."""
    return [line.split()[1:] for line in output.splitlines() if line.startswith(f"{kind} ")]
