"""The folders through which commands find each other's ssh logins.

Each login has a private temporary folder, with OpenSSH's control socket, its messages and the forwarded ports. Its name
begins with hashes of the cluster, the host and the host's configuration.
"""

from __future__ import annotations

import hashlib
import os
import re
import shutil
import stat
import subprocess
import tempfile
import time
from contextlib import suppress
from pathlib import Path

from primetime.core.waiting import scale_by_load

PREFIX = "primetime-"
SOCKET = "socket"
LOG = "log"
MAX_TEMP_BYTES = 32  # a socket's path has at most 104 bytes on macOS, and ssh appends 17 while it creates one
ORDER_S = 0.5  # for ssh on this machine to take an order. A suspended one must not delay a command on air


def cluster_prefix(folder: Path) -> str:
    """For the cluster whose ssh configurations are in this folder."""
    return PREFIX + digest(str(folder), 6)


def host_prefix(config: str, node: str) -> str:
    return cluster_prefix(Path(config).parent) + digest(node, 6)


def login_prefix(config: str, node: str, lines: str) -> str:
    """A host that was replaced has the same name, but other lines in the configuration."""
    return host_prefix(config, node) + digest(f"{config}\n{node}\n{lines}", 8)


def digest(text: str, length: int) -> str:
    return hashlib.sha256(os.fsencode(text)).hexdigest()[:length]


def create(prefix: str) -> Path:
    return Path(tempfile.mkdtemp(prefix=prefix, dir=_parent()))


def find(prefix: str) -> list[Path]:
    """This user's folders that have a login. The one that has answered last comes first."""
    found = [folder for folder in _parent().glob(f"{prefix}*") if _is_own_login(folder)]
    return sorted(found, key=seconds_since_answer)


def seconds_since_answer(folder: Path) -> float:
    """Since the login began, or since `note_answer`."""
    with suppress(OSError):
        return abs(time.time() - (folder / SOCKET).stat().st_mtime)
    return float("inf")


def note_answer(folder: Path) -> None:
    with suppress(OSError):
        os.utime(folder / SOCKET)


def control(folder: Path, *words: str) -> list[str]:
    """An ssh command for this login alone, which never logs in by itself."""
    return ["ssh", "-F", "none", "-S", str(folder / SOCKET), "-oProxyCommand=false", *words]


def retire(folder: Path) -> None:
    """No command can use the login any more. It ends with its last session."""
    _order(folder, "stop")


def end(folder: Path) -> None:
    """End the login and its sessions."""
    _order(folder, "exit")


def _order(folder: Path, order: str) -> None:
    nothing = subprocess.DEVNULL
    with suppress(subprocess.TimeoutExpired):
        command = control(folder, "-O", order, "host")
        subprocess.run(command, stdin=nothing, stdout=nothing, stderr=nothing, timeout=scale_by_load(ORDER_S))
    shutil.rmtree(folder, ignore_errors=True)  # also that of an ssh that was killed


def _is_own_login(folder: Path) -> bool:
    """Any user can create a folder with such a name."""
    with suppress(OSError):
        status = folder.lstat()
        is_private = stat.S_ISDIR(status.st_mode) and not status.st_mode & 0o077
        return is_private and status.st_uid == os.geteuid() and (folder / SOCKET).is_socket()
    return False


def _parent() -> Path:
    usual = tempfile.gettempdir()  # `-L` and ControlPath interpret some characters
    is_usable = len(os.fsencode(usual)) <= MAX_TEMP_BYTES and re.fullmatch(r"[\w/.-]+", usual)
    return Path(usual if is_usable else "/tmp")
