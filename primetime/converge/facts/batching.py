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

from primetime.converge.facts.commands import ATTRIBUTES, CONTENT, UNIT, properties, select_properties

Outputs = dict[str, list[str]]  # request → lines of its output; each of these requests ends with exit code 0

_IS_PLAIN = re.compile(r"/[\w./@:+-]*").fullmatch  # without characters that a shell, `stat` or `sha1sum` would change


@dataclass(frozen=True)
class Combined:
    """One command for several requests. `split` returns their answers, or nothing if the output is unexpected."""

    command: str
    split: Callable[[list[str]], Outputs]


def combine(requests: Iterable[str]) -> Iterator[Combined | str]:
    """Yield the commands to run: combined ones first, then the requests that cannot be combined."""
    attributes: dict[str, dict[str, str]] = {}  # format → request → path
    contents: dict[str, str] = {}  # request → path
    units: dict[str, str] = {}  # request → unit
    others = []
    for request in requests:
        if (found := ATTRIBUTES.fullmatch(request)) and _IS_PLAIN(found["path"]):
            attributes.setdefault(found["format"], {})[request] = found["path"]
        elif (found := CONTENT.fullmatch(request)) and _IS_PLAIN(found["path"]):
            contents[request] = found["path"]
        elif found := UNIT.fullmatch(request):
            units[request] = found["unit"]
        else:
            others.append(request)
    yield from (_attributes(form, paths) for form, paths in attributes.items())
    if contents:
        yield _contents(contents)
    if units:
        yield _units(units)
    yield from others


@cache
def about_folders(request: str) -> tuple[str, ...]:
    """For a request about a file's attributes, the same request about each of its folders."""
    found = ATTRIBUTES.fullmatch(request)
    if not found or not _IS_PLAIN(path := found["path"]):
        return ()
    return tuple(request.replace(f" {path} ", f" {folder} ") for folder in PurePosixPath(path).parents)


@cache
def file_of(request: str) -> str:
    """The file that a request is about, or an empty string if it is another one."""
    found = ATTRIBUTES.fullmatch(request) or CONTENT.fullmatch(request)
    return found["path"] if found else ""


def _attributes(form: str, paths: dict[str, str]) -> Combined:
    def split(lines: list[str]) -> Outputs:
        found = dict(line.split("\t", 1) for line in lines if "\t" in line)
        if "/" not in found:  # no GNU stat
            return {}
        return {request: [found[path]] if path in found else [] for request, path in paths.items()}

    return Combined(f"stat -c '%n\t{form}' / {' '.join(dict.fromkeys(paths.values()))} 2>/dev/null", split)


def _contents(paths: dict[str, str]) -> Combined:
    def split(lines: list[str]) -> Outputs:
        found = {line.partition("  ")[2]: line for line in lines}
        if "/dev/null" not in found:
            return {}
        return {request: [found[path]] if path in found else [] for request, path in paths.items()}

    return Combined(f"sha1sum /dev/null {' '.join(dict.fromkeys(paths.values()))} 2>/dev/null", split)


def _units(asked: dict[str, str]) -> Combined:
    names = list(dict.fromkeys(asked.values()))
    every = sorted({each for request in asked for each in properties(request)})

    def split(lines: list[str]) -> Outputs:
        blocks = [block.split("\n") for block in "\n".join(lines).split("\n\n")]
        if not lines or len(blocks) != len(names):
            return {}
        found = dict(zip(names, blocks, strict=True))
        return {request: select_properties(request, found[unit]) for request, unit in asked.items()}

    return Combined(f"systemctl show --all --timestamp=us+utc --property={','.join(every)} {' '.join(names)}", split)
