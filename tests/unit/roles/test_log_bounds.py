"""The sender's saved positions, and its limits: descriptors, files, a full disk and a store without room."""

import errno
import json
import os
import re
import resource
import shutil
import socketserver
import subprocess
import sys
import threading

import file_content
import pytest

from roles.logs import sender_modules
from tests.support.log_host import TEMPLATES, Host, Killed
from tests.support.recorded_data import unpack


@pytest.fixture
def host(tmp_path, monkeypatch):
    return Host(tmp_path, monkeypatch)


def write_files(host, count):
    for number in range(count):
        host.write(b"job %d\n" % number, f"job{number}.log")
    return sorted(b"job %d" % number for number in range(count))


def install_recording(host, release):
    """The recorded log files, and their positions with the paths and inodes that they get here."""
    recorded = unpack(f"data_of_{release}", host.root / "recorded") / "logs"
    shutil.copytree(recorded / "shop", host.folder, dirs_exist_ok=True)
    names = json.loads((recorded / "inodes.json").read_text())
    line, _, request = (recorded / "saved").read_bytes().partition(b"\n")
    saved = json.loads(re.sub(rb"/(srv|tmp)/recorded/logs", bytes(host.root), line))
    for position in saved["files"]:
        file = host.folder / names[str(position["inode"])]
        position |= {"inode": file.stat().st_ino, "born_ns": file_content.read_birth_ns(str(file))}
    (host.root / "saved").write_bytes(json.dumps(saved).encode() + b"\n" + request)


@pytest.mark.parametrize("release", ["0.9.0", "0.10.0"], ids=["format 1", "format 2"])
def test_recorded_positions_and_an_unconfirmed_request_stay_valid(host, release):
    host.stop()
    install_recording(host, release)
    host.write(b"new\n", "a-6380.log")
    host.write(b"excluded\n", "a-6381.log")
    host.log.rename(host.folder / "a.log.3")
    host.declare(exclude="a-6381.log")
    assert host.origins() == {b"unconfirmed": ("shop", "a.log"), b"new": ("shop", "a-6380.log")}


def test_a_forgotten_position_does_not_return_from_the_settled_ones(host, monkeypatch):
    monkeypatch.setattr("saved_positions.MIN_REPEATS", 0)
    host.write(b"", "empty.log")
    for _ in range(9):
        host.write(b"line\n")
        host.sent(1)
    assert b"empty.log" in (host.root / "saved.settled").read_bytes()
    monkeypatch.setattr("saved_positions.MIN_REPEATS", 500)
    (host.folder / "empty.log").unlink()
    host.sent(120)
    host.restart()
    assert host.gaps() == ""


def test_hosts_get_all_modules(tmp_path):
    for name in ("sender.py", *sender_modules.OF_JOURNAL, *sender_modules.OF_FILES):
        shutil.copy(TEMPLATES / name, tmp_path)
    subprocess.run([sys.executable, "-c", "import sender, file_channel"], cwd=tmp_path, check=True)


def test_quiet_files_are_closed_and_a_request_neither_reads_nor_rewrites_them(host, monkeypatch):
    jobs = write_files(host, 1000)
    host.sent(60)
    assert host.open_files() == []
    for _ in range(4):
        host.write(b"busy\n")
        host.sent(60)
    host.write(b"busy\n")
    host.channel.forward()
    with monkeypatch.context() as patch:
        patch.setattr(os, "lstat", None)
        host.write(b"busy\n")
        host.channel.forward()
    assert (host.root / "saved").stat().st_size < 1000
    host.write(b"woken\n", "job7.log")
    host.restart()
    assert sorted(host.sent()) == [*[b"busy"] * 6, *jobs, b"woken"]


def test_more_files_than_descriptors_are_each_sent_once(host, monkeypatch):
    monkeypatch.setattr(resource, "getrlimit", lambda _: (file_content.Content.open_count * 4 // 3 + 20, 0))
    host.restart()
    jobs = write_files(host, 60)
    host.channel.scan()
    assert len(host.open_files()) <= 16
    assert sorted(host.sent(120)) == jobs


@pytest.mark.parametrize("limit", [5, pytest.param(20_000, marks=pytest.mark.release)])
def test_files_beyond_the_limit_are_named_and_sent_when_there_are_fewer(host, monkeypatch, limit):
    if limit == 5:
        monkeypatch.setattr("file_listing.MAX_FILES", limit)
    jobs = write_files(host, limit)
    assert (sorted(host.sent()), host.unreadable()) == (jobs, {})
    host.write(b"sixth\n")
    assert sorted(host.sent(8)) == jobs
    assert f"more files than the limit of {limit}," in host.unreadable()[f"{host.folder}/*.log"]
    (host.folder / "job0.log").unlink()
    assert (host.sent(8)[limit:], host.unreadable()) == ([b"sixth"], {})


def test_a_deleted_file_is_closed_when_it_is_sent_and_silent(host):
    host.write(b"one\n")
    host.sent()
    host.log.unlink()
    host.sent(32)
    assert (host.open_files(), host.gaps()) == ([], "")


def test_a_deleted_file_that_is_still_written_is_closed_with_a_warning(host):
    with host.log.open("ab", buffering=0) as program:
        host.sent()
        host.log.unlink()
        for _ in range(32):
            program.write(b"line\n")
            host.sent(20)
    assert host.open_files() == []
    assert f"gap: {host.log} was removed, but is still written: its next lines are lost" in host.gaps()


def test_the_half_line_of_a_closed_file_is_sent_when_the_file_is_deleted(host):
    host.write(b"one\nno line feed")
    host.sent(60)
    assert host.open_files() == []
    host.log.unlink()
    assert (host.sent(3600), host.gaps()) == ([b"one", b"no line feed"], "")


@pytest.mark.parametrize("dies", ["before", "after"])
def test_a_gap_and_its_position_are_saved_together(host, dies):
    host.write(b"one\n")
    host.channel.scan()
    os.truncate(host.log, 0)
    host.channel.scan()
    host.dies = dies
    with pytest.raises(Killed):
        host.sent()
    host.dies = ""
    host.restart()
    assert host.gaps() == f"gap: {host.log} was truncated before it was sent: at least 4 bytes are lost"


def test_an_unconfirmed_request_survives_a_crash_during_its_repetition(host):
    host.write(b"one\n")
    host.dies = "before"
    for step in (host.channel.forward, host.restart):
        with pytest.raises(Killed):
            step()
    host.dies = ""
    host.restart()
    assert host.sent() == [b"one"]


def test_settled_positions_do_not_outlive_the_recent_ones(host, monkeypatch):
    monkeypatch.setattr("saved_positions.MIN_REPEATS", 0)
    host.write(b"quiet\n", "b.log")
    for _ in range(9):
        host.write(b"line\n")
        host.sent(1)
    assert (host.root / "saved.settled").exists()
    (host.root / "saved").write_text("damaged")
    host.entries.clear()
    host.restart()
    assert sorted(host.sent()) == [*[b"line"] * 9, b"quiet"]


def test_a_crash_between_the_two_files_of_positions_sends_nothing_twice(host, monkeypatch):
    monkeypatch.setattr("saved_positions.MIN_REPEATS", 0)
    jobs = write_files(host, 3)
    rename = os.rename

    def crash_after_settling(source, target):
        rename(source, target)
        if str(target).endswith(".settled"):
            raise Killed

    lines = []
    with monkeypatch.context() as patch, pytest.raises(Killed):
        patch.setattr(os, "rename", crash_after_settling)
        for number in range(9):
            lines.append(b"line %d" % number)
            host.write(lines[-1] + b"\n")
            host.channel.forward()
    host.restart()
    assert sorted(host.sent()) == jobs + lines


def test_files_wait_while_the_disk_is_full(host, monkeypatch, capsys):
    def refuse(_):
        raise OSError(errno.ENOSPC, "No space left on device")

    host.write(b"one\n")
    with monkeypatch.context() as patch:
        patch.setattr(os, "fsync", refuse)
        assert host.sent(60) == []
        assert host.channel.is_behind() and host.backlog()["oldest_unsent_s"] == 45
        assert not (host.root / "files.new").exists()
    host.write(b"two\n")
    assert host.sent() == [b"one", b"two"]
    assert capsys.readouterr().out.count("until their positions can be saved: No space left") == 1


class Room(socketserver.BaseRequestHandler):
    def handle(self):
        self.server.questions += 1
        self.request.sendall(self.server.answer)


@pytest.fixture
def room(host):
    with socketserver.TCPServer(("127.0.0.1", 0), Room) as server:
        server.questions = 0
        server.answer = b"room\n"
        threading.Thread(target=server.serve_forever, args=[0.01], daemon=True).start()
        (host.root / "room.json").write_text(json.dumps({"address": "127.0.0.1", "port": server.server_address[1]}))
        host.restart()
        yield server
        server.shutdown()


@pytest.mark.parametrize("answer", [b"wait\n", b""])
def test_files_wait_while_the_store_has_no_room(host, room, capsys, answer):
    room.answer = answer
    host.write(b"one\n")
    assert host.sent(200) == []
    assert host.channel.is_behind() and host.backlog()["waits_for_room"]
    assert host.report.metrics["primetime_logs_unsent_bytes"] == 4
    assert capsys.readouterr().out.count("the log store has no room") == 1
    room.answer = b"room\n"
    assert (host.sent(), host.channel.is_behind()) == ([b"one"], False)


def test_a_flood_asks_before_each_request_and_a_trickle_seldom(host, room):
    host.sent()
    assert room.questions == 0
    for _ in range(8):
        host.write(b"line\n")
        host.sent(1)
    assert room.questions == 1
    host.write(b"flood\n" * 6000)
    host.sent(0.4)
    assert room.questions == 3


def test_the_sender_asks_again_after_an_outage(host, room):
    host.write(b"one\n")
    host.outage_s = 2
    host.channel.forward()
    room.answer = b"wait\n"
    host.write(b"two\n")
    assert host.sent() == [b"one"]


def test_a_stopping_sender_does_not_ask(host, room):
    room.answer = b"wait\n"
    host.write(b"one\n")
    host.channel.finish(host.now + 7)
    assert (list(host.entries.values()), room.questions) == ([(6, b"one")], 0)


def test_a_store_that_does_not_know_the_question_gets_the_files(host, room):
    room.shutdown()
    room.server_close()
    host.write(b"one\n")
    assert host.sent() == [b"one"]
