"""Runs pyinfra. Standard input has the arguments as a JSON list, as in `_arguments`.

Prints JSON lines: {"progress": "..."} while it works, then the result. pyinfra's log goes to standard error.
"""

import gc

from gevent import events, monkey

gc.set_threshold(50_000, 20, 100)  # as in primetime/__main__.py
events.notify_and_call_entry_points = events.notify  # else gevent searches for plugins 28 times
monkey.patch_all()

import sys  # noqa: E402

sys.modules["invoke"] = None  # type: ignore[assignment]  # paramiko can do without, and it takes 0.05 s

import argparse  # noqa: E402
import json  # noqa: E402
import logging  # noqa: E402
import os  # noqa: E402
from collections.abc import Callable, Sequence  # noqa: E402
from contextlib import suppress  # noqa: E402
from functools import partial  # noqa: E402
from pathlib import Path  # noqa: E402
from typing import Any  # noqa: E402

import pyinfra  # noqa: E402
from pyinfra.api.config import Config  # noqa: E402
from pyinfra.api.connect import disconnect_all  # noqa: E402
from pyinfra.api.exceptions import PyinfraError  # noqa: E402
from pyinfra.api.inventory import Inventory as Hosts  # noqa: E402
from pyinfra.api.state import StateStage  # noqa: E402
from pyinfra.context import ctx_config, ctx_host, ctx_inventory, ctx_state  # noqa: E402
from pyinfra_cli.exceptions import CliError, UnexpectedExternalError  # noqa: E402
from pyinfra_cli.util import exec_file, load_func  # noqa: E402

from primetime.artifacts import role_packages  # noqa: E402
from primetime.converge import pyinfra_patches  # noqa: E402
from primetime.converge.dry_run import saved_plan  # noqa: E402
from primetime.converge.dry_run.differences import Masks  # noqa: E402
from primetime.converge.dry_run.plan import changes, performed_changes, planned_operations  # noqa: E402
from primetime.converge.dry_run.prediction import Predictor  # noqa: E402
from primetime.converge.engine import scheduler  # noqa: E402
from primetime.converge.engine.connect import connect  # noqa: E402
from primetime.converge.engine.progress import Watch  # noqa: E402
from primetime.converge.engine.project_roles import ProjectState, remaining  # noqa: E402
from primetime.converge.engine.report import refusal  # noqa: E402
from primetime.converge.engine.skip_dependents import Dependants, parts_of  # noqa: E402
from primetime.converge.engine.working_folder import working_folder  # noqa: E402
from primetime.converge.facts import fast_ssh, unchanged  # noqa: E402
from primetime.converge.facts.prefetch import Prefetcher  # noqa: E402
from primetime.converge.facts.server_ssh import ServerSSH, UncachedServerSSH  # noqa: E402
from primetime.converge.facts.uncached import UncachedSSH  # noqa: E402
from primetime.converge.guest import Guard  # noqa: E402
from primetime.converge.removal.operations import Removals  # noqa: E402
from primetime.core import program  # noqa: E402
from primetime.core.errors import NotAsDeclared, PrimetimeError, UsageError  # noqa: E402
from primetime.core.masking import masked  # noqa: E402
from primetime.core.paths import search_path  # noqa: E402
from primetime.core.plurals import plural  # noqa: E402
from primetime.inventory.host_data import check_host_data, groups_of  # noqa: E402
from primetime.inventory.live import live  # noqa: E402
from primetime.inventory.locator import locator_of  # noqa: E402
from primetime.inventory.model import Inventory  # noqa: E402
from primetime.rolespec.group_data import group_data  # noqa: E402
from primetime.topology import Topology, load  # noqa: E402
from primetime.topology.secrets import topology as secrets  # noqa: E402


def print_message(message: dict[str, Any]) -> None:
    print(masked(json.dumps(message)), flush=True)


def main() -> None:
    arguments = _arguments()
    program.work_on(arguments.topology)
    logging.basicConfig(stream=sys.stderr, level=logging.WARNING, format="%(message)s")
    pyinfra_patches.install()
    pyinfra.is_cli = True  # makes pyinfra order operations by their line in deploy.py
    try:
        reads = unchanged.Reads()
        if arguments.remember:
            reads.begin()
        inventory = live(load(arguments.topology), here=bool(arguments.here))
        limit = arguments.limit.split(",") if arguments.limit else []
        inventory.topology.require_nodes(limit)
        state = _state(inventory, limit, arguments.here, use_cache=not arguments.no_cache)
        try:
            masks = Masks(lambda: _secrets(inventory.topology))
            saved = partial(saved_plan.require_same, Path(arguments.plan), inventory.topology.file)
            depends = unchanged.Dependencies(inventory, reads)
            print_message(_converge(state, inventory, depends, arguments, masks, saved if arguments.plan else None))
        finally:
            disconnect_all(state)
    except (PrimetimeError, PyinfraError, CliError, UnexpectedExternalError) as error:
        cause = error.exception if isinstance(error, UnexpectedExternalError) else error
        if isinstance(cause, PrimetimeError):
            print_message({"error": cause.message, "hint": cause.hint, "exit_code": cause.exit_code})
        else:
            print_message({"error": f"pyinfra: {_error_message(error)}", "exit_code": 1})


def _secrets(topology: Topology) -> list[str]:
    """All values that must be masked."""
    found = (secrets.store(topology).get(name) for name in secrets.declared(topology))
    return [value.text for value in found if value]


def _arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser()
    parser.add_argument("topology")
    parser.add_argument("--dry", action="store_true")
    parser.add_argument("--purge", action="store_true")
    parser.add_argument("--limit", default="")
    parser.add_argument("--plan", default="")
    parser.add_argument("--no-cache", action="store_true")
    parser.add_argument("--remember", action="store_true")
    parser.add_argument("--here", default="")
    return parser.parse_args(json.load(sys.stdin))


def _error_message(error: Exception) -> str:
    if isinstance(error, UnexpectedExternalError):
        # pyinfra wraps exceptions of deploy files; the cause is more useful than the wrapper
        return f"{error.filename}: {type(error.exception).__name__}: {error.exception}"
    return str(error)


def _state(inventory: Inventory, limit: list[str], here: str, *, use_cache: bool = True) -> ProjectState:
    """The pyinfra state of the live hosts, with validated group_data, not yet connected."""
    groups = groups_of(inventory, here)
    state = ProjectState(check_for_changes=True)
    state.cwd = str(working_folder())
    os.chdir(state.cwd)  # templates import files relative to the current folder
    ctx_state.set(state)
    overrides = group_data()
    named = {name: (hosts, dict(overrides.get(name, {}))) for name, hosts in groups.items() if name != "all"}
    hosts = Hosts((groups["all"], dict(overrides.get("all", {}))), **named)
    over_ssh = fast_ssh.FastSSH if use_cache else UncachedSSH
    if locator_of(inventory.topology).needs_openssh(bool(here)):
        over_ssh = ServerSSH if use_cache else UncachedServerSSH
    for host in hosts:
        check_host_data(pyinfra_patches.merge_data(host), host.name)
        host.connector_cls = fast_ssh.NamedLocalConnector if here else over_ssh
    config = Config(DIFF=True)
    ctx_config.set(config)
    ctx_inventory.set(hosts)
    config.lock_current_state()
    state.init(hosts, config, initial_limit=[hosts.get_host(name) for name in limit] if limit else None)
    return state


def _converge(
    state: ProjectState,
    inventory: Inventory,
    depends: unchanged.Dependencies,
    arguments: argparse.Namespace,
    masks: Masks,
    check: Callable[[Sequence[dict[str, Any]]], None] | None,
) -> dict[str, Any]:
    dry, watch, dependants = arguments.dry, Watch(print_message), Dependants()
    for handler in (watch, dependants):
        state.add_callback_handler(handler)  # type: ignore[no-untyped-call]
    state.set_stage(StateStage.Connect)
    down = connect(state, inventory)
    watch.note_lost(state, "connect")
    state.set_stage(StateStage.Prepare)
    print_message({"progress": f"reading the state of {plural(len(state.active_hosts), 'host')}"})
    questions = Prefetcher(depends.topology, state.active_hosts, arguments.remember)
    questions.prefetch()
    _prepare(state)
    removals = Removals(state, inventory, arguments.purge, record_only=bool(arguments.here))
    if removals.refused and not dry:
        raise NotAsDeclared(refusal(removals.refused))
    watch.note_lost(state, "read its state")
    number = sum(len(ops) for ops in state.ops.values())
    foreseen = Predictor(state, parts_of(state)).predict()
    questions.remember()
    wanted = changes(foreseen)
    plan = planned_operations(state, foreseen, masks) if dry or check else []
    if check:
        check(plan)
    print_message({"progress": f"{len(wanted)} of {number} operations will change something"})
    # Without any change, no operation can depend on an earlier one, so the plan is exact.
    undone = []
    if not dry and wanted:
        guard = Guard(state, foreseen)
        guard.begin()
        removals.record_beginning()
        state.set_stage(StateStage.Execute)
        watch.expect(state, frozenset(each.operation for each in foreseen if each.outcome != "same"))
        dependants.begin(state)
        with suppress(PyinfraError):
            scheduler.run_ops(state, dependants.parts, removals.first_phases())
        watch.settle(state)
        watch.save_durations()
        undone = guard.end()
    failures = [*watch.failures, *undone, *([] if dry else removals.record_end())]
    failures += [{"host": name, "operation": "connect", "said": f"it {why}"} for name, why in down.items()]
    is_settled = not (wanted or failures or removals.refused or removals.has_written or removals.left())
    return {
        "operations": number,
        "changes": wanted if dry else performed_changes(state),
        "plan": plan,
        "failures": failures,
        "down": list(down),
        "refused": removals.refused,
        "left": removals.left(),
        "not_tried": [vars(left_out) for left_out in dependants.not_tried],
        "depends_on": depends.found(questions.digests()) if is_settled and arguments.remember else None,
    }


def _prepare(state: ProjectState) -> None:
    """Load primetime's deploy.py for every host, then the user's own, then the roles that it leaves out.

    Exceptions are ignored on a host that became unreachable, since they are a consequence.
    """

    def load(apply: Callable[[], object]) -> None:
        try:
            apply()
        except SyntaxError as error:
            raise UsageError(f"{error.filename}:{error.lineno}: syntax error: {error.msg}") from None
        except Exception:
            if ctx_host.get() not in state.failed_hosts:
                raise

    role_packages.activate()
    for number, place in enumerate(search_path()):
        if (place / "deploy.py").is_file():
            state.current_deploy_filename, state.current_op_file_number = str(place / "deploy.py"), number
            load_func(state, load, partial(exec_file, state.current_deploy_filename))
    for apply in remaining(state, len(search_path())):
        load_func(state, load, apply)


if __name__ == "__main__":
    main()
    gc.freeze()  # otherwise Python searches all objects for garbage before it exits
