"""A live page without a cluster: its readers return the values of a test, and its cluster records all requests."""

import http.client
import json
import threading
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from dataclasses import dataclass, field
from datetime import UTC, datetime
from typing import Any

from primetime.core.errors import NotAsDeclared, PrimetimeError
from primetime.core.records.verdict import Verdict
from primetime.core.shows.brand import Brand
from primetime.shows.stage.act import Action, ReportProgress
from primetime.shows.stage.actions import ACTIONS
from primetime.shows.stage.director import Director
from primetime.shows.stage.phone_votes import Audience
from primetime.shows.stage.poller import Billing, Poller, Readers
from primetime.shows.stage.room import Room
from primetime.shows.stage.server import LOOPBACK, PublicAddress, Server, listening
from primetime.workflows.control.cluster_readers import CountReading
from primetime.workflows.control.page_state import Clients, Node, Poll, Proof
from primetime.workflows.control.session_state import StateFile, announce_reset
from tests.support.waiting import TIMEOUT_S, wait_for

CERTIFICATE = {"acked": 100_000, "missing": 0, "unanswered": 0, "accept_seconds": 4.81, "stored_seconds": 6.2}
NODES = [
    Node("collector-1", "collector", "10.0.0.2", ("base", "collector", "shipper")),
    Node("collector-1", "shipper", "10.0.0.2", ("base", "collector", "shipper")),
    Node("store-1", "hbase", "10.0.0.3", ("base", "hbase", "hbase_regionserver")),
    Node("redis-1", "redis", "10.0.0.4", ("base", "redis")),
]


@dataclass
class FakeReadings:
    """The readings of all readers of a cluster. Tests set them."""

    counted: str = "counted by a test"
    total: int = 0
    poll: Poll | None = None
    waiting: int = 0
    failing: str = ""
    proof: Proof = field(default_factory=lambda: Proof(sent=10, stored=10, at_ms=1, checked_ms=1))
    nodes: list[Node] = field(default_factory=lambda: list(NODES))
    silent: str = ""  # a collector whose shipper says nothing
    each: dict[str, int] = field(default_factory=dict)
    refusing: list[str] = field(default_factory=list)
    clients: Clients | None = None
    at_ms: int = 0

    def readers(self) -> Readers:
        return Readers(
            counts=_FakeReader(self.counts, self.counted),
            spools=_FakeReader(self.spools),
            books=_FakeReader(self.books),
            hosts=_FakeReader(self.hosts),
            clients=_FakeReader(lambda: self.clients) if self.clients else None,
        )

    def counts(self) -> CountReading:
        return CountReading(self.total, self.poll, dict(self.each), frozenset(self.refusing))

    def spools(self) -> dict[str, dict[str, Any] | None]:
        self.at_ms += 1000
        sink = {
            "lag_events": self.waiting,
            "lag_seconds": 0.0,
            "events": self.total,
            "last_error": self.failing or None,
        }
        sinks = {name: {**sink, "failing_s": 1.0 if self.failing else 0.0} for name in ("hbase", "redis")}
        silent: dict[str, dict[str, Any] | None] = {self.silent: None} if self.silent else {}
        return {"collector-1": {"at_ms": self.at_ms, "sinks": sinks}, **silent}

    def books(self) -> Proof:
        return self.proof

    def hosts(self) -> list[Node]:
        return list(self.nodes)


@dataclass
class _FakeReader:
    """A reader that returns a test's values."""

    read: Any
    counted: str = ""

    def follow(self, inventory: Any) -> None:
        """Do nothing: the test defines the cluster."""

    def note(self, missing: Any) -> None:
        """And so are its books."""


class FakeCluster:
    """Records its calls in `did`. A burst continues while `hold` is set."""

    local, is_replaced = True, False
    cannot_break = no_hosts = no_small_disk = ""

    def __init__(self) -> None:
        self.extra = ""
        self.problems: list[dict[str, str]] = []
        self.taken = 0
        self.faults = {}
        self.created: dict[str, int] = {}
        self.beside: dict[str, int] = {}
        self.expires = True
        self.poll = ""
        self.ballots = []
        self.counted: dict[str, int] = {}
        self.did: list[str] = []
        self.hold = threading.Event()
        self.ended = threading.Event()
        self.busy = ""
        self.accepting = self.has_master = True
        self.interrupted = threading.Event()
        self.certificate: dict[str, Any] = dict(CERTIFICATE)
        self.report: dict[str, Any] = {"checked": 5, "failed": [], "following": []}

    def nodes(self, group: str) -> list[str]:
        return list(dict.fromkeys(node.name for node in NODES if group in node.groups))

    def require_same(self):
        if self.is_replaced:
            raise PrimetimeError("another cluster has this name")

    def running_command(self) -> str:
        return self.busy

    def burst(self, updates: int, over_s: float, batch: int, say: ReportProgress, ballot=None) -> dict[str, Any]:
        self.did.append(f"burst {updates}")
        self.poll = ballot.poll if ballot else ""
        self.ballots.append(ballot)
        started = datetime.now(UTC).isoformat()
        say("sending")
        while self.hold.is_set() and not self.ended.wait(0.01):
            if self.interrupted.is_set():
                self.interrupted.clear()
                raise PrimetimeError("rehearse failed with exit code 143")
        return {"run": "01J", "started": started, "stored": self.certificate["acked"], **self.certificate}

    def repeats(self, certificate):
        return certificate.get("duplicates", 0)

    def record_faults(self, run, faults):
        self.faults[run] = faults

    def begin_poll(self, poll: str) -> None:
        """Do nothing: the test sets the counts."""

    def votes(self, poll: str) -> dict[str, int]:
        return self.counted if poll == self.poll else {}

    def verify(self, say: ReportProgress) -> dict[str, Any]:
        self.did.append("verify")
        return self.report

    def ledger(self, say: ReportProgress) -> dict[str, Any]:
        self.did.append("ledger")
        verdict = Verdict(("spools",), tuple(map(str, self.problems))).to_json()
        return {"runs": [{"run": "01J", "acked": 7, "missing": 0}], "problems": self.problems, "verdict": verdict}

    def kill(self, node: str) -> None:
        self.did.append(f"kill {node}")

    def start(self, node: str) -> None:
        self.did.append(f"start {node}")

    def unplug(self, node: str) -> None:
        self.did.append(f"unplug {node}")

    def plug(self, node: str) -> None:
        self.did.append(f"plug {node}")

    def reset(self, say: ReportProgress) -> dict[str, Any]:
        self.did.append("reset")
        announce_reset("a-test", is_proved=not self.beside)
        seeded = {"updates": 20_013, "sha256": "b53e54629afcc360b7b0"}
        return {"seeded": seeded, "beside": self.beside}

    def created_ms(self) -> dict[str, int]:
        return dict.fromkeys(self.nodes("base"), 1) | self.created

    def follow_reset(self) -> None:
        self.extra = ""

    def store_has_master(self) -> bool:
        return self.has_master

    def postpone_expiry(self, more_s: float) -> None:
        self.did.append(f"stay {more_s:g}")
        if not self.expires:
            raise PrimetimeError("a-test has no expiry")

    def accepts(self, node: str) -> bool:
        return self.accepting

    def accepted(self, node: str) -> int:
        self.taken += 700
        return self.taken

    def next_collector_name(self) -> str:
        return "collector-2"

    def add(self, say: ReportProgress, begin: ReportProgress) -> dict[str, Any]:
        self.did.append("add collector-2")
        self.extra = "collector-2"
        if self.report["failed"]:
            raise NotAsDeclared("collector-2: 1 check failed, the first: is ready for traffic")
        return {"seconds": {"created": 4.0, "converged": 31.5, "verified": 6.0}, "checked": 30}

    def remove(self, node: str, say: ReportProgress, begin: ReportProgress) -> float:
        self.did.append(f"remove {node}")
        self.extra = ""
        return 1.5

    def fill(self, node: str) -> None:
        self.did.append(f"fill {node}")

    def refused(self, node: str) -> int:
        return 0

    def empty(self, node: str) -> None:
        self.did.append(f"empty {node}")

    def look(self, node: str) -> dict[str, Any]:
        return {"services": [["primetime-x.service", "running"]], "log": ["a line"], "shipper": None, "figures": []}

    def interrupt(self) -> None:
        if self.hold.is_set():
            self.interrupted.set()

    def end(self) -> None:
        self.ended.set()


@dataclass
class Running:
    """A stage that serves."""

    readings: FakeReadings
    cluster: FakeCluster
    watch: Poller
    director: Director
    token: str
    port: int
    server: Server
    serving: threading.Thread

    @property
    def url(self) -> str:
        return f"http://{LOOPBACK}:{self.port}/#{self.token}"

    def invoke(self, method: str, path: str, body: bytes = b"", **headers: str) -> tuple[int, str]:
        """Status and text of one request, with the token unless `authorization` is given."""
        connection = http.client.HTTPConnection(LOOPBACK, self.port, timeout=TIMEOUT_S)
        sent = {"Authorization": f"Bearer {self.token}"} | {
            name.replace("_", "-").title(): value for name, value in headers.items()
        }
        try:
            connection.request(method, path, body, sent)
            answer = connection.getresponse()
            return answer.status, answer.read().decode()
        finally:
            connection.close()

    def snapshot(self) -> dict[str, Any]:
        return dict(json.loads(self.invoke("GET", "/snapshot")[1]))


@contextmanager
def stage(
    readings: FakeReadings | None = None,
    port: int = 0,
    audience: Audience | None = None,
    brand: Brand | None = None,
    public: PublicAddress | None = None,
    room: Room | None = None,
    cluster: FakeCluster | None = None,
    moments: Sequence[Action] = ACTIONS,
    **billing: Any,
) -> Iterator[Running]:
    """A live page on a free port, or on `port`. Its token is stored in PRIMETIME_HOME, like a real one."""
    readings, cluster = readings or FakeReadings(), cluster or FakeCluster()
    kept = StateFile("a-test")
    with listening(LOOPBACK, port) as sock:
        director = Director(cluster, kept, 100_000, moments, room)
        vote_at = f"http://{LOOPBACK}:{sock.getsockname()[1]}/vote" if audience else ""
        watch = Poller(
            Billing("a-test", "quiz", 10, vote_at=vote_at, brand=brand or Brand(), **billing),
            readings.readers(),
            lambda: kept.proved,
        )
        server = Server(watch, director, [sock], kept.token, audience, public)
        ready = threading.Event()
        serving = threading.Thread(target=server.run, args=(ready.set,), daemon=True)
        serving.start()
        wait_for(ready.is_set, "the stage serves")
        try:
            yield Running(readings, cluster, watch, director, kept.token, sock.getsockname()[1], server, serving)
        finally:
            server.stop()
            serving.join(TIMEOUT_S)
            director.end()
            watch.close()
