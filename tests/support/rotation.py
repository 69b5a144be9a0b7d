"""Draws cases from long lists: the same ones for the same seed."""

import random
from collections.abc import Collection, Sequence

EVERY_ROW = "all"  # as the seed
SHARES = 6

seed = "0"


def rotating[T](what: str, items: Sequence[T], number: int) -> list[T]:
    """`number` of `items`; `what` names them in the plural."""
    return random.Random(f"{what} {seed}").sample(items, number)


def share[T](what: str, rows: Sequence[T], always: Collection[T] = ()) -> list[T]:
    """The rows of a table of slow tests that this run has, in their order: `always`, and a sixth of the others."""
    others = [row for row in rows if row not in always]
    if seed == EVERY_ROW or not others:
        return list(rows)
    drawn = rotating(what, others, max(1, round(len(others) / SHARES)))
    return [row for row in rows if row in always or row in drawn]
