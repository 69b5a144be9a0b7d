"""Generates the events of a past show: joins, answers, votes and shares of its audience.

The result depends only on show and seed. It uses only `Random.random`, whose sequence Python guarantees. Any change of
the generated events changes the hashes of seeded states (docs/start/live-page.md).
"""

from __future__ import annotations

import math
import re
from collections.abc import Iterable, Iterator, Mapping
from dataclasses import dataclass
from datetime import UTC, datetime
from random import Random
from typing import Any

import orjson

from primetime.core.event import ulid

SEED = 1
VIEWERS = 7_200
LASTS_S = 3_600
FINALE_S = 3_300  # no viewer joins later

_DATE = re.compile(r"-(\d{8})$")
_START_FORMAT = "%Y%m%d %H:%M"
_PRIME_TIME = "19:15"  # UTC
_NO_DATE = "20260103"
_DEVICES = {"android": 0.49, "ios": 0.42, "web": 0.09}
_SHARED_WITH = {"messenger": 0.7, "mail": 0.1, "link": 0.2}
_TELLS = 0.08  # of the viewers share the show
_AT_ONCE = 0.55  # of the viewers join in the first minutes
_COMES_S, _STAYS_S = 150.0, 2_700.0  # means
_CHANGES_MIND = 0.03  # of the voters vote twice

Reaction = tuple[int, str, str, dict[str, Any]]  # position, user, type, data


@dataclass(frozen=True)
class Question:
    """A question or poll in the show. `part` of the present viewers respond, mostly within seconds."""

    type: str
    key: str  # its key in `data`
    name: str
    asked_s: int
    part: float
    choices: Mapping[str, float]


QUESTIONS = (
    Question("answer", "question", "q1", 480, 0.52, {"a": 0.18, "b": 0.61, "c": 0.14, "d": 0.07}),
    Question("vote", "poll", "q1", 900, 0.63, {"a": 0.44, "b": 0.31, "c": 0.17, "d": 0.08}),
    Question("answer", "question", "q2", 1_500, 0.48, {"a": 0.26, "b": 0.22, "c": 0.41, "d": 0.11}),
    Question("vote", "poll", "q2", 2_100, 0.58, {"a": 0.36, "b": 0.38, "c": 0.15, "d": 0.11}),
    Question("answer", "question", "q3", 2_640, 0.45, {"a": 0.72, "b": 0.09, "c": 0.12, "d": 0.07}),
    Question("vote", "poll", "q3", 3_240, 0.71, {"a": 0.53, "b": 0.47}),
)


@dataclass(frozen=True)
class Viewer:
    user: str
    device: str
    joins_ms: int
    leaves_ms: int

    def watches(self, pos_ms: int) -> bool:
        return self.joins_ms <= pos_ms < self.leaves_ms


def events(show: str, seed: int) -> list[bytes]:
    """The bytes of all events of a show in order, about 20,000."""
    chance = Random(f"{seed} {show}")
    viewers = [_viewer(chance) for _ in range(VIEWERS)]
    return encode(show, [reaction for viewer in viewers for reaction in _reactions(viewer, chance)], chance)


def audience(show: str, seed: int) -> list[Viewer]:
    """The viewers who send `events`."""
    chance = Random(f"{seed} {show}")
    return [_viewer(chance) for _ in range(VIEWERS)]


def encode(show: str, drawn: Iterable[Reaction], chance: Random) -> list[bytes]:
    """Give reactions their ids, and return them as events in order."""
    began_ms = show_start_ms(show)
    sortable = []
    for pos_ms, user, type_, data in drawn:
        id_ = ulid(began_ms + pos_ms, int(chance.random() * 2**40) << 40 | int(chance.random() * 2**40))
        event = {"id": id_, "show": show, "pos_ms": pos_ms, "user": user, "type": type_, "data": data}
        sortable.append((pos_ms, id_, orjson.dumps(event)))
    return [event for _, _, event in sorted(sortable)]


def show_start_ms(show: str) -> int:
    """The start of a show in epoch milliseconds: prime time on the date in its name."""
    match = _DATE.search(show)
    date = match[1] if match else _NO_DATE
    try:
        began = datetime.strptime(f"{date} {_PRIME_TIME}", _START_FORMAT)
    except ValueError:  # the digits are not a date
        began = datetime.strptime(f"{_NO_DATE} {_PRIME_TIME}", _START_FORMAT)
    return int(began.replace(tzinfo=UTC).timestamp() * 1000)


def _viewer(chance: Random) -> Viewer:
    at_once = chance.random() < _AT_ONCE
    joins_s = min(FINALE_S, _about(chance, _COMES_S) if at_once else chance.random() ** 1.5 * FINALE_S)
    leaves_s = min(LASTS_S, joins_s + _about(chance, _STAYS_S))
    user = f"u-{int(chance.random() * 16**10):010x}"
    return Viewer(user, _one_of(_DEVICES, chance), int(joins_s * 1000), int(leaves_s * 1000))


def _reactions(viewer: Viewer, chance: Random) -> Iterator[Reaction]:
    yield viewer.joins_ms, viewer.user, "join", {"device": viewer.device}
    for question in QUESTIONS:
        if not viewer.watches(question.asked_s * 1000) or chance.random() >= question.part:
            continue
        pos_ms = int((question.asked_s + 1.5 + _about(chance, 6.0, 40.0)) * 1000)
        times = 2 if question.type == "vote" and chance.random() < _CHANGES_MIND else 1
        for _ in range(times):
            choice = _one_of(question.choices, chance)
            yield pos_ms, viewer.user, question.type, {question.key: question.name, "choice": choice}
            pos_ms += int((2 + _about(chance, 4.0, 20.0)) * 1000)
    if chance.random() < _TELLS:
        pos_ms = viewer.joins_ms + int(chance.random() * (viewer.leaves_ms - viewer.joins_ms))
        yield pos_ms, viewer.user, "share", {"with": _one_of(_SHARED_WITH, chance)}


def _about(chance: Random, mean_s: float, most_s: float = math.inf) -> float:
    """A random delay with an exponential distribution."""
    return min(most_s, -mean_s * math.log(1 - chance.random()))


def _one_of(shares: Mapping[str, float], chance: Random) -> str:
    drawn = chance.random() * sum(shares.values())
    for name, share in shares.items():
        drawn -= share
        if drawn < 0:
            return name
    return name
