"""A batch's rows and dead letters do not depend on the number of events that are checked together."""

from primetime.core.event import digest, qualifier, row_key, unverified
from primetime.data.storage.spool.directory import SegmentId
from primetime.data.storage.spool.record import Record
from primetime.data.storage.tables.batch import CHUNK_EVENTS, Batch
from tests.support.shipping import RECEIVED_MS, SHOW, SPOOL, event

SEGMENT = SegmentId(f"{SPOOL}-w00", 1)
BAD = b'{"id":"nonsense"}'


def test_every_event_is_in_its_row_or_a_dead_letter_that_names_its_place() -> None:
    events = [event(number, pos_ms=number * 100) for number in range(3 * CHUNK_EVENTS + 7)]
    unfit = [0, CHUNK_EVENTS + 1, len(events) - 1]
    for index in unfit:
        events[index] = BAD
    batch = Batch()
    batch.add(
        SEGMENT, [Record(0, 40, 4000, RECEIVED_MS, events), Record(4000, 4040, 5000, RECEIVED_MS + 1, events[1:3])]
    )
    fit = [(each, RECEIVED_MS) for each in events if each != BAD]
    fit += [(each, RECEIVED_MS + 1) for each in events[1:3]]
    rows: dict[bytes, list[tuple[bytes, bytes, int]]] = {}
    for each, at_ms in fit:
        id_ = each[7:33]
        pos_ms = int(each.partition(b'"pos_ms":')[2].partition(b",")[0])
        rows.setdefault(row_key(id_, SHOW.encode(), pos_ms), []).append((qualifier(id_, each), each, at_ms))
    assert dict(batch.rows) == rows
    assert [(letter.offset, letter.index, letter.event) for letter in batch.dead] == [
        (0, index, BAD) for index in unfit
    ]
    progress = batch.progress[SEGMENT]
    assert (progress.stored, progress.unfit) == ({SHOW: len(fit)}, {None: 3})
    assert (batch.events, progress.records, progress.bytes) == (len(events) + 2, 2, 5000)


def test_an_unverified_event_is_a_cell_beside_the_verified_one_whichever_comes_first() -> None:
    own = event(1)
    id_ = own[7:33]
    cells = [id_ + digest(own), id_ + unverified(digest(own))]
    for marks in ((0, 1), (1, 0)):
        batch = Batch()
        batch.add(
            SEGMENT, [Record(at, at, at + 1, RECEIVED_MS, [own], unverified=each) for at, each in enumerate(marks)]
        )
        (row,) = batch.rows.values()
        assert sorted(row) == sorted((cell, own, RECEIVED_MS) for cell in cells)


def test_of_a_large_record_exactly_the_last_events_are_unverified() -> None:
    events = [event(number, pos_ms=0) for number in range(2 * CHUNK_EVENTS + 50)]
    events[5] = events[-5] = BAD
    batch = Batch()
    batch.add(SEGMENT, [Record(0, 40, 4000, RECEIVED_MS, events, unverified=CHUNK_EVENTS + 7)])
    verified = len(events) - CHUNK_EVENTS - 7
    found = {name for row in batch.rows.values() for name, _, _ in row}
    digests = [digest(each) for each in events[:verified]] + [unverified(digest(each)) for each in events[verified:]]
    assert found == {each[7:33] + own for each, own in zip(events, digests, strict=True) if each != BAD}
    assert [letter.verified for letter in batch.dead] == [True, False]
    assert [b"unverified" in dict((name, value) for name, value, _ in each.cells()) for each in batch.dead] == [
        False,
        True,
    ]
