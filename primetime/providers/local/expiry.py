"""Automatic removal of a topology's hosts: a background process waits until the given time, then runs `down`.

    python -m primetime.providers.local.expiry IDENTITY AT

`demo --expires` starts it. With systemd, a unit starts it again after a reboot.
"""

from __future__ import annotations

import signal
import subprocess
import sys
import time
from pathlib import Path

from primetime.core.files import write_text
from primetime.core.paths import PROJECT_VARIABLE, REPO, STATE, cache, child_environment, home, project
from primetime.core.unit_files import unit_word
from primetime.inventory.cluster_identity import ClusterIdentity
from primetime.providers.local.background import BackgroundProcess, has_systemd, is_dismissed
from primetime.topology import Topology

MODULE = "primetime.providers.local.expiry"
UNITS = Path("/etc/systemd/system")
POLL_S = 0.25
RETRY_S, TRIES = 15.0, 240  # while another command holds the topology's lock
SEEN_S = 2.0  # the shortest wait, so that the starting command can see the process


def waiting(name: str) -> BackgroundProcess:
    """The background process that removes a topology's hosts. It reports `at_s`, the time of removal."""
    return BackgroundProcess(name, "expires")


def expires_at(name: str) -> float | None:
    """When a topology's hosts will be removed automatically (epoch seconds); None if they will not."""
    status = waiting(name).told()
    return float(status["at_s"]) if status else None


def schedule(topology: Topology, at_s: float) -> None:
    """Schedule the removal of the hosts (epoch seconds). Replaces an earlier schedule."""
    words = [ClusterIdentity.of(topology).encode(), str(at_s)]
    waiting(topology.name).begin(MODULE, words)
    if has_systemd():
        _start_at_boot(topology.name, words)


def _unit_files(name: str) -> tuple[Path, Path]:
    """The unit, and the link that starts it at boot."""
    unit = f"primetime-expires-{name}.service"
    return UNITS / unit, UNITS / "multi-user.target.wants" / unit


def _start_at_boot(name: str, words: list[str]) -> None:
    variables = {key: child_environment()[key] for key in ("PYTHONPATH", PROJECT_VARIABLE)}
    variables |= {"PRIMETIME_HOME": str(home()), "PRIMETIME_CACHE": str(cache())}
    command = ["/usr/bin/env", *(f"{key}={value}" for key, value in variables.items()), sys.executable, "-P", "-m"]
    unit, link = _unit_files(name)
    folders = " ".join(unit_word(str(folder)) for folder in (REPO, project(), home(), cache(), STATE))
    start = " ".join(map(unit_word, [*command, MODULE, *words]))
    write_text(unit, f"[Unit]\nRequiresMountsFor={folders}\n[Service]\nUser=root\nExecStart={start}\n")
    link.parent.mkdir(exist_ok=True)
    link.unlink(missing_ok=True)
    link.symlink_to(unit)


def end(name: str) -> None:
    """Cancel the scheduled removal. Returns when the background process has ended."""
    waiting(name).end()
    for path in _unit_files(name) if has_systemd() else ():
        path.unlink(missing_ok=True)


def remaining_text(at_s: float, now_s: float) -> str:
    """Remaining time for people: `in 1 h 12 min`."""
    minutes = max(0, round((at_s - now_s) / 60))
    return f"in {minutes // 60} h {minutes % 60} min" if minutes >= 60 else f"in {minutes} min"


def wait(name: str, at_s: float) -> bool:
    """Wait until `at_s`, as the topology's background process. False if the removal was cancelled before."""
    at_s = max(at_s, time.time() + SEEN_S)
    command = f"expires {time.strftime('%H:%M', time.localtime(at_s))}"
    with waiting(name).attending(command, at_s=at_s) as held:
        while not is_dismissed(held):
            if time.time() >= at_s:  # wall-clock time: it also passes while a laptop sleeps
                return True
            time.sleep(POLL_S)
    return False


def main(argv: list[str]) -> None:
    identity = ClusterIdentity.decode(argv[0])
    signal.signal(signal.SIGHUP, signal.SIG_IGN)
    if wait(identity.name, float(argv[1])):
        command = [sys.executable, "-P", "-m", "primetime.workflows.demo.expiry", identity.encode()]
        for _ in range(TRIES):
            if subprocess.run(command, cwd=REPO).returncode != 1:
                break
            time.sleep(RETRY_S)


if __name__ == "__main__":
    main(sys.argv[1:])
