"""Checks declarations of log files: the setting `logs_sender_files`, and `log_files` of a role."""

from __future__ import annotations

import re
import warnings
from collections.abc import Iterator, Mapping
from typing import Any

from primetime.core.errors import Problem, UsageError
from primetime.core.messages.suggestions import suggestion
from primetime.rolespec import log_exclusions

KEYS = ("path", "starts", "exclude", "begin")
BEGINNINGS = ("start", "end")
_KEYS_WITH_MEANINGS = (
    "the keys are path (the files to follow), exclude (files to leave out), begin (end skips the lines that they "
    "already have) and starts (a regular expression for the first line of an entry)"
)
_PLACES_IN_A_FILE = {"end": "end", "tail": "end", "now": "end", "start": "start", "beginning": "start"}
EXAMPLE = "write shop: {path: /var/log/shop/*.log}"
_POSIX_CLASS = re.compile(r"\[:(alnum|alpha|blank|cntrl|digit|graph|lower|print|punct|space|upper|word|xdigit):\]")
_NO_WILDCARD = re.compile(r"\*\*|[{}\\$]|/\.\*|\[[^]/]*(/|$)")
_WILDCARDS = "use only the wildcards *, ? and [a-z], each within one name, and no regular expression"


def require_valid(files: Any, where: str) -> None:
    """UsageError for the first wrong entry."""
    if not isinstance(files, Mapping):
        raise UsageError(f"{where} is no mapping", hint=EXAMPLE)
    for name, entry in files.items():
        if not isinstance(name, str) or not re.fullmatch(r"(?a)\w[\w-]{,63}", name):
            raise UsageError(f"{where}: {name!r} cannot be the name of a unit", "use up to 64 letters, digits, - and _")
        for key in entry if isinstance(entry, Mapping) else ():
            if key not in KEYS:
                # By its spelling, `start` or `start_position` would lead to `starts`, although it means `begin`.
                hint = suggestion(str(key), ("path", "exclude")) or _KEYS_WITH_MEANINGS
                raise UsageError(f"{where}: {name} has the unknown key {key!r}", hint)
        if not isinstance(entry, Mapping) or not isinstance(entry.get("path"), str):
            raise UsageError(f"{where}: {name} needs one path", hint=EXAMPLE)
        if hint := _hint_for_path(entry["path"]):
            raise UsageError(f"{where}: {name}: path {entry['path']!r}", hint)
        _require_starts(entry.get("starts", ""), f"{where}: {name}: starts")
        _require_exclude(entry.get("exclude", []), f"{where}: {name}: exclude")
        if entry.get("begin", "start") not in BEGINNINGS:
            raise UsageError(f"{where}: {name}: begin is {entry['begin']!r}", hint="write start or end")


def find_doubts(name: str, entry: Mapping[str, Any]) -> Iterator[Problem]:
    """Warnings about a valid declaration that probably does not match what its author means."""
    yield from log_exclusions.find_doubts(name, entry)
    starts = entry.get("starts", "")
    about = f"the log files of {name} have starts '{starts}'"
    if begin := _PLACES_IN_A_FILE.get(starts.lower()):
        yield Problem(f"{about}, which is a regular expression for an entry's first line", f"write begin: {begin}")
    elif posix_class := _POSIX_CLASS.search(starts):
        yield Problem(f"{about}, but Python does not know {posix_class[0]}", r"write \d, \s or a range such as a-z")
    elif starts:
        re.purge()  # Python warns only when it compiles, and not when it has the pattern in its cache
        for text in _compile(starts):
            yield Problem(f"{about}, of which Python warns: {text}", "put a backslash before that character")


def _compile(starts: str) -> list[str]:
    """Return Python's warnings about a pattern."""
    with warnings.catch_warnings(record=True) as caught:
        warnings.simplefilter("always")
        re.compile(starts.encode())
    return [str(warning.message) for warning in caught]


def _require_starts(starts: Any, where: str) -> None:
    if not isinstance(starts, str) or "\n" in starts:
        raise UsageError(f"{where} is not one line of text", hint="write it in single quotes")
    try:
        _compile(starts)
    except (re.error, OverflowError, RecursionError, ValueError) as error:
        raise UsageError(f"{where}: {error}", hint=r"write a regular expression, such as '^\d{4}-'") from None


def _require_exclude(exclude: Any, where: str) -> None:
    for pattern in log_exclusions.list_patterns(exclude):
        if not isinstance(pattern, str) or not pattern or not pattern.isprintable():
            raise UsageError(f"{where} has {pattern!r}", hint="write names of files, as in [debug.log, 'gc-*.log']")
        if hint := _hint_for_excluded(pattern):
            raise UsageError(f"{where} {pattern!r}", hint)


def _hint_for_excluded(pattern: str) -> str:
    if _NO_WILDCARD.search(f"/{pattern}") or re.search(r"^\^|\|", pattern):
        return _WILDCARDS
    if "," in pattern:
        return "write several patterns as a list, as in [debug.log, 'gc-*.log']"
    if "/" in pattern and not _is_absolute(pattern.removesuffix("/")):
        return "write a file's name or its absolute path, or that of a folder, such as /var/log/shop/old"
    return ""


def _is_absolute(path: str) -> bool:
    names = set(path.split("/")[1:])
    return path.startswith("/") and not names & {"", ".", ".."}


def _hint_for_path(path: str) -> str:
    if not _is_absolute(path) or not path.isprintable():
        return "write the absolute path of files, such as /var/log/shop/*.log"
    if _NO_WILDCARD.search(path):
        return _WILDCARDS
    if re.match(r"/(tmp|var/tmp|dev|proc|sys)/", path):
        return "the sender cannot follow files there, so log to /var/log"
    if path.endswith(".gz"):
        return "name the file that is written, and the sender finds its rotated copies"
    return ""
