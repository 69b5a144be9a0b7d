"""Keeps the services of the node in the current folder running, and writes their output to its journal.

The command returns when the supervisor runs in the background. The supervisor ends its services and itself on SIGTERM,
or when the node's folder is deleted.
"""

from __future__ import annotations

import json
import os
import re
import resource
import shutil
import signal
import subprocess
import threading
import time
from contextlib import suppress
from pathlib import Path
from typing import IO

from primetime.core import files
from primetime.core.filesystem import file_lock
from primetime.core.messages.journal import STREAM_VARIABLE, stream_id
from primetime.drivers.processes.node import JOURNAL, LOCK, OLD_JOURNAL, SESSION, ProcessNode, Service

POLL_S = 0.5  # also the pause before a restart
JOURNAL_BYTES = 16 << 20  # of each of its two files
ERROR, WARNING, INFO = 3, 4, 6  # syslog's numbers
_PREFIX = re.compile(r"<([0-7])>")  # a priority for systemd's journal
_LEVELS = {
    ERROR: re.compile(r"^(ERROR|FATAL|Traceback|Exception in thread) |\[(emerg|alert|crit|error)\]"),
    WARNING: re.compile(r"^WARN |\[warn\]"),
}
_STACK_TRACE = re.compile(
    r"\s|$|Caused by: |stack traceback:|coroutine \d|[\w$]+(\.[\w$]+)+(:|$)|\w*(Error|Exception)\b"
)
_journal_lock = threading.Lock()


def log(service: str, message: str, priority: int) -> None:
    with _journal_lock, suppress(OSError), Path(JOURNAL).open("a") as journal:  # a full disk must not block a service
        entry = {"__REALTIME_TIMESTAMP": time.time_ns() // 1000, "UNIT": service, "PRIORITY": priority}
        journal.write(json.dumps({**entry, "MESSAGE": message}) + "\n")
        if journal.tell() > JOURNAL_BYTES:
            Path(JOURNAL).rename(OLD_JOURNAL)


def _log_output(service: str, output: IO[bytes]) -> None:
    priority = INFO
    with output:
        for line in output:
            message = line.decode(errors="replace").rstrip()
            if prefix := _PREFIX.match(message):
                message, priority = message[prefix.end() :], int(prefix[1])
            else:
                unnamed = priority if _STACK_TRACE.match(message) else INFO
                priority = next((level for level, sign in _LEVELS.items() if sign.search(message)), unnamed)
            log(service, message, priority)


class Supervised:
    """A service and its process group."""

    def __init__(self, service: Service) -> None:
        self.service, self.starts = service, 0
        self.process: subprocess.Popen[bytes] | None = None

    def keep_running(self) -> bool:
        """Take the next step, and return whether it was a start."""
        if self.process:
            if (code := self.process.poll()) is not None:
                log(self.service.name, f"ended with status {code}, and will be started again", WARNING)
                self.kill()
            return False
        self.starts += 1
        try:
            self._start()
        except OSError as error:
            log(self.service.name, f"cannot start: {error}", ERROR)
        return True

    def kill(self) -> None:
        if self.process:
            with suppress(ProcessLookupError):
                os.killpg(self.process.pid, signal.SIGKILL)
            self.process.wait()
            self.process = None

    def _start(self) -> None:
        if folder := self.service.runtime_folder:
            shutil.rmtree(folder, ignore_errors=True)
            Path(folder).mkdir(exist_ok=True)
        reading, writing = os.pipe()
        threading.Thread(target=_log_output, args=(self.service.name, os.fdopen(reading, "rb")), daemon=True).start()
        environment = os.environ | {STREAM_VARIABLE: stream_id(writing)}
        with os.fdopen(writing, "wb") as output:
            self.process = subprocess.Popen(
                self.service.command, stdout=output, stderr=output, env=environment, process_group=0
            )
        log(self.service.name, "started", INFO)


def _record(services: list[Supervised]) -> None:
    starts = {item.service.name: {"pid": item.process and item.process.pid, "starts": item.starts} for item in services}
    files.write_json(Path(SESSION), {"id": os.getpid(), "services": starts})


def main() -> None:
    services = [Supervised(service) for service in ProcessNode(Path()).services()]
    if os.fork():
        return  # the caller reads on until the child has closed its output
    os.setsid()
    os.umask(0o077)
    hard_limit = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    with suppress(ValueError):
        resource.setrlimit(resource.RLIMIT_NOFILE, (hard_limit, hard_limit))
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    with file_lock.locked(Path(LOCK), "supervisor", timeout_s=2) as held:  # a test of the lock holds it for a moment
        _record(services)
        nothing = os.open(os.devnull, os.O_RDWR)
        for descriptor in range(3):
            os.dup2(nothing, descriptor)
        try:
            while os.fstat(held).st_nlink:
                if [service for service in services if service.keep_running()]:
                    with suppress(OSError):
                        _record(services)
                time.sleep(POLL_S)
        finally:
            for service in services:
                service.kill()


if __name__ == "__main__":
    main()
