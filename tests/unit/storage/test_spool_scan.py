"""A scan lists the spool again only if it may have changed."""

import os
from types import SimpleNamespace

import pytest

from primetime.data.storage.spool import directory
from primetime.data.storage.spool.directory import Spool
from tests.support.shipping import Writer

CHANGED_NS = 1_800_000_000 * 10**9


@pytest.mark.parametrize(
    ("first_scan_ms", "second_scan_ms", "is_listed"),
    [
        pytest.param(9, 500, True, id="first scan in the tick of the last change"),
        pytest.param(100, 500, False, id="first scan after that tick"),
        pytest.param(-5000, -4500, False, id="clock set back"),
        pytest.param(100, 1101, True, id="a second later"),
    ],
)
def test_the_same_mtime_is_trusted_only_after_its_tick_and_for_a_second(
    tmp_path, monkeypatch, first_scan_ms, second_scan_ms, is_listed
):
    spool = Spool(tmp_path)

    def scan_at(at_ms):
        clock = SimpleNamespace(time_ns=lambda: CHANGED_NS + at_ms * 10**6, monotonic=lambda: at_ms / 1000)
        monkeypatch.setattr(directory, "time", clock)
        os.utime(tmp_path, ns=(CHANGED_NS, CHANGED_NS))
        return spool.scan()

    assert scan_at(first_scan_ms) == {}
    Writer(tmp_path).seal()
    assert bool(scan_at(second_scan_ms)) is is_listed
