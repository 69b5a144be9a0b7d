"""Runs all checks beside a dry converge, and separates root causes from their consequences."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass, field, replace
from itertools import dropwhile

from primetime.converge import ConvergeReport, converge
from primetime.converge.engine.report import Change, RoleError
from primetime.core.errors import PrimetimeError
from primetime.core.messages.progress import Progress
from primetime.core.plurals import plural
from primetime.core.records.verdict import Verdict
from primetime.inventory.model import Inventory
from primetime.inventory.selection import require_roles
from primetime.rolespec import always_runs, role_folders
from primetime.rolespec.built_in import is_built_in
from primetime.rolespec.dependencies import OUTSIDE_OF_ROLES, label, owner
from primetime.rolespec.settings import settings_classes
from primetime.verify.drift import notes
from primetime.verify.result import Result, evidence
from primetime.verify.runner import SSH_CHECK, run_checks

BASE = "base"
DEPLOY_CHECK = "its deploy runs without an error"
IN_SYNC = "matches the declaration"


@dataclass(frozen=True)
class Finding:
    """A failed or skipped check on a host; `why` is the first line of the evidence."""

    node: str
    role: str
    check: str
    why: str = ""

    def __str__(self) -> str:
        return f"{self.node}: {self.role}: {self.check}" + (f" ({self.why})" if self.why else "")


@dataclass(frozen=True)
class VerifyReport:
    """The outcome of `checked` checks.

    `following` are consequences of `failed` on the same host: a service that does not run does not answer either.
    `skipped` cannot be checked on this kind of host, such as most kernel settings in a container, or are switched off.
    """

    checked: int
    failed: tuple[Finding, ...]
    following: tuple[Finding, ...] = ()
    skipped: tuple[Finding, ...] = ()
    results: tuple[Result, ...] = field(default=(), repr=False, compare=False)  # of every check
    notes: tuple[str, ...] = ()  # about operations that always run, and from checks

    @property
    def verdict(self) -> Verdict:
        """The verdict on the checks that these hosts allow."""
        run = self.checked - len(self.skipped)
        compared = (f"the hosts with their declaration, in {run:,} of {plural(self.checked, 'check')}",) if run else ()
        return Verdict(compared, tuple(map(str, self.failed)))


def verify(
    inventory: Inventory,
    topology: str,
    progress: Progress = lambda _: None,
    *,
    nodes: Sequence[str] = (),
    roles: Sequence[str] = (),
    here: str = "",
) -> VerifyReport:
    """Run every role's checks on every live host, and check that a converge would change nothing.

    `nodes` and `roles` (`hdfs`, `hdfs/namenode`) restrict it; empty means all. With `here`, the node on which this
    process runs, only that node is checked, without ssh.
    """
    require_roles(inventory.topology, roles)
    names = ([here] if here else nodes) or [node.name for node in inventory.topology.nodes]
    progress(f"checking {plural(len(names), 'host')}")

    def wanted(role: str) -> bool:
        return not roles or role in roles or role.partition("/")[0] in roles

    def is_reported(role: str) -> bool:
        has_own = any(not is_built_in(name.partition("/")[0]) for name in roles)  # deploy.py may do some of its work
        return wanted(role) or (has_own and role == OUTSIDE_OF_ROLES)

    def dry_run() -> ConvergeReport:
        try:
            return converge(topology, dry=True, limit=nodes, here=here, listed=False, confine_errors=True)
        except PrimetimeError as error:
            if role_folders.are_built_in(inventory.topology.all_groups()):
                raise
            # Built-in roles read the project's code too, such as alerts.py. No operation has been compared.
            errors = (RoleError(names[0], role, str(error)) for role in roles or (BASE,))
            return ConvergeReport(0, 0, (), (), role_errors=tuple(errors))

    with ThreadPoolExecutor(max_workers=1) as pool:
        running_dry = pool.submit(dry_run)
        results = run_checks(inventory, names, wanted, here, before_pytest=running_dry.result)
    drift = running_dry.result()
    results += [each for each in drift_results(drift) if is_reported(each.role) or is_unreachable(each)]
    if not (here or nodes):
        results += group_sizes(inventory, wanted)
    plan = [each for each in drift.plan if is_reported(owner(each.group))]
    advised = {difference.group for difference in _differences(drift)}
    plan = [each for each in plan if each.group not in advised]  # their failure has the list
    advice = [f"{each.node}: {each.note}" for each in results if each.note]
    return replace(summarise(results), notes=(*notes(plan), *advice))


def group_sizes(inventory: Inventory, wanted: Callable[[str], bool]) -> list[Result]:
    """A result for each group that scales. Members that do not exist fail no check of their own."""
    results = []
    for group in inventory.topology.scaling_groups:
        running = sum(name.startswith(f"{group.name}-i-") for name in inventory.members)
        least = group.least or 0
        if any(map(wanted, (BASE, *group.roles))):
            results.append(
                Result(group.name, BASE, "has its minimum of members", running >= least, f"{running} of {least}")
            )
    return results


def is_unreachable(result: Result) -> bool:
    """Whether the host does not answer, which is reported for any selection of roles."""
    return result.check == SSH_CHECK and not result.passed


def drift_results(drift: ConvergeReport) -> list[Result]:
    """Results of a dry converge: one for each operation, which fails if it would change something."""
    results = [Result(failure.host, BASE, SSH_CHECK, False, failure.said) for failure in drift.failures]
    for host, role, message in drift.role_errors:
        error = Result(
            host, role or OUTSIDE_OF_ROLES, DEPLOY_CHECK, False, evidence(message), is_error=True, details=message
        )
        results.append(error)
    differences = _differences(drift)
    repeating = [planned for planned in drift.plan if planned.repeats == "undeclared"]
    for difference in differences:
        group = difference.group
        of_role = [other.operation for other in differences if other.group == group]
        is_advised = not is_built_in(group) and difference.operation == of_role[0]
        of_role += [other.operation for other in repeating if other.group == group]  # one line must cover both
        why = f"if a converge does not end this, {always_runs.remedy(of_role, [group])}" if is_advised else ""
        results.append(Result(difference.host, owner(group), f"{IN_SYNC}: {difference.step}", False, why))
    uncompared = sum(bool(planned.repeats) for planned in drift.plan) + len(drift.role_errors)
    return results + [Result("", BASE, IN_SYNC, True)] * (drift.operations - len(differences) - uncompared)


def _differences(drift: ConvergeReport) -> list[Change]:
    """The changes, without operations that always run and those that only follow them.

    After such an operation, the dry run leaves most outcomes open. Those with something to do already are differences.
    """
    differences = list(drift.changes_with_roles)
    for planned in dropwhile(lambda planned: not planned.repeats, drift.plan):
        is_drift = not (planned.repeats or planned.follows)
        if planned.outcome == "changes" and not is_drift:
            differences.remove(planned.as_change())
        elif planned.outcome == "depends" and is_drift:
            differences.append(planned.as_change())
    return differences


def summarise(results: Sequence[Result]) -> VerifyReport:
    """The report, with failures that another one on the same host explains in `following`."""
    failures = {(each.node, each.role, each.check): each for each in reversed(results) if _has_failed(each)}
    roots: dict[tuple[str, str], int] = {}  # (node, role) → least depth of a failure
    for each in failures.values():
        depth = roots.get((each.node, each.role), each.depth)
        roots[each.node, each.role] = min(depth, each.depth)
    unreachable = {each.node for each in failures.values() if each.check == SSH_CHECK and each.depth == 0}

    def follows(failure: Result) -> bool:
        node = failure.node
        role = failure.role
        depth = failure.depth
        if node in unreachable:
            return failure.check != SSH_CHECK
        if depth > roots.get((node, _watched_role(role)), depth):  # an exporter, whose service fails
            return True
        # most checks of base are independent of its services, except that ssh listens and answers
        return depth > roots[node, role] and (role != BASE or failure.check == SSH_CHECK or depth == 1)

    ordered = sorted(failures.values(), key=lambda each: (each.node, each.role, each.depth))
    failed = tuple(_finding(each) for each in ordered if not follows(each))
    following = tuple(_finding(each) for each in ordered if follows(each))
    skipped = tuple(_finding(each) for each in results if each.skipped)
    return VerifyReport(len(results), failed, following, skipped, tuple(results))


def _has_failed(result: Result) -> bool:
    return not result.passed and not result.skipped


def _watched_role(role: str) -> str:
    """The role that an exporter's role reports on, or an empty string."""
    watched = settings_classes()[group].watches if (group := role.replace("/", "_")) in settings_classes() else ""
    return "" if watched == BASE else label(watched)


def _finding(result: Result) -> Finding:
    return Finding(result.node, result.role, result.check, result.why)
