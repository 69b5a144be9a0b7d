"""Keys that only topologies on EC2 have: region, zones, instance types, scaling groups.

Problems have the same format as everywhere: `file:line:column: problem: what to write instead`.
"""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping
from dataclasses import dataclass, field
from ipaddress import IPv4Address, IPv4Network
from typing import Any

from primetime.core.errors import UsageError, with_hint
from primetime.core.quantities import kind, seconds
from primetime.drivers.aws.regions import REGION
from primetime.topology import (
    app,
    audiences,
    backups,
    brand,
    ec2_account,
    flows,
    notify,
    polls,
    scale_by,
    shows,
    validate_values,
)
from primetime.topology.ec2_account import DIRECT, Access, Vpc
from primetime.topology.scale_by import ScaleBy
from primetime.topology.shows import Show
from primetime.topology.validate_values import PRIVATE, Declared, Rules
from primetime.topology.yaml_source import Source

KEYS = (
    *("name", "provider", "region", "zones", "network", "image", "controllers", "public_controllers", "dns"),
    *("shows", "keep_shows", "polls", "flows", "partial", "app", *validate_values.ANALYSED, "groups", "settings"),
    *("extends", "backup", "notify", "operators", "brand", *ec2_account.LOOKS),
)
GROUP_KEYS = (
    *("roles", "size", "cores", "memory_mb", "count", "min", "max"),
    *("spot_share", "spool_gb", "disk_gb", "configured_within", "scale_by", "addresses"),
)
_IMAGE = re.compile(r"ami-[0-9a-f]{8,17}|bookworm")
_SIZE = re.compile(r"[a-z][a-z0-9-]*\.[a-z0-9-]+")
# at most 242 characters, so that the name of the owner's record (_primetime.NAME) has at most 253
_HOST_NAME = re.compile(r"(?=.{,242}$)([a-z0-9]([a-z0-9-]{,61}[a-z0-9])?\.)+[a-z][a-z0-9-]{,61}[a-z0-9]")
_SHARED = IPv4Network("100.64.0.0/10")  # RFC 6598: not routed on the internet, and used by VPNs
_PREFIXES = range(16, 25)
_CONFIGURED_S = 60, 6900  # a launch hook lasts at most two hours; five minutes of it are for the log


@dataclass(frozen=True)
class CloudGroup:
    """A group of equal machines: `count` of them, or between `least` and `most`."""

    name: str
    roles: tuple[str, ...]
    sizes: tuple[str, ...]
    cores: int
    memory_mb: int
    count: int | None
    least: int | None
    most: int | None
    spot_share: float
    spool_gb: int | None
    configured_within_s: float  # limit until its roles are verified; otherwise the machine is terminated
    disk_gb: int | None = None  # size of a data volume that outlives the machine
    scale_by: ScaleBy | None = None  # the queue that determines its size

    @property
    def scales(self) -> bool:
        return self.least is not None


@dataclass(frozen=True)
class Cloud:
    """A topology's settings for EC2."""

    region: str
    zones: tuple[str, ...]
    network: str
    controllers: tuple[str, ...]  # CIDRs of the controlling machines
    groups: tuple[CloudGroup, ...]
    shows: tuple[Show, ...]
    dns: str = ""  # the name that Route 53 gives to the collectors' load balancer
    public_controllers: str = "ssh"  # their ports: `ssh`, or `all` that are open to controllers
    vpc: Vpc | None = None  # None: `up` creates a network
    access: Access = field(default_factory=Access)
    tags: Mapping[str, str] = field(default_factory=dict)  # for every resource, beside primetime's own
    permissions_boundary: str = ""  # ARN of a policy, for the machines' roles

    @property
    def private_controllers(self) -> tuple[str, ...]:
        """The controllers in networks that are not routed on the internet, for example a VPN."""
        pools = (*PRIVATE, _SHARED)
        return tuple(cidr for cidr in self.controllers if any(map(IPv4Network(cidr).subnet_of, pools)))

    @property
    def ssh_only(self) -> tuple[str, ...]:
        """The controllers that get no port but ssh: several services have neither a login nor TLS."""
        public = tuple(cidr for cidr in self.controllers if cidr not in self.private_controllers)
        limited = public if self.access.kind == DIRECT else self.controllers  # a jump host has other users too
        return limited if self.public_controllers == "ssh" else ()

    def subnets(self) -> dict[str, str]:
        """Zone → its subnet: the network is divided into eight equal parts, used in order."""
        parts = list(IPv4Network(self.network).subnets(prefixlen_diff=3))
        return {zone: str(part) for zone, part in zip(self.zones, parts, strict=False)}


def address_problem(address: str, subnet: str) -> str:
    """Why a host cannot have this address in a subnet (a CIDR), with a next step; empty if it can."""
    network = IPv4Network(subnet)
    first, last = network[4], network[-2]  # AWS reserves the others
    if first <= IPv4Address(address) <= last:
        return ""
    reason = "is reserved by AWS" if IPv4Address(address) in network else f"is outside of {subnet}"
    return with_hint(f"{reason}", f"choose {first} to {last}")


def read(data: dict[str, Any], groups: list[Declared]) -> Cloud:
    """The settings in a validated file."""
    return Cloud(
        region=data["region"],
        zones=tuple(data["zones"]),
        network=data["network"],
        controllers=tuple(data.get("controllers") or ()),
        groups=tuple(_group(group) for group in groups),
        shows=shows.timed(data["shows"]),
        dns=data.get("dns", ""),
        public_controllers=data.get("public_controllers", "ssh"),
        vpc=ec2_account.read_vpc(data),
        access=ec2_account.read_access(data),
        tags=data.get("tags", {}),
        permissions_boundary=data.get("permissions_boundary", ""),
    )


def _group(group: Declared) -> CloudGroup:
    assert group.memory_mb is not None and group.cores is not None
    return CloudGroup(
        group.name,
        tuple(group.roles),
        tuple(group.sizes),
        group.cores,
        group.memory_mb,
        group.count,
        group.least,
        group.most,
        group.spot_share,
        group.spool_gb,
        group.configured_within_s,
        group.disk_gb,
        scale_by.read(group.scale_by),
    )


def _region(source: Source, value: Any) -> Iterator[str]:
    if not (isinstance(value, str) and REGION.fullmatch(value)):
        yield with_hint(f"{source.at('region')}: region is {kind(value)}", EXAMPLES["region"])


def _zones(source: Source, value: Any) -> Iterator[str]:
    region = source.data.get("region")
    if not isinstance(value, list) or not 2 <= len(value) <= 8:
        yield with_hint(f"{source.at('zones')}: zones is {kind(value)}", EXAMPLES["zones"])
        return
    for number, zone in enumerate(value):
        at = source.at("zones", number)
        if not (isinstance(zone, str) and isinstance(region, str) and re.fullmatch(f"{re.escape(region)}[a-z]", zone)):
            yield with_hint(f"{at}: a zone is {kind(zone)}", f"write the region and a letter, for example {region}a")
        elif zone in value[:number]:
            yield with_hint(f"{at}: zone {zone} is listed twice", "keep one of them")


def _image(source: Source, value: Any) -> Iterator[str]:
    if not (isinstance(value, str) and _IMAGE.fullmatch(value)):
        yield with_hint(f"{source.at('image')}: image is {kind(value)}", EXAMPLES["image"])


def _network(source: Source, value: Any) -> Iterator[str]:
    network = _cidr(value)
    if "vpc" in source.data:
        if network is None or not any(map(network.subnet_of, (*PRIVATE, _SHARED))):
            yield with_hint(
                f"{source.at('network')}: network is {kind(value)}", "write a private network that contains all subnets"
            )
    elif network is None or network.prefixlen not in _PREFIXES or not any(map(network.subnet_of, PRIVATE)):
        yield with_hint(f"{source.at('network')}: network is {kind(value)}", EXAMPLES["network"])


def _controllers(source: Source, value: Any) -> Iterator[str]:
    if not isinstance(value, list):
        yield with_hint(
            f"{source.at('controllers')}: controllers is {kind(value)}", "list networks, for example [203.0.113.7/32]"
        )
        return
    for number, cidr in enumerate(value):
        if _cidr(cidr) is None:
            at = source.at("controllers", number)
            yield with_hint(f"{at}: a controller is {kind(cidr)}", "write a network, for example 203.0.113.7/32")


def _public_controllers(source: Source, value: Any) -> Iterator[str]:
    if value not in ("ssh", "all"):
        yield with_hint(f"{source.at('public_controllers')}: public_controllers is {kind(value)}", "write ssh or all")


def _dns(source: Source, value: Any) -> Iterator[str]:
    if not (isinstance(value, str) and _HOST_NAME.fullmatch(value)):
        yield with_hint(
            f"{source.at('dns')}: dns is {kind(value)}", "write a host name in lower case, for example vote.example.org"
        )
    groups = source.data.get("groups")
    scaling = (
        [each for each in groups.values() if isinstance(each, dict) and "min" in each]
        if isinstance(groups, dict)
        else []
    )
    if not any(isinstance(each.get("roles"), list) and "collector" in each["roles"] for each in scaling):
        yield with_hint(
            f"{source.at('dns')}: dns needs a load balancer", "give the collectors' group min and max, or remove dns"
        )


def _cidr(value: Any) -> IPv4Network | None:
    try:
        return IPv4Network(value) if isinstance(value, str) and "/" in value else None
    except ValueError:
        return None


def _numbers(source: Source, group: dict[str, Any], declared: Declared) -> Iterator[str]:
    """Number of machines: count, or min and max."""
    label, at = f"group {declared.name}", source.at("groups", declared.name)
    both = [key for key in ("count", "min", "max") if key in group]
    if both not in (["count"], ["min", "max"]):
        yield (
            with_hint(
                f"{at}: {label} has {' and '.join(both) or 'no number of machines'}",
                "write count, or min and max if it scales",
            )
        )
    for key, (attribute, least) in _NUMBERS.items():
        value = group.get(key)
        least = 0 if key == "min" and "scale_by" in group else least  # messages in its queue start the first one
        if key in group and (not isinstance(value, int) or isinstance(value, bool) or not least <= value <= 1 << 20):
            place = source.at("groups", declared.name, key)
            yield with_hint(f"{place}: {key} of {label} is {kind(value)}", f"write a whole number of at least {least}")
        elif key in group:
            setattr(declared, attribute, value)
    if declared.least is not None and declared.most is not None and declared.least > declared.most:
        place = source.at("groups", declared.name, "max")
        yield with_hint(
            f"{place}: max of {label} is {declared.most}, but min is {declared.least}",
            f"write {declared.least} or more",
        )
    for key in ("memory_mb", "cores"):
        if key not in group:
            yield (
                with_hint(
                    f"{at}: {key} of {label} is missing",
                    f"write the value of its instance type, for example {key}: {_HAS[key]}",
                )
            )


def _sizes(source: Source, group: dict[str, Any], declared: Declared) -> Iterator[str]:
    label, value = f"group {declared.name}", group.get("size")
    sizes: list[Any] = value if isinstance(value, list) else [value]
    if not all(isinstance(size, str) and _SIZE.fullmatch(size) for size in sizes) or not sizes:
        at = source.at("groups", declared.name, "size")
        is_kind = kind(value) if "size" in group else "missing"
        yield (
            with_hint(
                f"{at}: size of {label} is {is_kind}",
                "write an instance type, or several in order of preference, as in [c6i.large]",
            )
        )
    else:
        declared.sizes = sizes
    share = group.get("spot_share", 0)
    if isinstance(share, bool) or not isinstance(share, (int, float)) or not 0 <= share <= 1:
        at = source.at("groups", declared.name, "spot_share")
        yield with_hint(
            f"{at}: spot_share of {label} is {kind(share)}", "write the share of spot machines above min, from 0 to 1"
        )
    elif share and "min" not in group:
        at = source.at("groups", declared.name, "spot_share")
        yield with_hint(
            f"{at}: spot_share of {label}: only groups with min and max can have spot machines", "remove it"
        )
    else:
        declared.spot_share = float(share)


def _spool(source: Source, group: dict[str, Any], declared: Declared) -> Iterator[str]:
    """A collector's spool is a separate volume, so that it outlives its machine."""
    collects = "collector" in declared.roles
    if collects and declared.spool_gb is None and "spool_gb" not in group:
        at = source.at("groups", declared.name)
        yield (
            with_hint(
                f"{at}: spool_gb of group {declared.name} is missing",
                "write the size of the spool's volume, for example 20",
            )
        )
    if not collects and "spool_gb" in group:
        at = source.at("groups", declared.name, "spool_gb")
        yield with_hint(f"{at}: spool_gb of group {declared.name}: only collectors have a spool", "remove it")


def _disk(source: Source, group: dict[str, Any], declared: Declared) -> Iterator[str]:
    """Only fixed machines have data disks: a replaced member of a scaling group could not get its disk back."""
    if "disk_gb" in group and "count" not in group:
        at = source.at("groups", declared.name, "disk_gb")
        yield with_hint(f"{at}: disk_gb of group {declared.name}: only groups with count have data disks", "remove it")


def _addresses(source: Source, group: dict[str, Any], declared: Declared) -> Iterator[str]:
    """Fixed addresses. `plan` compares them with the subnets."""
    if "addresses" not in group:
        return
    at = source.at("groups", declared.name, "addresses")
    if "count" not in group:
        yield with_hint(
            f"{at}: addresses of group {declared.name}: only groups with count have fixed addresses", "remove it"
        )
        return
    yield from validate_values.group_addresses(source, group, declared)
    lists = [each.get("addresses") for each in source.data["groups"].values() if isinstance(each, dict)]
    every = [address for each in lists if isinstance(each, list) for address in each]
    for address in dict.fromkeys(map(str, declared.addresses)):
        if every.count(address) > 1:
            yield with_hint(f"{at}: address {address} is listed twice", "give each host a different address")


def _configured(source: Source, group: dict[str, Any], declared: Declared) -> Iterator[str]:
    if "configured_within" not in group:
        return
    value = group["configured_within"]
    try:
        declared.configured_within_s = seconds(str(value))
        sound = _CONFIGURED_S[0] <= declared.configured_within_s <= _CONFIGURED_S[1]
    except UsageError:
        sound = False
    if not sound:
        at = source.at("groups", declared.name, "configured_within")
        yield with_hint(
            f"{at}: configured_within of group {declared.name} is {kind(value)}", "write a time from 1m to 115m"
        )


_HAS = {"memory_mb": 4096, "cores": 2}
_NUMBERS = {
    "count": ("count", 1),
    "min": ("least", 1),
    "max": ("most", 1),
    "memory_mb": ("memory_mb", 64),
    "cores": ("cores", 1),
    "spool_gb": ("spool_gb", 1),
    "disk_gb": ("disk_gb", 1),
}
EXAMPLES = {
    **validate_values.EXAMPLES,
    "region": "write for example region: eu-central-1",
    "zones": "list two or more, for example [eu-central-1a, eu-central-1b]",
    "image": "write bookworm for Debian's newest image, or the id of an image in the region, for example "
    "ami-0123456789abcdef0",
    "network": "write a private network from /16 to /24, for example 10.40.0.0/20",
    "groups": "declare at least one, with roles, size, memory_mb, and count or min and max",
}
RULES = Rules(
    KEYS,
    GROUP_KEYS,
    ("name", "provider", "region", "zones", "network", "image", "shows", "groups"),
    {
        **validate_values.VALIDATORS,
        "image": _image,
        "network": _network,
        "shows": shows.validate,
        "polls": polls.validate,
        "brand": brand.validate,
        "app": app.validate,
        "audiences": audiences.validate,
        "suggestions": audiences.validate_suggestions,
        "flows": flows.validate,
        "backup": backups.look,
        "notify": notify.look,
        "region": _region,
        "zones": _zones,
        "controllers": _controllers,
        "public_controllers": _public_controllers,
        "dns": _dns,
        **ec2_account.LOOKS,
    },
    (validate_values.group_roles, _numbers, _sizes, _spool, _disk, _addresses, _configured, scale_by.validate),
    EXAMPLES,
)
