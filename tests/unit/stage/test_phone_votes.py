"""Requests of the audience's phones: which are accepted, and their effects."""

import json
import threading
from collections.abc import Iterator
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from typing import Any

import pytest

from primetime.core.poll_spec import PollSpec
from primetime.shows.stage.phone_votes import START_MS, Allowance, Audience, parse_votes

VOTE = {"id": "01JD6Q2V5K8X3M9R7T1W4Y6Z0A", "user": "phone-0123456789abcdef", "choice": "b", "pos_ms": START_MS + 5}


def body(**changes: Any) -> bytes:
    fields = {"poll": "room", **VOTE, **changes}
    data = {key: fields.pop(key) for key in ("poll", "choice", "place") if key in fields}
    return json.dumps([{**fields, "data": data}]).encode()


def event_of(request: bytes, *show_and_specs: Any) -> bytes | None:
    return next((vote.event for vote in parse_votes(request, *show_and_specs)), None)


def test_a_vote_becomes_an_event_of_the_show() -> None:
    event = event_of(body(), "quiz")
    assert event is not None
    assert json.loads(event) == {
        **{"id": VOTE["id"], "show": "quiz", "pos_ms": VOTE["pos_ms"], "user": VOTE["user"], "type": "vote"},
        "data": {"poll": "room", "choice": "b"},
    }


def test_the_same_vote_sent_again_is_the_same_bytes() -> None:
    shuffled = json.dumps([dict(reversed(json.loads(body(at=5))[0].items()))], indent=1).encode()
    assert event_of(body(), "quiz") == event_of(shuffled, "quiz")


@pytest.mark.parametrize(
    "bad",
    [
        *(b"", b"[]", b"{", b"null", b'"a"', b"[1]", b"[{}]", body(x="y" * 60_000)),
        body().replace(b"]", b",1]"),
        json.dumps(json.loads(body()) * 101).encode(),
        *(
            body(id="x"),
            body(id=VOTE["id"] + "A"),
            body(id=None),
            body(user="viewer-0000001"),
            body(user="phone-" + "a" * 40),
        ),
        *(body(choice="e"), body(choice=["a"]), body(choice=None), body(pos_ms=0), body(pos_ms=True), body(pos_ms=1e9)),
        body(pos_ms=86_400_001),
        body(pos_ms=START_MS + 0.5),
    ],
)
def test_an_invalid_vote_is_not_sent(bad: bytes) -> None:
    assert event_of(bad, "quiz") is None
    assert Audience("quiz", [("127.0.0.1", 1)]).vote(bad, "phone").status == 400


def test_a_phone_cannot_flood_the_room() -> None:
    now = [0.0]
    allowance = Allowance(2.0, lambda: now[0])
    assert [allowance.take("one") for _ in range(12)] == [True] * 10 + [False] * 2
    assert allowance.take("another")
    now[0] = 1.0
    assert [allowance.take("one") for _ in range(3)] == [True, True, False]


@pytest.fixture
def collector() -> Iterator[tuple[tuple[str, int], list[bytes]]]:
    """A server that takes what a collector would; where it is, and what it was sent."""
    got: list[bytes] = []

    class Taking(BaseHTTPRequestHandler):
        def do_POST(self) -> None:
            got.append(self.rfile.read(int(self.headers["Content-Length"])))
            self.send_response(204)
            self.end_headers()

        def log_message(self, format: str, *args: Any) -> None:
            pass

    with ThreadingHTTPServer(("127.0.0.1", 0), Taking) as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        yield ("127.0.0.1", server.server_port), got
        server.shutdown()


def test_an_unreachable_collector_is_skipped(collector: tuple[tuple[str, int], list[bytes]]) -> None:
    where, got = collector
    audience = Audience("quiz", [("127.0.0.1", 1), where])
    assert [audience.vote(body(), "phone").status for _ in range(2)] == [204, 204]
    assert got == [b"[" + (event_of(body(), "quiz") or b"") + b"]"] * 2


def test_a_vote_that_has_waited_through_a_reset_is_refused_for_good(collector) -> None:
    where, got = collector
    audience = Audience("quiz", [where])
    opened_ms = audience.poll()["since_ms"]
    old, new = (audience.vote(body(poll="q101", opened_ms=opened_ms - age_ms), "phone") for age_ms in (1, 0))
    assert (old.status, old.received_ms > 0, new.status, len(got)) == (409, True, 204, 1)
    with audience.paused():
        again_later = audience.vote(body(), "phone")
    assert (again_later.status, again_later.received_ms) == (409, 0)


def test_a_phone_is_told_when_no_collector_answers() -> None:
    assert Audience("quiz", [("127.0.0.1", 1)]).vote(body(), "phone").status == 503


def test_the_position_is_valid_at_any_time_and_never_goes_back() -> None:
    positions = [Audience("quiz", [], clock=lambda s=s: s).poll()["pos_ms"] for s in range(0, 200_000, 3000)]
    assert positions == sorted(positions) and all(event_of(body(pos_ms=each), "quiz") for each in positions)


def test_a_vote_needs_a_place_that_the_poll_has() -> None:
    specs = {"room": PollSpec({"b": "B"}, votes_per_viewer=3)}
    assert json.loads(event_of(body(place=3), "quiz", specs))["data"]["place"] == 3
    assert event_of(body(place=1), "quiz", specs) == event_of(body(), "quiz")
    assert not any(event_of(body(place=place), "quiz", specs) for place in (0, 4, 1.5, True, [1], "x"))


def test_a_room_behind_one_address_votes_at_once_but_no_phone_or_address_floods_it():
    audience = Audience("quiz", [])

    def is_limited(phone, address="router"):
        return audience.vote(body(user=f"phone-{phone:08d}"), address).status == 429

    assert any(is_limited(0) for _ in range(50))
    assert not any(map(is_limited, range(1, 400)))
    assert any(map(is_limited, range(400, 1000))) and not is_limited(1000, "another")
