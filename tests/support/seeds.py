"""The seed of this run's random cases. A release run draws a new one, and prints it in its first line."""

import random
from collections.abc import Iterable

import pytest

seed = "0"


def fixed_and_new(fixed: Iterable[int], new: int) -> list[object]:
    """The seeds of a random search: those that run before each merge or have ever failed, and some for a release."""
    drawn = random.Random(seed).sample(range(1000, 1_000_000), new)
    return [*fixed, *(pytest.param(number, marks=pytest.mark.release) for number in drawn)]
