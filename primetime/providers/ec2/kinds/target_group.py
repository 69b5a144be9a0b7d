"""A target group for each public endpoint of a scaling group, and its attributes."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from contextlib import suppress

from primetime.core.errors import PrimetimeError
from primetime.core.waiting import wait_while
from primetime.drivers.aws import load_balancer
from primetime.drivers.aws.drain_hook import CONNECTION_TAIL_S
from primetime.drivers.aws.errors import NotFound
from primetime.drivers.aws.load_balancer import PRESERVE_CLIENT_IP, PROXY_PROTOCOL
from primetime.drivers.aws.parameters import tags
from primetime.drivers.aws.tags import NAME
from primetime.providers.ec2.kinds.balancer import Balancer, list_balancing
from primetime.providers.ec2.kinds.kind import Kind, Lookup, Tagged, Wanted
from primetime.providers.ec2.policies.grant import ELB, Grant, Statement, allow, of_service
from primetime.providers.ec2.resources.cloudformation_values import Json, entry, network_id, tag_list
from primetime.providers.ec2.resources.destroy import Remover
from primetime.providers.ec2.resources.existing import Aws, ExistingResource
from primetime.providers.ec2.resources.resource import Properties, Resource, Step
from primetime.providers.ec2.resources.step_context import StepContext
from primetime.topology import Topology
from primetime.topology.ec2 import names as ec2_names

HEALTH = "/ready"
DETACHED_S = 900.0
POLL_S = 2.0
# A collector with a slow disk is not ready for a while. A reset would send all its phones to the others at once.
DRAINING = {
    load_balancer.DRAIN_SECONDS: str(CONNECTION_TAIL_S),
    load_balancer.RESETS_UNHEALTHY: "false",
    load_balancer.UNHEALTHY_SECONDS: str(CONNECTION_TAIL_S),
}


class TargetGroup(Kind):
    name = "target-group"
    needs = ("network",)
    lane = "balancing"
    is_changeable = True
    carries_traffic = True
    reads = of_service(ELB, "DescribeTargetGroups", "DescribeTargetGroupAttributes", "DescribeTargetHealth")
    changes = (
        *of_service(ELB, "CreateTargetGroup", "ModifyTargetGroup", "ModifyTargetGroupAttributes", "DeleteTargetGroup"),
        f"{ELB}:RegisterTargets",  # by hand, for members that their group has not registered
    )

    def declared(self, wanted: Wanted) -> Iterator[Resource]:
        for target in wanted.targets:
            values = {"port": target.port, "health": HEALTH}
            values |= {"health_port": str(target.health_port)} if target.health_port else {}
            details = {"health_port": target.health_port, "is_of_collectors": target.is_of_collectors}
            yield Resource(self.name, target.name, values, details | {"has_proxy_header": target.has_proxy_header})

    def properties(self, topology: Topology, resource: Resource) -> Properties:
        return load_balancer.health_check(resource.values["health"], resource.details["health_port"])

    def found(self, lookup: Lookup) -> Iterator[ExistingResource]:
        _, targets, marks = lookup.once(list_balancing)
        for each in targets:
            values = {"port": each.port, "health": each.health_path, "health_port": each.health_port}
            yield ExistingResource(self.name, marks[each.id][NAME], each.id, values, extra=each, properties=each.extra)

    def apply(self, context: StepContext, step: Step) -> str | None:
        name = step.resource.name
        values = step.resource.values
        if step.verb == "remove":
            detach(context, name.partition("/")[0], context.id_of("target-group", name))
            Remover(context.aws, context.progress).remove(context.found[step.resource.key])
            return None
        if step.verb == "change":
            arn = context.id_of("target-group", name)
            context.aws.balancing.connection.invoke("ModifyTargetGroup", TargetGroupArn=arn, **step.resource.properties)
            return arn
        return context.aws.balancing.ex_create_target_group(
            ec2_names.balancer(context.topology.name, name.replace("/", "-")),
            context.id_of("network"),
            values["port"],
            values["health"],
            context.tags(name),
            step.resource.details["health_port"],
        ).id

    def delete(self, services: Aws, thing: ExistingResource) -> None:
        services.balancing.ex_delete_target_group(thing.id)

    def export(self, topology: Topology, resource: Resource) -> dict[str, Json]:
        properties = {
            "Name": ec2_names.balancer(topology.name, resource.name.replace("/", "-")),
            "VpcId": network_id(topology),
            "Protocol": "TCP",
            "Port": resource.values["port"],
            "TargetType": "instance",
            **resource.properties,
            "Tags": tag_list(topology, resource.name),
        }
        if resource.details["is_of_collectors"]:
            properties["TargetGroupAttributes"] = tags({PRESERVE_CLIENT_IP: "false", **DRAINING})
        if resource.details.get("has_proxy_header"):
            properties["TargetGroupAttributes"] = [
                {"Key": PRESERVE_CLIENT_IP, "Value": "false"},
                {"Key": PROXY_PROTOCOL, "Value": "true"},
            ]
        return entry(resource, "ElasticLoadBalancingV2::TargetGroup", properties)

    def statements(self, grant: Grant) -> Iterator[Statement]:
        """A target group whose name is no longer declared is deleted by its tag."""
        yield allow("ChangeItsOwn", [f"{ELB}:DeleteTargetGroup"], ["*"], grant.if_own)

    def read_tags(self, services: Aws, thing: ExistingResource) -> Iterator[Tagged]:
        return Balancer().read_tags(services, thing)


class ClientIp(Kind):
    """Targets do not see the phones' addresses, except in a PROXY header.

    A carrier's NAT may use one address and port towards two zones of the balancer. With preserved addresses, these two
    connections would collide at the target.
    """

    name = "client-ip"
    needs = ("target-group",)
    lane = "balancing"
    is_changeable = True
    is_counted = False
    if_undeclared = "keep"

    def declared(self, wanted: Wanted) -> Iterator[Resource]:
        for target in wanted.targets:
            if target.has_proxy_header:
                yield Resource(self.name, target.name, {"preserved": "no", "header": "PROXY"})
            elif target.is_of_collectors:
                yield Resource(self.name, target.name, {"preserved": "no"})

    def properties(self, topology: Topology, resource: Resource) -> Properties:
        has_header = "true" if "header" in resource.values else "false"
        return {PRESERVE_CLIENT_IP: "false", PROXY_PROTOCOL: has_header}

    def found(self, lookup: Lookup) -> Iterator[ExistingResource]:
        for target, attributes in lookup.once(_read_attributes):
            if attributes.get(PRESERVE_CLIENT_IP) == "false":
                values = {"preserved": "no"}
                values |= {"header": "PROXY"} if attributes.get(PROXY_PROTOCOL) == "true" else {}
                properties = {PROXY_PROTOCOL: False, **attributes}
                yield ExistingResource(self.name, target.name, target.id, values, properties=properties)

    def apply(self, context: StepContext, step: Step) -> None:
        arn = context.id_of("target-group", step.resource.name)
        attributes = tags(step.resource.properties)
        context.aws.balancing.connection.invoke(
            "ModifyTargetGroupAttributes", TargetGroupArn=arn, Attributes=attributes
        )


class DrainDelay(ClientIp):
    """The time for which a leaving collector keeps its connections. It is set like the other attribute."""

    name = "drain-delay"

    def declared(self, wanted: Wanted) -> Iterator[Resource]:
        for target in wanted.targets:
            if target.is_of_collectors:
                yield Resource(self.name, target.name, {"seconds": CONNECTION_TAIL_S})

    def properties(self, topology: Topology, resource: Resource) -> Properties:
        return DRAINING

    def found(self, lookup: Lookup) -> Iterator[ExistingResource]:
        for target, attributes in lookup.once(_read_attributes):
            if attributes.get(load_balancer.DRAIN_SECONDS) == str(CONNECTION_TAIL_S):
                values = {"seconds": CONNECTION_TAIL_S}
                yield ExistingResource(self.name, target.name, target.id, values, properties=attributes)


def _read_attributes(lookup: Lookup) -> list[tuple[ExistingResource, Mapping[str, str]]]:
    read = lookup.aws.balancing.ex_target_group_attributes
    return [(target, read(target.id)) for target in lookup.of_kind("target-group")]


def detach(context: StepContext, group: str, arn: str) -> None:
    """Take a target group from its group, and wait for that: a group with a deleted one launches no member."""
    scaling = context.aws.scaling
    called = context.resource_name(group)

    def reason_to_wait() -> str:
        has_it = any(
            arn in (each.extra.get("TargetGroupARNs") or ()) for each in scaling.list_auto_scale_groups([called])
        )
        return f"a target group of {group} still drains its connections" if has_it else ""

    if reason_to_wait():
        with suppress(NotFound):  # the target group may be gone; the wait shows whether it was detached
            scaling.ex_detach_target_groups(called, [arn])
    if problem := wait_while(reason_to_wait, DETACHED_S, POLL_S, context.progress):
        raise PrimetimeError(f"{problem} after {DETACHED_S:.0f} s", hint="run the command again")
