"""Counts the real events that wait in a cluster's spools."""

from __future__ import annotations

import shlex
import subprocess

from primetime.core.errors import PrimetimeError
from primetime.core.paths import program_beside
from primetime.inventory.model import Inventory
from primetime.shows.rehearsal import invented

COUNTED_S = 300.0
_COUNT = program_beside(__file__, "count_events.sh")


def run_on(inventory: Inventory, name: str, script: str) -> str:
    """The output of a script on a host, or in the folder of a node that is processes. Raises PrimetimeError."""
    if not (local := inventory.processes(name)):
        return inventory.host(name).run(script, COUNTED_S)
    done = subprocess.run(["sh", "-ec", script], cwd=local.folder, capture_output=True, text=True)
    if done.returncode:
        raise PrimetimeError(f"{name}: {done.stderr.strip()}")
    return done.stdout.strip()


def count_waiting(inventory: Inventory, name: str, spool: str) -> int:
    """The real events in a host's spool and in those that it has adopted. Raises PrimetimeError."""
    shows = "|".join(invented.list_shows(inventory.topology))
    of_show = f'^[{{]"id":"[^"]*","show":"({shows})"'
    return int(run_on(inventory, name, f"set -- {shlex.join([spool, invented.EVENT, of_show])}\n{_COUNT}"))
