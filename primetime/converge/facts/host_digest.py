"""Combines all facts that a converge reads from a host into one shell command, which prints their hash.

A converge runs about a hundred commands to read facts. Most of them concern a file, a unit, an account or the packages,
and each of these kinds takes one or two processes. All others run unchanged.
"""

from __future__ import annotations

import shlex
from collections.abc import Iterable

from primetime.converge.facts.commands import ACCOUNT, ATTRIBUTES, CONTENT, NEWER, PACKAGES, SHOW_UNITS, unit_of

_DPKG = ("/var/lib/dpkg/status", "/var/lib/dpkg/updates", "/var/lib/dpkg/info")
_IN_DIGEST = "primetime_digest"  # a variable of the shell


def with_inputs(question: str, inputs: str) -> str:
    """A slow question, for which the digest runs `inputs`: a command that prints all that the answer depends on."""
    return f'if [ "${_IN_DIGEST}" ]; then {inputs}; else {question}; fi'


def digest_command(questions: Iterable[str]) -> str:
    """A command that prints a SHA-256, which changes whenever the output of a question changes."""
    attributes: dict[str, None] = {}
    contents: dict[str, None] = {}
    units: dict[str, None] = {}
    watched: dict[str, None] = {}
    users: dict[str, None] = {}
    others = list[str]()
    for question in questions:
        if found := ATTRIBUTES.fullmatch(question):
            attributes[found["path"]] = None
        elif found := CONTENT.fullmatch(question):
            contents[found["path"]] = None
        elif unit := unit_of(question):
            units[unit] = None
        elif found := NEWER.fullmatch(question):
            watched[found["paths"]] = None
        elif found := ACCOUNT.fullmatch(question):
            users[found["user"]] = None
        elif PACKAGES.fullmatch(question):
            contents |= dict.fromkeys(_DPKG)
        else:
            others.append(question)
    commands = [f"(eval {shlex.quote(question)})" for question in others]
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
