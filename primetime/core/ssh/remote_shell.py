"""An open shell on a host. A command takes 1 to 2 ms, instead of 40 ms with a new ssh."""

from __future__ import annotations

import secrets
import shlex
from collections.abc import Callable

from primetime.core.processes.private_script import in_variable

# A lost connection ends the shell with a signal, for which dash runs no EXIT trap.
_START = b"""
E=
trap 'rm -f "$E"' EXIT
trap exit HUP PIPE TERM
umask 022
E=$(mktemp)
"""


class ShellEnded(OSError):
    """The shell has ended, because its host went down or the connection was lost."""


class RemoteShell:
    """Runs commands in a `sh`, over `write` and `read`. `read` returns nothing when the shell has ended.

    Standard error goes to a file on the host, so that a single stream carries all output. All commands share that
    stream, so none may leave a process behind that writes to it.
    """

    def __init__(self, write: Callable[[bytes], object], read: Callable[[], bytes]) -> None:
        self._write, self._read = write, read
        self._mark = f"::{secrets.token_hex(8)}::"
        self._pending = b""
        write(_START)

    def run(self, command: str, within_s: int | None = None) -> tuple[int, bytes, bytes]:
        """Run a command, for at most `within_s`: (exit code, standard output, standard error)."""
        self.tell(command, within_s)
        return self.answer()

    def tell(self, command: str, within_s: int | None = None) -> None:
        """Queue a command. `answer` returns the results in the same order."""
        # in a subshell, so that `exit` or `cd` does not affect the next command; a new shell would be slower
        run = in_variable(f"timeout {within_s}", command) if within_s else f"(eval {shlex.quote(command)})"
        self._write(
            f"{run} </dev/null 2>\"$E\"; printf '\\n%s %s\\n' {self._mark} $?; "
            f'test ! -s "$E" || cat "$E"; printf \'\\n%s\\n\' {self._mark}\n'.encode()
        )

    def answer(self) -> tuple[int, bytes, bytes]:
        """The result of the oldest queued command, as from `run`."""
        out = self._until(f"\n{self._mark} ".encode())
        code = int(self._until(b"\n"))
        return code, out, self._until(f"\n{self._mark}\n".encode())

    def _until(self, end: bytes) -> bytes:
        data, searched = bytearray(self._pending), 0
        while (end_at := data.find(end, searched)) < 0:
            searched = max(0, len(data) - len(end))
            received = self._read()
            if not received:
                raise ShellEnded("the connection to the host was lost: it went down, or its sshd was restarted")
            data += received
        self._pending = bytes(data[end_at + len(end) :])
        return bytes(data[:end_at])
