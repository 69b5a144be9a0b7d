"""Lets on_host.py take part in the operations that write a service's files, start it and reload it.

It adds no operation. Their commands are exchanged only when they run, so a dry run shows what they do to the service,
and an operation that changes nothing costs nothing. This also works under plain pyinfra.
"""

from __future__ import annotations

import json
import shlex
from collections.abc import Callable, Iterator
from dataclasses import dataclass, field, replace
from functools import partial
from itertools import chain, islice
from typing import Any
from weakref import WeakKeyDictionary

import gevent
from pyinfra import host, state
from pyinfra.api import StringCommand
from pyinfra.api.arguments import CONNECTOR_ARGUMENT_KEYS
from pyinfra.api.command import PyinfraCommand
from pyinfra.api.host import Host
from pyinfra.api.operation import OperationMeta
from pyinfra.api.state import State, StateOperationHostData
from pyinfra.connectors.util import CommandOutput, OutputLine
from pyinfra.context import ctx_host
from pyinfra.facts.server import Command

from primetime.converge import host_programs
from primetime.converge.put_back import kept_files, on_host
from primetime.converge.put_back.changes import Change, list_versions
from primetime.converge.put_back.expectations import Expectation
from primetime.converge.restart import is_active, state_of
from primetime.core.messages.masking import masked
from primetime.drivers.ssh.site import PYTHON, source_of_call
from primetime.health import answers

DID_NOT_RUN = "Nothing was put back, because it did not run before this converge."
_LIST_KEPT = f"ls {kept_files.FOLDER} 2>/dev/null; ls -d {answers.SILENT.format('*')} 2>/dev/null || true"
LOGIN_WITHIN_S = 40  # less than the converge waits for a silent host
LOGIN_PAUSE_S = 0.5

Commands = Callable[[], Iterator[PyinfraCommand]]
Result = tuple[bool, CommandOutput]

_watches: WeakKeyDictionary[Host, dict[str, Watch]] = WeakKeyDictionary()
_with_copies: WeakKeyDictionary[Host, list[str]] = WeakKeyDictionary()  # a project's facts have no cache


def watch(service: str) -> Watch:
    """The one Watch of a service on this host."""
    name = service.removesuffix(".service")
    of_host = _watches.setdefault(ctx_host.get(), {})
    if name not in of_host:
        of_host[name] = Watch(name, is_active(name), _read_unfinished(name))
    return of_host[name]


def is_watched(of: Host, service: str) -> bool:
    """Whether a service on a host gets its last working files back."""
    return service.removesuffix(".service") in _watches.get(of, {})


def list_watches(of: Host) -> dict[str, Watch]:
    """The watched services of a host, by name."""
    return _watches.get(of, {})


def list_undone(of: Host) -> set[str]:
    """The hashes of the operations whose files a host has got back."""
    return set[str]().union(*(each.undone for each in _watches.get(of, {}).values()))


def is_tried(of: Host, op_hash: str) -> bool:
    """Whether an operation's start or reload is a trial already."""
    return any(op_hash in each.trials for each in _watches.get(of, {}).values())


def list_unproved(of: State) -> list[tuple[str, str]]:
    """(host, service) of each one that was started without a trial, or was silent after the last converge."""
    unproved = []
    for this in of.inventory:
        for name, each in _watches.get(this, {}).items():
            if each.is_first_started or answers.SILENT.format(name) in list_kept(this):
                unproved.append((str(this.name), name))
    return unproved


def list_readers(of: Host, path: str) -> dict[str, str]:
    """Service → `restart` or `reload`, for those that a change of this file concerns."""
    readers = {}
    for service, each in _watches.get(of, {}).items():
        actions = {action for root, action in each.applied_by if kept_files.is_within_any(path, [root])}
        if actions:
            readers[service] = "restart" if "restart" in actions else "reload"
    return readers


def list_kept(of: Host) -> list[str]:
    """The names in a host's folder of unfinished changes, and the paths of its marks of silent services."""
    if of not in _with_copies:
        _with_copies[of] = str(of.get_fact(Command, command=_LIST_KEPT) or "").split()
    return _with_copies[of]


def _confirm_by_login(this: Host) -> None:
    """The first login only finds the trial waiting, because it may have begun before the change."""
    from primetime.converge.guest import new_login  # imported late: plain pyinfra needs none of it

    for line in (f"test -e {on_host.AWAITS_LOGIN}", f"rm -f {on_host.AWAITS_LOGIN}"):
        while new_login(this, line):
            gevent.sleep(LOGIN_PAUSE_S)


def _read_unfinished(service: str) -> list[str]:
    if service not in list_kept(ctx_host.get()):
        return []
    source = source_of_call(on_host, "unfinished", service=service)
    keys: list[str] = json.loads(host.get_fact(Command, command=PYTHON, _stdin=source))
    return keys


@dataclass
class Watch:
    """A service in this converge. `unfinished` are the changes of an earlier one that it has not accepted."""

    service: str
    was_running: bool
    unfinished: list[str]
    has_started: Callable[[], bool] = lambda: False  # for an `_if`: whether this converge has started or restarted it
    undone: set[str] = field(default_factory=set)  # the hashes of the operations whose files were put back
    needs_login: bool = False  # whether a new login must confirm each restart, since the service could prevent it
    may_refuse: bool = False  # whether any answer is good, since it cannot serve until other hosts have restarted
    is_first_started: bool = False
    trials: set[str] = field(default_factory=set)  # the hashes of the operations that start or reload it
    applied_by: set[tuple[str, str]] = field(default_factory=set)  # (root of a change, `restart` or `reload`)
    deleted: list[str] = field(default_factory=list)  # files that are no longer declared, which a reload tries too
    _saved: dict[str, str] = field(default_factory=dict)  # the hash of each operation that has saved files → its root
    _writes: list[tuple[OperationMeta, Commands]] = field(default_factory=list)
    _is_withdrawn: bool = False  # it has its files back, because another host has failed
    _failure: Result | None = None

    def keep_before(self, *written: OperationMeta, by_reload: bool = False) -> list[str]:
        """Keep the files that these operations change. Returns their roots."""
        roots = []
        for operation in written:
            if data := _data_of(operation):
                change = Change.of(data, min(state.get_op_meta(operation._hash).names))
                roots.append(change.root)
                self._writes.append((operation, data.command_generator))
                if self._can_go_back:
                    data.command_generator = partial(self._saving, data.command_generator, change, operation._hash)
        self.applied_by |= {(root, "reload" if by_reload else "restart") for root in roots}
        return roots

    def try_starts(self, *operations: OperationMeta) -> None:
        """Let each command of these operations that starts or restarts the service be a trial."""
        starts = (f"systemctl start {self.service}", f"systemctl restart {self.service}")
        for operation in operations:
            self._exchange(operation, _Trial("start", starts))

    def try_reload(self, operation: OperationMeta, by: str, roots: list[str], loaded: str, refusal: str) -> None:
        """Let the command with the text `by` be a trial of the files in `roots`. outcome.Reload explains the rest."""
        arguments = {"roots": roots, "loaded": loaded, "refusal": refusal}
        self._exchange(operation, _Trial("reload", (by,), arguments))

    def try_without(self, paths: list[str], action: str, this: Host, given: Any) -> Result:
        """Restart or reload the service now, as a trial of the removal of these files."""
        arguments = {"roots": paths, "loaded": "", "refusal": ""}
        trial = _Trial("reload", (), arguments) if action == "reload" else _Trial("start", ())
        return self._run_trial(StringCommand(f"systemctl {action} {self.service}.service"), trial, this, given)

    def put_back_untaken(self, this: Host) -> tuple[list[str], str]:
        """As in on_host.py, if this converge has changed files on which no trial has decided. Raises PrimetimeError."""
        is_given_up = self._failure and on_host.RECOVERED not in self._failure[1].output_lines
        if is_given_up or self._saved.keys() <= self.undone:
            return [], ""
        keys, risk = host_programs.call(
            on_host, "put_back_untaken", this, service=self.service, versions=list_versions(this)
        )
        for op_hash, root in self._saved.items():
            if not risk and any(kept_files.is_within_any(key, [root]) for key in keys):
                self.undone.add(op_hash)
        return keys, risk

    def is_restart_unfinished(self) -> bool:
        """For an `_if`, since the role declares its reloads later."""
        reloaded = [root for root, action in self.applied_by if action == "reload"]
        return any(not kept_files.is_within_any(key, reloaded) for key in self.unfinished)

    def is_reload_unfinished(self, roots: list[str]) -> bool:
        return any(kept_files.is_within_any(key, roots) for key in self.unfinished)

    @property
    def _can_go_back(self) -> bool:
        return self.was_running or bool(self.unfinished)

    def _saving(self, generator: Commands, change: Change, op_hash: str) -> Iterator[PyinfraCommand]:
        commands = generator()
        if not state.is_executing:
            yield from commands
            return
        first = list(commands if change.is_folder else islice(commands, 1))
        if first:
            self._is_withdrawn = False
            self._saved[op_hash] = change.root
            keys = change.paths_in(first) if change.is_folder else [change.root]
            risk = "" if self.needs_login else change.find_risk()  # a host that admits no login is worse
            arguments = {"keys": keys, "risk": risk, "secrets": change.find_shared_secrets()}
            if change.is_link:
                yield host_programs.silent_call(on_host, "save_names", service=self.service, keys=keys, risk=risk)
            else:
                yield host_programs.silent_call(on_host, "save", service=self.service, **arguments)
        yield from chain(first, commands)

    def _exchange(self, operation: OperationMeta, trial: _Trial) -> None:
        if data := _data_of(operation):
            self.trials.add(operation._hash)
            data.command_generator = partial(self._trying, data.command_generator, trial, operation._hash)

    def _trying(self, generator: Commands, trial: _Trial, op_hash: str) -> Iterator[PyinfraCommand]:
        if self._is_withdrawn:
            return
        for command in generator():
            if state.is_executing and isinstance(command, StringCommand) and trial.is_for(command):
                yield _Exchanged(command, partial(self._try, command, trial, op_hash))
            else:
                yield command

    def _try(self, command: StringCommand, trial: _Trial, op_hash: str, this: Host, given: Any) -> Result:
        if self._failure:  # `_retries` must not succeed on the earlier files
            return self._failure
        is_first_start = trial.function == "start" and not self._can_go_back
        if is_first_start:
            is_done, output = self._without_start_limit(command).execute(this.state, this, given)
            self.is_first_started = True
        else:
            is_done, output = self._run_trial(command, trial, this, given)
        if is_done:
            return True, CommandOutput([])
        if any(each.line.startswith(on_host.PUT_BACK) for each in output):
            self._note_undone(trial.arguments.get("roots"))
        notes = [DID_NOT_RUN] if is_first_start else []
        if withdrawn := self._withdraw_from_waiting(this, op_hash):
            notes.append(f"Not restarted, and with the earlier files again: {', '.join(withdrawn)}.")
        lines = [OutputLine(each.buffer_name, masked(each.line)) for each in output]
        failure = False, CommandOutput([*lines, *(OutputLine("stderr", note) for note in notes)])
        self._failure = None if is_first_start else failure
        return failure

    def _without_start_limit(self, command: StringCommand) -> StringCommand:
        """Earlier crashes may have used up the unit's StartLimitBurst."""
        if state_of(f"{self.service}.service").get("ActiveState") not in ("failed", "activating"):
            return command
        return StringCommand(f"systemctl reset-failed {shlex.quote(self.service)};", command)

    def _run_trial(self, command: StringCommand, trial: _Trial, this: Host, given: Any) -> Result:
        expectation = Expectation.of(self.service, this)
        if self.may_refuse:
            expectation = replace(expectation, judge=None)
        expected = expectation.for_host(has_all_files=not self._list_later_writes())
        later = [name for name, other in _watches[this].items() if other is not self and other._is_ahead(this)]
        if later:
            expected["later"] = later
        arguments = {"command": command.get_raw_value(), "versions": list_versions(this), **trial.arguments}
        if "roots" in arguments:
            arguments["roots"] = [*arguments["roots"], *self.deleted]
        arguments |= {"expected": expected} if expected else {}
        is_done, output = self._attempt(trial, arguments, this, given)
        doubts = json.loads(output.stdout_lines[-1]) if is_done and output.stdout_lines else {}
        if not doubts:
            return is_done, output
        verdict = self._settle(doubts, expectation, this)
        result: Result = self._call(trial.function, **arguments, verdict=verdict).execute(this.state, this, given)
        return result

    def _settle(self, doubts: on_host.Doubts, expectation: Expectation, this: Host) -> on_host.Failure | bool:
        """A dependent may fail on new files of its own, or need them for this change. Then its own trial decides."""
        for unit, cause in doubts["stopped"].items():
            if not _watches[this][unit.removesuffix(".service")]._has_own_change():
                return on_host.stopped_dependent(self.service, unit, cause)
        problems = expectation.await_good_answers(this, doubts["answers"])
        return (f"{self.service} fails its probe", problems) if problems else True

    def _is_ahead(self, this: Host) -> bool:
        """Whether an operation that may start or reload the service is still to run."""
        operations = filter(None, map(this.state.ops[this].get, self.trials))
        return not all(data.operation_meta.is_complete() for data in operations)

    def _has_own_change(self) -> bool:
        try:
            return bool(self._saved or self.unfinished) or any(list(write()) for write in self._list_later_writes())
        except RuntimeError:  # its `_if` depends on an operation that has not run yet
            return True

    def _list_later_writes(self) -> list[Commands]:
        return [commands for operation, commands in self._writes if not operation.is_complete()]

    def _attempt(self, trial: _Trial, arguments: dict[str, Any], this: Host, given: Any) -> Result:
        logins = []
        if self.needs_login:
            arguments = {**arguments, "login_within_s": LOGIN_WITHIN_S}
            logins.append(gevent.spawn(_confirm_by_login, this))
        try:
            result: Result = self._call(trial.function, **arguments).execute(this.state, this, given)
        finally:
            gevent.killall(logins)
        return result

    def _note_undone(self, roots: list[str] | None = None) -> None:
        """Note that the files in `roots` were put back, or all."""
        for op_hash, root in self._saved.items():
            if roots is None or kept_files.is_within_any(root, roots):
                self.undone.add(op_hash)

    def _withdraw_from_waiting(self, failed: Host, op_hash: str) -> list[str]:
        """Hosts that wait for their turn already have the new files, on which their next start would fail."""
        if not failed.state.get_op_meta(op_hash).global_arguments["_serial"]:
            return []
        withdrawn = []
        for other in failed.state.inventory.get_active_hosts():
            data = failed.state.ops[other].get(op_hash)
            if other is failed or not is_watched(other, self.service) or not data or data.operation_meta.is_complete():
                continue
            given: Any = {
                name: value for name, value in data.global_arguments.items() if name in CONNECTOR_ARGUMENT_KEYS
            }
            is_done, output = self._call("withdraw", versions=list_versions(other)).execute(other.state, other, given)
            if is_done and json.loads(output.stdout_lines[-1]):
                _watches[other][self.service]._is_withdrawn = True
                _watches[other][self.service]._note_undone()
                withdrawn.append(str(other.name))
        return withdrawn

    def _call(self, function: str, **arguments: Any) -> StringCommand:
        source = source_of_call(on_host, function, service=self.service, **arguments)
        return StringCommand(PYTHON, _stdin=source, **host_programs.AS_ROOT)


@dataclass(frozen=True)
class _Trial:
    """The function of on_host.py that runs the commands with one of these `texts`."""

    function: str
    texts: tuple[str, ...]
    arguments: dict[str, Any] = field(default_factory=dict)

    def is_for(self, command: StringCommand) -> bool:
        return any(text in command.get_raw_value() for text in self.texts)


class _Exchanged(StringCommand):
    """Has the text of a command, and runs a function in its place."""

    def __init__(self, command: StringCommand, run: Callable[[Host, Any], Result]) -> None:
        super().__init__(command)
        self._run = run

    def execute(self, state: State, host: Host, connector_arguments: Any) -> Result:
        return self._run(host, connector_arguments)


def _data_of(operation: OperationMeta) -> StateOperationHostData | None:
    """None for an operation that this host does not have, as with `_run_once`."""
    data: StateOperationHostData | None = state.ops[ctx_host.get()].get(getattr(operation, "_hash", ""))
    return data
