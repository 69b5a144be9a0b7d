"""Validates single values of a topology: key, type, range.

A problem is one line: `file:line:column: problem: what to write instead`.
"""

from __future__ import annotations

import difflib
import re
from collections.abc import Callable, Iterable, Iterator, Mapping
from dataclasses import dataclass, field, fields
from ipaddress import AddressValueError, IPv4Address, IPv4Network, NetmaskValueError
from typing import Any

from primetime.core.errors import with_hint
from primetime.core.plurals import plural
from primetime.core.quantities import kind
from primetime.drivers.nspawn.images import RELEASES
from primetime.drivers.ssh.login import Server
from primetime.drivers.vagrant import PROVIDERS as VAGRANT_PROVIDERS
from primetime.rolespec.dependencies import daemons, label
from primetime.rolespec.settings import problems, settings_classes
from primetime.topology import operators
from primetime.topology.abilities import Ability, abilities_of
from primetime.topology.yaml_source import Source

PROVIDERS = ("nspawn", *(f"vagrant:{provider}" for provider in VAGRANT_PROVIDERS), "ec2", "ssh")
NAME = re.compile(r"[a-z][a-z0-9-]{0,30}")
NAMED = "write at most 31 lower-case letters, digits and dashes, beginning with a letter"
ANALYSED = ("audiences", "suggestions")  # for topologies with a warehouse
TOP_KEYS = (
    *("name", "provider", "image", "network", "shows", "seeded", "polls", "flows", "partial", "app"),
    *("keep_shows", "backup", "notify", "operators", "extends", *ANALYSED, "brand", "groups", "settings"),
)
GROUP_KEYS = ("roles", "count", "memory_mb", "cpus", "cpu_weight", "addresses", "optional")
CPUS = (0.01, 1024)  # the kernel's minimum is 0.01
WEIGHTS = (1, 10_000)  # as for systemd's CPUWeight=
COUNTS = {"count": (1, 245), "memory_mb": (64, 1 << 20)}  # 245: addresses for hosts in a /24
PRIVATE = (IPv4Network("10.0.0.0/8"), IPv4Network("172.16.0.0/12"), IPv4Network("192.168.0.0/16"))
PREFIXES = range(24, 29)  # nspawn's links are named after the last byte of an address; .1 to .9 are reserved
_ANY = 1 << 40
_ENDINGS = {"port": (1, 65535), "_ports": (1, 65535), "_mb": (0, _ANY), "_ms": (0, _ANY), "_s": (0, _ANY)}
_ENDINGS["hbase_region_mb"] = (2, _ANY)  # HBase creates no table with less


@dataclass
class Declared:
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
    sizes: list[str] = field(default_factory=list)  # instance types on EC2, in order of preference
    cores: int | None = None
    least: int | None = None  # limits of a scaling group
    most: int | None = None
    spot_share: float = 0.0
    spool_gb: int | None = None
    disk_gb: int | None = None
    scale_by: dict[str, Any] | None = None
    # enough for a store whose hosts all start at once; with a baked image, a tenth is enough
    configured_within_s: float = 1500.0


Validator = Callable[[Source, Any], Iterator[str]]
GroupValidator = Callable[[Source, dict[str, Any], Declared], Iterator[str]]


@dataclass(frozen=True)
class Rules:
    """The keys of a provider's topologies, and their validators."""

    top_keys: tuple[str, ...]
    group_keys: tuple[str, ...]
    needed: tuple[str, ...]  # of the top keys
    validators: Mapping[str, Validator]
    group_validators: tuple[GroupValidator, ...]
    examples: Mapping[str, str]


def check(source: Source, sound: list[Declared], rules: Rules) -> Iterator[str]:
    """Every problem of a single value. The readable groups are added to `sound`."""
    data = source.data
    if data is None:
        yield with_hint(
            f"{source.where}:1:1: the file is empty", f"write {', '.join(TOP_KEYS)}, as in inventories/demo.yml"
        )
        return
    if not isinstance(data, dict):
        yield f"{source.where}:1:1: the file contains {kind(data)}: a topology is a mapping with {', '.join(TOP_KEYS)}"
        return
    # another kind of file: its content may be secret, so it is not quoted
    if not any(_meant(key, rules.top_keys) for key in data):
        yield f"{source.where}:1:1: this is not a topology: a topology has the keys {', '.join(rules.top_keys)}"
        return
    yield from unknown_keys(source, rules.top_keys, "a topology")
    for key in rules.needed:
        if key not in data and not any(_meant(other, rules.top_keys) == key for other in data):
            yield with_hint(f"{source.where}:1:1: {key} is missing", rules.examples[key])
    for key, look in rules.validators.items():
        if key in data:
            yield from look(source, data[key])
    if "groups" in data:
        yield from _groups(source, data["groups"], sound, rules)


def unknown_keys(source: Source, keys: tuple[str, ...], what: str, *path: str | int) -> Iterator[str]:
    """Unknown keys of a mapping in the file, with the most similar valid key."""
    data = source.data
    for step in path:
        data = data[step]
    for key in data or ():
        if key not in keys:
            meant = _meant(key, keys)
            hint = f"did you mean {meant}?" if meant else f"the keys of {what} are {', '.join(keys)}"
            yield with_hint(f"{source.key(*path, key)}: unknown key {key}", hint)


def _meant(word: str, choices: Iterable[str]) -> str | None:
    close = difflib.get_close_matches(str(word).lower(), list(choices), n=1)
    return close[0] if close else None


def choose(word: Any, choices: Iterable[str]) -> str:
    """What to write instead of an unknown word."""
    meant = _meant(word, choices) if isinstance(word, str) else None
    return f"did you mean {meant}?" if meant else f"write one of {', '.join(choices)}"


def _name(source: Source, value: Any) -> Iterator[str]:
    if not (isinstance(value, str) and NAME.fullmatch(value)):
        yield with_hint(f"{source.at('name')}: name is {kind(value)}", f"{NAMED}, for example demo")


def _provider(source: Source, value: Any) -> Iterator[str]:
    if value not in PROVIDERS:
        yield with_hint(f"{source.at('provider')}: provider is {kind(value)}", choose(value, PROVIDERS))


def problem_of_provider(value: Any) -> str:
    """What to write instead of an unknown provider of local hosts."""
    return choose(value, [provider for provider in PROVIDERS if Ability.RUN_HERE in abilities_of(provider)])


def _image(source: Source, value: Any) -> Iterator[str]:
    if value not in RELEASES:
        yield with_hint(f"{source.at('image')}: image is {kind(value)}", choose(value, RELEASES))


def _network(source: Source, value: Any) -> Iterator[str]:
    if network_of(value) is None:
        yield (
            with_hint(
                f"{source.at('network')}: network is {kind(value)}",
                f"write a private network from /{PREFIXES[0]} to /{PREFIXES[-1]}, for example 10.20.30.0/24",
            )
        )


def network_of(value: Any) -> IPv4Network | None:
    """The network that a value declares; None if it is not suitable for hosts."""
    try:
        network = IPv4Network(value) if isinstance(value, str) and "/" in value else None
    except (AddressValueError, NetmaskValueError, ValueError):
        return None
    private = network is not None and any(network.subnet_of(pool) for pool in PRIVATE)
    return network if network and private and network.prefixlen in PREFIXES else None


def _partial(source: Source, value: Any) -> Iterator[str]:
    if not isinstance(value, bool):
        yield with_hint(f"{source.at('partial')}: partial is {kind(value)}", "write true, or leave it out")


def _keep_shows(source: Source, value: Any) -> Iterator[str]:
    if not isinstance(value, int) or isinstance(value, bool) or value < 1:
        yield with_hint(f"{source.at('keep_shows')}: keep_shows is {kind(value)}", "write a whole number from 1")


def _settings(source: Source, value: Any) -> Iterator[str]:
    if value is None:
        return
    if not isinstance(value, dict):
        yield with_hint(
            f"{source.at('settings')}: settings is {kind(value)}", "write flat keys, for example redis_maxmemory_mb: 64"
        )
        return
    every = [f"{group}_{field.name}" for group, cls in settings_classes().items() for field in fields(cls)]
    for key, given in value.items():
        if not any(key.startswith(f"{group}_") for group in settings_classes()):
            meant = _meant(key, every)
            example = "settings begin with the name of a role, as in redis_maxmemory_mb"
            hint = f"did you mean {meant}?" if meant else example
            yield with_hint(f"{source.key('settings', key)}: {key}: no role has such a setting", hint)
        else:
            found = problems({key: given}, source.at("settings", key))
            yield from found
            yield from [] if found else _range(source, key, given)


def _range(source: Source, key: str, value: Any) -> Iterator[str]:
    numbers = value if isinstance(value, (list, tuple)) else [value]
    for ending, (least, most) in _ENDINGS.items():
        if key.endswith(ending) and not all(least <= number <= most for number in numbers):
            limits = f"from {least} to {most}" if most < _ANY else f"of at least {least}"
            yield with_hint(f"{source.at('settings', key)}: {key} is {kind(value)}", f"write a number {limits}")
            return


def _groups(source: Source, value: Any, sound: list[Declared], rules: Rules) -> Iterator[str]:
    if not isinstance(value, dict) or not value:
        yield with_hint(f"{source.at('groups')}: groups is {kind(value)}", rules.examples["groups"])
        return
    for name, group in value.items():
        if not NAME.fullmatch(name):
            yield with_hint(f"{source.key('groups', name)}: group {kind(name)}", f"{NAMED}, for example store")
        if not isinstance(group, dict):
            yield with_hint(
                f"{source.at('groups', name)}: group {name} is {kind(group)}", "write roles, count and memory_mb"
            )
            continue
        yield from unknown_keys(source, rules.group_keys, f"group {name}", "groups", name)
        declared = Declared(name)
        sound.append(declared)
        for look in rules.group_validators:
            yield from look(source, group, declared)


def group_roles(source: Source, group: dict[str, Any], declared: Declared) -> Iterator[str]:
    roles, of = group.get("roles"), f"roles of group {declared.name}"
    if "roles" not in group and any(_meant(key, GROUP_KEYS) == "roles" for key in group):
        return
    at = source.at("groups", declared.name, "roles")
    if not isinstance(roles, list) or not roles:
        yield with_hint(
            f"{at}: {of} is {kind(roles) if 'roles' in group else 'missing'}", "list at least one, for example [redis]"
        )
        return
    for number, role in enumerate(roles):
        at = source.at("groups", declared.name, "roles", number)
        if not isinstance(role, str):
            yield with_hint(f"{at}: a role of group {declared.name} is {kind(role)}", choose(role, choices()))
        elif role not in choices():
            parts = [label(daemon) for daemon in daemons(role)]
            many = f"the role consists of daemons: write {', '.join(parts)}"
            hint = many if len(parts) > 1 else choose(role, choices())
            yield with_hint(f"{at}: role {role} of group {declared.name} is unknown", hint)
        elif role in roles[:number]:
            yield with_hint(f"{at}: role {role} of group {declared.name} is listed twice", "keep one of them")
        else:
            declared.roles.append(role)


def choices() -> list[str]:
    """All roles and daemons that a topology may declare."""
    return sorted(
        label(group)
        for group, cls in settings_classes().items()
        if cls.services and not cls.watches  # daemons that watch others are added automatically
    )


def _counts(source: Source, group: dict[str, Any], declared: Declared) -> Iterator[str]:
    for key, (least, most) in COUNTS.items():
        value = group.get(key)
        if isinstance(value, int) and not isinstance(value, bool) and least <= value <= most:
            setattr(declared, key, value)
        elif key in group or not any(_meant(other, GROUP_KEYS) == key for other in group):
            is_kind = kind(value) if key in group else "missing"
            yield (
                with_hint(
                    f"{source.at('groups', declared.name, key)}: {key} of group {declared.name} is {is_kind}",
                    f"write a whole number from {least} to {most}",
                )
            )


def _cpu(source: Source, group: dict[str, Any], declared: Declared) -> Iterator[str]:
    """The optional limits for CPU time."""
    for key, kinds, (least, most), what in (
        ("cpus", (int, float), CPUS, "the maximum number of CPUs"),
        ("cpu_weight", (int,), WEIGHTS, "a whole number"),
    ):
        value = group.get(key)
        if isinstance(value, kinds) and not isinstance(value, bool) and least <= value <= most:
            setattr(declared, key, value)
        elif key in group:
            at, of = source.at("groups", declared.name, key), f"{key} of group {declared.name}"
            yield with_hint(f"{at}: {of} is {kind(value)}", f"write {what}, from {least} to {most}")


def _optional(source: Source, group: dict[str, Any], declared: Declared) -> Iterator[str]:
    value = group.get("optional", False)
    if isinstance(value, bool):
        declared.optional = value
    else:
        at = source.at("groups", declared.name, "optional")
        yield with_hint(f"{at}: optional of group {declared.name} is {kind(value)}", "write true, or leave it out")


def group_addresses(source: Source, group: dict[str, Any], declared: Declared) -> Iterator[str]:
    value, of = group.get("addresses"), f"addresses of group {declared.name}"
    if "addresses" not in group:
        return
    at = source.at("groups", declared.name, "addresses")
    if not isinstance(value, list) or not value:
        yield with_hint(f"{at}: {of} is {kind(value)}", "list an address for each host, for example [10.20.30.10]")
        return
    if declared.count is not None and len(value) != declared.count:
        yield (
            with_hint(
                f"{at}: group {declared.name} has {plural(len(value), 'address', 'addresses')} for "
                f"{plural(declared.count, 'host')}",
                "list one for each host",
            )
        )
    for number, text in enumerate(value):
        try:
            declared.addresses.append(IPv4Address(text if isinstance(text, str) else ""))
        except AddressValueError:
            position = source.at("groups", declared.name, "addresses", number)
            yield with_hint(
                f"{position}: address {kind(text)} of group {declared.name}", "write four numbers, as in 10.20.30.10"
            )


VALIDATORS = {
    "name": _name,
    "provider": _provider,
    "image": _image,
    "network": _network,
    "partial": _partial,
    "keep_shows": _keep_shows,
    "settings": _settings,
    "operators": operators.look,
}
EXAMPLES = {
    "name": "write for example name: demo",
    "provider": f"write for example provider: {PROVIDERS[0]}",
    "image": f"write for example image: {RELEASES[0]}",
    "shows": "list at least one, for example [quiz-20261121]",
    "groups": "declare at least one, with roles, count and memory_mb",
}
LOCAL = Rules(
    TOP_KEYS,
    GROUP_KEYS,
    ("name", "provider", "image", "shows", "groups"),
    VALIDATORS,
    (group_roles, _counts, _cpu, group_addresses, _optional),
    EXAMPLES,
)
