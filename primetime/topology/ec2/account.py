"""Keys for a company's AWS account: an existing network, the way to its hosts, tags, and a permissions boundary."""

from __future__ import annotations

import re
from collections.abc import Iterator
from dataclasses import dataclass
from typing import Any

from primetime.core.errors import Problem
from primetime.core.parsing.quantities import kind
from primetime.topology.parsing import values
from primetime.topology.parsing.values import Place

DIRECT, SSM, JUMP = "direct", "ssm", "jump"
MAX_TAGS = 30  # AWS allows 50 on a resource; the rest is for primetime's own, and for those of the company's tools
_VPC, _SUBNET = (re.compile(rf"{prefix}-([0-9a-f]{{8}}|[0-9a-f]{{17}})") for prefix in ("vpc", "subnet"))
_JUMP = re.compile(r"(\w[\w.-]*@)?[a-zA-Z0-9_][\w.-]*(:([1-9][0-9]{,4}))?", re.ASCII)
AWS_EBS_KEY = "alias/aws/ebs"
KMS_KEY = r"arn:[a-z-]+:kms:[a-z0-9-]+:\d{12}:key/[\w-]+"
_POLICY = re.compile(r"arn:aws[a-z-]*:iam::([0-9]{12}|aws):policy/[\w+=,.@/-]+", re.ASCII)
_TAG_TEXT = re.compile(r"(?! )[\w +=.:/@-]*(?<! )")  # the characters that every service accepts
_TAG_RULE = "letters, digits, inner spaces and _ + - = . : / @"


@dataclass(frozen=True)
class Vpc:
    """An existing network, which is only read. Both lists have a subnet for each zone, in the order of the zones."""

    id: str
    private: tuple[str, ...]  # for hosts
    public: tuple[str, ...] = ()  # for load balancers


@dataclass(frozen=True)
class Access:
    """The way of ssh to the hosts."""

    kind: str = DIRECT
    jump: str = ""  # [USER@]HOST[:PORT]


def read_vpc(data: dict[str, Any]) -> Vpc | None:
    """The network in a validated file; None if `up` creates one."""
    if "vpc" not in data:
        return None
    return Vpc(data["vpc"], tuple(data["subnets"]["private"]), tuple(data["subnets"].get("public", ())))


def read_access(data: dict[str, Any]) -> Access:
    """The access in a validated file."""
    value = data.get("access", DIRECT)
    return Access(value) if isinstance(value, str) else Access(JUMP, value[JUMP])


def _vpc(place: Place) -> Iterator[Problem]:
    if "subnets" not in place.source.data:
        yield place.problem("vpc needs subnets", "write subnets: {private: [...], public: [...]}")


def _subnets(place: Place) -> Iterator[Problem]:
    if "vpc" not in place.source.data:
        yield place.problem("subnets needs vpc", "write the id of their network, or remove subnets")
    zones, seen = place.source.data.get("zones"), []
    for key, subnets in values.read(_SUBNET_KEYS, place.value).items():
        listed = place.child(key)
        if isinstance(zones, list) and len(zones) != len(subnets):
            yield listed.problem(f"{listed.label} has {len(subnets)}, but zones has {len(zones)}", _SUBNETS.hint)
        for index, subnet in enumerate(subnets):
            if subnet in seen:
                rule = "a subnet has one zone, and is either private or public"
                yield listed.child(index).problem(f"{subnet} is listed twice", rule)
            seen.append(subnet)


def _tags(place: Place) -> Iterator[Problem]:
    source, value = place.source, place.value
    if len(value) > MAX_TAGS:
        yield Problem(f"{source.at('tags')}: tags has {len(value)} keys", f"write at most {MAX_TAGS}")
    seen = set[str]()
    for key, text in value.items():
        at = source.key("tags", key)
        if not (isinstance(key, str) and 0 < len(key.encode()) <= 128 and _TAG_TEXT.fullmatch(key)):
            yield Problem(f"{at}: a tag's key is {kind(key)}", f"write at most 128 {_TAG_RULE}")
        elif key.lower() == "name" or key.lower().startswith(("aws:", "primetime:")):
            yield Problem(
                f"{at}: tag {key} is reserved, like all that begin with aws: or primetime", "choose another key"
            )
        elif key.lower() in seen:
            yield Problem(f"{at}: tag {key} is listed twice, since IAM ignores the case of keys", "keep one of them")
        elif not isinstance(text, str):
            yield Problem(
                f"{source.at('tags', key)}: tag {key} is {kind(text)}", "write a text, and put numbers in quotes"
            )
        elif len(text) > 256 or not _TAG_TEXT.fullmatch(text):
            yield Problem(f"{source.at('tags', key)}: tag {key} is {kind(text)}", f"write at most 256 {_TAG_RULE}")
        seen.add(str(key).lower())


_SUBNET_ID = values.text("write its id, for example subnet-0123456789abcdef0", _SUBNET)
_SUBNETS = values.list_of(_SUBNET_ID, "list one subnet for each zone, in the order of zones", "a subnet")
_SUBNET_KEYS = {"private": _SUBNETS.required(), "public": _SUBNETS}
_JUMP_HOST = values.text("write USER@HOST, USER@HOST:PORT, or a host of your ssh configuration", _JUMP).where(
    lambda jump: int(jump.partition(":")[2] or 0) <= 65535
)
_THROUGH_JUMP_HOST = values.record({JUMP: _JUMP_HOST}, "write direct, ssm or {jump: USER@HOST}")
KEYS = {
    "vpc": values.text("write the id of a network, for example vpc-0123456789abcdef0", _VPC).then(_vpc),
    "subnets": values.record(_SUBNET_KEYS, "write {private: [...], public: [...]}").then(_subnets),
    "access": values.either(_THROUGH_JUMP_HOST.where(lambda keys: list(keys) == [JUMP]), values.one_of((DIRECT, SSM))),
    "tags": values.mapping("write keys and values, for example {team: broadcast}").then(_tags),
    "ebs_key": values.text(f"write the ARN of a KMS key, or {AWS_EBS_KEY}", f"{KMS_KEY}|{AWS_EBS_KEY}"),
    "permissions_boundary": values.text(
        "write the ARN of a policy, for example arn:aws:iam::123456789012:policy/workloads", _POLICY
    ),
}
