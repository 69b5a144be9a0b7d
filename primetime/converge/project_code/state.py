"""pyinfra's state with two modes: shortcuts for the built-in roles, and plain pyinfra for a project's code."""

from __future__ import annotations

import sys
import threading
from collections import defaultdict
from collections.abc import Callable, Iterator
from contextlib import ExitStack, chdir, contextmanager
from functools import partial
from pathlib import Path
from pprint import pformat
from typing import Any

from gevent.pool import Pool
from pyinfra.api.command import FileUploadCommand, PyinfraCommand
from pyinfra.api.config import Config
from pyinfra.api.exceptions import PyinfraError
from pyinfra.api.host import Host
from pyinfra.api.inventory import Inventory
from pyinfra.api.state import State, StateOperationHostData
from pyinfra.context import ctx_config, ctx_host

from primetime.converge import masked_secrets, pyinfra_patches
from primetime.converge.engine.operation_order import OrderedState
from primetime.converge.engine.report import RoleError
from primetime.converge.engine.working_folder import base_of
from primetime.converge.facts.fast_ssh import FastSSH
from primetime.converge.project_code.mistakes import calling_lines
from primetime.converge.project_code.questions import Call, Question, calling_stack
from primetime.core.errors import PrimetimeError
from primetime.core.paths import project

Commands = Callable[[], Iterator[PyinfraCommand]]


class Hosts(Inventory):
    """Lists hosts in the topology's order. pyinfra's order, and so the host of `_run_once`, differs between runs."""

    def get_active_hosts(self) -> list[Host]:
        return [host for host in self if host in self.state.active_hosts]


class UnreadableFact(PyinfraError):
    """A fact has failed while `ProjectState.spares_hosts` was set."""


class ProjectState(OrderedState):
    """pyinfra's state, which also tracks the project's operations: all that are added within `plain`."""

    def __init__(self, **options: Any) -> None:
        self.spares_hosts = False  # a failed fact raises UnreadableFact, and its host stays active
        self.confines_errors = False  # an error in a project's code goes to `role_errors`, and the dry run goes on
        self.role_errors: list[RoleError] = []
        self.warnings: list[str] = []
        self.project_config = Config()
        self.declared_at: dict[str, str] = {}  # the project's operations → file:line
        self.folders: dict[int, Path] = {}  # number of a deploy file → folder of its role
        self.project_order: list[str] = []  # without nested operations
        self.before_command: list[Callable[[Host, PyinfraCommand], None]] = []
        self.after_adding: list[Callable[[Host, str], None]] = []  # for each operation of the project
        self.owing = set[tuple[Host, str]]()  # the roles that make up for an interrupted converge
        self.questions: dict[tuple[Host, str], list[Question]] = {}  # of each role, while it was loaded
        self.stacks = defaultdict[Host, dict[str, tuple[Call, ...]]](dict)  # of the project's operations
        self._cwd: str | None = None
        self._loading = threading.local()  # with gevent, of each greenlet
        super().__init__(**options)

    @contextmanager
    def plain(self) -> Iterator[None]:
        """Behave like `pyinfra -y` in the project's folder. No built-in operation may run meanwhile."""
        config = self.project_config
        config.PARALLEL = config.PARALLEL or self.config.PARALLEL
        own = {"config": config, "pool": Pool(config.PARALLEL), "check_for_changes": False, "is_plain": True}
        with ExitStack() as stack:
            stack.enter_context(chdir(project()))
            stack.enter_context(pyinfra_patches.suspended(self.inventory))
            stack.callback(ctx_config.set, ctx_config.get())
            ctx_config.set(config)
            for name, value in own.items():
                stack.callback(setattr, self, name, getattr(self, name))
                setattr(self, name, value)
            for host in self.inventory:
                if isinstance(host.connector, FastSSH):
                    stack.enter_context(host.connector.plain())
            yield

    @property
    def cwd(self) -> str | None:
        """The base of relative paths. pyinfra has only one, so the answer depends on the file that it looks for."""
        if not self.is_plain:
            return self._cwd
        host = ctx_host.get()
        operation = host and (host.executing_op_hash or host.current_op_hash)
        number = self.op_meta[operation].op_order[0] if operation else self.current_op_file_number
        return str(base_of(pyinfra_patches.path_to_read(sys._getframe(1)), self.folders.get(number)))

    @cwd.setter
    def cwd(self, folder: str | None) -> None:
        self._cwd = folder

    @property
    def current_exec_filename(self) -> str | None:
        """The base of `local.include("./...")`. Hosts load at once, so a shared one would outlast its file."""
        return getattr(self._loading, "file", None)

    @current_exec_filename.setter
    def current_exec_filename(self, file: str | None) -> None:
        self._loading.file = file

    def set_op_data_for_host(self, host: Host, op_hash: str, op_data: StateOperationHostData) -> None:
        super().set_op_data_for_host(host, op_hash, op_data)
        itself = self.inventory.get_host(host.name)  # pyinfra passes one proxy for all hosts
        op_data.command_generator = partial(self.announce, op_data.command_generator, itself)
        if not self.is_plain:
            return
        lines = calling_lines()
        self.declared_at[op_hash] = lines[-1] if lines else ""
        self.stacks[itself][op_hash] = calling_stack()
        masked_secrets.refuse_in_arguments(pyinfra_patches.full_name(op_data), pyinfra_patches.call_of(op_data)[1])
        for notify in self.after_adding:
            notify(itself, op_hash)

    def note_answer(self, host: Host, subject: str, answer: object, is_fact: bool = True) -> None:
        """Keep the answer that the project's code gets outside of any operation."""
        if self.is_plain and not (self.project_order or host.current_op_hash):
            itself = self.inventory.get_host(host.name)
            group = self.origins.of_caller(itself, is_of_project=True).group
            question = Question(subject, pformat(answer), calling_stack(), is_fact)
            self.questions.setdefault((itself, group), []).append(question)

    def note_prediction(self, host: Host, op_hash: str, will_change: bool) -> None:
        """The same for `will_change`. The subject is the same in the next converge, unlike the operation's hash."""
        if data := self.ops[host].get(op_hash):
            function, arguments = pyinfra_patches.call_of(data)
            names = [data.global_arguments.get("name"), *map(arguments.get, ("dest", "path", "service", "user"))]
            self.note_answer(host, " ".join(map(str, (function, *names))), will_change, is_fact=False)

    def fail_role(self, host: Host, role: str, error: PrimetimeError) -> None:
        """Raise an error of the project's code, or note it. `role` is empty for code outside of roles."""
        if not self.confines_errors:
            raise error from None
        self.role_errors.append(RoleError(host.name, role, str(error).replace(f"{project()}/", "")))

    def locate(self, op_hash: str, path: str) -> Path:
        """The file or folder on this machine that a project's operation means by a path."""
        return base_of(path, self.folders.get(self.op_meta[op_hash].op_order[0])) / path

    def announce(self, commands: Commands, host: Host) -> Iterator[PyinfraCommand]:
        """Yield the commands, each after the calls of `before_command`."""
        for command in commands():
            masked_secrets.refuse_in_command(command)
            if self.is_plain and isinstance(command, FileUploadCommand):
                masked_secrets.conceal_keys_in(command.src)
            for prepare in self.before_command:
                prepare(host, command)
            yield command

    def get_op_order(self) -> list[str]:
        """Built-in operations, the project's, then the removals that follow. Nested operations are left out."""
        if not self.project_order:
            return super().get_op_order()
        ours = self.order_without(self.declared_at)
        first = self.op_meta[self.project_order[0]].op_order
        before = sum(self.op_meta[operation].op_order < first for operation in ours)
        return [*ours[:before], *self.project_order, *ours[before:]]

    def fail_hosts(self, hosts_to_fail: set[Host], activated_count: int | None = None) -> None:
        if self.spares_hosts:
            raise UnreadableFact("a fact cannot be read")
        super().fail_hosts(hosts_to_fail, activated_count)  # type: ignore[no-untyped-call]


def is_of_project(state: State, op_hash: str) -> bool:
    """Whether a project's code has added an operation."""
    return isinstance(state, ProjectState) and op_hash in state.declared_at
