"""The values of templates that both deploy.py and process.py render."""

import json
from collections.abc import Iterator, Mapping, Sequence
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


def list_lost_polls(applied: str, declared: str) -> Iterator[str]:
    """The polls, choices, labels and further votes that one text of polls.json has, and the next one lacks."""
    try:
        before = json.loads(applied)["polls"]
    except (ValueError, KeyError):  # a shipper cannot read it either
        return
    after = json.loads(declared)["polls"]
    for name, poll in before.items():
        if name not in after:
            yield f"the poll {name}"
            continue
        choices = after[name]["choices"]
        for choice, label in poll["choices"].items():
            if choice not in choices:
                yield f"the choice {choice} of the poll {name}"
            elif choices[choice] != label and label in choices.values():  # its votes would count for another label
                yield f"the votes for {label} in the poll {name}"
        if poll.get("votes_per_viewer", 1) > after[name].get("votes_per_viewer", 1):
            yield f"further votes of the poll {name}"
