"""The one guard of every change: show, freeze, lock, commit, announcement and history."""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterator
from contextlib import ExitStack, contextmanager
from contextvars import ContextVar
from datetime import UTC, datetime, timedelta

from primetime.core import notices
from primetime.core.errors import PrimetimeError, UsageError
from primetime.core.progress import SILENT, Progress
from primetime.core.refusals import Frozen, ShowOnAir
from primetime.inventory.applied_commit import Checkout
from primetime.machines.provider import Provider
from primetime.machines.providers import provider_for
from primetime.topology import Topology, ec2_names, optional_groups
from primetime.topology.abilities import Ability
from primetime.topology.handover import pinned
from primetime.topology.schedule import Broadcast, broadcasts
from primetime.workflows.commands import NEEDS_HOSTS, POLICIES
from primetime.workflows.history_entry import recording
from primetime.workflows.policy import NO_OVERRIDES, Effect, Lock, OnAir, Overrides, Trace

# (provider, topology) of the clusters that this thread has locked, so that one workflow can call another.
_locked: ContextVar[frozenset[tuple[str, str]]] = ContextVar("locked", default=frozenset())


class Change:
    """An action on a cluster. With `groups`, only a freeze of these groups forbids it."""

    def __init__(self, provider: Provider, action: str, overrides: Overrides, groups: Collection[str] | None) -> None:
        self.provider, self.policy = provider, POLICIES[action]
        self.lacks_commit = ""  # the last applied commit, if the checkout lacks it
        self.exit_code = 0  # for the history; a block that fails without an error sets it
        self._topology, self._action, self._overrides, self._groups = provider.topology, action, overrides, groups
        self._renew: Callable[[], None] | None = None
        self._checkout: Checkout | None = None

    def renew(self) -> None:
        """Extend the lock now."""
        if self._renew:
            self._renew()

    def recheck(self) -> None:
        """During a show or a freeze, raise ShowOnAir or Frozen, or warn, as the policy says."""
        rule, topology = self.policy.on_air, self._topology
        if rule is OnAir.ALLOWED or self._overrides.during_show:
            return
        if rule is OnAir.ONLY_WARNS:
            if show := self._show():
                notices.send(f"warning: {show.message}")
            return
        is_refused = rule is OnAir.REFUSED or (rule is OnAir.REFUSED_ON_EC2 and topology.can(Ability.FREEZE))
        is_refused |= topology.protect_shows
        if obstacle := self._show() or self._freeze(is_refused):
            if is_refused:
                raise obstacle
            notices.send(f"warning: {obstacle.message}: to refuse this, add protect_shows: true to {topology.given}")

    def check_commit(self, *, dry: bool = False) -> None:
        """Warn, or raise CheckoutBehind, if the checkout lacks the last applied commit."""
        checkout = Checkout(self._topology)
        self.lacks_commit = checkout.check(is_allowed=self._overrides.allow_behind, dry=dry)
        self._checkout = None if dry else checkout

    def record_commit(self) -> None:
        """Note that the checked commit was applied, wholly or in part."""
        if self._checkout:
            self._checkout.record()

    def _show(self) -> PrimetimeError | None:
        for show in shows_within(self._topology, timedelta(seconds=self.policy.margin_s)):
            if self.policy.margin_s:
                times = f"begins at {show.begins:%H:%M} UTC, and may last until {show.until:%H:%M} UTC"
                return ShowOnAir(f"the show {show.name} {times}", f"{self._action} after it, or add --during-show")
            harm = self.policy.harm or f"{self._action} would change its machines"
            problem = f"{show.name} is on air until {show.until:%H:%M} UTC, and {harm}"
            return ShowOnAir(problem, hint="wait, or add --during-show")
        return None

    def _freeze(self, is_refused: bool) -> PrimetimeError | None:
        name, frozen = self._topology.name, self.provider.frozen_groups()
        if self._groups is not None:
            frozen = sorted({ec2_names.group(name, group) for group in self._groups}.intersection(frozen))
        if not frozen:
            return None
        result = f"so {self._action} changes nothing" if is_refused else f"but {self._action} goes on"
        hint = f"end the freeze with {self._topology.command('show', 'freeze', '--end')}, or add --during-show"
        return Frozen(f"{name} is frozen (group {', '.join(frozen)}), {result}", hint=hint)

    @contextmanager
    def _locking(self, progress: Progress) -> Iterator[None]:
        cluster = (self._topology.provider, self._topology.name)
        if self.policy.lock is Lock.NONE or cluster in _locked.get():
            yield
        elif self.policy.lock is Lock.REHEARSAL:
            with self.provider.rehearsal_lock(self._action, progress) as self._renew:
                yield
        else:
            with self.provider.lock(self._action) as self._renew:
                token = _locked.set(_locked.get() | {cluster})
                try:
                    yield
                finally:
                    _locked.reset(token)


@contextmanager
def changing(
    cluster: Topology | Provider,
    action: str,
    overrides: Overrides = NO_OVERRIDES,
    *,
    dry: bool = False,
    checks_show: bool = True,
    checks_commit: bool = True,
    groups: Collection[str] | None = None,
    progress: Progress = SILENT.progress,
) -> Iterator[Change]:
    """Guard the block as the table of commands says for `action`, for example "app deploy".

    A `dry` run only takes the lock, and warns of an old checkout. A block that first has to find out whether it will
    do harm turns off `checks_show` or `checks_commit`, and then calls `recheck` or `check_commit` itself. A block that
    has applied the checkout calls `record_commit`.
    """
    provider = cluster if isinstance(cluster, Provider) else provider_for(cluster)
    change = Change(provider, action, overrides, groups)
    policy, topology = change.policy, provider.topology
    require_hosts(topology, action)
    if policy.applies_checkout or action == "demo":
        topology.require_no_conflicts()
    if checks_show and not dry:
        change.recheck()
    with pinned(topology), ExitStack() as after_lock, change._locking(progress), ExitStack() as under_lock:
        if policy.effect is not Effect.READS and policy.trace is not Trace.NONE and not dry:
            after_lock.enter_context(recording(topology, action, lambda: change.exit_code))
        if policy.announced_as and not dry:
            under_lock.enter_context(announcing_failure(topology, policy.announced_as))
        if policy.applies_checkout and checks_commit:
            change.check_commit(dry=dry)
        if topology.with_groups and not dry:
            optional_groups.choose(topology.name, topology.with_groups)
        yield change


def require_hosts(topology: Topology, action: str) -> None:
    """UsageError if the action needs hosts, and the cluster runs as processes."""
    if action in NEEDS_HOSTS and not topology.can(Ability.LOG_IN):
        raise topology.needs_hosts(action)


def require_quiet(cluster: Topology | Provider, action: str, overrides: Overrides = NO_OVERRIDES) -> None:
    """The guard's check of show and freeze alone, for work that must precede the lock."""
    Change(cluster if isinstance(cluster, Provider) else provider_for(cluster), action, overrides, None).recheck()


def shows_within(topology: Topology, period: timedelta) -> list[Broadcast]:
    """The broadcasts that are on air now or within `period`, from their lead time to their longest overrun."""
    now = datetime.now(UTC)
    return [show for show in broadcasts(topology.timed, now, now + period + timedelta(1)) if show.since <= now + period]


@contextmanager
def announcing_failure(topology: Topology, command: str) -> Iterator[None]:
    """Announce that `command` failed if the block raises an error. A usage error has changed nothing."""
    try:
        yield
    except PrimetimeError as error:
        if not isinstance(error, UsageError):
            from primetime.machines.notifications import announce  # imported late: it loads an HTTP client

            announce(topology, "ChangeFailed", f"{command} failed")
        raise
