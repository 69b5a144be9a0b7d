"""The choices of a burst whose votes look like a race: the second choice leads at first, and the first one wins."""

from __future__ import annotations

import zlib
from collections.abc import Sequence

SLOTS = 240  # a choice with the weight 1 would get so many
EARLY_PERCENT = 35  # of the votes; the winner then takes the lead after 70 %


class Race:
    """The votes of one run. `choices` are ordered by their final rank, and `run` varies their shares."""

    def __init__(self, run: bytes, choices: Sequence[str], votes: int) -> None:
        self._seed = zlib.crc32(run)
        self._early_votes = votes * EARLY_PERCENT // 100
        early_ranking = [*reversed(choices[:2]), *choices[2:]]
        self.slots = self._weighted(early_ranking) + self._weighted(choices)

    def _weighted(self, ranking: Sequence[str]) -> list[str]:
        """Each choice as often as it is popular."""
        evenness = 120 + self._seed % 100
        slots = []
        for rank, choice in enumerate(ranking):
            slots += [choice] * max(1, SLOTS * 100 // (100 * rank + evenness))
        return slots

    def slots_of(self, numbers: Sequence[int]) -> list[int]:
        """The index into `slots` for each vote's number."""
        half = len(self.slots) // 2
        indexes = []
        for number in numbers:
            first = 0 if number < self._early_votes else half
            indexes.append(first + zlib.crc32(b"%d" % number, self._seed) % half)
        return indexes
