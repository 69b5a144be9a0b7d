"""When the table of events is split, and where."""

from datetime import UTC, datetime

import pytest

from primetime.topology import parse
from roles.hbase.declared_tables import missing_splits, salt_splits
from roles.hbase.regions import rewritable_mb

EVENING = """\
name: evening
provider: nspawn
image: bookworm
shows:
  - {name: quiz, start: "2030-01-05 20:00", time_zone: UTC, lasts: 1h, lead: 30m, overrun: 30m, updates: 10, within: 5s}
groups:
  cache: {roles: [redis], count: 1, memory_mb: 256}
"""


@pytest.mark.parametrize(("before", "after", "splits"), [(8, 8, 0), (8, 24, 16), (8, 80, 56), (32, 24, 0)])
def test_a_table_is_split_only_if_it_has_too_few_regions(before, after, splits):
    assert len(missing_splits([b"", *salt_splits(before)], salt_splits(after))) == splits


def test_regions_within_one_salt_do_not_spread_a_show():
    assert missing_splits([b"", b"\0quiz"], salt_splits(2)) == [b"\x20"]


def test_a_missing_table_is_not_split():
    assert missing_splits([], salt_splits(8)) == []


@pytest.mark.parametrize(("hour", "minute", "megabytes"), [(19, 0, 3000), (19, 25, 0), (20, 30, 0), (21, 29, 0)])
def test_no_compaction_of_a_split_reaches_into_a_show(hour, minute, megabytes):
    assert rewritable_mb(parse(EVENING, "t.yml"), 5, datetime(2030, 1, 5, hour, minute, tzinfo=UTC)) == megabytes
