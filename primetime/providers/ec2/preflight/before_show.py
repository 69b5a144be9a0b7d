"""Checks an account's quotas and resources for one broadcast."""

from __future__ import annotations

from dataclasses import dataclass, replace
from datetime import datetime

from primetime.core.errors import PrimetimeError, Problem
from primetime.core.messages.progress import Progress
from primetime.core.paths import page
from primetime.drivers.aws.ec2 import ec2_filters
from primetime.drivers.aws.errors import AwsError, PermissionMissing
from primetime.providers.base import LaunchProof, Quotas
from primetime.providers.ec2.hosts import live
from primetime.providers.ec2.planning import preview
from primetime.providers.ec2.preflight import core_quotas, launch_proof, limits, refusals
from primetime.providers.ec2.resources.existing import Aws
from primetime.providers.ec2.resources.lookup import find_balancers
from primetime.providers.ec2.resources.resource import Resource
from primetime.providers.ec2.scaling import reservations
from primetime.topology import Topology, cloud_of
from primetime.topology.ec2 import schedule as ec2_schedule
from primetime.topology.shows.schedule import Broadcast

_EVENTS = ["instance-retirement", "instance-stop", "instance-reboot", "system-reboot", "system-maintenance"]


@dataclass(frozen=True)
class Ec2Account:
    services: Aws
    topology: Topology

    def quotas(self, collectors: int | None) -> Quotas:
        """The quotas of `plan`, for at most this many collectors."""
        cloud = cloud_of(self.topology)
        groups = tuple(
            replace(group, most=max(group.least or 0, min(group.most or 0, collectors)))
            if group == self.topology.scaling_collectors and collectors is not None
            else group
            for group in cloud.groups
        )
        sized = replace(self.topology, cloud=replace(cloud, groups=groups))
        try:
            lacking = [
                problem
                for market in core_quotas.CODES
                for _, problem in refusals.check_cores(self.services, sized, market)
            ]
            lacking += limits.lacking_addresses(self.services, self.topology)
            balancers = find_balancers(self.services, self.topology.name)
            lacking += reservations.find_missing(self.services, self.topology, balancers)
        except AwsError as error:
            hint = f"compare your permissions with {self.topology.command('export', 'iam-policy')}"
            raise PrimetimeError(f"the quotas cannot be read: {error.message}", error.hint or hint) from None
        cores = {market: core_quotas.needed(groups, market)[1] for market in core_quotas.CODES}
        summary = (
            f"the quotas cover {' and '.join(f'{count} {market}' for market, count in cores.items() if count)} vCPUs"
        )
        return Quotas(lacking, summary, reservations.find_unprovisioned(self.services, self.topology, balancers))

    def launch_proof(self) -> LaunchProof:
        return launch_proof.examine(self.services, self.topology)

    def differences_before(self, broadcast: Broadcast | None, warn: Progress) -> list[str]:
        """The steps of `plan`, except sizes and actions that have their own check, and actions after the show."""
        plan = preview.make_plan(self.services, self.topology).plan
        for warning in plan.warnings:
            warn(warning)
        web = ec2_schedule.serving_page(cloud_of(self.topology)) if self.topology.arrivals.per_host else None
        checked = tuple(f"{group.name}/" for group in (self.topology.scaling_collectors, web) if group)

        def matters(resource: Resource) -> bool:
            if resource.kind == "size":
                return not (broadcast and f"{resource.name}/" in checked)
            if resource.kind != "action":
                return True
            is_checked = resource.name.startswith(checked)
            is_due = resource.details.get("due", True)
            return bool(broadcast and is_due and not is_checked and resource.values["start"] < broadcast.until)

        steps = [str(step) for step in plan.steps if matters(step.resource)]
        return [*steps, *(f"{thing} is not declared" for thing in plan.undeclared), *plan.conflicts, *plan.missing]

    def announced_outages(self, until: datetime | None) -> list[Problem]:
        """EC2's scheduled events of the cluster's hosts that may begin before `until`."""
        names = {machine.id: machine.name for machine in live.machines(self.services, self.topology)}
        try:  # a call takes at most 100 ids, so the filter selects
            answer = self.services.ec2.connection.invoke(
                "DescribeInstanceStatus", Filters=ec2_filters({"event.code": _EVENTS})
            )
        except PermissionMissing as error:
            problem = f"AWS's announced retirements were not read, because these credentials lack {error.permission}"
            return [Problem(problem, f"grant the policy of {self.topology.command('export', 'iam-policy')}")]
        problems = []
        for status in (each for each in answer.get("InstanceStatuses") or [] if each["InstanceId"] in names):
            for event in status.get("Events") or []:
                begins = event["NotBefore"]
                is_over = (event.get("Description") or "").startswith(("[Completed]", "[Canceled]"))
                if not is_over and (until is None or begins < until):
                    host = f"{names[status['InstanceId']]} from {begins:%Y-%m-%d %H:%M} UTC"
                    hint = f"move the host before the show ({page('hosts/ec2-details.md')}#retired-hosts)"
                    problems.append(Problem(f"AWS has announced {event['Code']} for {host}", hint))
        return problems
