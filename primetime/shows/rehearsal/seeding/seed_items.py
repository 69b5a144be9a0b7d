"""Generates the items that the audience of a seeded show has opened, and its friendships, for suggestions."""

from __future__ import annotations

from functools import reduce
from random import Random
from typing import Any

from primetime.data.storage.warehouse.audiences import Suggestions
from primetime.shows.rehearsal.seeding import seed_events
from primetime.shows.rehearsal.seeding.seed_events import Viewer

TASTES = (
    ("recipe-of-the-week", "cooking-duel", "kitchen-tour", "guest-chef"),
    ("opening-song", "band-interview", "playlist", "rehearsal-clip"),
    ("bonus-round", "hardest-questions", "play-at-home", "past-winners"),
)
EVERY = 6  # one viewer in so many opens items
OPENED = 2  # items of each of them


def viewers(show: str, seed: int) -> list[Viewer]:
    """The viewers who open items. Each has friends who have opened others."""
    return seed_events.audience(show, seed)[::EVERY]


def events(show: str, seed: int, suggestions: Suggestions) -> list[bytes]:
    """Events that name items where `suggestions` looks for them. A viewer opens neighbouring items of one taste."""
    chance = Random(f"{seed} {show} items")
    drawn = []
    for number, viewer in enumerate(viewers(show, seed)):
        first, taste = divmod(number, len(TASTES))
        for place in range(first, first + OPENED):
            item: Any = TASTES[taste][place % len(TASTES[taste])]
            data = reduce(lambda inner, key: {key: inner}, reversed(suggestions.item), item)
            pos_ms = viewer.joins_ms + int(chance.random() * (viewer.leaves_ms - viewer.joins_ms))
            drawn.append((pos_ms, viewer.user, suggestions.type, data))
    return seed_events.encode(show, drawn, chance)


def friends(show: str, seed: int) -> list[tuple[str, str]]:
    """(viewer, friend) in both directions: each viewer with the next one, and the next one of the same taste."""
    users = [viewer.user for viewer in viewers(show, seed)]
    pairs = [pair for step in (1, len(TASTES)) for pair in zip(users, users[step:], strict=False)]
    return [*pairs, *((friend, user) for user, friend in pairs)]
