"""The alarm that starts the first member of an empty group when its queue has a message."""

from __future__ import annotations

from collections.abc import Iterator
from types import MappingProxyType

from primetime.core.errors import NotAsDeclared
from primetime.drivers.aws.cloudwatch import AT_ONCE
from primetime.drivers.aws.parameters import tags, untagged
from primetime.providers.ec2.kinds.kind import Kind, Lookup, Tagged, Wanted
from primetime.providers.ec2.kinds.scaling_policy import list_policies
from primetime.providers.ec2.policies.grant import Grant, Statement, allow, of_service
from primetime.providers.ec2.resources import queue_policies
from primetime.providers.ec2.resources.cloudformation_values import Json, declared_tags, entry, ref
from primetime.providers.ec2.resources.existing import Aws, ExistingResource
from primetime.providers.ec2.resources.resource import Properties, Resource, Step
from primetime.providers.ec2.resources.step_context import StepContext
from primetime.topology import Topology
from primetime.topology.ec2 import names as ec2_names


class Alarm(Kind):
    name = "alarm"
    needs = ("group", "policy")
    lane = "scaling"
    is_changeable = True
    is_counted = False
    if_undeclared = "remove"
    retags = MappingProxyType(
        {"cloudwatch:TagResource": ("cloudwatch:ListTagsForResource", "cloudwatch:UntagResource")}
    )

    def declared(self, wanted: Wanted) -> Iterator[Resource]:
        for group in wanted.cloud.groups:
            if group.scale_by:
                queue = ec2_names.group(wanted.topology.name, group.scale_by.queue)
                yield Resource(self.name, f"{group.name}/{queue_policies.BEGIN}", {"queue": queue})

    def properties(self, topology: Topology, resource: Resource) -> Properties:
        group = ec2_names.group(topology.name, resource.name.partition("/")[0])
        return {
            "Metrics": queue_policies.first_message(resource.values["queue"], group),
            **AT_ONCE,
            "Threshold": 1,
            "AlarmActions": frozenset({queue_policies.first_member_policy()["PolicyType"]}),
        }

    def found(self, lookup: Lookup) -> Iterator[ExistingResource]:
        for group, policies in lookup.once(list_policies):
            called = ec2_names.alarm(group.id, queue_policies.BEGIN)
            if alarm := lookup.aws.alarms.find_alarm(called):
                values = {"queue": queue_policies.queue_of(alarm.get("Metrics") or [])}
                triggered = [policy.kind for policy in policies if policy.arn in (alarm.get("AlarmActions") or ())]
                name = f"{group.name}/{queue_policies.BEGIN}"
                yield ExistingResource(self.name, name, called, values, properties={**alarm, "AlarmActions": triggered})

    def apply(self, context: StepContext, step: Step) -> None:
        group, _, name = step.resource.name.partition("/")
        called = context.resource_name(group)
        if step.verb == "remove":
            context.aws.alarms.delete_alarm(ec2_names.alarm(called, name))
            return
        arn = next(
            (policy.arn for policy in context.aws.scaling.list_auto_scale_policies(called) if policy.name == name), ""
        )
        if not arn:
            raise NotAsDeclared(f"policy {name} of group {group} has just disappeared", hint="run the command again")
        queries = queue_policies.first_message(step.resource.values["queue"], called)
        context.aws.alarms.put_alarm(ec2_names.alarm(called, name), queries, 1, arn, context.tags(group))

    def delete(self, services: Aws, thing: ExistingResource) -> None:
        services.alarms.delete_alarm(thing.id)

    def export(self, topology: Topology, resource: Resource) -> dict[str, Json]:
        group, _, name = resource.name.partition("/")
        called = ec2_names.group(topology.name, group)
        properties = {
            "AlarmName": ec2_names.alarm(called, name),
            **resource.properties,
            "AlarmActions": [ref("policy", resource.name)],
            **declared_tags(topology, group),
        }
        return entry(resource, "CloudWatch::Alarm", properties)

    def statements(self, grant: Grant) -> Iterator[Statement]:
        if any(group.scale_by for group in grant.cloud.groups):
            yield allow("LookAtPolicies", ["cloudwatch:DescribeAlarms"], ["*"], grant.in_region)
            alarms = grant.arn("cloudwatch", f"alarm:{grant.topology.name}-*")
            yield allow("Alarms", of_service("cloudwatch", "PutMetricAlarm", "DeleteAlarms", "TagResource"), [alarms])

    def read_tags(self, services: Aws, thing: ExistingResource) -> Iterator[Tagged]:
        account, driver = services.account, services.alarms
        arn = f"arn:{account.partition}:cloudwatch:{driver.region_name}:{account.number}:alarm:{thing.id}"
        yield Tagged(
            arn,
            untagged(driver.connection.invoke("ListTagsForResource", ResourceARN=arn).get("Tags")),
            lambda new: driver.connection.invoke("TagResource", ResourceARN=arn, Tags=tags(new)),
            lambda keys: driver.connection.invoke("UntagResource", ResourceARN=arn, TagKeys=keys),
        )
