"""The numbers of a poll's votes, and whether further ones could change its winner."""

from __future__ import annotations

from collections.abc import Mapping

import msgspec

# Kinds of faulty votes.
EARLY = "early"  # only a vote that names an earlier round is handled like them
INVALID = "invalid"
MISNAMED = "misnamed"
STRAY = "stray"
MALFORMED = "malformed"

KINDS = (EARLY, "late", "replaced", "unverified", INVALID, "erased", MISNAMED, STRAY, MALFORMED)  # of uncounted votes


class Tally(msgspec.Struct):
    """Each distinct vote is in exactly one of these numbers."""

    votes: dict[str, int]
    early: int = 0
    late: int = 0
    replaced: int = 0
    unverified: int = 0
    invalid: int = 0
    erased: int | None = None  # results of version 0.4.0 lack these two
    misnamed: int | None = None
    stray: int | None = None  # results up to version 0.6.0 lack these two
    malformed: int | None = None

    @property
    def uncounted(self) -> dict[str, int]:
        numbers = {name: getattr(self, name) for name in KINDS}
        return {name: number for name, number in numbers.items() if number is not None}

    @property
    def leaders(self) -> list[str]:
        """The choices with the most votes; none without a vote."""
        top_votes = max(self.votes.values())
        if top_votes <= 0:
            return []
        return [choice for choice, votes in self.votes.items() if votes == top_votes]

    def could_change_with(self, more: Mapping[str, int]) -> bool:
        """Whether some of these further votes, by choice, would give other leaders."""
        top_votes = max(self.votes.values())
        leaders = self.leaders
        return any(
            number and leaders != [choice] and self.votes[choice] + number >= top_votes
            for choice, number in more.items()
        )

    @property
    def ties(self) -> list[list[str]]:
        """The groups of choices with equal numbers of votes, highest first."""
        ties = []
        for number in sorted(set(self.votes.values()), reverse=True):
            choices = [choice for choice, votes in self.votes.items() if votes == number]
            if len(choices) > 1:
                ties.append(choices)
        return ties

    @property
    def shared_places(self) -> dict[int, list[str]]:
        """Place → the choices that share it. Choices without a vote have no place."""
        numbers = sorted(self.votes.values(), reverse=True)
        places = {}
        for tie in self.ties:
            votes = self.votes[tie[0]]
            if votes:
                places[numbers.index(votes) + 1] = tie
        return places


class FaultyVotes(msgspec.Struct):
    """The votes that each choice would gain and lose if the faulty votes counted. "" stands for an unknown choice."""

    gains: dict[str, int] = {}
    losses: dict[str, int] = {}

    def could_decide(self, tally: Tally) -> bool:
        """Whether some of them could give other leaders."""
        unknown_gains = self.gains.get("", 0)
        leaders_losses = sum(self.losses.get(choice, 0) for choice in tally.leaders)
        swings = {choice: self.gains.get(choice, 0) + unknown_gains + leaders_losses for choice in tally.votes}
        return tally.could_change_with(swings)
