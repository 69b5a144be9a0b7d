"""The order of the collector's writes, syncs and renames in its spool, also after one of them failed."""

import re
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path

import pytest

from primetime.core.event import ULID
from tests.support.servers.collector_server import Server, collector, compact, event
from tests.support.system_calls import traced
from tests.support.waiting import wait_for

pytestmark = pytest.mark.release


@pytest.fixture
def server() -> Iterator[Server]:
    with collector(segment_filled_mb=0) as running:
        yield running


def short(calls: list[str]) -> list[str]:
    """The calls with segments named by their number, as `1.open`, and without process ids."""
    return [re.sub(rf"{ULID.pattern}-w00-0*|(?<=ulid)\.\d+|(?<=places)\.\d+", short_name, call) for call in calls]


def short_name(found: re.Match[str]) -> str:
    return ".new" if found[0].startswith(".") else ""


def worker(server: Server) -> int:
    (pid,) = server.workers()
    return pid


def open_segment(server: Server) -> tuple[Path, bytes]:
    """Store one event, and wait until the spool is at rest. Returns the segment and the event."""
    first = event()
    assert server.post([first]).status == 204
    (path,) = server.spool.glob("*.open")
    draft = server.spool / "w00.number.new"
    wait_for(lambda: draft.exists() and draft.read_text() == "2\n", "the next segment to be prepared")
    return path, compact(first)


def wait_until_sealed(server: Server, path: Path) -> None:
    """The new name is visible before strace has logged the rename. The worker closes the file only after that."""
    sealed = path.resolve().with_suffix(".sealed")
    descriptors = Path(f"/proc/{worker(server)}/fd")

    def is_closed() -> bool:
        with suppress(FileNotFoundError):  # a descriptor was closed while they were listed
            return sealed not in map(Path.readlink, descriptors.iterdir())
        return False

    wait_for(sealed.exists, "the damaged segment to be sealed")
    wait_for(is_closed, "the worker to close it")


def of_segment(calls: list[str]) -> list[str]:
    return [call for call in short(calls) if " 1." in call]


def test_a_new_spool_is_on_disk_before_the_collector_is_ready(server: Server) -> None:
    server.stop()
    for path in server.spool.iterdir():
        path.unlink()
    with traced(server.spool) as calls:
        server.start()
    assert short(calls) == [
        *("write spool.places.new", "sync spool.places.new", "link spool.places.new spool.places"),
        *("remove spool.places.new", "sync ."),
        *("write spool.ulid.new", "sync spool.ulid.new", "link spool.ulid.new spool.ulid"),
        *("remove spool.ulid.new", "sync ."),
        *("sync w00.next", "write w00.number.new", "sync w00.number.new", "sync ."),
    ]


def test_number_name_and_record_are_on_disk_in_this_order_before_the_answer(server: Server) -> None:
    with traced(server.spool, pid=worker(server)) as calls:
        assert server.post([event()]).status == 204
    assert short(calls)[:6] == [
        *("write spool.places", "sync spool.places"),
        *("rename w00.number.new w00.number", "sync ."),
        *("rename w00.next 1.open", "sync ."),
    ]
    assert of_segment(calls)[1:] == ["write 1.open", "sync 1.open"]


def test_a_segment_is_synced_before_it_is_renamed_to_sealed(server: Server) -> None:
    open_segment(server)
    with traced(server.spool, pid=worker(server)) as calls:
        server.stop()
    assert of_segment(calls) == ["write 1.open", "truncate 1.open", "sync 1.open", "rename 1.open 1.sealed"]
    assert short(calls)[short(calls).index("rename 1.open 1.sealed") + 1] == "sync ."


def test_a_segment_is_never_synced_again_after_a_failed_sync(server: Server) -> None:
    """A second sync may report success for pages that the kernel has dropped."""
    path, first = open_segment(server)
    with traced(server.spool, pid=worker(server), fail="fdatasync") as calls:
        answer = server.post([event()])
        wait_until_sealed(server, path)
    assert (answer.status, answer.text) == (503, "fdatasync: Input/output error\n")
    assert of_segment(calls) == [
        *("write 1.open", "sync 1.open FAILED"),
        *("write 1.open", "truncate 1.open", "rename 1.open 1.sealed"),
    ]
    last = event()
    wait_for(lambda: server.post([last]).status == 204, "a new segment")
    assert [segment.events for segment in server.segments()] == [[first], [compact(last)]]


def test_a_segment_is_never_synced_again_after_an_error_in_the_committer(server: Server) -> None:
    """No input causes such an error, so one is added to this collector's copy of clock.lua."""
    server.stop()
    broken, clock = server.root / "broken", server.root / "lua" / "collector" / "clock.lua"
    error = f'local wall_ms = M.wall_ms\nM.wall_ms = function() assert(not io.open("{broken}")) return wall_ms() end\n'
    clock.write_text(clock.read_text().replace("\nreturn M", f"\n{error}return M"))
    server.start()
    path, first = open_segment(server)
    broken.touch()
    with traced(server.spool, pid=worker(server)) as calls:
        assert server.post([event()]).status == 503
        wait_until_sealed(server, path)
    assert of_segment(calls) == ["write 1.open", "truncate 1.open", "rename 1.open 1.sealed"]
    assert server.stored() == [first]


@pytest.mark.parametrize("call", ["pwrite64", "ftruncate", "fsync"])
def test_a_segment_that_cannot_be_sealed_stays_open_for_the_shipper(server: Server, call: str) -> None:
    path, first = open_segment(server)
    with traced(server.spool, pid=worker(server), fail=call, only=path) as calls:
        server.stop()
    assert [each for each in calls if each.endswith("FAILED")] == calls[-1:] != []
    assert [(segment.state, segment.events) for segment in server.segments()] == [("open", [first])]
    assert "left for the shipper to close" in server.log.read_text()


@pytest.mark.parametrize(
    ("call", "file"),
    [
        *((call, "spool.places") for call in ("openat", "pwrite64", "fsync")),
        *((call, ".") for call in ("openat", "fsync")),
        ("?rename,?renameat", "w00.number.new"),
    ],
)
def test_nothing_is_acknowledged_before_a_segment_s_number_is_on_disk(server: Server, call: str, file: str) -> None:
    with traced(server.spool, pid=worker(server), fail=call, only=server.spool / file):
        answer = server.post([event()])
        assert not server.segments()
    assert answer.status == 503 and "Input/output error" in answer.text
    last = event()
    wait_for(lambda: server.post([last]).status == 204, "the disk to be used again")
    assert [(segment.number, segment.events) for segment in server.segments()] == [(1, [compact(last)])]


def test_a_slot_is_marked_as_used_also_if_the_list_cannot_be_read(server: Server) -> None:
    """Without the mark, segment names would repeat after a loss of the number file."""
    with traced(server.spool, pid=worker(server), fail="pread64", only=server.spool / "spool.places"):
        assert server.post([event()]).status == 204
    assert (server.spool / "spool.places").read_text().startswith("x-")


@pytest.mark.parametrize("file", ["w00.next", "w00.number.new"])
def test_a_next_segment_that_cannot_be_synced_is_prepared_again(server: Server, file: str) -> None:
    server.stop()
    with traced(server.spool, fail="fsync", only=server.spool / file):
        server.launch()
        wait_for(lambda: "spool: fsync: Input/output error" in server.log.read_text(), "the failure")
        assert server.post([event()]).status == 503
    wait_for(lambda: server.post([event()]).status == 204, "the disk to be used again")
    assert [segment.number for segment in server.segments()] == [1]


def test_a_spool_gets_no_identity_that_is_not_on_disk(server: Server) -> None:
    server.stop()
    for path in server.spool.iterdir():
        path.unlink()
    with traced(server.spool, fail="fsync") as calls:
        server.launch()
        wait_for(lambda: "spool: fsync: Input/output error" in server.log.read_text(), "the failure")
        assert not (server.spool / "spool.ulid").exists()
    assert set(short(calls)) == {"write spool.places.new", "sync spool.places.new FAILED"}
    wait_for(lambda: server.post([event()]).status == 204, "the disk to be used again")


@pytest.mark.parametrize("file", ["spool.ulid", "w00.number", ".", "w00.next", "w00.number.new"])
def test_a_file_that_cannot_be_opened_is_never_taken_for_a_missing_one(server: Server, file: str) -> None:
    path, first = open_segment(server)
    server.stop()
    with traced(server.spool, fail="openat", only=server.spool / file):
        server.launch()
        wait_for(lambda: "Input/output error" in server.log.read_text(), "the failure")
        assert server.post([event()]).status == 503
    wait_for(lambda: server.post([event()]).status == 204, "the disk to be used again")
    assert path.with_name(path.name.replace("1.open", "2.open")).exists()
    assert server.stored()[0] == first


def test_a_damaged_number_file_is_reported_and_not_replaced(server: Server) -> None:
    server.stop()
    (server.spool / "w00.number").write_text("seven\n")
    server.launch()
    wait_for(lambda: "does not hold a number" in server.log.read_text(), "the failure")
    assert server.post([event()]).status == 503
    assert (server.spool / "w00.number").read_text() == "seven\n"


def test_nothing_is_acknowledged_in_a_segment_whose_name_is_not_on_disk(server: Server) -> None:
    with traced(server.spool, pid=worker(server), fail="?rename,?renameat", only=server.spool / "w00.next"):
        assert (server.post([event()]).status, server.segments()) == (503, [])
    wait_for(lambda: server.post([event()]).status == 204, "the disk to be used again")
    assert [segment.number for segment in server.segments()] == [1]
