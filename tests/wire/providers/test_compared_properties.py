"""Each parameter that `up` sends to AWS is compared by `plan`, or NOT_COMPARED says why not.

The test records `up`. For each parameter, it then alters that value in AWS's answers, and expects another plan.
Buckets, objects and DNS records use other protocols: test_dns_record.py alters the records.

These are not compared either. The public keys in user-data follow from private keys, and its endpoints may depend on
the operator's shell. A bucket's region cannot change, and new members check a bundle's files against its signature.
Other certificates may share the record that proves a name to ACM. In a stack, CloudFormation applies or chooses the
company's tags, Debian's image, the hosts' release, and the root volume's size with an AMI of the user's.
"""

import base64
import copy
import json
import re
from collections import defaultdict
from datetime import UTC, datetime, timedelta
from fnmatch import fnmatchcase
from functools import reduce
from operator import getitem
from urllib.parse import unquote

import pytest
import yaml

from primetime.drivers.aws.connection import AwsConnection
from primetime.providers.ec2 import kinds, up_down
from primetime.providers.ec2.planning import preview
from primetime.topology import parse
from tests.support.aws.every_kind import prepare_every_kind
from tests.support.aws.show_day import count_writes, quiet

pytestmark = pytest.mark.release

NOT_COMPARED = (  # patterns of AWS's calls and their parameters
    # They belong to the request, and AWS does not keep them as properties.
    "*.ClientToken",
    "RunInstances.M??Count",
    "PutParameter.Overwrite",
    # A name cannot change. A resource that is not found is created again.
    "Create*.Name",
    "PutParameter.Name",
    "*.RoleName",
    "*.PolicyName",
    "*.InstanceProfileName",
    "*.Path",
    "*GroupName",
    "*.QueueName",
    "*.AlarmName",
    "*.LaunchTemplateName",
    # Route 53's records have a step and tests of their own.
    "ChangeResourceRecordSets.*",
    # They only say which resource a call changes.
    "Modify*Id",
    "Modify*Arn",
    "*.RouteTableId",
    "*.InternetGatewayId",
    "*.VolumeId",
    "*Ingress.GroupId",
    "*.LoadBalancerArn",
    # They identify or label a resource. Your own `tags` are compared.
    "*Tags.Key",
    "*Tags.Value",
    "*.ResourceType",
    "*Tags.Resource*",
    "*.tags.*",
    "*Description",
    # They cannot be changed at AWS. Other names in the topology request another certificate.
    "Create*.VpcId",
    "CreateSubnet.AvailabilityZone",
    "CreateLoadBalancer.Scheme",
    "CreateTargetGroup.Protocol",
    "CreateTargetGroup.TargetType",
    "RequestCertificate.*",
    # AWS allows only one value.
    "*.Granularity",
    "CreateListener.DefaultActions.Type",
    # A fixed host keeps its image, root volume, user-data and subnet. Its zone is compared. `converge` updates its
    # software, and `roll` replaces outdated members.
    "RunInstances.LaunchTemplate.*",
    "RunInstances.SubnetId",
    # A volume cannot get another key, so a new `ebs_key` applies to new volumes.
    "CreateVolume.KmsKeyId",
    # A secret's value is not declared, and AWS chooses the tier by its length.
    "PutParameter.Value",
    "PutParameter.Tier",
)
READ_BY = {  # a part of a call's name → the calls whose answers show its effect
    "Vpc": "DescribeVpcs",
    "InternetGateway": "DescribeInternetGateways",
    "Subnet": "DescribeSubnets",
    "Route": "DescribeRouteTables",
    "SecurityGroup": "DescribeSecurityGroups",
    "LaunchTemplate": "DescribeLaunchTemplateVersions",
    "Instance": "DescribeInstance*",
    "Volume": "DescribeVolumes",
    "TargetGroup": "DescribeTargetGroup*",
    "LoadBalancer": "DescribeLoadBalancer*",
    "Listener": "DescribeListeners",
    "AutoScalingGroup": "DescribeAutoScalingGroups",
    "Metrics": "DescribeAutoScalingGroups",
    "Hook": "DescribeLifecycleHooks",
    "Scheduled": "DescribeScheduledActions",
    "ScalingPolicy": "DescribePolicies",
    "Alarm": "DescribeAlarms",
    "Queue": "GetQueueAttributes",
    "Parameter": "DescribeParameters",
    "Role": "*Role*",
    "InstanceProfile": "ListInstanceProfiles",
}
ANSWERED_AS = {  # a parameter's last word → that of the answer, where they differ by more than case
    "Subnets": "SubnetId",
    "Metrics": "Metric",
    "PermissionsBoundary": "PermissionsBoundaryArn",
    "MapPublicIpOnLaunch.Value": "MapPublicIpOnLaunch",
}


def leaves(value, path=()):
    """(path, value) of each plain value."""
    if path and str(path[-1]).endswith("PolicyDocument"):  # a text in calls, which botocore parses in answers
        yield path, value
    elif isinstance(value, dict | list | tuple):
        for key, item in value.items() if isinstance(value, dict) else enumerate(value):
            yield from leaves(item, (*path, key))
    elif value is not None:
        yield path, value


def dotted_path(path):
    return ".".join(key for key in path if isinstance(key, str))


def normal(value):
    value = json.dumps(value) if isinstance(value, dict) else value
    value = value.timestamp() if isinstance(value, datetime) else value
    return unquote(str(value)).lower().removesuffix(".0").replace(" ", "")


def other_value(text):
    """Another value of the same form."""
    if isinstance(text, bool):
        return not text
    if isinstance(text, int | float | datetime):
        return text + (timedelta(days=1) if isinstance(text, datetime) else 1)
    if isinstance(text, dict):  # a policy
        return json.loads(other_value(json.dumps(text)))
    if unquote(text).startswith("{"):
        return unquote(text).replace("Allow", "Deny", 1).replace("-dead", "-other")
    if len(text) > 2000:
        return base64.b64encode(base64.b64decode(text) + b"print()\n").decode()
    if re.match(r"[\d.]+$|\d{4}-", text):
        return re.sub(r"\d+", lambda number: str(int(number[0]) + 1), text, count=1)
    return {"true": "false", "false": "true"}.get(text, f"{text}0")


class Recording:
    """Notes what is sent. With `replays`, each question reaches AWS only once, and its answer can be altered."""

    def __init__(self, monkeypatch):
        self.sent, self.answers, self.replays = defaultdict(set), {}, False
        monkeypatch.setattr(AwsConnection, "invoke", self._around(AwsConnection.invoke))

    def _around(self, invoke):
        def record_call(connection, action, **values):
            if self.replays:
                if (key := (action, json.dumps(values))) not in self.answers:
                    self.answers[key] = invoke(connection, action, **values)
                return copy.deepcopy(self.answers[key])
            if count_writes([action]):
                for path, value in leaves(values):
                    # Each attribute of a balancer is a property of its own.
                    attribute = f" {value}" if dotted_path(path) == "Attributes.Key" else ""
                    self.sent[f"{action}.{dotted_path(path)}{attribute}"].add(normal(value))
            return invoke(connection, action, **values)

        return record_call

    def places(self, parameter):
        """(container, key) of each value in the answers that repeats this parameter."""
        name = parameter.split()[0]
        word = next((to for end, to in ANSWERED_AS.items() if name.endswith(f".{end}")), name.rpartition(".")[2])
        subject = "Hook" if "Hook" in name else name.partition(".")[0]
        for (action, _), answer in list(self.answers.items()):
            if any(part in subject and fnmatchcase(action, read) for part, read in READ_BY.items()):
                for path, value in list(leaves(answer)):
                    if (
                        dotted_path(path).rpartition(".")[2].lower() == word.lower()
                        and normal(value) in self.sent[parameter]
                    ):
                        yield reduce(getitem, path[:-1], answer), "Value" if " " in parameter else path[-1]


def test_each_parameter_of_up_is_compared_or_listed(moto, small_bundle, monkeypatch):
    document = yaml.safe_load(prepare_every_kind(moto, monkeypatch))
    distant = f"{datetime.now(UTC) + timedelta(days=60):%Y-%m-%d} 20:15"  # its actions are sent as a batch
    document["shows"].append(document["shows"][0] | {"name": "gala", "start": distant})
    topology, recording = parse(yaml.safe_dump(document), "t.yml"), Recording(monkeypatch)
    services = up_down.services(topology)
    up_down.up(services, topology, quiet, wait=False)
    assert any(name.startswith("BatchPut") for name in recording.sent)
    recording.replays = True
    planned = preview.make_plan(services, topology)
    assert planned.clear and not planned.plan.warnings, planned.plan
    absent = {kind.name for kind in kinds.in_creation_order()} - {kind for kind, _ in planned.found}
    assert absent <= {"baking", "image", "spool", "size", "schedule", "dns", "release", "tag-keys", "tags"}
    # For speed, these are not repeated either.
    declared = preview.desired_resources(topology, datetime.now(UTC))
    monkeypatch.setattr(preview, "desired_resources", lambda *_: declared)
    monkeypatch.setattr(preview.dns_record, "steps", lambda *_: [])
    assert preview.make_plan(services, topology).plan == planned.plan

    def is_noticed(container, key):
        original, container[key] = container[key], other_value(container[key])
        try:
            return preview.make_plan(services, topology).plan != planned.plan
        finally:
            container[key] = original

    unlisted = [name for name in recording.sent if not any(fnmatchcase(name, pattern) for pattern in NOT_COMPARED)]
    ignored = [name for name in unlisted if not any(is_noticed(*place) for place in recording.places(name))]
    assert not ignored, f"compare these, or list them in NOT_COMPARED: {' '.join(ignored)}"
    assert [each for each in NOT_COMPARED if not any(fnmatchcase(name, each) for name in recording.sent)] == []
