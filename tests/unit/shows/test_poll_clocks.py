"""The majority of clocks decides when a poll closes, and which collector is named."""

import threading
import time
from unittest.mock import Mock

import pytest

from primetime.shows.polls import clocks
from primetime.shows.polls.clocks import Clocks, Offset, agree

RIGHT, AHEAD, SLOW_ANSWER = Offset(-3, 4), Offset(60_000, 60_005), Offset(-1400, 30)


@pytest.mark.parametrize(
    ("collectors", "redis", "wanted"),
    [
        ({}, [], Clocks()),
        ({"c1": RIGHT, "c2": SLOW_ANSWER}, [AHEAD], Clocks()),
        ({"c1": AHEAD, "c2": RIGHT}, [], Clocks(0, {"c1": 60_000})),
        ({"c1": AHEAD}, [RIGHT], Clocks(0, {"c1": 60_000})),
        ({"c1": AHEAD}, [], Clocks(60_000)),
        ({"c1": AHEAD, "c2": AHEAD, "c3": RIGHT}, [AHEAD], Clocks(60_000, {"c3": -59_996})),
    ],
)
def test_one_wrong_clock_does_not_move_the_time(collectors, redis, wanted):
    assert agree(collectors, redis) == wanted


@pytest.mark.parametrize("redis_ms", [-60_000, -700, -400, 0, 400, 700, 60_000])
@pytest.mark.parametrize("collectors", [{}, {"c1": RIGHT}, {"c1": RIGHT, "c2": SLOW_ANSWER}, {"c1": Offset(0, 900)}])
def test_redis_cannot_outvote_collectors_that_agree_with_this_machine(collectors, redis_ms):
    assert agree(collectors, [Offset(redis_ms, redis_ms + 5)]) == agree(collectors) == Clocks()


@pytest.mark.parametrize(("ahead_ms", "requests"), [(0, 0), (60_000, 1)])
def test_redis_is_asked_only_if_a_collector_differs(monkeypatch, ahead_ms, requests):
    monkeypatch.setattr(clocks, "_collector_time", lambda *_: clocks._Reading(Clocks(ahead_ms).now_ms(), 1))
    client = Mock(time=Mock(side_effect=lambda: divmod(time.time_ns() // 1000, 1_000_000)))
    assert clocks.CollectorClocks({"c1": ("collector", 1)}).agree_with(client).ahead_ms == 0
    assert client.time.call_count == requests


def test_a_login_that_hangs_is_not_waited_for(monkeypatch):
    def ask(address, port):
        if address == "silent":
            released.wait(60)
        return clocks._Reading(Clocks().now_ms(), 1, address)

    released = threading.Event()
    monkeypatch.setattr(clocks, "_collector_time", ask)
    monkeypatch.setattr(clocks, "RESPONSE_S", 0.01)
    assert clocks.CollectorClocks({"c1": ("silent", 1), "c2": ("marked", 1)}).agree_with(None).tokens == ("marked",)
    released.set()
