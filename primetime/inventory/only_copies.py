"""An only copy is never deleted unasked. Commands save what they can, and the guard objects to the rest."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass

from primetime.core import notices
from primetime.core.errors import Problem, UsageError
from primetime.core.guards import confirmation
from primetime.core.guards.objections import Level, Objection
from primetime.core.guards.refusals import DataProtected, Refusal
from primetime.inventory import protection
from primetime.topology import Topology
from primetime.topology.ec2 import names as ec2_names


class OnlyCopyAtRisk(Refusal, UsageError):
    """The action would delete an only copy, and there is neither `--purge` nor a terminal."""

    code = "only_copy"


@dataclass(frozen=True)
class OnlyCopy:
    """Data that exists nowhere else, or may. `remedy` is a way to keep it."""

    what: str
    remedy: str = ""
    is_protected: bool = True  # by `protect_data`, which does not cover metrics and logs


def is_in_own_bucket(topology: Topology, address: str) -> bool:
    """Whether a place is in the bucket that `down` deletes on EC2, so that it holds no second copy."""
    return ec2_names.is_own_bucket(topology.name, address.removeprefix("s3://").partition("/")[0])


def objections(topology: Topology, action: str, copies: Sequence[OnlyCopy], purge: bool) -> list[Objection]:
    """The guard's objections to deleting these copies. Only a terminal can answer in the place of `--purge`."""
    protected = [copy for copy in copies if copy.is_protected]
    if protected and protection.is_data_protected(topology):
        lift = protection.deletion_refusal(topology, action).hint
        problem = _describe(action, protected, lift)
        refusal = DataProtected(f"{topology.name} has protect_data, and {problem.message}", problem.hint)
        return [Objection(Level.REFUSE, refusal)]
    if not copies or purge or protection.is_exempt(topology):
        return []
    level = Level.ASK if confirmation.can_ask() else Level.REFUSE
    return [Objection(level, OnlyCopyAtRisk(_describe(action, copies, "add --purge to delete it")), "--purge")]


def announce(copies: Sequence[OnlyCopy]) -> None:
    """Name the copies that were found too late for a dry run, and that are now given up."""
    for copy in copies:
        notices.send(f"giving up {copy.what}")


def _describe(action: str, copies: Sequence[OnlyCopy], way_around: str) -> Problem:
    listed = ", and of ".join(dict.fromkeys(copy.what for copy in copies))
    remedies = dict.fromkeys(copy.remedy for copy in copies if copy.remedy)
    return Problem(f"{action} would delete the only copy of {listed}", "\n".join([way_around, *remedies]))
