"""Edits of a topology, derived from the declarations of its roles."""

import copy
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, fields
from typing import Any, Literal, get_args, get_origin, get_type_hints

import yaml
from hypothesis import HealthCheck, Phase, given, seed, settings
from hypothesis import strategies as st

from primetime.core.errors import UsageError
from primetime.rolespec.dependencies import label
from primetime.rolespec.settings import setting_names, settings_classes
from primetime.topology import Topology, parse, setting_limits

Document = dict[str, Any]

PORT_STEP = 10_000  # less than the ports that the kernel assigns
# Values of settings whose type does not suggest one, or for which a quarter more is invalid.
OTHER_VALUES: dict[str, Any] = {
    "app_process_name": "clock",
    "app_web_balancers": ["192.0.2.0/24"],
    "app_web_slot_ports": [18101, 18102],
    "app_worker_slot_ports": [18111, 18112],
    "base_allow": ["in tcp 10050 from 192.0.2.0/24"],
    "base_exporter_collectors": ["cpu", "filesystem", "loadavg", "meminfo", "netdev", "textfile", "time", "uname"],
    "base_extra_packages": ["htop"],
    "base_package_ports": [80, 443, 3142],
    "base_time_servers": ["time.invalid"],
    "base_unexposed_ports": [18999],
    "collectd_agent_plugins": ["cpu", "load", "memory"],
    "collector_acme_directory": "https://acme.invalid/directory",
    "collector_acme_email": "ops@example.com",
    "collector_certificate": "own",
    "collector_connections": 3000,
    "collector_names": ["votes.test"],
    "collector_origins": ["https://show.example.com"],
    "collector_spool_path": "/var/spool/primetime-2",
    "collector_worker_connections": 8192,  # a container may not be allowed more open files
    "hbase_properties": {"hbase.offpeak.start.hour": 2, "hbase.offpeak.end.hour": 6},
    "hdfs_properties": {"dfs.datanode.handler.count": 20},
    "zookeeper_properties": {"snapCount": 50_000},
    **{f"{role}_log_levels": {"org.apache.zookeeper": "ERROR"} for role in ("hbase", "hdfs", "zookeeper")},
    **{name: ["-Xss600k"] for name in setting_names() if name.endswith("_jvm_options")},
    "hbase_snapshot_at": "05:00",
    "hbase_thrift_users": ["nobody"],
    "hdfs_replication": 2,
    "hdfs_min_replication": 1,
    "hdfs_namenode_handlers": 12,
    "logs_sender_files": {"packages": {"path": "/var/log/dpkg.log"}},
    "logs_archive_to": "/srv/archive",
    "monitoring_alerts": {"RedisNearlyFull": {"threshold": 0.7}},
    "monitoring_external_url": "https://prometheus.example.org",
    "redis_extra_lines": ["slowlog-max-len 256"],
    "redis_maxmemory_mb": 48,
    "shipper_redis_max_ids": 1_200_000,
    "shipper_redis_nice": 18,
    "shipper_warehouse_nice": 18,
    "shipper_kinesis_nice": 18,
    "warehouse_audience_apps": ["192.0.2.0/24"],
    "warehouse_audience_memory_mb": 128,
    "warehouse_connections": 125,
    "warehouse_logins": ["bi"],
    "warehouse_properties": {"log_min_duration_statement": "2s"},
    "warehouse_readers": ["192.0.2.0/24"],
    "warehouse_shared_mb": 48,
}
NOT_EDITED = {
    "base_ssh_port": "a converge refuses it",
    "hbase_regions_per_server": "it changes a table, and no host",
    **dict.fromkeys(("collector_plain", "collector_tokens", "balancer_plain"), "the test's phones would be refused"),
    **dict.fromkeys(("balancer_passes_to", "balancer_certificate"), "it needs an app behind the balancer"),
    **dict.fromkeys(("collector_acme_dns", "monitoring_webhook"), "it names a server outside of the cluster"),
    **dict.fromkeys(("shipper_kinesis_keys", "stream_keys"), "it needs keys of AWS"),
    **dict.fromkeys(("base_proxy", "base_no_proxy"), "it needs a proxy outside of the cluster"),
    **{f"logs_archive_{name}": "it needs a bucket" for name in ("region", "endpoint", "kms_key", "keys")},
    "collector_acme_eab": "it needs credentials of an issuer",
    "collector_public_port": "it needs a load balancer outside of the cluster",
    **dict.fromkeys(("collector_renewal", "app_web_proxy_protocol", "base_aws_endpoints"), "it is for EC2"),
    **dict.fromkeys(
        ("app_web_tls", "app_web_has_balancer", "app_web_public_port", "balancer_app_tls", "collector_renewer_dns"),
        "it follows from other keys",
    ),
    **dict.fromkeys(
        (f"monitoring_{name}" for name in ("own_channels", "scrape_targets", "remote_write", "remote_write_user")),
        "it needs a company's server outside of the cluster",
    ),
    "monitoring_scrape_targets_interval_s": "it has no effect without monitoring_scrape_targets",
    "monitoring_notify": "it follows from the key notify",
    "warehouse_login_connections": "it has no effect without warehouse_logins",
    "warehouse_engine": "it downloads Spark",
}


@dataclass(frozen=True)
class Edit:
    """A new value for a setting, or for `memory_mb` or `count` of a group; or a role that a group gains or loses."""

    kind: Literal["setting", "memory_mb", "count", "add", "remove", "move"]
    name: str  # of the setting or the group
    value: Any
    to: str = ""  # the group that a role moves to

    def applied(self, document: Document) -> Document:
        """The edited copy. A setting that already has the value returns to its default."""
        edited = copy.deepcopy(document)
        if self.kind == "setting":
            if edited.setdefault("settings", {}).pop(self.name, None) != self.value:
                edited["settings"][self.name] = self.value
        elif self.kind in ("memory_mb", "count"):
            edited["groups"][self.name][self.kind] = self.value
        else:
            groups = edited["groups"]
            if self.kind != "add":
                groups[self.name]["roles"] = [role for role in groups[self.name]["roles"] if role != self.value]
                groups[self.name]["roles"] = groups[self.name]["roles"] or ["base"]
            if self.kind != "remove":
                roles = groups[self.to or self.name]["roles"]
                roles[:] = dict.fromkeys([*(role for role in roles if role != "base"), self.value])
        return edited


def parsed(document: Document) -> Topology:
    return parse(yaml.safe_dump(document, sort_keys=False), "t.yml")


def setting_edits(group: str) -> Iterator[Edit]:
    """An edit for each setting of an inventory group. KeyError for a setting that has no other value here."""
    cls = settings_classes().get(group)
    for field in fields(cls) if cls else ():
        name, kind, default = f"{group}_{field.name}", get_type_hints(cls)[field.name], getattr(cls(), field.name)
        if name in NOT_EDITED:
            continue
        if name in OTHER_VALUES or kind not in (bool, int, float):
            choices = [choice for choice in get_args(kind) if choice != default] if get_origin(kind) is Literal else []
            value = OTHER_VALUES[name] if name in OTHER_VALUES or not choices else choices[0]
        elif kind is bool:
            value = not default
        elif name.endswith("port"):
            value = default + PORT_STEP if default < 2 * PORT_STEP else default + 1
        else:
            value = default * 1.25 if kind is float else default + max(1, default // 4)
        yield Edit("setting", name, value)


def draw(document: Document, movable: Sequence[str], size: int, seeded: str) -> list[Edit]:
    """Edits that each lead from one valid topology to the next. `movable` are the roles that come and go."""
    drawn: list[list[Edit]] = []

    @seed(seeded)
    @settings(max_examples=5, database=None, deadline=None, phases=[Phase.generate], suppress_health_check=HealthCheck)
    @given(st.data())
    def walk(data: st.DataObject) -> None:
        now, edits = document, []
        for _ in range(size):
            kinds = _edits_by_kind(now, movable)
            edit = data.draw(st.one_of([st.sampled_from(kind) for kind in kinds if kind]))
            if is_valid(edited := edit.applied(now)) and edited != now:
                now = edited
                edits.append(edit)
        drawn.append(edits)

    walk()
    # An example takes minutes on hosts, so only the most varied one is applied, and none is shrunk.
    return max(drawn, key=lambda edits: len({edit.kind for edit in edits}))


def _edits_by_kind(document: Document, movable: Sequence[str]) -> list[list[Edit]]:
    groups = document["groups"]
    every = [edit for group in parsed(document).all_groups() for edit in setting_edits(group)]
    held = [(name, role) for name, group in groups.items() for role in movable if role in group["roles"]]
    counted = [name for name, group in groups.items() if not set(group["roles"]) & _majorities()]
    return [
        [edit for edit in every if not edit.name.endswith("port")],
        [edit for edit in every if edit.name.endswith("port")],
        [Edit("memory_mb", name, group["memory_mb"] + 64) for name, group in groups.items()],
        [Edit("count", name, groups[name]["count"] % 2 + 1) for name in counted],
        [Edit("add", name, role) for name in groups for role in movable],
        [Edit("remove", name, role) for name, role in held],
        [Edit("move", name, role, to) for name, role in held for to in groups if to != name],
    ]


def _majorities() -> set[str]:
    return {label(group) for group, cls in settings_classes().items() if cls.quorum}


def is_valid(document: Document) -> bool:
    try:
        setting_limits.require(parsed(document))
    except UsageError:
        return False
    return True
