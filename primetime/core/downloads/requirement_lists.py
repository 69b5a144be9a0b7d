"""Finds the files that a list of requirements leads pip to read, so that a cache's key can cover them all."""

from __future__ import annotations

import hashlib
import os
import re
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path
from urllib.parse import unquote

from primetime.core.parsing.text_files import decoded

_INCLUDED = re.compile(r"(?m)^\s*(?:-[rc]|--requirement|--constraint)[\s=]*(\"[^\"]+|'[^']+|\S+)")
_COMMENT = re.compile(r"(?:^|\s)#.*")
_BEFORE_PATH = re.compile(r"^(?:(?:-[efi]|--editable|--find-links|--(?:extra-)?index-url)[\s=]*|[^/@]+@\s*)")
_AFTER_PATH = re.compile(r"(?:\[[^/]*\])?\s*(?:[;#\\].*|\s--.*)?$")  # extras, markers and options
_BUILD_OUTPUT = re.compile(r"\..*|build|dist|venv|__pycache__|.*\.egg-info")
_ARCHIVES = (".whl", ".tar.gz", ".zip")


@dataclass(frozen=True)
class RequirementList:
    """A requirements file. `base` is the folder in which pip runs, where relative paths start."""

    file: Path
    base: Path

    def files(self) -> list[Path]:
        """This file, and those that it includes with -r or -c."""
        files = [self.file.resolve()]
        for including in files:
            for name in _INCLUDED.findall("\n".join(read_lines(including))):
                path = (including.parent / _as_path(os.path.expandvars(name))).resolve()
                if path.is_file() and path not in files:
                    files.append(path)
        return files

    def local_sources(self) -> Iterator[Path]:
        """The wheels, archives and folders on this machine that the lists name."""
        for file in self.files():
            for line in read_lines(file):
                text = _as_path(_AFTER_PATH.sub("", _BEFORE_PATH.sub("", os.path.expandvars(line))))
                is_index = line.startswith(("-f", "--find-links"))
                is_editable = line.startswith(("-e", "--editable"))
                if is_index or is_editable or "/" in text or "." in text:  # a bare word is a package's name
                    bases = (file.parent, self.base) if is_index else (self.base,)  # as in pip
                    yield from [base / text for base in bases if os.path.exists(base / text)][:1]  # noqa: PTH110  (any length)

    def inputs(self) -> list[Path]:
        """The lists, and the files of the packages that they name by a path."""
        return [*self.files(), *(file for source in self.local_sources() for file in files_of(source))]

    def digest(self) -> bytes:
        """A hash of the lists, of the packages that they name by a path, and of versions in variables."""
        digest = hashlib.sha256()
        for path in self.inputs():
            digest.update(path.name.encode() + b"\0" + path.read_bytes())
        for line in (line for file in self.files() for line in read_lines(file)):
            if "${" in line and "/" not in (expanded := os.path.expandvars(line)):  # an address may have a password
                digest.update(expanded.encode())
        return digest.digest()


def read_lines(file: Path) -> list[str]:
    """The lines of a list, without comments."""
    text = decoded(file.read_bytes(), str(file), errors="replace")
    return [_COMMENT.sub("", line).strip() for line in text.splitlines()]


def _as_path(text: str) -> str:
    text = text.strip("\"'")
    return unquote(re.sub(r"^file:(//)?", "", text)) if text.startswith("file:") else text


def is_project(source: Path) -> bool:
    """Whether a local source is a folder from which a package is built."""
    return any((source / name).exists() for name in ("pyproject.toml", "setup.py"))


def files_of(source: Path) -> Iterator[Path]:
    """The files of a local source: an archive, a folder of archives, or a project."""
    if not is_project(source):
        paths = sorted([*source.glob("*"), *source.glob("*/*")])  # an index has a folder for each package
        archives = (path for path in paths if path.name.endswith(_ARCHIVES) and path.is_file())
        yield from [source] if source.is_file() else archives
        return
    for parent, folders, names in os.walk(source):
        folders[:] = sorted(name for name in folders if not _BUILD_OUTPUT.fullmatch(name))
        yield from filter(Path.is_file, (Path(parent, name) for name in sorted(names)))
