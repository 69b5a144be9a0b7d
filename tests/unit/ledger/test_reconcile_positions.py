"""The last position of Redis from which a recount may begin, and the first from which it may not."""

import pytest

from primetime.data.storage.counts import catch_up
from primetime.data.storage.spool.directory import SegmentId
from primetime.data.storage.tables.ledger import DONE, OPEN, Row
from primetime.shows.ledger import reconcile
from primetime.shows.ledger.spool_survey import SurveyedSpool


@pytest.mark.parametrize(
    ("state", "removed", "last", "beyond"),
    [(OPEN, 0, "1:50", "1:51"), (OPEN, 0, "1:50", "2:0"), (DONE, 0, "2:0", "3:0"), (OPEN, 1, "1:51", "3:0")],
)
def test_hbase_must_have_all_that_redis_has_counted_and_the_spool_still_has(state, removed, last, beyond):
    rows = {SegmentId("s", 1): Row(state, bytes=50)}
    assert [catch_up.late_sources(rows, {"s": position}, {"s": removed}) for position in (last, beyond)] == [
        [],
        ["s"],
    ]


@pytest.mark.parametrize(("position", "corrected"), [("3:0", {}), ("3:1", {"s": "3:0"})])
def test_only_a_position_beyond_the_start_of_the_next_segment_is_corrected(position, corrected):
    assert reconcile._corrected_positions({"s": position}, [SurveyedSpool("c-1", 0, {"s": 2})]) == corrected
