"""Ships a log file with the log sender and with Apache Flume, each to a receiver on this machine.

Flume has its taildir source, file channel and Avro sink. Both senders run at the same time, so that other load affects
them alike. Their start counts, and for primetime also the journalctl that it runs.
"""

import re
import subprocess
import sys
import tarfile
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import NamedTuple

from bench import servers
from bench.log_programs import RECEIVER, LogPrograms
from bench.ports import free_port
from primetime.artifacts import jars
from primetime.core.errors import PrimetimeError
from primetime.core.paths import REPO
from primetime.core.processes.subprocesses import dies_with_parent
from primetime.core.terminal.console import table
from primetime.providers.doctor import prerequisites

FLUME = Path(__file__).with_name("servers") / "flume"
HEAP_MB = 512  # as in `bench peers`
TIMEOUT_S = 1800


class Cost(NamedTuple):
    cpu_s: float
    memory_mb: float  # the most that the sender's processes have held, with their share of common libraries
    receiver_cpu_s: float


def install_receiver(other_programs: dict[str, str]) -> None:
    lacking = prerequisites.missing(other_programs, {RECEIVER: "systemd-journal-remote"})
    prerequisites.install(lacking, lambda text: print(text, file=sys.stderr))


def compare(lines: int, width: int) -> str:
    install_receiver({"java": "default-jre-headless"})
    packed = jars.ensure(lambda text: print(f"Flume: {text}", file=sys.stderr), FLUME) / jars.TAR
    small = ship(lines // 10, width)
    with ThreadPoolExecutor(1) as pool:
        running = pool.submit(_flume, packed, lines, width)
        ours, flume = ship(lines, width), running.result()
    runs = (("primetime", lines // 10, small), ("primetime", lines, ours), ("Flume 1.11", lines, flume))
    rows = [(name, f"{count:,}", *(f"{value:.1f}" for value in cost)) for name, count, cost in runs]
    return (
        f"{table(rows, ('by', 'lines there', 'sender, CPU s', 'sender, MiB', 'receiver, CPU s'))}\n"
        f"the sender takes {ours.cpu_s / flume.cpu_s:.2f} of Flume's CPU time, "
        f"and {ours.memory_mb / flume.memory_mb:.2f} of its memory\n"
        f"the log store's one core takes {lines / ours.receiver_cpu_s:,.0f} lines a second"
    )


def ship(lines: int, width: int, checkout: Path = REPO) -> Cost:
    """Send one file with the log sender of a checkout."""
    with servers.folder() as root:
        programs = LogPrograms(root, {"shop": {"path": "*.log"}}, checkout)
        _write_log(programs.logs / "shop.log", lines, width)
        with programs.receiver() as receiver, programs.sender() as sender:
            cost = _measure(sender, receiver, lambda: programs.is_caught_up(0))
        _require_equal(f"journalctl -D {programs.store} --quiet --output=cat", programs.logs / "shop.log")
        return cost


def _flume(packed: Path, lines: int, width: int) -> Cost:
    with servers.folder() as root:
        log, received, port = root / "shop.log", root / "received", free_port()
        received.mkdir()
        _write_log(log, lines, width)
        with tarfile.open(packed) as archive:
            archive.extractall(root / "lib")
        (root / "flume.properties").write_text((FLUME / "logs.properties").read_text().format(root=root, port=port))
        agent = ["java", f"-Xmx{HEAP_MB}m", "-cp", f"{root}/lib/*", "org.apache.flume.node.Application"]
        agent += ["-f", str(root / "flume.properties"), "--no-reload-conf", "-n"]
        with (
            servers.running([*agent, "store"], root, received, port, None) as receiver,
            _started([*agent, "host"], root) as sender,
        ):
            cost = _measure(
                sender, receiver, lambda: sum(f.stat().st_size for f in received.iterdir()) >= log.stat().st_size
            )
        _require_equal(f"cat {received}/*", log)
        return cost


@contextmanager
def _started(command: list[str], root: Path) -> Iterator[servers.Server]:
    with subprocess.Popen(dies_with_parent(command), cwd=root, stdout=sys.stderr) as process:
        try:
            yield servers.Server(0, root, process)
        finally:
            process.kill()


def _write_log(path: Path, lines: int, width: int) -> None:
    with path.open("w") as file:
        file.writelines(f"2027-03-06 20:15:00 INFO order {number} ".ljust(width, "x") + "\n" for number in range(lines))


def _measure(sender: servers.Server, receiver: servers.Server, is_done: Callable[[], bool]) -> Cost:
    peak_kb, until = 0, time.monotonic() + TIMEOUT_S
    while not is_done():
        if sender.process.poll() is not None or time.monotonic() > until:
            raise PrimetimeError(f"{sender.process.args!r} has not sent all lines", hint="see above")
        time.sleep(0.2)
        with suppress(OSError):  # a child has ended
            peak_kb = max(peak_kb, read_memory_kb(sender))
    return Cost(sender.cpu_seconds(), peak_kb / 1024, receiver.cpu_seconds())


def read_memory_kb(sender: servers.Server) -> int:
    texts = "".join(Path(f"/proc/{pid}/smaps_rollup").read_text() for pid in sender.pids())
    return sum(map(int, re.findall(r"\nPss: +(\d+)", texts)))


def _require_equal(command: str, log: Path) -> None:
    if subprocess.run(["sh", "-c", f"{command} | cmp - {log}"]).returncode:
        raise PrimetimeError(f"the output of {command} differs from the log file")
