"""Names this machine's clusters if `-t` was probably forgotten."""

from collections.abc import Sequence
from contextlib import suppress
from itertools import pairwise
from pathlib import Path

from primetime.cli import habits
from primetime.core import notices, program
from primetime.core.errors import UsageError
from primetime.core.guards.confirmation import ACCEPT
from primetime.core.paths import REPO, project
from primetime.inventory.providers import remembered
from primetime.providers.local import ownership
from primetime.topology import Topology, path_of
from primetime.topology.abilities import Ability
from primetime.workflows.guards.policy import Effect, Policy

_NEED_NO_CLUSTER = ("demo", "doctor", "validate", "show capacity")
# A project has chosen its default, so these are the usual commands before its first hosts.
_COME_BEFORE_HOSTS = ("plan", "up", "secret", "export settings", "show calendar")


def announce(default: Topology, action: str, policy: Policy, words: Sequence[str], has_consent: bool) -> None:
    """If the default topology has no hosts, repeat the command line for each cluster that has some.

    A project names only its own clusters. `has_consent`: the command has taken `--yes`.
    """
    is_in_project = project() != REPO
    if action.startswith(_NEED_NO_CLUSTER) or (is_in_project and action.startswith(_COME_BEFORE_HOSTS)):
        return
    if not default.can(Ability.RUN_HERE) or remembered(default.name):
        return
    verb, *rest = _harmless(words, policy, has_consent)
    for name, file in ownership.local_clusters().items():
        if is_in_project and not (file and Path(file).resolve().is_relative_to(project().resolve())):
            continue
        found = f"{default.name} has no hosts, but {name} is on this machine"
        if file:
            notices.send(f"{found}: {program.command_line([verb, '-t', _shortest_name(file), *rest])}")
        else:
            notices.send(f"{found}, without its file: {program.command('down', '--dry-run', topology=name)}")


def _harmless(words: Sequence[str], policy: Policy, has_consent: bool) -> list[str]:
    """A guess must delete nothing, and the consent was for another cluster. Words after `--` are not primetime's."""
    end = words.index("--") if "--" in words else len(words)
    own = _without_answers(words[:end])
    if policy.effect is Effect.DESTROYS and "--dry-run" not in own:
        own.append("--dry-run")
    elif has_consent:
        own = [word for word in own if word != "--yes" and not habits.meaning("", word, ["--yes"])]
    return [*own, *words[end:]]


def _without_answers(words: Sequence[str]) -> list[str]:
    """The words without `--accept` and its values."""
    pairs = pairwise(["", *words])
    return [word for before, word in pairs if ACCEPT not in (before, word.partition("=")[0])]


def _shortest_name(file: str) -> str:
    with suppress(UsageError):
        if path_of(Path(file).stem).absolute() == Path(file):
            return Path(file).stem
    return file
