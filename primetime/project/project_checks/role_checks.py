"""Finds checks that would not run, tuples without their comma, and files beside a built-in role that nothing reads."""

import importlib
import re
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from dataclasses import fields
from pathlib import Path

from primetime.core.errors import Problem, UsageError
from primetime.core.files import source_files
from primetime.core.messages.suggestions import suggestion
from primetime.core.paths import REPO, project
from primetime.rolespec import role_folders
from primetime.rolespec.built_in import BUILT_IN
from primetime.rolespec.role_settings import RoleSettings
from primetime.rolespec.settings import settings_classes
from primetime.verify import check_files, collect, pytest_runner
from primetime.verify.check_files import TEST_FOLDERS, VERIFY

AT_ONCE = 4


def problems() -> Iterator[str]:
    """A sentence for each problem. pytest itself judges all that is more than plain functions."""
    doubtful = []
    for folder, files in check_files.for_pytest().items():
        if check_files.role_groups(folder.name):
            doubtful += [] if files == [folder / VERIFY] and _is_plain(folder.name) else [folder]
        elif (folder / VERIFY).exists() and not _is_imported(folder.name):
            hint = suggestion(folder.name, check_files.role_groups("")) or "add a deploy.py"
            yield str(Problem(f"{folder}: no role has this name, so its checks never run", hint))
    with ThreadPoolExecutor(AT_ONCE) as pool:
        for folder, results in zip(doubtful, pool.map(pytest_runner.collect, doubtful), strict=True):
            for result in results:
                is_placed = result.why.startswith("roles/")
                yield f"{project()}/{result.why}" if is_placed else f"{folder}: {result.check}: {result.why}"


def warnings() -> Iterator[str]:
    with suppress(UsageError):  # settings that cannot be loaded are a problem already
        for cls in settings_classes().values():
            yield from _missing_commas(cls)
    for folder in check_files.for_pytest():
        if role_folders.is_library(folder.name):
            yield f"{folder}: its checks run only on hosts that list {folder.name} in their roles"
        elif not check_files.role_groups(folder.name) and not _is_imported(folder.name):
            yield f"{folder}: no role has this name, so its checks never run"
    for folder in sorted(project().glob("roles/*/*/")):
        if folder.name not in (*TEST_FOLDERS, "files", "templates") and any(folder.rglob("test_*.py")):
            yield f"{folder}: verify does not run these tests: move checks of hosts to tests/"
    for role in BUILT_IN if project() != REPO else ():
        folder = project() / "roles" / role
        for name, hint in (("templates", f"use templates/{role}/"), ("alerts.py", "move it to a role of your own")):
            if (folder / name).exists():
                yield str(Problem(f"{folder / name}: the built-in role {role} does not read it", hint))


def _missing_commas(cls: type[RoleSettings]) -> Iterator[str]:
    """`("nginx")` is a string, whose letters would be taken for names."""
    tuples = [name for name, default in vars(RoleSettings).items() if default == ()]
    settings = {field.name for field in fields(cls)}
    declared = {name: getattr(cls, name) for name in tuples if name not in settings}
    if isinstance(cls.packages_on, dict):
        declared |= {f"packages_on[{release!r}]": names for release, names in cls.packages_on.items()}
    for name, value in declared.items():
        if isinstance(value, str) and value:
            yield f'role {cls.group}: {name} is a string instead of a tuple: write ("{value}",) with the comma'


def _is_plain(role: str) -> bool:
    """Whether verify.py can be checked without starting pytest."""
    import pytest

    if role in BUILT_IN or any(Path(project(), place, "conftest.py").exists() for place in ("", "roles")):
        return False
    try:
        return bool(collect.plain_checks(importlib.import_module(f"roles.{role}.verify")))
    except Exception, SystemExit, pytest.skip.Exception, pytest.fail.Exception:
        return False


def _is_imported(name: str) -> bool:
    imported = re.compile(rf"(roles\.|roles import |\.\.){re.escape(name)}\b")
    files = [file for file in source_files(project(), "roles/*/*.py") if file.parent.name != name]
    return any(imported.search(file.read_text(errors="replace")) for file in files)
