"""Python: `vendor` is a virtual environment of the hosts' Python, which uv fills with wheels, so that no host compiles.

A list may name the app's own wheels, by a path or with `--find-links`. Relative paths start at the app's folder.
A changed wheel gives a new release, also if it is ignored or lies outside of that folder.
"""

from __future__ import annotations

import hashlib
import re
import shutil
import sys
import tarfile
import tempfile
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from primetime.artifacts import uv
from primetime.artifacts.release import (
    command,
    compiled_lists,
    packing,
    python_locks,
    python_packages,
    source,
    versions,
    virtual_environment,
)
from primetime.artifacts.release.python_locks import POETRY_LOCK, PROJECT, UV_LOCK, read_toml
from primetime.artifacts.release.python_packages import LISTS, Packages
from primetime.artifacts.release.runtime import Building, Plan, Runtime
from primetime.artifacts.release.virtual_environment import Installer, Target
from primetime.core import architectures, notices
from primetime.core.build_once import build_once
from primetime.core.errors import PrimetimeError, Problem, UsageError, prefixed
from primetime.core.paths import cache
from primetime.core.project_folder import git_checkout

_VERSION = 4
_ASKS_GIT = re.compile(r"hatch[-_]vcs|setuptools[-_]scm")
_DESCRIBED = re.compile(r"((?:\d+\.)*)(\d+)((?:a|b|rc)\d+|)-(\d+)-(g\w+)$")
_COLLECTED = re.compile(r"[^/]+/(admin/css/|staticfiles\.json$)")


def _other_inputs(folder: Path) -> bytes:
    packages = python_packages.find(folder)
    return uv.LOCK.read_bytes() + (packages.digest() if packages else b"") + _version_from_git(folder).encode()


def _version_from_git(folder: Path) -> str:
    """The version of a package that takes it from git's tags, as setuptools-scm names it. A build has no `.git`."""
    tools = read_toml(folder / PROJECT).get("build-system", {}).get("requires", ())
    if not any(map(_ASKS_GIT.match, tools)):
        return ""
    described = _DESCRIBED.search(git_checkout.describe(folder))
    if not described:
        return "0.1.dev0"
    start, last, suffix, distance, commit = described.groups()
    if distance == "0":
        return f"{start}{last}{suffix}"
    return f"{start}{int(last) + (not suffix)}.dev{distance}+{commit}"


def _find_unmet(plan: Plan) -> Iterator[Problem]:
    folder = plan.source
    for name in (".python-version", "runtime.txt"):
        yield from versions.check_pin(folder / name, "Python", plan.debian, digits=2)
    wanted = read_toml(folder / PROJECT).get("project", {}).get("requires-python", "")
    yield from versions.check_requires_python(f"requires-python of {PROJECT}", str(wanted), plan.debian)
    packages = python_packages.find(folder)
    if packages and packages.name == PROJECT:
        yield Problem(f"the dependencies of {PROJECT} are not locked, so builds can differ", "run uv lock")
    if packages and packages.name in LISTS:
        yield from compiled_lists.find_unused_lock(packages.folder / packages.name)
    if not packages and (folder / "Pipfile").is_file():
        yield Problem("the packages of Pipfile are not installed", "run pipenv requirements >requirements.txt")


def _usual_build(folder: Path) -> str:
    """As on Heroku, if Django's settings have a place for collected files, and the release has none yet."""
    settings = [*folder.glob("*/settings.py"), *folder.glob("*/settings/*.py")]
    if not (folder / "manage.py").is_file() or not any(b"STATIC_ROOT" in path.read_bytes() for path in settings):
        return ""
    is_collected = any(map(_COLLECTED.match, source.files(folder)))
    return "" if is_collected else "python manage.py collectstatic --noinput"


def _bring(building: Building) -> list[Path]:
    hosts = Target.of_hosts(building.debian, building.context.architecture)
    if not building.command:
        return _install(building, hosts)
    if not _can_run(building, hosts):
        with _tolerating_usual_build(building):
            _build_with_own_python(building, hosts)
        shutil.rmtree(building.vendor)
        return _install(building, hosts)
    _unpack(_install(building, hosts), building.root)
    with _tolerating_usual_build(building):
        command.run(building)
    return []


@contextmanager
def _tolerating_usual_build(building: Building) -> Iterator[None]:
    """Django's settings may need a secret, and its static files may be served from elsewhere."""
    try:
        yield
    except command.BuildFailed as error:
        if not building.is_usual:
            raise
        notices.send(f"warning: Django's static files are not collected: {error}")


def _can_run(building: Building, hosts: Target) -> bool:
    """Whether the build command can import the hosts' wheels."""
    if sys.platform != "linux" or architectures.local() != building.context.architecture:
        return False
    return not building.context.why_no_workshop() or Path(hosts.program).exists()


def _build_with_own_python(building: Building, hosts: Target) -> None:
    """Run the build command with the same packages for this machine. What it writes into `vendor` is lost."""
    own = Target.of_this_machine()
    try:
        _unpack(_install(building, own), building.root)
        command.run_here(building, building.context.why_no_workshop() or "the hosts have another processor")
    except PrimetimeError as error:
        difference = (
            f"The build has used this machine's Python {own.version}, and not the hosts' Python {hosts.version}"
        )
        raise command.BuildFailed(prefixed(f"{difference}, which it gets as root on Linux. ", error)) from None


def _install(building: Building, target: Target) -> list[Path]:
    """Create the environment with the app's own package. Returns the parts of a tar that have all other packages."""
    folders = [building.tree]
    if (building.tree / PROJECT).is_file() and (building.tree / "src").is_dir():
        folders.append(building.tree / "src")
    if python_packages.is_package(building.source):
        folders += _install_own_package(building, target)
    virtual_environment.create(building.vendor, target, folders)
    packages = python_packages.find(building.source)
    return [_ensure_part(building, packages, target)] if packages else []


def _install_own_package(building: Building, target: Target) -> list[Path]:
    """Install it as editable, like `uv sync` and `poetry install`. Returns the folders with its modules."""
    building.progress("installing the app's own package")
    problem = f"the package in {building.source} cannot be installed"
    version = _version_from_git(building.source)
    variables = {"SETUPTOOLS_SCM_PRETEND_VERSION": version} if version else {}
    with tempfile.TemporaryDirectory(dir=building.root) as scratch:
        installer = Installer(target, building.tree, Path(scratch), problem, uv.Indexes(), variables)
        try:
            made = installer.install(["--no-deps", "--no-sources", "--editable=."], prefers_wheels=False)
        except uv.Failed as error:
            if python_packages.has_programs(building.source):
                raise
            notices.send(f"warning: {error}")  # many apps are only installed with Poetry's --no-root
            return []
        folders = virtual_environment.detach(made / target.site, building.tree)
        shutil.copytree(made, building.vendor, symlinks=True, dirs_exist_ok=True)
    return folders


def _ensure_part(building: Building, packages: Packages, target: Target) -> Path:
    """The packed packages are cached, so that a change of the app's code only copies them."""

    def build(scratch: Path) -> Path:
        building.progress(f"installing the packages of {packages.name} for Python {target.version}")
        copy = packages.copy_to(scratch / "input")
        problem = f"the packages of {packages.folder / packages.name} cannot be installed for Python {target.version}"
        installer = Installer(target, copy, scratch, problem, packages.indexes, packages.logins)
        arguments = packages.arguments(copy, scratch, target.version)
        with _explaining_other_python(packages, target.version):
            made = installer.install(["--no-editable", *arguments], prefers_wheels=True)
        with (scratch / "part").open("wb") as file:
            packing.Tar(file).add("vendor", source.everything(made))
        return scratch / "part"

    digest = hashlib.sha256(f"{_VERSION} {target}".encode() + uv.LOCK.read_bytes() + packages.digest())
    return build_once(cache() / "app-packages" / digest.hexdigest()[:12], build)


@contextmanager
def _explaining_other_python(packages: Packages, python: str) -> Iterator[None]:
    """A lock of uv has hashes only for the Pythons of `requires-python`."""
    try:
        yield
    except (uv.Failed, UsageError) as error:
        if packages.name != UV_LOCK or python_locks.covers(read_toml(packages.folder / UV_LOCK), python):
            raise
        hint = f'write requires-python = ">={python}" in {PROJECT}, and run uv lock'
        raise UsageError(f"{error}\n{UV_LOCK} was not made for Python {python}", hint=hint) from None


def _unpack(parts: list[Path], root: Path) -> None:
    for part in filter(lambda part: part.stat().st_size, parts):
        with tarfile.open(part) as archive:
            archive.extractall(root, filter="tar")


PYTHON = Runtime(
    (*LISTS, UV_LOCK, POETRY_LOCK, PROJECT),
    _bring,
    "$here/vendor/bin:$PATH",
    {
        "VIRTUAL_ENV": "$here/vendor",
        "PYTHONPATH": "$here/app",
        "PYTHONUNBUFFERED": "1",
        "PYTHONDONTWRITEBYTECODE": "1",
    },
    needs_mark=False,
    version=_VERSION,
    other_inputs=_other_inputs,
    usual_build=_usual_build,
    find_unmet=_find_unmet,
)
