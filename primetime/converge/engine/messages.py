"""Sends JSON lines to the parent process: {"progress": ...}, {"output": ...}, {"change": ...}, {"due": ...}.

The result comes last. Roles and their child processes write to a pipe, which becomes messages with "output". pyinfra's
log goes to the original standard error.
"""

from __future__ import annotations

import json
import logging
import os
import sys
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from io import TextIOWrapper
from typing import Any

import gevent
import pyinfra
from gevent.monkey import get_original
from pyinfra.api.output import set_echo
from pyinfra.context import ctx_host

from primetime.core.messages.masking import masked, masked_output

_PYINFRA_FOLDERS = tuple(f"{pyinfra.__path__[0]}{part}" for part in ("/api/", "_cli/"))
_FAILURE_REPORTS = ("print_host_combined_output", "log_error_or_warning")  # functions of pyinfra


class Messages:
    """Takes over the standard output of this process."""

    def __init__(self) -> None:
        self._parent = os.fdopen(os.dup(1), "w")
        self._log = os.fdopen(os.dup(2), "w", buffering=1)
        self._pipe, writing = os.pipe()
        os.dup2(writing, 1)
        os.set_blocking(self._pipe, False)
        assert isinstance(sys.stdout, TextIOWrapper)
        sys.stdout.reconfigure(line_buffering=True)
        logging.basicConfig(stream=self._log, level=logging.WARNING, format="%(message)s")
        gevent.get_hub().exception_stream = self._log
        self._unfinished = b""
        # A real thread, because a write to a full pipe blocks all greenlets.
        self._lock = get_original("_thread", "allocate_lock")()
        get_original("_thread", "start_new_thread")(self._follow, (get_original("select", "select"),))

    def send(self, message: dict[str, Any]) -> None:
        """Send a message, after all output so far. Secrets are masked."""
        sys.stdout.flush()
        with self._lock:
            self._forward(is_last="progress" not in message and "change" not in message)
            self._write(message)

    @contextmanager
    def showing_log(self, is_wanted: Callable[[], bool]) -> Iterator[None]:
        """Treat standard error as output too, and while `is_wanted` a role's log and pyinfra's warnings."""
        handler = _OutputHandler(self.send)
        handler.addFilter(lambda record: is_wanted() and _should_show(record))
        logging.getLogger().addHandler(handler)
        pyinfra.logger.setLevel(logging.INFO)
        set_echo(lambda message="", **_: print(message))
        os.dup2(1, 2)
        try:
            yield
        finally:
            sys.stderr.flush()
            os.dup2(self._log.fileno(), 2)

    def _follow(self, select: Callable[..., object]) -> None:
        while select([self._pipe], [], []):
            with self._lock:
                self._forward()

    def _forward(self, is_last: bool = False) -> None:
        data = self._unfinished
        with suppress(BlockingIOError):
            while True:
                data += os.read(self._pipe, 65536)
        lines, _, self._unfinished = (data.removesuffix(b"\n") + b"\n" if is_last else data).rpartition(b"\n")
        if lines:
            self._write({"output": lines.decode(errors="replace")})

    def _write(self, message: dict[str, Any]) -> None:
        print(masked(json.dumps(message)), file=self._parent, flush=True)


class _OutputHandler(logging.Handler):
    """Prints log records. A failed command's output is only a passing step, since the failure quotes its end."""

    def __init__(self, send: Callable[[dict[str, Any]], None]) -> None:
        super().__init__()
        self._send = send

    def emit(self, record: logging.LogRecord) -> None:
        text = self.format(record)
        if record.funcName in _FAILURE_REPORTS and _will_be_quoted():
            self._send({"progress": masked_output(text), "is_passing": True})
        else:
            print(text)


def _will_be_quoted() -> bool:
    """Whether a failure will quote the present command: it is no fact, and its operation does not ignore errors."""
    host = ctx_host.get()
    if not host or not host.executing_op_hash or getattr(host.connector, "reading", False):
        return False
    op_hash = host.nested_executing_op_hash or host.executing_op_hash
    return not host.state.ops[host][op_hash].global_arguments["_ignore_errors"]


def _should_show(record: logging.LogRecord) -> bool:
    """Whether a log record is more than pyinfra's own progress: a warning, or a line from a role or `host.log`."""
    return (
        record.levelno >= logging.WARNING
        or record.funcName == "log"
        or not record.pathname.startswith(_PYINFRA_FOLDERS)
    )
