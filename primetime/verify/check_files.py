"""The files with a role's checks, the names of checks, and the groups that they are for."""

from __future__ import annotations

from collections.abc import Sequence
from pathlib import Path

from primetime.core.errors import UsageError
from primetime.core.paths import REPO, search_path
from primetime.rolespec.built_in import BUILT_IN
from primetime.rolespec.dependencies import role as role_of
from primetime.rolespec.settings import settings_classes

VERIFY = "verify.py"
TEST_FOLDERS = ("tests", "test", "molecule")  # other folders of a role hold files for its hosts
_PATTERNS = (VERIFY, "test_*.py", "*_test.py", *(f"{folder}/**/*.py" for folder in TEST_FOLDERS))


def is_built_in(file: Path) -> bool:
    """Whether this is the verify.py of a built-in role, which is known to give pytest's results without pytest."""
    return file == REPO / "roles" / file.parent.name / VERIFY and file.parent.name in BUILT_IN


def for_pytest() -> dict[Path, list[Path]]:
    """The folder of each role that has checks for pytest → the files that may hold them."""
    by_folder = {}
    for place in search_path():
        for folder in sorted(place.glob("roles/*/")):
            candidates = [file for pattern in _PATTERNS for file in folder.glob(pattern)]
            by_folder[folder] = [file for file in candidates if not is_built_in(file)]
    return {folder: files for folder, files in by_folder.items() if files}


def role_groups(role: str) -> list[str]:
    """The inventory groups of a role; of all roles if `role` is empty."""
    groups = [name for group in settings_classes() for name in (role_of(group), group)]
    return [group for group in dict.fromkeys(groups) if role in ("", role_of(group))]


def groups_of(role: str, marked: Sequence[object], constant: object = None) -> list[str]:
    """The groups of a check: those in its marks `daemon`, or its module's GROUP, or its role.

    Raises UsageError for a group that the role does not have, since the check would run nowhere.
    """
    if marked:
        given = list(marked)
        source = "the mark daemon"
        other_cure = ""
    else:
        given = [] if constant is None else [constant]
        source = "GROUP"
        other_cure = ", or rename the constant"
    named = [str(name).replace("/", "_") for name in given]
    known = role_groups(role)
    for name in named:
        if name not in known:
            raise UsageError(
                f"{source} names {name}, which is no group of {role or 'any role'}",
                hint=f"choose from {', '.join(known)}{other_cure}",
            )
    return list(dict.fromkeys(named)) or [role]


def check_text(function: str) -> str:
    """The sentence in the name of a test."""
    return function.removeprefix("test_").replace("_s_", "'s_").replace("_", " ")
