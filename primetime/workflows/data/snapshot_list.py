"""Lists the snapshots of HBase's tables by the master's RPC, which takes no JVM.

Field numbers are those of HBase 2.6's Master.proto and Snapshot.proto.
"""

from __future__ import annotations

import re
import shlex
import time
from datetime import UTC, datetime, timedelta
from typing import NamedTuple

from primetime.core import waiting
from primetime.core.errors import PrimetimeError
from primetime.core.ssh.proxy import ProxyProcess
from primetime.data.storage import protobuf
from primetime.data.storage.hbase import rpc
from primetime.inventory.model import Inventory
from primetime.topology import NodeSpec

USER = "hbase"  # the only one whom the firewall lets reach a master's port
ANSWER_S = 30
FAILOVER_S = 90
_COMPLETE = re.compile(rb"primetime-(.*)-events")  # Snapshots.java takes this table last, and deletes it last
_NAME, _TAKEN_MS, _KEPT_S = 1, 3, 8
_RELAY = "exec 3<>/dev/tcp/{}/{} || exit; cat <&3 & cat >&3; kill $!"


class Snapshot(NamedTuple):
    """HBase deletes a snapshot when it `expires`."""

    name: str
    taken: datetime
    expires: datetime


def read(master: rpc.Connection) -> list[Snapshot]:
    """Return the complete snapshots, oldest first, without those that have expired and are not deleted yet."""
    master.send("GetCompletedSnapshots", b"", ())
    snapshots = []
    for message in protobuf.messages(master.receive(), 1):
        numbers = {number: value for number, value in protobuf.fields(message) if isinstance(value, int)}
        complete = _COMPLETE.fullmatch(next(protobuf.messages(message, _NAME)))
        taken = datetime.fromtimestamp(numbers.get(_TAKEN_MS, 0) // 1000, UTC)
        expires = taken + timedelta(seconds=numbers.get(_KEPT_S, 0))
        has_expired = taken < expires < datetime.now(UTC)
        if complete and not has_expired:
            snapshots.append(Snapshot(complete[1].decode(), taken, expires))
    return sorted(snapshots)


def read_on_hosts(inventory: Inventory) -> list[Snapshot]:
    """Ask the masters until the active one answers."""
    deadline = waiting.deadline(FAILOVER_S)
    while True:
        errors = []
        for node in inventory.running("hbase_master"):
            try:
                return _ask(inventory, node)
            except PrimetimeError as error:
                errors.append(str(error))
        if time.monotonic() >= deadline:
            raise PrimetimeError("; ".join(errors), hint=f"check {inventory.topology.command('status')}")
        waiting.pause(1)


def _ask(inventory: Inventory, node: NodeSpec) -> list[Snapshot]:
    [(address, port)] = inventory.endpoints_on([node], "hbase_master", "rpc")
    line = shlex.join(["runuser", "-u", USER, "--", "bash", "-c", _RELAY.format(address, port)])
    relay = ProxyProcess(inventory.host(node.name).command(line))
    try:
        snapshots = read(rpc.Connection(address, port, ANSWER_S, USER, service=rpc.MASTER, connected=relay.socket))
    except (OSError, rpc.RemoteError, rpc.ProtocolError) as error:
        raise PrimetimeError(f"{node.name}: {relay.close() or error}") from None
    relay.close()
    return snapshots
