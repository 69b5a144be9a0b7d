"""A backlog that is larger than the log store, through the real sender, receiver, room check, archive and sweep."""

import json
import subprocess
import time

import pytest
from jinja2 import Template

from bench import servers
from bench.log_programs import RECEIVER, LogPrograms
from bench.ports import free_port
from primetime.core.paths import REPO
from primetime.data.archive import logs
from primetime.data.archive.places import Folder
from primetime.logs import archive_job
from tests.support.waiting import wait_for

pytestmark = pytest.mark.needs(RECEIVER)

MAX_MB = 4
ROOM = REPO / "primetime/agents/standalone/logs/room.py"
RECORDS = [f"{number:0480}" for number in range(13_000)]  # 10 MB in the store, which compresses only longer ones


class Store:
    def __init__(self, root):
        self.programs = LogPrograms(root, {"shop": {"path": "*.log"}})
        self._root = root
        self._positions = root / archive_job.POSITIONS
        self.due = root / "due"
        self._port = free_port()
        (root / "program/room.json").write_text(json.dumps({"address": "127.0.0.1", "port": self._port}))
        (root / "config.json").write_text(json.dumps({"store": str(self.programs.store), "to": str(root / "archive")}))

    def room(self):
        words = [ROOM, "serve", self.programs.store, self._positions, MAX_MB, self.due, "127.0.0.1", self._port]
        return servers.running(["/usr/bin/python3", *map(str, words)], self._root, self._root, self._port, None)

    def files_wait(self):
        report = self.programs.run / "files.json"
        return report.exists() and json.loads(report.read_text())["waits_for_room"]

    def log_to_journal(self, message):
        entry = f"__REALTIME_TIMESTAMP={time.time_ns() // 1000}\n__MONOTONIC_TIMESTAMP=1\n_BOOT_ID={'a' * 32}\n"
        entry += f"_HOSTNAME=web-1\nMESSAGE={message}\n\n"
        command = [RECEIVER, "-o", self.programs.journal / "system.journal", "-"]
        subprocess.run(command, input=entry, text=True, check=True)

    def stored(self):
        command = ["journalctl", "--quiet", "--all", "-D", self.programs.store, "-o", "cat"]
        return subprocess.check_output(command, text=True).splitlines()

    def sweep(self):
        """Return the sweep's warnings, and close the active file, as the receiver does with a full one."""
        active = self.programs.store / "remote-127.0.0.1.journal"
        if not active.exists():  # a request may still write to the file that was closed last
            return ""
        program = Template((REPO / "primetime/agents/standalone/logs/sweep.sh.j2").read_text()).render(
            kept=self.programs.store,
            max_mb=MAX_MB,
            room=f"/usr/bin/python3 {ROOM}",
            positions=self._positions,
            due=self.due,
        )
        once = 'sleep() { [ -z "$slept" ] && slept=1; }\n'
        warnings = subprocess.check_output(["sh", "-c", once + program], text=True)
        active.rename(active.with_name(f"remote-127.0.0.1@{time.time_ns()}.journal"))
        return warnings

    def archive(self):
        archive_job.run(self._root, self._root)
        return [json.loads(line)["MESSAGE"] for line in logs.read(Folder(self._root / "archive"))]


def test_files_wait_for_the_archive_while_the_journal_gets_through_and_then_arrive_whole(tmp_path):
    store = Store(tmp_path)
    (store.programs.logs / "a.log").write_text("".join(f"{record}\n" for record in RECORDS))
    store.log_to_journal("before")
    with store.programs.receiver(), store.room(), store.programs.sender():
        wait_for(store.files_wait, "the store has no room")
        store.log_to_journal("meanwhile")
        wait_for(lambda: "meanwhile" in store.stored(), "the journal's line has arrived")
        assert len(store.stored()) < len(RECORDS) / 2
        assert store.due.exists()

        def has_archived_all():
            assert store.sweep() == ""
            return RECORDS[-1] in store.archive()

        wait_for(has_archived_all, "the backlog is archived", 120)
        assert RECORDS[0] not in store.stored()
    assert sorted(store.archive()) == sorted([*RECORDS, "before", "meanwhile"])
