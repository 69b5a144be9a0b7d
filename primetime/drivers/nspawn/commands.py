"""Runs the command-line tools that this driver needs, and reports missing ones."""

from __future__ import annotations

import os
import platform
import shutil
import subprocess
from functools import cache
from pathlib import Path

from primetime.core.errors import PrimetimeError
from primetime.core.paths import page
from primetime.core.processes.tool_environment import tool_environment

UMASK = 0o022  # for the files of hosts, whatever the caller's is: their services must read them
SBIN = ("/usr/local/sbin", "/usr/sbin", "/sbin")
PACKAGE_OF = {
    "systemd-nspawn": "systemd-container",
    "mmdebstrap": "mmdebstrap",
    "nft": "nftables",
    "ip": "iproute2",
    "ssh": "openssh-client",
    "ssh-keygen": "openssh-client",
    "setsid": "util-linux",
    "unshare": "util-linux",
}


def linux_hint() -> str:
    """The next step on a system that cannot run local hosts."""
    return f"run it in the container, or in the Linux VM that `vagrant up` starts: {page('start/demo.md')}"


def require_linux(what: str) -> None:
    """Raise PrimetimeError on other systems."""
    if platform.system() != "Linux":
        raise PrimetimeError(f"{what} uses local hosts, which need Linux", hint=linux_hint())


@cache
def require() -> None:
    """Raise PrimetimeError unless this process is root and every tool is installed."""
    require_linux("This command")
    if os.geteuid() != 0:
        raise PrimetimeError("Hosts of systemd-nspawn need root", hint="run the same command with sudo")
    packages = sorted({package for tool, package in PACKAGE_OF.items() if not has(tool)})
    if packages:
        raise PrimetimeError(
            "Packages are missing on this machine", hint=f"run 'apt-get install -y {' '.join(packages)}'"
        )


def environment() -> dict[str, str]:
    """The caller's environment, with untranslated messages and with the sbin folders, which cron's PATH lacks."""
    sbin = SBIN if platform.system() == "Linux" else ()
    return tool_environment(PATH=os.pathsep.join([*os.get_exec_path(), *sbin]), LC_ALL="C.UTF-8", LANGUAGE="")


def has(tool: str) -> bool:
    """Whether a tool is installed."""
    return shutil.which(tool, path=environment()["PATH"]) is not None


def run(*argv: str | Path, stdin: str = "") -> str:
    """Standard output of a command. PrimetimeError with the end of its error output if it fails."""
    done = attempt(*argv, stdin=stdin)
    if done.returncode != 0:
        raise PrimetimeError(f"{' '.join(map(str, argv))} failed (exit {done.returncode}): {last_output(done.stderr)}")
    return done.stdout


def attempt(*argv: str | Path, stdin: str = "") -> subprocess.CompletedProcess[str]:
    """Run a command; returns the result whatever its exit code."""
    return subprocess.run(
        list(map(str, argv)), input=stdin, capture_output=True, encoding="utf-8", env=environment(), umask=UMASK
    )


def last_output(text: str, lines: int = 5) -> str:
    """The last lines of a command's output, joined to one line."""
    return "; ".join(line.strip() for line in text.strip().splitlines()[-lines:]) or "no error message"
