"""The ssh logins of this process: one for each host, which carries all its commands and forwarded ports.

A login is an OpenSSH master with its socket in a private folder. Shells wait for the end of a pipe from this process,
and then end the logins and delete the folder. So nothing outlives the process, even after `kill -9`, and the next
command has to authenticate again.
"""

from __future__ import annotations

import atexit
import hashlib
import io
import math
import os
import re
import signal
import subprocess
import tempfile
import threading
import time
from collections.abc import Sequence
from contextlib import suppress
from functools import cache
from pathlib import Path

from primetime.core.paths import program_beside
from primetime.core.waiting import pause

FOLDER_VARIABLE = "PRIMETIME_LOGINS"  # lends the logins to a child process, and gives ssh_jump.py its folder
MAX_TEMP_BYTES = 40  # a socket's path has at most 104 bytes on macOS, and ssh appends 17 while it creates one
POLL_S, END_S = 0.01, 2
SSH_ERROR = 255
TIMED_OUT = "the login timed out"

# The shells ignore SIGINT, because a command may need its connections to clean up after Ctrl-C.
_HOLD_LOGIN = program_beside(__file__, "hold_login.sh")
_HOLD_LOGIN_AT_TERMINAL = program_beside(__file__, "hold_login_at_terminal.sh")
_HOLD_FOLDER = program_beside(__file__, "hold_folder.sh")
_MASTER = ("-N", "-oControlMaster=yes", "-oControlPersist=no", "-oLogLevel=INFO")  # INFO tells why a port was refused
# ssh's messages that follow the one with the cause: that of a proxy command, of a late greeting, or of the server
_AFTER_CAUSE = re.compile(
    r"kex_exchange_identification: Connection closed|Connection closed by UNKNOWN|stdio forwarding"
    r"|Connection to \S+ port \d+ timed out|Disconnected from "
)


def reason(errors: str) -> str:
    """The line of ssh's error output that says why it ended; empty if there is none."""
    lines = errors.strip().splitlines()
    return ([line for line in lines if not _AFTER_CAUSE.match(line)] or lines or [""])[-1]


class SharedLogin:
    """A login that is under way, open or over. Without a `process`, it belongs to the parent process."""

    def __init__(self, socket: Path, process: subprocess.Popen[bytes] | None, is_proxied: bool) -> None:
        self.socket, self._process, self._is_proxied = socket, process, is_proxied
        self.began_s = time.monotonic()
        self.answered_s = -math.inf  # when the host last answered a survey or a probe
        self._has_timed_out, self._was_open = False, process is None

    @property
    def has_ended(self) -> bool:
        if self._process and self._process.poll() is not None:
            return True
        return self._was_open and not self.socket.exists()

    @property
    def is_open(self) -> bool:
        is_open = self.socket.exists() and not self.has_ended
        if is_open:
            self._was_open = True
        return is_open

    @property
    def has_failed(self) -> bool:
        return self._has_timed_out or (self._process is not None and self._process.poll() == SSH_ERROR)

    def wait(self, until_s: float) -> bool:
        """Wait until it is open or over. False if it is still under way at this monotonic time."""
        while not (self.is_open or self.has_ended):
            if time.monotonic() >= until_s:
                return False
            pause(POLL_S)
        return True

    def messages(self) -> str:
        """ssh's error output so far."""
        with suppress(OSError):
            return self.socket.with_suffix(".log").read_text(errors="replace")
        return ""

    def problem(self) -> str:
        """Why it is not open."""
        if self._has_timed_out or not self.has_ended:
            return TIMED_OUT
        lines = self.messages().splitlines()
        refusals = [line for line in lines if "open failed" in line]  # by the jump host, or later of ports
        if self._was_open:
            lines = [line for line in lines if line not in refusals]
        elif refusals:
            lines = refusals
        return reason("\n".join(lines)) or "the connection was closed"

    def client(self, config: str) -> list[str]:
        """The start of an ssh command that uses it. If sshd allows no further session, that logs in by itself."""
        jump = ["env", f"{FOLDER_VARIABLE}={self.socket.parent}"] if self._is_proxied else []
        return [*jump, "ssh", "-F", config, f"-oControlPath={self.socket}", "-oControlMaster=no"]

    def close(self, *, has_timed_out: bool = False) -> None:
        self._has_timed_out |= has_timed_out
        if self._process and self._process.poll() is None:
            try:
                os.killpg(self._process.pid, signal.SIGTERM)
            except OSError:  # at a terminal, it has no group of its own
                self._process.terminate()
            with suppress(subprocess.TimeoutExpired):
                self._process.wait(END_S)


class _Owner:
    """The folder and the pipe of this process's logins."""

    def __init__(self) -> None:
        usual = tempfile.gettempdir()  # `-L` and ControlPath interpret some characters
        is_usable = len(os.fsencode(usual)) <= MAX_TEMP_BYTES and re.fullmatch(r"[\w/.-]+", usual)
        self.folder = Path(tempfile.mkdtemp(prefix="primetime-", dir=usual if is_usable else "/tmp"))
        self._their_end, own_end = os.pipe()
        self._own_end = io.FileIO(own_end, "w")  # gevent's os.close would close it only after the wait for the cleaner
        self._cleaner = self.start_shell([_HOLD_FOLDER, str(self.folder)], Path(os.devnull))
        atexit.register(self._close)

    def start_shell(self, words: list[str], log: Path, *, keeps_terminal: bool = False) -> subprocess.Popen[bytes]:
        with log.open("wb") as errors:
            return subprocess.Popen(
                ["/bin/sh", "-c", *words],
                stdin=self._their_end,
                stdout=subprocess.DEVNULL,
                stderr=errors,
                env={FOLDER_VARIABLE: str(self.folder), **os.environ},
                start_new_session=not keeps_terminal,
            )

    def _close(self) -> None:
        self._own_end.close()
        with suppress(subprocess.TimeoutExpired):
            self._cleaner.wait(END_S)


_logins: dict[tuple[str, str, str], SharedLogin] = {}  # by ssh configuration, host, and its lines there
_owner = cache(_Owner)
_locks: dict[str, threading.RLock] = {}


def start(config: str, node: str, connect_s: int, options: Sequence[str] = ()) -> SharedLogin:
    """The host's login, without waiting for it. A new one begins unless one is open or under way."""
    key = _key(config, node)
    with _lock():
        if (login := _logins.get(key)) and not login.has_ended:
            return login
        if login:
            login.close()
        name, is_proxied = hashlib.sha256(repr(key).encode()).hexdigest()[:12], "ProxyCommand" in key[2]
        if (lent := os.environ.get(FOLDER_VARIABLE)) and Path(lent, name).exists():
            socket, process = Path(lent, name), None
        else:
            socket = folder() / name
            socket.unlink(missing_ok=True)  # of an ssh that was killed
            own_options = [f"-oControlPath={socket}", f"-oConnectTimeout={connect_s}", *options]
            ssh = ["ssh", "-F", config, *_MASTER, *own_options, node]
            may_ask = is_proxied and "ssh_jump.py" not in key[2] and _has_terminal()  # for a password or a code
            words = [_HOLD_LOGIN_AT_TERMINAL if may_ask else _HOLD_LOGIN, "sh", *ssh]
            process = _owner().start_shell(words, socket.with_suffix(".log"), keeps_terminal=may_ask)
        _logins[key] = SharedLogin(socket, process, is_proxied)
        return _logins[key]


def find_open(config: str, node: str) -> SharedLogin | None:
    login = _logins.get(_key(config, node))
    return login if login and login.is_open else None


def close(config: str, node: str) -> None:
    """End the login to a host that stops, because commands on it would hang."""
    for key, login in list(_logins.items()):
        if key[:2] == (config, node):
            login.close()


def folder() -> Path:
    """A folder for sockets that only this user can open. It is deleted when this process ends."""
    with _lock():
        if not _owner().folder.exists():  # temporary files of a program that runs for weeks get deleted
            _owner.cache_clear()
        return _owner().folder


def lend() -> dict[str, str]:
    """The variable with which a child process uses these logins. It must end before this process does."""
    return {FOLDER_VARIABLE: str(folder())}


def _has_terminal() -> bool:
    with suppress(OSError), Path("/dev/tty").open("rb"):
        return True
    return False


def _key(config: str, node: str) -> tuple[str, str, str]:
    """A host that was replaced has the same name, but other lines."""
    with suppress(OSError):
        if lines := re.search(rf"(?ms)^Host {re.escape(node)}\n(.*?)(^Host |\Z)", Path(config).read_text()):
            return config, node, lines[1]
    return config, node, ""


def _lock() -> threading.RLock:
    """Created at its first use, so after a converge has replaced threads by greenlets."""
    return _locks.setdefault("logins", threading.RLock())
