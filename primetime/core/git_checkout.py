"""The commits of the git checkout that contains a folder. Without git or a repository there are none."""

from __future__ import annotations

import subprocess
from pathlib import Path
from typing import NamedTuple

from primetime.core.tool_environment import tool_environment

SHOWN_DIGITS = 12


class Move(NamedTuple):
    """An entry of HEAD's reflog."""

    commit: str
    time: str
    reason: str  # such as "commit: SUBJECT"; a stash is a "reset"


def head(folder: Path) -> str:
    """The id of the commit that is checked out; empty if there is none."""
    return _output(folder, "rev-parse", "--verify", "--quiet", "HEAD") or ""


def is_dirty(folder: Path) -> bool:
    """Whether the folder has changed or new files."""
    return bool(_output(folder, "status", "--porcelain", "--untracked-files=normal", "--", ".", ":!*.pyc"))


def contains(folder: Path, commit: str) -> bool:
    """Whether a commit is the one that is checked out, or one of its ancestors."""
    return _output(folder, "merge-base", "--is-ancestor", "--", commit, "HEAD") is not None


def read(folder: Path, commit: str, name: str) -> str:
    """The text of one of the folder's files in a commit; empty if it has none."""
    text = _output(folder, "cat-file", "blob", "--", f"{commit}:./{name}")
    return f"{text}\n" if text else ""


def committed_s(folder: Path, commit: str) -> int:
    """The time at which a commit was created or last rewritten."""
    return int((_output(folder, "rev-list", "--timestamp", "-1", commit, "--") or "0").split()[0])


def commits_with_parents(folder: Path, limit: str) -> list[list[str]]:
    """The checkout's commits that change the folder, newest first. `limit` is an argument of `git rev-list`."""
    lines = _output(folder, "rev-list", "--parents", "--full-history", limit, "HEAD", "--", ".") or ""
    return [line.split() for line in lines.splitlines()]


def reflog(folder: Path) -> list[Move]:
    """The latest moves of HEAD in this clone, newest first."""
    options = ("--walk-reflogs", "-1000", "--no-show-signature", "--date=unix", "--format=%H %gd %gs.")
    return [Move(*line.split(" ", 2)) for line in (_output(folder, "log", *options) or "").split("\n") if line]


def _output(folder: Path, *words: str) -> str | None:
    command = ["git", "--no-optional-locks", "-C", str(folder), "-c", "safe.directory=*", *words]
    try:
        done = subprocess.run(
            command, env=tool_environment(), capture_output=True, text=True, errors="replace", stdin=subprocess.DEVNULL
        )
    except OSError:
        return None
    return None if done.returncode else done.stdout.rstrip()
