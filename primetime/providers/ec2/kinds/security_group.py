"""A security group for each group of hosts, and its rules."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from types import MappingProxyType
from typing import Any

from primetime.drivers.aws.parameters import tagged, tags, untagged
from primetime.drivers.aws.tags import STACK
from primetime.providers.ec2.kinds.kind import Kind, Lookup, Wanted
from primetime.providers.ec2.policies.grant import Grant, Statement, allow
from primetime.providers.ec2.resources.cloudformation_values import Json, attribute_of, entry, logical_id, network_id
from primetime.providers.ec2.resources.existing import Aws, ExistingResource, Origin
from primetime.providers.ec2.resources.resource import Resource, Step, owner_tags
from primetime.providers.ec2.resources.step_context import StepContext
from primetime.providers.ec2.resources.traffic import ingress
from primetime.topology import Topology, cloud_of

BORROWED = "primetime:vpc"  # on a security group: its network is not the topology's own
Rule = tuple[str, int, str]  # transport, port, source
# the lists of a permission's sources, each with the key that names a source
_SOURCES = {
    "UserIdGroupPairs": "GroupId",
    "IpRanges": "CidrIp",
    "Ipv6Ranges": "CidrIpv6",
    "PrefixListIds": "PrefixListId",
}


class SecurityGroup(Kind):
    name = "security-group"
    needs = ("network",)
    reads = ("ec2:DescribeSecurityGroups",)
    creates = ("ec2:CreateSecurityGroup",)
    changes = ("ec2:DeleteSecurityGroup",)
    ec2_lists = (("DescribeSecurityGroups", "SecurityGroups", "GroupId"),)

    def declared(self, wanted: Wanted) -> list[Resource]:
        vpc = wanted.cloud.vpc
        return [Resource(self.name, group.name, {"vpc": vpc.id if vpc else None}) for group in wanted.cloud.groups]

    def found(self, lookup: Lookup) -> Iterator[ExistingResource]:
        every = list(lookup.describe("DescribeSecurityGroups", "SecurityGroups"))
        names = {each["GroupId"]: name for each, name in every}
        for each, name in every:
            marks = untagged(each.get("Tags"))
            values = {"vpc": each["VpcId"] if BORROWED in marks else None}
            yield ExistingResource(self.name, name, each["GroupId"], values, origin=Origin(is_of_stack=STACK in marks))
            rules = dict(
                rule for permission in each.get("IpPermissions") or [] for rule in read_rules(permission, names)
            )
            if rules:
                yield ExistingResource(Rules.name, name, each["GroupId"], {"rules": tuple(sorted(rules))}, extra=rules)

    def apply(self, context: StepContext, step: Step) -> str:
        name = step.resource.name
        made = context.invoke(
            "CreateSecurityGroup",
            GroupName=context.resource_name(name),
            Description=f"primetime {context.topology.name} {name}",
            VpcId=context.id_of("network"),
            **tagged("security-group", _tags(context.topology, name)),
        )
        return str(made["GroupId"])

    def delete(self, services: Aws, thing: ExistingResource) -> None:
        services.ec2.connection.invoke("DeleteSecurityGroup", GroupId=thing.id)

    def export(self, topology: Topology, resource: Resource) -> dict[str, Json]:
        properties = {
            "GroupName": f"{topology.name}-{resource.name}",
            "GroupDescription": f"primetime {topology.name} {resource.name}",
            "VpcId": network_id(topology),
            "Tags": tags(_tags(topology, resource.name)),
        }
        return entry(resource, "EC2::SecurityGroup", properties)


class Rules(Kind):
    """They refer to other groups, so all rules are deleted before the first security group."""

    name = "rules"
    needs = ("security-group",)
    is_changeable = True
    carries_traffic = True
    is_counted = False
    if_undeclared = "remove"
    changes = ("ec2:AuthorizeSecurityGroupIngress", "ec2:RevokeSecurityGroupIngress")
    retags = MappingProxyType({"ec2:DescribeSecurityGroups": ("ec2:DescribeSecurityGroupRules",)})
    ec2_lists = (("DescribeSecurityGroupRules", "SecurityGroupRules", "SecurityGroupRuleId"),)

    def declared(self, wanted: Wanted) -> list[Resource]:
        by_group = ingress(wanted.topology, wanted.cloud, wanted.opened)
        return [Resource(self.name, group, {"rules": rules}) for group, rules in by_group.items()]

    def describe_harm(self, step: Step, existing: ExistingResource) -> str:
        closed = set(existing.values["rules"]) - set(step.resource.values["rules"])
        return f"close ports of {existing.name}" if closed else ""

    def apply(self, context: StepContext, step: Step) -> None:
        """Add missing rules first, then remove surplus ones, so that no declared connection is ever blocked."""
        existing = context.found.get(step.resource.key)
        have = set(existing.values["rules"]) if existing else set()
        want = set() if step.verb == "remove" else set(step.resource.values["rules"])
        group = context.id_of("security-group", step.resource.name)
        by_hand: Mapping[Any, dict[str, Any]] = existing.extra if existing else {}
        marks = tagged("security-group-rule", context.tags(step.resource.name)) if context.cloud.tags else {}
        for action, which, more in (
            ("AuthorizeSecurityGroupIngress", want - have, marks),
            ("RevokeSecurityGroupIngress", have - want, {}),
        ):
            if which:
                asked = [by_hand.get(rule) or _permission(context, *rule) for rule in sorted(which)]
                context.invoke(action, GroupId=group, IpPermissions=asked, **more)

    def delete(self, services: Aws, thing: ExistingResource) -> None:
        rules = list(thing.extra.values())
        services.ec2.connection.invoke("RevokeSecurityGroupIngress", GroupId=thing.id, IpPermissions=rules)

    def export(self, topology: Topology, resource: Resource) -> dict[str, Json]:
        """Rules are separate resources, because groups refer to each other."""
        groups = {group.name for group in cloud_of(topology).groups}
        every: dict[str, Json] = {}
        for transport, port, source in resource.values["rules"]:
            whom: Json = (
                {"SourceSecurityGroupId": attribute_of("security-group", source, "GroupId")}
                if source in groups
                else {"CidrIp": source}
            )
            every[logical_id("rule", f"{resource.name}-{transport}-{port}-{source}")] = {
                "Type": "AWS::EC2::SecurityGroupIngress",
                "Properties": {
                    "GroupId": attribute_of("security-group", resource.name, "GroupId"),
                    "IpProtocol": transport,
                    "FromPort": port,
                    "ToPort": port,
                    **whom,
                },
            }
        return every

    def statements(self, grant: Grant) -> Iterator[Statement]:
        if grant.cloud.tags:  # a call with tags also needs the new rule; its security group must still be our own
            rules = grant.arn("ec2", "security-group-rule/*")
            yield allow("TaggedRules", ["ec2:AuthorizeSecurityGroupIngress"], [rules])


def _tags(topology: Topology, name: str) -> dict[str, str]:
    """A security group also records a borrowed network, so that a plan notices when `vpc` is changed or removed."""
    vpc = cloud_of(topology).vpc
    return {**owner_tags(topology, name), **({BORROWED: vpc.id} if vpc else {})}


def _permission(context: StepContext, transport: str, port: int, source: str) -> dict[str, Any]:
    group = context.ids.get(("security-group", source))
    whom = {"UserIdGroupPairs": [{"GroupId": group}]} if group else {"IpRanges": [{"CidrIp": source}]}
    return {"IpProtocol": transport, "FromPort": port, "ToPort": port, **whom}


def read_rules(permission: Mapping[str, Any], names: Mapping[str, str]) -> Iterator[tuple[Rule, dict[str, Any]]]:
    """Return (rule as in plans, permission that revokes it) of all sources, including manual additions."""
    first, last = (permission.get(key, -1) for key in ("FromPort", "ToPort"))
    transport = permission["IpProtocol"]
    ports = {"FromPort": first, "ToPort": last} if transport != "-1" else {}
    for sources, word in _SOURCES.items():
        for each in permission.get(sources) or []:
            source = names.get(each[word], each[word]) + (f" (up to port {last})" if last != first else "")
            wire = {"IpProtocol": transport, **ports, sources: [{word: each[word]}]}
            yield (transport, first, source), wire
