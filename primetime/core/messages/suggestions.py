"""Suggests the name that a misspelt word probably means."""

from __future__ import annotations

import difflib
import re
from collections.abc import Iterable
from typing import NamedTuple

_UNITS = (
    ("bytes", "kb", "kib", "mb", "mib", "gb", "gib", "tb"),
    ("ms", "s", "sec", "secs", "seconds", "min", "minutes", "h", "hours", "days", "weeks"),
)
_FILLERS = ("url", "http", "list", "enable", "enabled", "num", "number")  # words that do not change a key's meaning
_MOST_GUESSES = 3


def suggestion(word: str, names: Iterable[str], min_similarity: float = 0.6) -> str:
    """`did you mean NAME?` for the most similar name; empty if none is similar."""
    matches = difflib.get_close_matches(word, list(names), n=1, cutoff=min_similarity)
    return f"did you mean {matches[0]}?" if matches else ""


def key_suggestion(word: str, keys: Iterable[str], prefix: str = "") -> str:
    """`did you mean KEY?` for the keys that a word means; empty if the caller must list them. They get a `prefix`."""
    meant = meant_keys(word, keys)
    if not meant:
        return ""
    named = " or ".join(f"{prefix}{key}" for key in meant)
    unit = _Key.of(word).unit
    has_other_unit = unit and _Key.of(meant[0]).unit not in (unit, "")
    return f"did you mean {named}?" + (f" Then convert the value from {unit}" if has_other_unit else "")


def meant_keys(word: str, keys: Iterable[str]) -> list[str]:
    """The keys with the same words, with one typing error, or else with further words.

    Similar spelling alone is not enough: `remote_write_url` resembles `remote_write_user`, and means `remote_write`.
    """
    given = _Key.of(word)
    candidates = {key: _Key.of(key) for key in keys}
    for fits in (given.is_spelling_of, given.is_typo_of, given.is_part_of):
        meant = [key for key, candidate in candidates.items() if given.has_unit_like(candidate) and fits(candidate)]
        in_same_unit = [key for key in meant if candidates[key].unit == given.unit]
        if meant:
            return (in_same_unit or meant) if len(in_same_unit or meant) <= _MOST_GUESSES else []
    single_words = [key for key in candidates if key.isalpha() and word.isalpha()]
    similar = difflib.get_close_matches(word.lower(), single_words, n=1, cutoff=0.7)
    return similar or [key for key in candidates if _is_one_edit(word, key)][:1]  # in a unit, for example


class _Key(NamedTuple):
    """A name's words, and the unit at its end."""

    words: tuple[str, ...]
    unit: str

    @classmethod
    def of(cls, name: str) -> _Key:
        separated = re.sub(r"(?<=[a-z])(?=[A-Z])", "_", name)
        words = re.findall(r"[^\W_]+", separated.lower())
        has_unit = len(words) > 1 and any(words[-1] in units for units in _UNITS)
        return cls(tuple(words[:-1]), words[-1]) if has_unit else cls(tuple(words), "")

    def has_unit_like(self, other: _Key) -> bool:
        return not self.unit or any({self.unit, other.unit} <= set(units) for units in _UNITS)

    def is_spelling_of(self, other: _Key) -> bool:
        essential = [word for word in self.words if word not in _FILLERS]
        return "".join(other.words) in ("".join(self.words), "".join(essential))

    def is_typo_of(self, other: _Key) -> bool:
        return _is_one_edit("".join(self.words), "".join(other.words))

    def is_part_of(self, other: _Key) -> bool:
        """A word may also be the end of one, as `memory` is of `maxmemory`."""
        is_telling = len("".join(self.words)) > 2
        return is_telling and all(any(whole.endswith(word) for whole in other.words) for word in self.words)


def _is_one_edit(first: str, second: str) -> bool:
    """Whether one character is wrong, missing, added, or swapped with the next."""
    while first and first[0] == second[:1]:
        first, second = first[1:], second[1:]
    is_swapped = first[:2] == second[:2][::-1] and first[2:] == second[2:]
    return is_swapped or first[1:] in (second, second[1:]) or first == second[1:]
