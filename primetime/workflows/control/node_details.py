"""Details of a node: services, log, load, memory and disk."""

from __future__ import annotations

import json
import os
from collections.abc import Iterable, Iterator
from typing import Any

from primetime.core import ssh
from primetime.core.errors import PrimetimeError
from primetime.core.paths import program_beside
from primetime.core.texts import Texts
from primetime.drivers.processes.node import ProcessNode
from primetime.health import ask
from primetime.health.units import Unit
from primetime.logs.files import last_lines
from primetime.logs.line import Line, parse
from primetime.logs.query import in_log_store

LOG_LINES = 40

_INSPECT = f"LOG_LINES={LOG_LINES}\n" + program_beside(__file__, "inspect_node.sh")
_HELPERS = ("primetime-retry@", "primetime-disk-watch@")  # of interest only when they fail


def read_details(node: str, ssh_config: str, local: bool, texts: Texts) -> dict[str, Any]:
    """Details of a node. The figures of a `local` one are those of the whole machine."""
    script = f"{ask.command('read_matching', pattern='primetime-*.service')} || echo []\n{_INSPECT}"
    try:
        done = ssh.Host(ssh_config, node).attempt(script, within_s=10)
    except ssh.TimedOut:
        return {"trouble": f"{node} is unreachable"}
    parts = done.stdout.decode(errors="replace").split("==\n")
    if len(parts) != 4:
        return {"trouble": f"{node} is unreachable: {ssh.failure(done)}"}
    services, log, status, figures = parts
    return {
        "services": _describe_services(ask.parse(services)),
        "log": log.splitlines(),
        "shipper": json.loads(status) if status.strip() else None,
        "figures": list(parse_metrics(figures, texts)),
        "is_local": local,
    }


def _describe_services(units: Iterable[Unit]) -> list[list[str]]:
    words = {"up": "running", "done": "idle"}
    shown = [unit for unit in units if unit.has_failed or not unit.name.startswith(_HELPERS)]
    return [[unit.name, words.get(unit.state, unit.why)] for unit in shown]


def local_details(node: ProcessNode, texts: Texts) -> dict[str, Any]:
    """Details of a node of the provider `processes`."""
    state = "paused" if node.is_paused else "running"
    return {
        "services": [[service.name, state if node.pid_of(service.name) else "dead"] for service in node.services()],
        "log": _format_lines(last_lines(node, LOG_LINES)),
        "shipper": local_shipper(node),
        "figures": [(texts("live.load"), texts.format("{:.2f}", os.getloadavg()[0]))],
        "is_local": True,
    }


def local_shipper(node: ProcessNode) -> dict[str, Any] | None:
    """The status of a node's shipper, or None if none runs."""
    try:
        return dict(json.loads(node.shipper_status()))
    except (PrimetimeError, ValueError):
        return None


def last_log_lines(node: str, store: str, ssh_config: str) -> list[str]:
    """The end of an unreachable node's log, from the log store."""
    read = in_log_store([node], ["journalctl", f"--lines={LOG_LINES}", "--no-pager", "--quiet", "--output=json"])
    try:
        texts = ssh.Host(ssh_config, store).run(read, within_s=10).splitlines()
    except PrimetimeError:
        return []
    return _format_lines(filter(None, (parse(text.encode(), node) for text in texts)))


def _format_lines(lines: Iterable[Line]) -> list[str]:
    return [f"{line.at:%Y-%m-%dT%H:%M:%S%z} {line.node} {line.unit}: {line.message}" for line in lines]


def parse_metrics(text: str, texts: Texts) -> Iterator[tuple[str, str]]:
    """Parse the last part of _INSPECT's output: load, memory in KiB, and the disk's use and free KiB."""
    load, memory, disk = text.splitlines()
    free, total = (int(kib) / (1 << 20) for kib in memory.split())
    used, available_kib = disk.replace("%", "").split()
    yield texts("live.load"), texts.separators(load)
    yield texts("live.free_memory"), texts("live.memory_free", free=free, total=total)
    yield texts("live.disk"), texts("live.disk_free", used=int(used), free=int(available_kib) / (1 << 20))
