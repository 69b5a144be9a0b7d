"""The longest pause, from the times at which events were sent and came through."""

import pytest

from primetime.shows.drills.checks import Times, longest_pause


@pytest.mark.parametrize(
    ("times", "pause"),
    [
        ([(11, 12), (12, 20), (13, 20), (20, 21)], (8, 12, True)),
        ([(11, 12), (12, None), (13, None)], (18, 12, False)),
        ([(11, 12), (12, None), (13, 14)], (2, 12, True)),  # one event waits on a dead collector
        ([(1, 9), (5, 13), (13, 14)], (3, 10, True)),  # the scenario began at 10
    ],
)
def test_a_pause_lasts_until_the_event_or_a_later_one_is_through(
    times: Times, pause: tuple[float, float, bool]
) -> None:
    assert longest_pause(times, since=10, now=30) == pause
