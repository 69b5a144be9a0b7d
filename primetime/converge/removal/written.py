"""Lets a host record a private file as soon as it is written, so that it can be withdrawn after a killed converge."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator, Mapping
from functools import partial

from pyinfra.api.command import PyinfraCommand
from pyinfra.api.host import Host
from pyinfra.api.state import StateOperationHostData

from primetime.converge import host_programs, pyinfra_patches
from primetime.converge.project_code.state import Commands, ProjectState
from primetime.converge.removal import items_on_host
from primetime.converge.removal.declared import SECRET_OPERATIONS
from primetime.converge.removal.item_states import FILE
from primetime.converge.removal.items import Declared


def note_private_files(state: ProjectState, host: Host, declared: Mapping[str, Declared]) -> None:
    """A note starts a program on the host, so other files go without one. After a kill, they stay and are named."""
    keys = defaultdict[str, list[str]](list)
    for key, (item, op_hash) in declared.items():
        if item["kind"] == FILE and _writes_private_file(state.ops[host][op_hash]):
            keys[op_hash].append(key)
    for op_hash, of_operation in keys.items():
        data = state.ops[host][op_hash]
        data.command_generator = partial(_noting, data.command_generator, state, of_operation)


def _writes_private_file(data: StateOperationHostData) -> bool:
    """`files.file` writes no content, so it proves none."""
    function, arguments = pyinfra_patches.call_of(data)
    return function in SECRET_OPERATIONS or (function != "file" and str(arguments.get("mode")).endswith("0"))


def _noting(generator: Commands, state: ProjectState, keys: list[str]) -> Iterator[PyinfraCommand]:
    has_changed = False
    for command in generator():
        has_changed = True
        yield command
    if has_changed and state.is_executing:
        yield host_programs.silent_call(items_on_host, "note_written", keys=keys)
