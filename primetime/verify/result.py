"""The outcome of one check on one host."""

from __future__ import annotations

import os
import traceback
from collections.abc import Iterable
from dataclasses import dataclass
from pathlib import Path

from primetime.core.messages.masking import masked
from primetime.core.paths import PACKAGE, REPO, project

EVIDENCE_LENGTH = 200


@dataclass(frozen=True)
class Result:
    """The outcome of a check. `why` is one line with the reason of a failure or skip. `depth` is as in Check."""

    node: str
    role: str
    check: str
    passed: bool
    why: str = ""
    depth: int = 2
    skipped: bool = False  # not passed either: it is switched off, or this kind of host cannot prove it
    is_error: bool = False  # it failed without an answer: it crashed, timed out, or was not collected
    seconds: float = 0.0
    details: str = ""  # the whole message of a failure
    note: str = ""  # advice that a built-in check has returned, although it passed
    place: str = ""  # FILE:LINE of a failure. The project's files are relative to its folder


def evidence(text: str) -> str:
    """The first line of a message. pytest's explanation of an assertion has the values in its second line."""
    first, *more = masked(text).split("\n")
    return (f"{first}{more[0]}" if first.startswith("assert ") and more else first)[:EVIDENCE_LENGTH]


def place_of(error: BaseException) -> str:
    """FILE:LINE of the last frame in the project's files, or else in primetime's checks. Empty without both."""
    frames = [(frame.filename, frame.lineno) for frame in traceback.extract_tb(error.__traceback__)]
    in_primetime = [f"{file}:{line}" for file, line in frames if _is_check_of_primetime(file)]
    return last_own_place(frames) or "".join(in_primetime[-1:])


def last_own_place(frames: Iterable[tuple[str, int | None]]) -> str:
    """FILE:LINE of the last of these frames that is in the project's own files, or an empty text."""
    root = os.path.normpath(project())
    place = ""
    for name, line in frames:
        file = Path(os.path.normpath(name))
        if file.is_relative_to(root) and not file.is_relative_to(PACKAGE) and "site-packages" not in file.parts:
            place = f"{file.relative_to(root)}:{line}"
    return place


def _is_check_of_primetime(file: str) -> bool:
    return Path(file).is_relative_to(REPO / "roles") or Path(file) == PACKAGE / "verify" / "common_checks.py"
