"""Compares the version of a runtime that an app asks for with the one that the hosts' distribution has."""

from __future__ import annotations

import operator
import re
from collections.abc import Callable, Iterator
from contextlib import suppress
from pathlib import Path

from primetime.core import distributions
from primetime.core.errors import Problem
from primetime.core.parsing.text_files import decoded

Version = tuple[int, ...]
_OTHERS = {
    "bookworm": {"Node": "18.20.4", "Ruby": "3.1.2", "Java": "17"},
    "trixie": {"Node": "20.19.2", "Ruby": "3.3.8", "Java": "21"},
    "jammy": {"Node": "12.22.9", "Ruby": "3.0.2", "Java": "11"},
    "noble": {"Node": "18.19.1", "Ruby": "3.2.3", "Java": "21"},
    "resolute": {"Node": "22.22.1", "Ruby": "3.3.8", "Java": "25"},  # Node and Ruby: not read from its archive
}
_COMPARISON = re.compile(r"([<>=]=?|\^|~)?=?\s*v?(\d+(?:\.\d+)*)")
_OPERATORS = {">=": operator.ge, ">": operator.gt, "<=": operator.le, "<": operator.lt}


def on_hosts(runtime: str, debian: str) -> str:
    """The version of `Python`, `Node`, `Ruby` or `Java` in a release of a distribution."""
    if runtime == "Python":
        return distributions.FULL_PYTHON[distributions.python(debian)]
    return _OTHERS[debian][runtime]


def check_pin(file: Path, runtime: str, debian: str, digits: int, prefix: str = "") -> Iterator[Problem]:
    """Compare the first `digits` numbers of the version in a file such as .python-version, after `prefix`."""
    text = decoded(file.read_bytes(), str(file), errors="replace") if file.is_file() else ""
    if match := re.search(rf"(?m)^\s*{prefix}[a-z-]*(\d+(?:\.\d+)*)", text):
        yield from check_range(file.name, ".".join(match[1].split(".")[:digits]), runtime, debian)


def check_range(asker: str, wanted: str, runtime: str, debian: str) -> Iterator[Problem]:
    """Compare a range in the notation of npm."""
    return _check(asker, wanted, runtime, debian, lambda version: is_in_range(version, wanted))


def check_requires_python(asker: str, wanted: str, debian: str) -> Iterator[Problem]:
    """Compare a range in the notation of Python. uv reports one that is wrong."""
    from packaging.specifiers import InvalidSpecifier, SpecifierSet  # imported late: most commands need none

    with suppress(InvalidSpecifier):
        yield from _check(asker, wanted, "Python", debian, SpecifierSet(wanted).contains)


def _check(asker: str, wanted: str, runtime: str, debian: str, fits: Callable[[str], bool]) -> Iterator[Problem]:
    present, newest = on_hosts(runtime, debian), on_hosts(runtime, distributions.NEWEST)
    if fits(present):
        return
    hint = "hosts have only their distribution's version, so test the app with that one"
    if fits(newest):
        hint = f"image: {distributions.NEWEST} has {newest}"
    yield Problem(f"{asker} asks for {runtime} {wanted}, but {distributions.title(debian)} has {present}", hint)


def is_in_range(version: str, wanted: str) -> bool:
    """Whether a version fits a range such as `^20.19 || >=22` or `18 - 20`. Words fit every version."""
    for alternative in wanted.split("||"):
        comparisons = _COMPARISON.findall(re.sub(r"(\S+) - (\S+)", r">=\1 <=\2", alternative))
        if all(_holds(_numbers(version), sign, _numbers(bound)) for sign, bound in comparisons):
            return True
    return False


def _holds(version: Version, sign: str, bound: Version) -> bool:
    version = version[: len(bound)]
    if sign in _OPERATORS:
        return bool(_OPERATORS[sign](version, bound))
    fixed = {"^": 1, "~": 2}.get(sign, len(bound))
    return version >= bound and version[:fixed] == bound[:fixed]


def _numbers(version: str) -> Version:
    return tuple(map(int, version.split(".")))
