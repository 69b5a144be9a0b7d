"""Joins standard input and output to a job on this host: `python relay.py FOLDER PROPERTIES KEY start|find`.

Each job has a folder in FOLDER, with a socket that is named after its key. `start` begins a job unless one with that
key has lost its command. PROPERTIES is the file with its unit's directives, or empty on a node without systemd.
This program imports only the standard library, because it runs as root.
"""

from __future__ import annotations

import errno
import os
import socket
import subprocess
import sys
import threading
import time
from collections.abc import Callable
from contextlib import suppress
from pathlib import Path

PREFIX = "primetime-job-"  # of units and folders
NEW_SOCKET, ACCEPTED = "new", b"+"
START, FIND = "start", "find"
GONE = 91  # the exit code of `find` if no process listens for that key
_JOB = (sys.executable, "-P", "-m", "primetime.jobs.host_process")
_NO_PROPERTY = ("#", "[", "OnFailure=", "Wants=")  # the macro `hardened` writes these for unit files
_CHUNK_BYTES = 1 << 16


def main(folder: str, properties: str, key: str, mode: str) -> None:
    os.chdir(folder)  # the path of a socket must be short
    paths = list(Path().glob(f"{PREFIX}*/{key}"))
    connection = next(filter(None, map(_connect, paths)), None)
    if not connection and mode == START:
        connection = _start(properties)
    if connection:
        threading.Thread(target=_copy_input, args=(connection,), daemon=True).start()
        with suppress(OSError):
            while chunk := connection.recv(_CHUNK_BYTES):
                sys.stdout.buffer.write(chunk)
                sys.stdout.buffer.flush()
    elif all(map(_is_dead, paths)):
        sys.exit(GONE)


def _is_dead(path: Path) -> bool:
    """A job that has another command refuses this one, but still listens."""
    with socket.socket(socket.AF_UNIX) as probe:
        return probe.connect_ex(str(path)) in (errno.ECONNREFUSED, errno.ENOENT)


def _connect(path: Path) -> socket.socket | None:
    connection = socket.socket(socket.AF_UNIX)
    with suppress(OSError):
        connection.connect(str(path))
        if connection.recv(1) == ACCEPTED:
            return connection
    connection.close()
    return None


def _start(properties: str) -> socket.socket:
    folder = Path(PREFIX + os.urandom(4).hex())
    is_running = _start_unit(folder, Path(properties)) if properties else _start_process(folder)
    while not (connection := _connect(folder / NEW_SOCKET)):
        if not is_running():
            sys.exit(f"{folder} has ended at its start")
        time.sleep(0.01)
    return connection


def _start_unit(folder: Path, properties: Path) -> Callable[[], bool]:
    lines = [line for line in properties.read_text().splitlines() if line and not line.startswith(_NO_PROPERTY)]
    lines += [f"RuntimeDirectory={folder}", f"WorkingDirectory={folder.absolute()}"]
    command = ["systemd-run", "--quiet", "--collect", f"--unit={folder}", *(f"--property={line}" for line in lines)]
    if subprocess.run([*command, *_JOB], stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL).returncode:
        sys.exit(1)
    return folder.exists


def _start_process(folder: Path) -> Callable[[], bool]:
    folder.mkdir(mode=0o700)
    process = subprocess.Popen(
        ["sh", "-c", 'nice -n 10 "$@"; rm -rf "$0"', folder.absolute(), *_JOB],
        cwd=folder,
        env=os.environ | {"PRIMETIME_HOME": str(folder.absolute())},
        stdin=subprocess.DEVNULL,
        stdout=subprocess.DEVNULL,
        stderr=subprocess.DEVNULL,
        start_new_session=True,
    )
    return lambda: process.poll() is None


def _copy_input(connection: socket.socket) -> None:
    with suppress(OSError):
        while chunk := os.read(0, _CHUNK_BYTES):
            connection.sendall(chunk)
        connection.shutdown(socket.SHUT_RDWR)


if __name__ == "__main__":
    main(*sys.argv[1:])
