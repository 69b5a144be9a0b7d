"""Finds the paths and lines that the operations of a run declare, in any role. No withdrawal may remove them."""

from __future__ import annotations

import posixpath
import re
from collections.abc import Callable, Iterable, Iterator, Mapping
from enum import Enum, auto
from functools import partial
from pathlib import Path
from typing import Any, NamedTuple

from pyinfra.api.host import Host
from pyinfra.operations.util.files import adjust_regex, strip_regex_anchors

from primetime.converge import pyinfra_patches
from primetime.converge.project_code.state import ProjectState
from primetime.converge.removal import folders
from primetime.converge.removal.item_states import Spared

_WHOLE_FILES = ("put", "template", "secret_file", "own", "self_signed")
_FOLDERS = {"directory": "path", "data_folder": "path", "sync": "dest", "rsync": "dest", "repo": "dest"}
_FOLDERS |= {"unpack_tar": "into"}
_KEY_OPERATIONS = ("pyinfra.operations.server.user", "pyinfra.operations.server.user_authorized_keys")
_PATH = re.compile(r"(?<![\w.:/-])/[^\s'\";&|<>()]+")


class Shape(Enum):
    """What an operation makes of its path."""

    FILE = auto()  # with all of its content
    ANY_FILE = auto()  # whatever it has by now
    LINK = auto()
    FOLDER = auto()
    EDITED = auto()
    ABSENT = auto()


class Claim(NamedTuple):
    """A path as an operation spells it.

    `lines` are those that an edit writes. It writes none of them while a line matches one of its `patterns`, which are
    arguments of grep. `target` is that of a link, and `name` the file's name if the path turns out to be a folder.
    """

    op_hash: str
    function: str
    path: str
    shape: Shape
    lines: tuple[str, ...] = ()
    patterns: tuple[tuple[str, str], ...] = ()
    target: str = ""
    name: str = ""


def find_claims(state: ProjectState, host: Host) -> list[Claim]:
    """The claims of all operations that a host has so far, in their order."""
    claims: list[Claim] = []
    for op_hash in filter(state.ops[host].__contains__, host.op_hash_order):
        data = state.ops[host][op_hash]
        _, arguments = pyinfra_patches.call_of(data)
        full_name = pyinfra_patches.full_name(data)
        locate = partial(state.locate, op_hash) if op_hash in state.declared_at else None
        if full_name.startswith(("pyinfra.", "primetime.")):
            for claim in _claims_of(op_hash, full_name, arguments, locate):
                claims.append(claim._replace(path=_from_folder(claim.path, data.global_arguments.get("_chdir"))))
    return claims


def list_spared(state: ProjectState, host: Host, claims: Iterable[Claim], is_folder: Callable[[str], bool]) -> Spared:
    """The claims for the host. Any other operation of the project claims what it has looked for there."""
    spared: Spared = {"paths": [], "whole": [], "lines": [], "asked": []}
    understood = set()
    for claim in claims:
        understood.add(claim.op_hash)
        path = posixpath.join(claim.path, claim.name) if claim.name and is_folder(claim.path) else claim.path
        if claim.shape == Shape.FILE:
            spared["whole"].append(path)
        if claim.shape != Shape.ABSENT and (claim.lines or claim.shape != Shape.EDITED):
            spared["paths"].append(path)
        spared["lines"] += [(path, line) for line in claim.lines]
    connector: Any = host.connector
    for op_hash in state.ops[host].keys() & state.declared_at.keys() - understood:
        function, _ = pyinfra_patches.call_of(state.ops[host][op_hash])
        commands = () if function == "get" else dict.fromkeys(connector.facts_by_operation.get(op_hash, ()))
        spared["asked"] += [(path, command) for command in commands for path in set(_PATH.findall(command))]
    spared["asked"].sort()
    return spared


def _claims_of(
    op_hash: str, full_name: str, arguments: Mapping[str, Any], locate: Callable[[str], Path] | None
) -> Iterator[Claim]:
    module, _, function = full_name.rpartition(".")
    claim = partial(Claim, op_hash, function)
    is_present = arguments.get("present", True)
    path = str(arguments.get("path") or arguments.get("dest") or "")
    if full_name in _KEY_OPERATIONS:
        keys = tuple(_read_keys(arguments.get("public_keys") or (), locate)) if is_present else ()
        patterns = tuple(("-e", adjust_regex(key, False)) for key in keys)
        if keys:
            yield claim(_keys_file(arguments), Shape.EDITED, keys, patterns)
    elif full_name == "pyinfra.operations.apt.repo" and is_present:
        name = f".d/{arguments['filename']}.list" if arguments.get("filename") else ""
        yield claim(f"/etc/apt/sources.list{name}", Shape.EDITED, (str(arguments["src"]),))
    elif function in _FOLDERS and (folder := arguments.get(_FOLDERS[function])):
        yield claim(str(folder), Shape.FOLDER if is_present else Shape.ABSENT)
        for name in folders.copied_names(full_name, arguments, locate) if locate else ():
            yield claim(f"{folder}/{name}", Shape.FOLDER if name.endswith("/") else Shape.FILE)
    elif not path or not (module.startswith("primetime.") or module.endswith(".files")):
        return
    elif function in ("line", "block", "replace"):
        yield claim(path, Shape.EDITED, *(_lines_of(function, arguments) if is_present else ()))
    elif not is_present:
        yield claim(path, Shape.ABSENT)
    elif function in _WHOLE_FILES:
        source = arguments.get("src")
        name = Path(source).name if function == "put" and isinstance(source, str | Path) else ""
        yield claim(path, Shape.FILE, name=name)
    elif function == "link" and arguments.get("symbolic", True):
        yield claim(path, Shape.LINK, target=str(arguments.get("target")))
    elif function in ("file", "link", "download"):
        yield claim(path, Shape.ANY_FILE)


def _lines_of(function: str, arguments: Mapping[str, Any]) -> tuple[tuple[str, ...], tuple[tuple[str, str], ...]]:
    """(lines, patterns) of an edit, by pyinfra's own rules."""
    if function == "block":
        content = arguments.get("content") or ()
        return tuple(content.splitlines() if isinstance(content, str) else map(str, content)), ()
    if function == "replace" or arguments.get("replace"):
        return tuple(str(arguments.get("replace") or "").splitlines()), ()
    line = str(arguments["line"])
    is_literal = bool(arguments.get("escape_regex_characters"))
    written = line if is_literal else strip_regex_anchors(line)
    option = "-Ee" if arguments.get("extended_regex") else "-e"
    return tuple(written.splitlines()), ((option, adjust_regex(line, is_literal)),)


def _keys_file(arguments: Mapping[str, Any]) -> str:
    home = arguments.get("home") or f"~{arguments['user']}"
    folder = arguments.get("authorized_key_directory") or f"{home}/.ssh"
    return f"{folder}/{arguments.get('authorized_key_filename') or 'authorized_keys'}"


def _read_keys(given: str | Iterable[str], locate: Callable[[str], Path] | None) -> Iterator[str]:
    for key_or_file in [given] if isinstance(given, str) else given:
        try:
            text = (locate or Path)(key_or_file).read_text()
        except OSError:
            text = str(key_or_file)
        yield from filter(None, map(str.strip, text.splitlines()))


def _from_folder(path: str, folder: str | None) -> str:
    """A relative path without `_chdir` stays so. It starts where the commands of a converge start."""
    return posixpath.normpath(path if path.startswith("~") else posixpath.join(folder or "", path))
