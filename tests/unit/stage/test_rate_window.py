"""The numbers of the last five seconds, calculated from readings of a counter."""

import threading
from bisect import bisect_left

import pytest

from primetime.shows.stage import rate_window
from primetime.shows.stage.rate_window import HISTORY_S, STEP_S, Window


def filled(seconds: int, per_second: int, start_s: float = 100.0) -> Window:
    window = Window()
    for quarter in range(4 * seconds + 1):
        window.add(start_s + quarter / 4, 1000 + quarter * per_second // 4)
    return window


def test_the_last_five_seconds_count_and_older_ones_do_not() -> None:
    window = filled(20, 40)
    assert window.within(120.0) == 200
    assert window.rate(120.0) == 40


def test_between_two_readings_a_counter_stands_in_proportion() -> None:
    window = Window()
    window.add(0.0, 0)
    window.add(4.0, 400)
    assert window.within(4.0, 1.0) == 100


def test_events_from_before_the_first_reading_do_not_count() -> None:
    window = Window()
    window.add(50.0, 1_000_000)
    assert (window.within(50.0), window.rate(50.0), window.total) == (0, 0, 1_000_000)


def test_without_news_the_count_goes_down_to_nothing() -> None:
    assert filled(20, 40).within(122.5) == 100
    assert filled(20, 40).within(126.0) == 0


def test_the_rate_survives_a_counter_reset() -> None:
    window = filled(20, 40)
    window.add(120.25, 5)
    window.add(120.50, 25)
    assert window.within(120.5) == 20
    assert window.total == 25


def test_events_between_distant_readings_are_not_taken_for_a_burst() -> None:
    window = filled(20, 40)
    window.add(200.0, 900_000)
    assert window.within(200.0) == 0


@pytest.mark.parametrize("now", [120.0, 120.1, 120.4])
def test_a_step_of_the_history_keeps_its_value_while_it_moves_left(now: float) -> None:
    history = filled(20, 40).history(now)
    assert len(history) == HISTORY_S / STEP_S
    assert history[-40:] == (40,) * 40
    assert history[0] == 0


def test_old_readings_are_removed() -> None:
    window = filled(600, 4)
    assert len(window._times) < 4 * 70


def test_a_counter_that_restarts_during_a_read_waits_for_that_read(monkeypatch) -> None:
    window = filled(20, 40)
    restart = threading.Thread(target=window.add, args=(121.0, 0))

    def search_then_restart(times, at_s):
        place = bisect_left(times, at_s)
        if restart.ident is None:
            restart.start()
            restart.join(0.1)
        return place

    monkeypatch.setattr(rate_window, "bisect_left", search_then_restart)
    assert window._at(110.0) == 1400
    restart.join()
    assert window.total == 0
