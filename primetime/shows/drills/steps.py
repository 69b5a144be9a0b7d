"""All steps of a drill: their sentences, what they need, and the functions that run them."""

from collections.abc import Callable
from dataclasses import dataclass
from enum import Enum
from typing import Any

from primetime.core import program
from primetime.core.errors import UsageError
from primetime.shows.drills import checks, hints, polls, sentences
from primetime.shows.drills.changes import Changes
from primetime.shows.drills.traffic import BurstTraffic, ReplayTraffic


class Kind(Enum):
    """The kind decides when a step runs, and what its function gets before the step's values."""

    TRAFFIC = "Traffic"  # gets the Cluster before the clock starts; the Traffic that it returns starts in its turn
    FAULT = "Faults"  # gets the Changes in its turn
    CHANGE = "Scaling and deploys"  # the same
    POLL = "Polls"  # gets the Observations in its turn
    CHECK = "Checks in their turn"  # the same
    LIMIT = "Checks at the end of the traffic, before faults are repaired"  # the same
    OUTCOME = "Checks after faults are repaired"  # the same

    @property
    def is_action(self) -> bool:
        return self in (Kind.TRAFFIC, Kind.FAULT, Kind.CHANGE, Kind.POLL)


@dataclass(frozen=True)
class Definition:
    """`needs`: an inventory group. `begins`, `ends`: the name of a state that one step causes and another reverts."""

    kind: Kind
    sentence: str
    example: str
    run: Callable[..., Any]
    needs: str = ""
    begins: str = ""
    ends: str = ""

    @property
    def template(self) -> str:
        return self.sentence + ("[ at {time}]" if self.kind.is_action else "")


def _step(kind: Kind, sentence: str, example: str, run: Callable[..., Any], **more: str) -> Definition:
    return Definition(kind, sentence, example or sentence, run, **more)


TRAFFIC, FAULT, CHANGE, POLL, CHECK, LIMIT, OUTCOME = Kind
DEFINITIONS = (
    _step(TRAFFIC, "a burst of {number} events in {duration}", "a burst of 100,000 events in 5 s", BurstTraffic),
    _step(
        TRAFFIC,
        "{number} viewers vote in poll {poll} within {duration}",
        "2000 viewers vote in poll final within 10 s",
        BurstTraffic,
    ),
    _step(
        TRAFFIC,
        "the audience of {show}[ from {start} to {end}][, {factor} as large]",
        "the audience of quiz-20261114, three times as large",
        ReplayTraffic,
    ),
    _step(FAULT, "{host} dies", "store-1 dies at 0:20", Changes.kill, begins="dead"),
    _step(FAULT, "{host} starts again", "store-1 starts again", Changes.start, ends="dead"),
    _step(FAULT, "{host} is unplugged", "store-1 is unplugged", Changes.unplug, begins="unplugged"),
    _step(FAULT, "{host} is plugged in", "store-1 is plugged in", Changes.plug, ends="unplugged"),
    _step(FAULT, "the disk of {host} is full", "the disk of collector-1 is full", Changes.fill, begins="full"),
    _step(FAULT, "the disk of {host} is freed", "the disk of collector-1 is freed", Changes.empty, ends="full"),
    _step(FAULT, "the service {service} on {host} is killed", "the service redis on redis-1 is killed", Changes.crash),
    _step(CHANGE, "a collector is added", "", Changes.add, begins="added"),
    _step(CHANGE, "the added collector is removed", "", Changes.remove, ends="added"),
    _step(
        CHANGE,
        "the group {group} is scaled to {number} hosts",
        "the group collector is scaled to 6 hosts",
        Changes.scale,
    ),
    _step(CHANGE, "the cluster is converged", "", Changes.converge),
    _step(CHANGE, "the app is deployed", "", Changes.deploy),
    _step(CHANGE, "the app is rolled back", "", Changes.roll_back),
    _step(POLL, "poll {poll} opens", "poll final opens", polls.open_poll),
    _step(POLL, "poll {poll} closes[ with a grace of {duration}]", "poll final closes at 0:30", polls.close_poll),
    _step(CHECK, "it takes at most {duration}", "it takes at most 90 s", checks.last_action_takes),
    _step(
        CHECK,
        "the alert {alert} fires within {duration}",
        "the alert TargetDown fires within 2 min",
        checks.alert_fires,
        needs="monitoring",
    ),
    _step(LIMIT, "accepting resumes within {duration}", "accepting resumes within 10 s", checks.accepting_resumes),
    _step(LIMIT, "storing resumes within {duration}", "storing resumes within 60 s", checks.storing_resumes),
    _step(
        LIMIT,
        "live counts resume within {duration}",
        "live counts resume within 60 s",
        checks.counts_resume,
        needs="redis",
    ),
    _step(LIMIT, "no alert fires", "", checks.no_alert_fires, needs="monitoring"),
    _step(
        OUTCOME,
        "no acknowledged event is missing[ after {duration}]",
        "no acknowledged event is missing",
        checks.none_is_missing,
    ),
    _step(OUTCOME, "the result of poll {poll} is final", "the result of poll final is final", polls.is_final),
    _step(OUTCOME, "poll {poll} has {number} vote[s]", "poll final has 2000 votes", polls.has_votes),
    _step(OUTCOME, "every event is acknowledged", "", checks.all_are_acknowledged),
    _step(
        OUTCOME,
        "{percent} of requests are acknowledged within {duration}",
        "99 % of requests are acknowledged within 500 ms",
        checks.requests_take,
    ),
)


def find(text: str) -> tuple[Definition, dict[str, Any]]:
    """The definition of a step, and its values. Raises UsageError for a bad value or an unknown step."""
    for definition in DEFINITIONS:
        if (values := sentences.match(definition.template, text)) is not None:
            return definition, values
    nearest = max(DEFINITIONS, key=lambda definition: hints.similarity(text, definition.sentence))
    hint = f"{program.command_line(['drill', '--steps'])} lists all"
    if hints.similarity(text, nearest.sentence) >= hints.MIN_SIMILARITY:
        hint = f'the nearest is "{hints.adapted(nearest.example, text)}", and {hint}'
    raise UsageError(f'unknown step "{text}"', hint)
