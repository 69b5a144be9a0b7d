"""Ids of a rehearsal's events.

An id is a ULID: the run's start (10 characters), random characters of the run (8) and the event's number from 0 (8),
all in Crockford's base 32. The first 18 characters identify the run.
"""

from __future__ import annotations

import secrets
from collections.abc import Sequence

from primetime.core.event import CROCKFORD, ID_LENGTH, crockford

RUN_LENGTH = 18
MAX_UPDATES = 32**8

PAIRS = [crockford(number, 2).encode() for number in range(1024)]
# int() expects base 32 as 0-9a-v. All other characters become "!", which is never a digit.
_DIGITS = bytearray(b"!" * 256)
for _value, _character in enumerate(CROCKFORD.encode()):
    _DIGITS[_character] = b"0123456789abcdefghijklmnopqrstuv"[_value]


def new_run(started_ms: int) -> str:
    """Create a run's prefix from its start in epoch milliseconds."""
    return crockford(started_ms, 10) + crockford(secrets.randbits(40), 8)


def started_ms(run: str) -> int:
    """The start of a run in epoch milliseconds."""
    return int(run[:10].encode().translate(_DIGITS), 32)


class _Blocks(dict[int, bytes]):
    """The characters that 1024 consecutive events share, by number // 1024."""

    def __missing__(self, block: int) -> bytes:
        self[block] = shared = PAIRS[block >> 20] + PAIRS[block >> 10 & 1023] + PAIRS[block & 1023]
        return shared


BLOCKS = _Blocks()


def event_id(run: bytes, number: int) -> bytes:
    """The id of event `number` (0 to MAX_UPDATES - 1) of a run."""
    return run + BLOCKS[number >> 10] + PAIRS[number & 1023]


def number_of(run: bytes, event_id: bytes) -> int | None:
    """The number of an event, or None if the id is not from this run."""
    if len(event_id) != ID_LENGTH or not event_id.startswith(run):
        return None
    try:
        return int(event_id[RUN_LENGTH:].translate(_DIGITS), 32)
    except ValueError:
        return None


def numbers_of(run: bytes, identities: Sequence[bytes]) -> list[int]:
    """`number_of` the ids with which identities begin, in less time; MAX_UPDATES for ids that are not from this run."""
    digits = b"".join([identity[RUN_LENGTH:ID_LENGTH] for identity in identities]).translate(_DIGITS)
    whole = len(digits) == 8 * len(identities) and b"!" not in digits
    if whole and all(identity.startswith(run) for identity in identities):
        return [int(digits[at : at + 8], 32) for at in range(0, len(digits), 8)]
    numbers = (number_of(run, identity[:ID_LENGTH]) for identity in identities)
    return [MAX_UPDATES if number is None else number for number in numbers]
