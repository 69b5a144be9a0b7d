"""A replay has the shape of a stored show, and nothing that identifies its viewers."""

import json
from collections import Counter
from typing import Any

import pytest

from primetime.core.errors import UsageError
from primetime.core.event import ulid
from primetime.shows.drills import replay
from primetime.shows.rehearsal.ids import new_run
from primetime.shows.rehearsal.plan import Plan
from tests.support.hbase.memory_hbase import ReadHbase

PLAN = Plan("drill", 1, 60, start_pos_ms=120_000)


def event(number: int, pos_ms: int = 5000, **fields: Any) -> bytes:
    return json.dumps({"id": ulid(1, number), "show": "quiz", "pos_ms": pos_ms, **fields}).encode()


def replayed(stored: list[bytes], factor: float = 1) -> list[dict[str, Any]]:
    return [json.loads(body) for body in replay.disguised(stored, 4000, factor, new_run(2), PLAN).bodies]


def test_a_replay_does_not_vote_in_a_declared_poll() -> None:
    stored = [event(1, user="anna", type="vote", data={"poll": "final", "choice": "b"})]
    (body,) = replay.disguised(stored, 4000, 1, new_run(2), PLAN, ["final"]).bodies
    assert json.loads(body)["data"]["poll"] == "replay-final"


def test_only_type_poll_choice_and_size_are_kept() -> None:
    data = {"poll": "q1", "choice": "b", "mail": "anna@example.org", "place": [52.52, 13.4]}
    vote, other = replayed(
        [
            event(1, user="anna", type="vote", data=data, at=17, ip="192.0.2.7"),
            event(2, type="chat", data={"choice": "anna"}),
        ]
    )
    assert vote.pop("user").startswith("drill-")
    assert vote.pop("id") not in (ulid(1, 1), other["id"])
    assert len(json.dumps(vote["data"], separators=(",", ":"))) == len(json.dumps(data, separators=(",", ":")))
    assert set(vote["data"].pop("pad")) == {"x"}
    assert vote == {"show": "drill", "pos_ms": 121_000, "type": "vote", "data": {"poll": "q1", "choice": "b"}}
    assert "anna" not in json.dumps(other) and "user" not in other


def test_a_viewer_has_one_pseudonym_for_each_copy_and_others_in_the_next_drill() -> None:
    stored = [event(1, user="anna"), event(2, user="ben"), event(3, user="anna")]
    first, second = (Counter(each["user"] for each in replayed(stored, 3)) for _ in range(2))
    assert sorted(first.values()) == [1, 1, 1, 2, 2, 2]
    assert not first.keys() & second.keys()


def test_a_fraction_selects_whole_viewers() -> None:
    viewers = Counter(each["user"] for each in replayed([event(n, user=f"u-{n // 2}") for n in range(4000)], 0.5))
    assert set(viewers.values()) == {2}
    assert 800 < len(viewers) < 1200  # nine standard deviations


def test_too_many_events_and_none_are_refused(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(replay, "MAX_EVENTS", 6)
    assert len(replayed([event(1), event(2)], 3)) == 6
    with pytest.raises(UsageError, match="more than 6 events"):
        replayed([event(1)], 7)
    with pytest.raises(UsageError, match="no events"):
        replayed([])


def test_the_busiest_minute_is_found() -> None:
    hbase = ReadHbase()
    assert replay.busiest_minute(hbase, "quiz") is None
    for number, second in enumerate([0, 0, 0, 500, 900, 930, 958, 959, 961]):
        hbase.store(event(number, second * 1000))
    assert replay.busiest_minute(hbase, "quiz") == 900
