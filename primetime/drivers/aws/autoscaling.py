"""Driver for Amazon EC2 Auto Scaling: groups, members, policies, schedules, hooks, warm pools and instance refreshes.

libcloud has no such driver. The names follow a proposal from 2015 (apache/libcloud#494, #495): AutoScaleGroup,
AutoScalePolicy, create_auto_scale_group, list_auto_scale_group_members.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any

from libcloud.common.base import BaseDriver

from primetime.drivers.aws import parameters
from primetime.drivers.aws.autoscaling_types import (
    AutoScaleGroup,
    AutoScaleMember,
    AutoScalePolicy,
    LifecycleHook,
    ScheduledAction,
    read_action,
    read_group,
    read_hook,
    read_member,
)
from primetime.drivers.aws.connection import AwsDriver
from primetime.drivers.aws.parameters import texts_of

__all__ = [
    "AutoScaleGroup",
    "AutoScaleMember",
    "AutoScalePolicy",
    "AutoScalingDriver",
    "LifecycleHook",
    "ScheduledAction",
    "launch_definition",
]

Group = str | AutoScaleGroup
Member = str | AutoScaleMember

HEALTH_CHECK = "EC2"  # not the balancer's: a collector under back-pressure must never be replaced
PAGE = 100  # maximum of DescribeAutoScalingGroups
PROTECTED_AT_ONCE = 50  # maximum of SetInstanceProtection


class AutoScalingDriver(AwsDriver, BaseDriver):  # type: ignore[misc]
    """Auto Scaling in one region. Without a key, credentials come from the environment, a profile or a role."""

    name = "Amazon EC2 Auto Scaling"
    website = "https://aws.amazon.com/autoscaling/"
    service = "autoscaling"

    def list_auto_scale_groups(
        self, names: Sequence[Group] = (), ex_tags: Mapping[str, str] | None = None
    ) -> list[AutoScaleGroup]:
        """All groups, the named ones, or those with every tag of `ex_tags`."""
        answer = self._invoke(
            "DescribeAutoScalingGroups",
            AutoScalingGroupNames=texts_of(names or ()),
            Filters=[{"Name": f"tag:{key}", "Values": [value]} for key, value in (ex_tags or {}).items()],
            MaxRecords=PAGE,
        )
        return [read_group(each) for each in answer.get("AutoScalingGroups") or []]

    def create_auto_scale_group(
        self,
        name: str,
        min_size: int,
        max_size: int,
        launch_template: str,
        subnets: Sequence[str],
        desired: int | None = None,
        target_groups: Sequence[str] = (),
        tags: Mapping[str, str] | None = None,
        ex_hooks: Sequence[LifecycleHook] = (),
        ex_sizes: Sequence[str] = (),
        ex_spot_share: float = 0,
        ex_cooldown_s: int | None = None,
        ex_protect_from_scale_in: bool = False,
    ) -> None:
        """Create a group from the latest version of a launch template (given by its id), with its hooks.

        With several `ex_sizes` or a spot share, the group is mixed: on-demand instances up to `min_size`; above that,
        the share `ex_spot_share` (0 to 1) is spot. AlreadyExists if the name is taken.
        """
        self._invoke(
            "CreateAutoScalingGroup",
            AutoScalingGroupName=name,
            MinSize=min_size,
            MaxSize=max_size,
            DesiredCapacity=desired,
            VPCZoneIdentifier=",".join(texts_of(subnets)),
            TargetGroupARNs=texts_of(target_groups or ()),
            HealthCheckType=HEALTH_CHECK,
            DefaultCooldown=ex_cooldown_s,
            NewInstancesProtectedFromScaleIn=ex_protect_from_scale_in,
            LifecycleHookSpecificationList=[hook.wire for hook in ex_hooks],
            Tags=[{**tag, "PropagateAtLaunch": True} for tag in parameters.tags(tags or {})],
            **launch_definition(launch_template, ex_sizes, ex_spot_share, min_size),
        )

    def update_auto_scale_group(self, group: Group, **values: Any) -> None:
        """Change the given values, named as in AWS's API: `MinSize=2`, or `launch_definition(...)`."""
        self._invoke("UpdateAutoScalingGroup", AutoScalingGroupName=group, **values)

    def ex_attach_target_groups(self, group: Group, target_groups: Sequence[str]) -> None:
        """Also register the group's members with these target groups, from now on."""
        self._invoke(
            "AttachLoadBalancerTargetGroups", AutoScalingGroupName=group, TargetGroupARNs=texts_of(target_groups or ())
        )

    def ex_detach_target_groups(self, group: Group, target_groups: Sequence[str]) -> None:
        """Begin to deregister the group's members from these target groups. The members keep running."""
        self._invoke(
            "DetachLoadBalancerTargetGroups", AutoScalingGroupName=group, TargetGroupARNs=texts_of(target_groups)
        )

    def ex_tag_auto_scale_group(self, group: Group, tags: Mapping[str, str], propagate: bool = True) -> None:
        """Set tags of a group; with `propagate` also of the instances that it launches from now on."""
        whose = {"ResourceId": group, "ResourceType": "auto-scaling-group", "PropagateAtLaunch": propagate}
        self._invoke("CreateOrUpdateTags", Tags=[{**tag, **whose} for tag in parameters.tags(tags)])

    def delete_auto_scale_group(self, group: Group, force: bool = False) -> None:
        """Delete a group. InUse if it has instances; `force` deletes them too, without running their hooks."""
        self._invoke("DeleteAutoScalingGroup", AutoScalingGroupName=group, ForceDelete=force)

    def list_auto_scale_group_members(self, group: Group) -> list[AutoScaleMember]:
        """The instances of a group with their states."""
        groups = self.list_auto_scale_groups([group])
        return list(groups[0].members) if groups else []

    def ex_member(self, instance: str) -> tuple[str | None, AutoScaleMember | None]:
        """(name of its group, the group's view of the instance); (None, None) for an instance in no group."""
        answer = self._invoke("DescribeAutoScalingInstances", InstanceIds=[instance])
        for each in answer.get("AutoScalingInstances") or []:
            return each["AutoScalingGroupName"], read_member(each)
        return None, None

    def ex_set_desired(self, group: Group, desired: int) -> None:
        """Set the desired capacity immediately, without waiting for the cooldown."""
        self._invoke("SetDesiredCapacity", AutoScalingGroupName=group, DesiredCapacity=desired, HonorCooldown=False)

    def ex_terminate_member(self, member: Member, shrink: bool) -> None:
        """Terminate a member through its hook. With `shrink`, the group does not replace it."""
        self._invoke("TerminateInstanceInAutoScalingGroup", InstanceId=member, ShouldDecrementDesiredCapacity=shrink)

    def ex_protect_members(self, group: Group, members: Sequence[Member], protected: bool) -> None:
        """Set whether the members are protected from scale-in."""
        for first in range(0, len(members), PROTECTED_AT_ONCE):
            self._invoke(
                "SetInstanceProtection",
                AutoScalingGroupName=group,
                InstanceIds=texts_of(members)[first : first + PROTECTED_AT_ONCE],
                ProtectedFromScaleIn=protected,
            )

    def ex_list_activities(self, group: Group, most: int = 10) -> list[dict[str, Any]]:
        """The group's recent activities, the latest first: StatusCode, Description, Cause, StatusMessage."""
        document = self.connection.first_page("DescribeScalingActivities", AutoScalingGroupName=group, MaxRecords=most)
        return list(document.get("Activities") or [])

    def ex_suspend(self, group: Group, processes: Sequence[str]) -> None:
        """Stop some of a group's processes: ReplaceUnhealthy, AZRebalance, ScheduledActions..."""
        self._invoke("SuspendProcesses", AutoScalingGroupName=group, ScalingProcesses=texts_of(processes))

    def ex_resume(self, group: Group, processes: Sequence[str]) -> None:
        """Resume suspended processes."""
        self._invoke("ResumeProcesses", AutoScalingGroupName=group, ScalingProcesses=texts_of(processes))

    def create_auto_scale_policy(self, group: Group, name: str, metric: str, target: float) -> None:
        """Create or change target tracking on a predefined metric (`ASGAverageCPUUtilization`)."""
        self._invoke(
            "PutScalingPolicy",
            AutoScalingGroupName=group,
            PolicyName=name,
            PolicyType="TargetTrackingScaling",
            TargetTrackingConfiguration={
                "PredefinedMetricSpecification": {"PredefinedMetricType": metric},
                "TargetValue": target,
            },
        )

    def ex_put_policy(self, group: Group, name: str, values: Mapping[str, Any]) -> None:
        """Create or change a policy, with values named as in AWS's API."""
        self._invoke("PutScalingPolicy", AutoScalingGroupName=group, PolicyName=name, **values)

    def ex_tell_metrics(self, group: Group, metrics: Sequence[str]) -> None:
        """Have the group send these metrics to CloudWatch every minute."""
        self._invoke(
            "EnableMetricsCollection", AutoScalingGroupName=group, Granularity="1Minute", Metrics=texts_of(metrics)
        )

    def list_auto_scale_policies(self, group: Group) -> list[AutoScalePolicy]:
        """The policies of a group."""
        answer = self._invoke("DescribePolicies", AutoScalingGroupName=group)
        return [
            AutoScalePolicy(each["PolicyName"], each["PolicyType"], each)
            for each in answer.get("ScalingPolicies") or []
        ]

    def delete_auto_scale_policy(self, group: Group, name: str | AutoScalePolicy) -> None:
        self._invoke("DeletePolicy", AutoScalingGroupName=group, PolicyName=name)

    def ex_put_scheduled_action(self, group: Group, action: ScheduledAction) -> None:
        """Create a scheduled action, or change the one of this name."""
        self._invoke("PutScheduledUpdateGroupAction", AutoScalingGroupName=group, **_action_values(action))

    def ex_put_scheduled_actions(self, group: Group, actions: Sequence[ScheduledAction]) -> list[str]:
        """Create or change up to 50 actions. Returns the names of those that AWS has refused."""
        values = [_action_values(action) for action in actions]
        answer = self._invoke(
            "BatchPutScheduledUpdateGroupAction", AutoScalingGroupName=group, ScheduledUpdateGroupActions=values
        )
        return [each["ScheduledActionName"] for each in answer.get("FailedScheduledUpdateGroupActions") or []]

    def ex_list_scheduled_actions(self, group: Group | None = None) -> dict[tuple[str, str], ScheduledAction]:
        """(group, name) → action, of one group or of all."""
        answer = self._invoke("DescribeScheduledActions", AutoScalingGroupName=group)
        return {
            (each["AutoScalingGroupName"], each["ScheduledActionName"]): read_action(each)
            for each in answer.get("ScheduledUpdateGroupActions") or []
        }

    def ex_delete_scheduled_action(self, group: Group, name: str) -> None:
        self._invoke("DeleteScheduledAction", AutoScalingGroupName=group, ScheduledActionName=name)

    def ex_delete_scheduled_actions(self, group: Group, names: Sequence[str]) -> list[str]:
        """Delete up to 50 actions. Returns the names of those that AWS has not deleted."""
        answer = self._invoke(
            "BatchDeleteScheduledAction", AutoScalingGroupName=group, ScheduledActionNames=list(names)
        )
        return [each["ScheduledActionName"] for each in answer.get("FailedScheduledActions") or []]

    def ex_put_hook(self, group: Group, hook: LifecycleHook) -> None:
        """Create a hook, or change the one of this name."""
        self._invoke("PutLifecycleHook", AutoScalingGroupName=group, **hook.wire)

    def ex_list_hooks(self, group: Group) -> list[LifecycleHook]:
        """The hooks of a group."""
        answer = self._invoke("DescribeLifecycleHooks", AutoScalingGroupName=group)
        return [read_hook(each) for each in answer.get("LifecycleHooks") or []]

    def ex_delete_hook(self, group: Group, name: str) -> None:
        self._invoke("DeleteLifecycleHook", AutoScalingGroupName=group, LifecycleHookName=name)

    def ex_complete_hook(self, group: Group, hook: str | LifecycleHook, member: Member, proceed: bool) -> None:
        """Complete an instance's hook: the instance continues, or is abandoned."""
        self._invoke(
            "CompleteLifecycleAction",
            AutoScalingGroupName=group,
            LifecycleHookName=hook,
            InstanceId=member,
            LifecycleActionResult="CONTINUE" if proceed else "ABANDON",
        )

    def ex_heartbeat(self, group: Group, hook: str | LifecycleHook, member: Member) -> None:
        """Restart the timeout of an instance's hook."""
        self._invoke(
            "RecordLifecycleActionHeartbeat", AutoScalingGroupName=group, LifecycleHookName=hook, InstanceId=member
        )

    def ex_put_warm_pool(self, group: Group, min_size: int, state: str = "Stopped") -> None:
        """Keep pre-initialised instances beside the group: Stopped, Hibernated or Running."""
        self._invoke("PutWarmPool", AutoScalingGroupName=group, MinSize=min_size, PoolState=state)

    def ex_warm_pool(self, group: Group) -> tuple[dict[str, Any] | None, list[AutoScaleMember]]:
        """(the pool's configuration or None, its instances)."""
        answer = self._invoke("DescribeWarmPool", AutoScalingGroupName=group)
        return answer.get("WarmPoolConfiguration"), [read_member(each) for each in answer.get("Instances") or []]

    def ex_delete_warm_pool(self, group: Group, force: bool = False) -> None:
        self._invoke("DeleteWarmPool", AutoScalingGroupName=group, ForceDelete=force)

    def ex_start_refresh(self, group: Group, healthy_percent: int = 100, warmup_s: int | None = None) -> str:
        """Replace every instance, keep this share healthy, and return the refresh's id. InUse if one is running."""
        made = self._invoke(
            "StartInstanceRefresh",
            AutoScalingGroupName=group,
            Preferences={"MinHealthyPercentage": healthy_percent, "InstanceWarmup": warmup_s, "SkipMatching": True},
        )
        return str(made["InstanceRefreshId"])

    def ex_list_refreshes(self, group: Group) -> list[dict[str, Any]]:
        """Instance refreshes, the latest first: InstanceRefreshId, Status, PercentageComplete, StatusReason."""
        answer = self._invoke("DescribeInstanceRefreshes", AutoScalingGroupName=group)
        return list(answer.get("InstanceRefreshes") or [])

    def ex_cancel_refresh(self, group: Group) -> None:
        self._invoke("CancelInstanceRefresh", AutoScalingGroupName=group)

    def _invoke(self, action: str, **values: Any) -> Any:
        return self.connection.invoke(action, **values)


def launch_definition(launch_template: str, sizes: Sequence[str], spot_share: float, always: int) -> dict[str, Any]:
    """The part of a group's definition that says how to launch instances.

    Either a launch template alone, or a mix of instance types in order of preference, with a share of spot instances
    above `always` machines.
    """
    template = {"LaunchTemplateId": launch_template, "Version": "$Latest"}
    if len(sizes) < 2 and not spot_share:
        return {"LaunchTemplate": template}
    return {
        "MixedInstancesPolicy": {
            "LaunchTemplate": {
                "LaunchTemplateSpecification": template,
                "Overrides": [{"InstanceType": size} for size in sizes],
            },
            "InstancesDistribution": {
                "OnDemandAllocationStrategy": "prioritized",
                "OnDemandBaseCapacity": always,
                "OnDemandPercentageAboveBaseCapacity": round(100 - 100 * spot_share),
                "SpotAllocationStrategy": "capacity-optimized-prioritized",
            },
        }
    }


def _action_values(action: ScheduledAction) -> dict[str, Any]:
    return {
        "ScheduledActionName": action.name,
        "MinSize": action.min_size,
        "MaxSize": action.max_size,
        "DesiredCapacity": action.desired,
        "StartTime": action.start and action.start.replace(microsecond=0),
        "EndTime": action.end and action.end.replace(microsecond=0),
        "Recurrence": action.recurrence,
        "TimeZone": action.time_zone,
    }
