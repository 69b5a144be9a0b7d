"""Load plans for tsung, JMeter, wrk and k6: viewers join a show, answer a question, and send one more event.

Each viewer sends one event per step. Its id consists of the plan's name (12 characters), the number of the step, and 13
random characters for the viewer. So ids are unique, and the plan's name identifies all of its events.
"""

from __future__ import annotations

import json
import secrets
from collections.abc import Sequence
from dataclasses import dataclass

from jinja2 import Environment, PackageLoader, StrictUndefined

from primetime.core.errors import UsageError
from primetime.core.event import CROCKFORD, MAX_POS_MS, SHOW, crockford

FORMATS = {"tsung": "tsung.xml.j2", "jmeter": "jmeter.jmx.j2", "wrk": "wrk.lua.j2", "k6": "k6.js.j2"}
DRAWN = 13  # random characters of an id, 65 bits, which makes collisions unlikely


@dataclass(frozen=True)
class TimedEvent:
    """An event that each viewer sends at a random time within `lasts_s` seconds after `begins_s`."""

    name: str
    type: str
    data: dict[str, str]
    begins_s: float
    lasts_s: float

    @property
    def begins_ms(self) -> int:
        return round(self.begins_s * 1000)

    @property
    def ends_ms(self) -> int:
        return round((self.begins_s + self.lasts_s) * 1000)


@dataclass(frozen=True)
class Load:
    """Parameters of a load plan. Raises UsageError if they are invalid.

    `targets` are (host, port) pairs, `name` is the prefix of all ids.
    """

    show: str
    people: int
    targets: Sequence[tuple[str, int]]
    https: bool
    name: str
    join_s: float = 60
    answer_s: float = 5
    tail_s: float = 30
    poll: str = "q1"

    def __post_init__(self) -> None:
        if not SHOW.fullmatch(self.show):
            raise UsageError(f"{self.show!r} is not a valid name of a show", hint="write one like quiz-20261121")
        if self.people < 1:
            raise UsageError(f"{self.people} viewers", hint="choose at least 1")
        if min(self.join_s, self.answer_s, self.tail_s) <= 0 or self.lasts_s * 1000 > MAX_POS_MS:
            raise UsageError("--join, --in and --tail must each be longer than 0 s, and at most 24 h together")

    @property
    def lasts_s(self) -> float:
        return self.join_s + self.answer_s + self.tail_s

    @property
    def steps(self) -> tuple[TimedEvent, TimedEvent, TimedEvent]:
        question_s = self.join_s
        after_s = self.join_s + self.answer_s
        return (
            TimedEvent("join", "join", {"device": "phone"}, 0, self.join_s),
            TimedEvent("answer", "vote", {"poll": self.poll, "choice": "CHOICE"}, question_s, self.answer_s),
            TimedEvent("tail", "share", {"with": "friends"}, after_s, self.tail_s),
        )

    @property
    def events(self) -> int:
        return self.people * len(self.steps)

    def body(self, step: int, person: str, pos_ms: str, choice: str) -> str:
        """The body of a request, with the tool's placeholders for viewer, position and choice."""
        what = self.steps[step]
        event = {"id": f"{self.name}{step}{person}", "show": self.show, "pos_ms": 0, "user": f"viewer-{person}"}
        text = json.dumps([{**event, "type": what.type, "data": what.data}], separators=(",", ":"))
        return text.replace('"pos_ms":0', f'"pos_ms":{pos_ms}').replace("CHOICE", choice)


def new_name(now_ms: int) -> str:
    """A new prefix of ids: the present time and two random characters."""
    return crockford(now_ms, 10) + crockford(secrets.randbits(10), 2)


def plan(tool: str, crowd: Load) -> str:
    """The load plan as a file for one of FORMATS."""
    environment = Environment(
        loader=PackageLoader("primetime.shows.rehearsal.load_plans", "."),
        undefined=StrictUndefined,
        keep_trailing_newline=True,
        trim_blocks=True,
        lstrip_blocks=True,
        autoescape=lambda name: name is not None and not name.endswith((".lua.j2", ".js.j2")),
    )
    return environment.get_template(FORMATS[tool]).render(crowd=crowd, characters=CROCKFORD, drawn=DRAWN)
