"""Adds a command line to its cluster's history, without the words that may be secret."""

import argparse
import re
from collections.abc import Sequence
from contextlib import suppress

from primetime.core.paths import home
from primetime.core.terminal.console import Console
from primetime.topology import Topology, as_running, load, name_in, path_of
from primetime.topology.handover import pinned
from primetime.topology.secrets import topology as secrets
from primetime.topology.shows import series
from primetime.workflows.guards.history_entry import PendingEntry

HIDDEN = "..."
_OPTION = re.compile(r"--[a-z][a-z-]*|-[a-zA-Z]|-[qv]+|-auto-approve")
_HOST = re.compile(r"[a-z][a-z0-9-]*-\d{1,3}")
# Quantities, names of snapshots and backups, and ids of AWS.
_HARMLESS = re.compile(r"\d[\d.e]{,3}[a-z]?|[\d-]{8,10}T\d{6}Z|(i|vol)-[0-9a-f]{17}")


class Recorder:
    """Create it when a changing command starts, since the checkout may move on while that runs."""

    def __init__(self, arguments: argparse.Namespace, words: Sequence[str], loaded: Sequence[Topology] = ()) -> None:
        self._arguments, self._words = arguments, words
        self._loaded = loaded  # gets the topology when the command reads it
        self._entry = PendingEntry(path_of(arguments.topology))
        self._had_home = home().is_dir()

    def end(self, exit_code: int, console: Console) -> None:
        """Record the command, unless it was rejected before it began to work."""
        has_worked = console.log.exists if console.log else exit_code != 2
        if not has_worked or (self._had_home and not home().is_dir()):  # `down` deletes that of a test cluster
            return
        try:
            with suppress(KeyboardInterrupt):
                self._store(exit_code, console.history_note)
        except Exception as error:
            if console.log:
                console.log.write(f"history: not stored yet: {error}")

    def _store(self, exit_code: int, note: str) -> None:
        try:
            topology = as_running(self._loaded[0]) if self._loaded else load(self._arguments.topology)
        except Exception:  # the file is being edited
            self._entry.queue(name_in(self._arguments.topology), self._arguments.verb, exit_code)
            raise
        with pinned(topology):
            line = command_line(topology, self._arguments, self._words, has_succeeded=not exit_code)
            self._entry.store(topology, f"{line}  # {note}" if note else line, exit_code)


def command_line(
    topology: Topology, arguments: argparse.Namespace, words: Sequence[str], *, has_succeeded: bool = False
) -> str:
    """The words of a command without `-t`. Any word that may be a secret or a person's name becomes `...`."""
    if arguments.verb == "forget":
        return "forget ... --yes"
    known = {arguments.verb, *(str(getattr(arguments, name, "")) for name in ("action", "what")), *_names(topology)}
    known |= {word for word in words if series.declared_show(topology, word)}
    known |= _selection_words(arguments, has_succeeded)
    shown, rest = list[str](), iter(words)
    for word in rest:
        option, equals, value = word.partition("=") if word.startswith("--") else (word, "", "")
        if word == "--":
            return " ".join([*shown, word, HIDDEN])
        if option in ("-t", "--topology", "-i", "--inventory"):
            if not equals:
                next(rest, "")
        elif _OPTION.fullmatch(option):
            shown += [option, _value(value, known)] if equals else [option]
        else:
            shown.append(_value(word, known))
    return " ".join(shown)


def _selection_words(arguments: argparse.Namespace, has_succeeded: bool) -> set[str]:
    """Patterns, roles and hosts that are no longer declared. After a success, each has matched a host."""
    given = [getattr(arguments, name, None) or "" for name in ("node", "role", "excepted")]
    parts = {part for text in given for part in text.split(",")}
    return {part for part in parts if has_succeeded or _HOST.fullmatch(part)}


def _value(word: str, known: set[str]) -> str:
    parts = [re.sub(r"-i-[0-9a-f]{17}$", "", part) for part in word.split(",")]  # members of groups that scale
    return word if word and all(part in known or _HARMLESS.fullmatch(part) for part in parts) else HIDDEN


def _names(topology: Topology) -> set[str]:
    nodes = [node.name for node in topology.nodes]
    groups = [name.rpartition("-")[0] for name in nodes]
    groups += [group.name for group in topology.instance_groups]
    return {
        *nodes,
        *groups,
        *topology.optional,
        *topology.all_groups(),
        *topology.shows,
        *topology.polls,
        *secrets.declared(topology),
    }
