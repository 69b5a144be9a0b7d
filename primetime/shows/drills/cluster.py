"""The connections to a cluster that traffic and checks use."""

from collections.abc import Callable, Sequence
from dataclasses import dataclass, replace
from typing import TYPE_CHECKING

from primetime.data.storage.hbase import Hbase
from primetime.inventory import phones
from primetime.inventory.clients.hbase import hbase_of
from primetime.inventory.model import Inventory
from primetime.shows.rehearsal.probe import Entrance
from primetime.shows.rehearsal.steady_phones import entrances_of
from primetime.shows.report.prometheus import Prometheus

if TYPE_CHECKING:
    import redis

RECOVERY_S = 600.0  # for a cluster to work again after a repair; phones repeat a request as long
LOOK_UP_S = 5.0  # a look-up that hangs at a dead host can lengthen a measured pause by its timeout
READ_S = 60.0


@dataclass(frozen=True)
class Cluster:
    """`show` gets all events of the drill. `hbase` takes a timeout in seconds."""

    show: str
    entrances: Callable[[], Sequence[Entrance]]
    hbase: Callable[[float], Hbase]
    counts: redis.Redis | None = None
    prometheus: Prometheus | None = None
    inventory: Callable[[], Inventory] | None = None
    declared_polls: tuple[str, ...] = ()  # get invented votes only from a step that names them


def connect(current: Callable[[], Inventory], show: str) -> Cluster:
    """Connections that follow the `current` inventory. Broken hosts stay in it, since they may return at any time."""
    from primetime.inventory.clients.redis import client_of  # imported late: `check` only reads the steps

    inventory = current()
    topology = inventory.topology
    known = entrances_of(inventory, show)

    def entrances() -> list[Entrance]:
        nonlocal inventory, known
        if (now := current()) is not inventory:
            known = entrances_of(now, show)
            inventory = now  # only after a success, so that the next call repeats a failed look-up
        return [replace(each, token=phones.token(topology, show)) for each in known]

    watching = inventory.endpoint("monitoring", "prometheus") if topology.in_group("monitoring") else None
    return Cluster(
        show,
        entrances,
        lambda timeout_s: hbase_of(current(), timeout_s, keep_silent=True),
        client_of(inventory, LOOK_UP_S),
        Prometheus("http://{}:{}".format(*watching)) if watching else None,
        current,
        tuple(topology.polls),
    )
