"""Everything that the rules know about a command and its cluster. All reading happens before they run."""

from __future__ import annotations

from dataclasses import dataclass

from primetime.core.errors import PrimetimeError, Problem
from primetime.core.guards.refusals import Refusal
from primetime.inventory.records import hotfix, review_wording
from primetime.inventory.records.guard_record import GuardRecord
from primetime.inventory.records.record_review import Review
from primetime.topology import Topology
from primetime.workflows.guards.air import Air, Calendar
from primetime.workflows.guards.policy import NO_OVERRIDES, Overrides, Policy


@dataclass(frozen=True, kw_only=True)
class Lag:
    """How a checkout stands to what was applied. `record_review.py` explains the terms."""

    lacking: Problem | None = None
    is_behind: bool = False
    undoes_foreign_edit: bool = False
    readmission: str = ""  # as in "admit the revoked key of second"
    outdated_keys: tuple[str, ...] = ()
    keys_to_copy: tuple[str, ...] = ()  # those of them that a hotfix cannot take from the record

    @classmethod
    def read(cls, review: Review) -> Lag:
        if not (review.lacking or review.readmitted):
            return cls()
        return cls(
            lacking=Problem(review_wording.problem(review), review_wording.remedy(review)) if review.lacking else None,
            is_behind=review.is_behind,
            undoes_foreign_edit=review.undoes_foreign_edit,
            readmission=review_wording.effects(review, review.readmitted) if review.readmitted else "",
            outdated_keys=tuple(review.outdated_keys),
            keys_to_copy=tuple(Review(hotfix.topology_of(review), review.stored).outdated_keys),
        )


@dataclass(frozen=True, kw_only=True)
class Situation:
    """`declared` is the topology file. Only what the action's rules need is read, and the rest keeps its default."""

    action: str
    policy: Policy
    declared: Topology
    overrides: Overrides = NO_OVERRIDES
    record: GuardRecord | None = None
    read_error: PrimetimeError | None = None  # why the record is unknown
    creates_demo: bool = False
    empty_variables: tuple[str, ...] = ()  # that would locate the cluster
    other_owner: Refusal | None = None  # if another topology file has created the local cluster
    is_generated: bool = False  # primetime has derived the file from the user's
    applied_by: str = "converge"  # the command that applies shows and settings on this provider
    applying_command: str = ""  # its command line
    checks_checkout: bool = False
    lag: Lag | None = None
    harm: str = ""  # the next step, if it stops something that votes need: "restart primetime-redis on cache-1"
    air: Air | None = None
    way_on_air: str = "or add --during-show"
    parking: Calendar | None = None  # if the next step parks the cluster
    received_show: str | None = None  # the show to delete, if phones may send its events by the applied topology
    deletes_old_shows: bool = False

    @property
    def applied(self) -> Topology:
        """The topology with the shows and protections of the record."""
        return self.record.imposed_on(self.declared) if self.record else self.declared

    @property
    def strictest(self) -> Topology:
        """The topology with the shows and protections of both file and record."""
        return self.record.tightened_by(self.declared).imposed_on(self.declared) if self.record else self.declared

    @property
    def is_exempt(self) -> bool:
        if self.record:
            return self.record.tightened_by(self.declared).is_exempt
        return not self.read_error and GuardRecord.declared_by(self.declared, is_demo=self.creates_demo).is_exempt

    @property
    def may_undo(self) -> bool:
        """Whether the checkout is current, or counts as such."""
        if not self.lag or self.is_exempt or self.overrides.allow_behind:
            return True
        if self.overrides.hotfix:
            return not (self.policy.applies_checkout and self.lag.outdated_keys)
        return not self.lag.is_behind
