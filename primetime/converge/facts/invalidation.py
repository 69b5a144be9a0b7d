"""Decides which facts about a host are still valid after a command.

Facts about packages outlast a command that installs nothing. Facts about our own configuration outlast a command that
concerns other files, since nothing else writes there. A converge of new hosts would otherwise read each of them several
times.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Sequence

from primetime.converge.facts.batching import file_of

IsValid = Callable[[str, Sequence[str]], bool]  # of a fact's request and the lines of its answer

_OURS = ("/etc/primetime/", "/opt/primetime/", "/etc/systemd/system/primetime-")
_PLAIN = r"[^$&;()<>`|*?\[\n]*"  # one command without patterns
_ABOUT_FILES = re.compile(rf"(?:chgrp|chmod|chown|ln|mkdir|mv|touch) {_PLAIN}")
_NOTES_A_WORD = re.compile(r"mkdir -p ([\w/]+) && echo [\w.]+ >\1/[\w.-]+")
_ABOUT_OTHERS = re.compile(rf"(?:groupadd|sysctl|systemctl|useradd|usermod) {_PLAIN}")
_PACKAGES = re.compile(r"\bdpkg (?:-l|--audit)\b")


def after_command(command: str) -> IsValid:
    """The facts that are valid after a command."""
    if _ABOUT_FILES.fullmatch(command):
        return after_change([word.strip("'\"") for word in command.split()[1:]])
    if _NOTES_A_WORD.fullmatch(command):
        return after_change(["/"])
    if _ABOUT_OTHERS.fullmatch(command):
        return _after_others
    return lambda request, lines: False


def after_change(paths: Sequence[str]) -> IsValid:
    """The facts that are valid after a change of these files or folders."""

    def is_valid(request: str, lines: Sequence[str]) -> bool:
        if _PACKAGES.search(request):
            return True
        file = file_of(request)
        return file.startswith(_OURS) and not any(_is_within(file, path) or _is_within(path, file) for path in paths)

    return is_valid


def _after_others(request: str, lines: Sequence[str]) -> bool:
    """After a change of units or accounts. Files without an owner may belong to a new account."""
    if _PACKAGES.search(request):
        return True
    return file_of(request).startswith(_OURS) and not any("UNKNOWN" in line for line in lines)


def _is_within(path: str, folder: str) -> bool:
    return path == folder or path.startswith(f"{folder.rstrip('/')}/")
