"""Results of a converge or a dry run."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, replace
from typing import Any, NamedTuple

from primetime.core.errors import HostRefusal

BASE_DEPLOY = "Base"  # the title of the role that every host has
# The keys of the messages after which the runner waits for a line of input:
LOWERS = "lowers"  # the hosts on which a size limit falls. Nothing has been changed
STOPS = "stops"  # (host, action, unit) for each service that is about to stop or restart. Nothing has been changed
BEGINS = "begins"  # it is past its refusals
SEPARATOR = " | "  # pyinfra's, between the title of a deploy and the name of its operation


def name_in_deploy(deploy: str, step: str) -> str:
    """The displayed name of a step that primetime reports as if pyinfra had run it in a deploy."""
    return f"{deploy}{SEPARATOR}{step}"


def split_name(name: str) -> tuple[str, str]:
    """(title of the outermost deploy, the rest), for display.

    A team may also write the separator itself, in a title or in a name such as `nginx | install`. An operation with
    neither a deploy nor a separator is its own deploy.
    """
    deploy, _, step = name.partition(SEPARATOR)
    return deploy, step


def refusal(reasons: Sequence[HostRefusal]) -> str:
    """The message of a converge that is refused."""
    return "\n".join(["this change cannot be applied, and nothing was touched:", *map(str, reasons)])


class Change(NamedTuple):
    """An operation that has changed a host, or would. `deploy` is the title of its outermost deploy.

    `group` is its role's inventory group, and is empty for code outside of roles.
    """

    host: str
    operation: str
    deploy: str
    group: str

    @classmethod
    def in_base(cls, host: str, step: str) -> Change:
        return cls(host, name_in_deploy(BASE_DEPLOY, step), BASE_DEPLOY, "base")

    @property
    def step(self) -> str:
        """The name to show beside the role."""
        return self.operation.removeprefix(f"{self.deploy}{SEPARATOR}") or self.operation


@dataclass(frozen=True)
class Failure:
    """An operation that failed on a host; `said` is the end of its output, with the journal of a failed unit.

    It has an `exit_code` if a command has failed.
    """

    host: str
    operation: str
    said: str
    exit_code: int | None = None

    def __str__(self) -> str:
        output = "".join(f"\n    {line}" for line in self.said.splitlines())
        code = "" if self.exit_code is None else f" with exit code {self.exit_code}"
        return f"{self.host}: {self.operation} failed{code}{':' if output else ''}{output}"


class RoleError(NamedTuple):
    """An error in a project's code during a dry run. `role` is empty for code outside of roles."""

    host: str
    role: str
    message: str


@dataclass(frozen=True)
class NotTried:
    """A role, or one of its operations, that was skipped on a host because of a failure elsewhere."""

    host: str
    role: str
    because: str

    def __str__(self) -> str:
        return f"skipped {self.role} on {self.host}, because {self.because}"


@dataclass(frozen=True)
class Planned:
    """The predicted result of an operation on a node.

    `outcome`: `changes`, `same`, or `depends` if the earlier operation `on` decides. An operation that `follows` runs
    only after an earlier change. `files` are diffs, `services` are actions such as `restart primetime-redis`.
    `repeats` is `declared` or `undeclared` for a project's operation that runs in every converge, and is no drift.
    `deploy` and `group` are as in Change. One that depends is `unlikely` if it has nothing to do, as long as the
    earlier changes do only what their commands say.
    """

    node: str
    operation: str
    outcome: str
    on: str = ""
    follows: bool = False
    files: tuple[str, ...] = ()
    services: tuple[str, ...] = ()
    digest: str = ""  # of its commands, and of its files as declared and as on the host
    repeats: str = ""
    deploy: str = ""
    group: str = ""
    unlikely: bool = False

    def __str__(self) -> str:
        if self.repeats:
            return f"{'may' if self.outcome == 'depends' else 'would'} change {self.describe('always runs')}"
        if self.outcome == "depends":
            return f"may change {self.describe(f'depends on: {self.on}' if self.on else '')}"
        return f"{'no change' if self.outcome == 'same' else 'would change'} {self.describe()}"

    def as_change(self) -> Change:
        return Change(self.node, self.operation, self.deploy, self.group)

    def to_json(self) -> dict[str, Any]:
        """The fields for `--json` and for a saved plan."""
        fields = {name: value for name, value in vars(self).items() if name not in ("deploy", "group", "unlikely")}
        return {**fields, "unlikely": True} if self.unlikely else fields

    def describe(self, remark: str = "") -> str:
        """The node and name of the operation, with its services and diffs."""
        remarks = "; ".join(filter(None, [", ".join(self.services), remark]))
        files = "".join(f"\n    {line}" for difference in self.files for line in difference.splitlines())
        return f"{self.node}: {self.operation}{f' ({remarks})' if remarks else ''}{files}"


@dataclass(frozen=True)
class ConvergeReport:
    """`changed` counts operations that changed something, or would in a dry run; `changes` are (host, operation).

    `plan` has all operations of a dry run in execution order. Hosts that are `down` were left out, and each is among
    the `failures`. `left` has the `node`, `role` and `path` of data that removed roles have left. `always_runs` are
    the `changes` that the project has declared in `primetime_always_runs`. `services` are the (host, service) that
    the project's operations keep running. `kept` has the `node`, `path` and `reason` of what removals leave alone.
    `changes_with_roles` are the `changes` with the inventory `group` of each. `new_hosts` had no converge before.
    `stays` has the `node`, `role` and `what` of other things that a removed role leaves, such as a login.
    `ran_before` are the (host, service) that ran before the first change, and that no operation has stopped.
    `unproved` are the (host, service) that were started without a trial, or failed a probe in the last converge.
    `open_access` has the `node`, `what` and `reason` of each withdrawn key, group or sudo rule that still works, and
    the arguments of the `command` on that host which ends it.
    """

    changed: int
    operations: int
    changes: tuple[tuple[str, str], ...]
    failures: tuple[Failure, ...]
    not_tried: tuple[NotTried, ...] = ()
    plan: tuple[Planned, ...] = ()
    down: tuple[str, ...] = ()
    left: tuple[Mapping[str, str], ...] = ()
    always_runs: tuple[tuple[str, str], ...] = ()
    role_errors: tuple[RoleError, ...] = ()
    services: tuple[tuple[str, str], ...] = ()
    kept: tuple[Mapping[str, str], ...] = ()
    changes_with_roles: tuple[Change, ...] = ()
    new_hosts: tuple[str, ...] = ()
    stays: tuple[Mapping[str, str], ...] = ()
    ran_before: tuple[tuple[str, str], ...] = ()
    unproved: tuple[tuple[str, str], ...] = ()
    open_access: tuple[Mapping[str, Any], ...] = ()

    @property
    def errors(self) -> list[Failure]:
        """The failures of hosts that are not down."""
        return [failure for failure in self.failures if failure.host not in self.down]

    def complaint(self) -> str:
        """Failures, skipped operations and the next step; empty without failures."""
        if not self.failures:
            return ""
        lines = [*map(str, _folded(self.failures)), *map(str, self.not_tried)]
        return "\n".join([*lines, "fix the cause, then run the same command again to continue"])


def _folded(failures: Sequence[Failure]) -> list[Failure]:
    """Equal failures once, with all their hosts in `host`."""
    hosts: dict[Failure, list[str]] = {}
    for failure in failures:
        hosts.setdefault(replace(failure, host=""), []).append(failure.host)
    return [replace(failure, host=", ".join(sorted(names))) for failure, names in hosts.items()]
