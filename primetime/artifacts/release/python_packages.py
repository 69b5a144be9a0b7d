"""The packages that an app in Python asks for: in a list of requirements, a lock of uv or Poetry, or pyproject.toml."""

from __future__ import annotations

import hashlib
import os
import re
import tomllib
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

from primetime.artifacts import uv
from primetime.artifacts.release import source
from primetime.core import inputs
from primetime.core.distributions import FULL_PYTHON
from primetime.core.errors import UsageError
from primetime.core.requirement_lists import RequirementList, files_of, is_project, read_lines
from primetime.core.text_files import read_text

LISTS = ("requirements.lock", "requirements.txt")
PROJECT, UV_LOCK, POETRY_LOCK = "pyproject.toml", "uv.lock", "poetry.lock"
_PYPI = "https://pypi.org/simple"
_VARIABLE = re.compile(r"\$\{(\w+)\}")
_NAME = re.compile(r"[\w.-]+")
Table = dict[str, Any]


@dataclass(frozen=True)
class Packages:
    """What to install for the app in `folder`, according to its file `name`.

    `lists` are the files that uv reads for it, and `local` the wheels and folders that these name by a path.
    `logins` are the variables of the shell that its addresses contain.
    """

    folder: Path
    name: str
    lists: Sequence[Path]
    local: Sequence[Path]
    has_own_index: bool = False
    logins: Mapping[str, str] = field(default_factory=dict)

    def digest(self) -> bytes:
        """A hash of all input, which is the same wherever the folder is."""
        digest = hashlib.sha256(self.name.encode())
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
        """The arguments of `uv pip install` in the copy of the folder, for a Python such as `3.11`."""
        if self.name == UV_LOCK:
            return _export_uv_lock(copy, scratch, python)
        if self.name == POETRY_LOCK:
            return _export_poetry_lock(copy, scratch)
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
    settings = _existing(folder, PROJECT, "uv.toml")
    for file in _existing(folder, *LISTS):
        return _of_list(file, settings)
    project = read_toml(folder / PROJECT)
    for file in _existing(folder, UV_LOCK, POETRY_LOCK) if project else ():
        locked = read_toml(file).get("package", [])
        _refuse_outdated(file, project, locked)
        origins = [_origin(package) for package in locked]
        local = [origin for origin in origins if "://" not in origin and origin != "."]
        has_own_index = _PYPI not in origins
        return Packages(folder, file.name, [*settings, file], _existing(folder, *local), has_own_index)
    is_dynamic = "dependencies" in project.get("project", {}).get("dynamic", ())
    if not _dependencies(project) and not is_dynamic:
        return None
    if "project" not in project:
        raise UsageError(f"{folder} has no {POETRY_LOCK}", hint="run poetry lock")
    sources = _tool(project, "uv").get("sources", {}).values()
    local = [each["path"] for each in sources if "path" in each]
    return Packages(folder, PROJECT, settings, [folder] * is_dynamic + _existing(folder, *local))


def is_package(folder: Path) -> bool:
    """Whether `uv sync` or `poetry install` would install the app itself. A list of requirements says so with `.`."""
    project = read_toml(folder / PROJECT)
    if _existing(folder, *LISTS) or not _tool(project, "poetry").get("package-mode", True):
        return False
    return bool(_tool(project, "uv").get("package", "build-system" in project))


def has_programs(folder: Path) -> bool:
    """Whether the app's own package declares any."""
    project = read_toml(folder / PROJECT)
    return "scripts" in {*project.get("project", ()), *_tool(project, "poetry")}


def list_unhashed(lock: Table, python: str) -> list[str]:
    """The packages whose wheel for this Python is not in uv's lock, because that was made for other versions."""
    if _covers(lock, python):
        return []
    fitting = re.compile(rf"-(cp{python.replace('.', '')}|abi3|none)-")
    names = []
    for package in lock["package"]:
        wheels = package.get("wheels", ())
        if wheels and not fitting.search(str(wheels)):
            names.append(package["name"])
    return names


def read_toml(path: Path) -> Table:
    """Empty for a missing file."""
    if not path.is_file():
        return {}
    try:
        return tomllib.loads(read_text(path, "a TOML file"))
    except (ValueError, RecursionError) as error:
        raise UsageError(f"{path} is not TOML: {error}", hint="correct it") from None


def _of_list(file: Path, settings: Sequence[Path]) -> Packages:
    inputs.read_bytes(file, "a list of requirements")  # refuses an unreadable one with the cause
    listed = RequirementList(file, file.parent)
    lines = [line for each in listed.files() for line in read_lines(each)]
    logins: dict[str, str] = {}
    for line in lines:
        names = _VARIABLE.findall(line)
        if names and "://" not in line:
            raise UsageError(f"{file} takes {names[0]} from your shell", hint="write its value into the file")
        logins |= {name: os.environ[name] for name in names if name in os.environ}
    has_own_index = any(line.startswith(("-i", "--index-url")) for line in lines)
    lists = [*listed.files(), *settings]
    return Packages(file.parent, file.name, lists, list(listed.local_sources()), has_own_index, logins)


def _covers(lock: Table, python: str) -> bool:
    from packaging.specifiers import SpecifierSet  # imported late: most commands need none

    return SpecifierSet(lock.get("requires-python", "")).contains(FULL_PYTHON.get(python, python))


def _export_uv_lock(folder: Path, scratch: Path, python: str) -> list[str]:
    """An export has hashes, which makes any mirror safe.

    Nothing is resolved, unless the lock is for other versions of Python, as `uv init` writes it on a newer one.
    """
    lock = read_toml(folder / UV_LOCK)
    listed = scratch / f"{UV_LOCK}.txt"
    export = ["export", "--frozen", "--no-default-groups", "--no-emit-project", "--output-file", str(listed)]
    uv.run(export, folder, scratch, f"{UV_LOCK} cannot be read")
    text = listed.read_text("utf-8")
    for name in list_unhashed(lock, python):
        text = re.sub(rf"(?m)^({name}==.*?)( \\\n +--hash=\S+)+", r"\1", text)
    listed.write_text(text, "utf-8")
    is_complete = _covers(lock, python)
    return [*["--no-deps"] * is_complete, "-r", str(listed), *_index_options(lock["package"])]


def _export_poetry_lock(folder: Path, scratch: Path) -> list[str]:
    """uv cannot read this lock, and before Poetry 2 it does not say which packages are only for development.

    So uv resolves the project's dependencies, within the locked versions and their hashes.
    """
    locked = read_toml(folder / POETRY_LOCK)["package"]
    wanted, pins = scratch / f"{PROJECT}.txt", scratch / f"{POETRY_LOCK}.txt"
    wanted.write_text("\n".join(_dependencies(read_toml(folder / PROJECT))), "utf-8")
    pins.write_text("\n".join(map(_pin, locked)), "utf-8")
    return ["-r", str(wanted), "-c", str(pins), *_index_options(locked)]


def _pin(package: Table) -> str:
    """A package of Poetry's lock as a requirement."""
    given = package.get("source", {})
    markers = package.get("markers", "")
    if isinstance(markers, dict):  # by group of dependencies
        markers = markers.get("main", "")
    condition = f" ; {markers}" if markers else ""
    if _is_from_index(package):
        hashes = "".join(f" --hash={file['hash']}" for file in package.get("files", ()))
        return f"{package['name']}=={package['version']}{condition}{hashes}"
    address = given["url"] if "://" in given["url"] or given["type"] == "git" else os.path.join(".", given["url"])  # noqa: PTH118
    if given["type"] == "git":
        below = f"#subdirectory={given['subdirectory']}" if "subdirectory" in given else ""
        address = f"git+{address}@{given['resolved_reference']}{below}"
    return f"{package['name']} @ {address}{condition}"


def _dependencies(project: Table) -> list[str]:
    """The requirements of a project. Those in Poetry's own notation have no versions, which its lock has."""
    if listed := project.get("project", {}).get("dependencies"):
        return list(listed)
    requirements = []
    for name, given in _tool(project, "poetry").get("dependencies", {}).items():
        details = given if isinstance(given, dict) else {}
        if name == "python" or details.get("optional"):
            continue
        extras = ",".join(details.get("extras", ()))
        markers = f"sys_platform == '{details['platform']}'" if "platform" in details else details.get("markers")
        requirements.append(f"{name}[{extras}]" + (f" ; {markers}" if markers else ""))
    return requirements


def _refuse_outdated(file: Path, project: Table, locked: Sequence[Table]) -> None:
    names = {_normal_name(package["name"]) for package in locked}
    always = (requirement for requirement in _dependencies(project) if ";" not in requirement)
    if lacking := [name for name in map(_normal_name, always) if name not in names]:
        raise UsageError(f"{file} lacks {', '.join(lacking)}", hint=f"run {file.stem} lock")


def _is_from_index(package: Table) -> bool:
    given = package.get("source")
    return not given or "registry" in given or given.get("type") == "legacy"


def _origin(package: Table) -> str:
    """The address or path of a locked package, or of its index."""
    given = package.get("source", {"registry": _PYPI})
    return str(given.get("url") or next(iter(given.values())))


def _index_options(locked: Sequence[Table]) -> Iterator[str]:
    indexes = {_origin(package) for package in locked if _is_from_index(package)}
    addresses = sorted(index for index in indexes if "://" in index and index != _PYPI)
    if addresses and _PYPI not in indexes:
        yield f"--index-url={addresses.pop()}"
    yield from (f"--extra-index-url={address}" for address in addresses)
    yield from (f"--find-links={index}" for index in indexes if "://" not in index)


def _normal_name(requirement: str) -> str:
    return re.sub(r"[-_.]+", "-", _NAME.findall(requirement)[0]).lower()


def _tool(project: Table, name: str) -> Table:
    return dict(project.get("tool", {}).get(name, {}))


def _existing(folder: Path, *names: str) -> list[Path]:
    return [folder / name for name in dict.fromkeys(names) if (folder / name).exists()]


def _followed(path: Path) -> Path:
    """The file to which a link leads, since a list or a wheel may be shared between folders."""
    return path.resolve() if path.is_file() else path


def _below(scratch: Path, path: Path) -> Path:
    return scratch / os.path.normpath(path).lstrip("/")
