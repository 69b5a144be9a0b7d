"""Deletes what roles have put on a host, and keeps everything else. `converge` and `down` both use it.

Its text is sent to the host, so it imports only the standard library of Python 3.10.
"""

from __future__ import annotations

import errno
import os
import re
import subprocess
from collections.abc import Collection, Iterable, Iterator, Mapping
from contextlib import suppress
from pathlib import Path
from typing import TypedDict

OUR_FOLDERS = ("/etc/primetime", "/opt/primetime")
# The kinds of paths that belong to a role.
FILE = "file"  # a file or link that it wrote
LINK = "link to "  # followed by the target: a link that it made, unless another has put something else there
FOLDER = "folder"  # a folder that it created, which goes only when it is empty
TREE = "tree"  # its data or program, which goes with everything in it
CONTENT = "content"  # its data in a folder of the server's owner
# The kinds of paths that stay.
FOREIGN = "foreign"  # the role has only used it
SPARED = "spared"  # data that waits for a purge, or that another role needs. It is not reported

IS_MOUNT, IS_FOREIGN = "it is a mount", "no role is known to have created it"
DATA_PLACES = ("/var/", "/srv/")  # a folder that a role creates here is its data
# Files that built-in roles write outside of a converge.
LATER_FILES = {
    "app_web": ("/etc/primetime/app/certificate.pem",),
    "backup": ("/etc/primetime/backup/history",),
    "base": tuple(f"/etc/primetime/base/exporter/{name}.prom" for name in ("backup", "maintenance", "updates")),
    "collector": ("/etc/primetime/collector-tls/certificate.pem",),
}
# Folders that built-in roles create empty. A record of version 0.7.0 or older does not tell them from copied ones.
_PLAIN_FOLDER = re.compile(
    r"/etc/primetime/(ages|backup|certificate|jenkins-proxy|nagios-web|ready|renewer|warehouse/server)"
)
_SYSTEM_PARTITION = re.compile(r"/(etc|home|opt|srv|tmp|usr(/local)?|var(/(cache|lib|log|spool|tmp))?)")
_NETWORK_TYPE = re.compile(r"nfs4?|cifs|smb3|fuse\..*|ceph|lustre|gpfs|gfs2|ocfs2|afs|9p|virtiofs|vboxsf|autofs")
_OUR_VOLUMES = ("primetime-data", "primetime-spool")  # labels of file systems


class Outcome(TypedDict):
    """The deleted paths, with a tree as one path, and the reason for each path that stays."""

    deleted: list[str]
    kept: dict[str, str]


def delete(paths: Mapping[str, str], dry: bool = False) -> Outcome:
    """Delete each path as its kind allows. A link in the place of a folder and another's mount are never entered."""
    deletion = _Deletion(paths, dry)
    for path in sorted(map(Path, paths)):
        deletion.start_at(path)
    return {"deleted": sorted(deletion.deleted), "kept": dict(sorted(deletion.kept.items()))}


def written_paths(
    paths: Iterable[str], contents: Mapping[str, list[str]], folders: Collection[str], is_built_in: bool
) -> dict[str, str]:
    """The kinds of a role's configuration and programs, by its entries in the record of roles."""
    kinds = {}
    for path in paths:
        is_whole = is_built_in and _is_in_our_folders(Path(path))  # unpacked, or mirrored by files.sync
        is_folder = path in folders or path in contents or (is_built_in and _PLAIN_FOLDER.fullmatch(path))
        kinds[path] = FOLDER if is_folder else TREE if is_whole else FILE
        kinds |= {str(Path(path, name)): FOLDER if name.endswith("/") else FILE for name in contents.get(path, ())}
    return kinds


def link_kinds(links: Mapping[str, str]) -> dict[str, str]:
    """The kinds of the `links` in the record of roles."""
    return {path: LINK + target for path, target in links.items()}


def our_parents(paths: Iterable[str]) -> set[str]:
    """The folders above these paths that are in /etc/primetime or /opt/primetime."""
    parents = {parent for path in paths for parent in Path(path).parents}
    return {str(parent) for parent in parents if _is_in_our_folders(parent)}


def outermost(paths: Iterable[str]) -> list[str]:
    """Those of the paths that are not in another of them."""
    given = set(map(Path, paths))
    return sorted(str(path) for path in given if given.isdisjoint(path.parents))


def mount_points() -> dict[Path, bool]:
    """Mount point → whether others can reach its files too. Only the kernel's table shows a bind mount."""
    mounts = {}
    for line in os.fsdecode(Path("/proc/self/mountinfo").read_bytes()).split("\n")[:-1]:
        (root, point), kind = line.split(" ")[3:5], line.partition(" - ")[2].split(" ")[0]
        point = re.sub(r"\\([0-7]{3})", lambda escape: chr(int(escape[1], 8)), point)
        is_network = bool(_NETWORK_TYPE.fullmatch(kind))
        if point != "/" and (is_network or not _SYSTEM_PARTITION.fullmatch(point)):
            mounts[Path(point)] = is_network or (root != "/" and kind != "btrfs")
    return mounts


def _is_in_our_folders(path: Path) -> bool:
    return any(map(path.is_relative_to, OUR_FOLDERS))


def _is_our_volume(point: Path) -> bool:
    command = ["findmnt", "--noheadings", "--output", "LABEL", "--mountpoint", str(point)]
    labels = subprocess.run(command, stdin=subprocess.DEVNULL, capture_output=True, text=True).stdout.splitlines()
    return bool(labels) and labels[-1].strip() in _OUR_VOLUMES


class _Deletion:
    def __init__(self, paths: Mapping[str, str], dry: bool) -> None:
        self.deleted: list[str] = []
        self.kept: dict[str, str] = {}
        self._kinds = {Path(path): kind for path, kind in paths.items()}
        self._dry = dry
        to_delete = [path for path, kind in self._kinds.items() if kind != SPARED]
        self._parents = {parent for path in to_delete for parent in path.parents}
        self._spared_parents = {parent for path in self._kinds for parent in path.parents} - self._parents
        self._mounts = mount_points()
        self._visited: set[Path] = set()
        self._closed: set[Path] = set()  # mounts and links that were not entered

    def start_at(self, path: Path) -> None:
        if path in self._visited or not self._closed.isdisjoint(path.parents):
            return
        if self._kinds[path] == SPARED and path not in self._parents:
            return
        real = Path(os.path.realpath(path.parent), path.name)
        mount = next((parent for parent in real.parents if parent in self._mounts), None)
        if mount and self._mounts[mount] and not _is_our_volume(mount):
            self._close(mount, IS_MOUNT)
        elif real in self._mounts or os.path.lexists(path):  # a lost share does not answer
            self._visit(path, real, in_tree=False)

    def _visit(self, path: Path, real: Path, in_tree: bool) -> bool:
        """Returns whether the path is gone. `real` is the same path without links in its parents."""
        kind = self._kind_of(path, in_tree)
        if path in self._kinds:
            self._visited.add(path)
        if kind == SPARED and (real not in self._mounts or path not in self._parents or _is_our_volume(real)):
            return False
        if real in self._mounts:
            if self._kinds.get(path) not in (TREE, CONTENT) or not _is_our_volume(real):
                return self._close(path, IS_MOUNT)
            kind = CONTENT
        if kind.startswith(LINK):
            if not (path.is_symlink() and path.readlink() == Path(kind.removeprefix(LINK))):
                return self._close(path, IS_FOREIGN)
            kind = FILE
        if kind == FOREIGN and not path.is_symlink():  # the role's own files in it have their own turn
            self.kept[str(path)] = IS_FOREIGN
            return False
        if not path.is_symlink() and path.is_dir():
            return self._visit_folder(path, real, kind)
        if kind == FILE or (kind == TREE and (in_tree or not path.is_dir())):
            if not self._dry:
                path.unlink(missing_ok=True)
            self.deleted.append(str(path))
            return True
        return self._close(path, IS_FOREIGN)

    def _kind_of(self, path: Path, in_tree: bool) -> str:
        kind = self._kinds.get(path)
        if kind in (TREE, CONTENT) and _SYSTEM_PARTITION.fullmatch(str(path)):
            return FOREIGN  # even as a role's declared data, because a mount there is not listed
        if in_tree:
            return kind if kind in (FOREIGN, SPARED, CONTENT) else TREE
        if not kind and path.parent.name == "__pycache__":
            source = path.parent.with_name(f"{path.name.partition('.')[0]}.py")
            return FILE if source in self._kinds else FOREIGN
        is_implied = path in self._parents or path in self._spared_parents or path.name == "__pycache__"
        return kind or (FOLDER if is_implied else FOREIGN)

    def _visit_folder(self, path: Path, real: Path, kind: str) -> bool:
        first, in_tree = len(self.deleted), kind in (TREE, CONTENT)
        are_gone = [self._visit(path / name, real / name, in_tree) for name in _names(path, kind)]
        if not all(are_gone):
            return False
        if kind == CONTENT:
            self.deleted[first:] = [f"{path}/*"] if are_gone else []
            return False
        try:
            if not self._dry:
                path.rmdir()
        except OSError as error:
            if error.errno != errno.ENOTEMPTY:
                raise
            return self._close(path, "a program still writes there")
        if in_tree:
            del self.deleted[first:]
        self.deleted.append(str(path))
        return True

    def _close(self, path: Path, reason: str) -> bool:
        self._closed.add(path)
        self.kept[str(path)] = reason
        return False


def _names(folder: Path, kind: str) -> Iterator[str]:
    with suppress(FileNotFoundError):
        yield from [entry.name for entry in folder.iterdir() if kind != CONTENT or entry.name != "lost+found"]
