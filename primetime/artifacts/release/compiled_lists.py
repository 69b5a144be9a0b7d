"""Checks that a list of requirements is up to date with the files from which it was compiled or exported.

Neither `pip-compile`, `uv pip compile` nor `uv export` has a check, so this compares names and versions.
"""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator
from contextlib import suppress
from itertools import pairwise
from pathlib import Path
from typing import TYPE_CHECKING

from primetime.artifacts.release import python_locks
from primetime.artifacts.release.python_locks import POETRY_LOCK, PROJECT, UV_LOCK, normal_name, read_toml
from primetime.core.downloads.requirement_lists import read_lines
from primetime.core.errors import Problem, UsageError
from primetime.core.parsing.text_files import decoded

if TYPE_CHECKING:
    from packaging.requirements import Requirement

_USUAL_SOURCES = {
    "requirements.lock": ("requirements.in", "requirements.txt"),
    "requirements.txt": ("requirements.in",),
}
_COMMAND = re.compile(r"(?m)^#\s+((?:uv pip compile|pip-compile|uv export)\b.*?)\s*$")
_LEFT_OUT = re.compile(r"(?m)^# ([\w.-]+)\s*$")  # as both compilers name a package that they do not list
_INCLUDE = re.compile(r"(?:-r|--requirement)[\s=]*(.+)")
_AFTER_REQUIREMENT = re.compile(r"\s*\\$|\s+--.*")
_NAMES_NO_SOURCE = re.compile(r"-[cbo]|--(build-)?constraints?|--(overrides?|excludes?|output-file|config(-file)?)")
_EXPORTS_A_PART = re.compile(r"--(only-|package|no-emit-(package|local|workspace)|prune|script|project|directory)")


def refuse_outdated(file: Path) -> None:
    """UsageError if the list lacks a version that its sources always require."""
    text = decoded(file.read_bytes(), str(file), errors="replace")
    command = next(iter(_COMMAND.findall(text)), "")
    pins = _read_pins(file)
    settings = python_locks.tool(read_toml(file.parent / PROJECT), "uv")
    overridden = [each.name for each in _parse(settings.get("override-dependencies", ()))]
    from_elsewhere = settings.get("sources", ())  # such a package may be listed by its path
    skipped = set(map(normal_name, (*_LEFT_OUT.findall(text), *overridden, *from_elsewhere)))
    if "--override" in command:
        pins = {name: [""] for name in pins}
    for source in _list_sources(file, command):
        if unmet := _find_unmet(_read_wanted(source), pins, skipped):
            repair = command or f"uv pip compile {source.name} -o {file.name}"
            raise UsageError(f"{file} lacks {unmet} of {source.name}", hint=f"run {repair} in {file.parent}")
    if command.startswith("uv export") and (pin := _find_unlocked(pins, file.parent / UV_LOCK)):
        raise UsageError(f"{file} has {pin}, unlike {UV_LOCK}", hint=f"run {command} in {file.parent}")


def find_unused_lock(file: Path) -> Iterator[Problem]:
    """A list of unknown origin may differ from a lock beside it on purpose, so that is only a warning."""
    if any(line.removeprefix("-e").strip().startswith(".") for line in read_lines(file)):
        return  # it may install the project, with its dependencies
    pins = _read_pins(file)
    for lock in filter(Path.is_file, (file.parent / UV_LOCK, file.parent / POETRY_LOCK)):
        if difference := _find_unmet(_read_wanted(file.parent / PROJECT), pins, set()) or _find_unlocked(pins, lock):
            problem = f"{file.name} counts, and differs from {lock.name} in {difference}"
            yield Problem(problem, "export it again, or delete it")


def _list_sources(file: Path, command: str) -> list[Path]:
    """The files in the command of the list's header, or else the usual one."""
    folder = file.parent
    if command.startswith("uv export"):
        return [] if _EXPORTS_A_PART.search(command) else [folder / PROJECT]
    words = [word for before, word in pairwise(command.split()) if not _NAMES_NO_SOURCE.fullmatch(before)]
    named = [folder / word for word in words if word.endswith((".in", ".txt", PROJECT)) and not word.startswith("-")]
    usual = [folder / name for name in _USUAL_SOURCES[file.name] if (folder / name).is_file()]
    return [path for path in named or usual[:1] if path.is_file() and path != file]


def _read_wanted(source: Path) -> list[Requirement]:
    """The requirements of a project, or of a list and those that it includes. Constraints require nothing."""
    if source.name == PROJECT:
        return _parse(python_locks.list_dependencies(read_toml(source)))
    files = [source.resolve()]
    lines: list[str] = []
    for file in files:
        own = read_lines(file)
        lines += own
        included = {(file.parent / match[1].strip("\"'")).resolve() for match in map(_INCLUDE.match, own) if match}
        files += sorted(path for path in included if path.is_file() and path not in files)
    return _parse(lines)


def _read_pins(file: Path) -> dict[str, list[str]]:
    """The versions of each package. One that is not fixed is empty."""
    pins: dict[str, list[str]] = {}
    for each in _read_wanted(file):
        fixed = [bound.version for bound in each.specifier if bound.operator == "==" and "*" not in bound.version]
        pins.setdefault(normal_name(each.name), []).extend(fixed or [""])
    return pins


def _parse(lines: Iterable[str]) -> list[Requirement]:
    from packaging.requirements import InvalidRequirement, Requirement  # imported late: most commands need none

    requirements = []
    for line in lines:
        with suppress(InvalidRequirement):  # an option or a path
            requirements.append(Requirement(_AFTER_REQUIREMENT.sub("", line)))
    return [each for each in requirements if not each.name.endswith((".whl", ".tar.gz", ".zip"))]


def _find_unmet(wanted: Iterable[Requirement], pins: dict[str, list[str]], skipped: set[str]) -> str:
    """The first requirement that no pin meets."""
    for each in wanted:
        name = normal_name(each.name)
        is_met = any(not pin or each.specifier.contains(pin, prereleases=True) for pin in pins.get(name, ()))
        if not (is_met or each.marker or each.url or name in skipped):
            return str(each)
    return ""


def _find_unlocked(pins: dict[str, list[str]], lock: Path) -> str:
    """The first pin that a lock does not have."""
    locked = {(normal_name(each["name"]), each.get("version")) for each in read_toml(lock).get("package", ())}
    for name, versions in pins.items() if locked else ():
        for version in versions:
            if version and (name, version) not in locked:
                return f"{name}=={version}"
    return ""
