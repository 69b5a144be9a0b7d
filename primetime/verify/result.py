"""The outcome of one check on one host."""

from __future__ import annotations

from dataclasses import dataclass

from primetime.core.masking import masked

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


def evidence(text: str) -> str:
    """The first line of a message. pytest's explanation of an assertion has the values in its second line."""
    first, *more = masked(text).split("\n")
    return (f"{first}{more[0]}" if first.startswith("assert ") and more else first)[:EVIDENCE_LENGTH]
