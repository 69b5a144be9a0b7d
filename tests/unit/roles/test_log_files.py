"""The sender's reading of log files, on real files and with a clock that the tests advance."""

import gzip
import importlib
import json
import os
import random
import re
import shutil
import time
from contextlib import suppress
from types import SimpleNamespace
from unittest.mock import Mock

import pytest

from primetime.core.paths import REPO
from tests.support import rotation

ENTRY = re.compile(rb"(__REALTIME_TIMESTAMP=.*?PRIORITY=(\d)\n.*?)MESSAGE\n(.{8})", re.DOTALL)


class Killed(Exception):
    pass


class Host:
    """A sender, and a store that keeps equal entries once."""

    def __init__(self, root):
        self.root, self.folder, self.log = root, root / "shop", root / "shop/a.log"
        self.now, self.entries, self.report, self.dies = 1000.0, {}, Mock(), ""
        self.folder.mkdir()

    def declare(self, path="*.log", **keys):
        (self.root / "files.json").write_text(json.dumps({"shop": {"path": f"{self.folder}/{path}", **keys}}))
        self.restart()

    def restart(self):
        module = importlib.import_module("file_channel")
        self.channel = module.FileChannel(
            self.root / "files.json", self.root / "saved", 1 << 16, self.store, self.report
        )
        self.channel.resume()

    def store(self, request, _):
        request, end = bytes(request), 0
        while self.dies != "before" and (entry := ENTRY.match(request, end)):
            end = entry.end() + int.from_bytes(entry[3], "little") + 2
            self.entries[entry[1]] = (int(entry[2]), request[entry.end() : end - 2])
        if self.dies:
            raise Killed

    def write(self, data, name="a.log"):
        with (self.folder / name).open("ab") as file:
            file.write(data)

    def sent(self, seconds=4, priority=6):
        for _ in range(4):
            self.now += seconds / 4
            while self.channel.forward():
                pass
        return [text for level, text in self.entries.values() if level == priority]

    def gaps(self):
        return b"\n".join(self.sent(priority=4)).decode()

    def unreadable(self):
        return json.loads(self.report.write.call_args.args[1])

    def copy(self, name):
        shutil.copyfile(self.log, self.folder / name)

    def pack(self, name):
        file = self.folder / name
        self.write(gzip.compress(file.read_bytes(), 1), f"{name}.gz")
        shutil.copystat(file, f"{file}.gz")
        file.unlink()


@pytest.fixture
def host(tmp_path, monkeypatch):
    monkeypatch.syspath_prepend(REPO / "templates/logs")
    made = Host(tmp_path)
    clock = SimpleNamespace(**vars(time) | {"monotonic": lambda: made.now})
    for name in ("log_file", "file_table", "log_files", "saved_positions", "file_channel"):
        monkeypatch.setattr(importlib.import_module(name), "time", clock)
    made.declare()
    return made


@pytest.mark.parametrize("world", range(int(os.environ.get("LOG_WORLDS", 12))))
def test_every_record_arrives_once_through_rotations_and_kills(host, world):
    chance, written, plain = random.Random(f"{rotation.seed} {world}"), [], []
    host.declare(**({"starts": r"^\d+ "} if world % 2 else {}))

    def maybe_run():
        if chance.random() < 0.4:
            host.now += 0.3
            host.dies = chance.choice(["", "", "before", "after"])
            with suppress(Killed):
                if not host.channel:
                    host.restart()
                host.channel.forward()
            host.channel, host.dies = None if host.dies else host.channel, ""

    for step in range(60):
        for _ in range(chance.choice([1, 1, 5, 200])):
            text = chance.randbytes(chance.choice([0, 20, 900])).replace(b"\n", b"\n\t" if world % 2 else b"\r")
            written += [b"%d %b" % (len(written), text)]
            host.write(written[-1] + b"\n")
        written.append(written[-1])
        host.write(written[-1][:1])
        maybe_run()
        host.write(written[-1][1:] + b"\n")
        maybe_run()
        action, name = chance.choice(["rename", "copy", "pack", "", ""]), f"a.log.{step}"
        if action == "rename":
            plain.append(host.log.rename(host.folder / name).name)
        elif action == "copy":
            content = host.log.read_bytes()
            for piece in (content[: (cut := chance.randrange(len(content)))], content[cut:]):
                host.write(piece, name)
                maybe_run()
            os.truncate(host.log, 0)
            plain.append(name)
        elif action == "pack" and plain:
            host.pack(plain.pop())
        maybe_run()
    host.restart()
    assert (sorted(host.sent(40)), host.gaps()) == (sorted(written), "")


def test_files_that_were_rotated_while_the_sender_was_stopped_are_sent_in_order(host):
    host.write(b"0\n")
    host.sent()
    for number in (1, 2, 3):
        host.write(b"%d\n" % number)
        time.sleep(0.02)  # a tick of the file system's clock
        host.log.rename(host.folder / f"a.log.{4 - number}")
    host.pack("a.log.3")
    host.write(b"4\n")
    host.restart()
    assert b"".join(host.sent()) == b"01234"


@pytest.mark.parametrize("name", ["a-2027-01-05-1.log", "a.2027-01-05.0.log", "a_20270105.log"])
def test_a_date_may_stand_before_the_extension_of_a_rotated_file(host, name):
    host.declare("a.log")
    host.write(b"one\n")
    host.sent()
    host.write(b"two\n")
    host.pack(host.log.rename(host.folder / name).name)
    host.write(b"three\n")
    host.write(b"of another program\n", "a-2.log")
    host.restart()
    assert (host.sent(), host.gaps()) == ([b"one", b"two", b"three"], "")


@pytest.mark.parametrize("pattern", ["a-2.log", "a-*.log"])
def test_a_number_of_the_name_may_stand_before_the_date(host, pattern):
    host.declare(pattern)
    host.write(b"one\n", "a-2.log")
    host.sent()
    host.write(b"two\n", "a-2.log")
    host.pack((host.folder / "a-2.log").rename(host.folder / "a-2-2027-01-05.log").name)
    host.write(b"three\n", "a-2.log")
    host.restart()
    assert (host.sent(), host.gaps()) == ([b"one", b"two", b"three"], "")


def test_an_empty_file_that_was_filled_and_packed_while_the_sender_was_stopped_is_no_gap(host):
    host.write(b"")
    host.sent()
    host.write(b"one\n")
    host.pack(host.log.rename(host.folder / "a.log.1").name)
    host.restart()
    assert (host.sent(), host.gaps()) == ([b"one"], "")


def test_a_half_written_line_waits_until_it_is_complete_or_its_file_is_rotated(host):
    host.write(b"one\n\ntw")
    assert (host.sent(3600), host.channel.unsent_bytes()) == ([b"one", b""], 0)
    host.write(b"o\nend")
    host.log.rename(host.folder / "a.log.1")
    assert (host.sent()[2:], host.sent(60)[2:]) == ([b"two"], [b"two", b"end"])


def test_a_stack_trace_is_one_record(host):
    host.declare(starts=r"^\d{4}-")
    host.write(b"2027-03 failed\n  at a\n")
    assert host.sent(1) == []
    host.write(b"  at b\n2027-03 next\n")
    assert host.sent() == [b"2027-03 failed\n  at a\n  at b", b"2027-03 next"]


@pytest.mark.parametrize("starts", ["", "^[a-z]"])
@pytest.mark.parametrize(
    ("record", "parts"), [(b"x" * 65536, 1), (b"x" * 65537, 2), (b"x" + "ä".encode() * 300_000, 10)], ids=range(3)
)
def test_a_long_record_is_split_between_characters_and_marked(host, record, parts, starts):
    host.declare(starts=starts)
    host.write(b"first\n%b\nlast\n" % record)
    first, *pieces, last = map(bytes.decode, host.sent())
    assert (first, "".join(pieces).encode(), len(pieces), last) == ("first", record, parts, "last")
    assert sum(b"PRIMETIME_CONTINUES=1" in fields for fields in host.entries) == parts - 1


def test_a_new_file_with_the_same_name_and_lines_is_sent_and_a_renamed_one_is_not(host):
    for count in (1, 2, 3):
        host.log.unlink(missing_ok=True)  # its inode is free, since the sender is stopped
        time.sleep(0.02)  # a tick of the file system's clock
        host.write(b"ok\n")
        host.restart()
        assert len(host.sent()) == count
        host.channel = None
    host.log.rename(host.folder / "b.log")
    host.restart()
    assert len(host.sent()) == 3


@pytest.mark.parametrize("name", ["a.log.1", "a.log-20270306", "a.1.log"])
@pytest.mark.parametrize("path", ["*.log", "*"])
def test_lines_between_copy_and_truncation_are_kept_if_they_were_read(host, name, path):
    host.declare(path)
    host.write(b"one\n")
    host.copy(name)
    host.write(b"two\n")
    host.sent()
    host.log.write_bytes(b"\0" * 8 + b"three\n")  # without O_APPEND
    assert (host.sent(), host.gaps()) == ([b"one", b"two", b"three"], "")


def test_only_declared_files_and_their_later_rotations_are_read(host):
    for name in ("a.log.1", "a.log.bak", "a.log.2.xz", ".b.log", "key.pem", "a.log"):
        host.write(f"{name}\n".encode(), name)
    os.utime(host.folder / "a.log.1", (0, 0))
    os.mkfifo(host.folder / "pipe.log")
    (host.folder / "current.log").symlink_to("a.log")
    assert (host.sent(), host.unreadable()) == ([b"a.log"], {})


def test_links_ship_nothing_and_are_named(host):
    for folder in (host.root / "private", host.folder / "web"):
        folder.mkdir()
    (secret := host.root / "private/key.log").write_text("secret\n")
    (host.folder / "web/soft.log").symlink_to(secret)
    (host.folder / "web/hard.log").hardlink_to(secret)
    (host.folder / "linked").symlink_to(secret.parent)
    host.declare("*/*.log")
    assert host.sent() == []
    assert sorted(path.rpartition("/")[2] for path in host.unreadable()) == ["hard.log", "linked", "soft.log"]


@pytest.mark.needs("users")
@pytest.mark.parametrize(("owner", "sent"), [(0, [b"line"]), (65534, [])])
def test_a_declared_folder_may_be_a_link_of_root(host, owner, sent):
    (host.root / "a.log").write_text("line\n")
    (host.folder / "moved").symlink_to(host.root)
    os.lchown(host.folder / "moved", owner, 0)
    host.declare("moved/*.log")
    assert host.sent() == sent


def test_a_deleted_file_is_read_to_its_end(host):
    host.write(b"one\n")
    host.channel.scan()
    host.log.unlink()
    assert (host.sent(100), host.gaps()) == ([b"one"], "")


def test_a_deleted_file_does_not_hold_its_disk_through_an_outage(host):
    host.write(b"one\n")
    for _ in range(4):
        host.channel.scan()
        host.log.unlink(missing_ok=True)
        host.now += 400
    assert "a.log was removed before it was sent: at least 4 bytes are lost" in host.gaps()


@pytest.mark.parametrize("lose", [os.unlink, lambda path: os.truncate(path, 0)], ids=["removed", "truncated"])
def test_a_loss_while_the_sender_is_stopped_is_reported_once(host, lose):
    host.write(b"one\n")
    host.sent()
    host.write(b"two\n")
    host.write(b"", "other.txt")  # an empty folder may be a mount point
    lose(host.log)
    for _ in range(2):
        host.restart()
        assert host.gaps().count("while the sender was stopped: any lines after byte 4 are lost") == 1
    host.report.note_loss.assert_called_with("lines of shop")


def test_a_flood_in_one_file_does_not_delay_another(host):
    host.write(b"flood\n" * 100_000)
    host.write(b"error\n", "b.log")
    assert host.channel.forward() and host.channel.forward()
    assert (6, b"error") in host.entries.values()
    host.channel.finish(until=0)
    assert b"stops before the last" in list(host.entries.values())[-1][1]
