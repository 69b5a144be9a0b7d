"""The one guard of every change: owner, show, freeze, lock, protection, commit, announcement and history.

It first goes by the topology file. Under the lock it reads the cluster's guard record, and applies the stricter one.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterator
from contextlib import AbstractContextManager, ExitStack, contextmanager, nullcontext, suppress
from contextvars import ContextVar
from dataclasses import replace
from datetime import UTC, datetime, timedelta
from functools import cached_property

from primetime.core import confirmation, first_change, notices
from primetime.core.errors import PrimetimeError, UsageError
from primetime.core.progress import SILENT, Progress
from primetime.core.refusals import CheckoutBehind, EmptySelector, Frozen, Refusal, ShowOnAir, is_empty_variable
from primetime.inventory import guard_record, protection, revocations
from primetime.inventory.cluster_state import ClusterState, state_of
from primetime.inventory.guard_record import GuardRecord
from primetime.inventory.record_review import Review
from primetime.machines.local import ownership
from primetime.machines.provider import Provider
from primetime.machines.providers import provider_for
from primetime.topology import Topology, ec2_names, optional_groups
from primetime.topology.abilities import Ability
from primetime.topology.handover import pinned
from primetime.topology.schedule import Broadcast, broadcasts
from primetime.workflows import record_update
from primetime.workflows.commands import NEEDS_HOSTS, POLICIES, VAGRANT_POLICIES
from primetime.workflows.history_entry import recording
from primetime.workflows.policy import NO_OVERRIDES, Effect, Lock, OnAir, Overrides, Policy, Trace

# (provider, topology) of the clusters that this thread has locked, so that one workflow can call another.
_locked: ContextVar[frozenset[tuple[str, str]]] = ContextVar("locked", default=frozenset())


class Change:
    """An action on a cluster. With `groups`, only a freeze of these groups forbids it."""

    def __init__(self, provider: Provider, action: str, overrides: Overrides, groups: Collection[str] | None) -> None:
        self.provider = provider
        self.policy = VAGRANT_POLICIES.get(action) or POLICIES[action]
        self.lacks_commit = ""  # the last applied commit, if the checkout is behind
        self.exit_code = 0  # for the history; a block that fails without an error sets it
        self._topology = provider.topology
        self._action = action
        self._overrides = overrides
        self._groups = groups
        self._renew: Callable[[], None] | None = None
        self._is_checked = False  # whether the command applies the roles of a checkout that may do so
        self.record: GuardRecord | None = None  # after `read_record`
        self._strictest = self._topology  # with the record's shows and protections
        self._read_error: PrimetimeError | None = None  # why the record is unknown
        self._is_foreign_file = False

    @cached_property
    def _state(self) -> ClusterState:
        return state_of(self._topology)

    def check_variables(self) -> None:
        """Refuse, ask or warn if a variable that locates the project or the local clusters is set but empty."""
        for name in filter(is_empty_variable, self.provider.locating_variables):
            handle_empty_variable(name, self.policy, lambda: self._topology)

    def check_owner(self, *, dry: bool = False) -> None:
        """Refuse, ask or warn if another topology file has created the local cluster of this name."""
        if conflict := self.provider.owner_conflict():
            self._is_foreign_file = True
            if not dry:
                _handle_ambiguous_cluster(conflict, self.policy, lambda: self._topology)
            elif self.policy.effect is Effect.DESTROYS or (
                self.policy.lock is not Lock.NONE and protection.is_data_protected(self._topology)
            ):
                notices.send(f"warning: without --dry-run, this is refused: {conflict}")
            else:
                notices.send(f"warning: {conflict}")

    def read_record(self) -> None:
        """Add the protections of the cluster's guard record. If it is unreadable, refuse to destroy, or else warn."""
        try:
            self.record = guard_record.read(self._topology, self._state)
        except PrimetimeError as error:
            if self.policy.effect is Effect.DESTROYS:
                raise
            self._read_error = error
            notices.send(f"warning: {error}")
        if self.record:
            self._strictest = self.record.tightened_by(self._topology).imposed_on(self._topology)

    def check_recorded_shows(self) -> None:
        """Check show and freeze again if the record has a show or `protect_shows` that the file lacks."""
        declared, strictest = self._topology, self._strictest
        if strictest.protect_shows != declared.protect_shows or set(strictest.timed) != set(declared.timed):
            self.recheck()

    def require_unprotected(self, action: str) -> None:
        """DataProtected if the file or the record has `protect_data`."""
        if self._strictest.protect_data:
            raise protection.deletion_refusal(self._topology, action)

    def applying(self, *, has_saved_plan: bool = False, only_keys: bool = False) -> AbstractContextManager[None]:
        """Record the topology that the block applies. Only the cluster's own, current file can loosen the record.

        With `only_keys`, the recorded shows, retention and protections stay.
        """
        if error := self._read_error:
            if not isinstance(error, guard_record.DamagedRecord):
                return record_update.leaving_unknown(self._state, error, writes_keys=self._is_checked)
            if refusal := self._behind_refusal(is_strict=True):
                raise refusal
        review, may_loosen = self._review, self._may_loosen()
        if review.readmitted and may_loosen:
            problem = f"{self._action} will {review.describe(review.readmitted)}"
            confirmation.confirm(problem, "to keep a key out, remove it from operators", is_protected=False)
        return record_update.updating(
            self._state,
            self.record,
            review,
            may_loosen=may_loosen,
            only_keys=only_keys,
            has_saved_plan=has_saved_plan,
            has_failed=lambda: self.exit_code == 1,
        )

    @cached_property
    def _review(self) -> Review:
        topology, record, is_demo = self._topology, self.record, self._action == "demo"
        if isinstance(self._read_error, guard_record.DamagedRecord):
            record = replace(GuardRecord.blank(topology, is_demo), has_operators=True) if topology.operators else None
        elif not (record or self._read_error) and topology.operators and self._state.exists():
            record = GuardRecord.blank(topology, is_demo)
        return Review(topology, record, is_demo)

    def _is_own_file(self) -> bool:
        return not (self._is_foreign_file or ownership.is_generated(self._topology))

    def _may_loosen(self) -> bool:
        review = self._review
        if review.dropped and not self._is_own_file():
            return False
        is_current = self._may_undo()
        if review.lacking and (review.dropped or review.outdated_keys) and not (is_current and self._is_checked):
            stay = "" if is_current else "the recorded keys, shows, retention and protections stay until you "
            notices.send(f"warning: {review.problem}: {stay}{review.remedy}")
        return is_current

    def _may_undo(self) -> bool:
        if self._overrides.hotfix:
            return not self._review.outdated_keys
        return self._overrides.allow_behind or not self._review.is_behind

    def _needs_current_checkout(self) -> bool:
        """Where `up` applies the settings of any checkout, only the guard record is a reason to refuse one."""
        return self._review.is_strict and (self.provider.applied_by != "up" or self._review.undoes_guard_record)

    def _behind_refusal(self, *, is_strict: bool = False) -> CheckoutBehind | None:
        review = self._review
        if self._may_undo() or not (is_strict or self._needs_current_checkout() or self._overrides.hotfix):
            return None
        if self._read_error and review.lacking:  # a hotfix could keep nothing
            return CheckoutBehind(review.problem, review.remedy)
        command = "up" if self.provider.applied_by == "up" else "converge"
        way = "add --hotfix" if self._action.split()[0] in ("up", "converge", "roll") else f"use {command} --hotfix"
        if keys := Review(review.as_hotfix(), review.stored).outdated_keys:
            way = f"copy the applied {', '.join(keys)} into {self._topology.given} and {way}"
        if not review.lacking:
            return CheckoutBehind(f"a hotfix cannot {review.describe(review.readmitted)}", way)
        kept = "keeps the keys, protections, shows and retention"
        if "parked" in review.outdated_keys:
            kept += ", neither parks nor wakes"
        hint = f"{review.remedy}, or {way}, which {kept}, and undoes the rest"
        return CheckoutBehind(review.problem, hint)

    def preview(self) -> tuple[list[str], list[PrimetimeError]]:
        """For a plan: sentences about all that applying the checkout would take back, and the guards' refusals."""
        if conflict := self.provider.owner_conflict():
            notices.send(f"warning: without --take-over, up is refused: {conflict}")
        self.read_record()
        review, refusals = self._review, list[PrimetimeError]()
        try:
            self.recheck()
        except Refusal as error:
            refusals.append(error)
        if refusal := self._behind_refusal():
            return [], [refusal, *refusals]
        lines = [f"this checkout will {review.describe(review.dropped)}"] if review.dropped else []
        return lines + ([f"warning: {review.problem}"] if review.lacking else []), refusals

    def renew(self) -> None:
        """Extend the lock now."""
        if self._renew:
            self._renew()

    def recheck(self) -> None:
        """During a show or a freeze, raise ShowOnAir or Frozen, or warn, as the policy says."""
        rule, topology = self.policy.on_air, self._strictest
        if rule is OnAir.ALLOWED or self._overrides.during_show:
            return
        if rule is OnAir.ONLY_WARNS:
            if show := self._show_refusal():
                notices.send(f"warning: {show.message}")
            return
        is_refused = rule is OnAir.REFUSED or (rule is OnAir.REFUSED_ON_EC2 and topology.can(Ability.FREEZE))
        is_refused |= topology.protect_shows
        if obstacle := self._show_refusal() or self._freeze_refusal(is_refused):
            if is_refused:
                raise obstacle
            notices.send(f"warning: {obstacle.message}: to refuse this, add protect_shows: true to {topology.given}")

    def check_commit(self, *, dry: bool = False) -> None:
        """Warn, or raise CheckoutBehind, if the checkout would undo an applied change that it has never had."""
        review = self._review
        if review.read_error and review.is_strict and not self._overrides.allow_behind:
            raise review.read_error
        self.lacks_commit = review.applied.get("commit", "") if review.is_behind else ""
        if refusal := self._behind_refusal():
            if not dry:
                raise refusal
            notices.send(f"warning: without --dry-run, this is refused: {refusal}")
        elif self._needs_current_checkout() and review.undoes_foreign_edit:
            is_meant = dry or self._overrides.allow_behind or self._overrides.hotfix
            confirmation.confirm(review.problem, review.remedy, is_protected=False, yes=is_meant)
        elif review.lacking:
            notices.send(f"warning: {review.problem}")
        elif review.readmitted and dry:
            notices.send(f"warning: this checkout will {review.describe(review.readmitted)}")
        if review.dropped and not (dry or self._is_own_file()):
            revocations.require_none_listed(self._topology, review.stored, "only the cluster's own file can admit it")
        self._is_checked = not dry

    def record_commit(self) -> None:
        """Note that the checked commit was applied, wholly or in part."""
        is_untouched = self.exit_code == 1 and self._topology.name in first_change.listeners
        if self._is_checked and not is_untouched:
            self._is_checked = False
            self._review.record_checkout()

    def record_unchecked_commit(self) -> None:
        """The same for an action that refuses no checkout. One that is behind must not become the applied one."""
        self._is_checked = self._may_undo()
        self.record_commit()

    def _show_refusal(self) -> PrimetimeError | None:
        for show in shows_within(self._strictest, timedelta(seconds=self.policy.margin_s)):
            name = show.name if show.show in self._topology.timed else f"{show.name}, as last applied,"
            if self.policy.margin_s:
                times = f"begins at {show.begins:%H:%M} UTC, and may last until {show.until:%H:%M} UTC"
                return ShowOnAir(f"the show {name} {times}", f"{self._action} after it, or add --during-show")
            harm = self.policy.harm or f"{self._action} would change its machines"
            problem = f"{name} is on air until {show.until:%H:%M} UTC, and {harm}"
            return ShowOnAir(problem, hint=f"wait, {self.provider.describe_override(self._action)}")
        return None

    def _freeze_refusal(self, is_refused: bool) -> PrimetimeError | None:
        name, frozen = self._topology.name, self.provider.frozen_groups()
        if self._groups is not None:
            frozen = sorted({ec2_names.group(name, group) for group in self._groups}.intersection(frozen))
        if not frozen:
            return None
        result = f"so {self._action} changes nothing" if is_refused else f"but {self._action} goes on"
        override = self.provider.describe_override(self._action)
        hint = f"end the freeze with {self._topology.command('show', 'freeze', '--end')}, {override}"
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
    take_over: bool = False,
    groups: Collection[str] | None = None,
    confirm: Callable[[Change], None] = lambda change: None,
    progress: Progress = SILENT.progress,
    typed: str = "",
) -> Iterator[Change]:
    """Guard the block as the table of commands says for `action`, for example "app deploy".

    A `dry` run takes no lock, and only warns of an old checkout. A block that first has to find out whether it will
    do harm turns off `checks_show` or `checks_commit`, and then calls `recheck` or `check_commit` itself. A block that
    applies the checkout does so within `applying`, and then calls `record_commit`. `confirm` is a further guard of
    the caller, and runs before the groups of `--with` are stored. `typed` is another program's command,
    for the history.
    """
    provider = cluster if isinstance(cluster, Provider) else provider_for(cluster)
    change = Change(provider, action, overrides, groups)
    policy, topology = change.policy, provider.topology
    require_hosts(topology, action)
    if policy.applies_checkout and action != "demo reset":
        topology.require_no_conflicts()
    is_change = policy.effect is not Effect.READS
    if is_change and not dry:
        change.check_variables()
    if checks_show and not dry:
        change.recheck()
    lock = nullcontext() if dry else change._locking(progress)  # reading must not block a repair
    with pinned(topology), ExitStack() as after_lock, lock, ExitStack() as under_lock:
        if is_change and not take_over:
            change.check_owner(dry=dry)
        if policy.on_air is not OnAir.ALLOWED or policy.deletes_data or policy.applies_checkout:
            change.read_record()
        if policy.deletes_data and dry:
            protection.warn_if_protected(topology, action)
        elif policy.deletes_data:
            change.require_unprotected(action)
        if checks_show and not dry:
            change.check_recorded_shows()
        if is_change and policy.trace is not Trace.NONE and not dry:
            after_lock.enter_context(recording(topology, action, lambda: change.exit_code, typed))
        if policy.announced_as and not dry:
            under_lock.enter_context(announcing_failure(topology, policy.announced_as))
        if policy.applies_checkout and checks_commit:
            change.check_commit(dry=dry)
        elif (policy.effect is Effect.DESTROYS or policy.reads_checkout) and topology.file:
            with suppress(PrimetimeError):
                if Review(topology, change.record or guard_record.read(topology)).is_behind:
                    notices.send("warning: this checkout lacks an applied change, so its topology may be outdated")
        confirm(change)
        if topology.with_groups and not dry:
            optional_groups.choose(topology.name, topology.with_groups)
        yield change


def to_apply(topology: Topology, overrides: Overrides) -> Topology:
    """The topology itself, or for a hotfix with the applied values of the guarded keys in which it is behind."""
    if not overrides.hotfix:
        return topology
    with pinned(topology):
        review = Review(topology, guard_record.read(topology))
        if (kept := review.as_hotfix()) is not topology:
            notices.send(
                f"the hotfix keeps the applied {', '.join(review.outdated_keys)}, and ignores those of the file"
            )
    return kept


def handle_empty_variable(name: str, policy: Policy, topology: Callable[[], Topology]) -> None:
    """Refuse, ask or warn, because a default would take the place of this variable."""
    _handle_ambiguous_cluster(
        EmptySelector(f"{name} is set but empty", hint="give it a value, or unset it"), policy, topology
    )


def _handle_ambiguous_cluster(doubt: Refusal, policy: Policy, topology: Callable[[], Topology]) -> None:
    """Handle a doubt about which cluster is meant. Actions without a lock only warn: they are needed on air."""
    if policy.effect is Effect.DESTROYS:
        raise doubt
    if policy.lock is Lock.NONE:
        notices.send(f"warning: {doubt}")
    else:
        protection.confirm_risk(topology(), doubt.message, doubt.hint)


def require_hosts(topology: Topology, action: str) -> None:
    """UsageError if the action needs hosts, and the cluster runs as processes."""
    if action in NEEDS_HOSTS:
        topology.require_hosts(action)


def check_show_and_freeze(cluster: Topology | Provider, action: str, overrides: Overrides = NO_OVERRIDES) -> None:
    """The guard's check of show and freeze by the file alone, for work that must precede the lock."""
    Change(cluster if isinstance(cluster, Provider) else provider_for(cluster), action, overrides, None).recheck()


def require_allowed(topology: Topology, action: str, overrides: Overrides = NO_OVERRIDES) -> None:
    """The checks of variables, protection, show and freeze by file and record, for work that must precede the lock."""
    change = Change(provider_for(topology), action, overrides, None)
    change.check_variables()
    change.read_record()
    if change.policy.deletes_data:
        change.require_unprotected(action)
    change.recheck()


def check_fault(topology: Topology) -> None:
    """Before a host is broken on purpose: warn on air, or with `protect_shows` raise ShowOnAir."""
    strictest = guard_record.strictest(topology)
    for show in shows_within(strictest, timedelta()):
        problem = f"{show.name} is on air until {show.until:%H:%M} UTC, and a fault would disturb it"
        if strictest.protect_shows:
            raise ShowOnAir(problem, hint="wait until it is over")
        notices.send(f"warning: {problem}: to refuse this, add protect_shows: true to {topology.given}")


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
