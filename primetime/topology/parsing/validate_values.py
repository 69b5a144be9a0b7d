"""Values that topologies of all providers have: names, groups with their roles, and settings."""

from __future__ import annotations

import re
from collections.abc import Callable, Iterator, Mapping
from dataclasses import dataclass, field, fields, replace
from ipaddress import AddressValueError, IPv4Address, IPv4Network, NetmaskValueError
from typing import Any

from primetime.core.errors import Problem, prefixed
from primetime.core.messages.suggestions import key_suggestion
from primetime.core.parsing.quantities import kind
from primetime.core.plurals import plural
from primetime.drivers.ssh.login import Server
from primetime.rolespec import role_folders
from primetime.rolespec.dependencies import daemons, has_no_service, label
from primetime.rolespec.settings import accepts_any, hint_by_meaning, problems, settings_classes
from primetime.topology.abilities import Ability
from primetime.topology.parsing import values
from primetime.topology.parsing.values import Place, Value
from primetime.topology.parsing.yaml_source import Source
from primetime.topology.providers import PROVIDERS, row_of

NAME = re.compile(r"[a-z][a-z0-9-]{0,30}")
MEMORY_MB = 64, 1 << 20
PRIVATE = (IPv4Network("10.0.0.0/8"), IPv4Network("172.16.0.0/12"), IPv4Network("192.168.0.0/16"))
PREFIXES = range(24, 29)  # nspawn's links are named after the last byte of an address; .1 to .9 are reserved
_ANY = 1 << 40
_ENDINGS = {"port": (1, 65535), "_ports": (1, 65535), "_mb": (0, _ANY), "_ms": (0, _ANY), "_s": (0, _ANY)}
_ENDINGS["hbase_region_mb"] = (2, _ANY)  # HBase creates no table with less
_ENDINGS["collector_public_port"] = (0, 65535)


@dataclass
class DeclaredGroup:
    """The valid values of a group. `roles` are as written in the topology."""

    name: str
    roles: list[str] = field(default_factory=list)
    count: int | None = None
    memory_mb: int | None = None
    cpus: float | None = None
    cpu_weight: int = 100
    addresses: list[IPv4Address] = field(default_factory=list)
    servers: list[Server] = field(default_factory=list)  # with provider ssh
    optional: bool = False
    size: str | list[str] = ""  # instance types on EC2, in order of preference
    cores: int | None = None
    least: int | None = None  # limits of a scaling group
    most: int | None = None
    spot_share: float = 0.0
    spool_gb: int | None = None
    disk_gb: int | None = None
    scale_by: dict[str, Any] | None = None
    # enough for a store whose hosts all start at once; with a baked image, a tenth is enough
    configured_within_s: float = 1500.0

    @property
    def host_names(self) -> list[str]:
        """The names of its hosts. The members of a scaling group have no fixed ones."""
        if self.servers:
            return [server.name for server in self.servers]
        count = (self.count or 0) if self.least is None else 0
        return [f"{self.name}-{number + 1}" for number in range(count)]


def name_like(example: str) -> Value:
    rule = "write at most 31 lower-case letters, digits and dashes, beginning with a letter"
    return values.text(f"{rule}, for example {example}", NAME)


def problem_of_provider(value: Any) -> str:
    """What to write instead of an unknown provider of local hosts."""
    return values.choose(value, [provider for provider in PROVIDERS if Ability.RUN_HERE in row_of(provider).abilities])


def network_of(value: Any) -> IPv4Network | None:
    """The network that a value declares; None if it is not suitable for hosts."""
    try:
        network = IPv4Network(value) if isinstance(value, str) and "/" in value else None
    except (AddressValueError, NetmaskValueError, ValueError):
        return None
    private = network is not None and any(network.subnet_of(pool) for pool in PRIVATE)
    return network if network and private and network.prefixlen in PREFIXES else None


def setting_names() -> list[str]:
    return [f"{group}_{field.name}" for group, cls in settings_classes().items() for field in fields(cls)]


def settings(misplaced: Callable[[str], str]) -> Value:
    """The key `settings`. `misplaced` says where a key belongs that is no setting, or returns nothing."""
    return values.custom(
        lambda source, value: _settings(source, value, misplaced),
        "write <role>_<setting>: value",
        allOf=[{"$ref": "#/definitions/settings"}],
    )


def _settings(source: Source, value: Any, misplaced: Callable[[str], str]) -> Iterator[Problem]:
    if value is None:
        return
    if not isinstance(value, dict):
        yield Problem(
            f"{source.at('settings')}: settings is {kind(value)}", "write flat keys, for example redis_maxmemory_mb: 64"
        )
        return
    for key, given in value.items():
        if not any(key.startswith(f"{group}_") for group in settings_classes()):
            hint = misplaced(key) or _hint_without_prefix(key, given)
            yield Problem(f"{source.key('settings', key)}: {key}: no role has such a setting", hint)
        elif not accepts_any(key):
            mistakes = problems({key: given}, source.at("settings", key))
            yield from mistakes
            if not mistakes and (problem := problem_of_range(key, given)):
                yield prefixed(f"{source.at('settings', key)}: ", problem)


def _hint_without_prefix(key: str, value: Any) -> str:
    names = setting_names()
    prefix = key.replace("/", "_")
    of_role = [name for name in names if name.startswith(f"{prefix}_")]
    if of_role:
        nested = [f"{prefix}_{inner}" for inner in value] if isinstance(value, dict) else []
        example = next((name for name in nested if name in names), of_role[0])
        return f"settings are not nested, so write each with its role in front, as in {example}"
    guess = hint_by_meaning(key) or key_suggestion(key, names)
    return guess or "settings begin with the name of a role, as in redis_maxmemory_mb"


def _hint_in_group(key: str) -> str:
    """Where a setting belongs that is written in a group, or below a `settings:` that is indented like one."""
    if key in ("settings", "vars") or key in setting_names():
        return "write settings: at the start of a line for all hosts, or use group_data/GROUP.py for one group"
    return ""


def problem_of_range(key: str, value: Any) -> Problem | None:
    """The problem of a setting whose number is outside of the limits that its name implies."""
    values = value if isinstance(value, list | tuple) else [value]
    numbers = [each for each in values if isinstance(each, int | float)]
    ranges = {key: _ENDINGS[key]} if key in _ENDINGS else _ENDINGS
    for ending, (least, most) in ranges.items():
        wrong = [number for number in numbers if not least <= number <= most]
        if key.endswith(ending) and wrong:
            limits = f"from {least} to {most}" if most < _ANY else f"of at least {least}"
            verb = "has" if isinstance(value, list | tuple) else "is"
            return Problem(f"{key} {verb} {kind(wrong[0])}", f"write a number {limits}")
    return None


def groups(keys: Mapping[str, Value], needed: str) -> Value:
    """The key `groups` of a provider whose groups have these keys."""
    group = values.record(keys, f"write {needed}", misplaced=_hint_in_group)
    return (
        values.by_name("group", name_like("store"), group, f"declare at least one, with {needed}")
        .where(bool)
        .required()
    )


def _roles(roles: Place) -> Iterator[Problem]:
    known = choices()
    shared = roles.source.data.get("roles")
    for index, role in enumerate(roles.value):
        is_shared = isinstance(shared, list) and role in shared
        group = "all groups" if is_shared else f"group {roles.path[1]}"
        place = roles.child(index, f"a role of {group}")
        if not isinstance(role, str):
            yield place.wrong(values.choose(role, known))
        elif role not in known:
            parts = [label(daemon) for daemon in daemons(role)]
            many = f"the role consists of daemons: write {', '.join(parts)}"
            hint = many if len(parts) > 1 else values.choose(role, known)
            if role in role_folders.misnamed_folders():
                hint = f"rename roles/{role}, since {role_folders.refusal(role)}"
            elif role_folders.lacks_deploy(role):
                hint = f"write roles/{role}/deploy.py"
            yield place.problem(f"role {role} of {group} is unknown", hint)
        elif role in roles.value[:index]:
            yield place.problem(f"role {role} of {group} is listed twice", "keep one of them")


def _known_roles(roles: list[Any]) -> list[str]:
    known = choices()
    return list(dict.fromkeys(role for role in roles if role in known))


def choices() -> list[str]:
    """All roles and daemons that a topology may declare."""
    return sorted(
        label(group)
        for group, cls in settings_classes().items()
        if (cls.services or has_no_service(group)) and not cls.watches  # those that watch are added automatically
    )


def check_addresses(group: Place, declared: DeclaredGroup) -> Iterator[Problem]:
    """Problems of a group's addresses. The valid ones are added to `declared`."""
    place = group.child("addresses")
    if not ADDRESSES.accepts(place.value):
        return
    if declared.count is not None and len(place.value) != declared.count:
        counts = f"{plural(len(place.value), 'address', 'addresses')} for {plural(declared.count, 'host')}"
        yield place.problem(f"{group.label} has {counts}", "list one for each host")
    for index, text in enumerate(place.value):
        try:
            declared.addresses.append(IPv4Address(text if isinstance(text, str) else ""))
        except AddressValueError:
            hint = "write four numbers, as in 10.20.30.10"
            yield place.child(index).problem(f"address {kind(text)} of {group.label}", hint)


NETWORK = values.text(
    f"write a private network from /{PREFIXES[0]} to /{PREFIXES[-1]}, for example 10.20.30.0/24"
).where(network_of)
_ROLE = Value("", {"$ref": "#/definitions/role"})
_ROLES = values.list_of(_ROLE, "list at least one ([base] is a bare host), for example [redis]")
SHARED_ROLES = replace(_ROLES, hint="list the roles that every group gets, for example [users]")
ROLES = replace(_ROLES.where(bool).then(_roles).required(), convert=_known_roles)
ADDRESSES = (
    values.list_of(Value("", {"type": "string"}), "list an address for each host, for example [10.20.30.10]")
    .where(bool)
    .into("")
)
GROUP_KEYS = {
    "roles": ROLES,
    "count": values.whole(1, 245).required(),  # the addresses for hosts in a /24
    "memory_mb": values.whole(*MEMORY_MB).required(),
    "cpus": values.number(0.01, 1024, "write the maximum number of CPUs, from 0.01 to 1024"),  # as for the kernel
    "cpu_weight": values.whole(1, 10_000),  # as for systemd's CPUWeight=
    "addresses": ADDRESSES,
    "optional": values.FLAG,
}
