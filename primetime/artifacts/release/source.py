"""The files of an application's folder that belong in its release."""

from __future__ import annotations

import hashlib
import os
import re
import shlex
import shutil
import stat
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from pathlib import Path

from primetime.artifacts.release import ignored
from primetime.core import notices
from primetime.core.errors import Problem, UsageError
from primetime.core.project_folder import git_checkout

_APP_HOME = "/var/lib/app"
_MAX_MB = 2048
_LFS_POINTER = re.compile(rb"version https://git-lfs\.github\.com/spec/v1\r?\n(.*\n)*oid sha256:")
_MAX_POINTER_BYTES = 1024
_UPDATE_SUBMODULES = "run git submodule update --init --recursive"
_OWN_DATABASES = ("db.sqlite3", "development.sqlite3", "dev.db")  # as Django, Rails and Prisma name them


def check(folder: Path) -> None:
    """Raise UsageError if the folder does not exist."""
    if not folder.is_dir():
        raise UsageError(f"{folder} does not exist", hint="write the path of the app's folder as source under app")


def refuse_moved_submodules(folder: Path) -> None:
    """Raise UsageError if a submodule of the release is not at its recorded commit, as after a plain `git pull`."""
    for moved in git_checkout.list_moved_submodules(folder):
        names = (name for name, _ in _walk(folder, "", ignored.Rules(folder, ()).is_left_out))
        if any(name.startswith(f"{moved}/") for name in names):
            path = folder / moved
            record = shlex.join(["git", "-C", str(path.parent), "add", path.name])
            hint = f"{_UPDATE_SUBMODULES}. If you have moved it on purpose, run {record}"
            raise UsageError(f"the submodule {path} is not at the commit that its repository records", hint=hint)


def files(folder: Path, prebuilt: Sequence[str] = ()) -> dict[str, Path]:
    """Return {name: file} of the application, with a notice of what is left out.

    `prebuilt` are patterns of files that stay in, although git ignores them.
    UsageError for a link out of the folder, and for a submodule or a file of Git LFS that was not fetched.
    """
    refuse_moved_submodules(folder)
    rules = ignored.Rules(folder, prebuilt)
    by_name = dict(_walk(folder, "", rules.is_left_out))
    for path in by_name.values():
        _refuse_unfetched(path, rules.is_in_repository)
    if rules.is_in_repository:  # another checkout would not have the empty folders
        by_name = {name: path for name, path in by_name.items() if not _is_folder(path)}
    for path in filter(Path.is_symlink, by_name.values()):
        _refuse_outward_link(path, folder)
    if notice := rules.describe():
        notices.send(notice)
    total = sum(path.lstat().st_size for path in by_name.values())
    if total > _MAX_MB << 20:
        raise UsageError(
            f"{folder} has {total >> 20} MB, but a release may have at most {_MAX_MB}",
            hint=f"list files that the app does not need in {ignored.FILE}",
        )
    return by_name


def find_databases(names: Iterable[str]) -> Iterator[Problem]:
    """Yield a warning for each database of a developer among a release's files."""
    for name in names:
        if Path(name).name in _OWN_DATABASES:
            hint = f"list it in {ignored.FILE}, and use a database server or a file in $HOME"
            yield Problem(f"{name} is part of the release, where the app cannot write to it", hint)


def everything(folder: Path) -> dict[str, Path]:
    """Return {name: file} of all files and empty folders in a folder, except Python's bytecode."""
    entries = _walk(folder, "", lambda *_: False)
    return {name: path for name, path in entries if not name.endswith(".pyc")}


def _walk(folder: Path, prefix: str, is_left_out: Callable[[str, bool], bool]) -> Iterator[tuple[str, Path]]:
    entries = sorted(os.scandir(folder), key=lambda each: each.name)
    if prefix and not entries:
        yield prefix.removesuffix("/"), folder
    for entry in entries:
        name = prefix + entry.name
        is_folder = entry.is_dir(follow_symlinks=False)
        if is_left_out(name, is_folder):
            continue
        if is_folder:
            yield from _walk(Path(entry.path), f"{name}/", is_left_out)
        elif entry.is_symlink() or entry.is_file():
            yield name, Path(entry.path)


def _refuse_unfetched(path: Path, is_in_repository: bool) -> None:
    """git leaves an empty folder in the place of a submodule, and a short text in that of a large file."""
    about = path.lstat()
    if stat.S_ISDIR(about.st_mode) and is_in_repository and git_checkout.is_submodule(path):
        raise UsageError(f"the submodule {path} is not checked out", hint=_UPDATE_SUBMODULES)
    if stat.S_ISREG(about.st_mode) and about.st_size < _MAX_POINTER_BYTES and _LFS_POINTER.match(path.read_bytes()):
        hint = "install git-lfs, and run git lfs install && git lfs pull"
        raise UsageError(f"{path} is only a pointer to a file of Git LFS", hint=hint)


def _refuse_outward_link(link: Path, top: Path) -> None:
    target = link.readlink()
    if target.is_absolute() and target.is_relative_to(_APP_HOME):
        return  # the usual way to keep uploads between releases
    if target.is_absolute() or not (link.parent / target).resolve().is_relative_to(top.resolve()):
        hint = f"replace it with a copy. For files that the app writes, link to a folder in its $HOME, {_APP_HOME}"
        raise UsageError(f"{link} is a link to {target}, which is not part of the release", hint=hint)


def copy(by_name: Mapping[str, Path], to: Path) -> None:
    """Copy files into an empty folder, in which the app is then built."""
    for name, path in by_name.items():
        (to / name).parent.mkdir(parents=True, exist_ok=True)
        if _is_folder(path):
            (to / name).mkdir()
        else:
            shutil.copy(path, to / name, follow_symlinks=False)


def mode(path: Path) -> int:
    """Return a file's mode in a release: executable or not."""
    return 0o755 if path.lstat().st_mode & 0o100 else 0o644


def digest(path: Path) -> bytes:
    """Return a hash of all that a release has of a file, a link or an empty folder."""
    if path.is_symlink():
        return hashlib.sha256(b"link " + os.fsencode(path.readlink())).digest()
    if path.is_dir():
        return hashlib.sha256(b"folder").digest()
    return hashlib.sha256(f"{mode(path)} ".encode() + path.read_bytes()).digest()


def _is_folder(path: Path) -> bool:
    return path.is_dir() and not path.is_symlink()
