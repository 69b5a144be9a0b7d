"""The Python packages that a project's roles import, from its roles/requirements.txt.

They are installed into the cache, and come after primetime's own packages: every role gets primetime's pyinfra.
"""

from __future__ import annotations

import hashlib
import os
import re
import sys
import sysconfig
from collections.abc import Callable, Iterator
from contextlib import chdir, suppress
from pathlib import Path
from typing import TypeVar
from urllib.parse import unquote

from primetime.core import project_modules
from primetime.core.build_once import build_once
from primetime.core.paths import REPO, cache, project
from primetime.core.pip import run_pip

FILE = "roles/requirements.txt"
OWN_LOCK = REPO / "requirements" / "run.lock"
_INCLUDED = re.compile(r"(?m)^\s*(?:-[rc]|--requirement|--constraint)[\s=]*(\S+)")
_COMMENT = re.compile(r"(?:^|\s)#.*")
_BEFORE_PATH = re.compile(r"^(?:(?:-[ef]|--editable|--find-links)[\s=]*|[^/@]+@\s*)")
_AFTER_PATH = re.compile(r"(?:\[[^/]*\])?\s*(?:[;#\\].*|\s--.*)?$")  # extras, markers and options
_BUILD_OUTPUT = re.compile(r"\..*|build|dist|venv|__pycache__|.*\.egg-info")

T = TypeVar("T")


def activate() -> None:
    """Make them and the project's modules importable. Installs them at first use; PrimetimeError if pip fails."""
    # An instance on EC2 has them with primetime's own.
    if is_listed() and not project_modules.is_bundled() and (site := str(ensure() / "site")) not in sys.path:
        own = str(project())  # its files must not hide a package
        sys.path.insert(len(sys.path) - (sys.path[-1] == own), site)
    project_modules.make_importable()


def run_with(code: Callable[[], T]) -> T:
    """Run a project's declarations, and install the packages if they miss one.

    Every command reads the declarations. Those that need no package must work without pip's index.
    """
    project_modules.make_importable()
    if is_listed() and not installed().exists():
        with suppress(ModuleNotFoundError):
            return code()
    activate()
    return code()


def conflicts() -> Iterator[str]:
    """A sentence for each listed version that primetime's own one replaces."""
    from packaging.requirements import InvalidRequirement, Requirement
    from packaging.utils import canonicalize_name

    own = {canonicalize_name(name): pin for name, pin in re.findall(r"(?m)^([\w-]+)==(\S+)", OWN_LOCK.read_text())}
    for file in _lists() if is_listed() else ():
        for line in _lines(file):
            with suppress(InvalidRequirement):
                wanted = Requirement(line.partition(" --")[0].rstrip("\\ "))
                if (version := own.get(canonicalize_name(wanted.name))) and version not in wanted.specifier:
                    yield f"{file}: it lists {wanted}, but your code gets primetime's {wanted.name} {version}"


def folders() -> list[str]:
    """The entries of PYTHONPATH with which another process finds them."""
    return [str(ensure() / "site")] if is_listed() else []


def is_listed() -> bool:
    """Whether the project lists any package."""
    file = project() / FILE
    return file.is_file() and any(_lines(file))


def _lists() -> list[Path]:
    """The file of requirements, and those that it includes with -r or -c."""
    files = [(project() / FILE).resolve()]
    for including in files:
        names = _INCLUDED.findall("\n".join(_lines(including)))
        files += [
            path for name in names if (path := (including.parent / name).resolve()).is_file() and path not in files
        ]
    return files


def _text(file: Path) -> str:
    """PowerShell's `pip freeze >` writes UTF-16, which pip reads. pip also reports other encodings."""
    content = file.read_bytes()
    return content.decode("utf-16" if content.startswith((b"\xff\xfe", b"\xfe\xff")) else "utf-8-sig", "replace")


def _lines(file: Path) -> list[str]:
    return [_COMMENT.sub("", line).strip() for line in _text(file).splitlines()]


def _local_sources() -> Iterator[Path]:
    """The wheels, archives and folders on this machine that the lists name."""
    for file in _lists():
        for line in _lines(file):
            text = _AFTER_PATH.sub("", _BEFORE_PATH.sub("", os.path.expandvars(line))).strip("\"'")
            text = unquote(re.sub(r"^file:(//)?", "", text)) if text.startswith("file:") else text
            is_index = line.startswith(("-f", "--find-links"))
            if is_index or "/" in text or "." in text:  # a bare word is a package's name
                bases = (file.parent, project()) if is_index else (project(),)  # as in pip
                yield from [base / text for base in bases if os.path.exists(base / text)][:1]  # noqa: PTH110  (any length)


def _files_of(source: Path) -> Iterator[Path]:
    if not any((source / name).exists() for name in ("pyproject.toml", "setup.py")):
        archives = (path for path in sorted(source.glob("*")) if path.name.endswith((".whl", ".tar.gz", ".zip")))
        yield from [source] if source.is_file() else archives
        return
    for parent, folders, names in os.walk(source):
        folders[:] = sorted(name for name in folders if not _BUILD_OUTPUT.fullmatch(name))
        yield from filter(Path.is_file, (Path(parent, name) for name in sorted(names)))


def sources_digest() -> bytes:
    """A hash of the lists, and of the packages that they name by a path. Empty without packages."""
    if not is_listed():
        return b""
    digest = hashlib.sha256()
    for path in (*_lists(), *(file for source in _local_sources() for file in _files_of(source))):
        digest.update(path.name.encode() + b"\0" + path.read_bytes())
    return digest.digest()


def installed() -> Path:
    """The folder that `ensure` builds, whether it exists or not."""
    environment = f"{sysconfig.get_config_var('SOABI')} {OWN_LOCK.read_text()}".encode()
    return cache() / "role-packages" / hashlib.sha256(environment + sources_digest()).hexdigest()[:12]


def ensure() -> Path:
    """The folder with their wheels, their versions, and `site`, where they are unpacked for this machine."""
    file, own = project() / FILE, OWN_LOCK.read_text()

    def build(scratch: Path) -> Path:
        made = scratch / "made"
        fresh = ["--no-cache-dir"] if any(_local_sources()) else []  # pip knows a built archive only by its path
        with chdir(project()):  # the base of relative paths in the list
            run_pip(["wheel", *fresh, "--wheel-dir", str(made / "wheels")], file, scratch)  # also builds sources
        names = {name.replace("-", "_") for name in re.findall(r"(?m)^([\w-]+)==", own)}
        wheels = [path for path in sorted(made.glob("wheels/*")) if path.name.partition("-")[0].lower() not in names]
        (made / "versions.txt").write_text("".join("==".join(path.name.split("-")[:2]) + "\n" for path in wheels))
        options = ["--no-deps", "--no-index", "--find-links", str(made / "wheels"), "--target", str(made / "site")]
        run_pip(["install", *options], made / "versions.txt", scratch)
        return made

    return build_once(installed(), build)
