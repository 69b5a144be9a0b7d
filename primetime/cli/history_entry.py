"""Adds a command to its cluster's history when it ends. That never fails the command, and has a time limit."""

from __future__ import annotations

import argparse
import os
import re
import threading
import time
from collections.abc import Sequence
from contextlib import suppress
from dataclasses import replace
from datetime import UTC, datetime

from primetime.core import git_checkout, identity
from primetime.core.console import Console
from primetime.core.history import Entry
from primetime.core.paths import project
from primetime.core.waiting import scale_by_load
from primetime.inventory import history
from primetime.topology import Topology, load, name_in, path_of
from primetime.topology.secrets import topology as secrets

SEND_S = 3.0
HIDDEN = "..."
_OPTION = re.compile(r"--[a-z][a-z-]*|-[a-z]")
# Quantities, names of snapshots and backups, and ids of AWS.
_HARMLESS = re.compile(r"\d[\d.e]{,3}[a-z]?|[\d-]{8,10}T\d{6}Z|(i|vol)-[0-9a-f]{17}")


class Recorder:
    """Create it when a changing command starts, since the checkout may move on while that runs."""

    def __init__(self, arguments: argparse.Namespace, words: Sequence[str]) -> None:
        self._arguments, self._words = arguments, words
        self._began, self._began_s = datetime.now(UTC), time.monotonic()
        self._folder = path_of(arguments.topology).absolute().parent
        self._commit = git_checkout.head(self._folder)

    def end(self, exit_code: int, console: Console) -> None:
        """Record the command, unless it was rejected before it began to work."""
        has_worked = console.log.exists if console.log else exit_code != 2
        if not has_worked:
            return
        problems = list[Exception]()
        with suppress(KeyboardInterrupt):
            try:
                topology, within_s = self._queue(exit_code), scale_by_load(SEND_S)
                sender = threading.Thread(target=_send, args=(topology, within_s, problems), daemon=True)
                sender.start()
                sender.join(within_s + 0.5)  # ssh is ended in time; a call of AWS ends with this process
            except Exception as error:
                problems.append(error)
        if problems and console.log:
            console.log.write(f"history: not stored yet: {problems[0]}")

    def _queue(self, exit_code: int) -> Topology:
        entry = Entry(
            id=f"{self._began:%Y%m%dT%H%M%S.%fZ}-{os.urandom(4).hex()}",
            began=self._began.isoformat(timespec="seconds"),
            seconds=round(time.monotonic() - self._began_s, 1),
            by=identity.operator(),
            command=self._arguments.verb,
            commit=self._commit,
            is_dirty=bool(self._commit) and self._is_dirty(),
            exit_code=exit_code,
        )
        try:
            topology = load(self._arguments.topology)
        except Exception:  # the file is being edited
            history.queue(name_in(self._arguments.topology), entry)
            raise
        history.queue(topology.name, replace(entry, command=command_line(topology, self._arguments, self._words)))
        return topology

    def _is_dirty(self) -> bool:
        folder = project() if self._folder.is_relative_to(project()) else self._folder
        return git_checkout.is_dirty(folder) or git_checkout.head(folder) != self._commit


def _send(topology: Topology, within_s: float, problems: list[Exception]) -> None:
    try:
        history.send(topology, within_s)
    except Exception as error:
        problems.append(error)


def command_line(topology: Topology, arguments: argparse.Namespace, words: Sequence[str]) -> str:
    """The words of a command without `-t`. Any word that may be a secret or a person's name becomes `...`."""
    if arguments.verb == "forget":
        return "forget ... --yes"
    known = {arguments.verb, *(str(getattr(arguments, name, "")) for name in ("action", "what")), *_names(topology)}
    shown, rest = list[str](), iter(words)
    for word in rest:
        option, equals, value = word.partition("=") if word.startswith("--") else (word, "", "")
        if word == "--":
            return " ".join([*shown, word, HIDDEN])
        if option in ("-t", "--topology"):
            if not equals:
                next(rest, "")
        elif _OPTION.fullmatch(option):
            shown += [option, _value(value, known)] if equals else [option]
        else:
            shown.append(_value(word, known))
    return " ".join(shown)


def _value(word: str, known: set[str]) -> str:
    parts = [re.sub(r"-i-[0-9a-f]{17}$", "", part) for part in word.split(",")]  # members of groups that scale
    return word if word and all(part in known or _HARMLESS.fullmatch(part) for part in parts) else HIDDEN


def _names(topology: Topology) -> set[str]:
    nodes = [node.name for node in topology.nodes]
    groups = [name.rpartition("-")[0] for name in nodes]
    groups += [group.name for group in topology.instance_groups]
    return {*nodes, *groups, *topology.optional, *topology.all_groups(), *topology.shows, *secrets.declared(topology)}
