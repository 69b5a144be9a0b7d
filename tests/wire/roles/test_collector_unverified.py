"""`collector_tokens: marked`: every event is accepted, and those without a valid token are marked in the spool."""

import itertools
import json
import random
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from urllib.parse import quote, urlencode

import pytest

from tests.support.servers.collector_server import SHOW, Server, collector, compact, event
from tests.support.servers.tokens import by_python, post
from tests.support.viewers import NAMES
from tests.support.waiting import wait_for


@pytest.fixture
def server() -> Iterator[Server]:
    with collector(tokens="marked", token_events=5) as found:
        (found.spool / "spool.P2").touch()  # as a shipper does
        yield found


def kinds(server: Server) -> tuple[set[bytes], set[bytes]]:
    """The events in the spool: those with a valid token, and the others."""
    unverified = {each for segment in server.segments() for each in segment.unverified}
    return set(server.stored()) - unverified, unverified


def test_every_event_is_accepted_and_marked_by_its_token(server: Server) -> None:
    ann, backend = by_python("first", SHOW, "ann"), by_python("second", SHOW, "*")
    good = [event(user="ann"), *(event(user=f"viewer-{number}") for number in range(3))]
    doubtful = [event(user="ann") for _ in range(4)]
    assert post(server, ann, good[0]).status == 204
    assert post(server, backend, *good[1:]).status == 204
    assert server.post([doubtful[0]]).status == 204
    assert post(server, by_python("third", SHOW, "ann"), doubtful[1]).status == 204
    assert post(server, by_python("first", SHOW, "ann", -1), doubtful[2]).status == 204
    assert post(server, by_python("first", SHOW, "bob"), doubtful[3]).status == 204
    assert kinds(server) == ({compact(each) for each in good}, {compact(each) for each in doubtful})


def test_a_beacon_is_marked_by_the_token_in_its_address(server: Server) -> None:
    for token in ("", f"&t={by_python('first', SHOW, 'bea')}"):
        assert server.get(f"/e?id={event()['id']}&show={SHOW}&pos_ms=1&user=bea{token}").status == 204
    verified, unverified = kinds(server)
    assert (len(verified), len(unverified)) == (1, 1)


def test_a_token_verifies_any_name_in_each_encoding(server: Server) -> None:
    for name in NAMES:
        token = by_python("first", SHOW, name)
        plain = json.dumps([event(user=name)], ensure_ascii=False).encode()
        escaped = compact([event(user=name)]).replace(b"/", b"\\/").replace(b"=", b"\\u003D")
        beacon = urlencode(event(user=name))
        answers = [
            server.request("POST", "/events", body, Authorization=f"Bearer {token}") for body in (plain, escaped)
        ]
        for form in (token, quote(token), quote(token).replace(".", "%2E")):
            answers += [server.request("POST", f"/events?t={form}", plain), server.get(f"/e?{beacon}&t={form}")]
        assert {answer.headers["Primetime-Verified"] for answer in answers} == {"all"}, name
    assert kinds(server)[1] == set()


def test_a_token_does_not_cover_another_encoding_of_its_name(server: Server) -> None:
    for name, other in itertools.permutations(["a@b", "a%40b", "a%2540b"], 2):
        for form in (token := by_python("first", SHOW, name), quote(token)):
            server.request("POST", f"/events?t={form}", compact([event(user=other)]))
    assert [len(kind) for kind in kinds(server)] == [0, 12]


def test_a_login_in_the_header_does_not_hide_the_token_in_the_address(server: Server) -> None:
    path = f"/events?t={by_python('first', SHOW, 'ann')}"
    answer = server.request("POST", path, compact([event(user="ann")]), Authorization="Bearer eyJh.eyJz.c2ln")
    assert answer.headers["Primetime-Verified"] == "all"


def test_only_the_events_that_a_token_does_not_cover_are_marked(server: Server) -> None:
    events = [event(user="guest"), event(user="ann"), event(user="ann", show="news"), event(user="ann")]
    answer = post(server, by_python("first", SHOW, "ann"), *events)
    assert answer.headers["Primetime-Verified"] == "0101 stray"
    assert kinds(server) == (set(map(compact, events[1::2])), set(map(compact, events[::2])))


def test_the_answer_says_why_events_are_unverified(server: Server) -> None:
    tokens = {"none": "", "wrong": by_python("third", SHOW, "ann"), "ended": by_python("first", SHOW, "ann", -1)}
    for reason, token in tokens.items():
        assert post(server, token, event(), event()).headers["Primetime-Verified"] == f"00 {reason}"


def test_one_commit_has_events_of_both_kinds(server: Server) -> None:
    """Many at once, so that they meet in a group; each ends on its side, whole, and once."""
    token, sent = by_python("first", SHOW, "*"), dict[bytes, bool]()
    choice = random.Random(7)

    def client(number: int) -> None:
        for _ in range(20):
            events, good = [event(user=f"u{number}") for _ in range(choice.randint(1, 30))], choice.random() < 0.5
            assert post(server, token if good else "", *events).status == 204
            sent.update((compact(each), good) for each in events)

    with ThreadPoolExecutor(12) as clients:
        list(clients.map(client, range(12)))
    verified, unverified = kinds(server)
    assert len(server.stored()) == len(sent)
    assert verified == {e for e, good in sent.items() if good}
    assert unverified == {e for e, good in sent.items() if not good}
    records = list(itertools.chain.from_iterable(segment.records for segment in server.segments()))
    assert any(0 < record.unverified < len(record.events) for record in records)


def test_nothing_is_marked_before_the_shipper_has_said_that_it_reads_that() -> None:
    """A shipper of an earlier version would take a segment with marks for corrupt."""
    with collector(tokens="marked", segment_age_s=1) as server:
        assert server.post([event(), event()]).status == 204
        assert kinds(server)[1] == set()
        (server.spool / "spool.P2").touch()
        wait_for(lambda: server.post([event()]).status == 204 and kinds(server)[1], "a segment with marks")


@pytest.mark.parametrize("tokens", ["off", "counted"])
def test_other_settings_mark_nothing(tokens: str) -> None:
    with collector(tokens=tokens) as server:
        (server.spool / "spool.P2").touch()
        answer = server.post([event()])
        assert (answer.status, answer.headers.get("Primetime-Verified")) == (204, None)
        assert (len(server.stored()), kinds(server)[1]) == (1, set())
