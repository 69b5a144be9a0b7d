"""Sends all commands of an operation on files as one, so that it takes one round trip and not three for each file."""

from __future__ import annotations

import re
from collections import defaultdict
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from functools import partial
from typing import Any

from pyinfra.api import FileUploadCommand, StringCommand
from pyinfra.api.command import PyinfraCommand
from pyinfra.api.host import Host
from pyinfra.api.state import State, StateOperationHostData
from pyinfra.connectors.util import CommandOutput

from primetime.converge import pyinfra_patches
from primetime.converge.facts.fast_ssh import OWN_CHANNEL_ARGUMENTS, FastSSH, Write, small_upload
from primetime.converge.facts.invalidation import after_change, after_command
from primetime.converge.facts.uncached import UncachedSSH

# Their later commands do not depend on the effects of their earlier ones.
_JOINABLE_OPERATIONS = {f"pyinfra.operations.files.{name}" for name in ("put", "template", "sync", "directory")}
_UNJOINABLE_ARGUMENTS = (*OWN_CHANNEL_ARGUMENTS, "_dzdo", "_chdir", "_env", "_continue_on_error")
_SETS_ACCESS = re.compile(r"ch(?:mod|own|grp) ")
_MAKES_PUBLIC = re.compile(r"(chmod (?:644|755)|chown root:root) (/[\w./@+-]+)")
MAX_COMMANDS = 100  # so that a large folder does not fill the memory of the host's shell


class _JoinedCommand(StringCommand):
    """Several commands as one. It ends at the first that fails, as pyinfra would."""

    def __init__(self, writes: list[Write]) -> None:
        super().__init__("changes of files")  # without their content, since pyinfra may print it
        self._writes = _with_shared_access(writes)

    def execute(self, state: State, host: Host, connector_arguments: Any) -> tuple[bool, CommandOutput]:
        assert isinstance(host.connector, FastSSH)
        return host.connector.write_all(self._writes)


@contextmanager
def joined(host: Host, data: StateOperationHostData) -> Iterator[None]:
    """Join the commands of an operation that runs in this block, if that changes nothing but their speed."""
    separate = data.command_generator
    is_fast = isinstance(host.connector, FastSSH) and not isinstance(host.connector, UncachedSSH)
    given = data.global_arguments
    is_plain = not any(map(given.get, _UNJOINABLE_ARGUMENTS)) and given.get("_success_exit_codes") == [0]
    if is_fast and is_plain and pyinfra_patches.full_name(data) in _JOINABLE_OPERATIONS:
        data.command_generator = partial(join, separate)
    try:
        yield
    finally:
        data.command_generator = separate


def join(generator: Callable[[], Iterator[PyinfraCommand]]) -> Iterator[PyinfraCommand]:
    """Join consecutive commands, and keep their order. Large uploads stay separate."""
    writes: list[Write] = []
    for command in generator():
        write = _as_write(command)
        if writes and (write is None or len(writes) == MAX_COMMANDS):
            yield _JoinedCommand(writes)
            writes = []
        if write:
            writes.append(write)
        else:
            yield command
    if writes:
        yield _JoinedCommand(writes)


def _with_shared_access(writes: list[Write]) -> list[Write]:
    """Set the modes and owners of all files at the end, with a process for each value, if all of them are public."""
    others = list[Write]()
    paths = defaultdict[str, list[str]](list)
    for write in writes:
        if match := _MAKES_PUBLIC.fullmatch(write.line):
            paths[match[1]].append(match[2])
        elif _SETS_ACCESS.match(write.line):
            return writes
        else:
            others.append(write)
    lines = [f"{command} {' '.join(named)}" for command, named in paths.items()]
    return [*others, *(Write(line, after_command(line)) for line in lines)]


def _as_write(command: PyinfraCommand) -> Write | None:
    if command.connector_arguments:
        return None
    if isinstance(command, StringCommand):
        return Write(command.get_raw_value(), after_command(command.get_raw_value()))
    if isinstance(command, FileUploadCommand) and (line := small_upload(command.src, command.dest)):
        return Write(line, after_change([command.dest]))
    return None
