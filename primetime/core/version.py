"""The version of primetime, defined here only."""

from __future__ import annotations

import re
import subprocess

from primetime.core.paths import REPO
from primetime.core.processes.tool_environment import tool_environment

VERSION = "0.13.0"
UNKNOWN = "not known"


def text() -> str:
    """The version as text: `primetime 0.2.0 (revision 3f4be00a1b2c)`."""
    return f"primetime {VERSION} (revision {revision()})"


def is_newer(other: str) -> bool:
    """Whether `other` (`0.10.1`) is a newer version than this one."""
    return numbers(other) > numbers(VERSION)


def numbers(version: str) -> list[int]:
    return [int(part) for part in re.findall(r"\d+", version)]


def revision() -> str:
    """The git commit, with `-dirty` if files have changed since, or `not known`."""
    return _recorded_or_git("revision", "describe", "--always", "--dirty", "--abbrev=12") or UNKNOWN


def commit() -> str:
    """The full hash of the git commit; empty if it is not known."""
    return _recorded_or_git("commit", "rev-parse", "--verify", "--quiet", "HEAD")


def origin() -> str:
    """The address of primetime's repository without credentials, or its folder. The user of ssh is no credential."""
    address = _recorded_or_git("origin", "remote", "get-url", "origin") or str(REPO)
    return re.sub(r"(?i)^(https?://)[^/]*@|(://[^/:]*):[^/]*(@)", r"\1\2\3", address)


def _recorded_or_git(name: str, *arguments: str) -> str:
    """A file that the build of a package has written, or else git's output. Empty without both."""
    if (REPO / name).is_file():
        return (REPO / name).read_text().strip()
    if not (REPO / ".git").exists():  # otherwise git might use a repository in a parent folder
        return ""
    command = ["git", "-c", "safe.directory=*", "-C", str(REPO), *arguments]
    try:
        done = subprocess.run(
            command, env=tool_environment(), capture_output=True, text=True, timeout=15, stdin=subprocess.DEVNULL
        )
    except (OSError, subprocess.TimeoutExpired):
        return ""
    return done.stdout.strip()
