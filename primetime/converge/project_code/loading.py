"""Loads a project's config.py, its deploy.py, and then the roles that this file leaves out."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from contextlib import nullcontext
from functools import cache, partial
from operator import call
from pathlib import Path

from pyinfra.context import ctx_host

from primetime.converge.origins import Origin
from primetime.converge.project_code import applied_roles, own_roles
from primetime.converge.project_code.mistakes import cause_of, describe, role_of
from primetime.converge.project_code.state import ProjectState
from primetime.core.errors import PrimetimeError, UsageError
from primetime.core.parsing import inputs
from primetime.core.parsing.text_files import decoded
from primetime.core.paths import REPO, project
from primetime.core.project_folder import project_modules
from primetime.rolespec import role_folders
from primetime.rolespec.dependencies import needs_no_line

DEPLOY_NUMBER = 1  # pyinfra orders files by number, and primetime's deploy.py has 0


def has_deploys(state: ProjectState) -> bool:
    """Whether the project has code for any host."""
    groups = {group for host in state.inventory for group in host.groups}
    return role_folders.has_own_deploy() or any(map(needs_no_line, groups))


def load(state: ProjectState) -> None:
    """Add the project's operations, without evaluating them. Raises PrimetimeError with file and line."""
    state.spares_hosts = state.confines_errors
    try:
        _load(state)
    except PrimetimeError as error:
        for host in state.inventory.get_active_hosts():
            state.fail_role(host, "", error)
    finally:
        state.spares_hosts = False


def _load(state: ProjectState) -> None:
    from pyinfra_cli.util import exec_file, load_func  # imported late: it lets gevent patch the process

    load_config(state)
    deploy = project() / "deploy.py"
    with state.plain():
        _run(state, deploy, role_folders.named_in_deploy)  # reports a syntax error once
        with applied_roles.observed(state) if project() != REPO else nullcontext():  # a clone's deploy.py has run
            if role_folders.has_own_deploy():
                state.current_deploy_filename = str(deploy)
                state.current_op_file_number = DEPLOY_NUMBER
                load_func(state, _run, state, deploy, partial(exec_file, str(deploy)))
        for apply in remaining_roles(state):
            load_func(state, call, apply)


def load_config(state: ProjectState) -> None:
    """Let the project's config.py change `state.project_config`."""
    if project_modules.has_config():
        file = project() / "config.py"
        text = decoded(inputs.read_bytes(file, "a Python file"), str(file))
        names = {"__file__": str(file)}
        with state.plain():
            _run(state, file, lambda: exec(compile(text, str(file), "exec", dont_inherit=True), names))


def remaining_roles(state: ProjectState) -> Iterator[Callable[[], None]]:
    """A function for each role that deploy.py leaves out, to call for every host."""
    for number, role in enumerate(own_roles.in_order(state.active_hosts), DEPLOY_NUMBER + 1):
        file = role_folders.deploy_file(role)
        state.folders[number] = file.parent
        state.current_deploy_filename = __file__
        state.current_op_file_number = number
        yield partial(_run, state, file, partial(_apply, state, role, cache(partial(own_roles.read, role))), role)


def _run(state: ProjectState, file: Path, code: Callable[[], object], role: str = "") -> None:
    """Run a project's code, and name file and line in its errors. Errors on a host that has failed are ignored."""
    try:
        code()
    except (Exception, SystemExit) as error:
        cause = cause_of(error)
        host = ctx_host.get()
        failure = cause if isinstance(cause, PrimetimeError) else PrimetimeError(describe(cause, str(file)))
        if isinstance(cause, SyntaxError):
            failure = UsageError(f"{cause.filename}:{cause.lineno}: syntax error: {cause.msg}")
        if host is None:
            raise failure from None
        if host not in state.failed_hosts:
            state.fail_role(host, role or role_of(cause), failure)
            host.in_deploy = False  # after an exception, pyinfra stays within the deploy
            host.current_deploy_name = host.current_deploy_kwargs = host.current_deploy_data = None


def _apply(state: ProjectState, role: str, read: Callable[[], own_roles.RoleCode]) -> None:
    host = ctx_host.get()
    if role in host.groups and role not in state.origins.roles_on(host):
        with state.origins.giving(host, Origin.of_group(role)):
            own_roles.apply(host, role, read())
