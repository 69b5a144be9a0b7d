"""The order of writes, syncs and renames for the files of the shipper, the stream reader and the Python client."""

import json
import subprocess
import sys
from pathlib import Path

import pytest

from bench.ports import free_port
from primetime.agents.shipper import orphan_segments
from primetime.agents.shipper.orphan_segments import OrphanCloser
from primetime.agents.stream_reader.__main__ import RefusedEvents
from primetime.agents.stream_reader.checkpoints import Checkpoints
from primetime.core.paths import REPO
from primetime.data.storage.spool.directory import Kind, SegmentId, Spool
from tests.support.shipping import SPOOL, Writer, event
from tests.support.system_calls import traced

SEGMENT = SegmentId(f"{SPOOL}-w00", 1)
OPEN, SIDECAR, NEW = f"{SEGMENT}.open", f"{SEGMENT}.closed", f"{SEGMENT}.closed.tmp"


@pytest.fixture
def closer(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> OrphanCloser:
    """For a spool with one segment of a dead writer."""
    monkeypatch.setattr(orphan_segments, "DEAD_AFTER_S", 0)
    Writer(tmp_path).write(event(1)).die()
    return OrphanCloser(Spool(tmp_path))


def test_a_dead_writer_s_segment_is_on_disk_before_its_sidecar(closer: OrphanCloser, tmp_path: Path) -> None:
    with traced(tmp_path) as calls:
        assert closer.close_dead() == [SEGMENT]
    assert calls == [f"sync {OPEN}", f"write {NEW}", f"sync {NEW}", f"rename {NEW} {SIDECAR}", "sync ."]


def test_a_segment_that_cannot_be_synced_is_closed_without_a_second_sync(closer: OrphanCloser, tmp_path: Path) -> None:
    with traced(tmp_path, fail="fsync", nth=1) as calls:
        assert closer.close_dead() == [SEGMENT]
    assert calls == [f"sync {OPEN} FAILED", f"write {NEW}", f"sync {NEW}", f"rename {NEW} {SIDECAR}", "sync ."]
    assert json.loads((tmp_path / SIDECAR).read_text())["reason"] == "cannot be synced: Input/output error"


def test_a_sidecar_that_cannot_be_synced_is_written_again(closer: OrphanCloser, tmp_path: Path) -> None:
    with traced(tmp_path, fail="fsync", nth=2) as calls, pytest.raises(OSError, match="cannot be closed"):
        closer.close_dead()
    assert calls == [f"sync {OPEN}", f"write {NEW}", f"sync {NEW} FAILED"]
    assert Spool(tmp_path).scan() == {SEGMENT: Kind.OPEN}
    assert closer.close_dead() == [SEGMENT]


def test_a_segment_is_removed_before_its_sidecar(closer: OrphanCloser, tmp_path: Path) -> None:
    closer.close_dead()
    with traced(tmp_path) as calls:
        Spool(tmp_path).remove(SEGMENT)
    assert calls == [f"remove {OPEN}", f"remove {SIDECAR}"]


def test_a_segment_s_new_name_is_on_disk_before_it_is_used(closer: OrphanCloser, tmp_path: Path) -> None:
    closer.close_dead()
    with traced(tmp_path) as calls:
        renamed = Spool(tmp_path).rename_to_new_source(SEGMENT)
    assert calls == [f"rename {OPEN} {renamed}.open", f"rename {SIDECAR} {renamed}.closed", "sync ."]


def test_a_checkpoint_is_synced_before_it_replaces_the_last(tmp_path: Path) -> None:
    """The folder needs no sync: from an earlier checkpoint, the same events are sent again."""
    with traced(tmp_path) as calls:
        Checkpoints(tmp_path / "flow.json", "votes").save("shard-0", "17")
    assert calls == ["write flow.new", "sync flow.new", "rename flow.new flow.json"]


def test_after_a_failed_sync_the_last_checkpoint_stays(tmp_path: Path) -> None:
    checkpoints = Checkpoints(tmp_path / "flow.json", "votes")
    checkpoints.save("shard-0", "17")
    with traced(tmp_path, fail="fsync") as calls, pytest.raises(OSError, match="Input/output error"):
        checkpoints.save("shard-0", "18")
    assert calls == ["write flow.new", "sync flow.new FAILED"]
    assert Checkpoints(tmp_path / "flow.json", "votes").position("shard-0") == "17"


def test_a_refused_event_is_on_disk_before_the_reader_goes_on(tmp_path: Path) -> None:
    refused = RefusedEvents(tmp_path / "flow.refused")
    with traced(tmp_path) as calls:
        refused.add(b"{}", "has no id")
        refused.add(b"{}", "has no id")
    assert calls == ["write flow.refused", "sync flow.refused", "sync .", "write flow.refused", "sync flow.refused"]
    with traced(tmp_path, fail="fsync"), pytest.raises(OSError, match="Input/output error"):
        refused.add(b"{}", "has no id")


SEND = """
import os, sys
from primetime_client import Client
client = Client([sys.argv[1]], sys.argv[2])
print(flush=True)
input()
try:
    client.send({"show": "quiz", "pos_ms": 1})
except Exception as error:
    print(error, flush=True)
os._exit(0)
"""


def send_traced(folder: Path, fail: str = "") -> tuple[list[str], str]:
    """The calls of the client's `send` while no collector answers, and its error."""
    command = [sys.executable, "-c", SEND, f"http://127.0.0.1:{free_port()}", str(folder / "outbox")]
    pipe = subprocess.PIPE
    with subprocess.Popen(command, cwd=REPO / "clients" / "python", stdin=pipe, stdout=pipe, text=True) as client:
        assert client.stdout and client.stdout.readline() == "\n"
        with traced(folder, pid=client.pid, fail=fail) as calls:
            error, _ = client.communicate("\n")
    return calls, error


def test_the_client_syncs_an_event_before_send_returns(tmp_path: Path) -> None:
    assert send_traced(tmp_path) == (["write outbox-wal", "sync outbox-wal"], "")


def test_the_client_s_send_raises_if_the_sync_fails(tmp_path: Path) -> None:
    calls, error = send_traced(tmp_path, fail="fsync,fdatasync")
    assert calls == ["write outbox-wal", "sync outbox-wal FAILED"]
    assert "disk I/O error" in error
