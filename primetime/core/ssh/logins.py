"""The ssh logins of this user: one for each host, which carries all its commands and forwarded ports.

A login is an OpenSSH master that stays for the next command, until it has been idle for ten minutes (ControlPersist).
"""

from __future__ import annotations

import atexit
import io
import math
import os
import re
import shlex
import signal
import subprocess
import threading
import time
import weakref
from collections.abc import Iterator, Sequence
from contextlib import contextmanager, suppress
from pathlib import Path

from primetime.core.paths import program_beside
from primetime.core.ssh import login_folders
from primetime.core.ssh.login_folders import LOG, SOCKET
from primetime.core.waiting import pause, stretch

IDLE_S = 600
RECENT_S = 5  # a kept login that has not answered for so long may be lost, as after a change of network
PROBE_S = 2  # for its answer, before a new login replaces it
POLL_S = 0.005
END_S = 2
SSH_ERROR = 255
TIMED_OUT = "the login timed out"

_HOLD_LOGIN = program_beside(__file__, "hold_login.sh")
# In the background, ssh keeps only the file of -E open. INFO tells why a port was refused.
_MASTER = ("-N", "-oControlMaster=yes", "-oLogLevel=INFO", "-E", "/dev/stdout")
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
    """A login that is under way, open or over. It takes over a `kept` folder's login, if that still answers."""

    def __init__(self, config: str, node: str, options: Sequence[str], kept: Path | None) -> None:
        self._config = config
        self._node = node
        self._options = options
        self.began_s = time.monotonic()
        self.answered_s = -math.inf  # when the host last answered a survey or a probe
        self._has_timed_out = False
        self._was_open = False
        self._process: subprocess.Popen[bytes] | None = None  # None for a kept login
        self._probe: subprocess.Popen[bytes] | None = None
        self._log: io.FileIO | None = None  # stays readable when the folder has gone
        if kept:
            self._take_over(kept)
        else:
            self._log_in()

    def _open_log(self) -> io.FileIO:
        self._log = io.FileIO(self.folder / LOG, "a+")
        weakref.finalize(self, self._log.close).atexit = False
        return self._log

    def _take_over(self, kept: Path) -> None:
        self.folder = kept
        self._was_open = True
        with suppress(OSError):
            self._open_log()
        if login_folders.seconds_since_answer(kept) > RECENT_S:
            nothing = subprocess.DEVNULL
            command = login_folders.control(kept, self._node, "true")
            self._probe = subprocess.Popen(command, stdin=nothing, stdout=nothing, stderr=nothing)

    def _log_in(self) -> None:
        lines = _read_lines(self._config, self._node)
        self.folder = login_folders.create(login_folders.login_prefix(self._config, self._node, lines))
        self._was_open = False
        options = [f"-oControlPath={self.socket}", f"-oControlPersist={IDLE_S}", *self._options]
        may_ask = False  # for a password or a code, which only the command's own session can read
        if proxy := re.search(r"(?m)^\s*ProxyCommand (.*)", lines):
            options.append(f"-oProxyCommand={_with_errors_in(self.folder / LOG, proxy[1])}")
            may_ask = "ssh_jump.py" not in lines and _has_terminal()
        ssh = ["ssh", "-F", self._config, *_MASTER, *options, self._node]
        self._process = subprocess.Popen(
            ["bash", "--norc", "-c", _HOLD_LOGIN, str(self.folder), *ssh],
            stdin=subprocess.DEVNULL,
            stdout=subprocess.DEVNULL,
            stderr=self._open_log(),
            start_new_session=not may_ask,
        )

    def _is_probing(self) -> bool:
        """Whether a kept login has yet to answer. A new login replaces one that has failed to."""
        with _lock():
            if not self._probe:
                return False
            code = self._probe.poll()
            if code is None and time.monotonic() < self.began_s + stretch(PROBE_S):
                return True
            self._end_probe()
            if code == 0:
                self.answered_s = self.began_s
                login_folders.note_answer(self.folder)
            else:
                lost = self.folder
                self._log_in()
                login_folders.retire(lost)
            return False

    def _end_probe(self) -> None:
        if self._probe:
            self._probe.kill()
            self._probe.wait()
        self._probe = None

    @property
    def socket(self) -> Path:
        return self.folder / SOCKET

    @property
    def is_kept(self) -> bool:
        """Whether another process has logged in."""
        return self._process is None

    @property
    def has_ended(self) -> bool:
        if self._is_probing():
            return False
        if self._process and self._process.poll() is not None:
            return True
        return self._was_open and not self.socket.exists()

    @property
    def is_open(self) -> bool:
        is_open = not self._is_probing() and self.socket.exists() and not self.has_ended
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
        if not self._log:
            return ""
        descriptor = self._log.fileno()
        return os.pread(descriptor, os.fstat(descriptor).st_size, 0).decode(errors="replace")

    def problem(self) -> str:
        """Why it is not open."""
        if self._has_timed_out or not self.has_ended:
            return TIMED_OUT
        return self.last_message()

    def last_message(self) -> str:
        """Why it has ended."""
        lines = self.messages().splitlines()
        refusals = [line for line in lines if "open failed" in line]  # by the jump host, or later of ports
        if self._was_open:
            lines = [line for line in lines if line not in refusals]
        elif refusals:
            lines = refusals
        return reason("\n".join(lines)) or "the connection was closed"

    def client(self) -> list[str]:
        """The start of an ssh command that uses it. If sshd allows no further session, that logs in by itself."""
        return ["ssh", "-F", self._config, f"-oControlPath={self.socket}", "-oControlMaster=no"]

    def close(self, *, has_timed_out: bool = False) -> None:
        self._has_timed_out |= has_timed_out
        with _lock():
            self._end_probe()
        if self.socket.is_socket():
            login_folders.end(self.folder)
        if self._process and self._process.poll() is None:
            try:
                os.killpg(self._process.pid, signal.SIGTERM)
            except OSError:  # at a terminal, it has no group of its own
                self._process.terminate()
            with suppress(subprocess.TimeoutExpired):
                self._process.wait(END_S)

    def leave(self) -> None:
        """This process needs it no more. A login that is under way ends, because it may ask at the terminal."""
        with _lock():
            self._end_probe()
        if not (self._was_open or self.socket.is_socket()):
            self.close()


_logins: dict[tuple[str, str, str], SharedLogin] = {}  # by ssh configuration, host, and its lines there
_locks: dict[str, threading.RLock] = {}
_blocks_without_kept = 0


def start(config: str, node: str, connect_s: int, options: Sequence[str] = ()) -> SharedLogin:
    """The host's login, without waiting for it. A new one begins unless one is open or under way."""
    key = _key(config, node)
    with _lock():
        if (login := _logins.get(key)) and not login.has_ended:
            return login
        kept = login_folders.find(login_folders.login_prefix(*key))
        while kept and _blocks_without_kept:
            login_folders.retire(kept.pop())  # so that this command's child processes do not use it either
        _logins[key] = SharedLogin(config, node, [f"-oConnectTimeout={connect_s}", *options], next(iter(kept), None))
        return _logins[key]


@contextmanager
def only_new() -> Iterator[None]:
    """Within the block, use no login of another process, so that a revoked key is refused."""
    global _blocks_without_kept
    with _lock():
        _blocks_without_kept += 1
        for key, login in list(_logins.items()):
            if login.is_kept:
                _logins.pop(key).leave()
                login_folders.retire(login.folder)
    try:
        yield
    finally:
        with _lock():
            _blocks_without_kept -= 1


def find_open(config: str, node: str) -> SharedLogin | None:
    login = _logins.get(_key(config, node))
    return login if login and login.is_open else None


def close(config: str, node: str) -> None:
    """End the logins to a host that stops, because commands on it would hang."""
    _close_matching(login_folders.host_prefix(config, node))


def close_cluster_at_exit(folder: Path) -> None:
    """End the logins of the cluster whose ssh configurations are in this folder, after the history is written."""
    atexit.register(_close_matching, login_folders.cluster_prefix(folder))


def _close_matching(prefix: str) -> None:
    for login in list(_logins.values()):
        if login.folder.name.startswith(prefix):
            login.close()
    for folder in login_folders.find(prefix):
        login_folders.end(folder)


@atexit.register
def _leave_all() -> None:
    for login in list(_logins.values()):
        login.leave()


def _with_errors_in(log: Path, proxy_command: str) -> str:
    """With ControlPersist, ssh discards the error output of a proxy command."""
    return shlex.join(["sh", "-c", f'exec "${{SHELL:-sh}}" -c "$0" 2>>{log}', f"exec {proxy_command}"])


def _has_terminal() -> bool:
    with suppress(OSError), Path("/dev/tty").open("rb"):
        return True
    return False


def _key(config: str, node: str) -> tuple[str, str, str]:
    return config, node, _read_lines(config, node)


def _read_lines(config: str, node: str) -> str:
    with suppress(OSError):
        if lines := re.search(rf"(?ms)^Host {re.escape(node)}\n(.*?)(^Host |\Z)", Path(config).read_text()):
            return lines[1]
    return ""


def _lock() -> threading.RLock:
    """Created at its first use, so after a converge has replaced threads by greenlets."""
    return _locks.setdefault("logins", threading.RLock())
