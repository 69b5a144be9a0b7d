"""The keys of a topology, each with its kind of value, its providers and its reader."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from dataclasses import dataclass
from typing import Any

from primetime.core.distributions import DISTRIBUTIONS
from primetime.core.errors import Problem
from primetime.core.parsing.quantities import kind
from primetime.drivers.aws.regions import REGION
from primetime.drivers.nspawn.images import RELEASES
from primetime.topology import app, audiences, backups, brand, flows, notify, operators, servers
from primetime.topology.ec2 import account as ec2_account
from primetime.topology.ec2 import cluster as ec2_cluster
from primetime.topology.parsing import validate_values, values
from primetime.topology.parsing.validate_values import DeclaredGroup
from primetime.topology.parsing.values import FLAG, Place, Value, custom, one_of, text, whole
from primetime.topology.parsing.yaml_source import Source
from primetime.topology.providers import EC2, FAMILIES, LOCAL, PROVIDERS, SSH, row_of
from primetime.topology.shows import declared_shows, polls

GROUP_KEYS = {LOCAL: validate_values.GROUP_KEYS, EC2: ec2_cluster.GROUP_KEYS, SSH: servers.GROUP_KEYS}
_HARDENED = Value(  # `strict` means the same, and is in the topologies that clusters and backups have stored
    "write true, or leave it out",
    {"anyOf": [{"type": "boolean"}, {"const": "strict"}]},
    lambda value: isinstance(value, bool) or value == "strict",
)


@dataclass(frozen=True)
class Key:
    """A key at the top of a topology. With `read`, it sets the field of Topology that has its name."""

    name: str
    value: Value
    families: tuple[str, ...] = FAMILIES
    read: Callable[[Source], Any] | bool = False  # True: the converted value


def _hint_to_nest(name: str) -> str:
    """Where a key belongs that is valid further down. A single word, such as `names`, is more likely a typo."""
    places = {"settings": validate_values.setting_names(), "a poll in polls": list(polls.KEYS), "app": list(app.KEYS)}
    return next((f"move it under {place}" for place, names in places.items() if name in names and "_" in name), "")


def _hint_for_key(name: str) -> str:
    namesakes = [key for key in KEYS if key.name == name]
    families = {family for key in namesakes for family in key.families}
    if families and LOCAL not in families:
        return f"it needs the provider {' or '.join(sorted(families))}"
    if name == "packages":
        return "write base_extra_packages under settings"
    return _hint_to_nest(name)


def _hint_for_setting(name: str) -> str:
    if any(key.name == name for key in KEYS):
        return "it is a key of the topology, so move it out of settings"
    return _hint_to_nest(name)


KEYS: tuple[Key, ...] = (
    Key("name", validate_values.name_like("demo").required(), read=True),
    Key("provider", one_of(PROVIDERS).required(), read=True),
    Key("region", text("write for example region: eu-central-1", REGION).required(), (EC2,)),
    Key("zones", ec2_cluster.ZONES.required(), (EC2,)),
    Key("image", one_of(RELEASES).required(), (LOCAL,)),
    Key("image", ec2_cluster.IMAGE.required(), (EC2,)),
    Key("image", one_of(DISTRIBUTIONS), (SSH,)),
    Key("network", validate_values.NETWORK, (LOCAL,), read=True),
    Key("network", ec2_cluster.NETWORK.required(), (EC2,), read=True),
    Key("network", servers.NETWORK.required(), (SSH,), read=True),
    Key("controllers", ec2_cluster.CONTROLLERS, (EC2,)),
    Key("controllers", servers.CONTROLLERS.required(), (SSH,)),
    Key("public_controllers", one_of(("ssh", "all")), (EC2,)),
    Key("acm_certificate", ec2_cluster.ACM_CERTIFICATE, (EC2,)),
    Key("dns", ec2_cluster.DNS, (EC2,)),
    Key("reservation", one_of(("manual", "none")), (EC2,)),
    Key("parked", FLAG, (EC2,)),
    *(Key(name, value, (EC2,)) for name, value in ec2_account.KEYS.items()),
    Key("ssh", servers.LOGIN, (SSH,)),
    Key("shows", declared_shows.VALUE),
    Key("seeded", declared_shows.SEEDED, (LOCAL,), read=True),
    Key("keep_shows", whole(1), read=True),
    Key("keep_days", whole(1), read=True),
    Key("protect_shows", FLAG, read=True),
    Key("protect_data", FLAG, read=True),
    Key("hardened", _HARDENED, read=lambda source: bool(source.data["hardened"])),
    Key("polls", custom(polls.validate, "name each poll and its choices", type="object"), read=polls.read),
    Key("flows", flows.VALUE, read=lambda source: flows.read(source.data)),
    Key("partial", FLAG),
    Key("app", app.VALUE, read=app.read),
    Key("backup", backups.VALUE),
    Key("notify", notify.VALUE),
    Key("operators", operators.VALUE, read=lambda source: operators.read(source.data)),
    Key("audiences", audiences.VALUE, read=audiences.read),
    Key("suggestions", audiences.SUGGESTIONS, read=audiences.read_suggestions),
    Key("brand", brand.VALUE, read=brand.read),
    Key("roles", validate_values.SHARED_ROLES),
    Key("groups", validate_values.groups(validate_values.GROUP_KEYS, "roles, count and memory_mb"), (LOCAL,)),
    Key(
        "groups",
        validate_values.groups(ec2_cluster.GROUP_KEYS, "roles, size, memory_mb, and count or min and max"),
        (EC2,),
    ),
    Key("groups", validate_values.groups(servers.GROUP_KEYS, "roles, memory_mb and hosts"), (SSH,)),
    Key("settings", validate_values.settings(_hint_for_setting)),
    Key("extends", text("write the name of a topology in the same folder")),
)


def keys_of(family: str) -> dict[str, Value]:
    return {key.name: key.value for key in KEYS if family in key.families}


def _needs_shows(data: dict[Any, Any]) -> bool:
    """Whether a file, which is not validated yet, has a role or a key that is about shows."""
    groups = data["groups"].values() if isinstance(data.get("groups"), dict) else ()
    roles = []
    for group in groups:
        if isinstance(group, dict) and isinstance(group.get("roles"), list):
            roles += group["roles"]
    return "collector" in roles or "shipper" in roles or "seeded" in data or "flows" in data


def check(source: Source, groups: list[DeclaredGroup], fresh: bool) -> Iterator[Problem]:
    """Every problem of a single key. The readable groups are added to `groups`."""
    data, start = source.data, f"{source.where}:1:1"
    family = row_of(data.get("provider") if isinstance(data, dict) else None).family
    keys, top = keys_of(family), Place(source, (), "a topology", data)
    if data is None:
        yield Problem(f"{start}: the file is empty", f"write {', '.join(keys)}, as in inventories/demo.yml")
    elif not isinstance(data, dict):
        yield Problem(f"{start}: the file contains {kind(data)}: a topology is a mapping with {', '.join(keys)}")
    elif not any(values.meant(key, keys) for key in data):  # its content may be secret, so it is not quoted
        yield Problem(f"{start}: this is not a topology: a topology has the keys {', '.join(keys)}")
    else:
        if _needs_shows(data):
            keys["shows"] = declared_shows.VALUE.required()
        yield from values.record(keys, "", misplaced=_hint_for_key).problems(top)
        for name, group in data["groups"].items() if isinstance(data.get("groups"), dict) else ():
            if isinstance(group, dict):
                yield from _check_group(top.child("groups").child(name, f"group {name}"), family, groups, fresh)


def _check_group(place: Place, family: str, groups: list[DeclaredGroup], fresh: bool) -> Iterator[Problem]:
    groups.append(group := DeclaredGroup(str(place.path[-1]), **values.read(GROUP_KEYS[family], place.value)))
    if family == SSH:
        return servers.check_group(place, group, fresh)
    return (ec2_cluster.check_group if family == EC2 else validate_values.check_addresses)(place, group)


def read(source: Source) -> dict[str, Any]:
    """The fields of Topology that single keys of a valid file set."""
    fields = {}
    for key in KEYS:
        if key.name not in source.data:
            continue
        if callable(key.read):
            fields[key.name] = key.read(source)
        elif key.read:
            fields[key.name] = key.value.convert(source.data[key.name])
    return fields
