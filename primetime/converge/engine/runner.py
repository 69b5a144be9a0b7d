"""Runs pyinfra. Standard input has the arguments as a JSON list, as in `_arguments`. messages.py has the output."""

import gc

from gevent import events, monkey

gc.set_threshold(50_000, 20, 100)  # as in primetime/__main__.py
events.notify_and_call_entry_points = events.notify  # else gevent searches for plugins 28 times
monkey.patch_all()

import sys  # noqa: E402

sys.modules["invoke"] = None  # type: ignore[assignment]  # paramiko can do without, and it takes 0.05 s

import argparse  # noqa: E402
import json  # noqa: E402
import os  # noqa: E402
from contextlib import ExitStack, suppress  # noqa: E402
from pathlib import Path  # noqa: E402
from typing import Any  # noqa: E402

import pyinfra  # noqa: E402
from pyinfra.api.arguments import all_global_arguments  # noqa: E402
from pyinfra.api.config import Config  # noqa: E402
from pyinfra.api.connect import disconnect_all  # noqa: E402
from pyinfra.api.exceptions import PyinfraError  # noqa: E402
from pyinfra.api.state import StateStage  # noqa: E402
from pyinfra.api.util import raise_if_bad_type  # noqa: E402
from pyinfra.context import ctx_config, ctx_host, ctx_inventory, ctx_state  # noqa: E402
from pyinfra_cli.exceptions import CliError, UnexpectedExternalError  # noqa: E402
from pyinfra_cli.util import exec_file, load_func  # noqa: E402

from primetime.converge import masked_secrets, pyinfra_patches  # noqa: E402
from primetime.converge.dry_run import saved_plan  # noqa: E402
from primetime.converge.dry_run.differences import Masks  # noqa: E402
from primetime.converge.dry_run.plan import changes, performed_changes, planned_operations  # noqa: E402
from primetime.converge.engine.connect import connect  # noqa: E402
from primetime.converge.engine.execution import Execution  # noqa: E402
from primetime.converge.engine.member_step import MemberStep  # noqa: E402
from primetime.converge.engine.messages import Messages  # noqa: E402
from primetime.converge.engine.progress import ProgressTracker  # noqa: E402
from primetime.converge.engine.report import BEGINS, Planned, refusal  # noqa: E402
from primetime.converge.engine.skip_dependents import Dependants, parts_of  # noqa: E402
from primetime.converge.engine.working_folder import working_folder  # noqa: E402
from primetime.converge.facts import fast_ssh  # noqa: E402
from primetime.converge.facts.prefetch import Prefetcher  # noqa: E402
from primetime.converge.facts.server_ssh import ServerSSH, UncachedServerSSH  # noqa: E402
from primetime.converge.facts.uncached import UncachedSSH  # noqa: E402
from primetime.converge.project_code import loading, ordinary_packages, repetition, running, services  # noqa: E402
from primetime.converge.project_code.prediction import ProjectPredictor  # noqa: E402
from primetime.converge.project_code.state import Hosts, ProjectState  # noqa: E402
from primetime.converge.removal.operations import Removals  # noqa: E402
from primetime.core import host_knowledge, program  # noqa: E402
from primetime.core.errors import NotAsDeclared, PrimetimeError, UsageError  # noqa: E402
from primetime.core.paths import REPO  # noqa: E402
from primetime.core.plurals import plural  # noqa: E402
from primetime.inventory import member_record  # noqa: E402
from primetime.inventory.host_data import check_host_data, groups_of  # noqa: E402
from primetime.inventory.host_releases import observed  # noqa: E402
from primetime.inventory.live import live  # noqa: E402
from primetime.inventory.locator import locator_of  # noqa: E402
from primetime.inventory.model import Inventory  # noqa: E402
from primetime.rolespec import project_packages  # noqa: E402
from primetime.rolespec.group_data import group_data, underscored  # noqa: E402
from primetime.rolespec.project_variables import GROUP_FILE  # noqa: E402
from primetime.topology import Topology, handover  # noqa: E402
from primetime.topology.secrets import topology as secrets  # noqa: E402


def main() -> None:
    del sys.modules["invoke"]  # a role may import it
    arguments, messages = _arguments(), Messages()
    program.select_topology(arguments.topology)
    pyinfra_patches.install()
    pyinfra.is_cli = True  # makes pyinfra order operations by their line in deploy.py
    try:
        with ExitStack() as stack:
            stack.enter_context(host_knowledge.of_command())
            topology = stack.enter_context(handover.pinned(handover.decode(arguments.loaded)))
            inventory = live(topology, here=bool(arguments.here))
            limit = arguments.limit.split(",") if arguments.limit else []
            inventory.topology.require_nodes(limit)
            inventory = observed(inventory, limit)
            step = None if arguments.here else MemberStep(inventory, limit)
            inventory = step.inventory if step else member_record.on_instance(inventory)
            state = _state(inventory, limit, arguments.here, use_cache=not arguments.no_cache)
            state.confines_errors = arguments.confine_errors
            stack.callback(disconnect_all, state)
            if loading.has_deploys(state):
                stack.enter_context(messages.showing_log(lambda: state.is_plain))
            messages.send(_converge(state, inventory, step, arguments, messages))
    except (PrimetimeError, PyinfraError, CliError, UnexpectedExternalError) as error:
        cause = error.exception if isinstance(error, UnexpectedExternalError) else error
        if isinstance(cause, PrimetimeError):
            messages.send({"error": cause.message, "hint": cause.hint, "exit_code": cause.exit_code})
        else:
            messages.send({"error": f"pyinfra: {_error_message(error)}", "exit_code": 1})


def _secrets(topology: Topology) -> list[str]:
    """All values that must be masked."""
    found = (secrets.store(topology).get(name) for name in secrets.declared(topology))
    return [value.text for value in found if value]


def _arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser()
    parser.add_argument("topology")
    parser.add_argument("loaded")  # from handover.encode
    parser.add_argument("--dry", action="store_true")
    parser.add_argument("--confine-errors", action="store_true")
    parser.add_argument("--purge", action="store_true")
    parser.add_argument("--limit", default="")
    parser.add_argument("--plan", default="")
    parser.add_argument("--no-cache", action="store_true")
    parser.add_argument("--here", default="")
    parent = os.fdopen(os.dup(0))
    os.dup2(os.open(os.devnull, os.O_RDONLY), 0)  # a role that reads its input must not wait
    return parser.parse_args(json.loads(parent.readline()), argparse.Namespace(wait_for_parent=parent.read))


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
    named = {name: (hosts, _data_of(name)) for name, hosts in groups.items() if name != "all"}
    everyone = [(name, {**_data_of(data[GROUP_FILE]), **data}) for name, data in groups["all"]]
    hosts = Hosts((everyone, _data_of("all")), **named)  # type: ignore[no-untyped-call]
    over_ssh = fast_ssh.FastSSH if use_cache else UncachedSSH
    if locator_of(inventory.topology).needs_openssh(bool(here)):
        over_ssh = ServerSSH if use_cache else UncachedServerSSH
    nodes = {node.name: node for node in inventory.topology.nodes}
    for host in hosts:
        check_host_data(pyinfra_patches.merge_data(host, inventory.settings(nodes[host.name])), host.name, host.groups)
        host.connector_cls = fast_ssh.NamedLocalConnector if here else over_ssh
    config = Config()
    ctx_config.set(config)
    ctx_inventory.set(hosts)
    config.lock_current_state()
    state.init(hosts, config, initial_limit=[hosts.get_host(name) for name in limit] if limit else None)
    return state


def _data_of(group: str) -> dict[str, Any]:
    """A group's data, with global arguments such as `_env`. A value of another type is a file's private variable."""
    data, given = dict(group_data().get(group, {})), underscored(group)
    for name, kind in all_global_arguments() if given else ():
        with suppress(KeyError, TypeError):
            raise_if_bad_type(given[name], kind, TypeError, name)
            data[name] = given[name]
    return data


def _converge(
    state: ProjectState,
    inventory: Inventory,
    step: MemberStep | None,
    arguments: argparse.Namespace,
    messages: Messages,
) -> dict[str, Any]:
    def progress(text: str) -> None:
        messages.send({"progress": text})

    dry, tracker, dependants = arguments.dry, ProgressTracker(messages.send), Dependants()
    for handler in (tracker, dependants):
        state.add_callback_handler(handler)  # type: ignore[no-untyped-call]
    state.set_stage(StateStage.Connect)
    down = connect(state, inventory)
    tracker.note_unreachable(state, "connect")
    if step and not dry:
        step.require_hosts(sorted({*down, *(str(host.name) for host in state.failed_hosts)}))
    state.set_stage(StateStage.Prepare)
    messages.send({"progress": f"reading the state of {plural(len(state.active_hosts), 'host')}"})
    prefetcher = Prefetcher(inventory.topology.name, state.active_hosts)
    prefetcher.prefetch()
    installed = [] if dry or arguments.plan else ordinary_packages.install(state)
    _prepare(state)
    removals = Removals(state, inventory, arguments.purge, record_only=bool(arguments.here))
    if removals.refused and not dry:
        raise NotAsDeclared(refusal(removals.refused))
    number = sum(len(ops) for ops in state.ops.values())
    needs_plan = dry or bool(arguments.plan)  # otherwise the project's operations are evaluated only in their turn
    parts = {name: part for name, part in parts_of(state).items() if needs_plan or name not in state.declared_at}
    predictions = ProjectPredictor(state, parts, has_converged=dry and bool(arguments.here)).predict()
    tracker.note_unreachable(state, "read its state")
    prefetcher.remember()
    wanted = changes(predictions)
    plan = planned_operations(state, predictions, Masks(lambda: _secrets(inventory.topology))) if needs_plan else []
    if arguments.plan:
        saved_plan.require_same(
            Path(arguments.plan), inventory.topology.file, [Planned(**each).to_json() for each in plan]
        )
    others = f"; the project has {number - len(predictions)} more" if state.project_order and not needs_plan else ""
    messages.send({"progress": f"{len(wanted)} of {len(predictions)} operations will change something{others}"})
    undone: list[dict[str, str]] = []
    if not dry and state.active_hosts:
        messages.send(BEGINS)
        arguments.wait_for_parent()
        if wanted or state.project_order:
            undone = Execution(state, removals, step, tracker, dependants, progress).run(predictions)
        elif step:
            step.begin(progress)
    failures = [*tracker.failures, *undone, *([] if dry else removals.record_end())]
    failures += [{"host": name, "operation": "connect", "said": f"it {why}"} for name, why in down.items()]
    if step and not (dry or failures):
        step.end()
    changed = wanted if dry else performed_changes(state)
    changed = [*(change for change in installed if change not in changed), *changed]
    return {
        "operations": number,
        "changes": changed,
        "always_runs": repetition.declared_among([change[:2] for change in changed], state),
        "services": services.kept_running(state),
        "role_errors": state.role_errors,
        "warnings": [*state.warnings, *masked_secrets.list_warnings()],
        "plan": plan,
        "later_steps": step.remaining if step else [],
        "failures": failures,
        "down": list(down),
        "refused": removals.refused,
        "left": removals.remaining_data(),
        "kept": removals.spared_paths(),
        "not_tried": [vars(left_out) for left_out in dependants.not_tried],
    }


def _prepare(state: ProjectState) -> None:
    """Load primetime's deploy.py for every host, then the project's code.

    Exceptions are ignored on a host that became unreachable, since they are a consequence.
    """

    def load() -> None:
        try:
            exec_file(str(REPO / "deploy.py"))
        except SyntaxError as error:
            raise UsageError(f"{error.filename}:{error.lineno}: syntax error: {error.msg}") from None
        except Exception:
            if ctx_host.get() not in state.failed_hosts:
                raise

    project_packages.activate()
    state.current_deploy_filename = str(REPO / "deploy.py")
    load_func(state, load)
    if loading.has_deploys(state):
        loading.load(state)
        running.set_order(state)


if __name__ == "__main__":
    main()
    gc.freeze()  # otherwise Python searches all objects for garbage before it exits
