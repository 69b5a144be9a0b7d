"""`bench poll --beside` prints each goal as the right ratio."""

from bench.poll_beside import Measured, goals
from bench.poll_timing import Timing


def poll(accept_s, final_s):
    return Timing(accept_s, 0, 0, 0, final_s, 0, 0, 0, 0)


def test_each_demo_has_its_own_multiples_and_the_times_are_medians():
    before = [Measured(poll(5, 10), poll(5, 20), [4, 5]), Measured(poll(4, 12), poll(6, 24), [5, 9])]
    now = [Measured(poll(5, 8), poll(5, 6), [4, 4]), Measured(poll(6, 9), poll(4, 5), [1, 8])]
    assert [row[1:4] for row in goals(before, now)] == [
        ("2.00", "1.60", "0.80"),
        ("4.00", "1.20", "0.30"),
        ("3.00", "1.50", "0.50"),
        ("4.00", "1.25", "0.31"),
        ("11.00", "8.50", "0.77"),
        ("22.00", "5.50", "0.25"),
        ("5.00", "4.00", "0.80"),
    ]
