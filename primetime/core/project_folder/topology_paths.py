"""Finds a topology's file and its name, without the code that validates it."""

from __future__ import annotations

import re
from pathlib import Path

from primetime.core.errors import UsageError
from primetime.core.paths import REPO, default_project, project


def path_of(name_or_path: str) -> Path:
    """The file of a topology, given by its name or path."""
    return Path(name_or_path) if is_path(name_or_path) else find_file(name_or_path)


def is_path(name_or_path: str) -> bool:
    return "/" in name_or_path or name_or_path.endswith((".yml", ".yaml"))


def places() -> tuple[Path, ...]:
    """Where a name is looked up: in the project, primetime, the current folder, and the last topology's project."""
    return tuple(dict.fromkeys((default_project(), REPO, Path(), project())))


def find_file(name: str) -> Path:
    files = [place / "inventories" / f"{name}{suffix}" for place in places() for suffix in (".yml", ".yaml")]
    return next((file for file in files if exists(file)), files[0])


def exists(path: Path) -> bool:
    try:
        return bool(path.stat())  # from Python 3.14, exists() hides every error
    except (FileNotFoundError, NotADirectoryError, ValueError):
        return False
    except OSError as error:  # for example a name with 300 letters, or a folder without permission
        shown = str(path) if len(str(path)) < 80 else f"{str(path)[:60]}..."
        raise UsageError(
            f"{shown}: no such topology: {error.strerror}", hint="give a topology's name, or the path of its file"
        ) from None


def declared_name(text: str) -> str:
    """The name in the text of a topology; empty if there is none."""
    name_line = re.search(r"^name: *['\"]?([a-z][a-z0-9-]*)", text, re.MULTILINE)
    return name_line[1] if name_line else ""
