"""Entries of a cluster's history, as lines of JSON (docs/formats/results.md)."""

from __future__ import annotations

import json
from collections.abc import Iterable
from contextlib import suppress
from dataclasses import asdict, dataclass, fields

JOB_FILE = "history"  # the copy in the folder of the scheduled backup


@dataclass(frozen=True)
class Entry:
    """A command that has ended. Ids are unique, and sort by the start of their commands."""

    id: str
    began: str  # ISO 8601, UTC
    seconds: float
    by: str
    command: str
    commit: str  # empty outside of a git repository
    is_dirty: bool  # whether the checkout had uncommitted changes
    exit_code: int
    changes: tuple[str, ...] = ()  # the lines in which its converges have named their changes


def encode(entries: Iterable[Entry]) -> str:
    return "".join(f"{json.dumps(asdict(entry))}\n" for entry in entries)


def decode(text: str) -> list[Entry]:
    """Each entry once, oldest first. Lines that a crash has cut short are left out."""
    entries = {}
    names = [field.name for field in fields(Entry)]
    for line in dict.fromkeys(text.splitlines()):  # each server has a copy
        with suppress(ValueError, KeyError, TypeError, AttributeError):
            plain = json.loads(line)
            plain["changes"] = tuple(map(str, plain.get("changes", ())))
            entries[str(plain["id"])] = Entry(*(plain[name] for name in names))
    return [entries[key] for key in sorted(entries)]
