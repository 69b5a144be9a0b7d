"""The shape of a topology on EC2 or servers, for a local one that extends it.

It keeps the roles, polls, shows and settings. It has small hosts and small audiences, and nothing with which it could
reach the real cluster's names, people, streams or buckets. The nodes that stay keep their positions, for messages.
Nothing is validated yet, so a value of the wrong kind is passed on as it is.
"""

from __future__ import annotations

import json
from collections.abc import Callable, Collection, Mapping, Sequence
from contextlib import suppress
from fnmatch import fnmatchcase
from typing import Any

import yaml

from primetime.core import distributions
from primetime.core.parsing import yaml_text
from primetime.drivers.nspawn.images import RELEASES
from primetime.rolespec import group_files, heap
from primetime.rolespec.built_in import is_built_in
from primetime.rolespec.dependencies import role as role_of
from primetime.rolespec.group_data import group_data
from primetime.rolespec.settings import settings_classes
from primetime.topology import app, providers
from primetime.topology.parsing import keys, validate_cluster
from primetime.topology.parsing.shared_roles import value_of
from primetime.topology.parsing.validate_values import DeclaredGroup

LEFT_OUT_KEYS = ("backup", "flows", "notify")
LEFT_OUT_ROLES = ("guard", "jenkins", "stream")  # they need AWS, or third parties
REPLACED: dict[str, Any] = {  # setting → its value on local hosts
    "app_web_balancers": [],
    "app_web_public_port": 0,
    "base_allow": [],
    "base_proxy": "",
    "base_ssh_port": 22,
    "base_time_servers": [],
    "balancer_certificate": "own",
    "collector_certificate": "own",
    "collector_connections": 0,  # local hosts have less memory, and may have fewer open files
    "collector_names": [],  # the own authority signs no public name, and such a name leads to the real cluster
    "collector_public_port": 0,
    "collector_renewal": "manual",
    "logs_archive_to": "",
    "monitoring_external_url": "",
    "monitoring_notify": {},
    "monitoring_own_channels": {},
    "monitoring_remote_write": "",
    "monitoring_remote_write_user": "",
    "monitoring_scrape_targets": {},
    "monitoring_webhook": "",
}
SIZES = ("hbase_jobs_memory_mb", "redis_maxmemory_mb", "warehouse_audience_memory_mb", "warehouse_shared_mb")
MAX_MEMBERS = 2  # of a group that scales; one can restart while the other serves
MAX_HOSTS = 3  # of a group without a quorum; as many as HDFS has copies
UPDATES = 1000  # of each show's burst
HEAP_MB = 56  # for each heap weight
SERVICE_MB = 128  # of a small service
ROLE_MB = 256  # of a role that declares no size

_OF_REAL_CLUSTER = (*LEFT_OUT_KEYS, "network", "operators", "protect_data", "protect_shows")
_OF_AUDIENCE = ("updates", "phones", "connecting", "events")
# They serve a replaced setting, or follow from the size of a host or its disk.
_UNUSED_SETTINGS = (
    *("backup_*", "base_no_proxy", "collector_acme_*", "collector_spool_budget_mb", "collector_workers"),
    *("logs_archive_*", "monitoring_remote_write_*", "monitoring_scrape_targets_*"),
)
_STANDIN_GROUP = "local-aws"
_NULL = "tag:yaml.org,2002:null"

Merge = Callable[[yaml.MappingNode, yaml.MappingNode], yaml.MappingNode]


def is_needed(base: yaml.Node | None, own: yaml.Node | None) -> bool:
    """Whether a file moves the hosts of the one that it extends to this machine."""
    theirs, ours = (_data_of(root, "provider") for root in (base, own))
    return ours is not None and providers.row_of(ours).family == providers.LOCAL != providers.row_of(theirs).family


def extend(base: yaml.MappingNode, own: yaml.MappingNode, merge: Merge, known_hosts: str) -> yaml.MappingNode:
    """`own` on top of the local shape of `base`. `known_hosts` is the text of the file that `hosts_from` keeps."""
    root = _without_nulls(merge(_shrink(base, known_hosts), own), depth=3)
    root = _with(root, "settings", _hide_shared_values(value_of(root, "settings"), base))
    return _with(root, "groups", _add_memory(root))


def _shrink(base: yaml.MappingNode, known_hosts: str) -> yaml.MappingNode:
    remote = {key.name for key in keys.KEYS} - keys.keys_of(providers.LOCAL).keys()
    root = _without(base, {*remote, *_OF_REAL_CLUSTER})
    release = distributions.release(str(_data_of(base, "image") or distributions.DEFAULT))
    root = _with(root, "image", _node(release if release in RELEASES else distributions.DEFAULT))
    root = _with(root, "protect_shows", _node(False))  # nobody watches, and a fix is tried here during the real show
    if isinstance(shows := value_of(root, "shows"), yaml.SequenceNode):
        small = [_shrink_show(show) for show in shows.value]
        root = _with(root, "shows", yaml.SequenceNode(shows.tag, small, shows.start_mark, shows.end_mark))
    root = _with(root, "settings", _shrink_settings(base))
    if isinstance(declared := value_of(root, "app"), yaml.MappingNode):
        root = _with(root, "app", _without(declared, ("names", "reaches")))
    if isinstance(groups := value_of(root, "groups"), yaml.MappingNode):
        root = _with(root, "groups", _shrink_groups(groups, known_hosts, _needs_standin(base)))
    return root


def _shrink_show(show: yaml.Node) -> yaml.Node:
    if not isinstance(show, yaml.MappingNode):
        return show
    return _with(_without(show, _OF_AUDIENCE), "updates", _node(UPDATES))


def _needs_standin(base: yaml.MappingNode) -> bool:
    declared = value_of(base, "app")
    uses_aws = _data_of(declared, "queues") or _data_of(declared, "buckets")
    return bool(uses_aws) and _data_of(base, "provider") == providers.EC2


def _shrink_groups(groups: yaml.MappingNode, known_hosts: str, needs_standin: bool) -> yaml.MappingNode:
    pairs = []
    for name, group in groups.value:
        roles = value_of(group, "roles")
        if not isinstance(group, yaml.MappingNode):
            pairs.append((name, group))
            continue
        small = _only(group, ("roles", "optional"))
        if isinstance(roles, yaml.SequenceNode):
            kept = [role for role in roles.value if role.value not in LEFT_OUT_ROLES]
            if roles.value and not kept:
                continue
            small = _with(small, "roles", yaml.SequenceNode(roles.tag, kept, roles.start_mark, roles.end_mark))
        if count := _count_hosts(name.value, group, known_hosts):
            small = _with(small, "count", _node(count))
        pairs.append((name, small))
    if needs_standin:
        pairs.append((_node(_STANDIN_GROUP), _node({"roles": [app.STANDIN], "count": 1})))
    return _mapping(groups, pairs)


def _count_hosts(name: str, group: yaml.MappingNode, known_hosts: str) -> int:
    """0 if it is unknown, so that the local file must have it."""
    least, count, hosts = (_data_of(group, key) for key in ("min", "count", "hosts"))
    if isinstance(least, int):
        return min(max(least, 1), MAX_MEMBERS)
    if value_of(group, "hosts_from"):
        with suppress(ValueError, KeyError, TypeError):
            hosts = json.loads(known_hosts)["groups"][name]["hosts"]
    if isinstance(hosts, list):
        count = len(hosts)
    if not isinstance(count, int):
        return 0
    classes = settings_classes()
    services = validate_cluster.inventory_groups(_list_roles(group))
    has_quorum = any(classes[service].quorum for service in services if service in classes)
    return count if has_quorum else min(count, MAX_HOSTS)


def _shrink_settings(base: yaml.MappingNode) -> yaml.Node | None:
    """HTTPS stays on, with a certificate of this machine's own authority."""
    settings = value_of(base, "settings") or _node({})
    if not isinstance(settings, yaml.MappingNode):
        return settings
    layers = [*_read_shared_files(base), yaml_text.construct(settings)]
    certificates = [layer.get("collector_certificate") for layer in layers]
    is_public = "given" in certificates or value_of(base, "acm_certificate")
    settings = _without(settings, (*REPLACED, *SIZES, *_UNUSED_SETTINGS))
    if is_public or "own" in certificates:
        settings = _with(settings, "collector_certificate", _node("own"))
    if is_public and not any("collector_plain" in layer for layer in layers):
        settings = _with(settings, "collector_plain", _node(False))  # the default of the replaced certificate
    return settings


def _hide_shared_values(settings: yaml.Node | None, base: yaml.MappingNode) -> yaml.Node | None:
    """The local file's `settings` take precedence over what the shared files have for the real cluster."""
    settings = settings or _node({})
    if not isinstance(settings, yaml.MappingNode):
        return settings
    shared = _read_shared_files(base)
    for key, stand_in in (REPLACED | dict.fromkeys(SIZES, 0)).items():
        is_shared = any(layer.get(key) and layer[key] != stand_in for layer in shared)
        if is_shared and not value_of(settings, key):
            settings = _with(settings, key, _node(stand_in))
    return settings


def _read_shared_files(base: yaml.MappingNode) -> list[Mapping[str, Any]]:
    """The files of roles, groups and hosts, which apply to both topologies."""
    declared = _data_of(base, "groups")
    groups = list(declared) if isinstance(declared, dict) else []
    files = group_data()
    hosts = [name for name in files if name.rpartition("-")[0] in groups]
    names = [*group_files.role_names(), *filter(group_files.has_file, [*groups, *hosts])]
    return [files[name] for name in names if name in files]


def _add_memory(root: yaml.MappingNode) -> yaml.Node | None:
    groups, settings = value_of(root, "groups"), _data_of(root, "settings")
    if not isinstance(groups, yaml.MappingNode):
        return groups
    pairs = []
    for name, group in groups.value:
        if isinstance(group, yaml.MappingNode) and not value_of(group, "memory_mb"):
            roles = [*_list_roles(group), *_list_roles(root)]
            size = memory_mb(roles, [settings if isinstance(settings, dict) else {}])
            group = _with(group, "memory_mb", _node(size))
        pairs.append((name, group))
    return _mapping(groups, pairs)


def memory_mb(roles: Sequence[str], settings: Sequence[Mapping[str, Any]]) -> int:
    """Memory for a host with these roles and little traffic, under each of these sets of settings."""
    roles = [role for role in dict.fromkeys(roles) if role not in LEFT_OUT_ROLES]
    classes = settings_classes()
    with_implied: list[str] = []
    for layer in settings:
        with_implied += validate_cluster.with_implied_roles([DeclaredGroup("", roles)], {"hdfs/journalnode"}, layer)[""]
    groups = [classes[name] for name in validate_cluster.inventory_groups(with_implied) if name in classes]
    total = heap.OPERATING_SYSTEM_MB
    total += sum(heap.JVM_OVERHEAD_MB + HEAP_MB * cls.heap_weight for cls in groups if cls.heap_weight)
    for role in roles:
        cls = classes.get(role.replace("/", "_"))
        if not cls or not is_built_in(cls.group):
            total += (cls.validate_memory_mb if cls else 0) or ROLE_MB
        elif not cls.heap_weight:
            total += max(cls.reserved_mb, SERVICE_MB, _alone_mb(role_of(cls.group)) // 2)
    return max([total, *(cls.min_memory_mb for cls in groups)])


def _alone_mb(role: str) -> int:
    """The memory of a host that has only this built-in role."""
    return max(cls.validate_memory_mb for group, cls in settings_classes().items() if role_of(group) == role) or ROLE_MB


def _list_roles(mapping: yaml.MappingNode) -> list[str]:
    roles = _data_of(mapping, "roles")
    return [role for role in roles if isinstance(role, str)] if isinstance(roles, list) else []


def _data_of(mapping: yaml.Node | None, key: str) -> Any:
    return yaml_text.construct(value_of(mapping, key))


def _node(data: Any) -> yaml.Node:
    node: yaml.Node = yaml.representer.SafeRepresenter(sort_keys=False).represent_data(data)
    return node


def _mapping(original: yaml.MappingNode, pairs: list[tuple[yaml.Node, yaml.Node]]) -> yaml.MappingNode:
    """Always a copy, since other nodes may be aliases of the original."""
    return yaml.MappingNode(original.tag, pairs, original.start_mark, original.end_mark)


def _with(mapping: yaml.MappingNode, name: str, value: yaml.Node | None) -> yaml.MappingNode:
    if value is None:
        return mapping
    pairs = [(key, value if key.value == name else old) for key, old in mapping.value]
    return _mapping(mapping, pairs if value_of(mapping, name) else [*pairs, (_node(name), value)])


def _only(mapping: yaml.MappingNode, names: Collection[str]) -> yaml.MappingNode:
    return _mapping(mapping, [(key, value) for key, value in mapping.value if key.value in names])


def _without(mapping: yaml.MappingNode, patterns: Collection[str]) -> yaml.MappingNode:
    names = [key.value for key, _ in mapping.value]
    return _only(mapping, [name for name in names if not any(fnmatchcase(name, pattern) for pattern in patterns)])


def _without_nulls(mapping: yaml.MappingNode, depth: int) -> yaml.MappingNode:
    """A file may remove a key with `null` that is left out anyway. The app's queues have `null` as their value."""
    pairs: list[tuple[yaml.Node, yaml.Node]] = []
    for key, value in mapping.value:
        if isinstance(value, yaml.MappingNode) and depth > 1 and key.value != "queues":
            pairs.append((key, _without_nulls(value, depth - 1)))
        elif value.tag != _NULL:
            pairs.append((key, value))
    return _mapping(mapping, pairs)
