"""Names this machine's clusters if `-t` was probably forgotten."""

from __future__ import annotations

from collections.abc import Sequence
from contextlib import suppress
from pathlib import Path

from primetime.core import notices, program
from primetime.core.errors import UsageError
from primetime.inventory.providers import remembered
from primetime.machines.local import ownership
from primetime.topology import Topology, path_of
from primetime.topology.abilities import Ability
from primetime.workflows.policy import Effect, Policy

_NEED_NO_CLUSTER = ("demo", "doctor", "validate", "show capacity")
_PASS_WORDS_ON = ("ssh", "exec")


def announce(default: Topology, action: str, policy: Policy, words: Sequence[str]) -> None:
    """If the default topology has no hosts, repeat the command line for each cluster that has some."""
    if action.startswith(_NEED_NO_CLUSTER) or not default.can(Ability.RUN_HERE) or remembered(default.name):
        return
    verb, *rest = words
    if policy.effect is Effect.DESTROYS and "--dry-run" not in rest:  # a guess must not delete anything
        rest.insert(rest.index("--") if "--" in rest else len(rest), "--dry-run")
    elif verb not in _PASS_WORDS_ON:  # the consent was for another cluster
        rest = [word for word in rest if word not in ("--yes", "-y")]
    for name, file in ownership.local_clusters().items():
        found = f"{default.name} has no hosts, but {name} is on this machine"
        if file:
            notices.send(f"{found}: {program.command_line([verb, '-t', _shortest_name(file), *rest])}")
        else:
            notices.send(f"{found}, without its file: {program.command('down', '--dry-run', topology=name)}")


def _shortest_name(file: str) -> str:
    with suppress(UsageError):
        if path_of(Path(file).stem).absolute() == Path(file):
            return Path(file).stem
    return file
