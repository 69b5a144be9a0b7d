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

_OWN_PREFIXES = ("/etc/primetime/", "/opt/primetime/", "/etc/systemd/system/primetime-")
_PLAIN_ARGUMENTS = r"[^$&;()<>`|*?\[\n]*"  # one command without patterns
_FILE_COMMAND = re.compile(rf"(?:chgrp|chmod|chown|ln|mkdir|mv|touch) {_PLAIN_ARGUMENTS}")
_ECHO_TO_FILE = re.compile(r"mkdir -p ([\w/]+) && echo [\w.]+ >\1/[\w.-]+")
_SYSTEM_COMMAND = re.compile(rf"(?:groupadd|sysctl|systemctl|useradd|usermod) {_PLAIN_ARGUMENTS}")
_PACKAGES = re.compile(r"\bdpkg (?:-l|--audit)\b")


def after_command(command: str) -> IsValid:
    """The facts that are valid after a command."""
    if _FILE_COMMAND.fullmatch(command):
        return after_change([word.strip("'\"") for word in command.split()[1:]])
    if _ECHO_TO_FILE.fullmatch(command):
        return after_change(["/"])
    if _SYSTEM_COMMAND.fullmatch(command):
        return _after_system_command
    return lambda request, lines: False


def after_change(paths: Sequence[str]) -> IsValid:
    """The facts that are valid after a change of these files or folders."""

    def is_valid(request: str, lines: Sequence[str]) -> bool:
        if _PACKAGES.search(request):
            return True
        file = file_of(request)
        return file.startswith(_OWN_PREFIXES) and not any(
            _is_within(file, path) or _is_within(path, file) for path in paths
        )

    return is_valid


def _after_system_command(request: str, lines: Sequence[str]) -> bool:
    """Whether a fact is valid after a change of units or accounts. Ownerless files may belong to a new account."""
    if _PACKAGES.search(request):
        return True
    return file_of(request).startswith(_OWN_PREFIXES) and not any("UNKNOWN" in line for line in lines)


def _is_within(path: str, folder: str) -> bool:
    return path == folder or path.startswith(f"{folder.rstrip('/')}/")
