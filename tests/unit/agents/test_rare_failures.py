"""The shipper, the guard and Spark's job after failures that their other tests do not cause."""

import errno
import json
import os
import time
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import msgspec
import pytest

from primetime.agents.audience import spark
from primetime.agents.guard.agent import Agent
from primetime.agents.shipper import exporter, hbase_sink, sink_kinds
from primetime.agents.shipper.orphan_segments import OrphanCloser
from primetime.agents.shipper.positioned_sink import AppliedBatch, PositionedSink
from primetime.agents.stream_reader import __main__ as stream_reader
from primetime.core.errors import PrimetimeError
from primetime.data.storage.hbase import HbaseUnavailable
from primetime.data.storage.spool.directory import Spool
from primetime.data.storage.spool.segment_stream import Move
from primetime.data.storage.warehouse.audiences import Config
from tests.support.aws.answers import Answers
from tests.support.shipper.hbase_sink import FIRST, empty, ship, sink
from tests.support.shipper.orphans import close_orphans
from tests.support.shipping import MemoryHbase, Writer, event


def test_a_guard_waits_for_logs_only_if_they_are_forwarded(tmp_path: Path) -> None:
    guard: Any = SimpleNamespace(_paths=SimpleNamespace(logged=tmp_path / "logged"))
    assert Agent._has_flushed_logs(guard)
    (tmp_path / "logged").touch()
    os.utime(tmp_path / "logged", (0, 0))
    assert not Agent._has_flushed_logs(guard)


@pytest.mark.parametrize(
    ("number", "raised"), [(errno.ECONNABORTED, ConnectionAbortedError), (errno.EINVAL, PrimetimeError)]
)
def test_the_exporter_ends_if_its_socket_fails_but_not_if_a_client_does(number: int, raised: type[Exception]) -> None:
    """socketserver ignores an OSError of `get_request`."""
    server = exporter._Server.__new__(exporter._Server)
    server.socket = SimpleNamespace(accept=Answers(OSError(number, os.strerror(number))))
    with pytest.raises(raised):
        server.get_request()


def test_a_sink_with_an_unknown_key_is_refused() -> None:
    with pytest.raises(PrimetimeError, match=r"\[redis\]: .*colour.*: missing or unknown: converge this host again"):
        sink_kinds.settings({"redis": {"colour": "red"}})


def test_events_are_stored_while_the_ledger_cannot_be_compared(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(hbase_sink, "COMPARE_EVERY_S", 0)
    hbase, writer = MemoryHbase(), Writer(tmp_path).write(event(1)).write(event(2))
    shipper = sink(tmp_path, hbase)
    ship(shipper, lambda: hbase.events())
    monkeypatch.setattr(shipper._ledger, "differing", compared := Answers(HbaseUnavailable("the gateway is down")))
    assert shipper._compare_with_ledger() == [] and compared.calls
    monkeypatch.undo()
    writer.seal()
    ship(shipper, empty(tmp_path))
    assert hbase.events() == sorted([event(1), event(2)])


def test_a_segment_stays_if_the_store_loses_it_just_before_its_removal(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The loss comes between the last comparison and the note that Redis was not waited for."""
    Writer(tmp_path).write(event(1)).seal()
    hbase, losses = MemoryHbase(), list[bool]()
    shipper = sink(tmp_path, hbase, passed=lambda segment: False)
    put_if = hbase.put_if

    def losing(table: str, puts: Any) -> set[bytes]:
        puts = list(puts)
        if "not waited for" in str(puts) and not losses:
            losses.append(True)
            for rows in hbase.tables.values():
                rows.clear()
        return put_if(table, puts)

    monkeypatch.setattr(hbase, "put_if", losing)
    ship(shipper, empty(tmp_path))
    assert (losses, hbase.events()) == ([True], [event(1)])


def test_a_dead_writer_s_segment_is_synced_once_and_its_failure_recorded(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    def fsync(fd: int) -> None:
        if Path(f"/proc/self/fd/{fd}").readlink().suffix == ".open":
            failures.append(fd)
            raise OSError(errno.EIO, os.strerror(errno.EIO))

    failures: list[int] = []
    Writer(tmp_path).write(event(1)).die()
    monkeypatch.setattr(os, "fsync", fsync)
    close_orphans(OrphanCloser(Spool(tmp_path)), 1)
    sidecar = json.loads((tmp_path / f"{FIRST}.closed").read_text())
    assert (len(failures), sidecar["events"], sidecar["reason"]) == (1, 1, "cannot be synced: Input/output error")


class Repaired(PositionedSink[Move]):
    """A store in memory that, like the real ones, takes a batch only at its own position."""

    store, repair_hint = "memory", "set it"

    def __init__(self, spool: Spool) -> None:
        super().__init__(spool)
        self.at, self.stored = "", list[bytes]()

    def position(self, source: str) -> str:
        return self.at

    def prepare_batch(self, source: str, move: Move) -> Move:
        return move

    def apply(self, source: str, batch: Move) -> AppliedBatch | str:
        if batch.start != self.at:
            return self.at
        self.at, self.stored = batch.end, self.stored + batch.events
        return AppliedBatch(batch.count)


def test_a_sink_continues_at_the_position_of_its_store(tmp_path: Path, caplog: pytest.LogCaptureFixture) -> None:
    writer, store = Writer(tmp_path).write(event(1)), Repaired(Spool(tmp_path))
    writer.seal()
    assert store.step() == 1
    store.at, store.stored = "", []
    Writer(tmp_path, number=2).write(event(2)).seal()
    assert store.step() == 0 and "memory is at no position" in caplog.text
    assert (sum(store.step() for _ in range(3)), store.stored) == (2, [event(1), event(2)])


def test_the_stream_reader_signs_with_the_first_key_of_the_moment(tmp_path: Path, monkeypatch: Any) -> None:
    monkeypatch.setattr(time, "time", lambda: 1_800_000_000)
    authorization, headers = stream_reader._signer(str(tmp_path / "keys")), []
    for keys in ("first\n", "first\nsecond\n", "second\nfirst\n"):
        (tmp_path / "keys").write_text(keys)
        headers.append(authorization("quiz"))
    assert headers[0] == headers[1] != headers[2]


def run_spark(folder: Path, module: str, progress: Any = len) -> None:
    """Run a job whose pyspark.sql is `module`."""
    (folder / "pyspark").mkdir()
    (folder / "pyspark" / "__init__.py").touch()
    (folder / "pyspark" / "sql.py").write_text(module)
    (folder / "job.json").write_bytes(msgspec.json.encode({}))
    spark._run(Config("", folder, spark=folder), folder / "job.json", folder / "log", progress)


def test_the_first_line_of_spark_s_error_is_reported(tmp_path: Path) -> None:
    with pytest.raises(PrimetimeError, match=r"^Spark: no Java: all tables are as they were"):
        run_spark(tmp_path, "raise RuntimeError('no Java\\n  at a frame')")


def test_spark_does_not_outlive_an_interrupt(tmp_path: Path) -> None:
    def interrupt(text: str) -> None:
        pids.append(int(text.removeprefix("computing ")))
        raise KeyboardInterrupt

    pids: list[int] = []
    with pytest.raises(KeyboardInterrupt):
        run_spark(tmp_path, "import os, signal\nprint(os.getpid(), flush=True)\nsignal.pause()", interrupt)
    stat = Path(f"/proc/{pids[0]}/stat")
    assert not stat.exists() or int(stat.read_text().split()[22]) == 0  # a process that has exited has no memory
