"""Differences between hosts and their declaration, without accepted exceptions.

Exceptions are beside the topology, in `NAME.exceptions.yml`, a list of:

    - node: redis-1                      # or a pattern: redis-*
      operation: Redis | Write redis.conf  # as `converge --dry-run` prints it, or a pattern
      owner: ops@example.com
      reason: a larger output buffer is being tried
      until: 2027-01-15                  # last day of the exception
"""

from __future__ import annotations

from collections.abc import Sequence
from contextlib import suppress
from dataclasses import dataclass, fields
from datetime import date
from fnmatch import fnmatchcase
from pathlib import Path

from primetime.converge.engine.report import Planned
from primetime.core.errors import Problem, UsageError, prefixed
from primetime.core.parsing.text_files import read_text
from primetime.core.plurals import plural
from primetime.rolespec import always_runs
from primetime.rolespec.dependencies import owner
from primetime.topology.parsing import yaml_source


@dataclass(frozen=True)
class AcceptedDrift:
    """A difference that `owner` has accepted until the end of a day."""

    node: str
    operation: str
    owner: str
    reason: str
    until: date

    def covers(self, planned: Planned) -> bool:
        return fnmatchcase(planned.node, self.node) and fnmatchcase(planned.operation, self.operation)

    def __str__(self) -> str:
        return f"accepted until {self.until} by {self.owner}: {self.reason}"


@dataclass(frozen=True)
class Drift:
    """The differences of a dry run, split by whether an exception accepts them.

    `differing` has each difference with its expired exception, if any. `unused` exceptions match nothing.
    """

    differing: tuple[tuple[Planned, AcceptedDrift | None], ...]
    accepted: tuple[tuple[Planned, AcceptedDrift], ...]
    unused: tuple[AcceptedDrift, ...]


def exceptions_file(topology: str) -> Path:
    """The path of the exceptions file that belongs to a topology file."""
    return Path(topology).with_suffix(".exceptions.yml")


def read(path: Path) -> list[AcceptedDrift]:
    """The exceptions in a file, or none if it does not exist. UsageError names an invalid entry."""
    if not path.exists():
        return []
    source = yaml_source.source(read_text(path, "a list of exceptions"), str(path))
    if not isinstance(source.data, list | None):
        raise UsageError(f"{source.at()}: not a list", hint="write a list of exceptions, and begin each with `- `")
    return [_parse_exception(source, index) for index in range(len(source.data or ()))]


def _parse_exception(source: yaml_source.Source, index: int) -> AcceptedDrift:
    def refuse(problem: Problem | str, *key: str) -> UsageError:
        return UsageError(prefixed(f"{source.at(index, *key)}: exception {index + 1}: ", problem))

    entry = source.data[index]
    names = [field.name for field in fields(AcceptedDrift)]
    given = list(entry) if isinstance(entry, dict) else []
    unknown = [name for name in given if name not in names]
    if unknown:
        raise refuse(Problem(f"unknown key {unknown[0]}", f"write {', '.join(names)}, and no others"), unknown[0])
    missing = [name for name in names if name not in given]
    if missing:
        raise refuse(Problem("keys are missing", f"add {', '.join(missing)}"))
    # as written, because YAML reads a ticket's number or the owner `no` as something else than text
    texts = {name: "" if entry[name] is None else " ".join(source.text_at(index, name).split()) for name in names}
    for name, text in texts.items():
        if not text:
            raise refuse(f"{name} is empty or not text", name)
    until = texts.pop("until")
    with suppress(ValueError):
        return AcceptedDrift(**texts, until=date.fromisoformat(until.replace("/", "-")))
    raise refuse(Problem("until is not a date", f"write {until} like 2027-01-15"), "until")


def drift(plan: Sequence[Planned], exceptions: Sequence[AcceptedDrift], today: date) -> Drift:
    """Split the changes of a dry converge into accepted and other differences, without mere consequences.

    An operation that depends on an earlier one is a difference if it has something to do already. Otherwise an accepted
    difference would hide others.
    """
    differing: list[tuple[Planned, AcceptedDrift | None]] = []
    accepted: list[tuple[Planned, AcceptedDrift]] = []
    used = set[AcceptedDrift]()
    written = set[tuple[str, str]]()  # (node, role) with a file that differs
    for planned in plan:
        node_role = (planned.node, planned.group)
        if planned.outcome == "same" or planned.follows or (_only_restarts(planned) and node_role in written):
            continue
        covering = [exception for exception in exceptions if exception.covers(planned)]
        covering.sort(key=lambda exception: exception.until)
        longest = covering[-1] if covering else None
        if planned.repeats and not (longest and longest.until >= today):
            continue
        if planned.files:
            written.add(node_role)
        used.update(covering)
        if longest and longest.until >= today:
            accepted.append((planned, longest))
        else:
            differing.append((planned, longest))
    unused = tuple(exception for exception in exceptions if exception not in used)
    return Drift(tuple(differing), tuple(accepted), unused)


def notes(plan: Sequence[Planned]) -> tuple[str, ...]:
    """A sentence for each role with operations that always run, and are not declared so."""
    by_group: dict[str, dict[str, None]] = {}
    for planned in plan:
        if planned.repeats == "undeclared":
            by_group.setdefault(planned.group, {})[planned.operation] = None
    sentences = []
    for group, names in by_group.items():
        remedy = always_runs.remedy(names, [group])
        sentences.append(f"every converge runs {plural(len(names), 'operation')} of {owner(group)} again: {remedy}")
    return tuple(sentences)


def _only_restarts(planned: Planned) -> bool:
    """Whether it only restarts or reloads services, which follows from an edited file."""
    return bool(planned.services) and all(each.startswith(("restart ", "reload ")) for each in planned.services)
