"""`bench poll --beside` prints each goal as the right ratio."""

from bench.poll_beside import Measured, goals
from bench.poll_timing import Timing


def poll(final_s: float, cpu_s: float, regionserver_cpu_s: float = 0) -> Timing:
    return Timing(5, 1, 2, 3, final_s, cpu_s, 100, regionserver_cpu_s, regionserver_cpu_s)


def test_each_goal_has_both_figures_and_their_ratio():
    before = Measured(40, 4, 2, [poll(20, 2), poll(15, 2)], [poll(9, 2, 12), poll(9, 2, 8)])
    now = Measured(30, 5, 2, [poll(10, 1), poll(5, 1)], [poll(9, 1, 10), poll(9, 9, 6)])
    assert [row[1:] for row in goals(before, now)] == [
        ("4.00", "2.00", "", "at most 2"),
        ("3.00", "1.00", "", "at most 2"),
        ("2.00", "1.00", "0.50", "at most 0.87"),
        ("20.00", "16.00", "0.80", "at most 0.85"),
        ("2.00", "2.00", "1.00", "at most 1"),
        ("40.00", "30.00", "0.75", "at most 1"),
        ("4.00", "5.00", "1.25", "at most 1"),
    ]


def test_processes_have_no_large_heap_and_no_converge():
    measured = Measured(demo_s=20, accept_s=2, polls=[poll(10, 1)])
    assert [row[0].split()[0] for row in goals(measured, measured)] == ["burst", "poll", "accepting", "demo:"]
