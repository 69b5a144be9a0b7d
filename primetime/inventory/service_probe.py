"""Looks at the services of the host on which it runs, for service_health.py. It uses only the standard library."""

from __future__ import annotations

import re
import shlex
import socket
import subprocess
import time
from collections.abc import Callable, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from pathlib import Path
from typing import Any

NOT_INSTALLED = "not installed"


def exchange(address: str, port: int, request: str, wait_s: float, delay_s: float) -> str | None:
    """Send a request after a delay. Returns the answer, which is empty for a closed port, or None after a timeout."""
    time.sleep(delay_s)
    answer = b""
    try:
        with socket.create_connection((address, port), wait_s) as connection:
            connection.sendall(request.encode("latin-1"))
            answer = connection.recv(65536)
            while answer.startswith(b"HTTP/") and (more := connection.recv(65536)):
                answer += more
    except TimeoutError:
        if not answer:
            return None
    except OSError:
        pass
    return answer.decode(errors="replace")


def exchange_all(requests: dict[str, Any]) -> dict[str, str | None]:
    """Send all requests at once. Each is the list of arguments for `exchange`."""
    with ThreadPoolExecutor(len(requests) or 1) as pool:
        return dict(zip(requests, pool.map(lambda words: exchange(*words), requests.values()), strict=True))


def find_suspended(units: list[str]) -> list[str]:
    """The units with a process that a signal has suspended. systemd calls them active."""
    groups = ""
    for process in Path("/proc").glob("[0-9]*"):
        with suppress(OSError):
            if (process / "stat").read_bytes().rpartition(b") ")[2].startswith(b"T"):
                groups += (process / "cgroup").read_text()
    return [unit for unit in units if f"/{unit.removesuffix('.service')}.service" in groups]


def run(*words: str) -> str:
    return subprocess.run(words, capture_output=True, text=True).stdout


def _show(unit: str, properties: str, run: Callable[..., str]) -> dict[str, str]:
    shown = run("systemctl", "show", f"--property={properties}", "--", unit)
    return dict(line.split("=", 1) for line in shown.splitlines() if "=" in line)


def find_missing_disk(unit: str, run: Callable[..., str]) -> str:
    """Name the disk that keeps a unit from starting, if any. For a bind mount, it is the disk of its source."""
    state = _show(unit, "ActiveState,Requires,What,Where,ExecStart", run)
    if state.get("ActiveState") == "active":
        return ""
    if volume := re.search(r"/spool-volume (vol-\w+) (\S+)", state.get("ExecStart", "")):  # on EC2
        return f"{volume[1]} at {volume[2]}"
    mounts = [name for name in shlex.split(state.get("Requires", "")) if name.endswith((".mount", "-spool.service"))]
    own = f"{state.get('What')} at {state['Where']}" if "Where" in state else ""
    return next(filter(None, (find_missing_disk(mount, run) for mount in mounts)), own)


def explain(unit: str, state: str, run: Callable[..., str]) -> str:
    """The state of a unit, with the cause of a stop if systemd shows one. It completes "UNIT is ..."."""
    if state == "active":
        return state
    shown = _show(unit, "LoadState,Job", run)
    if shown.get("LoadState") == "not-found":
        return NOT_INSTALLED
    is_start_queued = state in ("inactive", "failed") and bool(shown.get("Job"))
    disk = find_missing_disk(unit, run)
    if not disk:
        return "waiting to start" if is_start_queued else state
    retry = _show(f"primetime-retry@{unit.removesuffix('.service')}.service", "ActiveState", run)
    is_retried = retry.get("ActiveState") in ("active", "activating")
    if is_retried or is_start_queued:
        return f"waiting for the disk {disk}"
    return f"{state} without the disk {disk}"


def read_files(paths: Sequence[str]) -> dict[str, str]:
    """The texts of those files that can be read."""
    texts = {}
    for path in paths:
        with suppress(OSError):
            texts[path] = Path(path).read_text(errors="replace")
    return texts


def look(units: list[str], requests: dict[str, Any], files: Sequence[str] = ()) -> dict[str, Any]:
    with ThreadPoolExecutor(1) as pool:
        answers = pool.submit(exchange_all, requests)
        states = dict(zip(units, run("systemctl", "is-active", *units).split(), strict=False))
        states = {unit: explain(unit, state, run) for unit, state in states.items()}
        states |= dict.fromkeys(find_suspended(units), "hung")
        seen = {"states": states, "sockets": run("ss", "-Hltun"), "answers": answers.result()}
    return {**seen, "files": read_files(files)} if files else seen
