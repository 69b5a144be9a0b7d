"""Drivers for AWS's STS and IAM: the identity of the caller, and roles for instances. libcloud has neither.

IAM is one service for all regions; resources that belong together there share a path.
"""

from __future__ import annotations

import contextlib
import json
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any

from libcloud.common.base import BaseDriver

from primetime.drivers.aws import regions
from primetime.drivers.aws.connection import AwsDriver
from primetime.drivers.aws.errors import AlreadyExists, LimitReached, NotFound

POLICY = "own"  # name of a role's only policy
_OWN_PRINCIPAL = ("aws-cn", "aws-iso", "aws-iso-b")


def trust(region: str) -> dict[str, Any]:
    """The trust policy of a machine's role: EC2 may assume it.

    EC2's principal does not follow the partition's domain: the European Sovereign Cloud refuses ec2.amazonaws.eu.
    China and the two oldest isolated partitions still accept the names that they had first.
    """
    domain = regions.suffix(region) if regions.partition(region) in _OWN_PRINCIPAL else "amazonaws.com"
    principal = {"Service": f"ec2.{domain}"}
    statement = {"Effect": "Allow", "Principal": principal, "Action": "sts:AssumeRole"}
    return {"Version": "2012-10-17", "Statement": [statement]}


def principals(trust_policy: Mapping[str, Any]) -> tuple[str, ...]:
    """The services and identities that a trust policy allows to assume its role."""
    allowed: list[str] = []
    for statement in as_list(trust_policy.get("Statement", [])):
        allows_role = statement["Effect"] == "Allow" and "sts:AssumeRole" in as_list(statement.get("Action", []))
        if allows_role and isinstance(statement.get("Principal"), dict):
            arn_conditions = statement.get("Condition", {}).get("ArnEquals", {})
            for names in statement["Principal"].values():
                allowed += as_list(arn_conditions.get("aws:PrincipalArn", names))
    return tuple(allowed)


def as_list(element: Any) -> list[Any]:
    """An element of a policy, in which a single value may stand for a list."""
    return element if isinstance(element, list) else [element]


@dataclass(frozen=True)
class Account:
    """An AWS account: its number, and the partition with which its ARNs begin."""

    number: str
    partition: str


@dataclass(frozen=True)
class MachineRole:
    """A role for instances and its instance profile of the same name."""

    name: str
    description: str
    trusted: tuple[str, ...] = field(default=(), compare=False)  # the principals that may assume it


class StsDriver(AwsDriver, BaseDriver):  # type: ignore[misc]
    """AWS's Security Token Service in one region."""

    name = "AWS Security Token Service"
    service = "sts"

    def account(self) -> Account:
        """The account of these credentials. This call needs no permission."""
        answer = self.connection.invoke("GetCallerIdentity")
        return Account(str(answer["Account"]), str(answer["Arn"]).split(":")[1])

    def caller(self) -> str:
        """The ARN of the user or role that these credentials belong to."""
        return str(self.connection.invoke("GetCallerIdentity")["Arn"])


class IamDriver(AwsDriver, BaseDriver):  # type: ignore[misc]
    """IAM roles for instances."""

    name = "AWS Identity and Access Management"
    service = "iam"

    def list_machine_roles(self, path: str) -> list[MachineRole]:
        """Roles under a path."""
        roles = self.connection.invoke("ListRoles", PathPrefix=path).get("Roles") or []
        return [
            MachineRole(
                each["RoleName"],
                each.get("Description") or "",
                principals(each["AssumeRolePolicyDocument"]),
            )
            for each in roles
        ]

    def list_profile_roles(self, path: str) -> dict[str, str]:
        """Name of each instance profile under a path → its role. Empty profiles are left out."""
        profiles = self.connection.invoke("ListInstanceProfiles", PathPrefix=path).get("InstanceProfiles") or []
        return {each["InstanceProfileName"]: role["RoleName"] for each in profiles for role in each.get("Roles") or []}

    def machine_role_policy(self, name: str) -> dict[str, Any]:
        """The policy of a machine's role."""
        answer = self.connection.invoke("GetRolePolicy", RoleName=name, PolicyName=POLICY)
        document: dict[str, Any] = answer["PolicyDocument"]
        return document

    def permissions_boundary(self, role: str) -> str | None:
        """The ARN of a role's permissions boundary, which lists of roles omit; None if it has none."""
        boundary = self.connection.invoke("GetRole", RoleName=role)["Role"].get("PermissionsBoundary") or {}
        return boundary.get("PermissionsBoundaryArn")

    def has_policy(self, arn: str) -> bool:
        """Whether a managed policy exists."""
        try:
            self.connection.invoke("GetPolicy", PolicyArn=arn)
        except NotFound:
            return False
        return True

    def simulate(
        self, caller: str, actions: Sequence[str], resources: Sequence[str], context: Sequence[Mapping[str, Any]] = ()
    ) -> list[str]:
        """The `actions` that `caller` (the ARN of a user or role) may not perform on `resources`."""
        if ":assumed-role/" in caller:  # the ARN of its role includes a path, which only IAM knows
            caller = str(self.connection.invoke("GetRole", RoleName=caller.split("/")[1])["Role"]["Arn"])
        answer = self.connection.invoke(
            "SimulatePrincipalPolicy",
            PolicySourceArn=caller,
            ActionNames=actions,
            ResourceArns=resources,
            ContextEntries=context,
        )
        every = answer.get("EvaluationResults") or []
        return [each["EvalActionName"] for each in every if each["EvalDecision"] != "allowed"]

    def make_machine_role(
        self,
        name: str,
        path: str,
        policy: Mapping[str, Any],
        description: str,
        tags: Mapping[str, str],
        boundary: str = "",
        trust_policy: Mapping[str, Any] | None = None,
    ) -> None:
        """Create or update a role for EC2 with one policy, and its instance profile.

        At creation, the description has only its first word; the whole text is set last. So a role with the whole
        description is complete. AlreadyExists if the name exists under another path.
        """
        marks = [{"Key": key, "Value": value} for key, value in tags.items()]
        ask, trusted = self.connection.invoke, trust_policy or trust(self.region_name)
        existing = next((each for each in self.list_machine_roles(path) if each.name == name), None)
        if existing is None:
            first = description.partition(" ")[0]
            ask(
                "CreateRole",
                RoleName=name,
                Path=path,
                AssumeRolePolicyDocument=json.dumps(trusted),
                Description=first,
                Tags=marks,
                PermissionsBoundary=boundary or None,
            )
        elif boundary:  # before the policy, which an operator may only give to a role with this boundary
            ask("PutRolePermissionsBoundary", RoleName=name, PermissionsBoundary=boundary)
        if existing and not set(principals(trusted)) <= set(existing.trusted):
            ask("UpdateAssumeRolePolicy", RoleName=name, PolicyDocument=json.dumps(trusted))
        ask("PutRolePolicy", RoleName=name, PolicyName=POLICY, PolicyDocument=json.dumps(policy))
        profiles = ask("ListInstanceProfiles", PathPrefix=path).get("InstanceProfiles") or []
        if name not in [each["InstanceProfileName"] for each in profiles]:
            ask("CreateInstanceProfile", InstanceProfileName=name, Path=path, Tags=marks)
        with contextlib.suppress(LimitReached, AlreadyExists):  # the profile already has its role
            ask("AddRoleToInstanceProfile", InstanceProfileName=name, RoleName=name)
        ask("UpdateRole", RoleName=name, Description=description)

    def delete_machine_role(self, name: str) -> None:
        """Delete the role, its policy and its instance profile, as far as they exist."""
        ask = self.connection.invoke
        for action, values in (
            ("RemoveRoleFromInstanceProfile", {"InstanceProfileName": name, "RoleName": name}),
            ("DeleteInstanceProfile", {"InstanceProfileName": name}),
            ("DeleteRolePolicy", {"RoleName": name, "PolicyName": POLICY}),
            ("DeleteRole", {"RoleName": name}),
        ):
            with contextlib.suppress(NotFound):
                ask(action, **values)
