"""Combines requests for facts about files and units, so that a host answers most of them with three processes.

pyinfra runs one or two processes for each file and each unit. Here one command asks about all of them, and its output
is split into what the separate commands would have printed. Other requests are not combined, and those with an
unexpected output are sent again separately.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Iterable, Iterator
from dataclasses import dataclass
from functools import cache
from pathlib import PurePosixPath

from primetime.converge.facts.commands import (
    CHECKSUM_REQUEST,
    STAT_REQUEST,
    UNIT_REQUEST,
    properties,
    select_properties,
)

Outputs = dict[str, list[str]]  # request → lines of its output; each of these requests ends with exit code 0

# without characters that a shell, `stat` or `sha1sum` would change
_IS_PLAIN_PATH = re.compile(r"/[\w./@:+-]*").fullmatch


@dataclass(frozen=True)
class CombinedRequest:
    """One command for several requests. `split` returns their answers, or nothing if the output is unexpected."""

    command: str
    split: Callable[[list[str]], Outputs]


def combine(requests: Iterable[str]) -> Iterator[CombinedRequest | str]:
    """Yield the commands to run: combined ones first, then the requests that cannot be combined."""
    attributes: dict[str, dict[str, str]] = {}  # format → request → path
    contents: dict[str, str] = {}  # request → path
    units: dict[str, str] = {}  # request → unit
    others = []
    for request in requests:
        if (match := STAT_REQUEST.fullmatch(request)) and _IS_PLAIN_PATH(match["path"]):
            attributes.setdefault(match["format"], {})[request] = match["path"]
        elif (match := CHECKSUM_REQUEST.fullmatch(request)) and _IS_PLAIN_PATH(match["path"]):
            contents[request] = match["path"]
        elif match := UNIT_REQUEST.fullmatch(request):
            units[request] = match["unit"]
        else:
            others.append(request)
    yield from (_attributes(form, paths) for form, paths in attributes.items())
    if contents:
        yield _contents(contents)
    if units:
        yield _units(units)
    yield from others


@cache
def parent_folder_requests(request: str) -> tuple[str, ...]:
    """For a request about a file's attributes, the same request about each of its folders."""
    match = STAT_REQUEST.fullmatch(request)
    if not match or not _IS_PLAIN_PATH(path := match["path"]):
        return ()
    return tuple(request.replace(f" {path} ", f" {folder} ") for folder in PurePosixPath(path).parents)


@cache
def file_of(request: str) -> str:
    """The file that a request is about, or an empty string for other requests."""
    match = STAT_REQUEST.fullmatch(request) or CHECKSUM_REQUEST.fullmatch(request)
    return match["path"] if match else ""


def _attributes(form: str, paths: dict[str, str]) -> CombinedRequest:
    def split(lines: list[str]) -> Outputs:
        by_path = dict(line.split("\t", 1) for line in lines if "\t" in line)
        if "/" not in by_path:  # no GNU stat
            return {}
        return {request: [by_path[path]] if path in by_path else [] for request, path in paths.items()}

    return CombinedRequest(f"stat -c '%n\t{form}' / {' '.join(dict.fromkeys(paths.values()))} 2>/dev/null", split)


def _contents(paths: dict[str, str]) -> CombinedRequest:
    def split(lines: list[str]) -> Outputs:
        by_path = {line.partition("  ")[2]: line for line in lines}
        if "/dev/null" not in by_path:
            return {}
        return {request: [by_path[path]] if path in by_path else [] for request, path in paths.items()}

    return CombinedRequest(f"sha1sum /dev/null {' '.join(dict.fromkeys(paths.values()))} 2>/dev/null", split)


def _units(units: dict[str, str]) -> CombinedRequest:
    names = list(dict.fromkeys(units.values()))
    every = sorted({each for request in units for each in properties(request)})

    def split(lines: list[str]) -> Outputs:
        blocks = [block.split("\n") for block in "\n".join(lines).split("\n\n")]
        if not lines or len(blocks) != len(names):
            return {}
        by_unit = dict(zip(names, blocks, strict=True))
        return {request: select_properties(request, by_unit[unit]) for request, unit in units.items()}

    return CombinedRequest(
        f"systemctl show --all --timestamp=us+utc --property={','.join(every)} {' '.join(names)}", split
    )
