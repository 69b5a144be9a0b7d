"""The commit of the git checkout that contains a folder. Without git or a repository there is none."""

from __future__ import annotations

import subprocess
from pathlib import Path

from primetime.core.tool_environment import tool_environment

SHOWN_DIGITS = 12


def head(folder: Path) -> str:
    """The id of the commit that is checked out; empty if there is none."""
    return _output(folder, "rev-parse", "--verify", "--quiet", "HEAD") or ""


def is_dirty(folder: Path) -> bool:
    """Whether the folder has changed or new files."""
    return bool(_output(folder, "status", "--porcelain", "--untracked-files=normal", "--", ".", ":!*.pyc"))


def contains(folder: Path, commit: str) -> bool:
    """Whether a commit is the one that is checked out, or one of its ancestors."""
    return _output(folder, "merge-base", "--is-ancestor", "--", commit, "HEAD") is not None


def _output(folder: Path, *words: str) -> str | None:
    command = ["git", "--no-optional-locks", "-C", str(folder), "-c", "safe.directory=*", *words]
    try:
        done = subprocess.run(
            command, env=tool_environment(), capture_output=True, text=True, errors="replace", stdin=subprocess.DEVNULL
        )
    except OSError:
        return None
    return None if done.returncode else done.stdout.strip()
