"""The only reader of systemd's state for a verdict on a service.

Its text is sent to the host, so it imports only the standard library of Python 3.10.
"""

from __future__ import annotations

import math
import re
import shlex
import subprocess
import time
from collections.abc import Collection, Mapping, Sequence
from contextlib import suppress
from itertools import zip_longest
from pathlib import Path
from typing import Literal, NamedTuple

POLL_S = 0.2
LIFE_S = 1.0  # a process has settled when it has lived this long,
LIFE_AFTER_CRASH_S = 5.0  # or this long after systemd has had to restart it
BUSY_S = 20.0  # one that does not report its readiness is still starting while it computes, at most this long
IDLE_POLLS = 3
CRASHING_S = 3.0  # by default, a service may crash for this long, for example until its port is free
LONGEST_START_S = 600.0  # for a unit that has a longer limit, or none
PROPERTIES = (
    *("LoadState", "UnitFileState", "ActiveState", "SubState", "Result", "Job", "Type", "RemainAfterExit"),
    *("TriggeredBy", "ConditionResult", "ConditionTimestampMonotonic", "RestartUSec", "NRestarts"),
    *("MainPID", "InvocationID", "ExecMainStartTimestampMonotonic", "ExecStartPost"),
)
_ACTIVE = ("active", "reloading", "refreshing")
_ENABLED = ("enabled", "enabled-runtime")  # a generator enables below /run, as for Debian's PostgreSQL
_SECONDS = {"us": 1e-6, "ms": 1e-3, "s": 1, "min": 60}
_MINUTE_OR_MORE = re.compile(r"\d+(min|h|d|w)")

State = Literal["up", "done", "starting", "crashing", "hung", "down", "absent"]
Properties = Mapping[str, str]


class Unit(NamedTuple):
    """The verdict on a unit. A job that has ended well, and a service that waits for its trigger, are `done`.

    `why` completes the sentence "UNIT is ...". `age_s` is the time since the start of its main process. A unit that is
    down `is_due` if systemd should be running it now.
    """

    name: str
    state: State
    why: str
    age_s: float = 0
    is_due: bool = False
    is_enabled: bool = False

    @property
    def works(self) -> bool:
        return self.state in ("up", "done")

    @property
    def has_failed(self) -> bool:
        """Whether something is wrong with it, even if no role says that it must run."""
        return self.state in ("crashing", "hung") or self.why.startswith("failed")


def judge(name: str, shown: Properties, now_s: float, ran_before: bool = False) -> Unit:
    """The verdict by one reading of PROPERTIES. With `ran_before`, a process that has ended is no finished job."""
    age_s = now_s - int(shown["ExecMainStartTimestampMonotonic"] or 0) / 1e6
    unit = Unit(name, "down", shown["ActiveState"] or "unknown", age_s, False, shown["UnitFileState"] in _ENABLED)
    if shown["ActiveState"] in _ACTIVE:
        is_crashing = int(shown["NRestarts"] or 0) > 1 and age_s < LIFE_AFTER_CRASH_S
        return unit._replace(state="crashing", why="restarting") if is_crashing else unit._replace(state="up")
    if shown["LoadState"] == "not-found":
        return unit._replace(state="absent", why="not installed")
    if _awaits_restart(shown):
        is_repeated_job = shown["Result"] == "success" and _MINUTE_OR_MORE.match(shown["RestartUSec"])
        if is_repeated_job and not ran_before:
            return unit._replace(state="done")
        return unit._replace(state="crashing", why="restarting")
    if shown["ActiveState"] in ("activating", "deactivating"):
        return unit._replace(state="starting")
    if shown["Job"]:
        return unit._replace(state="starting", why="waiting to start")
    if shown["ActiveState"] == "failed":
        return unit._replace(is_due=".timer" not in shown["TriggeredBy"])
    return _judge_inactive(unit, shown, ran_before)


def _judge_inactive(unit: Unit, shown: Properties, ran_before: bool) -> Unit:
    is_job = shown["Type"] == "oneshot" and shown["RemainAfterExit"] != "yes"
    if is_job or shown["TriggeredBy"]:
        return unit._replace(state="done")
    is_skipped = shown["ConditionResult"] == "no" and shown["ConditionTimestampMonotonic"] not in ("", "0")
    if shown["LoadState"] == "masked":
        return unit
    return unit._replace(is_due=ran_before or (unit.is_enabled and not is_skipped))


def _awaits_restart(shown: Properties) -> bool:
    return shown["SubState"].startswith("auto-restart") or shown["SubState"].endswith("before-auto-restart")


def read(names: Sequence[str], ran_before: Collection[str] = ()) -> list[Unit]:
    """The verdict on each of these units now."""
    return [unit for unit, _ in _read(names, ran_before)]


def settle(
    names: Sequence[str], ran_before: Collection[str] = (), crashing_s: float | None = None, within_s: float = math.inf
) -> list[Unit]:
    """Wait until each unit stays up, is down, or has crashed for `crashing_s`. Returns the last verdicts.

    systemd reports most starts as a success once the process exists, which is before it reads its files.
    """
    deadline = time.monotonic() + within_s
    pending = {name: _Start(CRASHING_S if crashing_s is None else crashing_s) for name in names}
    verdicts = {}
    while pending:
        for unit, shown in _read(list(pending), ran_before):
            verdicts[unit.name] = unit
            if pending[unit.name].is_decided(unit, shown):
                del pending[unit.name]
        if not pending or time.monotonic() >= deadline:
            break
        time.sleep(POLL_S)
    return list(verdicts.values())


class _Start:
    """Follows one unit from reading to reading."""

    def __init__(self, crashing_s: float) -> None:
        self._crashing_s = crashing_s
        self._first_crash: float | None = None
        self._invocation = ""
        self._idle_polls = 0

    def is_decided(self, unit: Unit, shown: Properties) -> bool:
        is_replaced = self._invocation not in ("", shown["InvocationID"])
        self._invocation = shown["InvocationID"]
        if unit.state == "crashing":
            return (is_replaced or _awaits_restart(shown)) and self._has_crashed_too_long()
        if unit.state != "up" or shown["MainPID"] in ("", "0"):
            return unit.state != "starting"
        self._idle_polls = 0 if is_computing(shown["MainPID"]) else self._idle_polls + 1
        reports_readiness = shown["Type"].startswith("notify") or bool(shown["ExecStartPost"])
        is_ready = reports_readiness or self._idle_polls >= IDLE_POLLS or unit.age_s >= BUSY_S
        return is_ready and unit.age_s >= (LIFE_AFTER_CRASH_S if int(shown["NRestarts"] or 0) else LIFE_S)

    def _has_crashed_too_long(self) -> bool:
        if self._first_crash is None:
            self._first_crash = time.monotonic()
        return time.monotonic() - self._first_crash >= self._crashing_s


def start_limit_s(name: str) -> float:
    """The time that a unit allows for its start. systemd prints it like `1min 30s`, `2h` or `infinity`."""
    [shown] = show([name], ("TimeoutStartUSec",))
    parts = re.findall(r"([\d.]*)([a-z]+)", shown["TimeoutStartUSec"])
    seconds = sum(float(number or 1) * _SECONDS.get(unit, math.inf) for number, unit in parts)
    return min(seconds, LONGEST_START_S)


def list_processes(name: str) -> list[str]:
    """The ids of a unit's processes."""
    found = []
    for process in Path("/proc").glob("[0-9]*"):
        with suppress(OSError):  # it has just ended
            if re.search(rf"/{re.escape(name)}(/|$)", (process / "cgroup").read_text(), re.MULTILINE):
                found.append(process.name)
    return found


def list_services(*options: str) -> list[str]:
    """The services that systemd has loaded. `options` are patterns, or further options of `systemctl list-units`."""
    lines = run("systemctl", "list-units", "--all", "--plain", "--no-legend", "--type=service", *options).splitlines()
    return [line.split()[0] for line in lines if line.strip()]


def read_matching(pattern: str) -> list[Unit]:
    return [unit for unit in read(list_services(pattern)) if unit.state != "absent"]


def list_daemons() -> list[str]:
    """The services that are up, without those that systemd or a login starts on demand."""
    names = [unit.name for unit in read(list_services("--state=running")) if unit.state == "up"]
    daemons = []
    for name, shown in zip(names, show(names, ("UnitFileState", "FragmentPath")), strict=True):
        is_installed = shown["UnitFileState"] in (*_ENABLED, "generated") or shown["FragmentPath"].startswith("/etc/")
        if is_installed and "getty" not in name:
            daemons.append(name)
    return daemons


def name_stopped(names: Sequence[str]) -> str:
    """The installed units among these that do not work."""
    return ", ".join(unit.name for unit in read(names) if not unit.works and unit.state != "absent")


def run(*words: str) -> str:
    return subprocess.run(words, stdin=subprocess.DEVNULL, capture_output=True, text=True, errors="replace").stdout


def show(names: Sequence[str], properties: Sequence[str]) -> list[dict[str, str]]:
    """These properties of each unit. One that a unit lacks is empty."""
    output = run("systemctl", "show", f"--property={','.join(properties)}", "--", *names) if names else ""
    blocks = output.split("\n\n")[: len(names)]
    return [parse(block, properties) for _, block in zip_longest(names, blocks, fillvalue="")]


def parse(block: str, properties: Sequence[str] = PROPERTIES) -> dict[str, str]:
    return dict.fromkeys(properties, "") | dict(line.split("=", 1) for line in block.splitlines() if "=" in line)


def _read(names: Sequence[str], ran_before: Collection[str]) -> list[tuple[Unit, Properties]]:
    suspended = _list_suspended_groups()
    verdicts: list[tuple[Unit, Properties]] = []
    for name, shown in zip(names, show(names, PROPERTIES), strict=True):
        if shown["ActiveState"] == "inactive" and not _is_any_active(shown["TriggeredBy"].split()):
            shown["TriggeredBy"] = ""
        unit = judge(name, shown, time.monotonic(), name in ran_before)
        if unit.state == "up" and f"/{name.removesuffix('.service')}.service" in suspended:
            unit = unit._replace(state="hung", why="hung")
        elif unit.state in ("down", "starting"):
            unit = _with_missing_disk(unit)
        verdicts.append((unit, shown))
    return verdicts


def _is_any_active(names: Sequence[str]) -> bool:
    return any(shown["ActiveState"] in (*_ACTIVE, "activating") for shown in show(names, ("ActiveState",)))


def _with_missing_disk(unit: Unit) -> Unit:
    disk = find_missing_disk(unit.name)
    if not disk:
        return unit
    retry = f"primetime-retry@{unit.name.removesuffix('.service')}.service"
    if unit.why == "waiting to start" or _is_any_active([retry]):
        return unit._replace(state="starting", why=f"waiting for the disk {disk}")
    return unit._replace(why=f"{unit.why} without the disk {disk}")


def find_missing_disk(name: str) -> str:
    """Name the disk that keeps a unit from starting, if any. For a bind mount, it is the disk of its source."""
    [shown] = show([name], ("ActiveState", "Requires", "What", "Where", "ExecStart"))
    if shown["ActiveState"] == "active":
        return ""
    if volume := re.search(r"/spool-volume (vol-\w+) (\S+)", shown["ExecStart"]):  # on EC2
        return f"{volume[1]} at {volume[2]}"
    mounts = [each for each in shlex.split(shown["Requires"]) if each.endswith((".mount", "-spool.service"))]
    own = f"{shown['What']} at {shown['Where']}" if shown["Where"] else ""
    return next(filter(None, map(find_missing_disk, mounts)), own)


def _list_suspended_groups() -> str:
    """The control groups of the processes that a signal has suspended. systemd calls their units active."""
    groups = ""
    for process in Path("/proc").glob("[0-9]*"):
        with suppress(OSError):
            if _state_of(process) == b"T":
                groups += (process / "cgroup").read_text()
    return groups


def is_computing(pid: str) -> bool:
    """Whether a thread of a process runs, or waits for a CPU or a disk."""
    with suppress(OSError):  # it has just ended
        return any(_state_of(thread) in (b"R", b"D") for thread in Path("/proc", pid, "task").iterdir())
    return False


def _state_of(process: Path) -> bytes:
    return (process / "stat").read_bytes().rpartition(b") ")[2][:1]
