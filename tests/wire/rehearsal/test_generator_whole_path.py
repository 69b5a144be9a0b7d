"""A rehearsal through a real collector and a real shipper into a simulated HBase."""

import json
import socket
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import pytest

from bench.ports import free_port
from primetime.core.errors import PrimetimeError
from primetime.data.storage.hbase import Hbase
from primetime.data.storage.tables.events import events
from primetime.shows.rehearsal.plan import Plan
from primetime.shows.rehearsal.rehearsal_report import check
from primetime.shows.rehearsal.run import rehearse
from tests.support.hbase.gateway import GatewayServer
from tests.support.rehearsal.whole_path import PLAN, rehearse_on, shipper, silent
from tests.support.servers.collector_server import SHOW, Server, collector

pytestmark = pytest.mark.quick


@contextmanager
def path(folder: Path) -> Iterator[tuple[Server, GatewayServer]]:
    gateway = GatewayServer()
    gateway.start()
    with collector(workers=2) as server, shipper(folder, server.spool, gateway):
        yield server, gateway


def test_acknowledged_events_are_stored_and_a_cell_deleted_later_is_named(tmp_path: Path) -> None:
    with path(tmp_path) as (server, gateway):
        certificate = rehearse_on(server, gateway, tmp_path)
        assert certificate.passed
        assert (certificate.acked, certificate.stored, certificate.duplicates) == (3000, 3000, 0)
        assert certificate.stored_seconds and certificate.accept_seconds
        assert (
            certificate.stored_seconds >= certificate.accept_seconds >= PLAN.seconds / 2
        )  # it is spread, and may begin late

        folder = tmp_path / "runs" / certificate.run
        assert json.loads((folder / "certificate.json").read_text()) == certificate.to_json()

        hbase = Hbase("127.0.0.1", gateway.port)
        row, identity, _, _ = next(hbase.scan("events", b"", b""))
        del gateway.hbase.tables["events"][row][identity]
        again = check(folder, hbase)
        hbase.close()
    assert (again.passed, again.missing, again.missing_ids) == (False, 1, [identity[:26].decode()])


def test_a_rehearsed_show_reads_back_in_the_order_it_was_sent(tmp_path: Path) -> None:
    with path(tmp_path) as (server, gateway):
        certificate = rehearse_on(server, gateway, tmp_path)
        read = [json.loads(event)["id"] for event in events(lambda: Hbase("127.0.0.1", gateway.port), SHOW, 0, None)]
    assert len(read) == 3000
    assert read == sorted(read)
    assert {event_id[:18] for event_id in read} == {certificate.run}


def test_two_runs_in_the_same_show_are_separate(tmp_path: Path) -> None:
    with path(tmp_path) as (server, gateway):
        first = rehearse_on(server, gateway, tmp_path)
        second = rehearse_on(server, gateway, tmp_path)
    assert first.run != second.run
    assert (second.stored, second.duplicates, second.conflicts, second.missing) == (3000, 0, 0, 0)


def test_connections_that_never_opened_fail_a_run_whose_events_are_all_stored(tmp_path: Path) -> None:
    with path(tmp_path) as (server, gateway), socket.socket() as not_listening:
        not_listening.bind(("127.0.0.1", 0))
        collectors = [("127.0.0.1", server.settings.port), not_listening.getsockname()]
        plan = Plan(SHOW, 100, 0.1, connections=40)  # more connections than requests
        certificate = rehearse(plan, collectors, ("127.0.0.1", gateway.port), tmp_path, silent)
    assert (certificate.stored, certificate.failures) == (100, ["20 of 40 connections never opened"])


def test_an_undeclared_show_is_refused(tmp_path: Path) -> None:
    with path(tmp_path) as (server, gateway):
        certificate = rehearse_on(server, gateway, tmp_path, Plan("no-such-show", 100, 0.1, stored_deadline_s=5))
    assert (certificate.sent, certificate.acked, certificate.refused, certificate.stored_seconds) == (100, 0, 100, None)


def test_without_hbase_nothing_is_sent(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("primetime.shows.rehearsal.run.BEFORE_S", 0.0)
    with collector() as server:
        with pytest.raises(PrimetimeError, match="HBase"):
            rehearse(PLAN, [("127.0.0.1", server.settings.port)], ("127.0.0.1", free_port()), tmp_path, silent)
        assert server.stored() == []


def test_without_a_shipper_the_answers_are_kept_and_everything_is_missing(tmp_path: Path) -> None:
    gateway = GatewayServer()
    gateway.start()
    with collector() as server:
        plan = Plan(SHOW, 500, 0.1, connections=4, stored_deadline_s=0.2)
        certificate = rehearse_on(server, gateway, tmp_path, plan)
    assert (certificate.acked, certificate.stored, certificate.missing, certificate.passed) == (500, 0, 500, False)
    assert certificate.stored_seconds is None
