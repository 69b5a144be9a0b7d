"""An action on a cluster: reads its situation for the guard, and records what its work applies."""

from __future__ import annotations

from collections.abc import Callable, Collection, Sequence
from contextlib import AbstractContextManager, suppress
from dataclasses import dataclass, replace
from datetime import timedelta
from functools import cached_property

from primetime.core.errors import PrimetimeError
from primetime.core.event import DRILL_SHOW
from primetime.core.guards import objections
from primetime.core.guards.interruptions import PARKING, Interruption, Listener
from primetime.core.guards.objections import Objection
from primetime.core.guards.refusals import is_empty_variable
from primetime.core.messages.progress import SILENT, Progress
from primetime.inventory import protection
from primetime.inventory.records import accepted_votes, guard_record, origin_recording
from primetime.inventory.records.cluster_state import ClusterState, state_of
from primetime.inventory.records.guard_record import DamagedRecord, GuardRecord
from primetime.inventory.records.record_review import Review
from primetime.providers.base import Provider
from primetime.providers.local import ownership
from primetime.topology.shows import schedule
from primetime.workflows.commands import FAULT, OTHER_POLICIES, POLICIES
from primetime.workflows.guards import air, record_update, rules
from primetime.workflows.guards.policy import Effect, Overrides
from primetime.workflows.guards.situation import Lag, Situation


@dataclass(frozen=True)
class Terms:
    """How one call differs from its row in the table of commands."""

    checks_commit: bool | None = None  # whether a checkout that is behind is refused
    take_over: bool = False  # another topology file may have created the cluster
    is_scratch: bool = False  # a cluster that it creates is exempt, like a demo
    hosts: Collection[str] | None = None  # it harms votes only if they need one of these
    groups: Collection[str] | None = None  # only a freeze of these forbids the action
    invented_shows: Collection[str] = (DRILL_SHOW,)  # their polls are never on air
    confirm: Callable[[Change], None] | None = None  # a last guard of the caller
    progress: Progress = SILENT.progress  # of taking the lock
    typed: str = ""  # another program's command, for the history


USUAL = Terms()


class Change:
    """A real run enforces the objections to it, and a `dry` one prints them."""

    def __init__(
        self, provider: Provider, action: str, overrides: Overrides, terms: Terms = USUAL, *, dry: bool = False
    ) -> None:
        self.provider = provider
        self.topology = provider.topology
        self.action = action
        self.policy = OTHER_POLICIES.get(action) or POLICIES[action]
        self.renewal: Callable[[], None] | None = None  # of a lock that expires
        self.exit_code = 0  # for the history; a block that fails without an error sets it
        self.seen = Situation(action=action, policy=self.policy, declared=self.topology, overrides=overrides)
        self.listener = Listener(self.check_interruptions)
        self._terms = terms
        self._act = objections.preview if dry else objections.enforce
        self._dry = dry
        self._is_recorded = False

    @property
    def record(self) -> GuardRecord | None:
        return self.seen.record

    @property
    def lacks_commit(self) -> str:
        """The last applied commit, if the checkout is behind."""
        is_behind = self.seen.checks_checkout and self.seen.lag and self.seen.lag.is_behind
        return str(self.review.applied.get("commit", "")) if is_behind else ""

    @property
    def has_cluster(self) -> bool:
        return self._state.exists()

    @cached_property
    def _state(self) -> ClusterState:
        return state_of(self.topology)

    @cached_property
    def review(self) -> Review:
        return Review(self.topology, self._record_to_compare(), is_demo=self.seen.creates_demo)

    def _record_to_compare(self) -> GuardRecord | None:
        """Without a readable record, a blank one makes the review ask the hosts for their keys."""
        if self.record or not (self.topology.operators and self.policy.applies_checkout):
            return self.record
        blank = GuardRecord.blank(self.topology, self.seen.creates_demo)
        if isinstance(self.seen.read_error, DamagedRecord):
            return replace(blank, has_operators=True)
        return blank if not self.seen.read_error and self._state.exists() else None

    def check(self) -> None:
        """Read the situation, and act on all objections that are known before the work has its plan."""
        self._act(self.find_objections())

    def find_objections(self, planned: Sequence[Interruption] = ()) -> list[Objection]:
        """Read the situation, and apply all rules to it."""
        policy = self.policy
        terms = self._terms
        checks_checkout = policy.applies_checkout if terms.checks_commit is None else terms.checks_commit
        self.seen = replace(
            self.seen,
            creates_demo=self.action == "demo" or terms.is_scratch,
            applied_by="up" if self.provider.applied_by == "up" else "converge",
            checks_checkout=checks_checkout,
        )
        if policy.effect is not Effect.READS:
            self._read_identity()
        if policy.harm or policy.deletes_data or policy.applies_checkout or checks_checkout:
            self.read_record()
        if checks_checkout:
            self._read_lag()
        elif self.topology.file and (policy.effect is Effect.DESTROYS or policy.reads_checkout):
            self._read_lag_for_warning()
        return rules.objections(self._with_air([*self._list_interruptions(), *planned]))

    def _read_identity(self) -> None:
        self.seen = replace(
            self.seen,
            empty_variables=tuple(filter(is_empty_variable, self.provider.locating_variables)),
            other_owner=None if self._terms.take_over else self.provider.owner_conflict(),
            is_generated=self.policy.applies_checkout and ownership.is_generated(self.topology),
        )

    def read_record(self) -> None:
        try:
            self.seen = replace(self.seen, record=guard_record.read(self.topology, self._state), read_error=None)
        except PrimetimeError as error:
            self.seen = replace(self.seen, read_error=error)

    def _read_lag(self) -> None:
        """A checkout that could not be compared must not pass as current."""
        must_compare = not (self.seen.read_error or self.seen.overrides.allow_behind)
        if must_compare and self.review.read_error:
            raise self.review.read_error
        self.seen = replace(self.seen, lag=Lag.read(self.review))

    def _read_lag_for_warning(self) -> None:
        with suppress(PrimetimeError):
            review = Review(self.topology, self.record or guard_record.read(self.topology, self._state))
            self.seen = replace(self.seen, lag=Lag(is_behind=review.is_behind))

    def _list_interruptions(self) -> list[Interruption]:
        """The steps that are known without a plan: the action's own harm, and shows that end early or go."""
        hosts = self._terms.hosts
        is_harmless = hosts is not None and not any(air.carries_votes(self.topology, host) for host in hosts)
        if self.policy.harm and not is_harmless:
            return [Interruption(self.policy.harm)]
        if not (self.record and self.seen.checks_checkout and self.policy.applies_checkout):
            return []
        declared = replace(self.topology, timed=schedule.extend(self.topology.timed, self.record.extensions))
        ends = {show.name: show.until for show in air.shows_within(declared, timedelta())}
        applied = air.shows_within(self.record.imposed_on(self.topology), timedelta())
        shortened = [show for show in applied if show.name not in ends or ends[show.name] < show.until]
        steps = [f"end {show.name} early" for show in shortened]
        if self.action == "up" and self.topology.scaling_collectors:  # new members converge themselves
            removed = set(self.record.shows) - {DRILL_SHOW, *self.topology.shows}
            lost = [f"the show {name}" for name in sorted(removed)]
            lost += accepted_votes.list_lost(self.record.accepted, self.topology)
            steps += [f"take {what} from each new collector" for what in lost]
        return list(map(Interruption, steps))

    def _with_air(self, planned: Sequence[Interruption]) -> Situation:
        """The situation for these steps. Hosts are asked only while their answer can change the verdict."""
        seen = self.seen
        if PARKING in planned:
            seen = replace(seen, parking=air.read_calendar(self.provider, seen.strictest))
        needed = air.find_needed(planned)
        if not needed or seen.overrides.during_show or seen.is_exempt:
            return seen
        margin = timedelta(seconds=self.policy.margin_s)
        found = air.read(self.provider, seen.strictest, margin, self._terms.groups, self._terms.invented_shows)
        if found == air.Air():
            return seen
        harm = air.describe(air.without_repairs(self.topology, needed))
        return replace(seen, harm=harm, air=found, way_on_air=self._describe_override())

    def _describe_override(self) -> str:
        if self.action == FAULT:
            return "since no option allows that"
        if self.action in OTHER_POLICIES:
            return f"or use {self.topology.command('down', '--keep-data', '--during-show')}"
        return "or add --during-show"

    def check_interruptions(self, planned: Sequence[Interruption]) -> None:
        """Judge planned steps by the present time. Raises ShowOnAir or Frozen."""
        if not (self.record or self.seen.read_error):
            self.read_record()
        seen = self._with_air(planned)
        self._act([*rules.parking(seen), *rules.on_air(seen)])

    def check_deletion(self, received_show: str | None) -> None:
        """Judge the deletion of a show that the applied topology still expects, or with None that of old shows."""
        self.read_record()
        seen = replace(
            self.seen,
            applying_command=self.provider.applying_command(),
            received_show=received_show,
            deletes_old_shows=received_show is None,
        )
        self._act([*rules.unknown_record(seen), *rules.kept_shows(seen)])

    def recheck(self) -> None:
        """The same before each host that an action takes out of service, since a show or a freeze may have begun."""
        self.check_interruptions([self._next_host])

    def may_take_host(self) -> bool:
        """Whether `recheck` would pass now."""
        return not objections.refusals(list(rules.on_air(self._with_air([self._next_host]))))

    @property
    def _next_host(self) -> Interruption:
        return Interruption(self.policy.harm or "take a host out of service")

    @property
    def is_during_show(self) -> bool:
        """Whether the calendar forbids interruptions now."""
        return not self.seen.overrides.during_show and bool(air.shows_within(self.seen.strictest, timedelta()))

    def require_unprotected(self, action: str) -> None:
        """DataProtected if the file or the record has `protect_data`."""
        if self.seen.strictest.protect_data:
            raise protection.deletion_refusal(self.topology, action)

    def renew(self) -> None:
        """Extend the lock now."""
        if self.renewal:
            self.renewal()

    def check_commit(self) -> None:
        """Apply the rules about the checkout, for an action that has only now found that it applies one."""
        self.seen = replace(self.seen, checks_checkout=True)
        self._read_lag()
        self._act([*rules.behind(self.seen), *rules.revoked_key(self.seen)])
        self.check_interruptions(self._list_interruptions())

    def applying(self, *, has_saved_plan: bool = False, only_keys: bool = False) -> AbstractContextManager[None]:
        """Record the topology that the block applies. Only the cluster's own, current file can loosen the record.

        With `only_keys`, the recorded shows, retention and protections stay.
        """
        seen = self.seen
        if seen.read_error and not isinstance(seen.read_error, DamagedRecord):
            return record_update.leaving_unknown(seen.read_error)
        is_own_file = not (seen.other_owner or seen.is_generated)
        return record_update.updating(
            self._state,
            self.record,
            self.review,
            self.listener,
            may_loosen=seen.may_undo and (is_own_file or not self.review.dropped),
            only_keys=only_keys,
            has_saved_plan=has_saved_plan,
            has_failed=lambda: self.exit_code == 1,
        )

    def record_commit(self) -> None:
        """Note that the checked commit was applied, wholly or in part."""
        is_untouched = self.exit_code == 1 and self.listener.is_untouched
        if self.seen.checks_checkout and not (self._dry or self._is_recorded or is_untouched):
            self._is_recorded = True
            origin_recording.record_checkout(self.review)
