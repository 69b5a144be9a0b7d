"""Keys that only topologies on EC2 have: region, zones, instance types, scaling groups.

Problems have the same format as everywhere: `file:line:column: problem: what to write instead`.
"""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping
from dataclasses import dataclass, field, replace
from ipaddress import IPv4Address, IPv4Network
from typing import Any

from primetime.core.errors import Problem
from primetime.topology.ec2 import account, scale_by
from primetime.topology.ec2.account import Access, Vpc
from primetime.topology.ec2.scale_by import ScaleBy
from primetime.topology.parsing import validate_values, values
from primetime.topology.parsing.validate_values import PRIVATE, DeclaredGroup
from primetime.topology.parsing.values import Place, Value
from primetime.topology.shows import arrivals, declared_shows
from primetime.topology.shows.arrivals import Arrivals
from primetime.topology.shows.declared_shows import Show
from primetime.topology.shows.sizing import Sizing

# at most 242 characters, so that the name of the owner's record (_primetime.NAME) has at most 253
HOST_NAME = re.compile(r"(?=.{,242}$)([a-z0-9]([a-z0-9-]{,61}[a-z0-9])?\.)+[a-z][a-z0-9-]{,61}[a-z0-9]")
ROOT_GB = 20  # of each instance: system, jars, logs; Debian's images have 8
_SHARED = IPv4Network("100.64.0.0/10")  # RFC 6598: not routed on the internet, and used by VPNs
_PREFIXES = range(16, 25)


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
    acm_certificate: str = ""  # an ARN or REQUEST, if TLS ends at the collectors' load balancer
    ebs_key: str = ""  # for new volumes; empty for the account's default
    arrivals: Arrivals = field(default_factory=Arrivals)
    sizing: Sizing = field(default_factory=Sizing)  # the size by which collectors are planned
    is_parked: bool = False  # `up` stops all machines
    reserves_units: bool = False  # the team reserves the balancer's capacity before each show

    @property
    def encryption(self) -> dict[str, Any]:
        """The parameters of an encrypted volume."""
        return {"Encrypted": True, **({"KmsKeyId": self.ebs_key} if self.ebs_key else {})}

    @property
    def private_controllers(self) -> tuple[str, ...]:
        """The controllers in networks that are not routed on the internet, for example a VPN."""
        pools = (*PRIVATE, _SHARED)
        return tuple(cidr for cidr in self.controllers if any(map(IPv4Network(cidr).subnet_of, pools)))

    @property
    def ssh_only(self) -> tuple[str, ...]:
        """The controllers that get no port but ssh: several services have neither a login nor TLS."""
        return self.controllers if self.public_controllers == "ssh" else ()

    def subnets(self) -> dict[str, str]:
        """Zone → its subnet: the network is divided into eight equal parts, used in order."""
        parts = list(IPv4Network(self.network).subnets(prefixlen_diff=3))
        return {zone: str(part) for zone, part in zip(self.zones, parts, strict=False)}


def collecting(cloud: Cloud) -> CloudGroup | None:
    """The group that scales with the shows: the collectors."""
    return next((group for group in cloud.groups if group.scales and "collector" in group.roles), None)


def address_problem(address: str, subnet: str) -> Problem | None:
    """Why a host cannot have this address in a subnet (a CIDR), with a next step; None if it can."""
    network = IPv4Network(subnet)
    first, last = network[4], network[-2]  # AWS reserves the others
    if first <= IPv4Address(address) <= last:
        return None
    reason = "is reserved by AWS" if IPv4Address(address) in network else f"is outside of {subnet}"
    return Problem(reason, f"choose {first} to {last}")


def read(data: dict[str, Any], groups: list[DeclaredGroup]) -> Cloud:
    """The settings in a validated file, except for `sizing`, which follows from the whole topology."""
    return Cloud(
        region=data["region"],
        zones=tuple(data["zones"]),
        network=data["network"],
        controllers=tuple(data.get("controllers") or ()),
        groups=tuple(_group(group) for group in groups),
        shows=declared_shows.timed_shows(data.get("shows", []), "acm_certificate" in data),
        arrivals=arrivals.read(data),
        dns=data.get("dns", ""),
        public_controllers=data.get("public_controllers", "ssh"),
        vpc=account.read_vpc(data),
        access=account.read_access(data),
        tags=data.get("tags", {}),
        acm_certificate=data.get("acm_certificate", ""),
        ebs_key=data.get("ebs_key", ""),
        is_parked=data.get("parked", False),
        reserves_units=data.get("reservation") == "manual",
        permissions_boundary=data.get("permissions_boundary", ""),
    )


def _group(group: DeclaredGroup) -> CloudGroup:
    assert group.memory_mb is not None and group.cores is not None
    return CloudGroup(
        group.name,
        tuple(group.roles),
        (group.size,) if isinstance(group.size, str) else tuple(group.size),
        group.cores,
        group.memory_mb,
        group.count,
        group.least,
        group.most,
        float(group.spot_share),
        group.spool_gb,
        group.configured_within_s,
        group.disk_gb,
        scale_by.read(group.scale_by),
    )


def _zones(zones: Place) -> Iterator[Problem]:
    region = zones.source.data.get("region")
    for index, zone in enumerate(zones.value):
        place = zones.child(index, "a zone")
        if not (isinstance(zone, str) and isinstance(region, str) and re.fullmatch(f"{re.escape(region)}[a-z]", zone)):
            yield place.wrong(f"write the region and a letter, for example {region}a")
        elif zone in zones.value[:index]:
            yield place.problem(f"zone {zone} is listed twice", "keep one of them")


def _network(place: Place) -> Iterator[Problem]:
    network = _cidr(place.value)
    if "vpc" in place.source.data:
        if network is None or not any(map(network.subnet_of, (*PRIVATE, _SHARED))):
            yield place.wrong("write a private network that contains all subnets")
    elif network is None or network.prefixlen not in _PREFIXES or not any(map(network.subnet_of, PRIVATE)):
        yield place.wrong(NETWORK.hint)


def _acm_certificate(place: Place) -> Iterator[Problem]:
    data = place.source.data
    yield from _check_has_balancer(place, "acm_certificate")
    if data["acm_certificate"] == REQUEST and not 0 < len(str(data.get("dns", ""))) <= 64:
        yield place.problem("ACM needs a name of at most 64 characters", "set dns, or write a certificate's ARN")


def _check_has_balancer(place: Place, key: str = "dns") -> Iterator[Problem]:
    groups = place.source.data.get("groups")
    declared = groups.values() if isinstance(groups, dict) else ()
    scaling = [group.get("roles") for group in declared if isinstance(group, dict) and "min" in group]
    if not any(isinstance(roles, list) and "collector" in roles for roles in scaling):
        yield place.problem(f"{key} needs a load balancer", f"give the collectors' group min and max, or remove {key}")


def _cidr(value: Any) -> IPv4Network | None:
    try:
        return IPv4Network(value) if isinstance(value, str) and "/" in value else None
    except ValueError:
        return None


def check_group(place: Place, declared: DeclaredGroup) -> Iterator[Problem]:
    """Problems between the keys of a group."""
    group, collects = place.value, "collector" in declared.roles
    yield from _numbers(place, declared)
    if collects and "spool_gb" not in group:  # a separate volume outlives its machine
        hint = "write the size of the spool's volume, for example 20"
        yield place.problem(f"spool_gb of {place.label} is missing", hint)
    for key, is_allowed, rule in (
        ("spool_gb", collects, "collectors have a spool"),
        ("spot_share", "min" in group or not declared.spot_share, "groups with min and max can have spot machines"),
        ("disk_gb", "count" in group, "groups with count have data disks"),  # a new member could not get its disk back
        ("addresses", "count" in group, "groups with count have fixed addresses"),
    ):
        if key in group and not is_allowed:
            yield place.child(key).problem(f"{key} of {place.label}: only {rule}", "remove it")
    if "count" in group:
        yield from _addresses(place, declared)
    if declared.scale_by is not None:
        yield from scale_by.check(place, declared)


def _numbers(place: Place, declared: DeclaredGroup) -> Iterator[Problem]:
    """Number of machines: count, or min and max."""
    given = [key for key in ("count", "min", "max") if key in place.value]
    if given not in (["count"], ["min", "max"]):
        hint = "write count, or min and max if it scales"
        yield place.problem(f"{place.label} has {' and '.join(given) or 'no number of machines'}", hint)
    least, most = declared.least, declared.most
    if least == 0 and "scale_by" not in place.value:  # messages in its queue start the first one
        yield place.child("min").wrong(_AMOUNT.hint)
    if least is not None and most is not None and least > most:
        yield place.child("max").problem(
            f"max of {place.label} is {most}, but min is {least}", f"write {least} or more"
        )


def _addresses(place: Place, declared: DeclaredGroup) -> Iterator[Problem]:
    """Fixed addresses. `plan` compares them with the subnets."""
    yield from validate_values.check_addresses(place, declared)
    all_addresses = []
    for group in place.source.data["groups"].values():
        if isinstance(group, dict) and isinstance(group.get("addresses"), list):
            all_addresses += group["addresses"]
    for address in dict.fromkeys(map(str, declared.addresses)):
        if all_addresses.count(address) > 1:
            hint = "give each host a different address"
            yield place.child("addresses").problem(f"address {address} is listed twice", hint)


_ZONES = values.list_of(Value("", {"type": "string"}), "list 2 to 8, for example [eu-central-1a, eu-central-1b]")
ZONES = _ZONES.where(lambda zones: 2 <= len(zones) <= 8).then(_zones)
IMAGE = values.text(
    "write trixie or bookworm for Debian's newest image, or the id of a Debian image, such as ami-0123456789abcdef0",
    r"((bookworm|trixie)/)?ami-[0-9a-f]{8,17}|bookworm|trixie",
)
NETWORK: Value = values.text("write a private network from /16 to /24, for example 10.40.0.0/20").then(_network)
_CONTROLLER = values.text("write a network, for example 203.0.113.7/32").where(_cidr)
CONTROLLERS = values.list_of(_CONTROLLER, "list networks, for example [203.0.113.7/32]", "a controller")
ASCII_FORM = "a name with letters beyond a to z needs its xn-- form"
DNS = values.text(f"write a host name in lower case, for example vote.example.org ({ASCII_FORM})", HOST_NAME).then(
    _check_has_balancer
)
REQUEST = "request"
STANDARD_PORTS = {"http": 80, "https": 443}  # by endpoint; many networks let phones use no others
ACM_CERTIFICATE = values.text(
    f"write {REQUEST}, or the ARN of a certificate",
    rf"{REQUEST}|arn:[a-z-]+:acm:[a-z0-9-]+:\d{{12}}:certificate/[\w-]+",
).then(_acm_certificate)
_SIZE = values.text(
    "write an instance type, or several in order of preference, as in [c6i.large]", r"[a-z][a-z0-9-]*\.[a-z0-9-]+"
)
_MOST = 1 << 20
_AMOUNT = values.whole(1, _MOST, "write a whole number of at least 1")
GROUP_KEYS = {
    "roles": replace(validate_values.ROLES, is_required=False),  # as released: without it, hosts get only base
    "size": values.either(_SIZE, values.list_of(_SIZE, "").where(bool)).required(),
    "cores": values.whole(1, _MOST, "write the value of its instance type, for example cores: 2").required(),
    "memory_mb": values.whole(
        64, _MOST, "write the value of its instance type, for example memory_mb: 4096"
    ).required(),
    "count": _AMOUNT,
    "min": values.whole(0, _MOST, f"{_AMOUNT.hint}, or 0 with scale_by").into("least"),
    "max": _AMOUNT.into("most"),
    "spot_share": values.number(0, 1, "write the share of spot machines above min, from 0 to 1"),
    "spool_gb": _AMOUNT,
    "disk_gb": _AMOUNT,
    # a launch hook lasts at most two hours; five minutes of it are for the log
    "configured_within": values.duration("1m", "115m", "25m"),
    "scale_by": scale_by.VALUE,
    "addresses": validate_values.ADDRESSES,
}
