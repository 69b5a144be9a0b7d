"""Runs commands and scripts on live hosts over ssh."""

from __future__ import annotations

import shlex
import subprocess

from primetime.core.errors import PrimetimeError
from primetime.core.waiting import load_factor, stretch

CONNECT_S, SCRIPT_S = 10, 60.0
ORDINARY_LOAD = 2  # for each core
SUDO_ENDING = ".sudo"  # of an ssh configuration whose user is not root
_SUDO = "sudo -n -H env -C /root PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"


def login_limit(seconds: float = CONNECT_S) -> int:
    """How long a host may take to answer. Above an ordinary load this grows, since local hosts share the cores."""
    return round(stretch(seconds) * max(1.0, load_factor() / ORDINARY_LOAD))


def command(config: str, node: str, remote: str = "", connect_s: int | None = None) -> list[str]:
    """The ssh command for a host; `remote` is a shell command line to run there as root."""
    options = ["-o", f"ConnectTimeout={connect_s}"] if connect_s else []
    return ["ssh", "-F", config, *options, node, *(["--", as_root(config, remote)] if remote else [])]


def as_root(config: str, remote: str) -> str:
    """A command line for the user of an ssh configuration that runs `remote` like a login of root."""
    if not config.endswith(SUDO_ENDING):
        return remote
    return f'{_SUDO} SSH_CONNECTION="$SSH_CONNECTION" bash -c {shlex.quote(f"umask 022; {remote}")}'


def run(config: str, node: str, script: str, within_s: float = SCRIPT_S) -> str:
    """Run a script on a host and return its output. Raises PrimetimeError if one of its commands fails."""
    words = command(config, node, f"sh -ec {shlex.quote(script)}", connect_s=login_limit())
    within_s = stretch(within_s)
    try:
        done = subprocess.run(words, capture_output=True, text=True, timeout=within_s, check=False)
    except subprocess.TimeoutExpired:
        raise PrimetimeError(f"{node}: a script timed out after {within_s:.0f} s") from None
    if done.returncode:
        raise PrimetimeError(f"{node}: {done.stderr.strip()[-300:] or f'exit code {done.returncode}'}")
    return done.stdout.strip()
