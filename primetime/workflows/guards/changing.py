"""The one way to change a cluster: lock, read the situation, enforce the objections, work, and record."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import AbstractContextManager, ExitStack, contextmanager, nullcontext
from contextvars import ContextVar

from primetime.core import notices
from primetime.core.errors import PrimetimeError, UsageError
from primetime.core.guards import confirmation, interruptions, objections
from primetime.core.guards.refusals import Refusal
from primetime.core.ssh import logins
from primetime.inventory.records import extensions, guard_record, hotfix, review_wording
from primetime.inventory.records.record_review import Review
from primetime.providers.base import Provider, provider_for
from primetime.topology import Topology, optional_groups, setting_limits
from primetime.topology.handover import pinned
from primetime.workflows.commands import FAULT, NEEDS_HOSTS
from primetime.workflows.guards import rules
from primetime.workflows.guards.change import USUAL, Change, Terms
from primetime.workflows.guards.history_entry import recording
from primetime.workflows.guards.policy import NO_OVERRIDES, Effect, Lock, Overrides, Policy
from primetime.workflows.guards.situation import Situation

__all__ = [
    "Terms",
    "announcing_failure",
    "changing",
    "check_fault",
    "check_variable",
    "preview",
    "require_allowed",
    "require_hosts",
    "require_off_air",
    "to_apply",
]

# (provider, topology) of the clusters that this thread has locked, so that one workflow can call another.
_locked: ContextVar[frozenset[tuple[str, str]]] = ContextVar("locked", default=frozenset())


@contextmanager
def changing(
    cluster: Topology | Provider,
    action: str,
    overrides: Overrides = NO_OVERRIDES,
    terms: Terms = USUAL,
    *,
    dry: bool = False,
) -> Iterator[Change]:
    """Guard a block as the table of commands says for `action`, for example "app deploy".

    A block that applies the checkout does so within `Change.applying`, and then calls `record_commit`.
    A dry run takes no lock, because reading must not block a repair, and it leaves no trace.
    """
    change = Change(_provider_of(cluster), action, overrides, terms, dry=dry)
    topology = change.topology
    _require_possible(change)
    with pinned(topology), ExitStack() as after_lock, ExitStack() as stack:
        if overrides.yes:
            stack.enter_context(confirmation.answering(True))
        if overrides.accept:
            stack.enter_context(confirmation.accepting(overrides.accept))
        if not dry:
            stack.enter_context(_locking(change, terms))
        change.check()
        if terms.confirm:
            terms.confirm(change)
        if change.policy.applies_checkout:
            stack.enter_context(interruptions.listening(topology.name, change.listener))
        if not dry:
            after_lock.enter_context(_writing_history(change, terms))
            stack.enter_context(announcing_failure(topology, change.policy.announced_as))
            _remember_optional_groups(topology)
        yield change


def _require_possible(change: Change) -> None:
    """Can this provider do it, and can this topology be applied?"""
    require_hosts(change.topology, change.action)
    if change.policy.applies_checkout and change.action != "demo reset":
        change.topology.require_no_conflicts()


@contextmanager
def _locking(change: Change, terms: Terms) -> Iterator[None]:
    """Is another command changing the cluster?"""
    cluster = (change.topology.provider, change.topology.name)
    if change.policy.lock is Lock.NONE or cluster in _locked.get():
        yield
    elif change.policy.lock is Lock.REHEARSAL:
        with change.provider.rehearsal_lock(change.action, terms.progress) as change.renewal:
            yield
    else:
        with change.provider.lock(change.action) as change.renewal, logins.only_new():
            token = _locked.set(_locked.get() | {cluster})
            try:
                yield
            finally:
                _locked.reset(token)


def _writing_history(change: Change, terms: Terms) -> AbstractContextManager[None]:
    if change.policy.effect is Effect.READS:
        return nullcontext()
    return recording(change.topology, change.action, lambda: change.exit_code, terms.typed)


def _remember_optional_groups(topology: Topology) -> None:
    """Last, so that a refused command leaves no group of `--with` behind."""
    if topology.with_groups:
        optional_groups.choose(topology.name, topology.with_groups)


def _provider_of(cluster: Topology | Provider) -> Provider:
    return cluster if isinstance(cluster, Provider) else provider_for(cluster)


def to_apply(topology: Topology, overrides: Overrides) -> Topology:
    """The topology with what the cluster keeps: the ends of extended shows, and applied values for a hotfix.

    Raises UsageError for a setting with which a service cannot work.
    """
    setting_limits.require(topology)
    return extensions.with_recorded_sizes(_as_hotfix(topology) if overrides.hotfix else topology)


def _as_hotfix(topology: Topology) -> Topology:
    """The topology with the applied ones of the guarded values in which it is behind."""
    with pinned(topology):
        review = Review(topology, guard_record.read(topology))
        kept = hotfix.topology_of(review)
    if kept is topology:
        return topology
    notices.send(f"the hotfix keeps the applied {', '.join(review.outdated_keys)} where this checkout is behind")
    if kept.dropped_edits:
        problem = f"the hotfix leaves out your edits that conflict with applied ones ({', '.join(kept.dropped_edits)})"
        notices.send(f"warning: {problem}: {review_wording.remedy(review) or 'run git pull'}, and apply them again")
    return kept


def check_variable(name: str, action: str, policy: Policy, topology: Topology) -> None:
    """Refuse, ask or warn, because the default topology would take the place of this empty variable."""
    seen = Situation(action=action, policy=policy, declared=topology, empty_variables=(name,))
    objections.enforce(list(rules.empty_variable(seen)))


def require_hosts(topology: Topology, action: str) -> None:
    """UsageError if the action needs hosts, and the cluster runs as processes."""
    if action in NEEDS_HOSTS:
        topology.require_hosts(action)


def require_allowed(cluster: Topology | Provider, action: str, overrides: Overrides = NO_OVERRIDES) -> None:
    """Raise a refusal early, for work that must precede the lock. Owner and checkout are left to `changing`."""
    terms = Terms(checks_commit=False, take_over=True)
    found = Change(_provider_of(cluster), action, overrides, terms).find_objections()
    objections.require_no_refusal(found)


def require_off_air(topology: Topology, action: str, overrides: Overrides = NO_OVERRIDES) -> None:
    """Raise ShowOnAir or Frozen if the action may take no host out of service now."""
    Change(provider_for(topology), action, overrides).recheck()


def preview(topology: Topology, action: str, overrides: Overrides = NO_OVERRIDES, terms: Terms = USUAL) -> None:
    """Print the objections to an action whose dry run needs no block."""
    Change(provider_for(topology), action, overrides, terms, dry=True).check()


def check_fault(topology: Topology, terms: Terms = USUAL) -> None:
    """Before a host is broken on purpose. Raises ShowOnAir or Frozen."""
    Change(provider_for(topology), FAULT, NO_OVERRIDES, terms).check()


@contextmanager
def announcing_failure(topology: Topology, command: str) -> Iterator[None]:
    """Announce that `command`, if there is one, has failed by an error. A usage error or a refusal changes nothing."""
    try:
        yield
    except PrimetimeError as error:
        if command and not isinstance(error, UsageError | Refusal):
            from primetime.maintenance.notifications import announce  # imported late: it loads an HTTP client

            announce(topology, "ChangeFailed", f"{command} failed")
        raise
