"""Checks that ask the spools, the store and Redis themselves. Only the control machine can reach them all."""

from __future__ import annotations

import http.client
from contextlib import closing

import redis

from primetime.core import http_client
from primetime.core.errors import PrimetimeError
from primetime.core.event import rows_of_show
from primetime.core.messages.progress import Progress
from primetime.core.parallel import in_parallel
from primetime.core.plurals import plural
from primetime.core.records.verdict import Verdict
from primetime.core.waiting import attempts, stretch
from primetime.data.storage.hbase import Hbase
from primetime.data.storage.spool.segment_stream import POSITION
from primetime.data.storage.tables import probe
from primetime.data.storage.tables.slices import SMALL_SCANS, read_slices
from primetime.inventory.clients.hbase import hbase_of
from primetime.inventory.clients.redis import client_of, translate_redis_errors
from primetime.inventory.model import Inventory
from primetime.jobs.marker import REDIS_GROUPS, beside_data
from primetime.shows.ledger import check, spool_survey
from primetime.shows.ready.result import NotApplicable, NotChecked, NotProved, listed

RESPONSE_TIMEOUT_S = 10.0
POLL_S = 0.2


def ping_hbase(inventory: Inventory) -> None:
    """Read an absent row from each slice of the events, and so from each RegionServer. Raises PrimetimeError."""
    if inventory.topology.in_group("hbase_thrift"):
        with closing(hbase_of(inventory, RESPONSE_TIMEOUT_S)) as hbase:
            _read_absent_row(hbase, 0)  # alone, so that a hung gateway gets only one connection
            list(read_slices(hbase, _read_absent_row, at_once=SMALL_SCANS))


def _read_absent_row(hbase: Hbase, salt: int) -> dict[bytes, bytes]:
    return hbase.get("events", rows_of_show(salt, probe.SHOW)[0])


def ping_redis(inventory: Inventory) -> None:
    """Raise PrimetimeError if the topology has a Redis that does not answer."""
    if client := client_of(inventory, RESPONSE_TIMEOUT_S):
        with translate_redis_errors():
            client.ping()


def check_ledger(inventory: Inventory, progress: Progress) -> str:
    if not inventory.topology.in_group("hbase_thrift"):
        raise NotChecked("the topology has no HBase")
    verdict = _judge_ledger(inventory, progress)
    if verdict.is_failed:
        raise PrimetimeError(listed(verdict.failures), f"run {inventory.topology.command('ledger')}")
    if not verdict.is_proved:
        raise NotProved(listed(verdict.reasons))
    return f"the ledger has no problem; it compared {', '.join(verdict.compared)}"


@beside_data(*REDIS_GROUPS, stops_alone=True)  # a Go must not rest on the check of an earlier command
def _judge_ledger(inventory: Inventory, progress: Progress) -> Verdict:
    with closing(hbase_of(inventory)) as hbase:
        return check.of_cluster(inventory, hbase, progress).verdict


def check_counts(inventory: Inventory, wait_s: float) -> str:
    """Run it after the burst. Probes are not counted, but they move Redis' positions, which a full Redis refuses."""
    client = _redis(inventory)
    spools = spool_survey.survey(inventory, {})
    if not spools:
        raise NotChecked("the topology has no shipper")
    troubles = [spool.trouble for spool in spools if spool.trouble]
    if troubles:
        raise NotProved(listed(troubles))
    waiting = []
    for spool in spools:
        waiting += [(spool.node, name) for name, segment in spool.segments.items() if segment.events]
    with translate_redis_errors():
        client.ping()
        for _ in attempts(wait_s, POLL_S):
            waiting = [(node, name) for node, name in waiting if not _has_reached(client, name)]
            if not waiting:
                return f"Redis keeps up with {plural(len(spools), 'spool')}"
    nodes = listed(sorted({node for node, _ in waiting}))
    hint = f"run {inventory.topology.command('verify', '--role', 'shipper')}"
    raise PrimetimeError(f"Redis has not counted the newest events of {nodes} within {wait_s:g} s", hint)


def read_redis_memory(inventory: Inventory) -> tuple[float, float]:
    """The used bytes of the primary, and their limit."""
    with translate_redis_errors():
        memory = _redis(inventory).info("memory")
    return memory["used_memory"], memory["maxmemory"] or memory["total_system_memory"]


def count_ready_collectors(inventory: Inventory) -> int:
    """A collector without a shipper adds no capacity."""
    nodes = [node for node in inventory.running("collector") if "shipper" in node.groups]
    return sum(in_parallel(_is_ready, inventory.endpoints_on(nodes, "collector", "http"))) if nodes else 0


def _is_ready(address: tuple[str, int]) -> bool:
    try:
        with closing(http_client.Connection(*address, stretch(RESPONSE_TIMEOUT_S))) as connection:
            connection.request("GET", "/ready")
            return connection.getresponse().status == 200
    except (OSError, http.client.HTTPException):
        return False


def _has_reached(client: redis.Redis, segment: str) -> bool:
    source, _, number = segment.rpartition("-")
    position = POSITION.fullmatch(str(client.get(f"position:{source}") or ""))
    return position is not None and (int(position[1]), int(position[2])) > (int(number), 0)


def _redis(inventory: Inventory) -> redis.Redis:
    client = client_of(inventory, RESPONSE_TIMEOUT_S)
    if client is None:
        raise NotApplicable("the topology has no redis")
    return client
