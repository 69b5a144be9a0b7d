"""Forwards ports of a host to this machine, on the host's shared login."""

from __future__ import annotations

import subprocess
import threading
from contextlib import suppress
from pathlib import Path

from primetime.core import ssh
from primetime.core.ssh import login_folders
from primetime.core.ssh.logins import SharedLogin, reason


def is_prohibited(config: str, node: str, target: tuple[str, int]) -> bool:
    """Whether sshd refuses to forward to a port, on which nothing has to listen."""
    try:
        login = ssh.log_in(config, node)
    except ConnectionError:
        return False
    earlier, nothing = len(login.messages()), subprocess.DEVNULL
    with suppress(subprocess.TimeoutExpired):  # a service may keep the connection
        command = [*login.client(), "-W", f"{target[0]}:{target[1]}", node]
        subprocess.run(command, stdin=nothing, stdout=nothing, stderr=nothing, timeout=ssh.login_limit())
    return "administratively prohibited" in login.messages()[earlier:]


class SocketForward:
    """A port of a host as a Unix socket that only this user can open, since some services have no login."""

    def __init__(self, config: str, node: str, target: tuple[str, int]) -> None:
        self._config = config
        self._node = node
        self._target = target
        self._lock = threading.Lock()
        self._running: tuple[SharedLogin, Path] | None = None

    def ensure(self) -> Path:
        """Return the socket. Logs in if the host has no open login, and raises ConnectionError if that fails."""
        with self._lock:
            if self._running is None or not (self._running[0].is_open and self._running[1].exists()):
                try:
                    login = ssh.log_in(self._config, self._node)
                    self._running = login, self._forward_on(login)
                except ConnectionError as error:
                    raise ConnectionError(f"ssh to {self._node}: {error}") from None
            return self._running[1]

    def _forward_on(self, login: SharedLogin) -> Path:
        """It takes no round trip. The socket lasts as long as the login, so later commands find it."""
        address, port = self._target
        path = login.folder / login_folders.digest(address, 8) / f".s.PGSQL.{port}"  # libpq needs this name
        if path.exists():
            return path
        with suppress(OSError):  # it exists, or the login has ended
            path.parent.mkdir()
        request = login_folders.control(login.folder, "-O", "forward", "-L", f"{path}:{address}:{port}", self._node)
        done = subprocess.run(request, stdin=subprocess.DEVNULL, capture_output=True, text=True, errors="replace")
        if done.returncode:
            raise ConnectionError(reason(done.stderr) if login.is_open else login.problem())
        return path
