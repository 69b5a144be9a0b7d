"""Old shows are those before the latest ones, and no show that phones may still send to."""

import json
import random
from dataclasses import replace
from datetime import UTC, datetime, timedelta

import pytest

from primetime.core.event import SALTS, row_prefix
from primetime.data.storage.tables import erasures
from primetime.data.storage.tables.ledger import TABLE
from primetime.shows.erasure.retention import find_stored, may_receive, old, received_shows, stored_since_ms
from primetime.topology import Topology
from primetime.topology.shows.declared_shows import Show
from primetime.topology.shows.series import broadcast_named, calendar_entries
from tests.support.hbase.memory_hbase import ReadHbase

DAY_MS = 86_400_000
NOW = datetime(2026, 12, 12, 21, tzinfo=UTC)
WEEKLY = Show("quiz", datetime(2026, 11, 28, 20, 35), "UTC", 5400, 0, 1000, 5, repeat_days=7)


def stored(**events: int) -> ReadHbase:
    """One show a day, in this order; each has one event in HBase and the rest only in the ledger."""
    hbase = ReadHbase()
    for day, (show, count) in enumerate(events.items(), start=1):
        event = {"id": f"01ARZ3NDEKTSV4RRFFQ69G5F{day:02}", "show": show, "pos_ms": 5000, "user": "anna"}
        hbase.store(json.dumps(event).encode())
        for part, at in ((count // 2, day - 1), (count - count // 2, day)):
            row = f"collector-1-w00-{day * 10 + at:010}".encode()
            hbase.put(TABLE, {row: [(f"read:{show}".encode(), str(part).encode(), at * DAY_MS)]})
    return hbase


def names(hbase: ReadHbase, keep: int, *declared: str, now: datetime = NOW, days: int = 0) -> list[str]:
    topology = Topology(
        "t", "nspawn", "bookworm", ("quiz", *declared), (), timed=(WEEKLY,), keep_shows=keep, keep_days=days
    )
    return [past.show for past in old(hbase, topology, now)]


def test_broadcasts_are_old_by_their_date_and_neither_a_coming_one_nor_the_bare_name_displaces_one() -> None:
    in_order_of_last_event = ("quiz-20261205", "quiz-20261212", "quiz-20261128", "quiz-20261219", "quiz")
    hbase = stored(**dict.fromkeys(in_order_of_last_event, 5000))
    assert names(hbase, 2) == ["quiz-20261128"]
    assert names(hbase, 1) == ["quiz-20261205", "quiz-20261128"]
    assert [len(names(hbase, 2, now=NOW.replace(hour=20, minute=minute))) for minute in (34, 35)] == [0, 1]


def test_a_broadcast_may_receive_events_until_its_end():
    topology = Topology("t", "nspawn", "bookworm", ("quiz",), (), timed=(WEEKLY,))
    end = broadcast_named(topology, "quiz-20261128").until
    ends = [end - timedelta(seconds=1), end]
    assert [may_receive(topology, "quiz-20261128", now) for now in ends] == [True, False]


def test_the_latest_shows_are_kept() -> None:
    hbase = stored(a=5000, b=5001, c=5000, d=5000)
    assert [(each.show, each.events, each.last_ms // DAY_MS) for each in received_shows(hbase)] == [
        ("d", 5000, 4),
        ("c", 5000, 3),
        ("b", 5001, 2),
        ("a", 5000, 1),
    ]
    assert names(hbase, 1) == ["c", "b", "a"]
    assert names(hbase, 3) == ["a"]
    assert names(hbase, 4) == []


def test_a_declared_show_is_never_old() -> None:
    assert names(stored(a=5000, b=5000, c=5000), 1, "a") == ["b"]


def test_names_that_someone_made_up_do_not_displace_a_show() -> None:
    hbase = stored(a=50_000, typo=1, b=50_000, test=49, small=50)
    assert names(hbase, 2) == ["typo", "a"]  # "small" and b are kept; "test" is later than b


def test_drills_do_not_displace_a_show() -> None:
    assert names(stored(a=5000, b=5000, drill=5000), 1, "drill") == ["a"]


def with_rows(slices: dict[str, range | list[int]]) -> ReadHbase:
    hbase = ReadHbase()
    for show, numbers in slices.items():
        hbase.put("events", {row_prefix(number, show.encode(), 7): [(b"id", b"{}", 1)] for number in numbers})
    hbase.calls.clear()
    return hbase


@pytest.mark.parametrize("seed", range(5))
def test_a_show_is_found_by_one_event_in_any_slice_and_never_by_its_neighbour_s(seed: int) -> None:
    draw = random.Random(seed)
    shows = ["a", "a-1", "a-10", "a-2", "a0", "b", "b-1", "bb", "c", "quiz", "quiz-20261128", "z"]
    slices = {show: [draw.choice((0, 1, SALTS - 1))] for show in draw.sample(shows, 6)}
    asked = draw.sample(shows, 9)
    assert find_stored(with_rows(slices), asked) == slices.keys() & asked


def test_deleted_shows_cost_one_request_each_and_one_for_each_slice_together() -> None:
    shows = [f"quiz-{number:03}" for number in range(200)]
    hbase = with_rows(dict.fromkeys(shows[-3:], range(SALTS)))
    assert find_stored(hbase, shows) == set(shows[-3:])
    assert len(hbase.calls) == len(shows) + SALTS - 1
    assert find_stored(hbase, []) == set()


def test_deleted_shows_do_not_count() -> None:
    hbase = stored(a=5000, b=5000, c=5000)
    for row in [row for row in hbase.tables["events"] if b"c\0" in row]:
        hbase.delete_rows("events", [row])
    assert names(hbase, 1) == ["a"]


def test_a_show_past_keep_days_is_old_even_among_the_latest_but_not_while_it_is_declared() -> None:
    hbase, now = stored(a=5000, b=5000, c=5000), datetime.fromtimestamp(12 * 86_400, UTC)
    assert names(hbase, 0, days=10, now=now) == ["a"]  # b's first events are older too, but not its last ones
    assert names(hbase, 3, days=10, now=now + timedelta(seconds=1)) == ["b", "a"]
    assert names(hbase, 1, days=99, now=now) == ["b", "a"]
    assert names(hbase, 0, "b", days=1, now=now) == ["c", "a"]
    assert names(hbase, 0, days=10**30) == names(hbase, 3) == []


def test_a_broadcast_is_as_old_as_its_start_whenever_its_events_came() -> None:
    hbase = stored(**dict.fromkeys(("quiz-20261128", "quiz-20261205", "quiz"), 5000))
    hbase.put(TABLE, {b"late": [(b"read:quiz-20261128", b"1", int(NOW.timestamp() * 1000))]})
    assert [names(hbase, 0, days=days) for days in (14, 15)] == [["quiz-20261128"], []]


def test_the_ticket_goes_by_the_oldest_events_that_are_still_stored() -> None:
    hbase = stored(**dict.fromkeys(("drill", "gala", "merged", "reused", "gone", "quiz-20261128"), 5000))
    hbase.store(b'{"id": "01ARZ3NDEKTSV4RRFFQ69G5FAA", "show": "merged", "pos_ms": 0}', 7)
    hbase.delete_rows("events", [row for row in hbase.tables["events"] if b"gone\0" in row])
    erasures.record(hbase, erasures.Erasures(shows={"reused": 3 * DAY_MS}))
    timed = (WEEKLY, replace(WEEKLY, name="gala", repeat_days=None))
    assert stored_since_ms(hbase, calendar_entries(Topology("t", "nspawn", "bookworm", (), (), timed=timed))) == {
        "gala": DAY_MS,  # although it has a new date
        "merged": 7,
        "reused": 4 * DAY_MS,
        "quiz-20261128": WEEKLY.start.replace(tzinfo=UTC).timestamp() * 1000,
    }
