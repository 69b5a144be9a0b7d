"""The sender's reading of log files, on real files and with a clock that the tests advance."""

import json
import os
import time

import pytest

from tests.support.log_host import Host

pytestmark = pytest.mark.merge


@pytest.fixture
def host(tmp_path, monkeypatch):
    return Host(tmp_path, monkeypatch)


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


def test_a_byte_order_mark_does_not_hide_the_start_of_the_first_record(host):
    host.declare(starts=r"^\d{4}-")
    record = "2027-03 failed\n  at a".encode("utf-8-sig")
    host.write(record + b"\n")
    assert host.sent() == [record]


@pytest.mark.parametrize("encoding", ["utf-16-le", "utf-16-be"])
def test_files_in_utf_16_are_counted(host, encoding):
    host.write("\ufeffone\n".encode(encoding))
    host.write(b"two\n", "b.log")
    host.sent()
    assert host.backlog()["names"]["shop"]["utf16_files"] == 1


def test_the_dated_file_behind_cronolog_s_link_is_sent_and_counted(host):
    host.declare("access.log")
    host.write(b"GET /\n", "access.log.20270104")
    (host.folder / "access.log").symlink_to("access.log.20270104")
    assert (host.sent(), host.unreadable(), host.backlog()["names"]["shop"]["files"]) == ([b"GET /"], {}, 1)


def test_the_report_has_the_time_at_which_its_listing_began(host):
    host.clock.time = lambda: host.now
    host.sent()
    assert host.report.files["listed.json"] == {"listed_s": host.now}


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
    assert host.open_files() == []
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
    assert set(host.report.losses) == {"lines of shop"}


def test_a_flood_in_one_file_does_not_delay_another(host):
    host.write(b"flood\n" * 100_000)
    host.write(b"error\n", "b.log")
    assert host.channel.forward() and host.channel.forward()
    assert (6, b"error") in host.entries.values()
    host.channel.finish(until=0)
    assert b"stops before the last" in list(host.entries.values())[-1][1]


def test_a_busy_file_does_not_hold_back_the_others_of_its_name(host):
    host.declare(starts="2027-")
    host.write(b"2027-before\n")
    host.sent()
    host.log.rename(host.folder / "a.log.1")
    for number in range(5):
        for name in ("a.log.1", "a.log", "a-1.log"):
            host.write(f"2027-{name} {number}\n".encode(), name)
        sent = host.sent(1)
    assert {b"2027-a.log.1 3", b"2027-a.log 3", b"2027-a-1.log 3"} <= set(sent)


def test_lines_before_the_first_match_are_records_of_their_own(host):
    host.declare(starts="2027-")
    host.write(b"GET /1\nGET /2\n")
    assert host.sent(0.1) == [b"GET /1", b"GET /2"]


def test_a_record_that_never_ends_is_sent_after_five_seconds(host):
    host.declare(starts="2027-")
    host.write(b"2027-started\n")
    for _ in range(7):
        host.write(b"GET /\n")
        sent = host.sent(1)
    assert sent == [b"2027-started" + b"\nGET /" * 6, b"GET /"]


def test_a_long_record_of_many_lines_is_split_between_them(host):
    host.declare(starts="2027-")
    record = b"2027-failed" + b"\n\tat a line" * 20_000
    host.write(record + b"\n")
    *parts, last = host.sent()
    assert b"".join(parts) + last == record
    assert [part[-1:] for part in parts] == [b"\n"] * 3


def test_a_file_is_sent_before_the_backlogs_of_many_others(host):
    for number in range(8):
        host.write(b"flood\n" * 50_000, f"flood{number}.log")
    host.channel.forward()
    host.write(b"error\n", "z.log")
    host.now += 1
    host.channel.forward()
    assert (6, b"error") in host.entries.values()


def test_a_large_gzip_file_is_unpacked_in_turns(host, monkeypatch):
    monkeypatch.setattr("file_content.UNPACKED_BYTES", 1 << 16)
    lines = [b"%d %b" % (number, b"x" * 9000) for number in range(200)]
    host.write(b"\n".join(lines[:150]) + b"\n")
    host.sent()
    host.stop()
    host.write(b"\n".join(lines[150:]) + b"\n")
    host.pack(host.log.rename(host.folder / "a.log.1").name)
    host.write(b"other\n", "b.log")
    host.restart()
    assert host.sent()[150:] == [b"other"]
    for _ in range(4):
        host.sent()
    assert (host.sent()[151:], host.gaps()) == (lines[150:], "")


@pytest.mark.parametrize("name", ["a-6380.log", "a.6380.log", "a_2.log"])
def test_a_numbered_file_keeps_its_own_name_through_a_rotation(host, name):
    host.write(b"first\n")
    host.write(b"second\n", name)
    host.write(b"third\n", name.replace(".log", "-20270104.log"))
    assert host.origins() == {b"first": ("shop", "a.log"), b"second": ("shop", name), b"third": ("shop", name)}


def test_a_file_that_is_renamed_to_another_log_gets_that_name(host):
    host.write(b"one\n")
    host.sent()
    host.log.rename(host.folder / "b.log")
    host.write(b"two\n", "b.log")
    assert host.origins() == {b"one": ("shop", "a.log"), b"two": ("shop", "b.log")}


@pytest.mark.parametrize("exact", ["error.log", "err*.log"])
def test_the_more_exact_path_takes_a_file(host, exact):
    host.declare_all(shop={"path": "*.log"}, traces={"path": exact, "starts": "2027-"})
    host.write(b"2027-failed\n\tat one\n", "error.log")
    host.write(b"line\n")
    assert host.origins() == {b"2027-failed\n\tat one": ("traces", "error.log"), b"line": ("shop", "a.log")}


def test_only_the_files_that_exist_begin_at_their_end(host):
    host.stop()
    host.write(b"old\nhalf")
    host.declare("?.log", begin="end")
    host.stop()
    host.write(b" a line\n")
    host.write(b"new file\n", "b.log")
    host.restart()
    assert sorted(host.sent()) == [b"half a line", b"new file"]
    host.log.write_bytes(b"truncated\n")
    assert host.sent()[2:] == [b"truncated"]


def test_a_file_that_is_found_later_begins_at_its_end_if_it_is_older_than_the_declaration(host):
    (host.root / "a.log").write_text("old\n")
    host.clock.time = lambda: time.time() + 60
    host.declare("?.log", begin="end")
    (host.root / "a.log").rename(host.log)
    host.sent()
    host.write(b"new\n")
    assert host.sent() == [b"new"]


def test_the_files_of_each_name_are_counted_and_a_folder_is_named(host):
    (host.folder / "web").mkdir()
    (host.folder / "folder.log").mkdir()
    host.declare_all(shop={"path": "*.log"}, typo={"path": "ngnix/*.log"}, web={"path": "web"})
    for name in ("a.log", "b.log", "a.log.1"):
        host.write(f"{name}\n".encode(), name)
    host.sent()
    assert {name: each["files"] for name, each in host.backlog()["names"].items()} == {"shop": 2, "typo": 0, "web": 0}
    assert host.unreadable() == {
        f"{host.folder}/web": f"It is a folder: declare its files, as in {host.folder}/web/*.log"
    }


def test_a_pattern_that_the_host_s_python_refuses_is_named_and_lines_are_sent(host):
    host.declare(starts="(")
    host.write(b"one\n")
    assert host.sent() == [b"one"]
    assert "refuses its starts" in host.unreadable()[f"{host.folder}/*.log"]


def test_the_age_of_the_oldest_unsent_byte_grows_in_an_outage(host):
    ages = []
    host.write(b"one\n")
    host.outage_s = 60
    host.report.write = lambda name, text: ages.append(json.loads(text).get("oldest_unsent_s"))
    host.channel.forward()
    assert [age for age in ages if age is not None][-2:] == [60, 0]


def test_a_busy_file_is_not_behind_and_a_stop_does_not_warn_of_unfinished_lines(host):
    host.declare(starts="2027-")
    host.write(b"2027-whole\n2027-half", "b.log")
    for _ in range(20):
        host.write(b"2027-busy\n")
        host.sent(1)
    assert host.backlog()["oldest_unsent_s"] == 0
    host.channel.finish(until=host.now + 7)
    assert (len(host.sent(0)), host.gaps()) == (21, "")
