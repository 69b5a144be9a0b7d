"""Replaces private functions of pyinfra.

requirements/run.in therefore pins pyinfra's exact version. After an upgrade,
tests/unit/converge/test_pyinfra_patches.py lists the functions that have changed.
"""

from __future__ import annotations

import functools
import shlex
import sys
from collections.abc import Callable, Collection, Iterable, Iterator
from contextlib import ExitStack, contextmanager
from copy import copy
from pathlib import Path
from types import FrameType, SimpleNamespace
from typing import Any, NamedTuple

from jinja2 import FileSystemLoader
from pyinfra.api import arguments, command, facts, inventory, operations, util
from pyinfra.api.exceptions import OperationError
from pyinfra.api.host import Host, HostData
from pyinfra.api.operation import OperationMeta, operation
from pyinfra.api.state import State, StateOperationHostData
from pyinfra.connectors.util import CommandOutput
from pyinfra.context import ContextObject, ctx_host
from pyinfra.facts.server import Command
from pyinfra.operations import crontab, files, server, systemd

from primetime.converge import masked_secrets, restart, shared_work
from primetime.converge.crontab import crontab as corrected_crontab
from primetime.converge.project_code import asking
from primetime.core.filesystem import bind_mount
from primetime.core.messages.compiled_templates import CompiledTemplates
from primetime.core.paths import REPO
from primetime.rolespec import project_variables

_OPERATION = sys.modules["pyinfra.api.operation"]  # in pyinfra.api, a function hides this module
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
    (_OPERATION, "pop_global_arguments"),
    (_OPERATION, "make_hash"),
    (command, "shlex"),
    (inventory, "get_all_connectors"),
    (inventory, "get_execution_connectors"),
    (util, "FileSystemLoader"),
    (util, "get_file_io"),
    (operations, "_run_host_op_with_context"),
    (files, "_raise_or_remove_invalid_path"),
    (files, "get_path_permissions_mode"),
    (systemd, "handle_service_control"),
    (crontab, "crontab"),
    (server, "crontab"),
    (OperationMeta, "will_change"),
)
# Functions that read `state.cwd` → their variable with the path to read. Others call it `src`. `files.get` writes.
_PATH_VARIABLES = {
    "get_file_path": "filename",
    "include": "filename",
    "read_any_pub_key_file": "key",
    "rendered": "template",
    "get": "",
}
_installed = False
_hash_of = functools.cache(util.make_hash)


def install() -> None:
    """Patch pyinfra in this process, once."""
    global _installed
    if _installed:
        return
    _installed = True
    _replace(facts, "_get_fact", asking.reading(shared_work.sharing_commands(facts._get_fact)))
    # pyinfra reads unused source lines around each frame, for every operation, which is a fifth of a dry run
    _replace(util, "stack", lambda: [(frame,) for frame in _frames(sys._getframe(1))])
    _replace(util, "getframeinfo", lambda frame: _FrameInfo(frame.f_code.co_filename, frame.f_lineno))
    _replace(util, "Environment", CompiledTemplates)
    # the valid arguments of operations are computed each time, which is a tenth of a dry run
    known = functools.cache(arguments.all_global_arguments)
    _replace(arguments, "all_global_arguments", known)
    _replace(facts, "all_global_arguments", known)
    # so are their values for each fact of an operation, which is another tenth
    _replace(facts, "pop_global_arguments", shared_work.arguments_of_fact)
    _replace(_OPERATION, "pop_global_arguments", shared_work.arguments_of_operation)
    _replace(_OPERATION, "make_hash", lambda lines: _hash_of(tuple(lines)))  # the same for every host
    # and the signature of each fact's command, which is a twentieth
    _replace(facts, "getcallargs", shared_work.arguments_by_name)
    # the same few patterns of commands are split into words for each fact, which takes 56 of the 65 µs for a file's
    _replace(command, "shlex", SimpleNamespace(**vars(shlex) | {"split": functools.cache(shlex.split)}))
    _replace(files, "_raise_or_remove_invalid_path", _explaining_links(files._raise_or_remove_invalid_path))
    _replace(OperationMeta, "will_change", asking.noting_answer(vars(OperationMeta)["will_change"].fget))
    _replace(files, "get_path_permissions_mode", _copied_mode)
    _replace(systemd, "handle_service_control", _restarting_while_it_starts(systemd.handle_service_control))
    # pyinfra takes a job's command for a pattern of sed, so it edits other jobs, or none, and reports a change:
    # https://github.com/pyinfra-dev/pyinfra/issues/533
    corrected_crontab.__module__ = crontab.__name__
    for module in (crontab, server):
        _replace(module, "crontab", operation()(corrected_crontab))


def _copied_mode(path: str) -> int:
    """The mode that `files.sync` takes from its source, as digits such as 755. As in EC2's bundle, others cannot write.

    A checkout under the umask 0000, or on a Windows drive, would otherwise let any user of a host change root's files.
    """
    return int(f"{Path(path).stat().st_mode & 0o775:o}")


def _restarting_while_it_starts(control: Callable[..., Iterator[Any]]) -> Callable[..., Iterator[Any]]:
    """Restart a unit that is starting, for the operations of every role.

    pyinfra would only start it, which joins the start with the old files. For a crashing service, that fails.
    """

    def controlled(
        host: Host, unit: str, statuses: dict[str, bool], pattern: str, running: Any, restarted: Any, *rest: Any
    ) -> Iterator[Any]:
        would_only_start = running and restarted and not statuses.get(unit)
        if would_only_start and _is_starting(host, unit, pattern):
            statuses = {unit: True}
        return control(host, unit, statuses, pattern, running, restarted, *rest)

    return controlled


def _is_starting(host: Host, unit: str, pattern: str) -> bool:
    """`pattern` is pyinfra's command, with the options of `user_mode` and `machine`."""
    if pattern.startswith("systemctl {"):
        return restart.state_of(unit).get("ActiveState") == "activating"  # usually cached
    question = pattern.format(shlex.quote(unit), "is-active")
    return bool(host.get_fact(Command, command=f"{question} 2>/dev/null || true") == "activating")


def _explaining_links(refuse: Callable[..., Iterator[Any]]) -> Callable[..., Iterator[Any]]:
    """Add the remedy to pyinfra's refusal of a link in the place of a folder, for the operations of every role."""

    def explained(kind: str, path: str, *options: Any) -> Iterator[Any]:
        try:
            yield from refuse(kind, path, *options)
        except OperationError as error:
            word = shlex.quote(str(path))
            resolve = f"test -L {word} && test ! -f {word} && realpath -m {word} || true"
            if kind == "directory" and (target := ctx_host.get().get_fact(Command, command=resolve)):
                raise OperationError(f"{error}, but a link: {bind_mount.instead_of_link(str(path), target)}") from None
            raise

    return explained


@contextmanager
def suspended(hosts: Iterable[Host]) -> Iterator[None]:
    """Undo the patches that assume something about a role. Those that remain cannot change a result."""
    with ExitStack() as stack:
        stack.enter_context(_replaced(util, "Environment", masked_secrets.Environment))
        stack.enter_context(_replaced(util, "get_file_io", masked_secrets.open_checked))
        stack.enter_context(_replaced(facts, "pop_global_arguments", arguments.pop_global_arguments))
        # a project's templates may import the built-in macros
        stack.enter_context(_replaced(util, "FileSystemLoader", lambda folder: FileSystemLoader([folder, REPO])))
        for host in hosts:
            stack.callback(setattr, host, "data", host.data)
            host.data = vars(host.data).get("original", host.data)
        _clear_caches()
        stack.callback(_clear_caches)
        yield


def _clear_caches() -> None:
    """Clear pyinfra's caches: a local file may change after a prediction, and config.py may set another TEMP_DIR."""
    for cached in (util.FILE_SHAS, util.TEMPLATES, Host._get_temp_directory.cache):
        cached.clear()


@contextmanager
def _replaced(module: Any, name: str, replacement: object) -> Iterator[None]:
    before = getattr(module, name)
    _replace(module, name, replacement)
    try:
        yield
    finally:
        _replace(module, name, before)


@contextmanager
def only_connector(connector: type) -> Iterator[None]:
    """Give a new inventory's hosts this connector. pyinfra would search all packages twice, and import ten others."""
    named = {"ssh": connector}
    with _replaced(inventory, "get_all_connectors", dict), _replaced(inventory, "get_execution_connectors", named.copy):
        yield


def run_operation(state: State, op_hash: str, on_exception: Callable[[Host, BaseException], None]) -> None:
    """Run an operation on all hosts, in pyinfra's own loop. That raises an exception without naming its host."""
    run = operations._run_host_op_with_context

    def observed(state: State, host: Host, op_hash: str) -> Any:
        try:
            return run(state, host, op_hash)
        except (Exception, SystemExit) as error:
            on_exception(host, error)
            raise

    with _replaced(operations, "_run_host_op_with_context", observed):
        operations._run_single_op(state, op_hash)


def path_to_read(frame: FrameType) -> str:
    """The local path for which the function of `frame` asks for `state.cwd`; empty if there is none."""
    caller = next(each for each in _frames(frame) if each.f_code is not ContextObject.__getattr__.__code__)
    path = caller.f_locals.get(_PATH_VARIABLES.get(caller.f_code.co_name, "src"))
    return str(path) if isinstance(path, str | Path) else ""


class _FrameInfo(NamedTuple):
    """The attributes of a frame that pyinfra reads."""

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


def merge_data(host: Host, variables: Collection[str] = ()) -> dict[str, Any]:
    """Merge the data of all groups of a host, since pyinfra looks up 30 names per operation in each of them.

    Global arguments, such as `_sudo`, are left out: they are meant for the project's code. For that code, the
    `data_defaults` of a deploy outrank primetime's data, but not the project's `variables`.
    """
    original = host.data
    merged: dict[str, Any] = {name: value for name, value in original.dict().items() if not name.startswith("_")}
    merged |= merged.get(project_variables.OWN_DATA, {})

    def defaults() -> dict[str, Any]:
        shared = project_variables.shared_in(host.get_deploy_data())
        return {name: value for name, value in shared.items() if name not in variables}

    vars(original)["datas"] = (original.datas[0], defaults, *original.datas[1:])
    host.data = _MergedData(host)
    assigned = original.override_datas
    vars(host.data).update(original=original, override_datas=assigned, datas=(assigned, merged, host.get_deploy_data))
    return merged


def _replace(module: Any, name: str, replacement: object) -> None:
    assert (module, name) in REPLACED, f"add {name} to REPLACED, which a test checks"
    setattr(module, name, replacement)


class _PredictedCommands(list[str]):
    """Commands of an operation that has not run yet. Its length comes from `changed`."""

    def __init__(self, changed: Callable[[], bool]) -> None:
        super().__init__()
        self._changed = changed

    def __bool__(self) -> bool:
        return True

    def __len__(self) -> int:
        return int(self._changed())


class NotRunYet(Exception):
    """The output of an operation is read in a prediction. The message is that operation's name."""


class _UnknownOutput(CommandOutput):
    def __init__(self, operation: str) -> None:
        self._operation = operation

    def __getattr__(self, name: str) -> Any:
        raise NotRunYet(self._operation)


def pretend_done(meta: OperationMeta, changed: Callable[[], bool], name: str = "") -> None:
    """Make `meta.did_change()` return the prediction, for the `_if` of later operations.

    Give the `name` of an operation that may run, so that its output raises NotRunYet. Otherwise it is empty.
    """
    meta._success = True
    meta._commands = _PredictedCommands(changed)
    meta._combined_output = _UnknownOutput(name) if name else CommandOutput([])


@contextmanager
def pretending_changes(metas: Iterable[OperationMeta]) -> Iterator[None]:
    """Make `did_change()` of these operations true for a while."""
    with ExitStack() as stack:
        for meta in metas:
            stack.callback(vars(meta).update, _success=meta._success, _commands=meta._commands)
            vars(meta).update(_success=True, _commands=_PredictedCommands(lambda: True))
        yield


def announced_change(meta: OperationMeta) -> bool | None:
    """The answer of `will_change`; None if the project's code has not asked."""
    return meta._maybe_is_change


def announce_change(meta: OperationMeta) -> None:
    """Make `will_change` true."""
    meta._maybe_is_change = True


def call_of(data: StateOperationHostData) -> tuple[str, dict[str, Any]]:
    """The name of an operation's function, and its arguments by name. pyinfra keeps them only in a closure."""
    call = _closure(data)
    names = call["func"].__code__.co_varnames
    return call["func"].__name__, {**dict(zip(names, call["args"], strict=False)), **call["kwargs"]}


def last_command(meta: OperationMeta) -> Any:
    """The last command that an operation has run; None if it has not ended, or had none."""
    return meta._commands[-1] if meta._commands else None


def full_name(data: StateOperationHostData) -> str:
    """The module and the name of an operation's function."""
    function = _closure(data)["func"]
    return f"{function.__module__}.{function.__name__}"


def has_known_effects(data: StateOperationHostData) -> bool:
    """Whether an operation is an idempotent one of pyinfra or primetime, or only reloads systemd."""
    name = full_name(data)
    return name.startswith(("pyinfra.", "primetime.")) and (is_idempotent(data) or name.endswith(".daemon_reload"))


def is_idempotent(data: StateOperationHostData) -> bool:
    """Whether an operation's decorator calls it idempotent."""
    return bool(_closure(data)["func"].is_idempotent)


@contextmanager
def switched_off(data: StateOperationHostData, names: Iterable[str]) -> Iterator[bool]:
    """Set these keyword arguments of an operation to False for a while. Yields whether any of them was on."""
    call = _closure(data)
    given = dict(call["kwargs"])
    parameters = list(shared_work.signature(call["func"]).parameters.values())[len(call["args"]) :]
    on = [each.name for each in parameters if each.name in names and given.get(each.name, each.default)]
    call["kwargs"].update(dict.fromkeys(on, False))
    try:
        yield bool(on)
    finally:
        call["kwargs"].clear()
        call["kwargs"].update(given)


def _closure(data: StateOperationHostData) -> dict[str, Any]:
    generator: Any = data.command_generator
    while isinstance(generator, functools.partial):  # a wrapper of ours
        generator = generator.args[0]
    cells = zip(generator.__code__.co_freevars, generator.__closure__, strict=True)
    return {name: cell.cell_contents for name, cell in cells}


def undo_pretend_done(meta: OperationMeta) -> None:
    """Undo `pretend_done`."""
    meta._success = meta._commands = meta._combined_output = None
