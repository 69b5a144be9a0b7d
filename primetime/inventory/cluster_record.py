"""Short texts that a cluster stores by name, apart from its hosts. `down` deletes them.

Stored with the state of local hosts; on EC2 in the topology's bucket; with provider ssh on every server.
"""

from __future__ import annotations

import tempfile
from pathlib import Path
from typing import TYPE_CHECKING

from primetime.core.files import write_text
from primetime.drivers.nspawn.state import Network
from primetime.topology import Topology, ec2_names
from primetime.topology.abilities import Ability

if TYPE_CHECKING:
    from primetime.inventory.ec2.resources import Aws

NEW = "new"  # value of the record "hdfs" in a new cluster, until HDFS is formatted


def read(topology: Topology, name: str) -> str:
    """The text of a record; empty if there is none. AwsError if it cannot be read."""
    if topology.servers:
        return topology.servers.site.read(name).strip()
    if topology.can(Ability.KEEP_STATE):
        return (_aws(topology).read(topology.name, ec2_names.record(name)) or b"").decode().strip()
    path = _folder(topology) / name
    return path.read_text().strip() if path.exists() else ""


def write(topology: Topology, name: str, text: str, services: Aws | None = None) -> None:
    """Store a text, replacing an earlier one of this name."""
    if topology.servers:
        topology.servers.site.write(name, text)
        return
    if topology.can(Ability.KEEP_STATE):
        with tempfile.TemporaryDirectory() as folder:
            path = Path(folder) / name
            path.write_text(f"{text}\n")
            (services or _aws(topology)).keep(topology.name, ec2_names.record(name), path)
        return
    _folder(topology).mkdir(parents=True, exist_ok=True)
    write_text(_folder(topology) / name, f"{text}\n")


def _folder(topology: Topology) -> Path:
    return Network(topology.name).folder / "records"


def _aws(topology: Topology) -> Aws:
    from primetime.inventory.ec2.resources import aws  # imported late: other topologies need nothing of AWS

    return aws(topology.region)
