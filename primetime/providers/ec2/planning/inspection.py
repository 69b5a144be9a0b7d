"""Reads what AWS's lists omit, with a call for each resource: roles' policies, templates' data, nodes' protection.

Only a plan pays for these calls. A refused one becomes a warning, because an older policy may lack it.
"""

from __future__ import annotations

import base64
from collections.abc import Callable, Mapping, Sequence
from dataclasses import replace
from typing import Any, NamedTuple

from primetime.core.parallel import in_parallel
from primetime.drivers.aws import iam
from primetime.drivers.aws.errors import NotFound, PermissionMissing
from primetime.drivers.aws.parameters import untagged
from primetime.providers.ec2.boot.base_images import RELEASES, with_root_of_image
from primetime.providers.ec2.boot.user_data import parse_settings, user_data
from primetime.providers.ec2.planning import stacks
from primetime.providers.ec2.policies import iam_policy
from primetime.providers.ec2.policies.documents import list_permissions
from primetime.providers.ec2.resources.existing import Aws, ExistingResource, Key
from primetime.providers.ec2.resources.resource import Resource, digest, group_named
from primetime.topology import Topology
from primetime.topology.ec2 import names as ec2_names

Pair = tuple[Resource, ExistingResource | None]


class Inspection(NamedTuple):
    """Both sides of a plan with all their properties, and a sentence for each kind that could not be read."""

    declared: list[Resource]
    found: dict[Key, ExistingResource]
    warnings: tuple[str, ...]


def inspect(
    services: Aws, topology: Topology, declared: Sequence[Resource], existing: Mapping[Key, ExistingResource]
) -> Inspection:
    reader = _Reader(services, topology, existing)
    # Templates stay in this thread: Python 3.11's `ast`, which reads their user-data, is not thread-safe.
    others = iter(in_parallel(reader.read, [resource for resource in declared if resource.kind != "template"]))
    pairs = [reader.read(resource) if resource.kind == "template" else next(others) for resource in declared]
    resources = [resource for resource, _ in pairs]
    inspected = {**existing, **{resource.key: actual for resource, actual in pairs}}
    still_existing = {key: actual for key, actual in inspected.items() if actual}
    update = f"grant the policy of {topology.command('export', 'iam-policy')}"
    warnings = tuple(
        f"{result}, because these credentials lack {permission}: {update}"
        for result, permission in sorted(reader.refused)
    )
    return Inspection(resources, still_existing, warnings)


class _Reader:
    def __init__(self, services: Aws, topology: Topology, found: Mapping[Key, ExistingResource]) -> None:
        self._aws = services
        self._topology = topology
        self._found = found
        self._is_stack = stacks.is_stack(found)
        self.refused: set[tuple[str, str]] = set()  # (consequence, permission)
        self._profiles: dict[str, str] | None = None
        try:
            if any(kind == "role" for kind, _ in found):
                self._profiles = services.iam.list_profile_roles(ec2_names.roles(topology.region, topology.name))
        except PermissionMissing as error:
            self.refused.add(("the instance profile of hosts was not compared", error.permission))

    def read(self, resource: Resource) -> Pair:
        readers: dict[str, Callable[[Resource, ExistingResource], Pair]] = {
            "role": self._read_role,
            "template": self._read_template,
            "node": self._read_node,
            "protection": self._read_protection,
        }
        subject = self._found.get(("node", resource.name) if resource.kind == "protection" else resource.key)
        try:
            if subject and resource.kind in readers:
                return readers[resource.kind](resource, subject)
        except PermissionMissing as error:
            self.refused.add((f"the {resource.kind} of hosts was not compared", error.permission))
        except NotFound:  # just created or deleted
            pass
        return resource, self._found.get(resource.key)

    def _read_role(self, resource: Resource, role: ExistingResource) -> Pair:
        group = group_named(self._topology, resource.name)
        trust = iam_policy.trust_policy(self._topology, role.name, self._aws.account)
        wanted = {
            "policy": _policy_digest(iam_policy.policy(self._topology, group, self._aws.account)),
            "trust policy": frozenset(iam.principals(trust)),
            "instance profile": "attached",
        }
        try:
            policy = _policy_digest(self._aws.iam.machine_role_policy(role.id))
        except NotFound:
            policy = None
        profile = "attached" if self._profiles is None or role.id in self._profiles.values() else "detached"
        actual = {"policy": policy, "trust policy": role.extra.trusted, "instance profile": profile}
        if self._is_stack and resource.values["boundary"]:
            role = replace(role, values={**role.values, "boundary": self._aws.iam.permissions_boundary(role.id)})
        return replace(resource, properties=wanted), replace(role, properties=actual)

    def _read_template(self, resource: Resource, template: ExistingResource) -> Pair:
        data = self._aws.ec2.ex_get_launch_template_data(template.extra)
        profile = data.get("IamInstanceProfile") or {}
        encoded = data.get("UserData") or ""
        settings = parse_settings(encoded)
        tags = data.get("TagSpecifications") or []
        actual = {
            **data,
            "volumes": {each["DeviceName"]: each.get("Ebs") for each in data.get("BlockDeviceMappings") or []},
            "tags": {each["ResourceType"]: untagged(each.get("Tags")) for each in tags},
            "profile": self._role_in(profile.get("Name") or profile.get("Arn", "").rpartition("/")[2]),
            "settings": settings,
            "bootstrap program": "current" if base64.b64decode(encoded) == user_data(settings).encode() else "other",
        }
        return replace(resource, properties=self._wanted_template(resource)), replace(template, properties=actual)

    def _wanted_template(self, resource: Resource) -> dict[str, Any]:
        topology = self._topology
        data = with_root_of_image(self._aws, topology, resource.details)
        security_group = self._found.get(("security-group", resource.name))
        volumes = {each["DeviceName"]: dict(each["Ebs"]) for each in data["BlockDeviceMappings"]}
        wanted = {
            **{key: data[key] for key in ("ImageId", "InstanceType", "MetadataOptions")},
            "volumes": volumes,
            "tags": {each["ResourceType"]: untagged(each["Tags"]) for each in data["TagSpecifications"]},
            "SecurityGroupIds": [security_group.id if security_group else "a new one"],
            "profile": data["IamInstanceProfile"]["Name"],
            "settings": {**data["boot"], "bucket": ec2_names.bucket(topology.name, topology.region, self._aws.account)},
        }
        if not self._is_stack:
            wanted["bootstrap program"] = "current"
        elif topology.image in RELEASES:  # CloudFormation chooses the image
            del wanted["ImageId"]
        else:  # a parameter of the stack
            del volumes[data["BlockDeviceMappings"][0]["DeviceName"]]["VolumeSize"]
        return wanted

    def _read_node(self, resource: Resource, node: ExistingResource) -> Pair:
        properties = dict(node.properties or {})
        properties["IamInstanceProfile"] = self._role_in(properties["IamInstanceProfile"])
        return resource, replace(node, properties=properties)

    def _read_protection(self, resource: Resource, node: ExistingResource) -> Pair:
        attribute = "disableApiTermination"
        answer = self._aws.ec2.connection.invoke("DescribeInstanceAttribute", InstanceId=node.id, Attribute=attribute)
        is_protected = answer.get("DisableApiTermination", {}).get("Value")
        return resource, ExistingResource(*resource.key, node.id, resource.values) if is_protected else None

    def _role_in(self, profile: str) -> str:
        """`up` gives a profile the name of its role, but CloudFormation invents one."""
        return (self._profiles or {}).get(profile, profile)


def _policy_digest(policy: Mapping[str, Any]) -> str:
    return digest(dict.fromkeys(list_permissions(policy, in_full=True)))
