"""An Auto Scaling group for each group with `min` and `max`, and its lifecycle hooks."""

from __future__ import annotations

from collections.abc import Iterator
from types import MappingProxyType
from typing import Any

from primetime.drivers.aws.autoscaling import HEALTH_CHECK, AutoScaleGroup, LifecycleHook, launch_definition
from primetime.drivers.aws.drain_hook import DRAIN
from primetime.drivers.aws.tags import DECLARED_MIN, LAUNCH_IMAGE, NAME, OWNER, QUEUE
from primetime.providers.ec2.kinds.kind import Kind, Lookup, Tagged, Wanted
from primetime.providers.ec2.kinds.queue import NONE
from primetime.providers.ec2.kinds.target_group import detach
from primetime.providers.ec2.kinds.template import CONFIGURE
from primetime.providers.ec2.policies.grant import of_service
from primetime.providers.ec2.resources import queue_policies
from primetime.providers.ec2.resources.cloudformation_values import (
    Json,
    attribute_of,
    entry,
    image_id,
    ref,
    subnet_ids,
    tag_list,
    when_attached,
)
from primetime.providers.ec2.resources.existing import Aws, ExistingResource
from primetime.providers.ec2.resources.resource import Properties, Resource, Step, group_named
from primetime.providers.ec2.resources.step_context import StepContext
from primetime.topology import Topology
from primetime.topology.ec2.cluster import CloudGroup

TELLS_S = 300  # time left to upload the log when configuration has timed out
GROUP_OPTIONS = {"HealthCheckType": HEALTH_CHECK, "NewInstancesProtectedFromScaleIn": False}


class Group(Kind):
    name = "group"
    needs = ("network", "gateway", "subnet", "addresses", "routes", "template", "target-group")
    lane = "scaling"
    is_changeable = True
    reads = ("autoscaling:DescribeAutoScalingGroups", "autoscaling:DescribeScalingActivities")
    changes = of_service(
        "autoscaling",
        *("CreateAutoScalingGroup", "UpdateAutoScalingGroup", "DeleteAutoScalingGroup", "CreateOrUpdateTags"),
        *("AttachLoadBalancerTargetGroups", "DetachLoadBalancerTargetGroups"),
        *("SetInstanceProtection", "TerminateInstanceInAutoScalingGroup"),
        "ExitStandby",  # by hand, before a parking
    )
    retags = MappingProxyType({"autoscaling:CreateOrUpdateTags": ("autoscaling:DeleteTags",)})

    def declared(self, wanted: Wanted) -> Iterator[Resource]:
        cloud = wanted.cloud
        for group in wanted.topology.scaling_groups:
            assert group.least is not None
            values = {
                "min": group.least,
                "max": group.most,
                "zones": tuple(sorted(cloud.vpc.private if cloud.vpc else cloud.zones)),  # only ours have names
                "sizes": group.sizes if len(group.sizes) > 1 or group.spot_share else (),
                "spot": f"{group.spot_share:.0%}",
                "targets": tuple(sorted(target.name for target in wanted.targets if target.group == group.name)),
            }
            details = {"spot_share": group.spot_share, "queue": _scaling_queue(group), "image": wanted.image_of(group)}
            yield Resource(self.name, group.name, values, details, sizes=(group.sizes[0],) * group.least)

    def properties(self, topology: Topology, resource: Resource) -> Properties:
        values, queue = resource.values, resource.details["queue"]
        return {
            **launch_definition(resource.name, values["sizes"], resource.details["spot_share"], values["min"]),
            **GROUP_OPTIONS,
            "PropagateAtLaunch": frozenset({OWNER, NAME}),  # members are found by these tags
            "Tags": {} if queue in ("", NONE) else {QUEUE: queue},  # and policies by this one
        }

    def found(self, lookup: Lookup) -> Iterator[ExistingResource]:
        for group in lookup.aws.scaling.list_auto_scale_groups(ex_tags={OWNER: lookup.topology}):
            sizes = tuple(member.size for member in group.members)
            inherited = [tag["Key"] for tag in group.extra["Tags"] if tag.get("PropagateAtLaunch")]
            properties = {**group.extra, "Tags": group.tags, "PropagateAtLaunch": inherited}
            values = _group_values(group)
            yield ExistingResource(self.name, group.tags[NAME], group.name, values, sizes, group, properties=properties)

    def describe_harm(self, step: Step, existing: ExistingResource) -> str:
        """AWS also replaces members to spread them over a new zone, or to reach another share of Spot."""
        wanted = step.resource.values
        is_rebalanced = any(wanted[key] != existing.values.get(key) for key in ("zones", "spot"))
        shrinks = wanted["min"] < existing.values["min"] or wanted["max"] < existing.extra.desired
        return f"take members from group {existing.name}" if is_rebalanced or shrinks else ""

    def apply(self, context: StepContext, step: Step) -> str:
        resource = step.resource
        name = context.resource_name(step.resource.name)
        values = resource.values
        spot_share = resource.details["spot_share"]
        group_tags = {**context.tags(resource.name), DECLARED_MIN: str(values["min"])}
        group_tags[LAUNCH_IMAGE] = resource.details["image"]
        if resource.details["queue"]:
            group_tags[QUEUE] = resource.details["queue"]
        template = context.id_of("template", resource.name)
        targets = [context.id_of("target-group", target) for target in values["targets"]]
        if step.verb == "make":
            context.aws.scaling.create_auto_scale_group(
                name,
                values["min"],
                values["max"],
                template,
                context.subnets(),
                target_groups=targets,
                tags=group_tags,
                ex_hooks=hooks(group_named(context.topology, resource.name)),
                ex_sizes=values["sizes"],
                ex_spot_share=spot_share,
            )
            return name
        existing = context.found[resource.key].extra
        own = {arn for (kind, _), arn in context.ids.items() if kind == "target-group"}  # their removal is another step
        attached = existing.extra.get("TargetGroupARNs") or ()
        others = sorted(set(attached) - own)
        if others:
            alive = {target.id for target in context.aws.balancing.ex_list_target_groups()}
            for arn in others:
                if arn in alive:  # it may carry another team's traffic
                    context.progress(
                        f"warning: group {resource.name} keeps {arn}, which is not declared: detach it on AWS"
                    )
                else:
                    detach(context, resource.name, arn)
        smallest = {} if existing.min_size <= values["max"] else {"MinSize": values["max"]}
        context.aws.scaling.update_auto_scale_group(
            name,
            MaxSize=values["max"],
            VPCZoneIdentifier=",".join(context.subnets()),
            **smallest,
            **GROUP_OPTIONS,
            **launch_definition(template, values["sizes"], spot_share, values["min"]),
        )
        missing = [target for target in targets if target not in attached]
        if missing:
            context.aws.scaling.ex_attach_target_groups(name, missing)
        context.aws.scaling.ex_tag_auto_scale_group(name, group_tags)
        return name

    def delete(self, services: Aws, thing: ExistingResource) -> None:
        services.scaling.delete_auto_scale_group(thing.id, force=True)

    def export(self, topology: Topology, resource: Resource) -> dict[str, Json]:
        values = resource.values
        made = launch_definition("TEMPLATE", values["sizes"], resource.details["spot_share"], values["min"])
        image = image_id(resource.details["image"], group_named(topology, resource.name).sizes[0])
        own_tags = {DECLARED_MIN: str(values["min"]), LAUNCH_IMAGE: image}
        marks = [{**tag, "PropagateAtLaunch": True} for tag in tag_list(topology, resource.name, **own_tags)]
        properties = {
            "AutoScalingGroupName": f"{topology.name}-{resource.name}",
            "MinSize": str(values["min"]),
            "MaxSize": str(values["max"]),
            "VPCZoneIdentifier": subnet_ids(topology),
            **GROUP_OPTIONS,
            "Tags": marks,
            **_with_template(made, resource.name),
        }
        if (queue := resource.details["queue"]) not in ("", NONE):
            properties["MetricsCollection"] = [
                {"Granularity": "1Minute", "Metrics": list(queue_policies.GROUP_METRICS)}
            ]
        if queue:
            marks.append({"Key": QUEUE, "Value": queue, "PropagateAtLaunch": True})
        if values["targets"]:
            properties["TargetGroupARNs"] = [ref("target-group", target) for target in values["targets"]]
        properties["LifecycleHookSpecificationList"] = [
            hook.wire for hook in hooks(group_named(topology, resource.name))
        ]
        return entry(resource, "AutoScaling::AutoScalingGroup", properties, **when_attached(topology))

    def read_tags(self, services: Aws, thing: ExistingResource) -> Iterator[Tagged]:
        which = {"ResourceId": thing.id, "ResourceType": "auto-scaling-group"}
        yield Tagged(
            thing.id,
            thing.extra.tags,
            lambda new: services.scaling.ex_tag_auto_scale_group(thing.id, new),
            lambda keys: services.scaling.connection.invoke(
                "DeleteTags", Tags=[{**which, "Key": each} for each in keys]
            ),
        )


class Hook(Kind):
    name = "hook"
    needs = ("group",)
    lane = "scaling"
    is_changeable = True
    is_counted = False
    reads = ("autoscaling:DescribeLifecycleHooks",)
    changes = ("autoscaling:PutLifecycleHook",)

    def declared(self, wanted: Wanted) -> Iterator[Resource]:
        for group in wanted.topology.scaling_groups:
            for hook in hooks(group):
                yield Resource(self.name, f"{group.name}/{hook.name}", hook_values(hook))

    def found(self, lookup: Lookup) -> Iterator[ExistingResource]:
        for group in lookup.of_kind("group"):
            for hook in lookup.aws.scaling.ex_list_hooks(group.id):
                name = f"{group.name}/{hook.name}"
                yield ExistingResource(self.name, name, hook.name, hook_values(hook), extra=group.id)

    def apply(self, context: StepContext, step: Step) -> None:
        group_name, _, name = step.resource.name.partition("/")
        [hook] = [hook for hook in hooks(group_named(context.topology, group_name)) if hook.name == name]
        context.aws.scaling.ex_put_hook(context.resource_name(group_name), hook)


def hooks(group: CloudGroup) -> tuple[LifecycleHook, ...]:
    """The group's lifecycle hooks: one at the end of a member's life, and one at launch, which abandons by default."""
    within_s = round(group.configured_within_s) + TELLS_S
    return DRAIN, LifecycleHook(CONFIGURE, "launching", within_s, "ABANDON")


def hook_values(hook: LifecycleHook) -> dict[str, Any]:
    """A hook in the format that plans compare."""
    return {"transition": hook.transition, "seconds": hook.timeout_s, "otherwise": hook.otherwise}


def _scaling_queue(group: CloudGroup) -> str:
    """The queue that the group scales by; NONE for other workers, empty for groups without workers."""
    if group.scale_by:
        return group.scale_by.queue
    return NONE if "app/worker" in group.roles else ""


def _group_values(group: AutoScaleGroup) -> dict[str, Any]:
    """The group's values. `min` is the tag that guards read. The step `size` compares the real minimum."""
    subnets = (group.extra.get("VPCZoneIdentifier") or "").split(",")
    mix = group.extra.get("MixedInstancesPolicy") or {}
    share = (mix.get("InstancesDistribution") or {}).get("OnDemandPercentageAboveBaseCapacity", 100)
    overrides = (mix.get("LaunchTemplate") or {}).get("Overrides") or []
    return {
        "min": int(group.tags.get(DECLARED_MIN, group.min_size)),
        "max": group.max_size,
        "subnets": tuple(subnet for subnet in subnets if subnet),
        "targets": tuple(group.extra.get("TargetGroupARNs") or ()),
        "sizes": tuple(each["InstanceType"] for each in overrides),
        "spot": f"{100 - share}%",
    }


def _with_template(made: Any, name: str) -> Any:
    """The result of `launch_definition`, with references instead of ids. `$Latest` becomes an attribute."""
    if isinstance(made, list):
        return [_with_template(item, name) for item in made]
    if not isinstance(made, dict):
        return made
    if "LaunchTemplateId" in made:
        return {
            "LaunchTemplateId": ref("template", name),
            "Version": attribute_of("template", name, "LatestVersionNumber"),
        }
    return {key: _with_template(value, name) for key, value in made.items()}
