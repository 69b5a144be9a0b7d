"""Prepares other machines, over ssh, to run the load generator. They need only Python."""

from __future__ import annotations

import io
import shlex
import subprocess
import threading
import time
import zipfile
from collections.abc import Callable, Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager, suppress
from functools import partial
from pathlib import Path

import primetime
from primetime.core.errors import PrimetimeError
from primetime.core.waiting import stretch
from primetime.shows.rehearsal.worker_pool import Sender

CODE = "primetime-generator.zip"  # in the folder in which a login starts
HEARTBEAT_S = 60.0
COMMAND_S = 300.0
ROUND_TRIPS = 10
_CLOCK = "import sys, time\nfor _ in sys.stdin: print(time.monotonic(), flush=True)"

Shell = Callable[[str], list[str]]  # a shell command → the command line that runs it on one machine


@contextmanager
def senders(shells: dict[str, Shell], heartbeat: str) -> Iterator[list[Sender]]:
    """Copy this program's code to the named machines. In the block, their file `heartbeat` is touched regularly."""
    done = threading.Event()

    def beat(name: str) -> None:
        while not done.wait(HEARTBEAT_S):
            with suppress(PrimetimeError):  # the next one is early enough
                _run(name, shells[name](f"touch {shlex.quote(heartbeat)}"))

    for name in shells:
        threading.Thread(target=beat, args=(name,), daemon=True).start()
    try:
        with ThreadPoolExecutor(len(shells)) as pool:
            cpus = list(pool.map(partial(_install, _archive()), shells, shells.values()))
            # after all uploads, which would delay one direction
            clocks = list(pool.map(_clock_offset_s, shells, shells.values()))
        command = f"PYTHONPATH={CODE} exec python3 -S -m primetime.shows.rehearsal.worker"
        yield [
            Sender(name, shell(command), count, offset_s)
            for (name, shell), count, offset_s in zip(shells.items(), cpus, clocks, strict=True)
        ]
    finally:
        done.set()


def _archive() -> bytes:
    """This very code: the comparison computes each event's bytes again, so no other version may send them."""
    package = Path(primetime.__file__).parent
    content = io.BytesIO()
    with zipfile.ZipFile(content, "w", zipfile.ZIP_DEFLATED, strict_timestamps=False) as archive:
        archive.writestr("primetime/__init__.py", "")
        archive.writestr("primetime/shows/__init__.py", "")
        for name in ("core", "certificates", "shows/rehearsal"):
            for path in (package / name).rglob("*.py"):
                archive.write(path, path.relative_to(package.parent))
    return content.getvalue()


def _install(archive: bytes, name: str, shell: Shell) -> int:
    """Upload the code; returns the machine's number of CPUs."""
    return int(_run(name, shell(f"cat > {CODE} && nproc"), archive))


def _run(name: str, command: Sequence[str], standard_input: bytes = b"") -> bytes:
    try:
        done = subprocess.run(command, input=standard_input, capture_output=True, timeout=stretch(COMMAND_S))
    except subprocess.TimeoutExpired:
        raise _unreachable(name, f"no answer within {COMMAND_S:.0f} s") from None
    if done.returncode:
        raise _unreachable(name, done.stderr.decode(errors="replace"))
    return done.stdout


def _clock_offset_s(name: str, shell: Shell) -> float:
    """The machine's monotonic clock minus ours, from the fastest round trip. The error is at most half of that trip."""
    pipe = subprocess.PIPE
    samples = []
    command = shell(f"python3 -S -c {shlex.quote(_CLOCK)}")
    with subprocess.Popen(command, stdin=pipe, stdout=pipe, stderr=pipe, bufsize=0) as process:
        assert process.stdin and process.stdout and process.stderr
        for _ in range(ROUND_TRIPS):
            sent = time.monotonic()
            with suppress(BrokenPipeError):
                process.stdin.write(b"\n")
            answer = process.stdout.readline()
            received = time.monotonic()
            if not answer:
                raise _unreachable(name, process.stderr.read().decode(errors="replace"))
            samples.append((received - sent, float(answer) - (sent + received) / 2))
    return min(samples)[1]


def _unreachable(name: str, output: str) -> PrimetimeError:
    reason = (output.strip().splitlines() or ["no message"])[-1]
    return PrimetimeError(f"{name} cannot be used: {reason}", hint="run the command again, or leave out --generators")
