"""Previews what `up` would do: the plan, the existing resources, and the cost. A plan can be saved and run exactly."""

from __future__ import annotations

import json
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field, replace
from datetime import UTC, datetime
from pathlib import Path
from typing import TYPE_CHECKING, Any

from primetime.core.errors import NotAsDeclared, UsageError
from primetime.core.files import read_json, write_json
from primetime.core.parsing import inputs
from primetime.core.parsing.text_files import decoded
from primetime.drivers.aws.ebs_volumes import Volume
from primetime.inventory import group_architectures
from primetime.providers.ec2 import kinds, parking
from primetime.providers.ec2.billing.costs import Costs, estimate
from primetime.providers.ec2.boot import base_images
from primetime.providers.ec2.hosts import moving_members, outdated_nodes, ssh
from primetime.providers.ec2.kinds import company_tags, dns_record
from primetime.providers.ec2.planning import schedule_step, size_steps, stacks
from primetime.providers.ec2.planning.inspection import inspect
from primetime.providers.ec2.planning.plan import Plan, fingerprint, fingerprint_row, plan, timed_actions
from primetime.providers.ec2.preflight import company_account, instance_types
from primetime.providers.ec2.resources.desired_state import desired_resources
from primetime.providers.ec2.resources.existing import Aws, ExistingResource, Key, aws
from primetime.providers.ec2.resources.lookup import find
from primetime.providers.ec2.resources.resource import Step, digest
from primetime.topology import Topology, cloud_of
from primetime.topology.ec2.prices import refresh
from primetime.topology.ec2.schedule import TOLERANCE
from primetime.topology.membership import Membership

if TYPE_CHECKING:
    from primetime.providers.ec2.preflight.refusals import Preflight


@dataclass(frozen=True)
class PlanWithCost:
    """A plan, the existing resources that it is based on, and its cost."""

    plan: Plan
    found: Mapping[Key, ExistingResource]
    costs: Costs
    orphans: tuple[Volume, ...] = ()  # spools whose instances are gone
    images: Mapping[str, str] = field(default_factory=dict)  # group → base image
    boots: Mapping[str, str] = field(
        default_factory=dict
    )  # group → the image that new machines start from: baked, or the base image
    dns_conflict: NotAsDeclared | None = None  # why the declared record cannot be kept
    topology: str = ""  # as given with -t
    members: Membership = field(default_factory=Membership)  # of the store, as recorded

    def text_lines(
        self, steps: Sequence[str] | None = None, foreseen: Preflight | None = None, lost_data: Sequence[str] = ()
    ) -> list[str]:
        """Steps in order, problems, and the cost. `steps`: their detailed text from `plan_text`."""
        lines = list(steps or (str(step) for step in self.plan.steps))
        lines += [f"not declared: {each}" for each in self.plan.undeclared]
        lines += [f"drain and remove them with {self.plan.removal(self.topology)}"] if self.plan.removable else []
        lines += lost_data
        lines += [f"cannot be changed: {each}" for each in self.plan.conflicts]
        lines += [f"missing: {each}" for each in self.plan.missing]
        lines += foreseen.text_lines() if foreseen else []
        waiting = self._waiting()
        if not lines:
            return [*waiting, *self.costs.text_lines(), "no changes"]
        return [*lines, *self.costs.text_lines(), *waiting]

    def _waiting(self) -> list[str]:
        """Lines about spools of terminated instances."""
        if not self.orphans:
            return []
        from primetime.providers.ec2.scaling.orphaned_spools import text_lines  # imported late: it needs ssh

        return text_lines(self.orphans)

    @property
    def addresses(self) -> dict[str, str]:
        """Group → the public host name of its load balancer."""
        return {each.name: each.extra.address for each in self.found.values() if each.kind == "balancer"}

    @property
    def clear(self) -> bool:
        return not (self.plan.steps or self.plan.undeclared or self.plan.conflicts or self.plan.missing)


def existing_zones(found: Mapping[Key, ExistingResource]) -> dict[str, str]:
    """Node → the zone in which it or its disk exists."""
    zones = {thing.name: thing.extra.zone for thing in found.values() if thing.kind == "disk"}
    return zones | {thing.name: thing.values["zone"] for thing in found.values() if thing.kind == "node"}


def make_plan(services: Aws, topology: Topology, pinned: Mapping[str, str] | None = None) -> PlanWithCost:
    """Preview `up`. `pinned`: base images of a saved plan; {} chooses the newest ones."""
    now = datetime.now(UTC)
    group_architectures.check_sizes(topology)
    found = find(services, topology.name)
    if ("bucket", topology.name) in found:
        group_architectures.check_deployed_release(topology)
    begun = base_images.choose_base_images(services, topology, found, pinned)
    baked = base_images.baked(found, begun)
    is_stack = stacks.is_stack(found)
    declared = desired_resources(topology, now, baked, begun, existing_zones(found), is_stack)
    members = moving_members.present(services, topology, found)
    declared = list(size_steps.under_freeze(moving_members.with_open_ports(declared, topology, members), found))
    if is_stack:
        declared, found = stacks.align(topology, declared, found)
    declared, found, unread = inspect(services, topology, declared, found)
    orphans = tuple(thing.extra for thing in found.values() if thing.kind == "spool")
    is_rescheduled = schedule_step.has_changed(services, topology, declared, found)
    made = plan(declared, found, now, is_rescheduled)
    made = schedule_step.with_schedule(made, is_rescheduled, topology, declared, found, now)
    made = size_steps.with_sizes(made, cloud_of(topology), found, now)
    missing = tuple(company_account.missing(services, topology, declared, found))
    if topology.hardened:
        missing += tuple(instance_types.unencrypted(topology, instance_types.describe(services, topology)))
    made = replace(made, missing=missing, warnings=(*made.warnings, *unread))
    if not is_stack:
        made = replace(made, steps=company_tags.around(services, topology, found, made.steps))
    if made.undeclared:
        from primetime.providers.ec2.undeclared import removable  # imported late: it needs ssh

        made = replace(made, removable=tuple(removable(topology, found)))
    conflict = None
    try:
        made = replace(made, steps=(*made.steps, *dns_record.steps(services, topology, found)))
    except NotAsDeclared as error:
        made, conflict = replace(made, conflicts=(*made.conflicts, str(error))), error
    made = outdated_nodes.add_replacements(made, topology, found)
    costs = estimate(topology, found, now)
    return PlanWithCost(made, found, costs, orphans, begun, {**begun, **baked}, conflict, topology.given, members)


def plan_parking(services: Aws, topology: Topology) -> PlanWithCost:
    """Preview `up` for a topology with `parked`. Its other changes wait until it wakes."""
    found = find(services, topology.name)
    costs = estimate(topology, found, datetime.now(UTC))
    orphans = tuple(thing.extra for thing in found.values() if thing.kind == "spool")
    return PlanWithCost(Plan(tuple(parking.steps(found))), found, costs, orphans, topology=topology.given)


def check_preflight(services: Aws, topology: Topology, planned: PlanWithCost) -> Preflight:
    """What AWS will refuse in this plan."""
    from primetime.providers.ec2.preflight.refusals import (
        check_plan,  # imported late: a plan without steps needs neither
    )

    made = [step.resource for step in planned.plan.steps if step.verb != "remove"]
    return check_plan(services, topology, made, planned.boots)


def explain_steps(services: Aws, topology: Topology, planned: PlanWithCost, in_full: bool = True) -> list[str]:
    """The steps in detail, for review. Without `in_full`, a new cluster gets a summary instead."""
    from primetime.providers.ec2.planning import plan_text

    is_new = not any(kind in ("role", "security-group") for kind, _ in planned.found)  # secrets may come first
    if is_new and not in_full:
        return list(plan_text.summary_lines(services, topology, planned.plan.steps))
    return list(plan_text.text_lines(services, topology, planned.found, planned.plan.steps))


def refresh_prices(planned: PlanWithCost) -> None:
    """Ask AWS for current prices of everything in the plan."""
    from primetime.drivers.aws.price_list import PriceListDriver

    refresh(planned.costs.priced_items, planned.costs.region, PriceListDriver())


def services(topology: Topology) -> Aws:
    cloud = cloud_of(topology)
    found = aws(cloud.region)
    found.ec2.template_tags = cloud.tags  # the lock is a launch template, and a company may refuse untagged ones
    return found


def save(planned: PlanWithCost, topology: Topology, path: Path) -> None:
    """Save a plan for `up --plan`."""
    content = {
        "topology": topology.name,
        "world": fingerprint(planned.found),
        "images": dict(planned.images),
        "steps": _step_texts(planned),
        "shows": _digest_shows(topology),
        "actions": [[start.timestamp(), fingerprint_row(thing)] for start, thing in timed_actions(planned.found)],
    }
    path.write_text(json.dumps(content, indent=1) + "\n")


def _digest_shows(topology: Topology) -> str:
    return digest({"shows": repr((topology.timed, topology.arrivals))})


def _step_texts(planned: PlanWithCost) -> list[str]:
    return [str(step) for step in planned.plan.steps]


def read_saved(topology: Topology, path: Path) -> dict[str, Any]:
    """Read a saved plan. UsageError if the file is not a plan of this topology."""
    save_command = topology.command("plan", "--save", str(path))
    try:
        saved: dict[str, Any] = json.loads(
            decoded(inputs.read_bytes(path, "a saved plan", inputs.MAX_PLAN_BYTES), str(path))
        )
        named = (saved["world"], saved["steps"], saved["topology"])[2]
    except OSError as error:
        raise UsageError(f"{path} cannot be read ({error.strerror})", hint=f"save one with {save_command}") from error
    except (ValueError, KeyError, TypeError) as error:
        raise UsageError(f"{path} is not a saved plan", hint=f"save one with {save_command}") from error
    if named != topology.name:
        raise UsageError(f"{path} is a plan of {named}, not of {topology.name}")
    return saved


def require_as_saved(planned: PlanWithCost, topology: Topology, saved: Mapping[str, Any], path: Path) -> None:
    """NotAsDeclared if the resources or the declaration changed after the plan was saved, other than by the plan."""
    again = f"review {topology.command('plan')} and save it again"
    is_unfinished = read_json(_unfinished_file(topology)) == saved
    now = (datetime.now(UTC) + TOLERANCE).timestamp()
    executed = [row for start, row in saved.get("actions", ()) if start <= now]
    has_same_shows = saved.get("shows") == _digest_shows(topology)

    def compared(texts: Sequence[str]) -> list[str]:
        """With the same shows and resources, only the passing of time makes the steps of actions differ."""
        return [text for text in texts if not (has_same_shows and text[2:].startswith("action "))]

    if saved["world"] != fingerprint(planned.found, executed):
        if not (is_unfinished and _is_rest_of(planned, saved["steps"], has_same_shows)):
            raise NotAsDeclared(f"the existing resources changed after {path} was saved", hint=again)
    elif compared(saved["steps"]) != compared(_step_texts(planned)):
        raise NotAsDeclared(f"the declaration of {topology.name} changed after {path} was saved", hint=again)


def note_unfinished(topology: Topology, saved: Mapping[str, Any]) -> None:
    """Let this machine continue a saved plan, until `note_finished`."""
    file = _unfinished_file(topology)
    file.parent.mkdir(0o700, parents=True, exist_ok=True)
    write_json(file, saved)


def note_finished(topology: Topology) -> None:
    _unfinished_file(topology).unlink(missing_ok=True)


def _unfinished_file(topology: Topology) -> Path:
    return ssh.state_folder(topology) / "unfinished-plan.json"


def _is_rest_of(planned: PlanWithCost, saved: Sequence[str], has_same_shows: bool) -> bool:
    """Whether some steps of a saved plan are done, and there are no others."""

    def is_saved(step: Step) -> bool:
        if has_same_shows and (step.verb, step.resource.kind) == ("make", "action"):
            return True
        is_half_made = step.verb == "change" and kinds.named(step.resource.kind).is_made_in_parts
        return str(step) in saved or (is_half_made and str(Step("make", step.resource)) in saved)

    return _step_texts(planned) != list(saved) and all(map(is_saved, planned.plan.steps))
