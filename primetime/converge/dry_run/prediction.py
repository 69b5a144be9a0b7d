"""Predicts what each operation of a converge will do.

pyinfra evaluates operations before anything has changed. An earlier operation may still change the facts that were read
(footprint.py), or decide an `_if`. So there are three outcomes, and "same" is only for operations that no earlier
change can affect.
"""

from __future__ import annotations

import threading
from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from functools import partial
from typing import Any, Literal

from pyinfra.api import FileUploadCommand, FunctionCommand, StringCommand
from pyinfra.api.command import PyinfraCommand
from pyinfra.api.host import Host
from pyinfra.api.operation import OperationMeta
from pyinfra.api.state import State, StateOperationHostData

from primetime.converge import pyinfra_patches
from primetime.converge.dry_run.footprint import Footprint, may_change, undoes
from primetime.converge.each_host import on_each
from primetime.converge.operation_names import deploy_title, operation_name
from primetime.converge.origins import origins_of
from primetime.rolespec.dependencies import needing

Outcome = Literal["changes", "depends", "same"]
MAX_BRANCHES = 64  # combinations to try for an `_if`; with more, the outcome is unknown


@dataclass(frozen=True)
class Prediction:
    """The predicted outcome of an operation on a host. With `depends`, `on` names the operation that decides.

    An operation that `follows` has nothing to do unless an earlier one changes something. The other fields are as in
    Planned.
    """

    host: str
    operation: str
    outcome: Outcome
    on: str = ""
    follows: bool = False
    commands: tuple[PyinfraCommand, ...] = field(default=(), repr=False)
    repeats: str = ""
    deploy: str = ""
    group: str = ""
    unlikely: bool = False
    is_of_project: bool = False


@dataclass(frozen=True)
class _EarlierChange:
    """An earlier operation that will or may change something."""

    name: str
    host: str
    part: str
    touches: tuple[Footprint, ...]
    unlikely: bool


@dataclass(frozen=True)
class Evaluation:
    """The commands of an operation. `deciding`: an uncertain operation on which its `_if` depends.

    It `is_idle` if its `_if` needs a change that is unlikely. It `is_open` if its commands cannot be known yet.
    """

    commands: tuple[PyinfraCommand, ...]
    deciding: str
    runs_alone: bool
    repeats: str = ""
    is_idle: bool = False
    is_open: bool = False


class _Assumptions(threading.local):
    """Assumed outcomes of earlier operations, while an `_if` is evaluated. Each greenlet has its own."""

    def __init__(self) -> None:
        self.were_used = False  # it has asked whether an operation changed something
        self.nothing_changed = False
        self.likely_changed = False  # all has changed that is not unlikely
        self.outcomes: dict[str, bool] = {}  # of uncertain operations


class _UncertainOutcome(Exception):
    """Raised in an `_if` that depends on an operation with an uncertain outcome."""

    def __init__(self, key: str, operation: str) -> None:
        self.key = key
        self.operation = operation


class Predictor:
    """Predicts operations in execution order. `parts` maps each operation to its part (origins.py)."""

    def __init__(self, state: State, parts: Mapping[str, str]) -> None:
        self._state = state
        self._parts = parts
        every = set(parts.values())
        self._dependents = {part: needing(part, every) for part in every}
        self._earlier: list[_EarlierChange] = []
        self._planned = set[tuple[str, str]]()  # (host, command) of earlier operations
        self._assumptions = _Assumptions()
        self._pretended: list[OperationMeta] = []

    def predict(self) -> list[Prediction]:
        """Predict the operations of `parts` on every active host."""
        try:
            return list(self._predict_all(list(self._parts)))
        finally:
            for meta in self._pretended:
                pyinfra_patches.undo_pretend_done(meta)

    def _predict_all(self, order: Sequence[str]) -> Iterator[Prediction]:
        for op_hash in order:
            hosts = [host for host in self._state.inventory.get_active_hosts() if op_hash in self._state.ops[host]]
            for host, evaluated in on_each(hosts, partial(self._evaluate, op_hash)).items():
                prediction = self._predict(host, op_hash, evaluated)
                self._pretend(self._state.ops[host][op_hash].operation_meta, f"{host.name}: {op_hash}", prediction)
                yield prediction

    def _evaluate(self, op_hash: str, host: Host) -> Evaluation | None:
        """Run the code of an operation, which may read facts. None if its `_if` cannot hold."""
        data = self._state.ops[host][op_hash]
        conditions, deciding = self._outcomes(conditions_of(data))
        if conditions == {False}:
            return None
        commands = tuple(data.command_generator()) if data.operation_meta.will_change else ()
        runs_alone = self._holds_without_changes(conditions_of(data))
        if len(conditions) == 1:
            return Evaluation(commands, "", runs_alone)
        return Evaluation(commands, deciding, runs_alone, is_idle=not self._is_likely_to_hold(conditions_of(data)))

    def _predict(self, host: Host, op_hash: str, evaluated: Evaluation | None) -> Prediction:
        name = operation_name(self._state, op_hash)
        deploy = deploy_title(self._state, op_hash)
        group = origins_of(self._state).of(host, op_hash).group
        part = self._parts[op_hash]
        if evaluated is None:
            return Prediction(host.name, name, "same", deploy=deploy, group=group)
        commands = evaluated.commands
        on = evaluated.deciding or self._depends_on(host, part, fact_commands(host, op_hash), commands)
        outcome: Outcome = "depends" if on else "changes" if commands else "same"
        unlikely = outcome == "depends" and not self._is_likely(host, op_hash, evaluated)
        if outcome != "same":
            touches = tuple(map(Footprint.of_change, map(text_of, commands))) or fact_commands(host, op_hash)
            self._earlier.append(_EarlierChange(name, host.name, part, touches, unlikely))
        # A function on this machine finds nothing in a service that is down, which is not its own difference.
        own = {(host.name, text_of(command)) for command in commands if not isinstance(command, FunctionCommand)}
        follows = (outcome == "depends" and own <= self._planned) or not evaluated.runs_alone
        self._planned |= own
        return Prediction(host.name, name, outcome, on, follows, commands, evaluated.repeats, deploy, group, unlikely)

    def _is_likely(self, host: Host, op_hash: str, evaluated: Evaluation) -> bool:
        """Whether an operation with an uncertain outcome has work now, or a likely change gives it some."""
        if evaluated.is_idle:
            return False
        if evaluated.commands or evaluated.is_open:
            return True
        likely = [each for each in self._earlier if each.host == host.name and not each.unlikely]
        if any(undoes(each.touches, fact_commands(host, op_hash)) for each in likely):
            return True
        # A role's new package may bring the file or the service that the role does not want.
        _, arguments = pyinfra_patches.call_of(self._state.ops[host][op_hash])
        wants_absence = any(arguments.get(name) is False for name in ("present", "running", "enabled"))
        of_part = [each for each in likely if each.part == self._parts[op_hash]]
        return wants_absence and any(touched.packages for each in of_part for touched in each.touches)

    def _is_likely_to_hold(self, conditions: Sequence[Callable[[], bool]]) -> bool:
        """Whether `_if` would hold if no unlikely change happened, and all others did."""
        self._assumptions.likely_changed = True
        try:
            return all(condition() for condition in conditions)
        finally:
            self._assumptions.likely_changed = False

    def _holds_without_changes(self, conditions: Sequence[Callable[[], bool]]) -> bool:
        """Whether `_if` would hold if no earlier operation changed anything."""
        self._assumptions.nothing_changed = True
        try:
            return all(condition() for condition in conditions)
        finally:
            self._assumptions.nothing_changed = False

    def _depends_on(
        self, host: Host, part: str, facts: tuple[Footprint, ...], commands: Sequence[PyinfraCommand]
    ) -> str:
        """The last earlier operation that may change facts which this one has read, a likely one if possible."""
        written = {command.dest for command in commands if isinstance(command, FileUploadCommand)}
        # a changed file is written even if its folder changes too
        decisive = tuple(fact for fact in facts if written & fact.names) or facts
        of_host = [each for each in reversed(self._earlier) if each.host == host.name]
        for each in sorted(of_host, key=lambda each: each.unlikely):
            if may_change(each.touches, decisive):
                return each.name
        if commands and not any(isinstance(command, FunctionCommand) for command in commands):
            return ""  # it reads no facts, so it always runs
        if not facts:  # a Python function, which may use any host that its part depends on
            for each in reversed(self._earlier):
                if part in self._dependents[each.part] or (part, host.name) == (each.part, each.host):
                    return each.name
        return ""

    def _outcomes(self, conditions: Sequence[Callable[[], bool]]) -> tuple[set[bool], str]:
        """All possible results of `_if`, over the outcomes of uncertain operations, and the first of those."""
        outcomes = set[bool]()
        to_try = [dict[str, bool]()]
        first = ""
        for _ in range(MAX_BRANCHES):
            if not to_try or len(outcomes) == 2:
                return outcomes, first
            self._assumptions.outcomes = to_try.pop()
            try:
                outcomes.add(all(condition() for condition in conditions))
            except _UncertainOutcome as unknown:
                first = first or unknown.operation
                to_try += [{**self._assumptions.outcomes, unknown.key: answer} for answer in (False, True)]
        return {False, True}, first

    def _pretend(self, meta: OperationMeta, key: str, prediction: Prediction) -> None:
        def changed() -> bool:
            self._assumptions.were_used = True
            if self._assumptions.nothing_changed:
                return False
            if prediction.outcome != "depends":
                return prediction.outcome == "changes"
            if self._assumptions.likely_changed:
                return not prediction.unlikely
            if key not in self._assumptions.outcomes:
                raise _UncertainOutcome(key, prediction.operation)
            return self._assumptions.outcomes[key]

        self._pretended.append(meta)
        pyinfra_patches.pretend_done(meta, changed, "" if prediction.outcome == "same" else prediction.operation)


def fact_commands(host: Host, op_hash: str | None) -> tuple[Footprint, ...]:
    """The facts that an operation has read from its host. None stands for all code outside of operations."""
    connector: Any = host.connector
    return tuple(map(Footprint.of, connector.facts_by_operation.get(op_hash, ())))


def text_of(command: PyinfraCommand) -> str:
    """The text of a command, or the path of the file that it writes."""
    if isinstance(command, StringCommand):
        return command.get_raw_value()
    return str(getattr(command, "dest", ""))


def conditions_of(data: StateOperationHostData) -> list[Callable[[], bool]]:
    """The conditions of an operation's `_if`."""
    conditions = data.global_arguments.get("_if") or []
    return conditions if isinstance(conditions, list) else [conditions]
