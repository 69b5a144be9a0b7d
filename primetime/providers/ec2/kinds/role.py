"""The IAM role and the instance profile of a group's machines."""

from __future__ import annotations

import json
from collections.abc import Iterator
from types import MappingProxyType

from primetime.drivers.aws.iam import POLICY, Account
from primetime.drivers.aws.parameters import tags, untagged
from primetime.providers.ec2.kinds.kind import Kind, Lookup, Tagged, Wanted
from primetime.providers.ec2.policies import iam_policy
from primetime.providers.ec2.policies.grant import Grant, Statement, allow, of_service
from primetime.providers.ec2.resources.cloudformation_values import Json, entry, logical_id, ref, tag_list, wrap_in_sub
from primetime.providers.ec2.resources.existing import Aws, ExistingResource
from primetime.providers.ec2.resources.resource import Resource, Step, digest, group_named
from primetime.providers.ec2.resources.step_context import StepContext
from primetime.topology import Topology, cloud_of
from primetime.topology.ec2 import names as ec2_names

BOUNDED = "bounded"  # last word of the description of a role that was given a permissions boundary
ANYBODY = Account("0", "aws")  # a placeholder: only AWS knows the real account
_MANAGE = (
    *("CreateRole", "UpdateRole", "DeleteRole", "TagRole", "PutRolePolicy", "GetRolePolicy", "DeleteRolePolicy"),
    *("CreateInstanceProfile", "TagInstanceProfile", "DeleteInstanceProfile"),
    *("AddRoleToInstanceProfile", "RemoveRoleFromInstanceProfile", "UpdateAssumeRolePolicy"),
)
# only for roles with the declared boundary
_BOUNDED = ("CreateRole", "PutRolePolicy", "PutRolePermissionsBoundary", "UpdateAssumeRolePolicy")


class Role(Kind):
    name = "role"
    lane = "iam"
    is_made_in_parts = True
    retags = MappingProxyType(
        {
            "iam:TagRole": ("iam:UntagRole",),
            "iam:TagInstanceProfile": ("iam:GetInstanceProfile", "iam:UntagInstanceProfile"),
        }
    )

    def declared(self, wanted: Wanted) -> Iterator[Resource]:
        boundary = wanted.cloud.permissions_boundary or None
        for group in wanted.cloud.groups:
            policy = iam_policy.policy(wanted.topology, group, ANYBODY)
            yield Resource(self.name, group.name, {"digest": digest(policy), "boundary": boundary})

    def found(self, lookup: Lookup) -> Iterator[ExistingResource]:
        iam = lookup.aws.iam
        for each in iam.list_machine_roles(ec2_names.roles(lookup.aws.ec2.region_name, lookup.topology)):
            group, known, bounded = [*each.description.split(" "), "", ""][:3]
            boundary = iam.permissions_boundary(each.name) if bounded == BOUNDED else None
            yield ExistingResource(self.name, group, each.name, {"digest": known, "boundary": boundary}, extra=each)

    def can_change(self, resource: Resource, existing: ExistingResource) -> bool:
        """Only the account's administrators may remove a permissions boundary."""
        return bool(resource.values["boundary"] or not existing.values.get("boundary"))

    def apply(self, context: StepContext, step: Step) -> None:
        name, boundary = step.resource.name, context.cloud.permissions_boundary
        group = group_named(context.topology, name)
        context.aws.iam.make_machine_role(
            ec2_names.role(context.cloud.region, context.topology.name, name),
            ec2_names.roles(context.cloud.region, context.topology.name),
            iam_policy.policy(context.topology, group, context.aws.account),
            f"{name} {step.resource.values['digest']}" + (f" {BOUNDED}" if boundary else ""),
            context.tags(name),
            boundary,
            iam_policy.trust_policy(context.topology, name, context.aws.account),
        )

    def delete(self, services: Aws, thing: ExistingResource) -> None:
        services.iam.delete_machine_role(thing.id)

    def export(self, topology: Topology, resource: Resource) -> dict[str, Json]:
        """The role, with the same policy as `up` gives it, and its instance profile."""
        group, region = group_named(topology, resource.name), cloud_of(topology).region
        account = Account("${AWS::AccountId}", "${AWS::Partition}")
        bucket = ec2_names.bucket(topology.name, region, account)
        policy = json.dumps(iam_policy.policy(topology, group, account)).replace("${ec2:", "${!ec2:")
        path = ec2_names.roles(region, topology.name)
        document = wrap_in_sub(json.loads(policy.replace(bucket, "${Bucket}")))
        properties = {
            "RoleName": ec2_names.role(region, topology.name, resource.name),
            "Path": path,
            "AssumeRolePolicyDocument": wrap_in_sub(iam_policy.trust_policy(topology, resource.name, account)),
            "Policies": [{"PolicyName": POLICY, "PolicyDocument": document}],
            "Tags": tag_list(topology, resource.name),
        }
        if boundary := resource.values["boundary"]:
            properties["PermissionsBoundary"] = boundary
        profile = {"Path": path, "Roles": [ref("role", resource.name)]}
        return {
            **entry(resource, "IAM::Role", properties),
            logical_id("profile", resource.name): {"Type": "AWS::IAM::InstanceProfile", "Properties": profile},
        }

    def statements(self, grant: Grant) -> Iterator[Statement]:
        region, name = grant.cloud.region, grant.topology.name
        begin = f"arn:{grant.account.partition}:iam::{grant.account.number}"
        roles, profiles = (f"{begin}:{kind}{ec2_names.roles(region, name)}*" for kind in ("role", "instance-profile"))
        # Missing roles and profiles have no path, so IAM would refuse instead of reporting them missing.
        names = ec2_names.role(region, name, "*").rpartition("-")[0]
        missing = [f"{begin}:role/{names}", f"{begin}:instance-profile/{names}"]
        boundary = grant.cloud.permissions_boundary
        unbounded = [action for action in _MANAGE if not (boundary and action in _BOUNDED)]
        yield allow("Roles", of_service("iam", *unbounded), [roles, profiles, *missing])
        yield allow("GiveRoles", ["iam:PassRole"], [roles], {"StringLike": {"iam:PassedToService": "ec2.*"}})
        yield allow("LookEverywhere", ["iam:ListRoles", "iam:ListInstanceProfiles"], ["*"])
        if boundary:
            yield allow("FindBoundary", ["iam:GetPolicy"], [boundary])
            bounded = {"StringEquals": {"iam:PermissionsBoundary": boundary}}
            yield allow("BoundedRoles", of_service("iam", *_BOUNDED), [roles], bounded)

    def read_tags(self, services: Aws, thing: ExistingResource) -> Iterator[Tagged]:
        def part(kind: str) -> Tagged:
            which = {f"{kind}Name": thing.id}
            return Tagged(
                thing.id,
                untagged(services.iam.connection.invoke(f"Get{kind}", **which)[kind].get("Tags")),
                lambda new: services.iam.connection.invoke(f"Tag{kind}", **which, Tags=tags(new)),
                lambda keys: services.iam.connection.invoke(f"Untag{kind}", **which, TagKeys=keys),
            )

        yield from map(part, ("Role", "InstanceProfile"))
