"""Runs pyinfra, in the process that startup.py has prepared.

Standard input has the arguments as a JSON list, as in `_arguments`. messages.py has the output.
"""

from __future__ import annotations

import argparse
import json
import os
from contextlib import ExitStack
from dataclasses import dataclass
from functools import partial
from pathlib import Path
from typing import Any

import pyinfra
from pyinfra.api.connect import disconnect_all
from pyinfra.api.exceptions import PyinfraError
from pyinfra.api.state import StateStage
from pyinfra_cli.exceptions import CliError, UnexpectedExternalError

from primetime.converge import admissions, masked_secrets, pyinfra_patches
from primetime.converge.dry_run import saved_plan
from primetime.converge.dry_run.differences import Masks
from primetime.converge.dry_run.plan import changes, performed_changes, planned_operations, planned_stops
from primetime.converge.dry_run.prediction import Prediction
from primetime.converge.engine import falling_limits, preparation, quoting
from primetime.converge.engine.change_stream import ChangeStream
from primetime.converge.engine.connect import connect
from primetime.converge.engine.execution import Execution
from primetime.converge.engine.member_step import MemberStep
from primetime.converge.engine.messages import Messages
from primetime.converge.engine.progress import ProgressTracker
from primetime.converge.engine.ran_before import RanBefore
from primetime.converge.engine.report import BEGINS, LOWERS, STOPS, Change, Planned, refusal
from primetime.converge.engine.skip_dependents import Dependants
from primetime.converge.facts.prefetch import Prefetcher
from primetime.converge.origins import parts_of
from primetime.converge.project_code import loading, ordinary_packages, repetition, services
from primetime.converge.project_code.prediction import ProjectPredictor
from primetime.converge.project_code.state import ProjectState
from primetime.converge.put_back import watch
from primetime.converge.removal.operations import Removals
from primetime.core import program
from primetime.core.errors import NotAsDeclared, PrimetimeError
from primetime.core.hosts import host_knowledge
from primetime.core.plurals import plural
from primetime.inventory.host_releases import observed
from primetime.inventory.live import live
from primetime.inventory.model import Inventory
from primetime.inventory.records import member_record
from primetime.topology import Topology, handover
from primetime.topology.secrets import topology as secrets


def main() -> None:
    messages = Messages()
    pyinfra_patches.install()
    arguments = _arguments()
    program.select_topology(arguments.topology)
    pyinfra.is_cli = True  # makes pyinfra order operations by their line in deploy.py
    try:
        with ExitStack() as stack:
            stack.enter_context(host_knowledge.of_command())
            topology = stack.enter_context(handover.pinned(handover.decode(arguments.loaded)))
            limit = arguments.limit.split(",") if arguments.limit else []
            inventory, step = _find_hosts(topology, limit, arguments.here)
            state = preparation.create_state(inventory, limit, arguments.here, use_cache=not arguments.no_cache)
            state.confines_errors = arguments.confine_errors
            stack.callback(disconnect_all, state)
            if loading.has_deploys(state):
                stack.enter_context(messages.showing_log(lambda: state.is_plain))
            read_secrets = partial(quoting.read_secrets, inventory.topology)
            last_error = partial(quoting.read_last_error, inventory)
            tracker = ProgressTracker(messages.send, read_secrets, last_error=last_error)
            with tracker.naming_long_waits():
                result = Run(state, inventory, step, arguments, messages, tracker, Dependants()).perform()
            messages.send(result)
    except (PrimetimeError, PyinfraError, CliError, UnexpectedExternalError) as error:
        messages.send(_error_result(error))


@dataclass(frozen=True)
class Run:
    """One run of deploy.py on the hosts. It has no `step` on a host that converges itself."""

    state: ProjectState
    inventory: Inventory
    step: MemberStep | None
    arguments: argparse.Namespace
    messages: Messages
    tracker: ProgressTracker
    dependants: Dependants

    def perform(self) -> dict[str, Any]:
        """Returns the result that run.py makes a report of."""
        down = self._connect()
        self._confirm_lowered_limits()
        prefetcher = self._prefetch_facts()
        installed = self._install_ordinary_packages()
        due = preparation.add_operations(self.state)
        removals = self._add_removals()
        operations = sum(len(of_host) for of_host in self.state.ops.values())
        predictions = self._predict()
        prefetcher.remember()
        plan = self._make_plan(predictions)
        self._require_saved_plan(plan)
        self._announce_stops(predictions)
        self._announce(predictions, operations)
        ran_before = RanBefore()
        undone = self._execute(predictions, removals, ran_before)
        if not self.arguments.dry:
            due.end()
        failures = self._finish(undone, removals, down)
        changed = self._list_changes(predictions, installed)
        return {
            "operations": operations,
            "changes": changed,
            "always_runs": repetition.declared_among([(each.host, each.operation) for each in changed], self.state),
            "services": services.kept_running(self.state),
            "ran_before": ran_before.list_services(),
            "unproved": watch.list_unproved(self.state),
            "role_errors": self.state.role_errors,
            "warnings": [*self.state.warnings, *masked_secrets.list_warnings()],
            "plan": plan,
            "later_steps": self.step.remaining if self.step else [],
            "failures": failures,
            "new_hosts": removals.new_hosts(),
            "down": list(down),
            "refused": removals.refused,
            "left": removals.remaining_data(),
            "stays": removals.lasting_effects(),
            "open_access": removals.open_access(),
            "kept": removals.spared_paths(),
            "not_tried": [vars(left_out) for left_out in self.dependants.not_tried],
        }

    @property
    def _needs_plan(self) -> bool:
        """Without a plan, the project's operations are evaluated only in their turn."""
        return bool(self.arguments.dry or self.arguments.plan)

    def _connect(self) -> dict[str, str]:
        """Returns the hosts that are down, each with its reason."""
        for handler in (self.tracker, self.dependants):
            self.state.add_callback_handler(handler)  # type: ignore[no-untyped-call]
        self.state.set_stage(StateStage.Connect)
        down = connect(self.state, self.inventory)
        self.tracker.failures.note_unreachable(self.state, "connect")
        if self.step and not self.arguments.dry:
            unreachable = {str(host.name) for host in self.state.failed_hosts}
            self.step.require_hosts(sorted({*down, *unreachable}))
        return down

    def _confirm_lowered_limits(self) -> None:
        """Before any fact is read, because the operator may take minutes to answer."""
        hosts = falling_limits.find_hosts(self.state, self.inventory) if self.arguments.check_limits else []
        if hosts:
            self._ask_parent({LOWERS: hosts})

    def _ask_parent(self, message: dict[str, Any]) -> None:
        """Wait until the parent lets the converge go on. To refuse, it ends this process."""
        self.messages.send(message)
        if not self.arguments.wait_for_parent():
            raise PrimetimeError("the command has ended without letting the converge go on")

    def _prefetch_facts(self) -> Prefetcher:
        self.state.set_stage(StateStage.Prepare)
        self._announce_reading()
        prefetcher = Prefetcher(self.inventory.topology.name, self.state.active_hosts)
        prefetcher.prefetch()
        return prefetcher

    def _announce_reading(self) -> None:
        self.tracker.begin_phase(f"reading the state of {plural(len(self.state.active_hosts), 'host')}")

    def _install_ordinary_packages(self) -> list[Change]:
        if self._needs_plan:
            return []
        installed = ordinary_packages.install(self.state, self.tracker.begin_phase)
        if installed:
            self._announce_reading()
        return installed

    def _add_removals(self) -> Removals:
        removals = Removals(self.state, self.inventory, self.arguments.purge, record_only=bool(self.arguments.here))
        if removals.refused and not self.arguments.dry:
            raise NotAsDeclared(refusal(removals.refused))
        return removals

    def _predict(self) -> list[Prediction]:
        parts = parts_of(self.state)
        if not self._needs_plan:
            parts = {name: part for name, part in parts.items() if name not in self.state.declared_at}
        has_converged = self.arguments.dry and bool(self.arguments.here)
        predictions = ProjectPredictor(self.state, parts, has_converged).predict()
        self.tracker.failures.note_unreachable(self.state, "read its state")
        return predictions

    def _make_plan(self, predictions: list[Prediction]) -> list[dict[str, Any]]:
        if not self._needs_plan:
            return []
        masks = Masks(lambda: _secrets(self.inventory.topology))
        return planned_operations(self.state, predictions, masks)

    def _require_saved_plan(self, plan: list[dict[str, Any]]) -> None:
        if self.arguments.plan:
            as_saved = [Planned(**planned).to_json() for planned in plan]
            saved_plan.require_same(Path(self.arguments.plan), self.inventory.topology.file, as_saved)

    def _announce_stops(self, predictions: list[Prediction]) -> None:
        stops = [*admissions.list_stops(self.state.inventory.get_active_hosts()), *planned_stops(predictions)]
        if stops and not self.arguments.here:
            self._ask_parent({STOPS: stops})

    def _announce(self, predictions: list[Prediction], operations: int) -> None:
        text = f"{len(changes(predictions))} of {len(predictions)} operations will change something"
        if self.state.project_order and not self._needs_plan:
            text += f"; the project has {operations - len(predictions)} more"
        self.tracker.begin_phase("")
        self.tracker.show(text)

    def _execute(
        self, predictions: list[Prediction], removals: Removals, ran_before: RanBefore
    ) -> list[dict[str, str]]:
        """Returns a failure for each change that had to be undone."""
        if self.arguments.dry or not self.state.active_hosts:
            return []
        will_change = bool(changes(predictions))
        self._ask_parent({BEGINS: True})
        if will_change or self.state.project_order:
            stream = ChangeStream(self.messages.send, removals.new_hosts())
            self.state.add_callback_handler(stream)  # type: ignore[no-untyped-call]
            self.state.before_command.append(ran_before.before_command)
            execution = Execution(self.state, removals, self.step, self.tracker, self.dependants, self._progress)
            return execution.run(predictions)
        if self.step:
            self.step.begin(self._progress)
        return []

    def _finish(self, undone: list[dict[str, str]], removals: Removals, down: dict[str, str]) -> list[dict[str, Any]]:
        """Record the removals and, after a success, the end of the step. Returns all failures."""
        failures = [*self.tracker.failures.found, *undone]
        if not self.arguments.dry:
            failures += removals.record_end({each.host for each in self.dependants.not_tried})
        failures += [{"host": name, "operation": "connect", "said": f"it {why}"} for name, why in down.items()]
        if self.step and not (self.arguments.dry or failures):
            self.step.end()
        return failures

    def _list_changes(self, predictions: list[Prediction], installed: list[Change]) -> list[Change]:
        changed = changes(predictions) if self.arguments.dry else performed_changes(self.state)
        only_installed = [change for change in installed if change not in changed]
        return [*only_installed, *changed]

    def _progress(self, text: str) -> None:
        self.messages.send({"progress": text})


def _find_hosts(topology: Topology, limit: list[str], here: str) -> tuple[Inventory, MemberStep | None]:
    """The live hosts, with the roles that they have in this step of a change of the store's members."""
    inventory = live(topology, here=bool(here))
    inventory.topology.require_nodes(limit)
    inventory = observed(inventory, limit)
    if here:
        return member_record.on_instance(inventory), None
    step = MemberStep(inventory, limit)
    return step.inventory, step


def _secrets(topology: Topology) -> list[str]:
    """All values that must be masked."""
    values = (secrets.store(topology).get(name) for name in secrets.declared(topology))
    return [value.text for value in values if value]


def _arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser()
    parser.add_argument("topology")
    parser.add_argument("loaded")  # from handover.encode
    parser.add_argument("--dry", action="store_true")
    parser.add_argument("--confine-errors", action="store_true")
    parser.add_argument("--check-limits", action="store_true")
    parser.add_argument("--purge", action="store_true")
    parser.add_argument("--limit", default="")
    parser.add_argument("--plan", default="")
    parser.add_argument("--no-cache", action="store_true")
    parser.add_argument("--here", default="")
    parent = os.fdopen(os.dup(0))
    os.dup2(os.open(os.devnull, os.O_RDONLY), 0)  # a role that reads its input must not wait
    return parser.parse_args(json.loads(parent.readline()), argparse.Namespace(wait_for_parent=parent.readline))


def _error_result(error: Exception) -> dict[str, Any]:
    if isinstance(error, UnexpectedExternalError):
        # pyinfra wraps exceptions of deploy files. The wrapper has no message, and `str` fails for it.
        cause = error.exception
        message = f"{error.filename}: {type(cause).__name__}: {cause}"
    else:
        cause = error
        message = str(error)
    if isinstance(cause, PrimetimeError):
        return {"error": cause.message, "hint": cause.hint, "exit_code": cause.exit_code}
    return {"error": f"pyinfra: {message}", "exit_code": 1}
