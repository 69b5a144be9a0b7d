"""A live page with its real actions and polls, on a small cluster whose votes a test can count by itself.

Redis is real, and HBase is in memory. Unlike a real cluster, its collector is its own shipper, and a burst
arrives at once.
"""

import itertools
import json
import threading
from collections import Counter
from contextlib import ExitStack, contextmanager
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from types import SimpleNamespace

from primetime.core.errors import PrimetimeError
from primetime.core.event import ulid
from primetime.core.poll_spec import PollSpec
from primetime.data.storage.counts.client import script
from primetime.data.storage.counts.encoding import encode
from primetime.data.storage.hbase import HbaseUnavailable
from primetime.data.storage.polls import in_redis
from primetime.data.storage.polls.records import parse_polls, parse_windows
from primetime.data.storage.spool.segment_stream import Move
from primetime.shows.polls import lifecycle
from primetime.shows.polls.stores import NoStore
from primetime.shows.stage import actions, poller, room, scale_actions
from primetime.shows.stage.cue_script import now_ms
from primetime.shows.stage.phone_votes import START_MS, Audience, vote_event
from primetime.shows.stage.poll_actions import with_poll_actions
from primetime.workflows.control.page_state import Proof
from primetime.workflows.control.session_state import announce_reset
from tests.support.hbase.memory_hbase import ReadHbase
from tests.support.polls import Operator, order, phone_vote
from tests.support.servers.redis_server import RedisServer
from tests.support.servers.stage import FakeCluster, FakeReadings, stage
from tests.support.shipping import SHOW
from tests.support.waiting import wait_for

SPEC = PollSpec({"a": "The singer", "b": "The magician", "c": "The dance crew", "d": "The choir"}, "Who wins?", "live")
GOAL, VOTES = 120, 20  # of B and V
STORE_ERROR = "HBase's gateway at 10.0.0.3:9090: no answer"
_numbers = itertools.count()


def next_ms():
    """A time after all earlier votes, which is over on return, like that of a real order."""
    at_ms = now_ms() + 1
    wait_for(lambda: now_ms() >= at_ms)
    return at_ms


class _Hbase(ReadHbase):
    causes = frozenset()  # of its absence

    def _call(self, method, table):
        if self.causes:
            raise HbaseUnavailable(STORE_ERROR)
        return super()._call(method, table)


class _Collector(BaseHTTPRequestHandler):
    def do_POST(self):
        meeting = self.server.meeting
        events = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
        is_up = meeting.cluster.accepting
        if is_up:
            meeting.accept(events)
        self.send_response(204 if is_up else 503)
        self.end_headers()

    def log_message(self, *words):
        """Keep the test's output short."""


class _Readings(FakeReadings):
    meeting = None

    def books(self):
        is_away = self.meeting.hbase.causes
        return Proof(stored=len(self.meeting.accepted), at_ms=now_ms(), trouble=STORE_ERROR if is_away else "")


class _Cluster(FakeCluster):
    no_small_disk = "no small disk"

    def __init__(self, meeting):
        super().__init__()
        self._meeting = meeting

    def burst(self, updates, over_s, batch, say, ballot=None):
        self.interrupted.clear()
        if ballot:
            choices = itertools.cycle((ballot.choices[0], *ballot.choices))
            self._meeting.accept([_vote(f"viewer-{next(_numbers)}", next(choices)) for _ in range(updates)])
        while self._meeting.hbase.causes:
            if self.interrupted.wait(0.02) or self.ended.is_set():
                raise PrimetimeError("rehearse failed with exit code 143")
        self.certificate["acked"] = updates
        return super().burst(updates, over_s, batch, say, ballot)

    def interrupt(self):
        self.interrupted.set()

    def kill(self, node):
        self.accepting = False

    def start(self, node):
        self.accepting = True

    def unplug(self, node):
        self._meeting.lose_store("unplugged")

    def plug(self, node):
        self._meeting.return_store("unplugged")

    def reset(self, say):
        self._meeting.reset()
        return {"seeded": None, "beside": {}}


def _vote(user, choice):
    return json.loads(vote_event(ulid(now_ms(), next(_numbers)), SHOW, START_MS, user, "final", choice))


class Meeting:
    """`accepted` has (time, voter, choice) of each vote that was acknowledged since the last reset."""

    def __init__(self, server, address, **options):
        self.hbase = _Hbase()
        self.client = server.client()
        self.accepted = []
        self.page = None
        self.cluster = None
        self._server = server
        self._address = address
        self._options = options
        self._spool = []
        self._lock = threading.RLock()
        self._serving = ExitStack()
        self.readings = _Readings(counted="accepted")
        self.readings.meeting = self

    def restart(self):
        """Start the page, on the same port and with the same token as before."""
        self.stop()
        client = self._server.client("controller")
        own = room.Room(SHOW, {"final": SPEC}, client, self.hbase, needs_opening=True, is_demo=True)
        audience = Audience(SHOW, [self._address], room=own)
        self.cluster = _Cluster(self)
        own.refresh()
        page = stage(
            self.readings,
            self.page.port if self.page else 0,
            audience,
            room=own,
            cluster=self.cluster,
            moments=with_poll_actions(own, audience, self.control),
            **self._options,
        )
        self.page = self._serving.enter_context(page)
        self.page.director.goal = GOAL
        self._serving.enter_context(self.page.watch.looking())

    def stop(self):
        self._serving.close()

    def control(self, name="final"):
        """The part of PollControl that the page uses."""
        operator = Operator(self._server, self.hbase, SPEC)

        def open_poll(again=False):
            with self._lock:
                stores, poll = operator.load()
                if again:
                    return lifecycle.open_again(stores, poll, SPEC, order(next_ms()))
                return lifecycle.open_poll(stores, poll, order(next_ms()))

        def result(wait_s, as_counted):
            with self._lock:
                if self.hbase.causes:
                    raise NoStore(STORE_ERROR)
                return operator.result(as_counted=as_counted)

        return SimpleNamespace(open=open_poll, close=lambda: operator.close(next_ms()), result=result)

    def accept(self, events):
        with self._lock:
            at_ms = now_ms()
            self.accepted += [(at_ms, event["user"], event["data"]["choice"]) for event in events]
            self._spool += [(json.dumps(event).encode(), at_ms) for event in events]
            self.readings.total += len(events)
            move = Move("", "", [json.dumps(event).encode() for event in events], received_ms=at_ms)
            windows = parse_windows(in_redis.read(self.client))
            script(self.client)(keys=["position:meeting"], args=[encode(move, "meeting", 60, windows)])
            self._ship()

    def _ship(self):
        while self._spool and not self.hbase.causes:
            self.hbase.store(*self._spool.pop())
        self.readings.waiting = len(self._spool)

    def lose_store(self, cause="an outage"):
        with self._lock:
            self.hbase.causes |= {cause}

    def return_store(self, cause="an outage"):
        with self._lock:
            self.hbase.causes -= {cause}
            self._ship()

    def reset(self):
        """Do what `demo reset` does."""
        with self._lock:
            self.hbase.causes = frozenset()
            for table in self.hbase.tables.values():
                table.clear()
            self.client.flushall()
            self.accepted = []
            self._spool = []
            self._ship()
            announce_reset("a-test", is_proved=True)

    def vote_by_phone(self, choice="a"):
        """A new phone votes through the page. Returns the status."""
        body = phone_vote(next(_numbers), choice)
        return self.page.invoke("POST", "/events", body, origin=f"http://127.0.0.1:{self.page.port}")[0]

    def rounds(self):
        """The poll's rounds by the cluster's records."""
        poll = parse_polls(in_redis.read(self.client, SHOW)).get((SHOW, "final"))
        return poll.rounds if poll else ()

    def tally(self, poll):
        """The votes of a round, by what the collector has acknowledged."""
        return Counter(choice for at_ms, _, choice in self.accepted if poll.window.includes(at_ms))

    def button(self, action):
        return next(button for button in self.page.director.states() if button.id == action)

    def settle(self):
        wait_for(lambda: all(button.state != "running" for button in self.page.director.states()), "all actions end")

    def press(self, action):
        """Start an action, and return its last line or the refusal."""
        status, answer = self.page.invoke("POST", f"/moments/{action}")
        if status != 202:
            return json.loads(answer)["refused"]
        wait_for(lambda: self.button(action).state != "running", f"{action} ends")
        return self.button(action).line


@contextmanager
def meeting_in(folder, monkeypatch, **options):
    """A meeting whose faults and readings take a fraction of a second. `options` go to `stage`."""
    quick = {
        actions: {"UNPLUGGED_S": 0.3, "DEAD_S": 0.2, "VOTES": VOTES, "VOTE_S": 0.1},
        poller: {"COUNTS_S": 0.1, "SPOOLS_S": 0.2, "BOOKS_S": 0.2},
        room: {"HBASE_S": 0.2},
        scale_actions: {"SHARED": 10},
    }
    for module, values in quick.items():
        for name, value in values.items():
            monkeypatch.setattr(module, name, value)
    server = RedisServer(folder)
    with ExitStack() as stack:
        stack.callback(server.kill)
        collector = stack.enter_context(ThreadingHTTPServer(("127.0.0.1", 0), _Collector))
        collector.meeting = Meeting(server, collector.server_address, **options)
        threading.Thread(target=collector.serve_forever, args=(0.1,), daemon=True).start()
        stack.callback(collector.shutdown)
        stack.callback(collector.meeting.stop)
        collector.meeting.restart()
        yield collector.meeting
