"""The exported template declares the resources that `up` creates, with valid references and the owner's tags."""

import json
from collections.abc import Iterator
from datetime import UTC, datetime
from typing import Any

import pytest
from cfnlint.api import lint
from cfnlint.config import ManualArgs

from primetime.drivers.aws.tags import OWNER
from primetime.providers.ec2 import kinds
from primetime.providers.ec2.cloudformation import template
from primetime.providers.ec2.resources.desired_state import desired_resources
from primetime.topology import parse
from tests.support.aws.topologies import TEXT
from tests.support.aws.worker_topologies import with_workers

pytestmark = pytest.mark.merge

WORKING = parse(with_workers() + "dns: vote.example.org\nacm_certificate: request\n", "t.yml")
NOW = datetime(2026, 11, 25, tzinfo=UTC)
EVENING = parse(TEXT.replace("size: c6i.large", "size: [c6i.large, c5.large], spot_share: 0.5"), "t.yml")
DECLARED = desired_resources(EVENING, NOW, is_stack=True)
RESOURCES: dict[str, Any] = template(EVENING, DECLARED)["Resources"]


def references(value: Any) -> Iterator[str]:
    if isinstance(value, dict):
        if "Ref" in value:
            yield value["Ref"]
        elif "Fn::GetAtt" in value:
            yield value["Fn::GetAtt"][0]
        for each in value.values():
            yield from references(each)
    elif isinstance(value, list):
        for each in value:
            yield from references(each)


def of_type(kind: str) -> list[dict[str, Any]]:
    return [each["Properties"] for each in RESOURCES.values() if each["Type"] == f"AWS::{kind}"]


def test_every_reference_leads_to_a_resource_of_the_template() -> None:
    depends = {each["DependsOn"] for each in RESOURCES.values() if "DependsOn" in each}
    assert depends | set(references(RESOURCES)) <= {*RESOURCES, *template(EVENING, [])["Parameters"]}


def test_a_new_version_of_a_launch_template_replaces_no_fixed_node() -> None:
    assert {node["LaunchTemplate"]["Version"] for node in of_type("EC2::Instance")} == {"1"}


def test_the_root_device_of_an_own_image_is_a_parameter() -> None:
    for launch in of_type("EC2::LaunchTemplate"):
        assert launch["LaunchTemplateData"]["BlockDeviceMappings"][0]["DeviceName"] == {"Ref": "RootDevice"}


def test_each_declared_kind_is_exported_unless_it_is_a_property_or_cannot_be() -> None:
    declared = desired_resources(WORKING, NOW, is_stack=True)
    left_out = {each.kind for each in declared if not kinds.named(each.kind).export(WORKING, each)}
    properties = {"addresses", "spread", "client-ip", "drain-delay", "hook", "protection", "metrics"}
    assert left_out == {"bucket", "bundle", "parameter", *properties}
    assert len({each.kind for each in declared} - left_out) == 21


def test_all_resources_have_the_owner_s_tags() -> None:
    tagged = [each["Properties"]["Tags"] for each in RESOURCES.values() if "Tags" in each["Properties"]]
    assert len(tagged) > 10
    assert all({"Key": OWNER, "Value": "evening"}.items() <= tags[0].items() for tags in tagged)


def test_a_group_mixes_its_sizes_from_the_template_s_latest_version() -> None:
    [group] = of_type("AutoScaling::AutoScalingGroup")
    mixed = group["MixedInstancesPolicy"]
    assert (group["MinSize"], group["MaxSize"]) == ("2", "12")
    assert mixed["LaunchTemplate"]["LaunchTemplateSpecification"] == {
        "LaunchTemplateId": {"Ref": "TemplateCollector"},
        "Version": {"Fn::GetAtt": ["TemplateCollector", "LatestVersionNumber"]},
    }
    assert mixed["InstancesDistribution"]["OnDemandPercentageAboveBaseCapacity"] == 50


def test_rules_between_security_groups_are_separate_resources() -> None:
    rules = of_type("EC2::SecurityGroupIngress")
    assert {"CidrIp", "SourceSecurityGroupId"} <= {key for rule in rules for key in rule}
    assert all("SecurityGroupIngress" not in group for group in of_type("EC2::SecurityGroup"))


def test_stored_data_survives_the_deletion_of_the_stack() -> None:
    disks = [each for each in RESOURCES.values() if each["Type"] == "AWS::EC2::Volume"]
    assert [each["DeletionPolicy"] for each in disks] == ["Retain", "Retain"]


def test_rules_for_addresses_with_the_same_digits_have_different_names() -> None:
    both = "controllers: [203.0.113.7/32, 203.0.11.37/32]"
    topology = parse(TEXT.replace("controllers: [203.0.113.7/32]", both), "t.yml")
    made = template(topology, desired_resources(topology, NOW, is_stack=True))["Resources"].values()
    sources = [each["Properties"].get("CidrIp") for each in made if each["Type"] == "AWS::EC2::SecurityGroupIngress"]
    assert sources.count("203.0.113.7/32") == sources.count("203.0.11.37/32") > 0


def test_resources_that_need_the_internet_gateway_depend_on_it() -> None:
    kinds = ("ElasticLoadBalancingV2::LoadBalancer", "AutoScaling::AutoScalingGroup", "EC2::Instance", "EC2::Route")
    waiting = {each["Type"] for each in RESOURCES.values() if each.get("DependsOn") == "AttachmentEvening"}
    assert waiting == {f"AWS::{kind}" for kind in kinds}


def test_machines_configure_themselves_like_those_of_up() -> None:
    """With what the template is told; the policy is the very one that `up` gives."""
    [data] = [each["LaunchTemplateData"] for each in of_type("EC2::LaunchTemplate") if "cache" in str(each)]
    text = data["UserData"]["Fn::Base64"]["Fn::Sub"]
    known: dict[str, Any] = {"__name__": "boot"}
    exec(compile(text.replace("${Bucket}", "a-bucket"), "user-data", "exec"), known)
    assert (known["SETTINGS"]["bucket"], known["SETTINGS"]["group"]) == ("a-bucket", "cache")
    assert callable(known["main"]) and "${" not in text.replace("${Bucket}", "").replace("${SigningKey}", "").replace(
        "${OperatorKey}", ""
    )
    roles = of_type("IAM::Role")
    assert len(roles) == 2 and "arn:${AWS::Partition}:s3:::${Bucket}/bundles/*" in json.dumps(roles)


def test_the_template_is_small_enough_for_direct_use_and_lists_what_it_lacks() -> None:
    made = template(EVENING, DECLARED)
    assert len(json.dumps(made)) < 51_200
    notes = " ".join(made["Metadata"]["primetime"])
    assert "bin/primetime up -t t.yml --prepare --yes" in notes and "Schedule=no" in notes
    assert {each.get("Condition") for each in made["Resources"].values() if "Scheduled" in each["Type"]} == {
        "Scheduled"
    }


def test_a_template_is_json() -> None:
    assert json.loads(json.dumps(template(EVENING, DECLARED)))["Resources"] == RESOURCES


def faults(template: dict[str, Any]) -> list[str]:
    """What cfn-lint says of it; zones are named in the template since the topology names them (W3010)."""
    config = ManualArgs(regions=["eu-central-1"], ignore_checks=["W3010"])
    return [f"{each.rule.id} {each.path_string}: {each.message}" for each in lint(json.dumps(template), config=config)]


def test_cfn_lint_finds_no_fault_in_the_template() -> None:
    assert faults(template(EVENING, DECLARED)) == []
    assert faults(template(WORKING, desired_resources(WORKING, NOW, is_stack=True))) == []


def test_phones_use_the_standard_ports_and_the_declared_name() -> None:
    topology = parse(
        f"{TEXT}dns: vote.example.org\nsettings: {{collector_certificate: given, collector_plain: on}}\n", "t.yml"
    )
    made = template(topology, desired_resources(topology, NOW, is_stack=True))
    kinds = ("Listener", "TargetGroup", "RecordSet")

    def properties_of(kind):
        return [each["Properties"] for each in made["Resources"].values() if each["Type"].endswith(kind)]

    listeners, groups, [record] = map(properties_of, kinds)
    behind = {each["Port"]: made["Resources"][each["DefaultActions"][0]["TargetGroupArn"]["Ref"]] for each in listeners}
    assert {port: each["Properties"]["Port"] for port, each in behind.items()} == {
        80: 8080,
        8080: 8080,
        443: 8443,
        8443: 8443,
    }
    assert [each["TargetGroupAttributes"] for each in groups] == [
        [
            {"Key": "preserve_client_ip.enabled", "Value": "false"},
            {"Key": "deregistration_delay.timeout_seconds", "Value": "130"},
            {"Key": "target_health_state.unhealthy.connection_termination.enabled", "Value": "false"},
            {"Key": "target_health_state.unhealthy.draining_interval_seconds", "Value": "130"},
        ]
    ] * 2
    assert (record["Name"], record["AliasTarget"]["DNSName"]) == (
        "vote.example.org",
        {"Fn::GetAtt": ["BalancerCollector", "DNSName"]},
    )
    assert faults(made) == []


def test_cfn_lint_finds_a_planted_fault() -> None:
    assert faults({"Resources": {"Net": {"Type": "AWS::EC2::VPC", "Properties": {"CidrBlok": "10.40.0.0/20"}}}})
