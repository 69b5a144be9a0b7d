"""Gives the output of programs on hosts its severity, with the prefix `<N>` that systemd's journal reads.

Their units have `SyslogLevel=err`, which applies to lines without a prefix, such as an error of an import. The
worker's unit does not, because the app's jobs write to the same stream.
"""

from __future__ import annotations

import logging
import os
import sys
import threading
from typing import TextIO

STREAM_VARIABLE = "JOURNAL_STREAM"
_PRIORITIES = {logging.CRITICAL: 2, logging.ERROR: 3, logging.WARNING: 4, logging.INFO: 6, logging.NOTSET: 7}


def log_to(stream: TextIO, line_format: str = "%(message)s") -> None:
    """Write all log records from the level INFO on, and Python's warnings, to `stream`."""
    handler = logging.StreamHandler(stream)
    handler.setFormatter((_Formatter if _is_journal(stream) else logging.Formatter)(line_format))
    logging.basicConfig(level=logging.INFO, handlers=[handler])
    logging.captureWarnings(True)
    if _is_journal(stream):
        sys.excepthook = lambda _kind, error, _traceback: logging.error("uncaught exception", exc_info=error)
        threading.excepthook = lambda failure: logging.error("a thread has failed", exc_info=failure.exc_value)


def write(text: str, level: int = logging.INFO, stream: TextIO | None = None) -> None:
    """Print a text with one of logging's levels."""
    print(_with_priority(text, level) if _is_journal(stream or sys.stdout) else text, file=stream, flush=True)


def stream_id(descriptor: int) -> str:
    """The value of STREAM_VARIABLE which says that this file leads to a journal."""
    status = os.fstat(descriptor)
    return f"{status.st_dev}:{status.st_ino}"


def _is_journal(stream: TextIO) -> bool:
    try:
        return os.environ.get(STREAM_VARIABLE) == stream_id(stream.fileno())
    except OSError:  # it is no file
        return False


def _with_priority(text: str, level: int) -> str:
    priority = next(priority for least, priority in _PRIORITIES.items() if level >= least)
    return "\n".join(f"<{priority}>{line}" for line in text.split("\n"))


class _Formatter(logging.Formatter):
    def format(self, record: logging.LogRecord) -> str:
        return _with_priority(super().format(record), record.levelno)
