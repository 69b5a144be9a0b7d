"""Replaces private functions of pyinfra.

requirements/run.in therefore pins pyinfra's exact version. After an upgrade,
tests/unit/converge/test_pyinfra_patches.py lists the functions that have changed.
"""

from __future__ import annotations

import functools
import inspect
import shlex
import sys
from collections.abc import Callable, Iterator
from copy import copy
from types import FrameType, MethodType, SimpleNamespace
from typing import Any, NamedTuple

from pyinfra.api import arguments, command, facts, util
from pyinfra.api.host import Host, HostData
from pyinfra.api.operation import OperationMeta
from pyinfra.api.state import State, StateOperationHostData

from primetime.core.compiled_templates import CompiledTemplates

# Replaced functions of pyinfra, as (module, name).
REPLACED: tuple[tuple[Any, str], ...] = (
    (facts, "_get_fact"),
    (util, "stack"),
    (util, "getframeinfo"),
    (util, "Environment"),
    (arguments, "all_global_arguments"),
    (facts, "all_global_arguments"),
    (facts, "pop_global_arguments"),
    (facts, "getcallargs"),
    (command, "shlex"),
)
_installed = False
_signature = functools.cache(inspect.signature)
_last_arguments: dict[Host, tuple[Any, Any]] = {}  # what was given for the last fact of each host, and the result


def install() -> None:
    """Patch pyinfra in this process, once."""
    global _installed
    if _installed:
        return
    _installed = True
    _replace(facts, "_get_fact", _reading(facts._get_fact))
    # pyinfra reads unused source lines around each frame, for every operation, which is a fifth of a dry run
    _replace(util, "stack", lambda: [(frame,) for frame in _frames(sys._getframe(1))])
    _replace(util, "getframeinfo", lambda frame: _FrameInfo(frame.f_code.co_filename, frame.f_lineno))
    _replace(util, "Environment", CompiledTemplates)
    # the valid arguments of operations are computed each time, which is a tenth of a dry run
    known = functools.cache(arguments.all_global_arguments)
    _replace(arguments, "all_global_arguments", known)
    _replace(facts, "all_global_arguments", known)
    # so are their values for each fact of an operation, which is another tenth
    _replace(facts, "pop_global_arguments", _arguments_of_fact)
    # and the signature of each fact's command, which is a twentieth
    _replace(facts, "getcallargs", _arguments_by_name)
    # the same few patterns of commands are split into words for each fact, which takes 56 of the 65 µs for a file's
    _replace(command, "shlex", SimpleNamespace(**vars(shlex) | {"split": functools.cache(shlex.split)}))


class _FrameInfo(NamedTuple):
    """What pyinfra wants to know of a frame."""

    filename: str
    lineno: int


def _frames(frame: FrameType | None) -> Iterator[FrameType]:
    while frame:
        yield frame
        frame = frame.f_back


class _MergedData(HostData):
    """Finds a name like pyinfra does. Most names are missing, for which pyinfra raises four exceptions."""

    def __getattr__(self, key: str) -> Any:
        assigned, merged, of_deploy = self.__dict__["datas"]
        for data in (assigned, merged, of_deploy()):
            if key in data:
                return copy(data[key])
        raise AttributeError(f"Host `{self.__dict__['host'].name}` has no data `{key}`")


def merge_data(host: Host) -> dict[str, Any]:
    """Merge the data of all groups of a host, since pyinfra looks up 30 names per operation in each of them."""
    merged: dict[str, Any] = dict(host.data.dict())
    host.data = _MergedData(host, merged, host.get_deploy_data)
    return merged


def _replace(module: Any, name: str, replacement: object) -> None:
    assert (module, name) in REPLACED, f"add {name} to REPLACED, which a test checks"
    setattr(module, name, replacement)


def _arguments_of_fact(state: State, host: Host, given: dict[str, Any]) -> tuple[Any, list[str]]:
    """Within an operation, `given` has its global arguments, so that equal ones have an equal result."""
    key = host.current_op_hash, {name: value for name, value in given.items() if name.startswith("_")}
    if not host.current_op_global_arguments or _last_arguments.get(host, (None,))[0] != key:
        _last_arguments[host] = key, arguments.pop_global_arguments(state, host, given)[0]
    return dict(_last_arguments[host][1]), []


def _arguments_by_name(method: MethodType, /, *args: Any, **kwargs: Any) -> dict[str, Any]:
    """Like `inspect.getcallargs`. A fact's command may also be a plain function."""
    function = getattr(method, "__func__", method)
    bound = _signature(function).bind(*([] if function is method else [method.__self__]), *args, **kwargs)
    bound.apply_defaults()
    return bound.arguments


def _reading(get_fact: Callable[..., Any]) -> Callable[..., Any]:
    """Mark commands that read facts for the host's connector, since pyinfra does not distinguish them."""

    def reading(state: State, host: Host, *args: Any, **kwargs: Any) -> Any:
        connector: Any = host.connector
        before, connector.reading = getattr(connector, "reading", False), True
        try:
            return get_fact(state, host, *args, **kwargs)
        finally:
            connector.reading = before

    return reading


class _Planned(list[str]):
    """Commands of an operation that has not run yet. Its length comes from `changed`."""

    def __init__(self, changed: Callable[[], bool]) -> None:
        super().__init__()
        self._changed = changed

    def __bool__(self) -> bool:
        return True

    def __len__(self) -> int:
        return int(self._changed())


def pretend_done(meta: OperationMeta, changed: Callable[[], bool]) -> None:
    """Make `meta.did_change()` return the prediction, for the `_if` of later operations."""
    meta._success, meta._commands = True, _Planned(changed)


def call_of(data: StateOperationHostData) -> tuple[str, dict[str, Any]]:
    """The name of an operation's function, and its arguments by name. pyinfra keeps them only in a closure."""
    call = _closure(data)
    names = call["func"].__code__.co_varnames
    return call["func"].__name__, {**dict(zip(names, call["args"], strict=False)), **call["kwargs"]}


def full_name(data: StateOperationHostData) -> str:
    """The module and the name of an operation's function."""
    function = _closure(data)["func"]
    return f"{function.__module__}.{function.__name__}"


def _closure(data: StateOperationHostData) -> dict[str, Any]:
    generator: Any = data.command_generator
    cells = zip(generator.__code__.co_freevars, generator.__closure__, strict=True)
    return {name: cell.cell_contents for name, cell in cells}


def undo_pretend_done(meta: OperationMeta) -> None:
    """Undo `pretend_done`."""
    meta._success = meta._commands = None
