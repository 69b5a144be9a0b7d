"""Runs the operations of a prepared converge, phase by phase, so that any moment is a safe place to stop.

Each phase begins only when the one before has succeeded:

1. Drain the roles that leave their hosts, and install the new daemons of an existing store. Nothing is stopped yet.
2. Record that the store's members change, and that roles leave.
3. Remove these roles.
4. Apply the roles: primetime's and the project's, in their order.
5. Set aside the data of members that have left. That cannot be undone, so no host may have failed.
"""

from __future__ import annotations

from collections.abc import Collection, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass
from itertools import groupby

from pyinfra.api.exceptions import PyinfraError
from pyinfra.api.host import Host
from pyinfra.api.state import StateStage

from primetime.converge.dry_run.plan import changes
from primetime.converge.dry_run.prediction import Prediction
from primetime.converge.engine import installation, scheduler
from primetime.converge.engine.member_step import MemberStep
from primetime.converge.engine.progress import ProgressTracker
from primetime.converge.engine.skip_dependents import Dependants
from primetime.converge.guest import ServerSafetyNet
from primetime.converge.lockout_watch import LockoutWatch
from primetime.converge.operation_names import operation_name
from primetime.converge.project_code import running
from primetime.converge.project_code.state import ProjectState
from primetime.converge.removal.operations import Removals
from primetime.converge.removal.steps import Phase
from primetime.core.messages.progress import Progress

NOT_INSTALLED = "a new daemon of the store could not be installed, so no host has got or lost a role"


@dataclass(frozen=True)
class Execution:
    """A prepared converge. It has no `step` on a host that converges itself."""

    state: ProjectState
    removals: Removals  # the operations that take roles from hosts, by phase
    step: MemberStep | None  # the change of the store's members
    tracker: ProgressTracker  # shows progress, and collects failures
    dependants: Dependants  # knows the role of each operation, and skips those whose role needs a failed one
    progress: Progress

    def run(self, predictions: Sequence[Prediction]) -> list[dict[str, str]]:
        """Run the operations. Returns a failure for each change that had to be undone."""
        state = self.state
        state.set_stage(StateStage.Execute)
        state.is_executing = True
        self.dependants.begin(state)
        # Without any change, no built-in operation can depend on an earlier one, so their plan is exact.
        order = state.get_op_order() if changes(predictions) else state.project_order
        installs = self._choose_installs(order)
        safety_net = ServerSafetyNet(state, predictions)
        lockout_watch = LockoutWatch(state)
        safety_net.begin()
        state.before_command += [safety_net.before_command, lockout_watch.before_command]
        self._announce([*_in_order(order, installs), *order], predictions)
        with suppress(PyinfraError):  # no host remains
            self._run_phases(order, installs)
        self.tracker.failures.collect(state)
        self.tracker.save_durations()
        undone = lockout_watch.end()
        self.tracker.failures.put_back(state)
        return undone

    def _run_phases(self, order: Sequence[str], installs: Mapping[Host, Collection[str]]) -> None:
        of_phase = {phase: self._of_phase(order, phase) for phase in Phase}
        apart = {*of_phase[Phase.DRAIN], *of_phase[Phase.REMOVE], *of_phase[Phase.END]}
        if not self._prepare(of_phase[Phase.DRAIN], _in_order(order, installs), installs):
            return
        if self.step:
            self.step.begin(self.progress)
        self.removals.record_beginning()
        if not self._run(of_phase[Phase.REMOVE]):
            return
        has_ended = self._apply_roles([name for name in order if name not in apart])
        if has_ended and not self.state.failed_hosts:
            self._run(of_phase[Phase.END])

    def _prepare(self, drains: list[str], early: list[str], installs: Mapping[Host, Collection[str]]) -> bool:
        """Drain, and install. That can take minutes, so the step checks its members before and after."""
        if not (drains or early):
            return True
        if self.step:
            self.step.check(self.progress)
        self.removals.record_base(installs)
        if not self._run(drains):
            return False
        is_installed = self._run(early, installs)
        if not is_installed:
            self.state.warnings.append(NOT_INSTALLED)
        return is_installed

    def _apply_roles(self, order: Sequence[str]) -> bool:
        """False if the project's code has stopped the converge."""
        for is_own, names in groupby(order, self.state.declared_at.__contains__):
            if not is_own:
                self._run(list(names))
            elif not running.run(self.state, self.tracker, self.dependants):
                return False
        return True

    def _run(self, operations: Sequence[str], only: Mapping[Host, Collection[str]] | None = None) -> bool:
        parts = {name: self.dependants.parts[name] for name in operations}
        return scheduler.run_ops(self.state, parts, only)

    def _of_phase(self, order: Sequence[str], phase: Phase) -> list[str]:
        operations = self.removals.of_phase(phase)
        return [name for name in order if name in operations]

    def _choose_installs(self, order: Sequence[str]) -> dict[Host, list[str]]:
        """By host, the operations that run early. Only those of built-in roles that stay may do so."""
        of_project = set(self.state.declared_at)
        of_removals = {name for phase in Phase for name in self.removals.of_phase(phase)}
        candidates = [name for name in order if name not in of_project and name not in of_removals]
        parts = {name: self.dependants.parts[name] for name in candidates}
        return installation.choose(self.state, parts) if parts else {}

    def _announce(self, order: Sequence[str], predictions: Sequence[Prediction]) -> None:
        """Tell the estimate of the remaining time which operations will change a host, and for which nobody knows."""
        predicted = {each.operation for each in predictions}
        changing = {each.operation for each in predictions if each.outcome != "same" and not each.unlikely}
        of_project = {operation_name(self.state, name) for name in self.state.project_order}
        unknown = of_project - predicted  # a project's operation may be evaluated only in its turn
        if self.removals.new_hosts():  # on which everything changes
            changing |= unknown
            unknown = set()
        self.tracker.expect(self.state, order, frozenset(changing), frozenset(unknown))


def _in_order(order: Sequence[str], installs: Mapping[Host, Collection[str]]) -> list[str]:
    chosen = set[str]().union(*installs.values())
    return [name for name in order if name in chosen]
