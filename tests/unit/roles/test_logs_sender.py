"""The log sender: complete entries, repeated after any failure, and lost lines are counted."""

import fcntl
import http.server
import importlib.util
import os
import resource
import signal
import subprocess
import sys
import threading
import time
from pathlib import Path

import pytest

from primetime.agents.standalone.logs.journal_entries import Stream, count_missed, read_entries
from primetime.core.paths import REPO
from tests.support.waiting import wait_for

pytestmark = pytest.mark.merge

PROGRAM = REPO / "primetime/agents/standalone/logs/sender.py"


def load():
    spec = importlib.util.spec_from_file_location("logs_sender_program", PROGRAM)
    assert spec and spec.loader
    module = importlib.util.module_from_spec(spec)
    spec.loader.exec_module(module)
    return module


sender = load()


def entry(number: int, message: bytes = b"hello", journal: str = "a") -> bytes:
    cursor = f"__CURSOR=s={journal};i={number:x};b=0;m=0;t=0;x=0\n".encode()
    if b"\n" in message:
        return cursor + b"MESSAGE\n" + len(message).to_bytes(8, "little") + message + b"\n\n"
    return cursor + b"MESSAGE=" + message + b"\n\n"


def sent(number: int) -> bytes:
    return entry(number)[:-1] + b"PRIMETIME_SEQNUM=%d\n\n" % number


def read(content: bytes) -> list[tuple[bytes, bytes]]:
    inner, outer = os.pipe()
    os.write(outer, content)
    os.close(outer)
    with os.fdopen(inner, "rb", buffering=0) as pipe:
        return [found for found in read_entries(Stream(pipe, 0)) if found]


def test_a_message_that_looks_like_the_next_entry_is_one_message() -> None:
    trap = b"first\n\n__CURSOR=s=a;i=ff;b=0\nMESSAGE=second\n\n"
    whole = [entry(1, trap), entry(2)]
    assert [content for _, content in read(b"".join(whole))] == whole


def test_the_journal_is_read_although_many_log_files_were_opened_before_its_pipe() -> None:
    limits = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (max(limits[0], 2048), limits[1]))
    inner, outer = os.pipe()
    os.write(outer, entry(1))
    with os.fdopen(fcntl.fcntl(inner, fcntl.F_DUPFD, 1024), "rb", buffering=0) as pipe:
        assert Stream(pipe, 0).is_ready()
    os.close(inner)
    os.close(outer)
    resource.setrlimit(resource.RLIMIT_NOFILE, limits)


def test_half_an_entry_is_not_sent() -> None:
    assert [content for _, content in read(entry(1) + entry(2)[:-1])] == [entry(1)]


@pytest.mark.parametrize(("before", "after", "lost"), [(1, 2, 0), (1, 5, 3), (7, 8, 0)])
def test_lines_deleted_before_they_were_sent_are_counted(before: int, after: int, lost: int) -> None:
    [old], [new] = read(entry(before)), read(entry(after))
    assert count_missed(old[0], new[0]) == lost
    [other] = read(entry(after, journal="b"))
    assert count_missed(old[0], other[0]) == 0


class Store(http.server.BaseHTTPRequestHandler):
    """Refuses the first request after it has read it, as a store whose disk is full."""

    def do_POST(self) -> None:
        body = self.rfile.read(int(self.headers["Content-Length"]))
        self.server.came.append(body)  # type: ignore[attr-defined]
        self.send_response(507 if len(self.server.came) == 1 else 200)  # type: ignore[attr-defined]
        self.end_headers()

    def log_message(self, *words: object) -> None: ...


def test_a_refused_batch_is_sent_again_and_a_restart_continues_after_it(tmp_path: Path) -> None:
    server = http.server.ThreadingHTTPServer(("127.0.0.1", 0), Store)
    server.came = []  # type: ignore[attr-defined]
    threading.Thread(target=server.serve_forever, daemon=True).start()
    journal = tmp_path / "journalctl"
    journal.write_text(f'#!/bin/sh\necho "$@" >>{tmp_path}/asked\ncat {tmp_path}/entries; exec sleep 60\n')
    journal.chmod(0o755)
    (tmp_path / "entries").write_bytes(entry(1) + entry(2))
    cursor, came = tmp_path / "cursor", server.came  # type: ignore[attr-defined]
    words = [sys.executable, str(PROGRAM), f"http://127.0.0.1:{server.server_port}/upload", str(cursor), "64", "10"]
    environment = {**os.environ, "PATH": f"{tmp_path}:{os.environ['PATH']}"}
    asked = tmp_path / "asked"
    for times in (1, 2):
        process = subprocess.Popen(words, env=environment, stdout=subprocess.PIPE, process_group=0)
        wait_for(lambda times=times: asked.exists() and asked.read_text().count("\n") == times, "it reads the journal")
        wait_for(cursor.exists, "what was stored is remembered")
        wait_for(lambda: len(came) > 1, "it is sent")
        os.killpg(process.pid, signal.SIGKILL)  # with its journalctl, as systemd does
        process.communicate()
    server.shutdown()
    assert came[0] == came[1] == sent(1) + sent(2)
    assert "--after-cursor=s=a;i=2;" in asked.read_text().splitlines()[1]


def test_before_it_stops_it_sends_everything_and_reports_that_nothing_waits(tmp_path: Path) -> None:
    server = http.server.ThreadingHTTPServer(("127.0.0.1", 0), Store)
    server.came = [b"refused before"]  # type: ignore[attr-defined]
    threading.Thread(target=server.serve_forever, daemon=True).start()
    journal = tmp_path / "journalctl"
    follow = f"*--follow*) exec tail -c +1 -f {tmp_path}/entries"
    journal.write_text(f'#!/bin/sh\ncase "$*" in {follow};; *"i=2;"*) ;; *) tail -n +4 {tmp_path}/entries;; esac\n')
    journal.chmod(0o755)
    (tmp_path / "entries").write_bytes(entry(1))
    words = [sys.executable, str(PROGRAM), f"http://127.0.0.1:{server.server_port}/upload", str(tmp_path / "cursor")]
    environment = {**os.environ, "PATH": f"{tmp_path}:{os.environ['PATH']}", "RUNTIME_DIRECTORY": str(tmp_path)}
    process = subprocess.Popen([*words, "64", "1500"], env=environment)
    wait_for(lambda: any(file.stat().st_mtime for file in tmp_path.glob("caught-up")), "it says that nothing waits")
    with (tmp_path / "entries").open("ab") as more:
        more.write(entry(2))
    process.terminate()
    assert process.wait(60) == 0
    server.shutdown()
    assert server.came[1:] == [sent(1), sent(2)]  # type: ignore[attr-defined]


def test_a_sender_that_has_just_started_is_at_no_moment_caught_up(tmp_path: Path, monkeypatch) -> None:
    file, set_time, seen = tmp_path / "caught-up", os.utime, []
    monkeypatch.setenv("RUNTIME_DIRECTORY", str(tmp_path))
    monkeypatch.setattr(os, "utime", lambda *words: seen.append(file.exists()) or set_time(*words))
    sender.Report().note_progress(False)
    assert (any(seen), file.stat().st_mtime) == (False, 0)


def test_a_host_that_never_pauses_sends_long_before_a_batch_is_full(tmp_path: Path, monkeypatch) -> None:
    (tmp_path / "entry").write_bytes(entry(1))
    script = f"for _ in $(seq 600); do cat {tmp_path}/entry || exit; sleep 0.02; done"
    (tmp_path / "journalctl").write_text(f"#!/bin/sh\n{script}\n")
    (tmp_path / "journalctl").chmod(0o755)
    batches = []
    monkeypatch.setenv("PATH", str(tmp_path), prepend=os.pathsep)
    monkeypatch.setattr(sender, "send", lambda _, batch, __: batches.append(batch) or sender.end())
    monkeypatch.setattr(sender, "ending", False)
    sender.Sender("", tmp_path / "cursor", 1 << 20, 0.5, sender.Report()).forward(follow=True)
    assert 0 < batches[0].count(sent(1)) < 600


def test_a_full_disk_does_not_stop_the_journal_and_its_cursor_is_saved_in_place(tmp_path: Path) -> None:
    sender.remember(tmp_path / "cursor", b"a longer cursor")
    (tmp_path / "cursor.new").symlink_to("/dev/full")
    sender.remember(tmp_path / "cursor", b"second")
    assert (tmp_path / "cursor").read_bytes() == b"second"


def test_the_cursor_stays_and_the_journal_s_age_is_exported_while_the_store_is_away(tmp_path, monkeypatch) -> None:
    def post(*_: object) -> None:
        sender.end()
        raise OSError("refused")

    (tmp_path / "entry").write_bytes(entry(1).replace(b"t=0", b"t=%x" % int((time.time() - 3600) * 1e6)))
    (tmp_path / "journalctl").write_text(f"#!/bin/sh\ncat {tmp_path}/entry\n")
    (tmp_path / "journalctl").chmod(0o755)
    monkeypatch.setenv("PATH", str(tmp_path), prepend=os.pathsep)
    monkeypatch.setenv("RUNTIME_DIRECTORY", str(tmp_path))
    monkeypatch.setattr(sender, "post", post)
    monkeypatch.setattr(sender, "ending", False)
    with pytest.raises(SystemExit):
        sender.Sender("", tmp_path / "cursor", 1 << 20, 0.5, sender.Report()).forward(follow=False)
    metrics = dict(line.split() for line in (tmp_path / "losses.prom").read_text().splitlines())
    assert int(metrics["primetime_logs_oldest_unsent_seconds"]) >= 3600
    assert not (tmp_path / "cursor").exists()
