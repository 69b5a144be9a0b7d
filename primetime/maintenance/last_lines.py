"""Brings the last log lines of hosts that leave to the log store, and those of a log store to its archive."""

from __future__ import annotations

from collections.abc import Sequence

from primetime.core.errors import PrimetimeError
from primetime.core.messages.progress import Progress
from primetime.core.parallel import in_parallel
from primetime.core.paths import program_beside
from primetime.core.waiting import scale_by_load
from primetime.inventory.model import Inventory
from primetime.inventory.only_copies import OnlyCopy, is_in_own_bucket
from primetime.topology import NodeSpec, Topology

SENT_S = 60.0
ARCHIVED_S = 1800.0
AT_ONCE = 32
_SEND = program_beside(__file__, "send_logs.sh")
# The first start may only join a run that has begun before the last lines arrived.
_ARCHIVE = "systemctl start primetime-logs-archive || true; systemctl start primetime-logs-archive"


def send(inventory: Inventory, nodes: Sequence[NodeSpec], progress: Progress) -> list[OnlyCopy]:
    """Wait for the senders of these hosts, and return the lines that they have not sent."""
    within_s = round(scale_by_load(SENT_S))

    def has_sent(node: NodeSpec) -> bool:
        progress(f"{node.name}: waiting until its log lines are sent")
        return _succeeds(inventory, node, f"within_s={within_s}\n{_SEND}", 2 * within_s)

    senders = [node for node in nodes if "logs_sender" in node.groups]
    outcomes = zip(senders, in_parallel(has_sent, senders, AT_ONCE), strict=True)
    remedy = f"to send them, repair what {inventory.topology.command('verify', '--role', 'logs')} reports"
    behind = [node.name for node, is_sent in outcomes if not is_sent]
    return [OnlyCopy(f"the unsent log lines of {name}", remedy, is_protected=False) for name in behind]


def has_outside_archive(topology: Topology) -> bool:
    """Whether the archive outlives the cluster. A folder is on the log store's host, and hdfs:/// is its own store."""
    place = str(topology.settings.get("logs_archive_to", ""))
    return bool(place) and not (place.startswith(("/", "hdfs:///")) or is_in_own_bucket(topology, place))


def archive(inventory: Inventory, store: NodeSpec, progress: Progress) -> list[OnlyCopy]:
    """Run the log store's archive job now, and return the lines that it has left."""
    progress(f"{store.name}: archiving its last log lines")
    if _succeeds(inventory, store, _ARCHIVE, ARCHIVED_S):
        return []
    remedy = f"to archive them, repair what {inventory.topology.command('logs', '--node', store.name)} reports"
    return [OnlyCopy(f"the log lines on {store.name} that are not archived", remedy, is_protected=False)]


def _succeeds(inventory: Inventory, node: NodeSpec, script: str, within_s: float) -> bool:
    try:
        inventory.host(node.name).run(script, within_s)
    except PrimetimeError:
        return False
    return True
