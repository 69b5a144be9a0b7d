"""Runs a project's role `trial` on two hosts that are this machine."""

from itertools import product

from pyinfra.api import Config
from pyinfra.api.connect import connect_all
from pyinfra.api.state import StateStage
from pyinfra.context import ctx_host, ctx_inventory, ctx_state

from primetime.converge.each_host import on_each
from primetime.converge.engine.progress import ProgressTracker
from primetime.converge.engine.skip_dependents import Dependants
from primetime.converge.facts.fast_ssh import NamedLocalConnector
from primetime.converge.origins import parts_of
from primetime.converge.project_code import applied_roles, loading, running
from primetime.converge.project_code.due import DueHandlers
from primetime.converge.project_code.prediction import ProjectPredictor
from primetime.converge.project_code.state import Hosts, ProjectState
from primetime.converge.put_back import plain_services

HEAD = "from pyinfra import host; from pyinfra.operations import files, python, server\n"


def prepared(project, *lines, confines_errors=False, keeps_records=False):
    """`keeps_records` adds the due handlers and the way back, which write to /var/lib of the hosts."""
    project.write("roles/trial/deploy.py", HEAD + "\n".join(lines))
    groups = {file.parent.name: (["a", "b"], {}) for file in project.folder.glob("roles/*/deploy.py")}
    state, hosts = ProjectState(), Hosts((["a", "b"], {}), **groups)
    state.confines_errors = confines_errors
    for host in hosts:
        host.connector_cls = NamedLocalConnector
    state.init(hosts, Config())
    ctx_state.set(state)
    ctx_inventory.set(hosts)
    connect_all(state)
    state.set_stage(StateStage.Prepare)
    due = DueHandlers(state) if keeps_records else None
    with state.plain():
        with applied_roles.observed(state):
            for file, host in product(project.folder.glob("deploy.py"), hosts):
                with ctx_host.use(host):
                    exec(compile(file.read_text(), file, "exec"), {})
        for apply in loading.remaining_roles(state):
            for host in hosts:
                with ctx_host.use(host):
                    apply()
    running.set_order(state)
    if due:
        on_each(hosts, plain_services.cover)
        due.attach()
    return state


def run(state, is_killed=False):
    """(failures, skipped roles). With `is_killed`, a failure stands for a kill, after which nothing is put back."""
    watch, dependants = ProgressTracker(lambda message: None), Dependants()
    state.callback_handlers += [watch, dependants]
    state.is_executing = True
    dependants.begin(state)
    running.run(state, watch, dependants)
    if not is_killed:
        watch.failures.put_back(state)
    return watch.failures.found, list(map(str, dependants.not_tried))


def outcomes(state):
    return [each.outcome for each in ProjectPredictor(state, parts_of(state)).predict() if each.host == "a"]
