"""Checks that a lock of uv or Poetry is up to date, and turns it into arguments of `uv pip install`."""

from __future__ import annotations

import os
import re
import sys
import tomllib
from collections.abc import Iterable, Sequence
from pathlib import Path
from typing import Any

from primetime.artifacts import uv
from primetime.core.distributions import FULL_PYTHON
from primetime.core.errors import UsageError
from primetime.core.parsing.text_files import read_text

PROJECT, UV_LOCK, POETRY_LOCK = "pyproject.toml", "uv.lock", "poetry.lock"
_RESOLVER_VARIABLES = ("UV_EXCLUDE_NEWER", "UV_RESOLUTION", "UV_PRERELEASE", "UV_FORK_STRATEGY")  # a lock records them
_NO_PYTHON = re.compile(r"No interpreter found|Failed to inspect Python")  # the second for a shim of pyenv
_POETRY_BOUND = re.compile(r"(\^|~=?|[<>!=]?=?)\s*(\d[\w.*+!]*)")
Table = dict[str, Any]


def read_toml(path: Path) -> Table:
    """Empty for a missing file."""
    if not path.is_file():
        return {}
    try:
        return tomllib.loads(read_text(path, "a TOML file"))
    except (ValueError, RecursionError) as error:
        raise UsageError(f"{path} is not TOML: {error}", hint="correct it") from None


def tool(project: Table, name: str) -> Table:
    return dict(project.get("tool", {}).get(name, {}))


def normal_name(name: str) -> str:
    return re.sub(r"[-_.]+", "-", name).lower()


def check_uv_lock(folder: Path, scratch: Path) -> None:
    """UsageError unless uv finds the lock in this folder up to date. It may have been made with any mirror."""
    file = folder / UV_LOCK
    lock = read_toml(file)
    python = lock.get("requires-python") or sys.executable
    problem = f"uv cannot confirm that {file} is up to date"
    try:
        uv.run(["lock", "--check", f"--python={python}"], folder, scratch, problem, _variables_for_check(lock))
    except uv.Failed as error:
        if not _NO_PYTHON.search(str(error)):
            raise UsageError(f"{error}\nThe lock must match {PROJECT}", hint=f"run uv lock in {folder}") from None
        # uv checks nothing without a Python that the project allows.
        project = read_toml(folder / PROJECT)
        overridden = map(_name_of, tool(project, "uv").get("override-dependencies", ()))
        refuse_unmet(file, project, set(overridden))


def _variables_for_check(lock: Table) -> dict[str, str]:
    """A lock with an index that uv was not given counts as outdated. So uv gets them all, and PyPI after the mirror."""
    settings = uv.read_pip_settings()
    variables = uv.as_variables(settings, list_indexes(lock.get("package", [])))
    mirror = os.environ.get("UV_DEFAULT_INDEX") or os.environ.get("UV_INDEX_URL") or settings.get("index-url", "")
    if first := f"{variables.get('UV_INDEX', '')} {mirror}".strip():
        variables["UV_INDEX"] = first
    variables["UV_DEFAULT_INDEX"] = uv.PYPI
    variables["PATH"] = os.pathsep.join([str(Path(sys.executable).parent), os.environ.get("PATH", os.defpath)])
    return variables | {name: os.environ[name] for name in _RESOLVER_VARIABLES if name in os.environ}


def refuse_unmet(file: Path, project: Table, skipped: Iterable[str] = ()) -> None:
    """UsageError if a lock lacks a version that the project always requires."""
    from packaging.requirements import InvalidRequirement, Requirement  # imported late: most commands need none

    locked = read_toml(file).get("package", [])
    for line in list_dependencies(project):
        try:
            wanted = Requirement(line)
        except InvalidRequirement:  # uv reports it
            continue
        name = normal_name(wanted.name)
        if wanted.marker or name in skipped:
            continue
        versions = [package.get("version") for package in locked if normal_name(package["name"]) == name]
        if not any(version is None or wanted.specifier.contains(version, prereleases=True) for version in versions):
            raise UsageError(f"{file} lacks {wanted}", hint=f"run {file.stem} lock")


def covers(lock: Table, python: str) -> bool:
    """Whether uv's lock was made for a Python such as `3.11`."""
    from packaging.specifiers import SpecifierSet  # imported late: most commands need none

    return SpecifierSet(lock.get("requires-python", "")).contains(FULL_PYTHON.get(python, python))


def export_uv_lock(folder: Path, scratch: Path, python: str, member: str) -> list[str]:
    """The arguments for the project, or for that `member` of its workspace.

    Nothing is resolved, unless the lock is for other versions of Python, as `uv init` writes it on a newer one.
    Such a lock must then have the hash of every file that this Python needs.
    """
    lock = read_toml(folder / UV_LOCK)
    listed = scratch / f"{UV_LOCK}.txt"
    export = ["export", "--frozen", "--no-default-groups", "--no-emit-project", "--output-file", str(listed)]
    if member:
        export.append(f"--package={member}")
    uv.run(export, folder, scratch, f"{UV_LOCK} cannot be read")
    completeness = "--no-deps" if covers(lock, python) else "--require-hashes"
    return [completeness, "-r", str(listed), *_index_options(lock["package"])]


def export_poetry_lock(folder: Path, scratch: Path) -> list[str]:
    """uv cannot read this lock, and before Poetry 2 it does not say which packages are only for development.

    So uv resolves the project's dependencies, within the locked versions and their hashes.
    """
    locked = read_toml(folder / POETRY_LOCK)["package"]
    wanted, pins = scratch / f"{PROJECT}.txt", scratch / f"{POETRY_LOCK}.txt"
    wanted.write_text("\n".join(list_dependencies(read_toml(folder / PROJECT))), "utf-8")
    pins.write_text("\n".join(map(_pin, locked)), "utf-8")
    return ["-r", str(wanted), "-c", str(pins), *_index_options(locked)]


def _index_options(locked: Sequence[Table]) -> list[str]:
    main = list_indexes(locked).main  # a lock has no passwords
    return [*([f"--index-url={main}"] if main else []), *_choose_strategy(locked)]


def _choose_strategy(locked: Sequence[Table]) -> list[str]:
    """Hashes make every index safe. An index for one package, such as PyTorch's, then hides no other package."""
    for package in filter(_is_from_index, locked):
        files = [*package.get("wheels", ()), *package.get("files", ()), package.get("sdist", {})]
        if not any("hash" in file for file in files):
            return []
    return ["--index-strategy=unsafe-best-match"]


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


def list_dependencies(project: Table) -> list[str]:
    """The requirements of a project, also of one in Poetry's own notation."""
    if listed := project.get("project", {}).get("dependencies"):
        return list(listed)
    requirements = []
    for name, given in tool(project, "poetry").get("dependencies", {}).items():
        details = given if isinstance(given, dict) else {"version": given}
        if name == "python" or details.get("optional"):
            continue
        extras = ",".join(details.get("extras", ()))
        versions = _as_specifiers(details.get("version"))
        markers = f"sys_platform == '{details['platform']}'" if "platform" in details else details.get("markers")
        requirements.append(f"{name}[{extras}]{versions}" + (f" ; {markers}" if markers else ""))
    return requirements


def _as_specifiers(constraint: object) -> str:
    """Poetry's constraint in the notation of Python. Empty for alternatives, which that cannot express."""
    if not isinstance(constraint, str) or "|" in constraint:
        return ""
    specifiers = []
    for sign, version in _POETRY_BOUND.findall(constraint):
        numbers = re.match(r"[\d.]*\d", version)[0].split(".")  # type: ignore[index]
        if sign == "^":  # up to the first number that is not zero
            fixed = next((at + 1 for at, number in enumerate(numbers) if int(number)), len(numbers))
        elif sign == "~":
            fixed = 2
        else:
            specifiers.append(f"{'==' if sign in ('', '=') else sign}{version}")
            continue
        specifiers += [f">={version}", f"=={'.'.join(numbers[:fixed])}.*"]
    return ",".join(specifiers)


def list_indexes(locked: Sequence[Table]) -> uv.Indexes:
    """The indexes of a lock's packages. Without PyPI among them, the machine's mirror is not asked."""
    origins = {origin(package) for package in locked if _is_from_index(package)}
    private = sorted(each for each in origins if "://" in each and each != uv.PYPI)
    folders = sorted(each for each in origins if "://" not in each)
    main = private[-1] if private and uv.PYPI not in origins else ""
    return uv.Indexes(main, first=private, links=folders)


def list_needed(locked: Sequence[Table], member: str) -> list[Table]:
    """The packages of uv's lock on which a member of its workspace can depend."""
    names = [member]
    for name in names:
        for package in (each for each in locked if each["name"] == name):
            for group in (package.get("dependencies", ()), *package.get("optional-dependencies", {}).values()):
                names += [each["name"] for each in group if each["name"] not in names]
    return [package for package in locked if package["name"] in names[1:]]


def origin(package: Table) -> str:
    """The address or path of a locked package, or of its index."""
    given = package.get("source", {"registry": uv.PYPI})
    return str(given.get("url") or next(iter(given.values())))


def _is_from_index(package: Table) -> bool:
    given = package.get("source")
    return not given or "registry" in given or given.get("type") == "legacy"


def _name_of(requirement: object) -> str:
    return normal_name(re.split(r"[^\w.-]", str(requirement).strip())[0])
