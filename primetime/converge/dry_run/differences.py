"""Finds changed files and restarted services in the commands of an operation. Secrets are masked."""

from __future__ import annotations

import base64
import difflib
import hashlib
import re
import shlex
from collections.abc import Callable, Collection, Iterable, Sequence
from functools import cached_property, partial
from pathlib import Path
from typing import Any

from pyinfra.api import FileUploadCommand, StringCommand
from pyinfra.api.command import PyinfraCommand
from pyinfra.api.host import Host
from pyinfra.api.util import get_file_io, get_file_sha256

from primetime.converge.dry_run import private_files
from primetime.converge.reloads import SIGHUP
from primetime.converge.removal.deletion_command import Removal
from primetime.core.messages.masking import MASK, has_private_key, masked
from primetime.core.plurals import plural

MAX_BYTES = 256 * 1024  # larger files are not compared line by line
MAX_LINES = 60  # of one diff
_NAMED_SECRET = re.compile(r"(?i)((?:pass(?:word|wd)?|secret|token|api_?key|private_?key)[\"']?\s*[:=\s]\s*)(\S.*)")
_SERVICE = re.compile(r"\bsystemctl +(?:--?\S+ +)*(restart|reload|start|stop|enable|disable) +(?:--?\S+ +)*([\w@.-]+)")
_SECRET_FILE = re.compile(r" && mv (\S+)\.new \1$")  # the last command of `secret_file`
# pyinfra's commands for one path, and what they do to it
_PATH_COMMANDS = (
    (re.compile(r"mkdir -p (?P<path>\S+)"), "new folder"),
    (re.compile(r"rm -r?f (?P<path>\S+)"), "removed"),
    (re.compile(r"chmod (?:-R )?(?P<to>\S+) (?P<path>\S+)"), "mode becomes {to}"),
    (re.compile(r"chown (?:-[Rh] )*(?P<to>\S+) (?P<path>\S+)"), "owner becomes {to}"),
    (re.compile(r"chgrp (?:-[Rh] )*(?P<to>\S+) (?P<path>\S+)"), "group becomes {to}"),
)


class Masks:
    """Masks known secrets anywhere, passwords in URLs, and values after words like `password`."""

    def __init__(self, secrets: Callable[[], Iterable[str]]) -> None:
        self._all = secrets

    @cached_property
    def _secrets(self) -> list[str]:
        """The secrets to mask, longest first, since one may contain another."""
        return sorted((secret for secret in self._all() if len(secret) > 3), key=len, reverse=True)

    def hide(self, line: str) -> str:
        for secret in self._secrets:
            line = line.replace(secret, MASK)
        return _NAMED_SECRET.sub(rf"\1{MASK}", masked(line))


def services(commands: Iterable[PyinfraCommand]) -> list[str]:
    """Service actions in the commands, such as `restart primetime-redis`."""
    texts = (command.get_raw_value() for command in commands if isinstance(command, StringCommand))
    texts = (text.replace(SIGHUP, "systemctl reload") for text in texts)
    actions = (f"{verb} {unit.removesuffix('.service')}" for text in texts for verb, unit in _SERVICE.findall(text))
    return list(dict.fromkeys(actions))


def digest(host: Host, commands: Sequence[PyinfraCommand]) -> str:
    """A hash of commands, the files that they write and those that they replace; empty without commands.

    A diff would not do: it is masked and cut.
    """
    if not commands:
        return ""
    hasher = hashlib.sha256()
    for command in commands:
        if isinstance(command, FileUploadCommand):
            source = Path(str(command.src)).name if _is_fetched_later(command.src) else get_file_sha256(command.src)
            hasher.update(f"{command.dest} {source} {_read_remote_file(host, command.dest)[0]}\0".encode())
        elif isinstance(command, StringCommand):
            hasher.update(f"{command}\0".encode())  # with secrets masked
    return hasher.hexdigest()[:16]


def files(
    host: Host, commands: Sequence[PyinfraCommand], masks: Masks, closed: Collection[str] | None = None
) -> list[str]:
    """A unified diff for each file that the commands write, and a line for other changes of files and folders.

    The commands of a project come with the paths that this converge makes private, in `closed`. Built-in roles need
    none, since they write their secrets with `secret_file`.
    """
    texts = [str(command) for command in commands if isinstance(command, StringCommand)]
    uploads = [command for command in commands if isinstance(command, FileUploadCommand)]
    written = ["\n".join(_difference(host, upload, masks, closed)) for upload in uploads]
    secret_files = filter(None, map(_SECRET_FILE.search, texts))
    written += [f"{match[1]}: written (a secret, so no diff)" for match in secret_files]
    if written:
        return written  # the other commands only prepare the writes
    deletions = [command for command in commands if isinstance(command, Removal)]
    deleted = [f"{path}: removed" for deletion in deletions for path in deletion.expected]
    other_changes = filter(None, map(_other_change, texts))
    return [*deleted, *other_changes]


def _other_change(command: str) -> str:
    for pattern, change in _PATH_COMMANDS:
        if match := pattern.fullmatch(command):
            return f"{match['path']}: {change.format_map(match.groupdict())}"
    return ""


def _difference(host: Host, command: FileUploadCommand, masks: Masks, closed: Collection[str] | None) -> Sequence[str]:
    wanted = _local_lines(command.src)
    _, content = _read_remote_file(host, command.dest)
    if content is None:
        return [f"{command.dest}: new file"]
    current = _lines(content)
    if wanted is None or current is None:
        return [f"{command.dest}: changed (binary or too large for a diff)"]
    if any(map(has_private_key, (*current, *wanted))):
        return [f"{command.dest}: changed (it has a private key, so no diff)"]
    if closed is not None and private_files.is_private(command.dest, closed, partial(_query, host)):
        return [f"{command.dest}: changed (other users may not read it, so no diff)"]
    on_host = f"{command.dest} (on the host)"
    declared = f"{command.dest} (declared)"
    lines = difflib.unified_diff(current, wanted, on_host, declared, lineterm="", n=1)
    shown = [masks.hide(line) for line in lines]
    more = len(shown) - MAX_LINES
    if more > 0:
        return [*shown[:MAX_LINES], f"... and {plural(more, 'more line')}"]
    return shown


def _is_fetched_later(source: Any) -> bool:
    """Whether a source file is missing, since a dry run fetches no packages. Their tar has a digest in its name."""
    return isinstance(source, (str, Path)) and not Path(source).exists()


def _local_lines(source: Any) -> list[str] | None:
    if _is_fetched_later(source) or (isinstance(source, (str, Path)) and Path(source).stat().st_size > MAX_BYTES):
        return None
    with get_file_io(source, "rb") as file:
        return _lines(file.read())


def _read_remote_file(host: Host, path: str) -> tuple[str, bytes | None]:
    """(SHA-256, content cut after MAX_BYTES) of a file on the host; the content is None if it does not exist."""
    where = shlex.quote(path)
    command = f"test ! -e {where} || {{ echo $(sha256sum <{where}); head -c {MAX_BYTES + 1} {where} | base64; }}"
    lines = _query(host, command)
    if not lines:
        return "", None
    return lines[0], base64.b64decode("".join(lines[1:]))


def _query(host: Host, command: str) -> list[str]:
    """The output of a command that changes nothing."""
    connector: Any = host.connector
    connector.reading = True
    try:
        _, output = host.run_shell_command(StringCommand(command))
    finally:
        connector.reading = False
    return output.stdout_lines


def _lines(content: bytes) -> list[str] | None:
    if len(content) > MAX_BYTES or b"\0" in content:
        return None
    return content.decode(errors="backslashreplace").splitlines()
