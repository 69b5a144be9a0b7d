"""Reads the keys and sudo rules in a host's files, and words the command that deletes some of them.

Its text is sent to the host, so it imports only the standard library of Python 3.10.
"""

from __future__ import annotations

import re
from collections.abc import Iterable
from pathlib import PurePosixPath

_KEY = re.compile(r"(?:^|\s)(?:ssh|ecdsa|sk)-\S+\s+(AAAA[\w+/=]+)")
_NO_RULE = re.compile(r"Defaults|@include|#(?!\d)|\w+_Alias\b|root\s")
_OF_DISTRIBUTION = ("%sudo ALL=(ALL:ALL) ALL", "%admin ALL=(ALL) ALL")


def can_grant(path: str) -> bool:
    """Whether sshd or sudo reads a file, going by its path."""
    return is_of_sudo(path) or any(part.startswith("authorized_keys") for part in PurePosixPath(path).parts)


def is_of_sudo(path: str) -> bool:
    file = PurePosixPath(path)
    is_skipped = "." in file.name or file.name.endswith("~")
    return file.name == "sudoers" or (file.parent.name == "sudoers.d" and not is_skipped)


def grant_of(path: str, line: str) -> str:
    """The rule in a line of a file, or its key without options and comment. It is empty if the line has none."""
    text = " ".join(line.split())
    if is_of_sudo(path):
        is_standard = path.endswith("/sudoers") and text in _OF_DISTRIBUTION
        return "" if is_standard or "=" not in text or _NO_RULE.match(text) else text
    key = None if text.startswith("#") else _KEY.search(text)
    return key[1] if key else ""


def list_grants(path: str, lines: Iterable[str]) -> set[str]:
    return {grant_of(path, line) for line in lines} - {""}


def deleting_command(path: str, lines: Iterable[str]) -> list[str]:
    """The arguments of a command that deletes these lines from a file."""
    command = ["sed", "-i"]
    for line in dict.fromkeys(lines):
        pattern = re.sub(r"[][\\/.*^$]", r"\\\g<0>", line)
        command += ["-e", f"/^{pattern}$/d"]
    return [*command, path]
