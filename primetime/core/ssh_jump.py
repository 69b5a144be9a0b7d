"""ssh's ProxyCommand for a jump host: `python ssh_jump.py FOLDER [USER@]HOST[:PORT] ADDRESS:PORT [CONFIG]`.

All connections share one login at the jump host. A command opens dozens at once, and sshd drops logins when more than
ten are under way (MaxStartups). The login uses the operator's own ssh configuration, keys and known hosts, has its
socket in FOLDER, and ends soon after the last connection.
This file imports only the standard library, because it starts for every connection.
"""

from __future__ import annotations

import fcntl
import hashlib
import os
import subprocess
import sys
import tempfile

IDLE_S = 10
CONNECT_S, ALIVE_S = 10, 5
_FACTOR = float(os.environ.get("PRIMETIME_TIME_FACTOR") or 1)  # as in waiting.py, which has checked it
PREFIX = "jump host"  # of this program's messages
_LOGIN = (
    *("ControlMaster=yes", f"ControlPersist={IDLE_S}", "ClearAllForwardings=yes", "ForwardAgent=no"),
    *(f"ConnectTimeout={CONNECT_S * _FACTOR:.0f}", f"ServerAliveInterval={ALIVE_S * _FACTOR:.0f}"),
)


def main(folder: str, jump: str, target: str, config: str = "") -> int:
    """Become an ssh that connects standard input and output to `target`. Returns 255 if the login fails."""
    destination, _, port = jump.partition(":")
    os.chdir(folder)  # a socket's path has at most 104 bytes, so it is relative
    socket = f"./jump-{hashlib.sha256(f'{jump} {config}'.encode()).hexdigest()[:12]}"
    ssh = ["ssh", *(["-F", config] if config else []), *(["-p", port] if port else []), "-S", socket]
    ssh += ["-oBatchMode=yes", "-oLogLevel=ERROR"]
    lock = os.open(".", os.O_RDONLY)  # closed, and so released, by exec
    fcntl.flock(lock, fcntl.LOCK_EX)
    if _problem([*ssh, "-O", "check", destination]):
        if os.path.exists(socket):  # noqa: PTH110 (of a login that was killed; pathlib would double the time to start)
            os.unlink(socket)  # noqa: PTH108
        if problem := _problem([*ssh, *(f"-o{option}" for option in _LOGIN), "-fN", destination]):
            print(f"{PREFIX} {jump}: {problem}", file=sys.stderr)
            return 255
    os.execvp("ssh", [*ssh, "-oControlMaster=no", "-W", target, destination])


def _problem(command: list[str]) -> str:
    """Run ssh, and return its last message if it fails."""
    with tempfile.TemporaryFile() as errors:  # a login in the background would keep a pipe open
        code = subprocess.call(command, stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL, stderr=errors)
        errors.seek(0)
        lines = errors.read().decode(errors="replace").strip().splitlines() or [f"ssh ended with exit code {code}"]
    return lines[-1] if code else ""


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
