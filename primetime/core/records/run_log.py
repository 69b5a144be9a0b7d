"""Logs of commands that change something: `PRIMETIME_HOME/logs/runs/<UTC>-<verb>-<topology>.log`.

A log has the command line, all output with times, and the exit code. It is locked during the run, which distinguishes
a running command from a killed one. The oldest logs are removed.
"""

from __future__ import annotations

import contextlib
import fcntl
import os
import re
import time
from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from datetime import UTC, datetime
from pathlib import Path
from typing import TextIO

from primetime.core import program, version
from primetime.core.messages.masking import masked
from primetime.core.paths import home

MAX_LOGS = 200  # logs, about 10 KB each
_NAME = re.compile(r"(\d{8}T\d{6}\.\d{3}Z)-([a-z]+)-(.*)\.log")
_ENDED = re.compile(r"ended: exit code (\d+) after ([\d.]+) s")
_PAGE_TOKEN = re.compile(r"(?<=/#)[\w-]{16,}")  # in the address of a live page
RUNNING, CUT_SHORT = "at work", "cut short"


def folder() -> Path:
    return home() / "logs" / "runs"


class RunLog:
    """The log of this run. Its file is created with the first work, so a rejected command leaves none."""

    def __init__(self, verb: str, topology: str, words: Sequence[str]) -> None:
        from concurrent.futures import ThreadPoolExecutor  # imported late: every command loads this module

        self._began, now = time.monotonic(), datetime.now(UTC)
        stamp = f"{now:%Y%m%dT%H%M%S}.{now.microsecond // 1000:03}Z"
        self.path = folder() / f"{stamp}-{verb}-{topology}.log"
        self._file: TextIO | None = None
        self._early = [f"$ {program.command_line(words)}\n"]
        self._is_possible = True
        self._version = ThreadPoolExecutor(1).submit(version.text)  # git takes as long as the command's last imports

    @property
    def exists(self) -> bool:
        return self._file is not None

    def write(self, text: str, *, is_work: bool = True) -> None:
        """Write lines with their time. They are buffered until the run starts to work."""
        now = datetime.now(UTC)
        stamp = f"{now:%H:%M:%S}.{now.microsecond // 100_000}"
        lines = [masked(f"{stamp}  {line}\n") for line in _PAGE_TOKEN.sub("<token>", text).splitlines()]
        if self._file is None and is_work and self._is_possible:
            self._open()
        if self._file is None:
            self._early += lines
        else:
            self._put(lines)

    def end(self, code: int) -> None:
        if self._file is not None:
            self._put([f"ended: exit code {code} after {time.monotonic() - self._began:.1f} s\n"])
            self._file.close()

    def _open(self) -> None:
        """Create the file. Without one, the run continues."""
        try:
            self.path.parent.mkdir(parents=True, exist_ok=True, mode=0o700)
            _remove_oldest()
            self._early.insert(1, f"in {Path.cwd()}, pid {os.getpid()}, {self._version.result()}\n")
            descriptor = os.open(self.path, os.O_WRONLY | os.O_CREAT | os.O_EXCL | os.O_APPEND, 0o600)
        except OSError:
            self._is_possible = False
            return
        fcntl.flock(descriptor, fcntl.LOCK_EX | fcntl.LOCK_NB)
        self._file = os.fdopen(descriptor, "w", buffering=1, errors="backslashreplace")
        self._put(self._early)

    def _put(self, lines: Iterable[str]) -> None:
        assert self._file is not None
        with contextlib.suppress(OSError, ValueError):  # the run itself reports a full disk
            self._file.writelines(lines)


@dataclass(frozen=True)
class Run:
    """A run, read from its log."""

    began: str  # ISO 8601, UTC
    verb: str
    topology: str
    command: str
    outcome: str  # "exit code 0", RUNNING or CUT_SHORT
    seconds: float | None
    log: str


def runs(topology: str) -> list[Run]:
    """Logged runs of a topology, newest first."""
    parsed_runs = []
    for path in sorted(folder().glob("*.log"), reverse=True):
        named = _NAME.fullmatch(path.name)
        if named and named[3] == topology:
            began = datetime.strptime(named[1], "%Y%m%dT%H%M%S.%fZ").replace(tzinfo=UTC)
            with contextlib.suppress(OSError):  # just removed by another run
                parsed_runs.append(_read(path, began.isoformat(timespec="seconds"), named[2], topology))
    return parsed_runs


def _read(path: Path, began: str, verb: str, topology: str) -> Run:
    with path.open(errors="replace") as file:
        command = file.readline().removeprefix("$ ").strip()
        file.seek(max(0, path.stat().st_size - 200))
        ended = _ENDED.search(file.read())
        if ended:
            return Run(began, verb, topology, command, f"exit code {ended[1]}", float(ended[2]), str(path))
        try:
            fcntl.flock(file, fcntl.LOCK_SH | fcntl.LOCK_NB)
        except BlockingIOError:
            return Run(began, verb, topology, command, RUNNING, None, str(path))
        return Run(began, verb, topology, command, CUT_SHORT, None, str(path))


def _remove_oldest() -> None:
    for path in sorted(folder().glob("*.log"))[: -MAX_LOGS + 1]:
        path.unlink(missing_ok=True)
