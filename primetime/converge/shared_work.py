"""Does pyinfra's pure work once for all hosts and operations: the commands of facts, and the checks of arguments.

No host is taken for another. Each runs deploy.py, and gives its own answers. A project's code gets none of this.
"""

from __future__ import annotations

import functools
import inspect
from collections.abc import Callable, Hashable, Mapping
from contextlib import suppress
from operator import itemgetter
from types import FunctionType, MethodType, NoneType
from typing import Any, NamedTuple

from pyinfra.api import arguments
from pyinfra.api.config import Config
from pyinfra.api.facts import _MISSING_COMMAND_MARKER, FactBase
from pyinfra.api.host import Host
from pyinfra.api.state import State
from pyinfra.context import ctx_host, ctx_state
from pyinfra.facts.deb import DebPackages
from pyinfra.facts.files import Directory, File, Link, Sha1File
from pyinfra.facts.server import Command, Hostname
from pyinfra.facts.systemd import SystemdEnabled, SystemdStatus

from primetime.converge.facts.fast_ssh import FastSSH

# The command of each follows from its arguments alone, and its value from that command's output.
_PURE_FACTS = {Command, DebPackages, Directory, File, Hostname, Link, Sha1File, SystemdEnabled, SystemdStatus}
_PLAIN_TYPES = {str, bool, NoneType}
_CONNECTOR_ARGUMENTS = itemgetter(*arguments.CONNECTOR_ARGUMENT_KEYS)

signature = functools.cache(inspect.signature)
_last_arguments: dict[Host, tuple[Any, Any]] = {}  # what was given for the last fact of each host, and the result


class _Question(NamedTuple):
    """The command that pyinfra has built for a fact, and the object that parses its output."""

    line: str
    fact: FactBase[Any]


class _CheckedArguments(NamedTuple):
    """A result of `pop_global_arguments`, with the defaults from which it has followed."""

    config: Config
    of_deploy: Any
    values: dict[str, Any]
    given_names: list[str]


_questions: dict[Hashable, _Question] = {}
_checked: dict[Hashable, _CheckedArguments] = {}


def sharing_commands(get_fact: Callable[..., Any]) -> Callable[..., Any]:
    """Let pyinfra's `_get_fact` build each command once. It also handles every answer that is no plain success."""

    def shared(state: State, host: Host, cls: Any, args: Any, kwargs: Any, *rest: Any) -> Any:
        key = _key_of_fact(cls, args or (), kwargs or {}) if _asks_plainly(host) else None
        if key is None:
            return get_fact(state, host, cls, args, kwargs, *rest)
        connector: Any = host.connector
        if question := _questions.get(key):
            with suppress(OSError):
                code, lines, _ = connector.read_fact(question.line)
                if code == 0 and lines != [_MISSING_COMMAND_MARKER]:
                    return question.fact.process(list(lines)) if lines else question.fact.default()
            return get_fact(state, host, cls, args, kwargs, *rest)
        asked = connector.facts_by_operation[host.current_op_hash]
        position = len(asked)
        answer = get_fact(state, host, cls, args, kwargs, *rest)
        fact = cls()
        fact.command(*(args or ()), **(kwargs or {}))  # a checksum keeps its path for `process`
        _questions[key] = _Question(asked[position], fact)
        return answer

    return shared


def _asks_plainly(host: Host) -> bool:
    """Whether the command of a fact would go unchanged to the host's open shell."""
    if not (host.connected and isinstance(host.connector, FastSSH) and host.connector.reuses_facts):
        return False
    inherited = host.current_op_global_arguments or host.current_deploy_kwargs
    return not inherited or _CONNECTOR_ARGUMENTS(inherited) == _default_connector_arguments()


@functools.cache
def _default_connector_arguments() -> Any:
    config = Config()
    return _CONNECTOR_ARGUMENTS({name: meta.default(config) for name, meta in arguments.all_argument_meta.items()})


def _key_of_fact(cls: Any, args: Any, kwargs: Mapping[str, Any]) -> Hashable | None:
    """None unless the fact is pure, and its arguments are plain values that only its command gets."""
    if cls not in _PURE_FACTS or not kwargs.keys().isdisjoint(arguments.all_argument_meta):
        return None
    values: list[Hashable] = []
    for value in (*args, *kwargs.values()):
        if type(value) in _PLAIN_TYPES:
            values.append(value)
        elif type(value) is list and set(map(type, value)) <= _PLAIN_TYPES:
            values.append(tuple(value))
        else:
            return None
    return cls, tuple(kwargs), tuple(values)


def arguments_of_operation(state: State, host: Host, given: dict[str, Any]) -> tuple[Any, list[str]]:
    """A cached `pop_global_arguments`. For built-in roles, no host's data has a global argument (`merge_data`)."""
    itself = ctx_host.get()
    own = {name: value for name, value in given.items() if name in arguments.all_argument_meta}
    is_for_built_in_role = ctx_host.isset() and "original" in vars(itself.data)
    key = _key_of_arguments(own) if is_for_built_in_role else None
    if key is None:
        return arguments.pop_global_arguments(state, host, given)
    defaults = ctx_state.get().config, itself.current_deploy_kwargs
    checked = _checked.get(key)
    if checked is None or checked[:2] != defaults:
        values, given_names = arguments.pop_global_arguments(state, host, dict(own))
        checked = _checked[key] = _CheckedArguments(*defaults, dict(values), given_names)
    for name in own:
        del given[name]
    return checked.values | own, list(checked.given_names)


def _key_of_arguments(own: Mapping[str, Any]) -> Hashable | None:
    """None unless the operation has a name, and no other values than flags and the function of an `_if`.

    Each host has its own function. The check of its type reads only its signature, so its code stands for it.
    """
    parts: list[Hashable] = []
    for name, value in own.items():
        if name == "_if" and type(value) is FunctionType:
            parts.append((name, value.__code__))
        elif type(value) is (str if name == "name" else bool):
            parts.append((name, value))
        else:
            return None
    return tuple(parts) if "name" in own else None


def arguments_of_fact(state: State, host: Host, given: dict[str, Any]) -> tuple[Any, list[str]]:
    """A cached `pop_global_arguments`. Within an operation, its result depends only on the global ones in `given`."""
    key = host.current_op_hash, {name: value for name, value in given.items() if name.startswith("_")}
    if not host.current_op_global_arguments or _last_arguments.get(host, (None,))[0] != key:
        _last_arguments[host] = key, arguments.pop_global_arguments(state, host, given)[0]
    return dict(_last_arguments[host][1]), []


def arguments_by_name(method: MethodType, /, *args: Any, **kwargs: Any) -> dict[str, Any]:
    """Like `inspect.getcallargs`. A fact's command may also be a plain function."""
    function = getattr(method, "__func__", method)
    bound = signature(function).bind(*([] if function is method else [method.__self__]), *args, **kwargs)
    bound.apply_defaults()
    return bound.arguments
