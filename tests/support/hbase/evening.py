"""Fills a store through the product's sink, and counts the bytes that RegionServers return."""

import json
import random
import time
import uuid
from contextlib import contextmanager
from unittest import mock

from primetime.agents.shipper.hbase_sink import HbaseSink
from primetime.core.event import ulid
from primetime.data.storage.hbase.rpc import Connection
from primetime.data.storage.spool.directory import Spool
from primetime.data.storage.tables import ledger_merge, spool_records
from primetime.data.storage.tables.spool_records import SpoolRecord, SpoolState
from tests.support.shipping import RECEIVED_MS, SHOW, SPOOL, Writer


def phone_events(count: int, poll: str = "") -> list[bytes]:
    """Votes for `a`, or heartbeats. Ids and names are random, so they compress as badly as real ones."""
    rest = {"type": "vote", "data": {"poll": poll, "choice": "a"}} if poll else {"type": "heartbeat"}
    ids = (ulid(RECEIVED_MS + number, random.getrandbits(80)) for number in range(count))
    events = ({"id": id_, "show": SHOW, "pos_ms": 1000, "user": str(uuid.uuid4()), **rest} for id_ in ids)
    return [json.dumps(event, separators=",:").encode() for event in events]


class Evening:
    def __init__(self, hbase, spool):
        self._hbase, self._spool, self._segments, self._merge_ms = hbase, spool, 0, int(time.time() * 1000)

    def ship(self, *segments):
        """Store segments, each given as (received_ms, events)."""
        for received_ms, events in segments:
            self._segments += 1
            Writer(self._spool, self._segments).write(*events, received_ms=received_ms).seal()
        sink = HbaseSink(Spool(self._spool), self._hbase, settle_s=0)
        while Spool(self._spool).scan():
            sink.step()
        last = {f"{SPOOL}-w00": self._segments}
        spool_records.write(self._hbase, SPOOL, SpoolRecord("c-1", SpoolState.DRAINED, 0, last, last))

    def merge(self):
        self._merge_ms += 15 * 60_000
        assert ledger_merge.merge_if_due(self._hbase, self._merge_ms, min_rows=1, is_quick=True)


@contextmanager
def scanned_bytes():
    """Yield a list that gets the size of each response. A scan through the gateway fails, since it is not counted."""
    sizes, receive = [], Connection.receive_with_cells

    def counting(connection):
        response = receive(connection)
        sizes.append(len(response[1]))
        return response

    with (
        mock.patch.object(Connection, "receive_with_cells", counting),
        mock.patch(
            "primetime.data.storage.hbase.client.Hbase._scan", side_effect=AssertionError("through the gateway")
        ),
    ):
        yield sizes
