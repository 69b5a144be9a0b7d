"""Recordings of a live page: only changes, fewer in long sessions, saved as one independent page."""

import json
import re
from typing import Any

import pytest

from primetime.shows.stage.public_fields import HostNames
from primetime.shows.stage.recording import Recording, html
from primetime.workflows.control.page_state import ActionState, Counter, Node, PageState, Poll, Proof, Queue


def snapshot(at_ms: int, last: int = 0, **more: Any) -> dict[str, Any]:
    counter = Counter(last=last, rate=last // 5, history=(1, 2, 3))
    nodes = (Node("collector-1", "collector", "10.0.0.2", ("collector",)),)
    base = PageState("demo", "quiz", 10, 100_000, at_ms, counter, more.pop("proof", None), nodes, **more)  # type: ignore[arg-type]
    return base.to_json()


def played(recording: Recording) -> list[dict[str, Any]]:
    """The snapshots that a page makes of it."""
    whole: dict[str, Any] = {}
    return [whole := {**whole, **change} for change in recording.changes()]


def test_a_change_is_kept_once_and_what_did_not_change_is_not() -> None:
    recording = Recording()
    for at_ms, last in ((0, 0), (500, 0), (1000, 700), (1500, 700)):
        recording.note(snapshot(at_ms, last))
    first, second = recording.changes()
    assert first["show"] == "quiz"
    assert second.keys() == {"at_ms", "counter"}
    assert [each["counter"]["last"] for each in played(recording)] == [0, 700]


def test_changes_are_recorded_at_a_limited_rate_but_always_the_last_one() -> None:
    recording = Recording(every_ms=500)
    for at_ms in range(0, 2000, 250):
        recording.note(snapshot(at_ms, at_ms))
    assert [change["at_ms"] for change in recording.changes()] == [0, 500, 1000, 1500, 1750]
    recording.note(snapshot(2000, 2000))
    recording.note(snapshot(2250, 2250))
    assert [change["at_ms"] for change in recording.changes()] == [0, 500, 1000, 1500, 1750, 2250]


def test_a_long_session_keeps_its_end_whole_and_its_beginning_thinner() -> None:
    recording = Recording(every_ms=1, most=100)
    for at_ms in range(500):
        recording.note(snapshot(at_ms, at_ms))
    changes = recording.changes()
    assert len(changes) <= 100
    assert changes[0]["show"] == "quiz"
    assert [change["at_ms"] for change in changes[-40:]] == list(range(460, 500))
    for whole in played(recording):
        assert whole["counter"]["last"] == whole["at_ms"]


def test_a_recording_has_no_private_data_of_this_machine() -> None:
    recording = Recording()
    recording.note(snapshot(0, health={"load": "9.87"}, vote_at="http://192.0.2.7/vote", cost={"an hour": "$1"}))
    text = html(recording).decode()
    assert "10.0.0.2" not in text
    assert "192.0.2.7" not in text
    assert "$1" not in text
    assert "9.87" not in text


def test_the_page_is_one_file_and_nothing_recorded_can_end_its_element() -> None:
    recording = Recording()
    recording.note(snapshot(0) | {"show": "</script><b>"})
    text = html(recording).decode()
    assert re.findall(r'(?:src|href)="[^"]+"|from "', text) == []
    [recorded] = re.findall(r'id="recorded">(.*?)</script>', text)
    assert json.loads(recorded)[0]["show"] == "</script><b>"


def test_a_field_is_private_until_it_is_listed() -> None:
    polls = {"shown": {"question": "Who?"}, "later": {"question": "a secret"}}
    now = snapshot(0, proof=Proof(), room={"poll": "final"}, poll=Poll("shown", ()), polls=polls)
    for part in (now, now["counter"], now["proof"], now["room"], now["nodes"][0], now["polls"]["shown"]):
        part["new"] = "a secret"
    recording = Recording()
    recording.note(now)
    assert "a secret" not in json.dumps(recording.changes())
    assert played(recording)[0]["polls"] == {"shown": {"question": "Who?"}}


def test_every_message_names_the_host_instead_of_its_address() -> None:
    error = "10.0.0.2:9090: no answer"
    proof = Proof(trouble=error, problems=(error,), doubts=(error,))
    moments = (ActionState("close", "e", "End", "failed", error, refused=error),)
    recording = Recording()
    recording.note(snapshot(0, proof=proof, queues=(Queue("collector-1", "hbase", 0, 0, 0, error),), moments=moments))
    text = json.dumps(recording.changes())
    assert ("10.0.0" in text, text.count("collector-1: no answer")) == (False, 5)


@pytest.mark.parametrize(
    ("message", "public"),
    [
        ("at 10.0.0.2:9090, 10.0.0.25 and 10.0.0.2.", "at store-1, a host and store-1."),
        ("http://10.0.0.2:8080/ready or https://cache.example.com/x.", "store-1/ready or a host."),
        ("db.example.com and db.example.com:22 and other.example.com:6379", "store-2 and store-2 and a host"),
        ("[2001:db8::1]:9090, fe80::1 and ip-10-1-2-3.ec2.internal", "a host, a host and a host"),
        ("('127.0.0.1', 6379)", "('a host', 6379)"),
        ("1.002.000 Stimmen um 20:15:00, sha256 b53e54…", "1.002.000 Stimmen um 20:15:00, sha256 b53e54…"),
    ],
)
def test_addresses_of_all_kinds_are_replaced(message: str, public: str) -> None:
    nodes = {"store-1": "10.0.0.2", "store-2": "db.example.com", "a": "127.0.0.1", "b": "127.0.0.1"}
    assert HostNames({"name": name, "address": address} for name, address in nodes.items()).replace(message) == public


def test_a_reset_begins_a_new_recording() -> None:
    recording = Recording(every_ms=1)
    for at_ms, last, meeting in ((0, 7, 0), (10, 0, 1), (20, 7, 0), (30, 3, 1)):
        recording.note(snapshot(at_ms, last, meeting=meeting))
    assert [(each["show"], each["counter"]["last"]) for each in played(recording)] == [("quiz", 0), ("quiz", 3)]


def test_the_joined_scripts_declare_no_name_twice() -> None:
    before, _, rest = html(Recording()).decode().partition("= (() => {\n// The map")
    outside_of_map = before + rest.partition("\n})()")[2]
    names = re.findall(r"^(?:const|let|(?:async )?function) (\w+)", outside_of_map, re.MULTILINE)
    assert "show" in names and sorted(names) == sorted(set(names))
