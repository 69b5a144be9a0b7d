"""The packages that an app in Python asks for: in a list of requirements, a lock of uv or Poetry, or pyproject.toml."""

from __future__ import annotations

import glob
import hashlib
import os
import re
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from pathlib import Path

from primetime.artifacts import uv
from primetime.artifacts.release import compiled_lists, python_locks, source
from primetime.artifacts.release.python_locks import POETRY_LOCK, PROJECT, UV_LOCK, Table, read_toml, tool
from primetime.core.downloads.requirement_lists import RequirementList, files_of, is_project, read_lines
from primetime.core.errors import UsageError
from primetime.core.parsing import inputs

LISTS = ("requirements.lock", "requirements.txt")
_VARIABLE = re.compile(r"\$\{(\w+)\}")
_INDEX = re.compile(r"(-i|--index-url|--extra-index-url)[\s=]*(\S+)")
_SETTINGS = (PROJECT, "uv.toml")


@dataclass(frozen=True)
class Packages:
    """What to install for the app in `folder`, according to its file `name`.

    `lists` are the files that uv reads for it, and `local` the wheels and folders that these name by a path.
    `logins` are the variables of the shell that its addresses contain. For a `member` of a workspace with a lock,
    `folder` is that of the workspace.
    """

    folder: Path
    name: str
    lists: Sequence[Path]
    local: Sequence[Path]
    indexes: uv.Indexes = field(default_factory=uv.Indexes)
    logins: Mapping[str, str] = field(default_factory=dict)
    member: str = ""

    def digest(self) -> bytes:
        """A hash of all input, which is the same wherever the folder is."""
        digest = hashlib.sha256(f"{self.name} {self.member}".encode())
        for label, path in self._inputs():
            digest.update(f"\0{label}\0".encode() + source.digest(_followed(path)))
        return digest.digest()

    def copy_to(self, scratch: Path) -> Path:
        """Copy all input, and return the copy of `folder`. A build there sees no ignored file, and leaves none."""
        by_name = {str(_below(Path(), path)): _followed(path) for _, path in self._inputs()}
        source.copy(by_name, scratch)
        for folder in filter(Path.is_dir, (self.folder, *self.local)):
            _below(scratch, folder).mkdir(parents=True, exist_ok=True)
        return _below(scratch, self.folder)

    def arguments(self, copy: Path, scratch: Path, python: str) -> list[str]:
        """The arguments of `uv pip install` in the copy of the folder, for a Python such as `3.11`.

        UsageError if uv's lock is out of date.
        """
        if self.name == UV_LOCK:
            python_locks.check_uv_lock(self.folder, scratch)
            return python_locks.export_uv_lock(copy, scratch, python, self.member)
        if self.name == POETRY_LOCK:
            return python_locks.export_poetry_lock(copy, scratch)
        return ["-r", os.path.relpath(self.lists[0], self.folder)]

    def _inputs(self) -> Iterator[tuple[str, Path]]:
        yield from ((path.name, path) for path in self.lists)
        for local in self.local:
            if is_project(local):
                yield from source.files(local).items()
            else:
                yield from ((path.name, path) for path in files_of(local))


def find(folder: Path) -> Packages | None:
    """The packages of an app's folder, if it asks for any. UsageError if its files are wrong."""
    folder = folder.resolve()
    settings = _existing(folder, *_SETTINGS)
    for file in _existing(folder, *LISTS):
        return _of_list(file, settings)
    project = read_toml(folder / PROJECT)
    if not project:
        return None
    workspace, *members = _find_workspace(folder)
    if members:
        settings += _existing(workspace, *_SETTINGS) + [member / PROJECT for member in members]
    if (workspace / UV_LOCK).exists():
        member = python_locks.normal_name(project.get("project", {}).get("name", "")) if workspace != folder else ""
        return _of_lock(workspace / UV_LOCK, settings, member)
    if (folder / POETRY_LOCK).exists():
        python_locks.refuse_unmet(folder / POETRY_LOCK, project)
        return _of_lock(folder / POETRY_LOCK, settings, "")
    is_dynamic = "dependencies" in project.get("project", {}).get("dynamic", ())
    if not python_locks.list_dependencies(project) and not is_dynamic:
        return None
    if "project" not in project:
        raise UsageError(f"{folder} has no {POETRY_LOCK}", hint="run poetry lock")
    sources = tool(project, "uv").get("sources", {}).values()
    local = [folder] * is_dynamic + _existing(folder, *(each["path"] for each in sources if "path" in each))
    local += [member for member in members if member != folder]
    return Packages(folder, PROJECT, settings, local, _list_own_indexes(settings))


def _find_workspace(folder: Path) -> list[Path]:
    """The top folder of uv's workspace around a project, and its other members. Without one, only the project's."""
    for top in (folder, *folder.parents):
        declared = tool(read_toml(top / PROJECT), "uv").get("workspace", {})
        matching = _glob(top, declared.get("members", ())) - _glob(top, declared.get("exclude", ()))
        members = sorted(member for member in matching if (member / PROJECT).is_file() and member != top)
        if members and folder in (top, *members):
            return [top, *members]
    return [folder]


def _glob(top: Path, patterns: Sequence[str]) -> set[Path]:
    return {(top / name).resolve() for pattern in patterns for name in glob.glob(pattern, root_dir=top, recursive=True)}  # noqa: PTH207  (`.` and `..`)


def _of_lock(file: Path, settings: Sequence[Path], member: str) -> Packages:
    locked: list[Table] = read_toml(file).get("package", [])
    needed = python_locks.list_needed(locked, member) if member else locked
    paths = [origin for origin in map(python_locks.origin, needed) if "://" not in origin]
    local = _existing(file.parent, *(path for path in paths if member or path != "."))
    indexes = python_locks.list_indexes(needed)
    return Packages(file.parent, file.name, [*settings, file], local, indexes, member=member)


def _list_own_indexes(files: Sequence[Path]) -> uv.Indexes:
    """If uv's settings name indexes, those of pip must not come before them."""
    own = uv.Indexes()
    for file in files:
        settings = tool(read_toml(file), "uv") if file.name == PROJECT else read_toml(file)
        declared = settings.get("index", ())
        defaults = [own.main, settings.get("index-url"), *(each.get("url") for each in declared if each.get("default"))]
        if declared or settings.get("extra-index-url") or any(defaults):
            own = uv.Indexes(main=next(filter(None, defaults), ""), takes_extra=False)
    return own


def is_package(folder: Path) -> bool:
    """Whether `uv sync` or `poetry install` would install the app itself. A list of requirements says so with `.`."""
    project = read_toml(folder / PROJECT)
    if _existing(folder, *LISTS) or not tool(project, "poetry").get("package-mode", True):
        return False
    return bool(tool(project, "uv").get("package", "build-system" in project))


def has_programs(folder: Path) -> bool:
    """Whether the app's own package declares any."""
    project = read_toml(folder / PROJECT)
    return "scripts" in {*project.get("project", ()), *tool(project, "poetry")}


def _of_list(file: Path, settings: Sequence[Path]) -> Packages:
    inputs.read_bytes(file, "a list of requirements")  # refuses an unreadable one with the cause
    compiled_lists.refuse_outdated(file)
    listed = RequirementList(file, file.parent)
    lines = [line for each in listed.files() for line in read_lines(each)]
    logins: dict[str, str] = {}
    for line in lines:
        names = _VARIABLE.findall(line)
        if names and "://" not in line:
            raise UsageError(f"{file} takes {names[0]} from your shell", hint="write its value into the file")
        logins |= {name: os.environ[name] for name in names if name in os.environ}
    lists = [*listed.files(), *settings]
    return Packages(file.parent, file.name, lists, list(listed.local_sources()), _list_indexes(lines), logins)


def _list_indexes(lines: Sequence[str]) -> uv.Indexes:
    """The indexes of a list. If it has PyPI as an extra one, the others are asked before that."""
    named = [(match[1], os.path.expandvars(match[2])) for match in map(_INDEX.match, lines) if match]
    main = next((address for option, address in named if option != "--extra-index-url"), "")
    has_extra_pypi = any(uv.is_pypi(address) and address != main for _, address in named)
    private = [address for _, address in named if not uv.is_pypi(address)]
    return uv.Indexes(main, first=private if has_extra_pypi else ())


def _existing(folder: Path, *names: str) -> list[Path]:
    return [folder / name for name in dict.fromkeys(names) if (folder / name).exists()]


def _followed(path: Path) -> Path:
    """The file to which a link leads, since a list or a wheel may be shared between folders."""
    return path.resolve() if path.is_file() else path


def _below(scratch: Path, path: Path) -> Path:
    return scratch / os.path.normpath(path).lstrip("/")
