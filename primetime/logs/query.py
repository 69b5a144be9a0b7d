"""A query of the hosts' journals, as a command line of journalctl."""

from __future__ import annotations

import math
import re
import shlex
from collections.abc import Sequence
from dataclasses import dataclass
from datetime import UTC, datetime, timedelta, tzinfo
from pathlib import Path

from primetime.core import program
from primetime.core.errors import UsageError
from primetime.core.parsing.quantities import seconds
from primetime.core.paths import program_beside
from primetime.logs.line import OURS, SEVERITIES

ALSO = {"error": "err", "warn": "warning", "critical": "crit", "emergency": "emerg"}
FIELDS = (
    "MESSAGE,PRIORITY,_SYSTEMD_UNIT,UNIT,SYSLOG_IDENTIFIER,_HOSTNAME,_TRANSPORT,"
    "PRIMETIME_SEQNUM,PRIMETIME_FILE,PRIMETIME_CONTINUES"
)
STORE_UNIT = "primetime-logs-store"
STORE_STATE = "the log store is "  # begins a line of output if the store's service does not run
STORE_FOLDER = "/var/lib/primetime-logs-store"  # where the role `logs/store` keeps the journals of all hosts
CURSOR_FOLDER = "/var/lib/primetime-logs-sender"  # where a host's sender keeps its position
OVERLAP_S = 60  # the sender may move on between the readings of the log store and of its host
FOLLOWED = 10  # earlier lines of each host that are shown first


@dataclass(frozen=True)
class Query:
    """Selects log lines. `units` may be patterns (`hbase-*`); `pattern` is a regular expression for `journalctl -g`."""

    since: datetime
    until: datetime | None = None
    units: tuple[str, ...] = ()
    severity: str = ""
    pattern: str = ""
    follow: bool = False
    whole: bool = False  # with all fields of each entry
    of_hosts: tuple[str, ...] | None = None  # for the log store only: select these hosts; empty selects all
    only_unsent: bool = False  # leave out lines that the log store has had for OVERLAP_S
    checks_store: bool = False  # for the log store only: first print STORE_STATE unless its service runs

    def command(self) -> str:
        """Return the query as a command for a host's shell."""
        words = ["journalctl", "--no-pager", "--quiet", "--all", "-o", "json"]
        words += [] if self.whole else [f"--output-fields={FIELDS}"]
        if self.follow:
            words += ["--follow", f"--lines={FOLLOWED}"]
        else:
            words += [f"--since=@{self.since.timestamp():.6f}"]
        if self.until:
            words += [f"--until=@{self.until.timestamp():.6f}"]
        for unit in self.units:
            words += [f"--unit={unit}", f"--unit={OURS}{unit}"]
        if self.severity:
            words += [f"--priority={self.severity}"]
        if self.pattern:
            words += [f"--grep={self.pattern}"]
        if self.only_unsent:
            return self._for_unsent_lines(words)
        if self.of_hosts is None:
            return shlex.join(words)
        reading = in_log_store(self.of_hosts, words)
        if self.checks_store:
            return f'state=$(systemctl is-active {STORE_UNIT}) || echo "{STORE_STATE}$state"; exec {reading}'
        return reading

    def _for_unsent_lines(self, journalctl: Sequence[str]) -> str:
        script = program_beside(
            __file__,
            "read_unsent.sh",
            CURSOR=f"{CURSOR_FOLDER}/cursor",
            OVERLAP_S=OVERLAP_S,
            SINCE_S=math.ceil(self.since.timestamp()),
            UNTIL_S=int(self.until.timestamp()) if self.until else "",
        )
        return shlex.join(["exec", "sh", "-c", script, "read-unsent", *journalctl])


def in_log_store(hosts: Sequence[str], journalctl: Sequence[str]) -> str:
    """Return a command for the log store's host that runs `journalctl -o json` on the lines of these hosts, or all."""
    program = Path(__file__).with_name("by_sender.py").read_text()
    return shlex.join(["python3", "-c", program, STORE_FOLDER, ",".join(hosts), *journalctl])


def command_line(since: datetime, until: datetime | None = None, node: str = "") -> str:
    """Return a command that shows the warnings of a period, of all hosts or of one node, for people to paste."""
    words = ["logs", *(["--node", node] if node else []), "--severity", "warning", "--since", _format_time(since)]
    return program.command(*words, *(["--until", _format_time(until)] if until else []))


def _format_time(moment: datetime) -> str:
    return moment.isoformat(timespec="seconds")


def severity(text: str) -> str:
    """Return the severity that a text names. UsageError lists all severities."""
    name = ALSO.get(text.lower(), text.lower())
    if name not in SEVERITIES:
        raise UsageError(f"--severity {text}", hint=f"write one of {', '.join(SEVERITIES)}")
    return name


def parse_time(text: str, zone: tzinfo | None, now: datetime) -> datetime:
    """Parse a time: `20:35` is the last time that a clock in `zone` showed this, `10m` is ten minutes ago.

    `2026-11-28 20:35` is valid too, also with seconds, with a `T` or with an offset. UsageError for anything else.
    """
    here = now.astimezone(zone).replace(tzinfo=None)  # the offset of another time may differ
    if clock := re.fullmatch(r"(\d{1,2}):(\d\d)(?::(\d\d))?", text):
        hour, minute, second = (int(part or 0) for part in clock.groups())
        if hour < 24 and minute < 60 and second < 60:
            parsed = here.replace(hour=hour, minute=minute, second=second, microsecond=0)
            return (parsed if parsed <= here else parsed - timedelta(days=1)).replace(tzinfo=zone).astimezone(zone)
    if re.fullmatch(r"[\d.h]+[smhd]", text):
        return (now.astimezone(UTC) - timedelta(seconds=min(seconds(text), now.timestamp()))).astimezone(zone)
    try:
        parsed = datetime.fromisoformat(text)
    except ValueError:
        raise UsageError(
            f"{text!r} is not a time", hint="write it like 20:35, 2026-11-28 20:35, or 10m for ten minutes ago"
        ) from None
    return parsed if parsed.tzinfo else parsed.replace(tzinfo=zone).astimezone(zone)
