"""Commands that carry an ssh connection to a host that this machine cannot reach itself."""

from __future__ import annotations

import os
import socket
import subprocess
import sys
import tempfile
from collections.abc import Sequence
from pathlib import Path

from primetime.core.errors import UsageError
from primetime.core.paths import PACKAGE
from primetime.core.ssh.logins import reason

JUMP_CONFIG = "PRIMETIME_JUMP_CONFIG"  # an ssh configuration for the jump host, instead of ~/.ssh/config
SSM_PROGRAMS = ("aws", "session-manager-plugin")
SSM_DOCUMENT = "AWS-StartSSHSession"
END_S = 2.0
_JUMP_PROGRAM = PACKAGE / "core" / "ssh_jump.py"  # exported ssh configurations have this path, so the file stays there


def through_jump_host(jump: str, address: str, port: int, folder: Path, config: str = "") -> tuple[str, ...]:
    """The command for a jump host. `folder` is private, and gets the socket of the shared login."""
    config = config or os.environ.get(JUMP_CONFIG, "")
    if config and not Path(config).is_file():
        raise UsageError(f"{JUMP_CONFIG} names {config}, which is not a file", hint="correct or unset the variable")
    program = (sys.executable, "-I", "-S", str(_JUMP_PROGRAM))
    configs = [str(Path(config).absolute())] if config else []
    return (*program, str(folder.absolute()), jump, f"{address}:{port}", *configs)


def through_session_manager(region: str, instance: str, port: int) -> tuple[str, ...]:
    """The command for AWS Systems Manager's Session Manager. It names the profile in use, for other shells."""
    profile = "" if os.environ.get("AWS_ACCESS_KEY_ID") else os.environ.get("AWS_PROFILE", "")
    account = ("--profile", profile) if profile else ()
    session = ("--target", instance, "--document-name", SSM_DOCUMENT, "--parameters", f"portNumber={port}")
    return ("aws", "ssm", "start-session", "--region", region, *account, *session)


class ProxyProcess:
    """A running ssh or proxy command, with a socket as its input and output. It ends when the socket is closed."""

    def __init__(self, command: Sequence[str]) -> None:
        self.socket, child_end = socket.socketpair()
        self._errors = tempfile.TemporaryFile()  # noqa: SIM115
        with child_end:
            end = child_end.fileno()
            os.set_blocking(end, True)  # gevent's sockets are not
            self._process = subprocess.Popen(command, stdin=end, stdout=end, stderr=self._errors)

    def close(self, within_s: float = END_S) -> str:
        """End the command, by force after `within_s`, and return the message that says why it ended."""
        self.socket.close()
        try:
            self._process.wait(within_s)
        except subprocess.TimeoutExpired:
            self._process.kill()
            self._process.wait()
        with self._errors:
            self._errors.seek(0)
            return reason(self._errors.read().decode(errors="replace"))
