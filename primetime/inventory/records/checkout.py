"""Tells a checkout that has changed an applied value on purpose from one that has never had it."""

from __future__ import annotations

import base64
import json
import zlib
from collections import Counter
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from datetime import UTC, datetime
from functools import cache, cached_property, partial
from inspect import signature
from pathlib import Path
from typing import Any, TypeVar

from primetime.core.guards import confirmation
from primetime.core.parsing import yaml_text
from primetime.core.paths import REPO
from primetime.core.project_folder import git_checkout
from primetime.core.records import identity
from primetime.inventory.records.contents import ALL_BRANCHES, FILE, KEY, ON, Commits, History, digest, topology_values
from primetime.inventory.records.converge_inputs import list_inputs
from primetime.inventory.records.file_versions import AppliedChange, Fate, digest_lines
from primetime.topology import Topology

T = TypeVar("T")

RECENT_COMMITS = 100  # a new trail begins so far back, so that the work does not grow with a project's age


@dataclass(frozen=True)
class Origin:
    """An applied value, and the checkout that it came from. See FORMAT.md."""

    value: str
    commit: str
    by: str = field(default_factory=lambda: identity.operator())
    at: str = field(default_factory=lambda: f"{datetime.now(UTC):%Y-%m-%d %H:%M} UTC")
    clone: str = ""
    is_forced: bool = False
    is_edit: bool = False
    trail: list[str] = field(default_factory=list)
    lines: str = ""
    subject: str = ""
    since: str = ""
    since_s: int = 0


def pack_origins(origins: Mapping[str, Origin]) -> str:
    text = json.dumps({name: vars(origin) for name, origin in origins.items()})
    return base64.b64encode(zlib.compress(text.encode())).decode()


def unpack_origins(text: str) -> dict[str, Origin]:
    stored = json.loads(zlib.decompress(base64.b64decode(text))) if text else {}
    return {name: from_known_keys(Origin, data) for name, data in stored.items()}


def from_known_keys(cls: type[T], data: dict[str, Any]) -> T:
    """A dataclass from a stored record, to which a later version may have added keys."""
    return cls(**{key: data[key] for key in signature(cls).parameters if key in data})


class WorkTree:
    """A folder of a clone, with the topology in `file` if there is one. It is read at once, since it may change."""

    def __init__(self, folder: Path, head: str, file: Path | None = None) -> None:
        self.folder = folder
        self.head = head
        self._commits = Commits(folder, file)
        self.committed_topology = self._commits.topology_at(head)
        self.history_of = cache(partial(History, self._commits))
        self._is_contained: dict[str, bool] = {}
        self._message_lines = cache(partial(git_checkout.message_lines, folder))
        self._tips_after = cache(partial(git_checkout.tips_after, folder))
        self._last_commit_until = cache(partial(git_checkout.last_commit_until, folder))
        self._staged = git_checkout.staged_blobs(folder) if head else {}
        self.values: dict[str, str] = {}

    @classmethod
    def of_files(cls, folder: Path) -> WorkTree:
        """The tracked files of a folder that has no topology."""
        tree = WorkTree(folder, git_checkout.head(folder))
        if tree.head:
            tree._add_files(())
        return tree

    def _add_files(self, untracked: Iterable[str]) -> set[str]:
        """Returns the paths of the files that are present."""
        blobs = self._staged | git_checkout.edited_blobs(self.folder, untracked)
        present = {path: blob for path, blob in blobs.items() if blob}
        self.values.update(self._commits.name_files(present.items()))
        return set(present)

    def contains(self, commit: str) -> bool:
        if commit not in self._is_contained:
            self._is_contained[commit] = git_checkout.contains(self.folder, commit)
        return self._is_contained[commit]

    def look_up(self, origins: Iterable[Origin]) -> None:
        """Prepare `contains`, since the origins of an old project have many different commits."""
        commits = {origin.commit for origin in origins if origin.commit}
        if self.head and len(commits) > 2:
            ancestors = git_checkout.list_ancestors(self.folder, commits)
            self._is_contained |= dict.fromkeys(ancestors, True)

    @cached_property
    def _horizon(self) -> tuple[str, int]:
        return git_checkout.earlier_commit(self.folder, RECENT_COMMITS)

    @property
    def history(self) -> History:
        """The recent history."""
        return self.history_of(self.head, self._horizon[0])

    def _history_beside(self, origin: Origin, revision: str = "") -> History:
        """The history from where an origin's trail begins. A clone that lacks that commit goes by its time."""
        has_commit = not origin.since or self.contains(origin.since)
        since = origin.since if has_commit else self._last_commit_until(origin.since_s)
        return self.history_of(revision or self.head, since)

    def _applied_trail(self, name: str, origin: Origin) -> list[str]:
        """An origin's trail, for comparison. If this clone is older than its beginning, the clone's value led to it."""
        trail = self.trail_of(name, origin)
        first = self._history_beside(origin).first_values.get(name, "")
        return ["", first, *trail] if first and trail[1:2] != [first] else trail

    def has_old_submodule(self, name: str, origin: Origin) -> bool:
        """Whether a submodule's folder lacks an applied commit, as after a plain `git pull`."""
        path = name.removeprefix(FILE)
        is_submodule = name.startswith(FILE) and (self.folder / path / ".git").exists()
        is_unstaged = is_submodule and self.values.get(name) != self._staged.get(path)
        return is_unstaged and bool(origin.value) and not git_checkout.contains(self.folder / path, origin.value)

    @cached_property
    def is_shallow(self) -> bool:
        return git_checkout.is_shallow(self.folder)

    @cached_property
    def _subject(self) -> str:
        return git_checkout.subject(self.folder)

    @cached_property
    def clone(self) -> str:
        return digest([identity.operator(), str(self.folder), git_checkout.clone_id(self.folder)])

    def is_own(self, origin: Origin) -> bool:
        """Whether this clone has applied a value. 0.6.0 named clones in another way."""
        if origin.trail:
            return origin.clone == self.clone
        return bool(origin.clone) and origin.by == identity.operator() and self.contains(origin.commit)

    @cached_property
    def _amended(self) -> set[str]:
        return git_checkout.list_amended(self.folder)

    def _has_amended(self, origin: Origin) -> bool:
        return self.is_own(origin) and not self.contains(origin.commit) and origin.commit in self._amended

    def has_had(self, name: str, origin: Origin) -> bool:
        """Whether the checkout has an applied value, or has had it and moved on."""
        value = self.values.get(name, "")
        if value == origin.value or not self.head:
            return value == origin.value
        if self.has_old_submodule(name, origin):
            return False
        # `git restore` looks like listing a key again, and a runner that resets its branches like a discarded commit.
        admits_unasked = _is_revocation(name, origin.value) and not confirmation.can_ask()
        is_draft = confirmation.can_ask() or origin.is_edit or not origin.trail or self._has_amended(origin)
        may_discard = is_draft and not admits_unasked and self.is_own(origin)
        if admits_unasked and name in self.committed_topology and not self.contains(origin.commit):
            return False  # an old branch may have removed and listed the key for reasons of its own
        is_in_commit = origin.trail and not (origin.is_edit or origin.is_forced)
        if (is_in_commit or (may_discard and self.is_shallow)) and self.contains(origin.commit):
            return True
        own = self._history_beside(origin).trail(name, value)
        trail = self._applied_trail(name, origin)
        if _follows(own, trail) or Fate.MERGED in self._trace(name, origin) or self._has_squashed(name, origin):
            return True
        # Its own change was edited again, amended or thrown away, unless another branch or the stash has it.
        branches = self._history_beside(origin, ALL_BRANCHES)
        while may_discard and not self.is_shallow and not _follows(branches.trail(name), trail):
            trail = trail[:-1]
        return _follows(own, trail)

    def may_have_had(self, name: str, origin: Origin) -> bool:
        """Whether a review may have changed an applied value before its squash. Only a person can tell.

        GitHub's squash lists subjects without ids, and subjects such as "Fix" repeat. So the contents must fit too.
        """
        if not self._list_later_values(name, origin):
            return False
        fates = set(self._trace(name, origin))
        is_rewritten = Fate.REWRITTEN in fates or not name.startswith(FILE)
        return Fate.MOVED in fates or (is_rewritten and f"* {origin.subject}" in self._message_lines(origin.at))

    def has_edited(self, name: str, origin: Origin) -> bool:
        """Whether the checkout has chosen its value itself, and not merely kept one that led to the applied one."""
        value = self.values.get(name, "")
        if not self.head or self.has_old_submodule(name, origin):
            return value not in self.trail_of(name, origin)
        history = self._history_beside(origin)
        own = history.trail(name, value)
        is_unchanged = len(own) <= 2 and value == history.first_values.get(name, "")
        return not is_unchanged and own.count(value) > self._applied_trail(name, origin).count(value)

    def lacks_value_before(self, name: str, edit: Origin) -> bool:
        """Whether the checkout has never had the committed value that an uncommitted edit has replaced."""
        trail = edit.trail[:-1]
        if not trail:
            return False
        committed = replace(edit, value=trail[-1], trail=trail, is_edit=False, lines="")
        return not self.has_had(name, committed)

    def trail_of(self, name: str, origin: Origin) -> list[str]:
        """The values that led to an applied one. An origin of 0.6.0 has only its commit, which git may lack."""
        if origin.trail:
            return origin.trail
        history = self.history_of(origin.commit)
        if not _is_revocation(name, origin.value):
            return history.trail(name, origin.value)
        trail = (history if history.values else self.history_of(self.head)).trail(name, "")
        return [*trail, ON, ""] if origin.is_forced or ON not in trail else trail

    def origin(self, name: str, earlier: Origin | None) -> Origin:
        """The origin of a value after this checkout has been applied."""
        value = self.values.get(name, "")
        is_settled = earlier and earlier.value == value and earlier.trail and not earlier.is_edit
        if earlier and is_settled and self.contains(earlier.commit):
            return earlier
        is_edit = value != self._commits.values_at(self.head).get(name, "")
        if earlier and earlier.value == value:
            return earlier if is_edit else self._with_present_commit(name, earlier)
        since, since_s = self._horizon
        trail = self.history.trail(name, value)
        is_revocation = _is_revocation(name, value)
        if is_revocation and earlier and since and ON not in trail:  # it may have been removed long ago
            since, since_s = earlier.since, earlier.since_s
            trail = self._history_beside(earlier).trail(name, value)
        # A commit from before a key was added lacks it too, but says nothing about its revocation.
        is_forced = is_revocation and not (ON in trail and (not earlier or self.has_had(name, earlier)))
        if earlier and (is_forced or self.is_shallow):
            since, since_s = earlier.since, earlier.since_s
            trail = [*self.trail_of(name, earlier), value]
        elif is_forced:
            trail = ["", ON, value]
        # An untracked file may hold a password, and primetime's own files are too many.
        is_listed = name.startswith(FILE) and name.removeprefix(FILE) in self._staged
        has_lines = is_listed and (self.folder != REPO or earlier or len(trail) > 2)
        lines = " ".join(digest_lines(self._read(name, value)).elements()) if has_lines else ""
        origin = Origin(value, self.head, clone=self.clone, is_forced=is_forced, is_edit=is_edit)
        return replace(origin, trail=trail, lines=lines, subject=self._subject, since=since, since_s=since_s)

    def _with_present_commit(self, name: str, earlier: Origin) -> Origin:
        """The origin of a value that was committed or squashed since it was applied."""
        before = self.trail_of(name, earlier)
        # A commit from before a key was added must not become the origin of its revocation.
        is_revocation = _is_revocation(name, earlier.value)
        if is_revocation and self._history_beside(earlier).trail(name).count("") < before.count(""):
            return earlier
        return replace(earlier, commit=self.head, subject=self._subject, is_edit=False, trail=before)

    def _trace(self, name: str, origin: Origin) -> Iterator[Fate]:
        """The fate of a file's applied change in each version that follows the last common one."""
        if not (name.startswith(FILE) and origin.trail and origin.value):
            return
        own = self._history_beside(origin).trail(name, self.values.get(name, ""))
        common = self._applied_trail(name, origin)
        while not _follows(own, common):
            common = common[:-1]
        base = common[-1]
        if later := _list_after_last(own, base):
            applied = self._read(name, origin.value)
            change = AppliedChange(self._read(name, base), applied, Counter(origin.lines.split()))
            yield from (change.fate_in(self._read(name, blob)) for blob in later)

    def _has_squashed(self, name: str, origin: Origin) -> bool:
        """Whether the history has the squash of an applied branch, in which a review has changed the value again.

        Either the branch is still known, or the squash lists the applied commit's id, as git's own does.
        """
        later = self._list_later_values(name, origin)
        if not later:
            return False
        if f"commit {origin.commit}" in self._message_lines(origin.at):
            return True
        return any(self._commits.values_at(tip).get(name, "") in later for tip in self._tips_after(origin.commit))

    def _list_later_values(self, name: str, origin: Origin) -> set[str]:
        """The checkout's values that a review can have made of an applied one."""
        if origin.is_edit or not (origin.trail and self.head) or name.startswith(KEY):
            return set()
        history = self._history_beside(origin)
        own = history.trail(name, self.values.get(name, ""))
        return set(own).difference(origin.trail, [history.first_values.get(name, "")])

    def _read(self, name: str, blob: str) -> str:
        """A version of a file, as `git_checkout.read` returns it."""
        file = self.folder / name.removeprefix(FILE)
        if blob == self.values.get(name) and file.is_file():
            text = file.read_text(errors="replace").rstrip()
            return f"{text}\n" if text else ""
        return git_checkout.read(self.folder, blob) if blob else ""


class Checkout(WorkTree):
    """The project of a topology."""

    def __init__(self, topology: Topology) -> None:
        file = Path(topology.file).resolve()
        super().__init__(*_find_project(topology), file)
        self.is_tracked = bool(self.committed_topology)
        self.values = topology_values(yaml_text.load(topology.text)) if topology.text else {}
        self.unread: set[str] = set()  # the names of files that are there, but that no converge reads
        if self.head:
            inputs = set(map(self._tracked_as, list_inputs(topology, self.folder, self._staged)))
            present = self._add_files(sorted(inputs - self._staged.keys()))
            self.unread = {FILE + path for path in present - inputs}

    def _tracked_as(self, path: str) -> str:
        """The submodule or link through which git has a file, or else the file itself."""
        parents = () if path in self._staged else map(str, Path(path).parents)
        return next((parent for parent in parents if parent in self._staged), path)


def _find_project(topology: Topology) -> tuple[Path, str]:
    """The project's folder and commit, or those of the topology's file if that is in another repository."""
    beside_file = Path(topology.file).resolve().parent
    project = (topology.project or beside_file).resolve()
    head_of_file = git_checkout.head(beside_file)
    is_inside = Path(topology.file).parent.resolve().is_relative_to(project)
    head = git_checkout.head(project) if is_inside else ""
    return (project, head) if head and head_of_file in ("", head) else (beside_file, head_of_file)


def _follows(own: Sequence[str], applied: Sequence[str]) -> bool:
    """Whether a trail has reached the end of the applied one.

    A value can return, as after a revert. Having had it only earlier is not enough to go on to one that it replaced.
    """
    value = applied[-1]
    if value not in own:
        return False
    since = _list_after_last(own, value)
    return own.count(value) >= applied.count(value) or set(since).isdisjoint(applied[applied.index(value) :])


def _list_after_last(trail: Sequence[str], value: str) -> Sequence[str]:
    return trail[len(trail) - trail[::-1].index(value) :]


def _is_revocation(name: str, value: str) -> bool:
    return name.startswith(KEY) and not value
