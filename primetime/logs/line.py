"""A line of a journal, as `journalctl -o json` prints it."""

from __future__ import annotations

import json
from dataclasses import dataclass
from datetime import UTC, datetime
from typing import Any

SEVERITIES = ("emerg", "alert", "crit", "err", "warning", "notice", "info", "debug")  # in the order of syslog's numbers
OURS = "primetime-"  # the prefix of the project's units, which is not shown


@dataclass(frozen=True, order=True)
class Line:
    """A log line of one host."""

    at_us: int  # Unix time in microseconds, by the host's clock
    node: str
    unit: str
    severity: str
    message: str
    file: str = ""  # the declared log file that it comes from
    continues: bool = False  # the record was split, and continues in the file's next line

    @property
    def at(self) -> datetime:
        return datetime.fromtimestamp(self.at_us / 1e6, UTC)


def parse(text: bytes, node: str) -> Line | None:
    """Parse a line of `journalctl -o json`. None if the line is cut off."""
    try:
        entry = json.loads(text)
        at_us = int(entry["__REALTIME_TIMESTAMP"])
    except (ValueError, KeyError, TypeError):
        return None
    unit = _text(entry.get("_SYSTEMD_UNIT") or entry.get("UNIT") or entry.get("SYSLOG_IDENTIFIER") or "kernel")
    priority = _text(entry.get("PRIORITY", "6"))
    severity = SEVERITIES[int(priority)] if priority in "01234567" and priority else "info"
    if "_HOSTNAME" in entry:
        node = _text(entry["_HOSTNAME"]).partition(".")[0]  # the log store has the lines of all hosts
    unit = unit.removesuffix(".service").removeprefix(OURS)
    message = _text(entry.get("MESSAGE"))
    file = _text(entry.get("PRIMETIME_FILE"))
    return Line(at_us, node, unit, severity, message, file, "PRIMETIME_CONTINUES" in entry)


def _text(value: Any) -> str:
    """Return a journal field as text: it is a string, a list of bytes if not UTF-8, or a list of both if repeated."""
    if isinstance(value, list):
        if value and all(isinstance(each, int) for each in value):
            return bytes(value).decode(errors="backslashreplace")
        return " ".join(map(_text, value))
    return "" if value is None else str(value)
