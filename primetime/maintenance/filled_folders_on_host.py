"""Searches a host for files that are not known to be replaceable.

Its text is sent to the host, so it imports only the standard library of Python 3.10.
"""

from __future__ import annotations

import os
from collections.abc import Mapping, Sequence
from fnmatch import fnmatchcase
from functools import cache
from pathlib import Path

from primetime.converge.put_back import kept_files
from primetime.converge.removal import items_on_host

ROOT = Path("/")
OTHERS = "packages"  # in the place of a role, for the folders that none declares
_DERIVED_NAMES = ("__pycache__", ".cache", ".npm", "node_modules")
_SIGNS_OF_DERIVED_FOLDERS = ("CACHEDIR.TAG", "pyvenv.cfg")
# Everything in these counts, and in each folder at the top that Debian does not have, such as /data.
_OF_PEOPLE = ("var/www/*", "var/backups/*", "srv/*", "opt/*", "home/*", "root/*", "mnt/*", "media/*")
_OF_DEBIAN = (
    *("bin", "boot", "dev", "etc", "home", "lib*", "lost+found", "media", "mnt", "opt", "proc", "root", "run"),
    *("sbin", "snap", "srv", "sys", "tmp", "usr", "var"),
)
# A service keeps its data in /var/lib under its own account, unless systemd or Docker makes the folder for it.
_OF_SERVICES = ("var/lib/private/*", "var/lib/docker/volumes/*/_data")
# These count only in a folder that a role declares.
_OF_THE_SYSTEM = (
    *("run", "var/cache", "var/log", "home/*/.*", "srv/primetime-disk"),
    *("root/.*", "root/primetime*", "opt/primetime", "var/www/html/index.*.html"),
    *("var/backups/alternatives.*", "var/backups/apt.*", "var/backups/dpkg.*"),
    *("var/lib/primetime*", "var/lib/private/systemd"),
    *(f"var/lib/{name}" for name in ("chrony", "fwupd", "landscape", "polkit-1", "postfix", "prometheus", "snmp")),
)


def find(
    folders: Mapping[str, Sequence[str]],
    skipped: Sequence[str],
    unpacked: Mapping[str, str],
    disk: str,
    has_others: bool,
) -> dict[str, list[str]]:
    """For each role, those of its folders that have such a file, and its own files elsewhere that others have changed.

    `skipped` has patterns of files and folders. With `disk`, only the disk of that path counts. With `has_others`, the
    folders that no role declares are searched too.
    """
    written = items_on_host.list_written_files()
    digests = {**unpacked, **{path: digest for path, (_, digest) in written.items()}}
    search = _Search(digests, skipped, disk)
    found = {group: list(filter(search.has_data, paths)) for group, paths in folders.items()}

    declared = [path for paths in folders.values() for path in paths]
    of_system = [str(ROOT / pattern) for pattern in _OF_THE_SYSTEM]
    search = _Search(digests, [*skipped, *declared, *of_system], disk)
    for path, (group, _) in written.items():
        if search.has_data(path):
            found.setdefault(group or OTHERS, []).append(path)
    if has_others:
        found.setdefault(OTHERS, []).extend(filter(search.has_data, _list_other_folders()))
    return {group: paths for group, paths in found.items() if paths}


def _list_other_folders() -> list[str]:
    """A checkout of git is a program."""
    found = [path for pattern in (*_OF_PEOPLE, *_OF_SERVICES) for path in ROOT.glob(pattern)]
    found += [path for path in ROOT.glob("var/lib/*") if path.lstat().st_uid != ROOT.stat().st_uid]
    found += filter(_is_added_at_top, ROOT.iterdir())
    return sorted(str(path) for path in found if not path.is_symlink() and not (path / ".git").exists())


def _is_added_at_top(path: Path) -> bool:
    return path.is_dir() and not any(fnmatchcase(path.name, name) for name in _OF_DEBIAN)


@cache
def _list_files_of_packages() -> set[str]:
    """Only those below /opt, /srv and /var/www, which few packages have."""
    lists = ROOT.glob("var/lib/dpkg/info/*.list")
    lines = (line for file in lists for line in file.read_text(errors="replace").splitlines())
    return {str(ROOT / line[1:]) for line in lines if line.startswith(("/opt/", "/srv/", "/var/www/"))}


class _Search:
    def __init__(self, digests: Mapping[str, str], skipped: Sequence[str], disk: str) -> None:
        self._digests = {os.path.realpath(path): digest for path, digest in digests.items()}
        self._skipped = [pattern.rstrip("/") for pattern in skipped]
        self._device = Path(disk).stat().st_dev if disk else None

    def has_data(self, place: str) -> bool:
        """Whether a file or folder is or has a file that counts. It ends at the first one."""
        path = Path(place)
        if not path.exists() or any(map(self._is_skipped, path.parents)):
            return False
        waiting = [path]
        while waiting:
            path = waiting.pop()
            try:
                if self._is_skipped(path) or self._device not in (None, path.stat().st_dev):
                    continue
                if path.is_file() and not self._is_as_written(path):
                    return True
                if path.is_dir():
                    waiting += _list_entries(path)
            except FileNotFoundError:  # its service is still running
                continue
        return False

    def _is_skipped(self, path: Path) -> bool:
        return any(fnmatchcase(str(path), pattern) for pattern in self._skipped)

    def _is_as_written(self, path: Path) -> bool:
        digest = self._digests.get(os.path.realpath(path))
        if not digest:
            return str(path) in _list_files_of_packages()
        return kept_files.fingerprint(str(path)).partition(" ")[0] == digest


def _list_entries(folder: Path) -> list[Path]:
    """Without links and caches."""
    if any((folder / sign).exists() for sign in _SIGNS_OF_DERIVED_FOLDERS):
        return []
    with os.scandir(folder) as entries:
        return [Path(entry) for entry in entries if entry.name not in _DERIVED_NAMES and not entry.is_symlink()]
