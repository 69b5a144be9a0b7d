"""A copy of a topology file that declares one more collector than the original. Commands take it with `-t`.

The copy keeps the topology's name, so its hosts share the network; only the number of collectors differs.
"""

from __future__ import annotations

from pathlib import Path

import yaml

from primetime.core import files
from primetime.core.errors import UsageError
from primetime.core.parsing import yaml_text
from primetime.core.paths import home
from primetime.topology import Topology

ROLE = "collector"


def path(name: str) -> Path:
    """Path of the extended topology file of this name. The file exists only while it is needed."""
    return home() / "stage" / f"{name}-wider.yml"


def extra_host_name(topology: Topology) -> str:
    """Name of the additional collector host. UsageError if the topology has no collectors."""
    hosts = topology.in_group(ROLE)
    if not hosts:
        raise UsageError(f"{topology.name} has no collector group to extend")
    group, _, number = hosts[-1].name.rpartition("-")
    return f"{group}-{int(number) + 1}"


def write(topology: Topology) -> Path:
    """Write the extended topology file. UsageError if the collector group cannot be extended."""
    group = extra_host_name(topology).rpartition("-")[0]
    text = topology.text
    declared = _find_child(_find_child(yaml_text.compose(text), "groups"), group)
    if _find_child(declared, "addresses") is not None:
        raise UsageError(
            f"{topology.given}: group {group} lists its addresses, so no host can be added", hint="remove addresses"
        )
    count = _find_child(declared, "count")
    if count is None:
        raise UsageError(f"{topology.given}: group {group} has no count of its own", hint="write count below the group")
    file = path(topology.name)
    file.parent.mkdir(parents=True, exist_ok=True, mode=0o700)
    wider = text[: count.start_mark.index] + str(int(count.value) + 1) + text[count.end_mark.index :]
    files.write_text(file, wider, 0o600)
    return file


def forget(name: str) -> None:
    """Delete the extended topology file."""
    path(name).unlink(missing_ok=True)


def _find_child(node: yaml.Node | None, name: str) -> yaml.Node | None:
    pairs = node.value if isinstance(node, yaml.MappingNode) else []
    return next((value for key, value in pairs if key.value == name), None)
