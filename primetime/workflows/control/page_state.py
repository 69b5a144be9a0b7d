"""A snapshot of everything that the live page shows. poller.py creates it, and page/stage.js reads its JSON."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import asdict, dataclass, field
from typing import Any

from primetime.shows.report.timeline import Mark

UP, DOWN, CUT = "up", "down", "cut"  # states of a node: running, not running, unplugged


@dataclass(frozen=True)
class Next:
    """The next cue or broadcast."""

    name: str
    at_ms: int


@dataclass(frozen=True)
class Counter:
    """Counted updates.

    - `last`: within the last WINDOW_S; `best`: the maximum of `last`
    - `rate`: per second; `history`: past rates for each half second, oldest first
    - `burst`: the accepted updates and the seconds of the last burst, from its certificate
    - `total`: since the page was first opened
    - `counted`: description of the source; `behind_s`: age of its last response, if it is late
    """

    last: int = 0
    best: int = 0
    rate: int = 0
    total: int = 0
    history: tuple[int, ...] = ()
    counted: str = ""
    behind_s: float = 0.0
    burst: tuple[int, float] | None = None


@dataclass(frozen=True)
class Queue:
    """Updates on a collector's disk that wait for a sink. `failing` is the sink's error.

    `silent` means that the shipper has no status at all.
    """

    node: str
    sink: str
    waiting: int
    oldest_s: float
    rate: int
    failing: str = ""
    silent: bool = False


@dataclass(frozen=True)
class Node:
    """A host. `kind` is its place on the map; `verified` has its failed checks, or None if unknown."""

    name: str
    kind: str
    address: str
    groups: tuple[str, ...]
    state: str = UP
    verified: tuple[str, ...] | None = None


@dataclass(frozen=True)
class Proof:
    """Totals of events.

    - `sent`: in rehearsals of this cluster, which number their updates
    - `duplicates`: repeats and other events of the show that arrived during these rehearsals
    - `stored`, `dead`, `waiting`: of all events, with each repeat
    - `missing`: acknowledged, but neither stored nor waiting
    - `comparing`: sent in rehearsals that are not compared yet
    - `at_ms`: time of the last reading of the ledger; `checked_ms`: time of the last comparison of ids
    """

    sent: int = 0
    stored: int = 0
    duplicates: int = 0
    waiting: int = 0
    dead: int = 0
    missing: int = 0
    comparing: int = 0
    at_ms: int = 0
    checked_ms: int = 0
    trouble: str = ""
    problems: tuple[str, ...] = ()
    doubts: tuple[str, ...] = ()  # reasons why the last comparison does not prove that nothing is missing
    uncompared: bool = False  # events were accepted that no comparison has covered


@dataclass(frozen=True)
class LastBurst:
    """The page's last burst. Its other figures are None until its ids are compared with the store.

    `opened_ms` names the round of the room's poll in which it votes. `repeats` are its events that arrived again.
    """

    sent: int
    opened_ms: int | None = None
    accepted: int | None = None
    seconds: float | None = None  # until the last one was accepted
    stored: int | None = None
    repeats: int | None = None


@dataclass(frozen=True)
class Poll:
    """Votes of a poll by choice, one per user. `unverified` counts users without a valid token.

    With `has_gap`, Redis' counts are wrong, and it has none.
    """

    name: str
    choices: tuple[tuple[str, int], ...]
    show: str = ""
    unverified: int = 0
    has_gap: bool = False


@dataclass(frozen=True)
class Curve:
    """Viewers who acted in each minute of a show, and its parts by the rundown: (from ms, to ms, name)."""

    show: str
    viewers: tuple[int, ...]
    parts: tuple[tuple[int, int, str], ...] = ()
    trouble: str = ""  # why it is out of date


@dataclass(frozen=True)
class AppVersion:
    """The client reports of one version. `slow_ms`: the 95th percentile of the time until an acknowledgement.

    `points` has that percentile over time: (seconds since the beginning of the span, ms).
    """

    name: str
    points: tuple[tuple[int, int], ...]
    slow_ms: int | None
    retries: int
    refusals: int
    errors: int


@dataclass(frozen=True)
class Clients:
    """Client reports of the last `span_s`, and the marks of that time. `devices`: (name, 95th percentile in ms)."""

    span_s: int
    step_s: int
    versions: tuple[AppVersion, ...]
    devices: tuple[tuple[str, int], ...]
    marks: tuple[Mark, ...]
    trouble: str = ""  # why it is out of date


@dataclass(frozen=True)
class ActionState:
    """The state of a button. Without a `key`, it is in the presenter's panel.

    `line` is the description, progress or result, `refused` the reason why it is disabled. `since_ms` is the time of
    the last change of state, `began_ms` the last start.
    """

    id: str
    key: str
    name: str
    state: str  # "ready", "running", "done", "failed", "stopped"
    line: str
    since_ms: int = 0
    began_ms: int = 0
    refused: str = ""
    hidden: bool = False  # it never works on this cluster
    is_on_poll_screen: bool = False  # it has a button there too


@dataclass(frozen=True)
class View:
    """The live page's own state. Its fields are those of `Snapshot`."""

    moments: tuple[ActionState, ...] = ()
    phase: str = "idle"
    screen: str = "main"
    room: Mapping[str, Any] | None = None
    last_burst: LastBurst | None = None
    meeting: int = 0


@dataclass(frozen=True)
class PageState:
    """All data of the live page.

    - `goal`: the size of a burst, 1:`scale` of a million
    - `accepted`: collector → updates per second, or None if it does not respond; empty without metrics of collectors
    - `refusing`: collectors that are not ready
    - `verified_ms`: time of the last checks
    - `capacity`: all groups, from cost.py
    - `expires_ms`: time at which the hosts are deleted automatically
    - `commands`: for hints, `delete` and `expire`. If no phone can open the voting page, also `share`, and `stop` if
      that must come first
    """

    topology: str
    show: str
    scale: int
    goal: int
    at_ms: int
    counter: Counter
    proof: Proof
    nodes: tuple[Node, ...] = ()
    queues: tuple[Queue, ...] = ()
    accepted: Mapping[str, int | None] = field(default_factory=dict)
    refusing: tuple[str, ...] = ()
    poll: Poll | None = None
    moments: tuple[ActionState, ...] = ()
    next: Next | None = None
    verified_ms: int = 0
    health: Mapping[str, str] | None = None
    price: str = ""  # per hour
    cost: Mapping[str, str] | None = None
    capacity: tuple[Mapping[str, Any], ...] = ()
    expires_ms: int | None = None
    vote_at: str = ""  # URL of the voting page; empty unless the page is shared
    audience: Curve | None = None  # of a topology with a warehouse
    clients: Clients | None = None  # if pages send reports, and the topology has monitoring
    room: Mapping[str, Any] | None = None  # the poll of the voting page, as in GET /polls
    polls: Mapping[str, Any] = field(default_factory=dict)  # name → question, and choices as (choice, label)
    last_burst: LastBurst | None = None
    commands: Mapping[str, str] = field(default_factory=dict)
    phase: str = "idle"  # this and `screen` are those of shows/stage/machine.py
    screen: str = "main"
    has_room_in_panel: bool = False  # otherwise `poll` stands beside the map
    meeting: int = 0  # the number of resets since the page's start

    def to_json(self) -> dict[str, Any]:
        return asdict(self)
