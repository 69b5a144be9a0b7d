"""Runs commands and scripts on live hosts over ssh."""

from __future__ import annotations

import base64
import gzip
import math
import shlex
import subprocess
import time
from collections.abc import Sequence
from dataclasses import dataclass

from primetime.core.errors import PrimetimeError, UsageError
from primetime.core.hosts import urgency
from primetime.core.paths import page, program_beside
from primetime.core.ssh import logins
from primetime.core.waiting import load_factor, stretch

CONNECT_S, SCRIPT_S = 10, 60.0
AUTHENTICATE_S = 20  # ConnectTimeout ends with the greeting, and a host whose disk hangs still sends that
ORDINARY_LOAD = 2  # for each core
# Endings of a server's ssh configuration, by its user. Such a login may have any shell, umask and greeting.
ROOT_ENDING, SUDO_ENDING = ".root", ".sudo"
_PATH = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"
_SUDO = f'sudo -n -H env -C /root PATH={_PATH} SSH_CONNECTION="$SSH_CONNECTION"'
_NO_ANSWER = ("timed out", "No route to host", "is unreachable")
_MARKER = "--primetime-output--"
# ssh keeps the process id, and so gets the caller's signals.
_DROP_GREETING = program_beside(__file__, "drop_greeting.sh", MARKER=_MARKER)


def login_limit(seconds: float = CONNECT_S) -> int:
    """How long a host may take to answer. Above an ordinary load this grows, since local hosts share the cores."""
    if urgency.is_urgent():
        return round(stretch(min(seconds, urgency.LOGIN_S)) * min(_slowdown(), urgency.MAX_SLOWDOWN))
    return _usual_limit(seconds)


def _usual_limit(seconds: float) -> int:
    return round(stretch(seconds) * _slowdown())


def _slowdown() -> float:
    return max(1.0, load_factor() / ORDINARY_LOAD)


def start_login(
    config: str, node: str, connect_s: int | None = None, *, is_patient: bool = False
) -> logins.SharedLogin:
    """The host's login, which begins now if there is none. It goes on when an urgent command stops waiting for it.

    A new login that `is_patient` outlasts a minute of silence, as when a role restarts the host's network.
    """
    if not config:
        raise UsageError(f"{node} has no ssh login", hint=f"this needs hosts: see {page('start/demo.md')}")
    patience = [f"-oServerAliveInterval={stretch(15):.0f}", "-oServerAliveCountMax=4"] if is_patient else []
    return logins.start(config, node, _connect_limit(connect_s), patience)


def _connect_limit(connect_s: int | None) -> int:
    return connect_s if connect_s and not urgency.is_urgent() else _usual_limit(CONNECT_S)


def log_in(config: str, node: str, connect_s: int | None = None, within_s: float = math.inf) -> logins.SharedLogin:
    """Wait for the host's login. Raises ConnectionError with ssh's reason."""
    if urgency.is_skipped(config, node):
        raise ConnectionError(logins.TIMED_OUT)
    login = start_login(config, node, connect_s)
    hopeless_s = login.began_s + _connect_limit(connect_s) + _usual_limit(AUTHENTICATE_S)
    until_s = min(login.began_s + login_limit() if urgency.is_urgent() else hopeless_s, time.monotonic() + within_s)
    if login.wait(until_s) and not login.has_failed:
        return login
    if time.monotonic() >= hopeless_s and not login.has_ended:
        login.close(has_timed_out=True)
    if is_no_answer(problem := login.problem()):
        urgency.note_silence(config, node)
    raise ConnectionError(problem)


def command(
    config: str,
    node: str,
    remote: str = "",
    connect_s: int | None = None,
    options: Sequence[str] = (),
    *,
    within_s: float = math.inf,
) -> list[str]:
    """The ssh command for a host; `remote` is a shell command line to run there as root.

    This waits for the host's login, for at most `within_s`. If that fails, the command only reports it, as ssh would.
    Its output is that of `remote` alone. Read it from a pipe of its own, to the end.
    """
    words = plain_command(config, node, remote, connect_s, options, within_s=within_s)
    if not (remote and config.endswith((ROOT_ENDING, SUDO_ENDING))):
        return words
    return ["bash", "--norc", "-c", _DROP_GREETING, *words[:-1], as_root(config, remote, first=f"echo {_MARKER}; ")]


def plain_command(
    config: str,
    node: str,
    remote: str = "",
    connect_s: int | None = None,
    options: Sequence[str] = (),
    *,
    within_s: float = math.inf,
) -> list[str]:
    """The same for a terminal, a socket, or no reader. The output begins with the login's greeting, if it has one."""
    try:
        client = log_in(config, node, connect_s, within_s).client()
    except ConnectionError as error:
        client = ["sh", "-c", f'printf "%s\\n" "$0" >&2; exit {logins.SSH_ERROR}', str(error)]
    return [*client, *options, *_arguments(config, node, remote, connect_s)]


def new_login_command(config: str, node: str, remote: str, connect_s: int | None = None) -> list[str]:
    """Like `plain_command`, but with a login of its own, to prove that the host still admits one."""
    return ["ssh", "-F", config, "-oControlPath=none", *_arguments(config, node, remote, connect_s)]


def _arguments(config: str, node: str, remote: str, connect_s: int | None) -> list[str]:
    options = ["-o", f"ConnectTimeout={connect_s}"] if connect_s else []
    return [*options, node, *(["--", as_root(config, remote)] if remote else [])]


def run_attached(words: Sequence[str]) -> int:
    """Run an ssh command with this process's input and output, and return its exit code as a shell would."""
    code = subprocess.call(words)
    return code if code >= 0 else 128 - code


def as_root(config: str, remote: str, first: str = "") -> str:
    """A command line for the user of an ssh configuration that runs `remote` like a login of root.

    For a server it is packed, because tcsh and fish read quotes differently. sudo logs the unpacked line.
    """
    if not config.endswith((ROOT_ENDING, SUDO_ENDING)):
        return remote
    prefix = _SUDO if config.endswith(SUDO_ENDING) else f'env PATH="$PATH:{_PATH}"'
    line = f"{first}exec {prefix} bash --norc -c {shlex.quote(f'umask 022; {remote}')}"
    return f"""exec /bin/sh -c 'eval "$(echo {pack(line)} | base64 -d | gzip -d)"'"""


def pack(text: str) -> str:
    """A text as one word for `base64 -d | gzip -d`. It is compressed, because an argument has at most 128 KiB."""
    return base64.b64encode(gzip.compress(text.encode(errors="surrogateescape"), mtime=0)).decode()


class TimedOut(PrimetimeError):
    """A script did not end in time."""


@dataclass(frozen=True)
class Host:
    """A host of an ssh configuration. Scripts run there as root, and end at the first command that fails."""

    config: str
    name: str

    def command(self, remote: str = "") -> list[str]:
        """The ssh command, for a caller that streams input or output."""
        return command(self.config, self.name, remote, connect_s=login_limit())

    def attempt(
        self, script: str, within_s: float = SCRIPT_S, stdin: str | bytes = b""
    ) -> subprocess.CompletedProcess[bytes]:
        """Run a script and return its result, whatever its exit code. Raises TimedOut."""
        if urgency.is_skipped(self.config, self.name):
            raise TimedOut(f"{self.name}: the login timed out")
        within_s, line = stretch(within_s), f"sh -ec {shlex.quote(script)}"
        words = command(self.config, self.name, line, connect_s=login_limit(), within_s=within_s)
        content = stdin.encode() if isinstance(stdin, str) else stdin
        try:
            return subprocess.run(words, input=content, capture_output=True, timeout=within_s)
        except subprocess.TimeoutExpired:
            raise TimedOut(f"{self.name}: a script timed out after {within_s:.0f} s") from None

    def run(self, script: str, within_s: float = SCRIPT_S, stdin: str | bytes = b"") -> str:
        """Run a script and return its output. Raises PrimetimeError if it fails."""
        result = self.attempt(script, within_s, stdin)
        if result.returncode:
            raise PrimetimeError(f"{self.name}: {failure(result)}")
        return result.stdout.decode(errors="replace").strip()


def failure(result: subprocess.CompletedProcess[bytes]) -> str:
    """The end of a failed script's error output, or else its exit code."""
    return result.stderr.decode(errors="replace").strip()[-300:] or f"exit code {result.returncode}"


def run(config: str, node: str, script: str, within_s: float = SCRIPT_S) -> str:
    """Short for `Host(config, node).run(script, within_s)`."""
    return Host(config, node).run(script, within_s)


def is_no_answer(ssh_error: str) -> bool:
    """Whether an error of ssh means that the host did not answer at all."""
    return any(sign in ssh_error for sign in _NO_ANSWER)
