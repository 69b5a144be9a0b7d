"""Steady phones, through a real collector and a real shipper into a simulated HBase."""

import time
from collections.abc import Iterator
from contextlib import closing
from functools import partial
from pathlib import Path

import pytest

from bench.ports import free_port
from primetime.core.errors import PrimetimeError
from primetime.core.event import row_key
from primetime.data.storage.hbase import Hbase
from primetime.project.upgrade_trial.trial import Findings, Limits, judge_accepting, judge_storing
from primetime.shows.rehearsal.probe import Entrance
from primetime.shows.rehearsal.steady_phones import POS_MS, SteadyPhones
from tests.support.hbase.gateway import GatewayServer
from tests.support.rehearsal.whole_path import shipper
from tests.support.servers.collector_server import SHOW, Server, collector
from tests.support.waiting import wait_for

WITHIN_S = 120


@pytest.fixture
def server() -> Iterator[Server]:
    with collector() as found:
        yield found


def entrance(server: Server) -> Entrance:
    return Entrance("127.0.0.1", server.settings.port)


def test_pauses_cover_the_outages_and_a_deleted_event_is_missing(server: Server, tmp_path: Path) -> None:
    gateway = GatewayServer()
    gateway.start()
    connect = partial(Hbase, "127.0.0.1", gateway.port)
    with SteadyPhones(SHOW, lambda: [entrance(server)], connect) as phones:
        assert phones.wait_until_accepted(WITHIN_S)
        first_accepted = time.monotonic()
        server.stop()
        stopped = time.monotonic()
        wait_for(lambda: phones.sent[-1].failed_attempts > 2, "an event is sent again")
        refused, restarted = phones.sent[-1], time.monotonic()
        server.start()
        assert phones.wait_until_accepted(WITHIN_S)
        phones.stop_sending()
        assert not phones.wait_until_stored(0)
        shipped_from = time.monotonic()
        with shipper(tmp_path, server.spool, gateway):
            assert phones.wait_until_stored(WITHIN_S)

    assert refused.acknowledged_at
    assert phones.accepting_pause().seconds >= restarted - max(stopped, refused.sent_at)
    assert phones.storing_pause().seconds >= shipped_from - first_accepted
    assert phones.accepting_pause(since=time.monotonic()).seconds == 0
    with closing(connect()) as hbase:
        assert phones.missing(hbase) == []
        row = gateway.hbase.tables["events"][row_key(refused.id.encode(), SHOW.encode(), POS_MS)]
        del row[next(name for name in row if name.startswith(refused.id.encode()))]
        assert phones.missing(hbase) == [refused.id]


def test_an_event_goes_to_the_next_address_if_one_is_dead(server: Server) -> None:
    with SteadyPhones(SHOW, lambda: [Entrance("127.0.0.1", free_port()), entrance(server)]) as phones:
        wait_for(lambda: len(phones.acknowledged) > 3, "each address had its turn")

    assert "refused" in phones.problem
    assert {each.event for each in phones.acknowledged} <= set(server.stored())


def test_phones_follow_an_address_that_changes(server: Server) -> None:
    answers = iter([[Entrance("127.0.0.1", free_port())], None])

    def entrances() -> list[Entrance]:
        if found := next(answers, [entrance(server)]):
            return found
        raise PrimetimeError("no host is up")

    with SteadyPhones(SHOW, entrances) as phones:
        assert phones.wait_until_accepted(WITHIN_S)

    assert phones.sent[0].failed_attempts > 0


def test_a_refused_event_is_not_acknowledged_and_its_pause_lasts_to_the_end(server: Server) -> None:
    with SteadyPhones("undeclared", lambda: [entrance(server)]) as phones:
        wait_for(lambda: "answered 400" in phones.problem and phones.status == 400, "the collector refuses")
        refused_at = time.monotonic()

    assert phones.acknowledged == []
    assert phones.accepting_pause().seconds >= refused_at - phones.sent[0].sent_at


def test_an_upgrade_fails_for_a_limit_and_for_any_lost_event_of_a_batch(server: Server, tmp_path: Path) -> None:
    gateway, found = GatewayServer(), Findings()
    gateway.start()
    connect, wide, tight = partial(Hbase, "127.0.0.1", gateway.port), Limits(WITHIN_S, WITHIN_S), Limits(1e-6, 1e-6)
    with shipper(tmp_path, server.spool, gateway), SteadyPhones(SHOW, lambda: [entrance(server)], connect, 5) as phones:
        assert judge_accepting(phones, 0, wide, found)[0] == "ok"
        assert judge_storing(phones, 0, wide, found, connect)[0] == "ok"
        assert found.missing == [] and found.acknowledged == len(phones.acknowledged) * 5 <= len(gateway.events())
        assert judge_accepting(phones, 0, tight, found)[0] == "failed"
        assert "more than" in judge_storing(phones, 0, tight, found, connect)[1][0]

    first = min(name for cells in gateway.hbase.tables["events"].values() for name in cells)
    for cells in gateway.hbase.tables["events"].values():
        cells.pop(first, None)
    assert judge_storing(phones, 0, tight, found, connect)[0] == "failed"
    assert found.missing == [first[:26].decode()] != [phones.sent[0].id]
