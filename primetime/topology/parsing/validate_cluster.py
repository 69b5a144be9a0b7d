"""Checks whether the parts of a topology fit together: quorums, dependencies, ports, sizes, addresses.

It uses only valid parts, so that its problems can be reported together with those of single values.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from dataclasses import fields
from fnmatch import fnmatchcase
from ipaddress import IPv4Network
from typing import Any

from primetime.core import program
from primetime.core.errors import Problem, UsageError, prefixed
from primetime.core.plurals import plural
from primetime.rolespec import file_settings, group_files, heap, topology_files
from primetime.rolespec.dependencies import label, missing
from primetime.rolespec.endpoints import Endpoint
from primetime.rolespec.role_settings import RoleSettings
from primetime.rolespec.settings import from_data, problems, settings_classes
from primetime.topology import app, app_names, backups, flows, logs, notify, servers
from primetime.topology.parsing.validate_values import DeclaredGroup, network_of
from primetime.topology.parsing.yaml_source import Source

RESERVED = 9  # first addresses of a network: .1 is this machine, .2 to .9 are for test fixtures


def inventory_groups(roles: list[str]) -> tuple[str, ...]:
    """`["hdfs/namenode", "redis/sentinel"]` → `("base", "hdfs", "hdfs_namenode", "redis_sentinel")`.

    A daemon brings the common group of its role. An exception is `redis`, which is a daemon itself.
    """
    groups = ["base"]
    for role in roles:
        head, _, daemon = role.partition("/")
        if not daemon or not (head in settings_classes() and settings_classes()[head].services):
            groups.append(head)
        if daemon:
            groups.append(f"{head}_{daemon}")
    return tuple(dict.fromkeys(groups))


def host_kinds(groups: list[DeclaredGroup], roles: Mapping[str, list[str]] | None = None) -> list[file_settings.Groups]:
    """The argument of `file_settings.resolve` for these groups. `roles` replace the declared ones."""
    kinds = []
    for group in groups:
        names = inventory_groups(roles[group.name] if roles else group.roles)
        kinds += file_settings.kinds_in(names, group.name, group.host_names)
    return kinds


def with_group_files(groups: list[DeclaredGroup], role: str, settings: Mapping[str, Any]) -> dict[str, Any]:
    """The topology's settings, above the files of the groups and hosts with a role. They decide on implied services."""
    kinds = host_kinds([group for group in groups if role in group.roles])
    names = [name for kind in kinds for name in kind]
    own_files = [name for name in names if name not in group_files.role_names()]
    return {**topology_files.merged(own_files), **settings}


def with_implied_roles(
    groups: list[DeclaredGroup], ends: set[str], settings: Mapping[str, Any]
) -> dict[str, list[str]]:
    """Group → its roles, including daemons that follow from other roles of the topology (mostly for monitoring), from
    the sinks of its flows or from a setting."""
    every = ends | {role for group in groups for role in group.roles}
    of_files = file_settings.resolve(host_kinds(groups))
    return {
        group.name: [*group.roles, *_watching(group.roles, every | _text_settings(group, of_files, settings))]
        for group in groups
    }


def _text_settings(group: DeclaredGroup, of_files: file_settings.FileSettings, settings: Mapping[str, Any]) -> set[str]:
    """Text settings of a group's hosts in the form of `watched_for`."""
    texts = set[str]()
    for kind in host_kinds([group]):
        of_host = {**of_files.hosts[kind], **settings}
        texts |= {f"{key}: {value}" for key, value in of_host.items() if isinstance(value, str)}
    return texts


def _watching(roles: list[str], every: set[str]) -> Iterator[str]:
    here = inventory_groups(roles)
    for name, cls in settings_classes().items():
        watches = cls.watches in here and cls.watched_for in every
        if watches and label(name) not in roles:
            yield label(name)


def with_safe_defaults(data: Mapping[str, Any], settings: Mapping[str, Any]) -> dict[str, Any]:
    """The settings with the defaults that follow from a certificate for real phones, `hardened` and `keep_days`."""
    defaults: dict[str, Any] = {}
    if settings.get("collector_certificate") == "given" or "acm_certificate" in data:
        defaults["collector_plain"] = False
    if settings.get("collector_certificate") and data.get("hardened") in (True, "strict"):
        defaults["collector_plain"] = False
    if settings.get("app_web_tls") == "proxy" and data.get("provider") == "ec2":
        defaults["app_web_proxy_protocol"] = True
    if isinstance(days := data.get("keep_days"), int) and days > 0:  # logs can quote events
        defaults["logs_store_max_days"] = days
    return {**defaults, **settings}


def check(source: Source, groups: list[DeclaredGroup]) -> Iterator[Problem]:
    """Every problem between valid parts."""
    if not isinstance(source.data, dict):
        return
    settings = source.data.get("settings")
    if not isinstance(settings, dict):
        settings = {}
    valid = {key: value for key, value in settings.items() if not problems({key: value}, "")}
    files = topology_files.names(str(source.data.get("name")), source.where)
    valid = {**app.settings(groups, source.data), **topology_files.merged(files), **valid}
    roles = with_implied_roles(groups, flows.ends(source.data), valid)
    of_files = file_settings.resolve(host_kinds(groups, roles), valid)
    resolved = with_safe_defaults(source.data, {**of_files.cluster, **valid})
    yield from _numbers_of_hosts(source, groups)
    if source.data.get("partial") is not True and not _unknown_roles(source, groups):
        yield from _needs(source, groups)
    if not _unknown_roles(source, groups):
        yield from app.fits(source, groups)
        yield from app_names.fits(source, groups, resolved)
        yield from flows.fits(source, groups)
        yield from backups.fits(source, groups)
        yield from logs.fits(source, groups, with_group_files(groups, logs.STORE, valid))
        yield from notify.fits(source, groups)
    for group in groups:
        of_hosts = [{**of_files.hosts[kind], **valid} for kind in host_kinds([group], roles)]
        clashes = (clash for of_host in of_hosts for clash in _ports(source, group, roles[group.name], of_host))
        yield from dict.fromkeys(clashes)
        yield from _sizes(source, group, roles[group.name])
    yield from _renewal(source, groups, resolved)
    yield from _public_port(source, resolved)
    if source.data.get("hardened") in (True, "strict"):
        yield from _check_encryption(source, groups, resolved)
    if source.data.get("provider") == "ec2":
        yield from _scaling(source, groups)
        yield from _data_on_members(source, groups)
        if resolved.get("base_proxy"):
            at = source.at("settings", "base_proxy")
            yield Problem(f"{at}: base_proxy does not work on EC2", "set it only for topologies of your own servers")
        if valid.get("collector_certificate") == "own":
            yield (
                Problem(
                    f"{source.at('settings', 'collector_certificate')}: collector_certificate: own is only for local "
                    "demos, because phones do not trust it",
                    f"write given, and get one with {program.command('certificate', 'renew')}",
                )
            )
    elif source.data.get("provider") == "ssh":
        yield from servers.fits(source, groups)
    else:
        yield from _addresses(source, groups)


def _check_encryption(source: Source, groups: list[DeclaredGroup], settings: Mapping[str, Any]) -> Iterator[Problem]:
    """Ways into the cluster that `hardened` forbids. AWS does not encrypt traffic that passes a load balancer."""
    accepts_plain = settings.get("collector_plain", True) or not settings.get("collector_certificate")
    if "acm_certificate" in source.data:
        yield Problem(
            f"{source.key('acm_certificate')}: hardened forbids acm_certificate, which leads to plain HTTP",
            "replace it with the setting collector_certificate: given",
        )
    elif accepts_plain and any("collector" in group.roles for group in groups):
        yield Problem(
            f"{source.key('hardened')}: hardened forbids plain HTTP from phones",
            "set collector_certificate, and collector_plain: off",
        )
    if source.data.get("public_controllers") == "all":
        yield Problem(f"{source.key('public_controllers')}: hardened gives controllers only ssh", "remove this line")


def _public_port(source: Source, settings: Mapping[str, Any]) -> Iterator[Problem]:
    key = "collector_public_port"
    if (
        settings.get(key)
        and not source.data.get("dns")
        and all("*" in name for name in settings.get("collector_names", ()))
    ):
        problem = f"{source.at('settings', key)}: {key} needs the name that phones use"
        yield Problem(problem, "add it to collector_names, without a wildcard")


def _renewal(source: Source, groups: list[DeclaredGroup], settings: Mapping[str, Any]) -> Iterator[Problem]:
    """Scheduled renewal needs secrets that are stored with the cluster, a monitoring host, and settings for ACME."""
    start = f"{source.at('settings')}: collector_renewal: scheduled"
    if settings.get("collector_renewal") != "scheduled":
        return
    has_acme = settings.get("collector_names") and settings.get("collector_acme_dns")
    if source.data.get("provider") != "ec2":
        renew = program.command("certificate", "renew")
        yield Problem(
            f"{start} is for EC2, since local hosts cannot change this machine's secrets", f"run {renew} from cron"
        )
    elif not {"monitoring", "collector"} <= {role for group in groups for role in group.roles}:
        yield Problem(f"{start} runs on the monitoring host and the collectors", "add the missing role to a group")
    elif settings.get("collector_certificate") != "given" or not has_acme:
        yield Problem(
            f"{start} has nothing to renew", "set collector_certificate: given, collector_names and collector_acme_dns"
        )


def _unknown_roles(source: Source, groups: list[DeclaredGroup]) -> bool:
    """Whether a role is misspelt. Then missing roles are not reported, because one of them may be the intended one."""
    declared = source.data["groups"] if isinstance(source.data.get("groups"), dict) else {}
    return len(declared) != len(groups) or any(declared[group.name].get("roles") != group.roles for group in groups)


def _numbers_of_hosts(source: Source, groups: list[DeclaredGroup]) -> Iterator[Problem]:
    """Even quorums, and too many hosts of daemons that are limited, also across groups."""
    for name, cls in settings_classes().items():
        having = [group for group in groups if label(name) in group.roles]
        counts = [group.count for group in having if group.count is not None]
        total, at = sum(counts), source.at("groups", having[-1].name, "count") if having else ""
        if not having or len(counts) != len(having):
            continue
        spread = f" (groups {', '.join(group.name for group in having)})" if len(having) > 1 else ""
        if cls.quorum and total % 2 == 0:
            has_blocks = any("hdfs/datanode" in group.roles and group.count != 1 for group in having)
            yield (
                Problem(
                    f"{at}: {total} {label(name)} hosts{spread} tolerate no more failures than {total - 1}",
                    f"use {total - 1} or {total + 1}"
                    + " in all" * bool(spread)
                    + ", or put further DataNodes into a separate group without it" * has_blocks,
                )
            )
        if cls.single and total > 1:
            hint = "only one is allowed: put it into a group with count: 1"
            yield Problem(f"{at}: {label(name)} is on {plural(total, 'host')}{spread}, but {hint}")
        if cls.max_hosts and total > cls.max_hosts:
            yield Problem(
                f"{at}: {label(name)} is on {plural(total, 'host')}{spread}, but at most {cls.max_hosts} are allowed",
                "give the further hosts a separate group without it",
            )
        others = cls.needs_if_several
        if others and (total > 1) != any(label(others) in group.roles for group in groups):
            hint = f"add {label(others)} to three hosts" if total > 1 else f"use two, or remove {label(others)}"
            here = f"there {'are' if total > 1 else 'is only'} {total}"
            yield Problem(f"{at}: {label(others)} belongs to several {label(name)} hosts, and {here}", hint)


def _needs(source: Source, groups: list[DeclaredGroup]) -> Iterator[Problem]:
    every = list(dict.fromkeys(name for group in groups for name in inventory_groups(group.roles)))
    for needing, lacking in missing(every).items():
        group = next(group for group in groups if label(needing) in group.roles)
        at = source.at("groups", group.name, "roles", group.roles.index(label(needing)))
        yield (
            Problem(
                f"{at}: {label(needing)} needs {', '.join(map(label, lacking))}, which no group has",
                "add this to a group's roles, or write partial: true if these hosts need not work by themselves",
            )
        )


def _ports(source: Source, group: DeclaredGroup, roles: list[str], settings: Mapping[str, Any]) -> Iterator[Problem]:
    """Endpoints that use the same port on one host."""
    names = [name for name in inventory_groups(roles) if name in settings_classes()]
    taken: dict[tuple[str, int, bool], tuple[str, Endpoint]] = {}
    for name in names:
        role_settings = from_data(settings_classes()[name], settings)
        for endpoint in role_settings.exposes():
            place = (endpoint.transport, endpoint.port, endpoint.loopback)
            if place not in taken:
                taken[place] = (name, endpoint)
                continue
            other, first = taken[place]
            both = f"{label(other)} ({first.name}) and {label(name)} ({endpoint.name})"
            keys = " or ".join(_port_settings(role_settings, name, endpoint.port))
            remedy = f"set {keys} under settings" if keys else "open the port to more addresses with base_allow"
            yield (
                Problem(
                    f"{_port_at(source, group, name, other, endpoint.port)}: {both} would open port {endpoint.port} "
                    f"on each host of group {group.name}",
                    f"{remedy}, or use different groups",
                )
            )


def _port_settings(role_settings: RoleSettings, group: str, port: int) -> list[str]:
    """Settings that can determine an endpoint's port."""
    names = [
        field.name
        for field in fields(role_settings)
        if field.name.endswith("port") and getattr(role_settings, field.name) == port
    ]
    return [f"{group}_{name}" for name in names]


def _port_at(source: Source, group: DeclaredGroup, name: str, other: str, port: int) -> str:
    """The line of the setting that caused the conflict, or else of the group's roles."""
    for key, value in (source.data.get("settings") or {}).items():
        if value == port and key.startswith((f"{name}_", f"{other}_")):
            return source.at("settings", key)
    return source.at("groups", group.name, "roles")


def _sizes(source: Source, group: DeclaredGroup, roles: list[str]) -> Iterator[Problem]:
    if group.memory_mb is None:
        return
    for name in inventory_groups(roles):
        if (cls := settings_classes().get(name)) and group.memory_mb < cls.min_memory_mb:
            at = source.at("groups", group.name, "memory_mb")
            shortage = f"{group.memory_mb} MiB is too little for {label(name)}"
            yield Problem(f"{at}: group {group.name}: {shortage}", f"write {cls.min_memory_mb}")
    try:
        heap.on_a_host(group.memory_mb, inventory_groups(group.roles))
    except UsageError as error:
        yield prefixed(f"{source.at('groups', group.name, 'memory_mb')}: group {group.name}: ", error)


def _scaling(source: Source, groups: list[DeclaredGroup]) -> Iterator[Problem]:
    """Daemons that cannot be part of a scaling group: members of a quorum, and daemons that exist only once."""
    for group in groups:
        names = [name for name in inventory_groups(group.roles) if name in settings_classes()]
        fixed = [
            label(n)
            for n in names
            if settings_classes()[n].quorum or settings_classes()[n].single or settings_classes()[n].max_hosts
        ]
        if group.least is not None and fixed:
            at = source.at("groups", group.name, "min")
            yield (
                Problem(
                    f"{at}: group {group.name} scales, but {', '.join(fixed)} cannot",
                    "write count, or use different groups",
                )
            )


def _data_on_members(source: Source, groups: list[DeclaredGroup]) -> Iterator[Problem]:
    """AWS ends a member without asking, so no look at its files could protect them. Only spools are drained."""
    for group in (group for group in groups if group.least is not None):
        for name in filter(settings_classes().__contains__, inventory_groups(group.roles)):
            cls = settings_classes()[name]
            if kept := _irreplaceable_dirs(cls):
                problem = f"group {group.name} scales, so {label(name)} would lose the data in {kept[0]}"
                hint = "write count, or list that folder in replaceable_files if the role is your own"
                yield Problem(f"{source.at('groups', group.name, 'min')}: {problem}", hint)


def _irreplaceable_dirs(cls: type[RoleSettings]) -> list[str]:
    if cls.quorum or cls.single or cls.max_hosts:  # refused above
        return []
    return [folder for folder in cls.data_dirs if not _is_matched(folder, cls.replaceable_files)]


def _is_matched(folder: str, patterns: tuple[str, ...]) -> bool:
    return any(fnmatchcase(f"{folder}/", f"{pattern.rstrip('/')}/*") for pattern in patterns)


def _addresses(source: Source, groups: list[DeclaredGroup]) -> Iterator[Problem]:
    declared = "network" in source.data
    network = network_of(source.data.get("network"))
    room = (network or IPv4Network("10.0.0.0/24")).num_addresses - 2 - RESERVED
    total = sum(group.count or 0 for group in groups)
    if total > room:
        yield (
            Problem(
                f"{source.at('groups')}: {plural(total, 'host')} in total, but the network has only "
                f"{plural(room, 'address', 'addresses')}",
                "declare fewer",
            )
        )
    taken: dict[Any, str] = {}
    for group in groups:
        for number, address in enumerate(group.addresses):
            at = source.at("groups", group.name, "addresses", number)
            subject = f"address {address} of group {group.name}"
            if address in taken:
                yield Problem(
                    f"{at}: {subject} is also in group {taken[address]}", "give each host a different address"
                )
            taken.setdefault(address, group.name)
            if not declared:
                example = IPv4Network(f"{address}/24", strict=False)
                yield Problem(
                    f"{at}: {subject}: fixed addresses need a declared network", f"write network: {example} at the top"
                )
            elif network and address not in network:
                yield Problem(f"{at}: {subject} is outside of network {network}", f"choose {_range(network)}")
            elif network and address not in list(network.hosts())[RESERVED:]:
                yield Problem(f"{at}: {subject} is reserved", f"choose {_range(network)}")


def _range(network: IPv4Network) -> str:
    hosts = list(network.hosts())[RESERVED:]
    return f"{hosts[0]} to {hosts[-1]}"
