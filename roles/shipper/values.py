"""The values of templates that both deploy.py and process.py render."""

from collections.abc import Mapping, Sequence
from typing import Any

from roles.shipper.settings import Shipper


def shipper_toml(
    settings: Shipper, address: str, spool_path: str, sinks: Mapping[str, Any], node_name: str = ""
) -> dict[str, Any]:
    """`node_name` is for a machine whose host name is not the node's."""
    return {"shipper": settings, "address": address, "spool_path": spool_path, "sinks": sinks, "node_name": node_name}


def hbase_sink(settings: Shipper, hosts: Sequence[str], port: int) -> dict[str, Any]:
    return settings.of_sink("hbase") | {"dead_letters": settings.dead_letters, "hosts": hosts, "port": port}


def redis_sink(
    settings: Shipper,
    server: tuple[str, int],
    password_file: str,
    sentinels: Sequence[str] = (),
    sentinel_port: int = 0,
) -> dict[str, Any]:
    login = {"host": server[0], "port": server[1], "user": "shipper", "password": password_file}
    failover = {"sentinels": sentinels, "sentinel_port": sentinel_port} if sentinels else {"keep_s": 0.0}
    return settings.of_sink("redis") | login | failover
