"""The launch template of each group, with the user-data from which its machines configure themselves."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from typing import Any
from uuid import uuid4

from cryptography.hazmat.primitives.serialization import Encoding, PublicFormat

from primetime.core import distributions
from primetime.core.ssh.config import key_pair
from primetime.drivers.aws.parameters import tags
from primetime.drivers.aws.tags import NAME, NEW, OWNER, SPOOL_DEVICE
from primetime.providers.ec2.boot import config_bundle
from primetime.providers.ec2.boot.base_images import RELEASES, tag_value, with_root_of_image
from primetime.providers.ec2.boot.user_data import aws_settings, packed_user_data, source_digest, user_data
from primetime.providers.ec2.hosts import live
from primetime.providers.ec2.hosts.outdated_nodes import release_of
from primetime.providers.ec2.kinds.kind import Kind, Lookup, Wanted
from primetime.providers.ec2.kinds.queue import of_app
from primetime.providers.ec2.resources.cloudformation_values import Json, attribute_of, entry, image_id, tag_list
from primetime.providers.ec2.resources.existing import IMAGE, RELEASE, Aws, ExistingResource
from primetime.providers.ec2.resources.resource import Resource, Step, digest, owner_tags
from primetime.providers.ec2.resources.step_context import StepContext
from primetime.topology import Topology, cloud_of
from primetime.topology.ec2 import names as ec2_names
from primetime.topology.ec2.cluster import ROOT_GB, Cloud, CloudGroup
from primetime.topology.ec2.show_risks import record_image

DIGEST = "primetime:digest"
CONFIGURE = "configure"  # the hook that holds a new machine until its roles are verified
ROOT_DEVICE = "/dev/xvda"  # of Debian's images
METADATA_OPTIONS = {"HttpTokens": "required", "HttpPutResponseHopLimit": 1}
# machine settings that `up --prepare` creates, as parameters of an exported template
PARAMETERS_OF_MACHINES = {
    "bucket": "${Bucket}",
    "public_key": "-----BEGIN PUBLIC KEY-----\n${SigningKey}\n-----END PUBLIC KEY-----\n",
    "ssh_key": "${OperatorKey}",
}


class Template(Kind):
    name = "template"
    needs = ("bucket", "parameter", "bundle", "security-group", "role")
    is_changeable = True
    reads = ("ec2:DescribeLaunchTemplates", "ec2:DescribeLaunchTemplateVersions")
    creates = ("ec2:CreateLaunchTemplate",)
    changes = ("ec2:CreateLaunchTemplateVersion", "ec2:DeleteLaunchTemplate")
    ec2_lists = (("DescribeLaunchTemplates", "LaunchTemplates", "LaunchTemplateId"),)

    def declared(self, wanted: Wanted) -> Iterator[Resource]:
        for group in wanted.cloud.groups:
            data = template(wanted.topology, wanted.cloud, group, wanted.image_of(group))
            yield Resource(self.name, group.name, {"digest": digest(data)}, {**data, "base": wanted.base_of(group)})

    def found(self, lookup: Lookup) -> Iterator[ExistingResource]:
        for each in lookup.aws.ec2.ex_list_launch_templates({f"tag:{OWNER}": lookup.topology}):
            known, _, version = each.tags.get(DIGEST, "").partition("@")
            as_declared = known if version == str(each.latest) else f"version {each.latest} was created by hand"
            yield ExistingResource(self.name, each.tags[NAME], each.id, {"digest": as_declared}, extra=each)

    def apply(self, context: StepContext, step: Step) -> str:
        name = step.resource.name
        digest = step.resource.values["digest"]
        details = with_root_of_image(context.aws, context.topology, step.resource.details)
        base = tag_value(context.topology.image, details.pop("base"), details["InstanceType"])
        image_tags = {IMAGE: base, **of_app(context.topology)}
        boot = user_data_for(context, details.pop("boot"))
        data = {**details, "SecurityGroupIds": [context.id_of("security-group", name)], "UserData": boot}
        if step.verb == "make":
            template_tags = {**context.tags(name), **image_tags, DIGEST: f"{digest}@1"}
            token = uuid4().hex  # only for retries: the name prevents a duplicate, and a token outlives its template
            return context.aws.ec2.ex_create_launch_template(context.resource_name(name), data, template_tags, token).id
        existing = context.found[step.resource.key].extra
        release = release_of(existing)
        if release != distributions.release(context.topology.image):
            _tag_release(context, name, release)
        version = context.aws.ec2.ex_create_launch_template_version(existing, data)
        group = context.found.get(("group", name))
        if group:  # before the digest, which marks the step as done
            record_image(context.aws.scaling, group.extra, details["ImageId"])
        context.invoke("CreateTags", Resources=[existing.id], Tags=tags({**image_tags, DIGEST: f"{digest}@{version}"}))
        return str(existing.id)

    def delete(self, services: Aws, thing: ExistingResource) -> None:
        services.ec2.ex_delete_launch_template(thing.extra)

    def export(self, topology: Topology, resource: Resource) -> dict[str, Json]:
        details = resource.details
        settings = {**PARAMETERS_OF_MACHINES, **details["boot"], "region": cloud_of(topology).region}
        root, *others = details["BlockDeviceMappings"]
        if topology.image not in RELEASES:
            root = {"DeviceName": {"Ref": "RootDevice"}, "Ebs": root["Ebs"] | {"VolumeSize": {"Ref": "RootGb"}}}
        data = {
            "ImageId": image_id(details["ImageId"], details["InstanceType"]),
            "InstanceType": details["InstanceType"],
            "MetadataOptions": details["MetadataOptions"],
            "BlockDeviceMappings": [root, *others],
            "TagSpecifications": details["TagSpecifications"],
            "SecurityGroupIds": [attribute_of("security-group", resource.name, "GroupId")],
            "IamInstanceProfile": {"Arn": attribute_of("profile", resource.name, "Arn")},
            "UserData": {"Fn::Base64": {"Fn::Sub": packed_user_data(settings | aws_settings(topology))}},
        }
        marks = [{"ResourceType": "launch-template", "Tags": tag_list(topology, resource.name, **of_app(topology))}]
        properties = {
            "LaunchTemplateName": f"{topology.name}-{resource.name}",
            "LaunchTemplateData": data,
            "TagSpecifications": marks,
        }
        return entry(resource, "EC2::LaunchTemplate", properties)


def template(topology: Topology, cloud: Cloud, group: CloudGroup, image: str) -> dict[str, Any]:
    """A group's launch template in the terms of EC2's API.

    The id of the security group is missing, and `boot` (what a machine must know) stands in place of the user-data.
    """
    root = {"VolumeType": "gp3", "VolumeSize": ROOT_GB, **cloud.encryption, "DeleteOnTermination": True}
    volumes = [{"DeviceName": ROOT_DEVICE, "Ebs": root}]
    if group.spool_gb:
        # bootstrap changes this to False when the member's roles are verified
        spool = {"VolumeType": "gp3", "VolumeSize": group.spool_gb, **cloud.encryption, "DeleteOnTermination": True}
        volumes.append({"DeviceName": SPOOL_DEVICE, "Ebs": spool})
    tags = [{"Key": key, "Value": value} for key, value in owner_tags(topology, group.name).items()]
    interfaces = [{"ResourceType": "network-interface", "Tags": list(tags)}] if cloud.tags else []
    if group.spool_gb:  # a template tags all volumes alike; nothing reads this tag of a root disk
        tags.append({"Key": NEW, "Value": "yes"})
    boot = {
        "source": source_digest(),
        "topology": topology.name,
        "region": cloud.region,
        "group": group.name,
        "groups": config_bundle.selectors(topology, group),
        "version": config_bundle.version(topology),
        "scaling_group": f"{topology.name}-{group.name}" if group.scales else "",
        "hook": CONFIGURE if group.scales else "",
        "spool_device": SPOOL_DEVICE if group.spool_gb else "",
        "within_s": round(group.configured_within_s),
    }
    return {
        "ImageId": image,
        "InstanceType": group.sizes[0],
        "MetadataOptions": dict(METADATA_OPTIONS),
        "BlockDeviceMappings": volumes,
        "TagSpecifications": [{"ResourceType": "volume", "Tags": tags}, *interfaces],
        "IamInstanceProfile": {"Name": ec2_names.role(cloud.region, topology.name, group.name)},
        "boot": boot,
    }


def _tag_release(context: StepContext, group: str, release: str) -> None:
    """Record the release of a group's machines, for which the template's tag has spoken so far."""
    machines = live.machines(context.aws, context.topology, with_stopped=True)
    untagged = [machine.id for machine in machines if machine.group == group and not machine.release]
    if untagged:
        context.invoke("CreateTags", Resources=untagged, Tags=tags({RELEASE: release}))


def public_keys(context: StepContext) -> dict[str, str]:
    """Parameters of an exported template: the two public keys that machines trust."""
    pem = context.key(ec2_names.SIGNING).public_key()
    lines = pem.public_bytes(Encoding.PEM, PublicFormat.SubjectPublicKeyInfo).decode().splitlines()
    ssh = key_pair(context.key(ec2_names.SSH), ec2_names.key_comment(context.topology.name))[1].rstrip()
    return {"SigningKey": "".join(lines[1:-1]), "OperatorKey": ssh}


def user_data_for(context: StepContext, boot: Mapping[str, Any]) -> str:
    """User-data of a machine: `boot`, plus the values that only AWS knows. These are the same for all machines."""
    public = context.key(ec2_names.SIGNING).public_key()
    return user_data(
        {
            **boot,
            "bucket": context.bucket,
            "public_key": public.public_bytes(Encoding.PEM, PublicFormat.SubjectPublicKeyInfo).decode(),
            "ssh_key": key_pair(context.key(ec2_names.SSH), ec2_names.key_comment(context.topology.name))[1].rstrip(),
            **aws_settings(context.topology),
        }
    )
