"""The hosts that a command needs, and how long their answers hold.

Within a command, all layers and threads use one survey or probe of a host. Outside, each call asks again.
"""

from __future__ import annotations

import time
from collections.abc import Iterator
from contextlib import contextmanager
from typing import NamedTuple

from primetime.core.waiting import scale_by_load

VALID_S = 15.0  # a command that waits, for an operator or a result, must notice changes


class Needs(NamedTuple):
    """The inventory groups whose hosts a command waits for. Other hosts count as up until it uses them.

    From its start, it also logs in to those of `optional`, and with `has_state` to all that keep records and secrets.
    """

    groups: tuple[str, ...] = ()
    optional: tuple[str, ...] = ()
    has_state: bool = False


_needs: Needs | None = None
_is_in_command = False
_forgotten_s = 0.0


@contextmanager
def of_command(needed: Needs | None = None) -> Iterator[None]:
    """Keep the hosts' answers within the block. Without `needed`, it waits for all hosts."""
    global _needs, _is_in_command
    before, (_needs, _is_in_command) = (_needs, _is_in_command), (needed, True)
    forget()
    try:
        yield
    finally:
        _needs, _is_in_command = before


def needs() -> Needs | None:
    return _needs


def forget() -> None:
    """Ask the hosts again: after taking the lock, and before and after a change of what they keep."""
    global _forgotten_s
    _forgotten_s = time.monotonic()


def is_current(asked_s: float) -> bool:
    """Whether this command has asked a question at this monotonic time, and has not forgotten it."""
    return _is_in_command and asked_s > _forgotten_s


def is_valid(answered_s: float) -> bool:
    """Whether an answer from this monotonic time still holds."""
    return is_current(answered_s) and time.monotonic() - answered_s < scale_by_load(VALID_S)
