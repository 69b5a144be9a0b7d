"""Ships a spool into HBase in memory."""

import contextlib
import time
from collections.abc import Callable
from pathlib import Path

from primetime.agents.shipper.hbase_sink import HbaseSink
from primetime.agents.shipper.segment_cleanup import OtherSink
from primetime.data.storage.hbase import HbaseUnavailable
from primetime.data.storage.spool.directory import SegmentId, Spool
from tests.support.shipping import SHOW, SPOOL, MemoryHbase
from tests.support.waiting import stretch

FIRST, SECOND, THIRD = (f"{SPOOL}-w00-{number:010d}" for number in (1, 2, 3))


def sink(
    spool: Path, hbase: MemoryHbase, *, passed: Callable[[SegmentId], bool] | None = None, **options: object
) -> HbaseSink:
    """`passed`, `grace_s` and `keep_s` are of a Redis."""
    if passed:
        times = {name: options.pop(name) for name in ("grace_s", "keep_s") if name in options}
        options["others"] = {"redis": OtherSink(passed, **{"grace_s": 0.0, **times})}  # type: ignore[arg-type]
    usual = {"for_events": hbase.another(), "batch_events": 4, "settle_s": 0}
    return HbaseSink(Spool(spool), hbase, **usual | options)  # type: ignore[arg-type]


def ship(shipper: HbaseSink, until: Callable[[], bool]) -> None:
    """Step until it is so; a call that failed is tried again."""
    deadline = time.monotonic() + stretch(20)
    while not until():
        with contextlib.suppress(HbaseUnavailable):
            shipper.step()
        assert time.monotonic() < deadline, shipper.report()


def empty(spool: Path) -> Callable[[], bool]:
    return lambda: not Spool(spool).scan()


def ended(hbase: MemoryHbase, name: str) -> Callable[[], bool]:
    return lambda: hbase.ledger(name).get("state", "open") != "open"


def outcome(hbase: MemoryHbase) -> dict[str, tuple[str, ...]]:
    """The final ledger, by segment; what is read and stored of the show is what is read and stored at all."""
    found = {}
    for name in hbase.tables["ledger"]:
        row = hbase.ledger(name.decode())
        assert [row.get(f"{key}:{SHOW}", "0") for key in ("read", "stored")] == [row["read"], row["stored"]]
        found[name.decode()] = tuple(row[key] for key in ("state", "read", "stored", "dead", "records"))
    return found
