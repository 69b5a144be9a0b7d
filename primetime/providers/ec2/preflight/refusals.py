"""Checks before any change what AWS would refuse in a plan: images, instance types, quotas, permissions.

A check that cannot run (missing permission, no answer) is reported as a warning and does not stop the plan.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from functools import partial
from typing import Any

from primetime.core import distributions
from primetime.core.errors import Problem
from primetime.core.parallel import in_parallel
from primetime.core.plurals import plural
from primetime.drivers.aws.acm import ISSUED
from primetime.drivers.aws.ec2 import ec2_filters
from primetime.drivers.aws.errors import AwsError, NotFound
from primetime.drivers.aws.service_quotas import QuotasDriver
from primetime.providers.ec2.boot import base_images
from primetime.providers.ec2.policies import operator_policy
from primetime.providers.ec2.preflight import company_account, core_quotas, instance_types, limits
from primetime.providers.ec2.resources.existing import Aws
from primetime.providers.ec2.resources.resource import Resource
from primetime.rolespec.settings import data_dirs
from primetime.topology import Topology, app_entrance, app_names, cloud_of, inventory_groups
from primetime.topology.ec2 import app_role
from primetime.topology.ec2.account import AWS_EBS_KEY
from primetime.topology.ec2.cluster import CloudGroup
from primetime.topology.shows import crowds

KINDS_WITH_INSTANCES = {"template", "node", "group"}
SOON_S = 10.0  # these checks are not worth a longer wait
RULES = ("vpc", "L-0EA8095F")  # inbound rules of a security group
DEFAULT_RULES = 60
NETWORKS = ("vpc", "L-F678F1CE")  # VPCs per region
RESERVED_UNITS = ("elasticloadbalancing", "L-723DCCB6")  # at all network load balancers of a region; 0 by default
_OTHER_SYSTEMS = re.compile(r"(?i)ubuntu|^(al20\d\d-|amzn|rhel|centos|rocky|almalinux|fedora|suse|windows)")


@dataclass(frozen=True)
class Preflight:
    """`refused`: AWS will refuse it. `warned`: AWS accepts it, but with a drawback, or may refuse it."""

    refused: tuple[str, ...] = ()
    warned: tuple[str, ...] = ()

    def text_lines(self) -> list[str]:
        return [
            *(f"AWS will refuse: {reason}" for reason in self.refused),
            *(f"warning: {warning}" for warning in self.warned),
        ]


REFUSED = True
WARNED = False
Findings = Iterator[tuple[bool, str | Problem]]  # (whether AWS is certain to refuse it, the finding)


def check_plan(services: Aws, topology: Topology, made: Sequence[Resource], images: Mapping[str, str]) -> Preflight:
    """Check the resources that a plan creates or changes (`made`). `images` has the image id of each group."""
    kinds = {resource.kind for resource in made}
    if not kinds:
        return Preflight()
    checks: list[Callable[[], Findings]] = [partial(_check_permissions, services, topology)]
    if kinds & KINDS_WITH_INSTANCES:
        checks += [partial(_check_sizes, services, topology, images)]
        checks += [partial(check_cores, services, topology, market) for market in core_quotas.CODES]
        checks.append(partial(_check_ebs_key, services, topology))
        checks.append(partial(_check_offers, services, topology, made))
    elif "schedule" in kinds:
        checks += [partial(check_cores, services, topology, market) for market in core_quotas.CODES]
    checks.append(partial(_check_limits, services, topology, made))
    app_names = app_entrance.names(topology) if app_entrance.acm_group(topology) else ()
    arn = cloud_of(topology).acm_certificate
    if ("listener" in kinds or app_names) and arn.startswith("arn:"):
        checks.append(partial(_check_certificate, services, arn, app_names))
    if "network" in kinds:
        checks.append(partial(_check_networks, services))
    if kinds & {"network", "balancer"}:
        checks.append(partial(_check_public_access, services))
    results = in_parallel(partial(_run, services), checks, len(checks))
    findings = list(dict.fromkeys(finding for result in results for finding in result))
    findings += [(WARNED, warning) for warning in _warnings(topology)]
    refused = tuple(text for is_certain, text in findings if is_certain)
    warned = tuple(text for is_certain, text in findings if not is_certain)
    return Preflight(refused, warned)


def reservation_warnings(services: Aws, topology: Topology) -> Iterator[str]:
    """Why AWS would refuse to reserve the balancer's capacity for the largest show."""
    cloud = cloud_of(topology)
    needs = crowds.of_shows(topology).values()
    if not needs or cloud.acm_certificate:
        return
    units = max(need.cold.reserved_units or 0 for need in needs)
    if not units:
        yield f"AWS takes no reservation for a balancer in {cloud.region}: keep the crowd warm, and rehearse its peak"
        return
    try:
        allowed = _read_quota(services, *RESERVED_UNITS)
        if allowed < units:
            yield (
                f"the account may reserve {allowed:,.0f} of {units:,} units at the balancer: request an increase in "
                f"Service Quotas ({RESERVED_UNITS[1]}) days before the show"
            )
    except AwsError as error:
        yield f"the quota of reserved units ({RESERVED_UNITS[1]}) cannot be read: {error.code}"


def _run(services: Aws, check: Callable[[], Findings]) -> list[tuple[bool, str]]:
    for driver in (services.ec2, services.iam, services.sts):
        driver.connection.budget_s = SOON_S  # this thread's own connection
    try:
        return [(is_certain, str(finding)) for is_certain, finding in check()]
    except AwsError as error:
        reason = f"{error.refusal.action}: {error.refusal.code}: {error.refusal.message}"
        return [(WARNED, f"could not be checked in advance: {reason}")]


def _warnings(topology: Topology) -> Iterator[str]:
    """Warnings that need no request to AWS."""
    cloud = cloud_of(topology)
    yield from company_account.warnings(topology)
    yield from map(str, limits.crowded_balancers(topology))
    yield from app_role.warnings(topology)
    for group in cloud.groups:
        if not group.scales and not group.disk_gb and data_dirs(inventory_groups(list(group.roles))):
            yield f"group {group.name} stores data on root disks, which are deleted with their machines: set disk_gb"


def _check_sizes(services: Aws, topology: Topology, images: Mapping[str, str]) -> Findings:
    """Whether the images exist and fit the instance types, and these have the declared cores and memory."""
    groups = cloud_of(topology).groups
    known = instance_types.describe(services, topology)
    if not topology.hardened:  # otherwise the plan itself refuses them
        yield from ((WARNED, sentence) for sentence in instance_types.unencrypted(topology, known))
    descriptions = {image: base_images.describe(services, image) for image in dict.fromkeys(images.values())}
    is_chosen = topology.image in base_images.RELEASES
    hint = (
        f"run {topology.command('up', '--yes', '--newest-image')}" if is_chosen else "use image: trixie, or another id"
    )
    for missing in (image for image, data in descriptions.items() if data is None):
        yield (REFUSED, f"image {missing} does not exist in {services.ec2.region_name}: {hint}")
    if own := descriptions.get(topology.image.rpartition("/")[2]):
        yield from _check_system(topology, own.get("Name") or "")
    for group in groups:
        image = descriptions[images[group.name]]
        for size in group.sizes:
            if size not in known:
                yield REFUSED, f"size {size} of group {group.name} does not exist in {services.ec2.region_name}"
            else:
                yield from _fits(group, size, known[size], image["Architecture"] if image else "")


def _check_system(topology: Topology, name: str) -> Findings:
    """Whether an own image's name contradicts the declared release of Debian."""
    declared = distributions.release(topology.image)
    if _OTHER_SYSTEMS.search(name) and "debian" not in name.lower():
        yield REFUSED, f"image {name} is not Debian, which hosts on EC2 need: use image: trixie, or another id"
    for release, number in base_images.RELEASES.items():
        if release != declared and re.search(rf"(?i){release}|debian\W?{number}\b", name):
            yield WARNED, f"image {name} is taken for {declared}: if it is {release}, write {release}/ before its id"


def _fits(group: CloudGroup, size: str, known: Mapping[str, Any], architecture: str) -> Findings:
    supported = known["ProcessorInfo"]["SupportedArchitectures"]
    if architecture and architecture not in supported:
        yield REFUSED, f"size {size} of group {group.name} is {' or '.join(supported)}, but its image is {architecture}"
    cores = int(known["VCpuInfo"]["DefaultVCpus"])
    memory = int(known["MemoryInfo"]["SizeInMiB"])
    if cores < group.cores or memory < group.memory_mb:
        declared = f"group {group.name} declares {group.cores} and {group.memory_mb}"
        yield WARNED, f"size {size} has {plural(cores, 'core')} and {memory} MB, but {declared}"


def _check_offers(services: Aws, topology: Topology, made: Sequence[Resource]) -> Findings:
    """Whether each zone offers the required instance types."""
    cloud = cloud_of(topology)
    sizes = sorted({size for group in cloud.groups for size in group.sizes})
    answer = services.ec2.connection.invoke(
        "DescribeInstanceTypeOfferings", LocationType="availability-zone", Filters=ec2_filters({"instance-type": sizes})
    )
    offered = {
        (offering["InstanceType"], offering["Location"]) for offering in answer.get("InstanceTypeOfferings") or []
    }
    for node in (resource for resource in made if resource.kind == "node"):
        if (size := node.values["size"], zone := node.values["zone"]) not in offered:
            yield REFUSED, f"zone {zone} has no {size}, which {node.name} needs{_name_zones(offered, [size])}"
    for group in (group for group in cloud.groups if group.scales):
        for zone in cloud.zones:
            if not any((size, zone) in offered for size in group.sizes):
                lack = f"zone {zone} has no {' or '.join(group.sizes)}{_name_zones(offered, group.sizes)}"
                yield WARNED, f"{lack}: group {group.name} will have no members there"


def _name_zones(offered: set[tuple[str, str]], sizes: Sequence[str]) -> str:
    zones = sorted({zone for size, zone in offered if size in sizes})
    return f" (offered in {', '.join(zones)})" if zones else " (offered in no zone of this region)"


def check_cores(services: Aws, topology: Topology, market: str) -> Iterator[tuple[bool, Problem]]:
    """Whether the quota that other instances leave covers the minimum and maximum number of vCPUs."""
    least, most = core_quotas.needed(cloud_of(topology).groups, market)
    if not most:
        return
    code = core_quotas.CODES[market]
    allowed = _read_quota(services, "ec2", code)
    used = core_quotas.used(services.ec2, topology.name, market)
    free = allowed - used.others
    if most > free:
        others = f" and other instances use {used.others}" if used.others else ""
        yield (
            least > max(free, used.own),  # instances that already run need no more
            Problem(
                f"the account's quota is {allowed:.0f} {market} vCPUs in {services.ec2.region_name}{others}, but "
                f"{topology.name} needs {least} to {most}",
                f"request an increase in Service Quotas ({code})",
            ),
        )


def _check_limits(services: Aws, topology: Topology, made: Sequence[Resource]) -> Findings:
    yield from ((REFUSED, sentence) for sentence in limits.too_large(topology, made))
    yield from ((WARNED, problem) for problem in limits.lacking_addresses(services, topology))
    for rules in (resource for resource in made if resource.kind == "rules"):
        if (number := len(rules.values["rules"])) > DEFAULT_RULES and number > (
            allowed := _read_quota(services, *RULES)
        ):
            yield (
                REFUSED,
                f"the security group of {rules.name} needs {number} of {allowed:.0f} rules: merge networks in "
                f"controllers, or request an increase in Service Quotas ({RULES[1]})",
            )


def _check_ebs_key(services: Aws, topology: Topology) -> Findings:
    """Whether volumes get a key of the account's own, whose policy primetime cannot judge."""
    if cloud_of(topology).ebs_key:
        return
    key = services.ec2.connection.invoke("GetEbsDefaultKmsKeyId").get("KmsKeyId") or AWS_EBS_KEY
    if not key.endswith(AWS_EBS_KEY):
        yield (
            WARNED,
            f"the account encrypts volumes with {key}, and instances end at launch unless they may use it: write it "
            f"as ebs_key and run {topology.command('export', 'iam-policy')} again, or write ebs_key: {AWS_EBS_KEY}",
        )


def _check_certificate(services: Aws, arn: str, of_app: tuple[str, ...] = ()) -> Findings:
    try:
        certificate = services.certificates.describe(arn)
    except NotFound:
        yield REFUSED, f"acm_certificate does not exist in {services.ec2.region_name} of this account: correct its ARN"
        return
    if certificate.status != ISSUED:
        yield REFUSED, f"the certificate of {certificate.name} is {certificate.status}: choose one that is issued"
    if of_app and (lacking := app_names.uncovered_names(of_app, (certificate.name, *certificate.names))):
        yield REFUSED, f"acm_certificate lacks the app's {', '.join(lacking)}: choose one for all names"
    if certificate.key == "RSA_4096":
        yield REFUSED, "a network load balancer takes no RSA key above 3,072 bits: choose another acm_certificate"


def _check_networks(services: Aws) -> Findings:
    existing = len(services.ec2.connection.invoke("DescribeVpcs").get("Vpcs") or [])
    allowed = _read_quota(services, *NETWORKS)
    if existing >= allowed:
        yield (
            REFUSED,
            f"the account already has {existing} of {allowed:.0f} networks (VPCs) in {services.ec2.region_name}: "
            f"remove one, or request an increase in Service Quotas ({NETWORKS[1]})",
        )


def _check_public_access(services: Aws) -> Findings:
    """Only a warning, because an administrator can exclude a network, but not before it exists."""
    answer = services.ec2.connection.invoke("DescribeVpcBlockPublicAccessOptions")
    mode = answer["VpcBlockPublicAccessOptions"]["InternetGatewayBlockMode"]
    if mode != "off":
        effect = (
            "no phone reaches a balancer" if mode == "block-ingress" else "no host reaches S3, and no phone a balancer"
        )
        yield WARNED, f"VPC Block Public Access is on ({mode}), so {effect}: have this network excluded from it"


def _read_quota(services: Aws, service: str, code: str) -> float:
    driver = QuotasDriver(region=services.ec2.region_name)
    driver.connection.budget_s = SOON_S
    return driver.quota(service, code)


def _check_permissions(services: Aws, topology: Topology) -> Findings:
    """Permissions from `export iam-policy` that IAM's simulation denies to these credentials.

    Only a warning, because the simulation does not know all conditions of a real call.
    """
    caller = services.sts.caller()
    if caller.endswith(":root"):
        return  # root may do everything
    denied = dict[str, None]()
    for statement in operator_policy.policy(topology, services.account)["Statement"]:
        if statement["Effect"] == "Deny":  # no step needs its actions, and IAM cannot simulate `*`
            continue
        resources = [arn.replace("*", "x") if arn != "*" else arn for arn in statement["Resource"]]
        context = operator_policy.context(statement)
        denied |= dict.fromkeys(services.iam.simulate(caller, statement["Action"], resources, context))
    if denied:
        yield (
            WARNED,
            f"these credentials lack permissions ({', '.join(denied)}): {topology.command('export', 'iam-policy')} "
            "prints the policy to attach",
        )
