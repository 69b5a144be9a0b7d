"""Exports a topology as a CloudFormation template, from the same resources that `up` creates."""

from __future__ import annotations

from collections.abc import Iterable
from typing import Any

from primetime.core.errors import PrimetimeError
from primetime.drivers.aws.tags import CERTIFIED
from primetime.providers.ec2 import kinds
from primetime.providers.ec2.boot.base_images import RELEASES
from primetime.providers.ec2.kinds.action import SCHEDULED
from primetime.providers.ec2.kinds.dns_record import dns_alias
from primetime.providers.ec2.kinds.template import ROOT_DEVICE
from primetime.providers.ec2.resources.cloudformation_values import Json, logical_id
from primetime.providers.ec2.resources.resource import Resource
from primetime.topology import Topology, cloud_of
from primetime.topology.ec2.cluster import ROOT_GB


def template(topology: Topology, resources: Iterable[Resource]) -> Json:
    """A template for these resources. Its Metadata lists what is not included."""
    every: dict[str, Json] = {}
    for resource in resources:
        made = kinds.named(resource.kind).export(topology, resource)
        if twice := every.keys() & made.keys():
            raise PrimetimeError(f"two resources would have the name {', '.join(twice)}", hint="rename a group")
        every |= made
        group, _, names = resource.name.partition("/")
        if resource.kind == "certificate" and (balancer := every.get(logical_id("balancer", group))):
            balancer["Properties"]["Tags"].append({"Key": CERTIFIED, "Value": names})  # plans find it by this tag
    parameters = _parameters()
    if topology.image not in RELEASES:
        parameters["RootDevice"] = {"Type": "String", "Default": ROOT_DEVICE, "Description": "the image's root device"}
        parameters["RootGb"] = {"Type": "Number", "Default": ROOT_GB, "Description": "at least the image's size"}
    if cloud_of(topology).dns:
        parameters["HostedZone"] = {"Type": "AWS::Route53::HostedZone::Id", "Description": "the public zone of dns"}
        every |= dns_alias(topology)
    return {
        "AWSTemplateFormatVersion": "2010-09-09",
        "Description": f"primetime: {topology.name}",
        "Metadata": {"primetime": notes(topology)},
        "Parameters": parameters,
        "Conditions": {SCHEDULED: {"Fn::Equals": [{"Ref": "Schedule"}, "yes"]}},
        "Resources": every,
    }


def notes(topology: Topology) -> list[str]:
    """Notes for users of the template: what it does not include, and how long it is valid."""
    prepare = topology.command("up", "--prepare", "--yes")
    return [
        f"The bucket with signed bundles and the secrets are not included: {prepare} creates them, and "
        "prints the parameters Bucket, SigningKey and OperatorKey",
        "Scheduled actions have fixed times: after the first of them, export again or create the stack with "
        "Schedule=no",
        "An update leaves fixed nodes as they are, so converge after it. Do not add or move them by an update, and "
        "execute no change set that replaces an instance",
        "Nodes are protected from termination: disable this for each node before you delete the stack. Disks remain",
    ]


def _parameters() -> dict[str, Any]:
    return {
        "Bucket": {"Type": "String", "Description": "the topology's bucket"},
        "SigningKey": {"Type": "String", "Description": "the public key that verifies bundles, one line of base64"},
        "OperatorKey": {"Type": "String", "Description": "the operators' public SSH key, which machines accept"},
        "Schedule": {"Type": "String", "Default": "yes", "AllowedValues": ["yes", "no"]},
    }
