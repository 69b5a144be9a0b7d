"""Reads the state of all services of a host at once.

Each single query would take about 10 ms of CPU, and a service has a dozen checks.
"""

from __future__ import annotations

from ast import literal_eval
from dataclasses import dataclass
from typing import Any

from primetime.rolespec.settings import settings_classes
from primetime.verify.fact_cache import once

# argv: unit names. Prints {"units": {name: fields of Unit}, "limits": of process 1, "seccomp": whether the kernel has
# it, "systemd": when it was installed, "sysctls": {key: [value, whether it can be set]}, "declared": lines of the file
# with declared sysctls} as Python literals. The imports of json, re and subprocess would take longer than the rest.
_SURVEY = r"""
import os, sys
ASKED = ("ActiveState", "UnitFileState", "MainPID", "ReadWritePaths", "FragmentPath", "DropInPaths")
def said(*command):
    ours, theirs = os.pipe()
    pid = os.posix_spawnp(command[0], command, os.environ, file_actions=[(os.POSIX_SPAWN_DUP2, theirs, 1)])
    os.close(theirs)
    output = read(ours)
    os.waitpid(pid, 0)
    return output
def read(path):
    try:
        with open(path, errors="replace") as file:
            return file.read()
    except OSError:
        return ""
def written(pid):
    pids = [pid, *read(f"/proc/{pid}/task/{pid}/children").split()]
    for folder in (f"/proc/{each}/fd" for each in pids):
        try:
            names = os.listdir(folder)
        except (FileNotFoundError, ProcessLookupError):  # it has just ended
            continue
        for name in names:
            try:
                if os.lstat(f"{folder}/{name}").st_mode & 0o200 and (to := os.readlink(f"{folder}/{name}"))[0] == "/":
                    yield to
            except OSError:
                pass
names, units = sys.argv[1:], {}
shown = said("systemctl", "show", f"--property={','.join(ASKED)}", "--", *names).strip("\n").split("\n\n")
security = said("systemd-analyze", "security", "--no-pager", "--", *(n for n in names if n.startswith("primetime-")))
exposed = {name[:-1]: level for name, level, *_ in map(str.split, security.split("exposure level for ")[1:])}
for name, block in zip(names, shown):
    found = dict(line.split("=", 1) for line in block.splitlines() if "=" in line)
    pid = found.get("MainPID", "0")
    paths = [found.get("FragmentPath", ""), *found.get("DropInPaths", "").split()]
    units[name] = {
        "active": found.get("ActiveState", ""),
        "enabled": found.get("UnitFileState", ""),
        "writes": found.get("ReadWritePaths", "").split(),
        "lines": "\n".join(map(read, filter(None, paths))).splitlines(),
        "exposure": exposed.get(name),
        "process": [read(f"/proc/{pid}/status"), read(f"/proc/{pid}/mountinfo")] if pid != "0" else None,
        "limits": read(f"/proc/{pid}/limits"),
        "written": sorted(set(written(pid))) if pid != "0" else [],
    }
declared = read("/etc/sysctl.d/60-primetime.conf")
sysctls = {}
for key in (line[1:].partition(" = ")[0] for line in declared.splitlines() if line.startswith("-")):
    path = "/proc/sys/" + key.replace(".", "/")
    sysctls[key] = [read(path).strip(), os.access(path, os.W_OK)]
seccomp = os.path.exists("/proc/sys/kernel/seccomp/actions_avail")
print(ascii({"units": units, "limits": read("/proc/1/limits"), "seccomp": seccomp, "sysctls": sysctls,
             "declared": declared.splitlines(), "systemd": os.stat("/usr/lib/systemd/systemd").st_ctime_ns}))
"""


@dataclass(frozen=True)
class Unit:
    """State of a unit in systemd, the folders that it may write to, and the lines of its files.

    `exposure` is from 0 to 10, or None if unknown. `process` has the text of /proc/PID/status and mountinfo, or None
    without a main process. `written`: files that it and its children have open for writing.
    """

    active: str
    enabled: str
    writes: list[str]
    lines: list[str]
    exposure: str | None
    process: list[str] | None
    limits: str
    written: list[str]


@dataclass(frozen=True)
class Survey:
    """The units of a host's roles, and facts about its kernel."""

    units: dict[str, Unit]
    limits: str
    seccomp: bool
    sysctls: dict[str, tuple[str, bool]]
    declared: list[str]
    systemd: int  # when it was installed

    def unit(self, service: str) -> Unit:
        return self.units[full_name(service)]


def full_name(service: str) -> str:
    """Add the suffix of a service: `redis` is redis.service."""
    return service if service.endswith((".service", ".path", ".timer", ".socket", ".mount")) else f"{service}.service"


def survey(host: Any, node: Any) -> Survey:
    """The survey of a host, read once per verify."""

    def ask() -> Survey:
        classes: list[Any] = [settings_classes()[group] for group in node.groups if group in settings_classes()]
        names = dict.fromkeys(full_name(name) for cls in classes for name in getattr(cls, "services", ()))
        words = " ".join(["%s"] * len(names))
        said = literal_eval(host.check_output(f"/usr/bin/python3 -IS -c %s {words}", _SURVEY, *names))
        units = {name: Unit(**unit) for name, unit in said.pop("units").items()}
        return Survey(units, **said)

    return once(host, "units", ask)
