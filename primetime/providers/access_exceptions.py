"""Names the declarations that admit more than operators and the roles that need a service."""

from __future__ import annotations

from collections.abc import Iterator

from primetime.rolespec.dependencies import label
from primetime.rolespec.settings import settings_classes, value
from primetime.topology import Topology, host_groups


def text_lines(topology: Topology) -> list[str]:
    return [f"further access: {text}" for text in dict.fromkeys(_find(topology))]


def _find(topology: Topology) -> Iterator[str]:
    for node in host_groups.nodes_and_models(topology):
        groups = node.groups
        settings = topology.settings_on(node)
        for group, cls in settings_classes().items():
            if group in groups and cls.reaches_as:
                yield f"reaches_as of {label(group)} gives every account of its hosts the access of {cls.reaches_as}"
        if "hbase_thrift" in groups and (users := value("hbase_thrift", "users", settings)):
            yield f"hbase_thrift_users admits {', '.join(users)}"
        yield from (f"base_allow has the rule {rule}" for rule in value("base", "allow", settings))
