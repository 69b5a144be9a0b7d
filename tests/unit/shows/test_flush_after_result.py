"""A large poll's result frees the RegionServers' memory for the next poll."""

from contextlib import closing

import pytest

from bench.ports import free_port
from primetime.agents.shipper.hbase_sink import HbaseSink
from primetime.data.storage.hbase import HbaseUnavailable
from primetime.data.storage.hbase.reading_client import ReadingHbase
from primetime.data.storage.spool.directory import Spool
from primetime.shows.polls import lifecycle, results
from primetime.shows.polls.stores import Stores
from tests.support.ledger_checks import surveying
from tests.support.polls import CLOSED_MS, OPENED_MS, SPEC, Operator, ballot, order
from tests.support.shipping import SHOW, MemoryHbase, Writer

VOTERS = ("ann", "bob", "cyd")


class FlushedHbase(MemoryHbase):
    def __init__(self):
        super().__init__()
        self.flushed = []

    def suggest_flush(self, table):
        self.flushed.append(table)


@pytest.fixture
def closed(tmp_path, monkeypatch):
    """The operator of a closed poll that is just large enough."""
    monkeypatch.setattr(results, "LARGE_POLL_EVENTS", len(VOTERS))
    operator = Operator(None, FlushedHbase())
    operator.survey = surveying(tmp_path)
    operator.open()
    spool = Writer(tmp_path)
    spool.write(*(ballot(voter, "a") for voter in VOTERS), received_ms=OPENED_MS)
    sink = HbaseSink(Spool(tmp_path), operator.hbase, settle_s=0)
    while sink.step():
        pass
    operator.close()
    yield operator
    spool.die()


def test_a_large_poll_is_flushed_once(closed):
    assert closed.result().is_final and closed.result().is_final
    assert closed.hbase.flushed == ["events"]


def test_a_small_poll_is_not_flushed(closed, monkeypatch):
    monkeypatch.setattr(results, "LARGE_POLL_EVENTS", len(VOTERS) + 1)
    assert closed.result().is_final
    assert closed.hbase.flushed == []


@pytest.mark.parametrize(("opened_ms", "flushed"), [(CLOSED_MS - 1, []), (CLOSED_MS, ["events"])])
def test_the_events_stay_in_memory_for_a_poll_of_the_same_time(closed, opened_ms, flushed):
    stores = Stores(SHOW, lambda: closed.hbase, None)
    stores.load()
    lifecycle.open_poll(stores, stores.poll("other", SPEC), order(opened_ms))
    assert closed.result().is_final
    assert closed.hbase.flushed == flushed


def test_a_suggested_flush_does_not_fail_without_hbase():
    with closing(ReadingHbase("127.0.0.1", free_port(), 5, [], {})) as hbase:
        hbase.suggest_flush("events")
        with pytest.raises(HbaseUnavailable):
            hbase.flush("events")
