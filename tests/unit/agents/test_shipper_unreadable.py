"""A disk cannot read one segment: it is named and kept, and everything else continues."""

import errno
import os
from collections.abc import Callable
from pathlib import Path

import pytest

from primetime.agents.shipper import status
from primetime.agents.shipper.orphan_segments import OrphanCloser
from primetime.agents.shipper.spool_survey import survey
from primetime.data.storage.spool import segment_reader
from primetime.data.storage.spool.directory import Spool
from primetime.data.storage.spool.segment_stream import SourceReader
from tests.support.shipper.hbase_sink import FIRST, SECOND, THIRD, ship, sink
from tests.support.shipper.orphans import close_orphans
from tests.support.shipping import SPOOL, MemoryHbase, Writer, event

Bad = Callable[[str, int], None]


@pytest.fixture
def bad_block(monkeypatch: pytest.MonkeyPatch) -> Bad:
    """Makes a segment unreadable from a byte on, and its reader impatient."""
    broken: dict[str, int] = {}
    pread = os.pread

    def failing(fd: int, length: int, offset: int) -> bytes:
        at = broken.get(Path(f"/proc/self/fd/{fd}").readlink().stem, 1 << 60)
        if offset >= at:
            raise OSError(errno.EIO, os.strerror(errno.EIO))
        return pread(fd, min(length, at - offset), offset)

    monkeypatch.setattr(os, "pread", failing)
    monkeypatch.setattr(
        segment_reader.SegmentReader.__init__, "__kwdefaults__", {"error_timeout_s": 0, "unsplit": False}
    )
    return broken.__setitem__


def scene(spool: Path) -> int:
    """Three segments; where the second record of the second begins."""
    Writer(spool, 1).write(event(1)).seal()
    writer = Writer(spool, 2).write(event(2))
    place = writer.bytes
    writer.write(event(3)).seal()
    Writer(spool, 3).write(event(4)).seal()
    return place


def test_all_other_segments_and_the_part_before_the_bad_block_are_stored(tmp_path: Path, bad_block: Bad) -> None:
    place = scene(tmp_path)
    bad_block(SECOND, place + 10)
    hbase = MemoryHbase()
    shipper = sink(tmp_path, hbase)
    ship(shipper, lambda: len(hbase.events()) == 3 and bool(shipper.report()["kept"]))
    assert hbase.events() == [event(1), event(2), event(4)]
    assert shipper.report()["kept"] == {SECOND: f"corrupt at byte {place}: cannot be read: Input/output error"}
    assert hbase.ledger(SECOND)["state"] == "corrupt"


def test_a_short_disk_error_is_retried(tmp_path: Path, bad_block: Bad, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(
        segment_reader.SegmentReader.__init__, "__kwdefaults__", {"error_timeout_s": 60, "unsplit": False}
    )
    bad_block(SECOND, scene(tmp_path) + 10)
    hbase = MemoryHbase()
    shipper = sink(tmp_path, hbase)
    ship(shipper, lambda: len(hbase.events()) == 3)
    bad_block(SECOND, 1 << 60)
    ship(shipper, lambda: not Spool(tmp_path).scan())
    assert hbase.events() == [event(number) for number in (1, 2, 3, 4)]


def test_a_segment_that_cannot_be_opened_is_kept_and_the_others_are_stored(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    scene(tmp_path)
    opened = Spool.open

    def failing(self: Spool, segment: object) -> int:
        if str(segment) == SECOND:
            raise OSError(errno.EUCLEAN, os.strerror(errno.EUCLEAN))
        return opened(self, segment)  # type: ignore[arg-type]

    monkeypatch.setattr(Spool, "open", failing)
    hbase = MemoryHbase()
    shipper = sink(tmp_path, hbase)
    ship(shipper, lambda: len(hbase.events()) == 2 and SECOND in shipper.report()["kept"])
    assert survey(Spool(tmp_path), {})["segments"][SECOND]["fault"]["reason"].startswith("cannot be read")
    assert status.compose(Spool(tmp_path), {}, trouble="")["segments"] > 0


def test_redis_counts_what_comes_after_it(tmp_path: Path, bad_block: Bad) -> None:
    bad_block(SECOND, scene(tmp_path) + 10)
    spool, found = Spool(tmp_path), list[bytes]()
    feed = SourceReader(spool, f"{SPOOL}-w00", "")
    while move := feed.next({segment.number: kind for segment, kind in spool.scan().items()}, 10):
        found += move.events
        feed.advance(move)
    assert (found, feed.position) == ([event(1), event(2), event(4)], "4:0")


def test_other_dead_writers_segments_are_closed(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    for number in (1, 2, 3):
        Writer(tmp_path, number).write(event(number)).die()
    closes = OrphanCloser._close

    def failing(self: OrphanCloser, segment: object, fd: int) -> None:
        if str(segment) == FIRST:
            raise OSError(errno.EIO, os.strerror(errno.EIO))
        closes(self, segment, fd)  # type: ignore[arg-type]

    monkeypatch.setattr(OrphanCloser, "_close", failing)
    monkeypatch.setattr(f"{OrphanCloser.__module__}.DEAD_AFTER_S", 0)  # so that all are due in the same pass
    warden, spool = OrphanCloser(Spool(tmp_path)), Spool(tmp_path)
    with pytest.raises(OSError, match=f"{FIRST}: its writer is dead"):
        close_orphans(warden, 3)
    assert [path.stem for path in sorted(spool.directory.glob("*.closed"))] == [SECOND, THIRD]


def test_a_segment_that_cannot_be_removed_stops_nothing(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """A file system that went read-only after an error."""

    def failing(self: Spool, segment: object) -> None:
        tried.add(segment)
        raise OSError(errno.EROFS, os.strerror(errno.EROFS))

    tried: set[object] = set()
    monkeypatch.setattr(Spool, "remove", failing)
    scene(tmp_path)
    hbase = MemoryHbase()
    shipper = sink(tmp_path, hbase, passed=lambda segment: False, grace_s=0.01)
    ship(shipper, lambda: len(hbase.events()) == 4 and len(shipper.report()["done"]) == len(tried) == 3)
    puts = hbase.calls.count(("put", "ledger"))
    shipper.step()
    assert hbase.calls.count(("put", "ledger")) == puts, "it is noted once that Redis was not waited for"
