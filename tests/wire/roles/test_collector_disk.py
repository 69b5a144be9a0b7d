"""The collector with a slow, full, frozen or broken disk. The disks are real loop and tmpfs mounts, which need root."""

import fcntl
import os
import re
import shutil
import struct
import subprocess
import tempfile
import threading
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from pathlib import Path

import pytest

from primetime.agents.shipper.orphan_segments import DEAD_AFTER_S, OrphanCloser
from primetime.data.storage.spool.directory import Spool
from tests.fault.volume import NO_LOG_FLUSH, SHUTDOWN
from tests.support.servers.collector_server import (
    AS_COLLECTOR,
    Response,
    Server,
    collector,
    compact,
    event,
    read_segment,
)
from tests.support.waiting import wait_for

pytestmark = [pytest.mark.release, pytest.mark.needs("mount", "loop")]


def run(*command: str | Path) -> None:
    subprocess.run([str(word) for word in command], check=True, capture_output=True)


@contextmanager
def mounted(*options: str | Path, at: Path | None = None) -> Iterator[Path]:
    """A file system of this test's own, unmounted afterwards."""
    folder = at or Path(tempfile.mkdtemp(prefix="primetime-disk-"))
    run("mount", *options, folder)
    try:
        folder.chmod(0o755)
        yield folder
    finally:
        run("umount", folder)
        folder.rmdir()


@contextmanager
def loop_disk(image: Path, *features: str) -> Iterator[Path]:
    """A 48 MiB ext4 in a sparse file."""
    with image.open("wb") as file:
        file.truncate(48 * 2**20)
    run("mkfs.ext4", "-q", *features, image)
    with mounted("-o", "loop", image) as folder:
        yield folder


@contextmanager
def frozen(folder: Path) -> Iterator[None]:
    """Writes to the file system wait until the end of this block."""
    run("fsfreeze", "--freeze", folder)
    try:
        yield
    finally:
        run("fsfreeze", "--unfreeze", folder)


def post_until_refused(server: Server, most: int = 100) -> tuple[list[bytes], Response]:
    """Batches are posted until one is refused: the acknowledged events, and the refusal."""
    acknowledged: list[bytes] = []
    for _ in range(most):
        batch = [event(data="x" * 1900) for _ in range(100)]
        answer = server.post(batch)
        if answer.status != 204:
            return acknowledged, answer
        acknowledged += [compact(each) for each in batch]
    raise AssertionError(f"{most} batches were accepted")


def limit_file_size(pid: int, size: str) -> None:
    """Writes beyond `size` fail. As the process's own user, which is what may do so without further privileges."""
    command = ["prlimit", "--pid", str(pid), f"--fsize={size}:unlimited"]
    subprocess.run(command, check=True, **AS_COLLECTOR)


def assert_unavailable(answer: Response, sentence: str) -> None:
    assert answer.status == 503
    assert sentence in answer.text
    assert int(answer.headers["Retry-After"]) > 0


def test_with_a_frozen_disk_requests_are_answered_at_the_deadline(tmp_path: Path) -> None:
    with loop_disk(tmp_path / "image") as disk, collector(disk, commit_deadline_ms=2000) as server:
        assert server.post([event()]).status == 204
        answers: list[Response] = []
        clients = [threading.Thread(target=lambda: answers.append(server.post([event()]))) for _ in range(20)]
        with frozen(disk):
            for client in clients:
                client.start()
            wait_for(lambda: answers, "the first refusal")
            assert server.get("/live").status == 200
            wait_for(lambda: not server.is_ready(), "it to take no traffic")
            assert_unavailable(server.get("/ready"), "the disk is slow")
            for client in clients:
                client.join()
            assert [answer.status for answer in answers] == [503] * 20
            assert all(answer.headers["Retry-After"] for answer in answers)
            assert_unavailable(server.post([event()]), "the disk is slow")
        last = event()
        wait_for(lambda: server.post([last]).status == 204, "the thawed disk to be used again")
        assert server.stored()[-1] == compact(last)


def test_a_collector_reports_no_later_time_than_that_of_a_write_in_progress(tmp_path: Path) -> None:
    def times_ms() -> tuple[int, int]:
        headers = server.get("/live").headers
        return int(headers["Primetime-Written"]), int(headers["Primetime-Time"])

    def is_behind() -> bool:
        written_ms, now_ms = times_ms()
        return written_ms < now_ms - 300

    with loop_disk(tmp_path / "image") as disk, collector(disk, segment_age_s=600) as server:
        assert server.post([event()]).status == 204
        with ThreadPoolExecutor(1) as pool, frozen(disk):
            answer = pool.submit(server.post, [event()])
            wait_for(is_behind, "the report of the write")
            reported_ms, _ = times_ms()
        assert answer.result().status == 204
        headers = b"".join(path.read_bytes()[:4096] for path in server.spool.glob("*.open"))
        assert reported_ms <= max(map(int, re.findall(rb"(?m)^P1 \d+ \d+ \d+ (\d+) ", headers)))
        written_ms, now_ms = times_ms()
        assert written_ms == now_ms


def test_waiting_requests_are_limited_while_the_disk_is_stuck(tmp_path: Path) -> None:
    with loop_disk(tmp_path / "image") as disk, collector(disk, commit_deadline_ms=2000) as server:
        large = compact([event(data="x" * 200_000)])
        answers: list[Response] = []
        clients = [threading.Thread(target=lambda: answers.append(server.post(large))) for _ in range(8)]
        with frozen(disk):
            for client in clients:
                client.start()
            for client in clients:
                client.join()
        assert {answer.status for answer in answers} == {503}
        assert "the disk is slow: too much is waiting for it\n" in {answer.text for answer in answers}
        wait_for(lambda: server.post([event()]).status == 204, "the thawed disk to be used again")


def test_a_segment_change_on_a_frozen_disk_does_not_block_the_collector(tmp_path: Path) -> None:
    age_s = 3  # more than it takes to freeze the disk
    with loop_disk(tmp_path / "image") as disk, collector(disk, segment_age_s=age_s, commit_deadline_ms=2000) as server:
        assert server.post([event()]).status == 204
        begun = time.monotonic()
        with frozen(disk):
            (path,) = disk.glob("*.open")
            assert server.post([event()]).status == 503
            wait_for(lambda: time.monotonic() > begun + age_s, "its age to pass while its disk stands still")
            assert server.post([event()]).status == 503
            assert server.get("/live").status == 200
        wait_for(server.is_ready, "the thawed disk to be used again")
        wait_for(path.with_suffix(".sealed").exists, "the old segment to be sealed")


def test_a_full_disk_refuses_and_recovers_by_itself() -> None:
    with mounted("-t", "tmpfs", "-o", "size=6m", "tmpfs") as disk, collector(disk) as server:
        acknowledged, refusal = post_until_refused(server)
        assert_unavailable(refusal, "No space left on device")
        assert_unavailable(server.get("/ready"), "No space left on device")
        assert server.get("/live").status == 200
        shipped = min(disk.glob("*.sealed"))
        left = acknowledged[len(read_segment(shipped).events) :]
        shipped.unlink()
        wait_for(server.is_ready, "room to be noticed")
        last = event()
        assert server.post([last]).status == 204
        assert server.stored() == [*left, compact(last)]


def test_the_spool_respects_its_budget_and_accepts_traffic_again_after_shipping() -> None:
    with collector(spool_budget_mb=5) as server:
        acknowledged, refusal = post_until_refused(server)
        assert_unavailable(refusal, "the spool has reached its budget of 5 MB")
        assert_unavailable(server.get("/ready"), "the spool has reached its budget of 5 MB")
        assert sum(found.st_blocks * 512 for found in server.files().values()) <= 5 * 2**20
        assert server.stored() == acknowledged
        for shipped in sorted(server.spool.glob("*.sealed"))[:2]:
            shipped.unlink()
        wait_for(server.is_ready, "room to be noticed")
        assert server.post([event()]).status == 204


def test_after_a_failed_write_what_was_acknowledged_is_sealed_and_writing_goes_on() -> None:
    with collector() as server:
        first, second = event(), event(data="x" * 1000)
        assert server.post([first]).status == 204
        (path,) = server.spool.glob("*.open")
        end = len(path.read_bytes().rstrip(b"\0"))
        (worker,) = server.workers()
        limit_file_size(worker, str(end + 500))
        assert_unavailable(server.post([second]), "File too large")
        wait_for(path.with_suffix(".sealed").exists, "the damaged segment to be sealed")
        assert server.stored() == [compact(first)]
        limit_file_size(worker, "unlimited")
        wait_for(lambda: server.post([second]).status == 204, "a new segment")
        assert server.stored() == [compact(first), compact(second)]
        assert [segment.number for segment in server.segments()] == [1, 2]


def test_what_was_acknowledged_survives_a_power_cut(tmp_path: Path) -> None:
    """What a disk has is in its image; what only its file system remembers is not."""
    with loop_disk(tmp_path / "image") as disk, collector(disk) as server:
        acknowledged = []
        for _ in range(20):
            batch = [event() for _ in range(50)]
            assert server.post(batch).status == 204
            acknowledged += [compact(each) for each in batch]
        shutil.copy(tmp_path / "image", tmp_path / "after")
    with mounted("-o", "loop", tmp_path / "after") as disk:
        (segment,) = disk.glob("*.open")
        assert read_segment(segment).events == acknowledged
        assert (disk / "w00.number").read_text() == "1\n"


def test_a_failed_sync_is_not_acknowledged(tmp_path: Path) -> None:
    """The disk's image lies on a tmpfs: once that is full, what ext4 has taken cannot reach it."""
    with (
        mounted("-t", "tmpfs", "-o", "size=16m", "tmpfs") as below,
        loop_disk(below / "image", "-O", "^has_journal") as disk,
        collector(disk, segment_filled_mb=0) as server,  # what is filled has its place on the tmpfs
    ):
        assert server.post([event()]).status == 204
        with (below / "ballast").open("wb", buffering=0) as ballast, pytest.raises(OSError):
            while ballast.write(b"x" * 65536):
                pass
        assert_unavailable(post_until_refused(server)[1], "fdatasync: ")
        (below / "ballast").unlink()
        wait_for(lambda: server.post([event()]).status == 204, "the disk to be used again")


def test_the_collector_refuses_events_while_its_folder_is_not_writable() -> None:
    with collector() as server:
        server.spool.chmod(0o500)
        refusal = post_until_refused(server)[1]
        assert_unavailable(refusal, "Permission denied")
        server.spool.chmod(0o700)
        wait_for(server.is_ready, "the folder to be used again")
        assert server.post([event()]).status == 204
        assert [segment.number for segment in server.segments()] == list(range(1, len(server.segments()) + 1))


def test_reserved_space_that_vanishes_is_reserved_again() -> None:
    with collector() as server:
        (server.spool / "w00.next").unlink()
        assert_unavailable(server.post([event()]), "the space reserved for the next segment is gone")
        wait_for(lambda: server.post([event()]).status == 204, "a segment")
        assert [segment.number for segment in server.segments()] == [1]


@pytest.mark.parametrize("attempt", range(3))  # the journal may be written at that very moment
def test_the_first_event_of_a_segment_survives_a_power_cut(tmp_path: Path, attempt: int) -> None:
    """Its file's name too has to be on disk before the answer: a folder is synced by itself."""
    image, sent = tmp_path / "image", event()
    with loop_disk(image) as disk, collector(spool=disk) as server:
        descriptor = os.open(disk, os.O_RDONLY)
        assert server.post([sent]).status == 204
        fcntl.ioctl(descriptor, SHUTDOWN, struct.pack("I", NO_LOG_FLUSH))
        os.close(descriptor)
        server.kill()
    with mounted("-o", "loop", image) as disk:
        stored = [each for path in disk.glob("*.open") for each in read_segment(path).events]
    assert stored == [compact(sent)]


@contextmanager
def covered(folder: Path, disk: Path) -> Iterator[None]:
    run("chown", "--reference", folder, disk)
    run("mount", "--bind", disk, folder)
    try:
        yield
    finally:
        run("umount", "--lazy", folder)


def post_until_accepted(server: Server) -> bytes:
    sent = event()
    wait_for(lambda: server.post([sent]).status == 204, "an event to be accepted")
    return compact(sent)


@pytest.mark.parametrize("has_segment", [False, True])
def test_events_after_a_late_mount_are_on_that_disk_and_hidden_ones_are_noted(
    tmp_path: Path, has_segment: bool
) -> None:
    with loop_disk(tmp_path / "image") as disk:
        with collector(disk) as killed:  # it leaves its prepared file
            earlier = post_until_accepted(killed)
            wait_for((disk / "w00.next").exists, "the next segment's file")
        with collector() as server:
            hidden = [post_until_accepted(server)] if has_segment else []
            name = Spool(server.spool).ulid()
            with covered(server.spool, disk):
                later = post_until_accepted(server)
                assert [each.events for each in server.segments()] == [[earlier], [later]]
                assert Spool(server.spool).covered() == [name] * has_segment
                server.stop()
            assert server.stored() == hidden


def test_a_mounted_copy_of_the_running_spool_takes_no_events_and_its_segment_stays_open(tmp_path: Path) -> None:
    with loop_disk(tmp_path / "image") as disk, collector() as server:
        post_until_accepted(server)
        wait_for((server.spool / "w00.number.new").exists, "the next segment's files")
        run("cp", "-a", f"{server.spool}/.", disk)
        post_until_accepted(server)
        with covered(server.spool, disk):
            assert server.post([event()]).status == 503
            wait_for(lambda: "with an older copy" in server.get("/ready").text, "a refusal with its cause")
            closer = OrphanCloser(Spool(disk))
            closer.close_dead()
            time.sleep(DEAD_AFTER_S)
            assert closer.close_dead() == []
            next(disk.glob("*.covered")).unlink()
            assert len(closer.close_dead()) == 1
            assert post_until_accepted(server) in server.stored()


def test_the_folder_that_a_disk_has_left_takes_no_events_until_the_disk_is_back(tmp_path: Path) -> None:
    with loop_disk(tmp_path / "image") as disk, collector() as server:
        with covered(server.spool, disk):
            first = post_until_accepted(server)
        assert server.post([event()]).status == 503
        wait_for(lambda: "disk was unmounted" in server.get("/ready").text, "a refusal with its cause")
        time.sleep(1.5)  # it tries again each second
        assert_unavailable(server.post([event()]), "disk was unmounted")
        assert server.stored() == []
        with covered(server.spool, disk):
            assert [first, post_until_accepted(server)] == server.stored()
