"""Records the role of each operation when it is added. Titles are only for display, and two roles may share one."""

from __future__ import annotations

import sys
from collections import defaultdict
from collections.abc import Iterator
from contextlib import contextmanager
from types import FrameType
from typing import NamedTuple

from pyinfra.api.host import Host
from pyinfra.api.state import State

from primetime.core.paths import project
from primetime.rolespec.built_in import is_built_in
from primetime.rolespec.dependencies import OUTSIDE_OF_ROLES, daemons, role


class Origin(NamedTuple):
    """`group` is the inventory group that owns an operation; it is empty for code outside of the host's roles.

    `part` orders operations between hosts. It is the group, or a step of a role with several daemons (`hbase_tables`).
    """

    group: str
    part: str

    @classmethod
    def of_group(cls, group: str) -> Origin:
        return cls(group, group)


class Origins:
    """The origins of a state's operations. Hosts can share an operation of a project, and get it from other roles."""

    def __init__(self) -> None:
        self._recorded = defaultdict[str, dict[str, Origin]](dict)  # by host and operation
        self._given: dict[str, Origin] = {}

    def of(self, host: Host, op_hash: str) -> Origin:
        return self._recorded[host.name][op_hash]

    def roles_on(self, host: Host) -> set[str]:
        """The roles that have added an operation to a host."""
        return {role(origin.group) for origin in self._recorded[host.name].values()}

    @contextmanager
    def giving(self, host: Host, origin: Origin) -> Iterator[None]:
        """Give this origin to the operations that the block adds to a host."""
        self._given[host.name] = origin
        try:
            yield
        finally:
            del self._given[host.name]

    def record(self, host: Host, op_hash: str, *, is_of_project: bool) -> None:
        """Record the operation that is being added. A nested one belongs to the operation that runs."""
        if host.executing_op_hash:
            origin = self.of(host, host.executing_op_hash)
        else:
            origin = self.of_caller(host, is_of_project=is_of_project)
        self._recorded[host.name][op_hash] = origin

    def of_caller(self, host: Host, *, is_of_project: bool) -> Origin:
        """The origin of the code that is being loaded."""
        return self._given.get(host.name) or _of_callers(host, is_of_project)


def origins_of(state: State) -> Origins:
    """The origins of an OrderedState, which pyinfra passes on as a State."""
    origins: Origins = vars(state)["origins"]
    return origins


def parts_of(state: State) -> dict[str, str]:
    """All operations in order, each with its part."""
    origins = origins_of(state)
    parts = {}
    for op_hash in state.get_op_order():
        host = next((host for host in state.inventory if op_hash in state.ops[host]), None)
        parts[op_hash] = origins.of(host, op_hash).part if host else OUTSIDE_OF_ROLES
    return parts


def _of_callers(host: Host, is_of_project: bool) -> Origin:
    """The outermost code of one of the host's roles decides. A project's code may also call a built-in helper."""
    top = f"{project()}/roles/"
    roles = {role(group) for group in host.groups if not (is_of_project and is_built_in(group))}
    calls = [(_role_of(frame, top), frame.f_code.co_name) for frame in _outermost_first(sys._getframe())]
    outermost = next((name for name, _ in calls if name in roles), "")
    if not outermost:
        return Origin("", OUTSIDE_OF_ROLES)
    functions = [function for name, function in calls if name == outermost == role(function)]
    return _of_function(host, outermost, functions[0] if functions else outermost)


def _outermost_first(frame: FrameType | None) -> Iterator[FrameType]:
    """`traceback` would also compute each line's number."""
    frames = []
    while frame:
        frames.append(frame)
        frame = frame.f_back
    return reversed(frames)


def _role_of(frame: FrameType, top: str) -> str:
    """The folder in roles/ with a frame's code. pyinfra includes a file without a module's name."""
    if frame.f_code.co_filename.startswith(top):
        return frame.f_code.co_filename.removeprefix(top).partition("/")[0]
    package, _, module = str(frame.f_globals.get("__name__")).partition(".")
    return module.partition(".")[0] if package == "roles" else ""


def _of_function(host: Host, name: str, function: str) -> Origin:
    """A function belongs to the group that begins its name, as `hdfs_zkfc_finish_start` does. Others are steps."""
    groups = sorted(group for group in host.groups if role(group) == name)
    named = [group for group in groups if f"{function}_".startswith(f"{group}_")]
    group = named[-1] if named else groups[0]
    is_step = function != name and named in ([], [name]) and name not in daemons(name)
    return Origin(group, function if is_step else group)
