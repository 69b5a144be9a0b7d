"""Combines all facts that a converge reads from a host into one shell command, which prints their hash.

A converge runs about a hundred commands to read facts. Most of them concern a file, a unit, an account or the packages,
and each of these kinds takes one or two processes. All others run unchanged.
"""

from __future__ import annotations

import shlex
from collections.abc import Iterable

from primetime.converge.facts.commands import (
    ACCOUNT_REQUEST,
    CHECKSUM_REQUEST,
    NEWER_FILES_REQUEST,
    PACKAGES_REQUEST,
    SHOW_UNITS,
    STAT_REQUEST,
    unit_of,
)

_DPKG_PATHS = ("/var/lib/dpkg/status", "/var/lib/dpkg/updates", "/var/lib/dpkg/info")
_IN_DIGEST = "primetime_digest"  # a variable of the shell


def with_inputs(request: str, inputs: str) -> str:
    """Wrap a slow fact command, so that the digest runs `inputs` instead, which prints all that the fact depends on."""
    return f'if [ "${_IN_DIGEST}" ]; then {inputs}; else {request}; fi'


def digest_command(requests: Iterable[str]) -> str:
    """A command that prints a SHA-256, which changes whenever the output of a request changes."""
    attributes: dict[str, None] = {}
    contents: dict[str, None] = {}
    units: dict[str, None] = {}
    watched: dict[str, None] = {}
    users: dict[str, None] = {}
    others = list[str]()
    for request in requests:
        if found := STAT_REQUEST.fullmatch(request):
            attributes[found["path"]] = None
        elif found := CHECKSUM_REQUEST.fullmatch(request):
            contents[found["path"]] = None
        elif unit := unit_of(request):
            units[unit] = None
        elif found := NEWER_FILES_REQUEST.fullmatch(request):
            watched[found["paths"]] = None
        elif found := ACCOUNT_REQUEST.fullmatch(request):
            users[found["user"]] = None
        elif PACKAGES_REQUEST.fullmatch(request):
            contents |= dict.fromkeys(_DPKG_PATHS)
        else:
            others.append(request)
    commands = [f"(eval {shlex.quote(request)})" for request in others]
    if attributes:
        commands.append(f"stat -c '%U %G %A %F %N' {' '.join(attributes)}")
    if contents:  # every write changes the ctime of a file, and no program can set it
        commands.append(f"stat -L -c '%d %i %s %.Z' {' '.join(contents)}")
    if watched:
        commands.append(f"find {' '.join(watched)} -type f ! -newermt now -printf '%p %T@ '")
    if users:
        commands += [f"getent passwd {' '.join(users)}", "getent group"]
    if units:
        commands.append(f"{SHOW_UNITS} {' '.join(units)}")
    separated = '; echo " $?"; '.join(commands)
    return f"{{ {_IN_DIGEST}=1; {separated}; }} </dev/null 2>&1 | sha256sum"
