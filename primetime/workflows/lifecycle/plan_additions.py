"""The parts of a plan that are the same for all providers: new secrets, and the verdict of the guards."""

from __future__ import annotations

from dataclasses import replace

from primetime.core.error_text import describe
from primetime.core.errors import PrimetimeError
from primetime.core.guards import objections
from primetime.core.guards.objections import Level
from primetime.core.guards.refusals import CheckoutBehind
from primetime.inventory.records import review_wording
from primetime.inventory.records.cluster_state import state_of
from primetime.providers.base import Plan, Provider
from primetime.topology.secrets import topology as secrets
from primetime.workflows.guards.change import Change
from primetime.workflows.guards.policy import Overrides


def with_secrets(plan: Plan, provider: Provider) -> Plan:
    """On EC2, secrets are resources of the plan already. Those of a new cluster are part of its creation."""
    topology = provider.topology
    if plan.is_blocked or provider.plans_secrets:
        return plan
    declared = secrets.declared(topology)
    try:
        missing = secrets.missing(topology)
    except (PrimetimeError, OSError) as error:  # a plan needs no access to them
        return replace(plan, lines=[*plan.lines, f"warning: the secrets were not compared: {describe(error)}"])
    new = [f"generate the secret {name}" for name in missing if declared[name][1].random_bytes]
    steps = new if new and (not plan.steps or state_of(topology).exists()) else []
    return replace(plan, steps=[*plan.steps, *steps], lines=_with_lines(plan, new))


def with_guards(plan: Plan, provider: Provider, overrides: Overrides) -> Plan:
    """Adds what the guards would say to `up`, or to the converge that follows it."""
    change = Change(provider, "up", overrides, dry=True)
    found = change.find_objections(plan.interruptions)
    refusals = objections.refusals(found)
    is_behind = any(isinstance(refusal, CheckoutBehind) for refusal in refusals)
    review = change.review
    lines = []
    if review.dropped and not is_behind:
        lines.append(f"this checkout will {review_wording.effects(review, review.dropped)}")
    lines += [f"{'refused' if each.level is Level.REFUSE else 'warning'}: {each.error}" for each in found]
    return replace(
        plan,
        refused=[*plan.refused, *map(str, refusals)],
        lines=_with_lines(plan, lines),
        details={**plan.details, "checkout_behind": is_behind},
    )


def _with_lines(plan: Plan, lines: list[str]) -> list[str]:
    return [*(line for line in plan.lines if line != "no changes" or not lines), *lines]
