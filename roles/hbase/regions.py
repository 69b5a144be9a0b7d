"""Operations by which HBase follows its RegionServers: more regions for new ones, and no trace of removed ones.

Regions are never merged. HBase rewrites each region that was split, so none is split on air or shortly before a show.
"""

from __future__ import annotations

import re
from collections.abc import Generator, Sequence
from contextlib import suppress
from datetime import UTC, datetime, timedelta

from pyinfra import host
from pyinfra.api.command import FunctionCommand, StringCommand
from pyinfra.api.operation import operation

from primetime.converge import this_host
from primetime.core import http_client
from primetime.core.errors import PrimetimeError
from primetime.core.waiting import scale_by_load
from primetime.data.storage.hbase import admin
from primetime.inventory.records import guard_record
from primetime.topology import Topology
from primetime.topology.shows.schedule import broadcasts
from roles.hbase.declared_tables import missing_splits
from roles.hbase.settings import HbaseRegionserver
from roles.hbase.tables import RESPONSE_TIMEOUT_S, STATE_TIMEOUT_S
from roles.java import deploy as java

PROGRAM = "/opt/primetime/hbase/Regions.java"
SPLIT_S, FORGET_S = 600, 60
HORIZON = timedelta(days=7)
_RUN = f"{java.TOOL} hbase-master {PROGRAM}"


@operation()
def split_events(gateway: str, port: int, splits: Sequence[bytes]) -> Generator[StringCommand | FunctionCommand]:
    """Give an existing table of events the regions of a new one, as far as HBase can rewrite them before a show."""
    if not (missing := _find_missing(gateway, port, splits)):
        host.noop("events has enough regions")
        return
    topology, speed = this_host.declared_topology(), this_host.settings(HbaseRegionserver).compaction_mb_per_s
    if megabytes := rewritable_mb(guard_record.strictest(topology), speed, datetime.now(UTC)):
        salts = " ".join(str(key[0]) for key in missing)
        yield StringCommand(f"{_RUN} split {SPLIT_S} {megabytes} {salts}")
        yield FunctionCommand(_warn_if_missing, (gateway, port, splits), {})
    else:
        _warn_if_missing(gateway, port, splits)


def rewritable_mb(topology: Topology, mb_per_s: int, now: datetime) -> int:
    """The megabytes that a RegionServer compacts in half the time from the last split to the next show; 0 on air."""
    starts = [show.since for show in broadcasts(topology.timed, now, now + HORIZON) if show.until > now]
    free_s = (min(starts, default=now + HORIZON) - now).total_seconds() - SPLIT_S
    return max(0, int(free_s / 2 * mb_per_s))


def _find_missing(gateway: str, port: int, splits: Sequence[bytes]) -> list[bytes]:
    with suppress(PrimetimeError):  # the operation for the tables reports a silent HBase
        return missing_splits(admin.regions(gateway, port, "events", scale_by_load(STATE_TIMEOUT_S)), splits)
    return []


def _warn_if_missing(gateway: str, port: int, splits: Sequence[bytes]) -> None:
    if _find_missing(gateway, port, splits):
        print(  # a converge shows the output of roles
            f"warning: the table events has fewer than {len(splits) + 1} regions, because a show is near or HBase "
            "has not finished its splits: converge again between shows"
        )


@operation()
def forget_removed_servers(masters: Sequence[str]) -> Generator[StringCommand]:
    """A master counts a removed RegionServer as dead until it is told. `masters` are their web addresses."""
    known = set[str]()
    for master in masters:
        with suppress(OSError):  # a standby answers HTTP 500
            for part in ("live_servers", "dead_servers"):  # one that loses its role is still live during the plan
                url = f"http://{master}/api/v1/admin/cluster_metrics/{part}"
                with http_client.urlopen(url, timeout=scale_by_load(RESPONSE_TIMEOUT_S)) as page:
                    known.update(re.findall(r'"([\w.-]+),\d+,\d+"', page.read().decode()))
    if removed := sorted(known - {peer.name for peer in this_host.peers("hbase_regionserver")}):
        yield StringCommand(f"{_RUN} forget {FORGET_S}", *removed)
    else:
        host.noop("HBase knows only declared RegionServers")
