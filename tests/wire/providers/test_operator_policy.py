"""The policy of `export iam-policy` has exactly the calls that the commands make."""

from typing import Any
from urllib.parse import urlsplit

import pytest

from primetime.drivers.aws.connection import AwsConnection
from primetime.providers.ec2 import up_down
from primetime.providers.ec2.planning import preview
from primetime.providers.ec2.policies import operator_policy
from primetime.providers.ec2.resources.lookup import find_balancers
from primetime.providers.ec2.scaling import change_freeze, orphaned_spools, reservations
from primetime.topology import parse
from tests.support.aws.behaviours import S3_ACTIONS
from tests.support.aws.moto_server import IMAGE, OWN, Moto
from tests.support.aws.show_day import quiet
from tests.support.aws.topologies import QUIET
from tests.support.aws.worker_topologies import with_workers
from tests.support.simulated_ec2.hooks import acting

pytestmark = pytest.mark.release

# allowed for calls that carry tags or roles, or that AWS makes in the caller's name
BY_OTHER_CALLS = {
    *("ec2:DescribeAccountAttributes", "ec2:DescribeAddresses", "ec2:GetSecurityGroupsForVpc"),
    *("iam:PassRole", "iam:CreateServiceLinkedRole", "iam:TagRole", "iam:TagInstanceProfile"),
    *("ssm:AddTagsToResource", "elasticloadbalancing:AddTags", "sqs:TagQueue", "cloudwatch:TagResource"),
}
OF_LONGER_VERBS = {  # --bake, roll, spool adopt, --refresh-prices, a port or a permission that comes later, guards
    *("ec2:StopInstances", "ec2:StartInstances"),  # for a node that is resized or stopped
    "elasticloadbalancing:DescribeTargetHealth",
    *("ec2:CreateImage", "ec2:DeregisterImage", "ec2:DeleteSnapshot", "ec2:DetachVolume", "ec2:DeleteTags"),
    *("autoscaling:TerminateInstanceInAutoScalingGroup", "autoscaling:AttachLoadBalancerTargetGroups"),
    *("autoscaling:DescribeScalingActivities", "autoscaling:SetInstanceProtection", "pricing:GetProducts"),
    *("autoscaling:DeleteScheduledAction", "ec2:CreateLaunchTemplateVersion"),
    *("autoscaling:DeletePolicy", "sqs:SetQueueAttributes", "autoscaling:DetachLoadBalancerTargetGroups"),
}
OF_REPAIRS = {  # test_console_changes.py and test_lost_zone.py make these calls
    *("ec2:ReplaceRoute", "ec2:DescribeInstanceStatus", "iam:UpdateAssumeRolePolicy"),
    *("elasticloadbalancing:SetSubnets", "elasticloadbalancing:ModifyTargetGroup"),
}
BY_HAND = {  # as messages and the manual advise
    *("ec2:GetConsoleOutput", "ec2:RebootInstances", "autoscaling:ExitStandby"),
    *("elasticloadbalancing:ModifyCapacityReservation", "elasticloadbalancing:RegisterTargets"),
}
OF_ASSUMED_ROLES = {"iam:GetRole"}  # moto's caller is a user
SAME_SERVICE = {"monitoring": "cloudwatch"}  # CloudWatch signs by another name than its permissions have
SAME = {"ListObjects": "ListBucket", "HeadBucket": "ListBucket", "HeadObject": "GetObject"}  # one permission
NEVER_ASKED_FOR = {"sts:GetCallerIdentity"}  # needs no permission


@pytest.mark.parametrize("declared", [QUIET, with_workers(QUIET)], ids=["a show", "with workers"])
def test_the_policy_has_exactly_the_calls_of_the_commands(
    declared: str,
    moto: Moto,
    small_bundle: None,
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    called, once = set[str](), AwsConnection._perform

    def record_call(self: Any, action: str, *more: Any, **options: Any) -> Any:
        name = action
        if relayed := options.get("relayed"):
            name = S3_ACTIONS[action, "/" in urlsplit(relayed["url"]).path.strip("/")]
        called.add(f"{SAME_SERVICE.get(self.service_name, self.service_name)}:{SAME.get(name, name)}")
        return once(self, action, *more, **options)

    monkeypatch.setattr(AwsConnection, "_perform", record_call)
    topology = parse(declared, "evening.yml")
    services = up_down.services(topology)
    with acting():
        up_down.up(services, topology, quiet, wait=False)
        text = declared.replace("disk_gb: 20", "disk_gb: 30").replace("203.0.113.7", "203.0.113.8")
        grown = parse(text.replace("max: 12", "max: 9").replace(IMAGE, OWN), "t.yml")
        preview.explain_steps(services, grown, preview.make_plan(services, grown))
        up_down.up(services, grown, quiet, wait=False)
        up_down.scale(services, grown, "collector", 3, quiet, wait=False)
        for frozen in (True, False):
            change_freeze.freeze(services, grown, frozen)
        assert not list(reservations.warnings(services, grown, find_balancers(services, grown.name)))
        orphaned_spools.list_orphans(services, topology.name)
        services.read(topology.name, "nothing")
        up_down.down(services, topology.name, quiet)
    policy = operator_policy.policy(topology, services.account)
    allowed = {action for each in policy["Statement"] for action in each["Action"]}
    assert called - allowed <= NEVER_ASKED_FOR
    assert BY_HAND <= allowed - called <= BY_HAND | BY_OTHER_CALLS | OF_LONGER_VERBS | OF_ASSUMED_ROLES | OF_REPAIRS
