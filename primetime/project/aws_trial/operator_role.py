"""The temporary role of a trial, with exactly the printed policy: an administrator's rights prove nothing about that.

It has the topology's name. It is created first and deleted last, so it also marks a trial that may have leftovers.
"""

import json
from collections.abc import Mapping
from contextlib import suppress
from datetime import datetime
from typing import Any

from primetime.core.errors import PrimetimeError
from primetime.core.messages.progress import Progress
from primetime.core.waiting import wait_while
from primetime.drivers.aws.ec2 import Ec2Driver
from primetime.drivers.aws.errors import CredentialsRefused, NotFound, PermissionMissing
from primetime.drivers.aws.iam import POLICY
from primetime.project.aws_trial.declaration import PREFIX
from primetime.providers.ec2.resources.existing import Aws

KNOWN_S = 120.0  # until all of AWS knows a new role and its policy


def _path(services: Aws) -> str:
    return f"/primetime-test/{services.ec2.region_name}/"


def create(services: Aws, name: str, policy: Mapping[str, Any], expires: datetime, progress: Progress) -> None:
    """Create the role, which only the caller may assume, and wait until it works."""
    trust = {"Effect": "Allow", "Principal": {"AWS": services.sts.caller()}, "Action": "sts:AssumeRole"}
    services.iam.connection.invoke(
        "CreateRole",
        RoleName=name,
        Path=_path(services),
        AssumeRolePolicyDocument=json.dumps({"Version": "2012-10-17", "Statement": [trust]}),
        Description=expires.isoformat(),
    )

    def obstacle() -> str:
        try:
            services.iam.connection.invoke(
                "PutRolePolicy", RoleName=name, PolicyName=POLICY, PolicyDocument=json.dumps(policy)
            )
            key, secret, token = assume(services, name).values()
            Ec2Driver(key, secret, region=services.ec2.region_name, token=token).connection.invoke("DescribeVpcs")
        except (NotFound, PermissionMissing, CredentialsRefused) as error:
            return f"the role {name} cannot be used ({error.refusal.action}: {error.code})"
        return ""

    if problem := wait_while(obstacle, KNOWN_S, 2, progress):
        raise PrimetimeError(problem, hint="use the credentials of an administrator")


def assume(services: Aws, name: str) -> dict[str, str]:
    """The environment of a session. It lasts an hour, the limit for a caller that is a role itself."""
    arn = f"arn:{services.account.partition}:iam::{services.account.number}:role{_path(services)}{name}"
    keys = services.sts.connection.invoke("AssumeRole", RoleArn=arn, RoleSessionName="primetime")["Credentials"]
    return {
        "AWS_ACCESS_KEY_ID": keys["AccessKeyId"],
        "AWS_SECRET_ACCESS_KEY": keys["SecretAccessKey"],
        "AWS_SESSION_TOKEN": keys["SessionToken"],
    }


def existing(services: Aws) -> dict[str, datetime]:
    """Name → end of everybody's trials in this region."""
    trials = {}
    for role in services.iam.list_machine_roles(_path(services)):
        if role.name.startswith(PREFIX):
            with suppress(ValueError):  # not created by a trial
                trials[role.name] = datetime.fromisoformat(role.description)
    return trials


def delete(services: Aws, name: str) -> None:
    for action, values in (("DeleteRolePolicy", {"PolicyName": POLICY}), ("DeleteRole", {})):
        with suppress(NotFound):
            services.iam.connection.invoke(action, RoleName=name, **values)
