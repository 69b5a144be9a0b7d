"""Decides whether a version of a file has an applied change, which a squash or a rebase has mixed with others.

Git merges the versions if the clone has the applied one. Otherwise, and where git sees a conflict, the recorded digests
of its lines decide. `git merge-tree` would not do: it merges from the last common commit, and so misses that a branch
has taken back a change that was cherry-picked before.
"""

from __future__ import annotations

from collections import Counter
from dataclasses import dataclass
from difflib import SequenceMatcher
from enum import Enum, auto
from functools import cached_property

from primetime.core.project_folder import git_checkout
from primetime.inventory.records.contents import digest

_MAX_RECORDED_BYTES = 50_000  # the lines of a larger file are not recorded


class Fate(Enum):
    """The fate of an applied change in a version of its file."""

    MERGED = auto()
    MOVED = auto()  # its lines are there, but in another place
    REWRITTEN = auto()  # the version has other changes in all the same places
    MISSING = auto()


@dataclass(frozen=True)
class AppliedChange:
    """`base` is the last version that both sides have had. `text` is empty if the clone lacks the applied version."""

    base: str
    text: str
    lines: Counter[str]

    @cached_property
    def _base_lines(self) -> Counter[str]:
        return digest_lines(self.base)

    def fate_in(self, version: str) -> Fate:
        if not version:
            return Fate.MISSING
        can_merge = self.text not in ("", self.base)
        merged = git_checkout.merge_texts(version, self.base, self.text) if can_merge else None
        if merged == version:
            return Fate.MERGED
        lines = digest_lines(version)
        if not (lines and self.lines) or self.lines == self._base_lines:
            return Fate.MISSING
        if self._is_among(lines):
            return Fate.MERGED if merged is None else Fate.MOVED
        return Fate.REWRITTEN if merged is None and self._is_rewritten_in(lines) else Fate.MISSING

    def _is_among(self, lines: Counter[str]) -> bool:
        """Whether a version has all lines that the change has added, and none that it has removed."""
        base = self._base_lines
        return self.lines - base <= lines - base and base - self.lines <= base - lines

    def _is_rewritten_in(self, lines: Counter[str]) -> bool:
        others = self._list_changed_ranges(lines)
        own = self._list_changed_ranges(self.lines)
        return all(any(_touches(other, changed) for other in others) for changed in own)

    def _list_changed_ranges(self, lines: Counter[str]) -> list[range]:
        """The lines of the base that a version replaces. An insertion has an empty range."""
        matcher = SequenceMatcher(None, list(self._base_lines.elements()), list(lines.elements()), autojunk=False)
        return [range(start, stop) for tag, start, stop, _, _ in matcher.get_opcodes() if tag != "equal"]


def _touches(other: range, changed: range) -> bool:
    if not changed:
        return other.start <= changed.start <= other.stop
    return not set(other).isdisjoint(changed)


def digest_lines(text: str) -> Counter[str]:
    """A digest of each line with its surroundings, since an equal line in another section or block is another one."""
    lines = Counter[str]()
    if len(text) >= _MAX_RECORDED_BYTES:
        return lines
    section = block = ""
    for line in filter(None, map(str.rstrip, text.splitlines())):
        if line[0] == "[":
            section = line
        if not line[0].isspace():
            block = line
        lines[digest((section, block, line))[:6]] += 1
    return lines
