"""The program that limits the size and the age of the log store."""

import os
import subprocess
import sys
import time

from jinja2 import StrictUndefined, Template

from primetime.core.paths import REPO
from primetime.logs.by_sender import FILE
from templates.logs.journal_entries import UNARCHIVED
from tests.support.log_store import write_journal, write_positions

ARCHIVED = "remote-10.0.0.5@0123456789abcdef0123456789abcdef-{:016x}-00060f0000000000.journal"
HOUR_S = 3600
LINES = 10
ROOM = f"{sys.executable} -S {REPO}/templates/logs/room.py"


def left_after_a_sweep(folder, ages_s, max_mb, max_days=0, archived=None, *, free_kb=2 << 20, room=ROOM):
    """The names that remain of files with 1 MiB and ten lines each.

    With an archive, `archived` has the names that it has whole, or the number of lines that it has of each.
    """
    now = time.time()
    for name, age_s in ages_s.items():
        write_journal(folder / name, ["line"] * LINES, 1 << 20)
        os.utime(folder / name, (now - age_s,) * 2)
    positions = folder.parent / f"{folder.name}-positions.json"
    write_positions(positions, archived if isinstance(archived, dict) else dict.fromkeys(archived or (), LINES))
    program = Template((REPO / "templates/logs/sweep.sh.j2").read_text(), undefined=StrictUndefined).render(
        kept=folder,
        max_mb=max_mb,
        max_days=max_days,
        room="" if archived is None else room,
        positions=positions,
        due=folder / "due",
    )
    once = 'sleep() { [ -z "$slept" ] && slept=1; }\n'
    disk = f"df() {{ echo /dev/vda 99999999 1 {free_kb} 1% /; }}\n"
    subprocess.run(["sh", "-c", once + disk + program], check=True)
    return {path.name for path in folder.iterdir()}


def test_files_of_senders_that_have_left_go_before_newer_archives(tmp_path):
    newer = {"remote-10.0.0.5.journal": 1, ARCHIVED.format(1): 5 * HOUR_S}
    departed = {f"remote-10.0.1.{number}.journal": number * 24 * HOUR_S for number in (1, 2, 3)}
    assert left_after_a_sweep(tmp_path, newer | departed, 3) == {*newer, "remote-10.0.1.1.journal"}


def test_a_file_that_is_still_written_is_kept_above_the_limit(tmp_path):
    active = {"remote-10.0.0.5.journal": 1, "remote-10.0.0.6.journal": 600}
    assert left_after_a_sweep(tmp_path, active | {ARCHIVED.format(1): 60}, 1) == set(active)


def test_nothing_is_deleted_below_the_limit(tmp_path):
    files = {"remote-10.0.1.1.journal": 900 * HOUR_S, ARCHIVED.format(1): 900 * HOUR_S}
    assert left_after_a_sweep(tmp_path, files, 3) == set(files)


def test_with_an_age_old_files_go_and_a_file_that_is_still_written_is_closed_under_its_sender(tmp_path):
    old = {
        "remote-10.0.1.1.journal": 49 * HOUR_S,
        ARCHIVED.format(1): 49 * HOUR_S,
        "remote-10.0.1.2@1-2.journal~": 49 * HOUR_S,
    }
    newer = {"remote-10.0.0.6.journal": 1, ARCHIVED.format(2): 47 * HOUR_S}
    archived, closed = sorted(left_after_a_sweep(tmp_path, old | newer, 99, max_days=2))
    assert (archived, FILE.fullmatch(closed)[1], "@" in closed) == (ARCHIVED.format(2), "10.0.0.6", True)
    assert len(left_after_a_sweep(tmp_path, {"remote-10.0.0.6.journal": 1}, 99, max_days=2)) == 3  # none is replaced


def test_a_closed_file_frees_its_unused_space_and_keeps_its_content_and_age(tmp_path):
    file, written_s = tmp_path / "remote-10.0.0.5@day-20260101.journal", int(time.time()) - 2 * HOUR_S
    content = b"line".ljust(8 << 20, b"\0")
    file.write_bytes(b"line")
    subprocess.run(["fallocate", "--length", str(len(content)), file], check=True)  # as the receiver does
    os.utime(file, (written_s, written_s))
    assert left_after_a_sweep(tmp_path, {}, 1, max_days=2) == {file.name}
    assert (file.read_bytes() == content, file.stat().st_mtime) == (True, written_s)


def test_a_flood_displaces_its_own_lines_and_not_the_older_ones_of_other_hosts(tmp_path):
    others = {"remote-10.0.0.6@1.journal": 2 * HOUR_S, "remote-10.0.0.7@1.journal": 48 * HOUR_S}
    flood = {ARCHIVED.format(number): 100 - number for number in range(8)}
    assert left_after_a_sweep(tmp_path, others | flood, 5) == {*others, *list(flood)[-3:]}


def test_lines_wait_for_the_archive_up_to_twice_the_limit_and_then_their_loss_is_reported(tmp_path, capfd):
    files = {ARCHIVED.format(number): 100 - number for number in range(5)}
    assert left_after_a_sweep(tmp_path, files, 3, archived=[]) == {*files, "due"}
    assert left_after_a_sweep(tmp_path, {}, 2, archived=list(files)[1:2]) == {*files, "due"} - {ARCHIVED.format(1)}
    assert capfd.readouterr().out == ""
    assert left_after_a_sweep(tmp_path, {}, 1, archived=[]) == {*list(files)[3:], "due"}
    assert capfd.readouterr().out.count(UNARCHIVED.decode()) == 2


def test_a_file_with_one_unarchived_line_stays_although_an_archived_one_has_the_same_time(tmp_path):
    files = dict.fromkeys([ARCHIVED.format(1), ARCHIVED.format(2), ARCHIVED.format(3)], 100)
    archived = {ARCHIVED.format(1): LINES - 1, ARCHIVED.format(2): LINES, ARCHIVED.format(3): LINES}
    left = left_after_a_sweep(tmp_path, files, 1, archived=archived)
    assert ARCHIVED.format(1) in left
    assert len(left & files.keys()) == 2


def test_the_active_files_of_many_senders_displace_no_unarchived_lines(tmp_path, capfd):
    active = {f"remote-10.0.1.{number}.journal": 1 for number in range(6)}
    files = active | {ARCHIVED.format(1): 60}
    assert left_after_a_sweep(tmp_path, files, 2, archived=dict.fromkeys(active, LINES - 1)) == {*files, "due"}
    assert capfd.readouterr().out == ""


def test_on_a_nearly_full_disk_unarchived_lines_wait_only_up_to_the_limit(tmp_path, capfd):
    files = {ARCHIVED.format(number): 100 - number for number in range(5)}
    assert left_after_a_sweep(tmp_path, files, 3, archived=[], free_kb=1024) == {*list(files)[2:], "due"}
    assert capfd.readouterr().out.count(UNARCHIVED.decode()) == 2


def test_lines_that_reach_their_age_unarchived_are_reported(tmp_path, capfd):
    files = {ARCHIVED.format(1): 49 * HOUR_S, ARCHIVED.format(2): 49 * HOUR_S}
    assert left_after_a_sweep(tmp_path, files, 99, max_days=2, archived=[ARCHIVED.format(1)]) == set()
    [warning] = capfd.readouterr().out.splitlines()
    assert ARCHIVED.format(2) in warning


def test_nothing_is_deleted_while_it_is_unknown_what_the_archive_has(tmp_path):
    files = {ARCHIVED.format(number): 100 - number for number in range(5)}
    assert left_after_a_sweep(tmp_path, files, 1, archived=[], room="false") == set(files)


def test_files_of_others_in_the_folder_are_never_deleted(tmp_path):
    files = {"notes.txt": 900 * HOUR_S, "copy.tar": 900 * HOUR_S}
    assert left_after_a_sweep(tmp_path, files, 1, max_days=2) == set(files)
