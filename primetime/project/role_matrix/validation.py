"""Chooses the roles and distributions to validate, and runs them."""

from collections.abc import Iterable, Sequence

from primetime.core import notices
from primetime.core.distributions import DISTRIBUTIONS
from primetime.core.errors import Problem, UsageError
from primetime.core.messages.progress import Reporter
from primetime.core.messages.suggestions import suggestion
from primetime.drivers.nspawn.images import RELEASES
from primetime.drivers.nspawn.state import NETWORK_NAME
from primetime.project.role_matrix import from_bundle, matrix
from primetime.project.role_matrix.case import Case, Outcome
from primetime.project.role_matrix.changed_roles import changed_since
from primetime.project.role_matrix.hosts import BUILT_IN_ROLES, WHEN_NAMED, all_roles, host_of, own_roles
from primetime.project.role_matrix.owned_roles import owned_roles
from primetime.providers.doctor import prerequisites
from primetime.rolespec.role_folders import is_library
from primetime.rolespec.settings import settings_classes


def run(cases: Sequence[Case], name: str, keep: bool, reporter: Reporter) -> list[Outcome]:
    """Test each case on a fresh host. Without a case, this machine needs nothing."""
    if not cases:
        return []
    _require_a_machine_for_hosts()
    with matrix.alone(name):
        remove_leftovers(name, cases)
        with reporter.stage("prepare"):
            matrix.prepare(cases, reporter.progress)
        with reporter.stage("validate"):
            return matrix.run(cases, reporter.progress, keep)


def _require_a_machine_for_hosts() -> None:
    prerequisites.require_root("validate")
    prerequisites.require(prerequisites.missing(prerequisites.DEMO), "validate")


def remove_leftovers(name: str, cases: Sequence[Case] = ()) -> None:
    """Remove the hosts of killed runs with this name, and the kept hosts of these cases."""
    for network in matrix.sweep(name, cases):
        notices.send(f"removed leftover of an earlier run: {network}")


def choose(
    named: Sequence[str], on: str, revision: str | None, removal: str, name: str, only_owned: bool = False
) -> list[Case]:
    """The requested roles on the requested distributions. Raises UsageError for unknown ones."""
    roles = _requested_roles(named)
    releases = _requested_releases(on)
    require_name(name)
    roles = _narrow(roles, revision, only_owned)
    _require_possible_hosts(roles)
    removed = {"own": own_roles(), "all": roles, "none": []}[removal]
    on_ec2 = from_bundle.topologies_by_role()
    return [Case(role, release, name, role in removed, on_ec2.get(role)) for role in roles for release in releases]


def _requested_roles(named: Sequence[str]) -> list[str]:
    groups = settings_classes()  # reports a role that cannot be read, whichever roles are selected
    wanted = [role.partition("/")[0] if role.replace("/", "_") in groups else role for role in named]
    for role in wanted:
        if role not in all_roles():
            raise UsageError(f"no role {role}", hint=_instead(role, all_roles()))
    if wanted:
        return [role for role in all_roles() if role in wanted]
    return [role for role in all_roles() if role not in WHEN_NAMED and not is_library(role)]


def _requested_releases(on: str) -> list[str]:
    releases = list(dict.fromkeys(word for word in on.split(",") if word))
    for release in releases:
        if release not in RELEASES:
            raise UsageError(_no_hosts(release))
    if not releases:
        raise UsageError("--on is empty", hint=f"choose from {', '.join(RELEASES)}")
    return releases


def _narrow(roles: list[str], revision: str | None, only_owned: bool) -> list[str]:
    changed = roles if revision is None else changed_since(revision)
    owned = owned_roles() if only_owned else roles
    return [role for role in roles if role in changed and role in owned]


def _require_possible_hosts(roles: Iterable[str]) -> None:
    for role in roles:
        host_of(role)


def _no_hosts(release: str) -> Problem:
    known = DISTRIBUTIONS.get(release)
    if known:
        return Problem(
            f"hosts of {release} ({known.title}) cannot be created on this machine, though roles support it",
            f"choose from {', '.join(RELEASES)}",
        )
    return Problem(f"no distribution {release}", _instead(release, RELEASES))


def _instead(word: str, known: Iterable[str]) -> str:
    names = list(known)
    similar = suggestion(word, names)
    return f"{similar} Choose from {', '.join(names)}" if similar else f"choose from {', '.join(names)}"


def require_name(prefix: str) -> None:
    if not NETWORK_NAME.fullmatch(f"{prefix}-{max(BUILT_IN_ROLES, key=len)}-{max(RELEASES, key=len)}"):
        raise UsageError(f"--name {prefix}", hint="use at most 10 lower-case letters, digits and dashes")
