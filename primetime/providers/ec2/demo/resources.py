"""The AWS resources of a demo: a security group, a launch template, and a scaling group of one instance.

The instance powers itself off at the time in its tag. If that fails, a scheduled action empties the group GRACE later.
The security group is created first and deleted last, so it lists every demo of which anything exists.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass
from datetime import UTC, datetime, timedelta
from typing import Any

from primetime.core.errors import PrimetimeError, UsageError
from primetime.core.messages.progress import Progress
from primetime.core.waiting import wait_until
from primetime.drivers.aws.autoscaling import AutoScaleGroup, ScheduledAction
from primetime.drivers.aws.ec2 import ec2_filters
from primetime.drivers.aws.errors import AlreadyExists, InUse, NotFound
from primetime.drivers.aws.parameters import tagged, tags, untagged
from primetime.inventory.firewall import ANY
from primetime.providers.ec2.resources.apply import is_delay
from primetime.providers.ec2.resources.existing import Aws
from primetime.providers.ec2.resources.step_context import retry_until_visible

DEMO, EXPIRES, BY = "primetime:demo", "primetime:expires", "primetime:by"
PREFIX = "primetime-demo-"
DISK_GB = 20
SSH, PORTS = 22, (80, 443)  # the issuer of the certificate connects to port 80
GRACE = timedelta(minutes=5)
LAUNCH_S = GONE_S = 600.0
POLL_S = 2.0


@dataclass(frozen=True)
class Launch:
    """A demo to create. All `subnets` are in the network `vpc`."""

    name: str
    by: str
    expires: datetime
    size: str
    image: str
    vpc: str
    subnets: Sequence[str]


@dataclass(frozen=True)
class Demo:
    """An existing demo. It has no `group` if its creation or removal was interrupted."""

    name: str
    by: str
    expires: datetime
    security_group: str
    group: AutoScaleGroup | None

    @property
    def instances(self) -> list[str]:
        return [member.id for member in self.group.members] if self.group else []

    @property
    def has_ended(self) -> bool:
        """Whether it has no instance, and will get none."""
        has_launched = bool(self.group and "Launch" in self.group.suspended)
        return not self.instances and (has_launched or self.expires < datetime.now(UTC))


def find(services: Aws) -> list[Demo]:
    """All demos of the account in this region, by name."""
    answer = services.ec2.connection.invoke("DescribeSecurityGroups", Filters=ec2_filters({"tag-key": DEMO}))
    found = []
    for each in answer.get("SecurityGroups") or []:
        marks = untagged(each.get("Tags"))
        group = next(iter(services.scaling.list_auto_scale_groups([PREFIX + marks[DEMO]])), None)
        expires = datetime.fromisoformat(marks[EXPIRES])
        found.append(Demo(marks[DEMO], marks.get(BY, ""), expires, each["GroupId"], group))
    return sorted(found, key=lambda demo: demo.name)


def choose_network(services: Aws, subnet: str) -> tuple[str, list[str]]:
    """The network of a subnet with that subnet, or else the default network with its default subnets."""
    wanted = {"subnet-id": subnet} if subnet else {"default-for-az": "true"}
    found = services.ec2.connection.invoke("DescribeSubnets", Filters=ec2_filters(wanted)).get("Subnets")
    if not found:
        lacking = f"subnet {subnet}" if subnet else "default network"
        raise UsageError(f"{services.ec2.region_name} has no {lacking}", hint="name a public subnet with --subnet")
    return found[0]["VpcId"], sorted(each["SubnetId"] for each in found)


def create(services: Aws, launch: Launch, user_data: str, progress: Progress) -> tuple[str, str]:
    """Create a demo, open for ssh. Returns its security group, and the public address of its running instance."""
    name = PREFIX + launch.name
    marks = {DEMO: launch.name, EXPIRES: _format_time(launch.expires), BY: launch.by, "Name": name}

    def when_visible(call: Any) -> Any:
        return retry_until_visible(call, progress, name, is_delay)

    security_group = _security_group(services, launch, marks)
    with suppress(AlreadyExists):  # after a lost answer
        when_visible(lambda: _change_rules(services, "Authorize", security_group, (SSH, *PORTS)))
    data = _build_template(launch, security_group, user_data)
    template = when_visible(lambda: services.ec2.ex_create_launch_template(name, data, marks, client_token=name))
    with suppress(AlreadyExists):
        when_visible(
            lambda: services.scaling.create_auto_scale_group(name, 0, 1, template.id, launch.subnets, 0, tags=marks)
        )
    _schedule_end(services, name, launch.expires)  # before anything costs money
    services.scaling.ex_set_desired(name, 1)
    progress(f"waiting for the instance of {launch.name}")
    address = wait_until(lambda: _launched(services, name), LAUNCH_S, lambda: "EC2 has started no instance", POLL_S)
    services.scaling.ex_suspend(name, ["Launch"])  # an instance that has ended is not replaced
    return security_group, address


def close_ssh(services: Aws, security_group: str) -> None:
    with suppress(NotFound):  # after a lost answer
        _change_rules(services, "Revoke", security_group, (SSH,))


def set_end(services: Aws, demo: Demo, expires: datetime) -> None:
    """Move both mechanisms. After an interruption, one of them has the old time, and the earlier one ends the demo."""
    _schedule_end(services, PREFIX + demo.name, expires)
    marks = {EXPIRES: _format_time(expires)}
    services.scaling.ex_tag_auto_scale_group(PREFIX + demo.name, marks)
    services.ec2.connection.invoke("CreateTags", Resources=[*demo.instances, demo.security_group], Tags=tags(marks))


def address_of(services: Aws, instances: Sequence[str]) -> str:
    """The public address of the first running instance; empty if there is none."""
    wanted: dict[str, str | list[str]] = {"instance-id": list(instances), "instance-state-name": "running"}
    answer = services.ec2.connection.invoke("DescribeInstances", Filters=ec2_filters(wanted)) if instances else {}
    every = [each for one in answer.get("Reservations") or [] for each in one["Instances"]]
    return next((str(each["PublicIpAddress"]) for each in every if each.get("PublicIpAddress")), "")


def remove(services: Aws, name: str, progress: Progress) -> None:
    """Delete whatever exists of a demo, and wait until it is gone."""
    called = PREFIX + name
    if services.scaling.list_auto_scale_groups([called]):
        progress(f"deleting the instance of {name}")
        with suppress(NotFound, InUse):  # it is already being deleted
            services.scaling.delete_auto_scale_group(called, force=True)
        problem = f"the group {called} still exists: see the AWS console, then run the command again"
        wait_until(lambda: not services.scaling.list_auto_scale_groups([called]), GONE_S, lambda: problem, POLL_S)
    for template in services.ec2.ex_list_launch_templates({f"tag:{DEMO}": name}):
        with suppress(NotFound):
            services.ec2.ex_delete_launch_template(template)
    for group in _security_groups(services, name):
        with suppress(NotFound):
            retry_until_visible(
                lambda group=group: services.ec2.connection.invoke("DeleteSecurityGroup", GroupId=group),  # type: ignore[misc]
                progress,
                called,
                lambda error: isinstance(error, InUse),  # the instance's interface goes some time after it
                GONE_S,
            )


def _security_groups(services: Aws, name: str) -> list[str]:
    answer = services.ec2.connection.invoke("DescribeSecurityGroups", Filters=ec2_filters({f"tag:{DEMO}": name}))
    return [each["GroupId"] for each in answer.get("SecurityGroups") or []]


def _security_group(services: Aws, launch: Launch, marks: Mapping[str, str]) -> str:
    values = {"GroupName": marks["Name"], "Description": "primetime demo", "VpcId": launch.vpc}
    try:
        made = services.ec2.connection.invoke("CreateSecurityGroup", **values, **tagged("security-group", marks))
    except AlreadyExists:  # after a lost answer
        problem = f"EC2 does not list the security group {marks['Name']}"
        return wait_until(lambda: _security_groups(services, launch.name), LAUNCH_S, lambda: problem, POLL_S)[0]
    return str(made["GroupId"])


def _change_rules(services: Aws, verb: str, security_group: str, ports: Sequence[int]) -> None:
    rules = [{"IpProtocol": "tcp", "FromPort": port, "ToPort": port, "IpRanges": [{"CidrIp": ANY}]} for port in ports]
    services.ec2.connection.invoke(f"{verb}SecurityGroupIngress", GroupId=security_group, IpPermissions=rules)


def _build_template(launch: Launch, security_group: str, user_data: str) -> dict[str, Any]:
    disk = {"VolumeSize": DISK_GB, "VolumeType": "gp3", "Encrypted": True, "DeleteOnTermination": True}
    return {
        "ImageId": launch.image,
        "InstanceType": launch.size,
        "UserData": user_data,
        "InstanceInitiatedShutdownBehavior": "terminate",
        "MetadataOptions": {"HttpTokens": "required", "InstanceMetadataTags": "enabled"},
        "BlockDeviceMappings": [{"DeviceName": "/dev/xvda", "Ebs": disk}],
        "NetworkInterfaces": [{"DeviceIndex": 0, "AssociatePublicIpAddress": True, "Groups": [security_group]}],
    }


def _schedule_end(services: Aws, group: str, expires: datetime) -> None:
    services.scaling.ex_put_scheduled_action(group, ScheduledAction("end", 0, 0, 0, start=expires + GRACE))


def _launched(services: Aws, group: str) -> str:
    """The address of the group's instance; empty while it starts. PrimetimeError if all subnets have refused it."""
    if members := services.scaling.list_auto_scale_group_members(group):
        return address_of(services, [member.id for member in members])
    failed = [each for each in services.scaling.ex_list_activities(group) if each.get("StatusCode") == "Failed"]
    if len(failed) > 2:  # the group tries other zones first
        raise PrimetimeError(f"EC2 starts no instance: {failed[0].get('StatusMessage')}", hint="try another --size")
    return ""


def _format_time(time: datetime) -> str:
    return time.astimezone(UTC).strftime("%Y-%m-%dT%H:%M:%SZ")
