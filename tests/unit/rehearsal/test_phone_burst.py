"""The benchmarks' phones send a rehearsal's votes, with ids of the form that the JavaScript client makes."""

import json
import re
from itertools import pairwise

import pytest

from bench.phones import CLOCK_ERROR_MS, DELAYS_MS, PhoneBurst, read_assignment
from primetime.core.event import ULID, ulid_time_ms
from primetime.shows.rehearsal.ids import new_run
from primetime.shows.rehearsal.plan import Burst, Plan
from primetime.shows.rehearsal.worker_messages import WorkerAssignment

START_MS = 1_800_000_000_000
PLAN = Plan("quiz", 2000, 5, poll="final")
RUN = new_run(START_MS)


def decoded(burst: Burst) -> list[dict]:
    return [json.loads(event) for event in burst.events(range(PLAN.updates))]


def test_only_ids_and_positions_differ_from_a_rehearsal():
    for phone, rehearsed in zip(decoded(PhoneBurst(RUN, PLAN)), decoded(Burst(RUN, PLAN)), strict=True):
        assert phone | {"id": rehearsed["id"], "pos_ms": rehearsed["pos_ms"]} == rehearsed


def test_ids_have_the_clock_of_their_phone_and_do_not_count_up():
    ids = [event["id"] for event in decoded(PhoneBurst(RUN, PLAN))]
    assert all(ULID.fullmatch(each) and re.fullmatch(".{10}00.{14}", each) for each in ids)
    assert all(-CLOCK_ERROR_MS <= ulid_time_ms(each) - START_MS < 5000 + CLOCK_ERROR_MS for each in ids)
    assert len({each[12:] for each in ids}) == len(ids)
    assert 0.4 < sum(later < earlier for earlier, later in pairwise(ids)) / len(ids) < 0.6


@pytest.mark.parametrize(("delays_ms", "seconds"), [(DELAYS_MS, 25), (0, 1)])
def test_a_generator_process_sends_the_delayed_positions(delays_ms, seconds):
    share = WorkerAssignment(PhoneBurst(RUN, PLAN, delays_ms), [("127.0.0.1", 1)], 1)
    events = decoded(read_assignment(share.to_json()).burst)
    assert events == decoded(share.burst)
    assert len({event["pos_ms"] // 1000 for event in events}) == seconds
