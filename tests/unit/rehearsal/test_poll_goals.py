"""`bench poll --beside` prints each goal as the right ratio."""

from collections import Counter

from bench.poll_beside import Measured, goals
from bench.poll_timing import RESULT, Timing


def poll(accept_s, final_s):
    return Timing(accept_s, 0, 0, final_s, 0, 0, 0, Counter({RESULT: 500 * final_s, "shipper": 1000}))


def test_the_figures_are_medians_of_the_demos():
    before = [Measured(poll(5, 10), poll(5, 20), [4, 5]), Measured(poll(4, 12), poll(6, 24), [5, 9])]
    now = [Measured(poll(5, 8), poll(5, 6), [4, 4]), Measured(poll(6, 9), poll(4, 5), [1, 8])]
    rows = [row[1:4] for row in goals(before, now)]
    assert rows[1:6] == [
        ("11.00", "8.50", "0.77"),
        ("2.50", "1.55", "0.62"),
        ("6.50", "5.25", "0.81"),
        ("5.50", "4.25", "0.77"),
        ("4.50", "5.50", "1.22"),
    ]
    assert (rows[7], rows[-1]) == (("22.00", "5.50", "0.25"), ("5.00", "4.00", "0.80"))
