"""The contents of a project as named values, in its working tree and in git. FORMAT.md has the names."""

from __future__ import annotations

import hashlib
import re
from collections.abc import Iterable, Sequence
from functools import cache, cached_property, partial
from itertools import chain, groupby, product
from pathlib import Path
from typing import Any

import yaml

from primetime.core.project_folder import git_checkout
from primetime.drivers.ssh.revoked_keys import fingerprint, keys_in
from primetime.topology import backups
from primetime.topology.guarded_keys import GUARDED
from primetime.topology.parsing import inheritance
from primetime.topology.shows import declared_shows

KEY, SHOW, FILE = "key ", "show ", "file "  # followed by a fingerprint, a show's name or a path
PART = ": "  # as in "show quiz: start"
WHOLE_FILE = "topology"
ON = "on"  # the value of a switch that is on, and of a listed key. All that is absent has the empty value
ALL_BRANCHES = "--all"
_TOPOLOGY = re.compile(r"inventories/[^/]*\.ya?ml$")


class Commits:
    """The values that a folder's files, and the topology in `file` if there is one, have in each commit."""

    def __init__(self, folder: Path, file: Path | None) -> None:
        self.folder = folder
        self._file = file
        self._sources: set[str] = set()  # the topology's file, and those that it extends
        self._texts: dict[str, str] = {}  # by COMMIT:./NAME
        self.topology_at = cache(self._read_topology)
        self.values_at = cache(self._read_values)

    def name_files(self, blobs: Iterable[tuple[str, str]]) -> list[tuple[str, str]]:
        """(name, value) for each (path, blob) that is no topology."""
        return [(FILE + path, blob) for path, blob in blobs if not (_TOPOLOGY.match(path) or path in self._sources)]

    def list_topology_commits(self, revisions: Sequence[str]) -> list[list[str]]:
        """The commits that change the topology, each followed by its parents, oldest first."""
        if not self._file:
            return []
        self.topology_at("HEAD")  # finds the sources, also if the revision is --all
        lines = git_checkout.commits_with_parents(self._file.parent, revisions, self._sources)
        objects = {f"{commit}:./{name}" for commit, name in product(chain(*lines), self._sources)}
        if unread := sorted(objects - self._texts.keys()):
            self._texts |= git_checkout.read_many(self._file.parent, unread)
        return lines

    def _read_values(self, commit: str) -> dict[str, str]:
        if not commit:
            return {}
        return self.topology_at(commit) | dict(self.name_files(git_checkout.blobs(self.folder, commit)))

    def _read_topology(self, commit: str) -> dict[str, str]:
        """Empty if the commit lacks the file, or has a broken one."""
        if not (commit and self._file):
            return {}
        try:
            read = partial(self._read, self._file.parent, commit)
            return topology_values(inheritance.read_data(self._file.name, read))
        except (yaml.YAMLError, ValueError, TypeError, KeyError, AttributeError):
            return {}

    def _read(self, folder: Path, commit: str, name: str) -> str:
        self._sources.add(name)
        wanted = f"{commit}:./{name}"
        return self._texts[wanted] if wanted in self._texts else git_checkout.read(folder, wanted)


class History:
    """The values from the commit `since` up to a revision. Without `since`, it begins with the first commit."""

    def __init__(self, commits: Commits, revision: str, since: str = "") -> None:
        self._commits = commits
        self._since = since
        self._last = "" if revision == ALL_BRANCHES else revision
        self._revisions = [revision, f"^{since}"] if since else [revision]

    @property
    def values(self) -> dict[str, str]:
        return self._commits.values_at(self._last)

    @property
    def first_values(self) -> dict[str, str]:
        return self._commits.values_at(self._since)

    def trail(self, name: str, *later: str) -> list[str]:
        """The successive values of a name, oldest first."""
        changes = self.file_changes if name.startswith(FILE) else self.topology_changes
        last = [self.values.get(name, "")] if self.values else []  # a merge may have chosen an earlier one
        return [value for value, _ in groupby(["", *changes.get(name, ()), *last, *later])]

    @cached_property
    def file_changes(self) -> dict[str, list[str]]:
        changes = {name: [blob] for name, blob in self.first_values.items() if name.startswith(FILE)}
        for name, blob in self._commits.name_files(git_checkout.changed_blobs(self._commits.folder, self._revisions)):
            changes.setdefault(name, []).append(blob)
        return changes

    @cached_property
    def topology_changes(self) -> dict[str, list[str]]:
        changes = {name: [value] for name, value in self._commits.topology_at(self._since).items()}
        for commits in self._commits.list_topology_commits(self._revisions):
            values, *parents = map(self._commits.topology_at, commits)
            for name in {*values, *changes} if values else ():
                if all(not parent or parent.get(name) != values.get(name) for parent in parents):
                    changes.setdefault(name, []).append(values.get(name, ""))
        return changes


def topology_values(data: dict[str, Any]) -> dict[str, str]:
    """Name → value for the data of a topology file. Comments and layout do not count."""
    declared = data.get("shows", [])
    parts = {SHOW + name: show for name, show in zip(declared_shows.names(declared), declared, strict=True)}
    whole: dict[str, object] = {WHOLE_FILE: data, **{name: [show] for name, show in parts.items()}}
    whole |= {key: data.get(key) for key, field in GUARDED.items() if field}
    whole["protect_shows"] = data.get("protect_shows", bool(data))  # on by default, if there is a file
    backup = {name: value for name, value in (data.get("settings") or {}).items() if name.startswith("backup_")}
    whole |= {"operators": bool(data.get("operators")), "backup": backup | backups.declared_in(data)}
    for keys in data.get("operators", {}).values():
        whole |= {KEY + fingerprint(key): True for key in keys_in("\n".join(keys) if isinstance(keys, list) else keys)}
    with_value = {name: value for name, value in whole.items() if value}
    values = {name: ON if value is True else digest(value) for name, value in with_value.items()}
    parts |= {key: value for key, value in data.items() if key not in (*whole, "shows")}
    while parts:
        name, value = parts.popitem()
        if isinstance(value, dict):
            parts |= {f"{name}{PART}{key}": each for key, each in value.items()}
        else:
            values.setdefault(name, digest(value))
    return values


def key_of(name: str) -> str:
    """The key of the topology that has a value."""
    return "operators" if name.startswith(KEY) else "shows" if name.startswith(SHOW) else name.partition(PART)[0]


def digest(value: object) -> str:
    return hashlib.sha256(repr(value).encode()).hexdigest()[:12]
