"""The tables are created although the master starts slowly."""

from types import SimpleNamespace

import pytest
from pyinfra.api.state import StateStage

from primetime.converge import this_host
from primetime.data.storage.hbase import HbaseUnavailable, admin
from roles.hbase import deploy, regions, tables
from roles.hbase.tables import create_after_start
from tests.support.aws.answers import Answers, pauses  # noqa: F401

STARTING = HbaseUnavailable("createTable: Failed after attempts=23, exceptions:")
pytestmark = pytest.mark.usefixtures("pauses")


def test_a_table_is_asked_for_again_after_the_gateway_gave_up(monkeypatch):
    monkeypatch.setattr(admin, "create_table", create := Answers(STARTING, STARTING, None))
    create_after_start("store-1", 9090, "events", [])
    assert len(create.calls) == 3


def test_a_master_that_never_starts_is_named(monkeypatch):
    monkeypatch.setattr(admin, "create_table", Answers(STARTING))
    with pytest.raises(HbaseUnavailable, match="attempts=23: see `logs --unit hbase-master`"):
        create_after_start("store-1", 9090, "events", [])


@pytest.mark.parametrize(("regionservers", "questions"), [("0", 1), ("1", 2)])
def test_a_plan_waits_for_the_states_of_tables_only_if_a_regionserver_runs(monkeypatch, regionservers, questions):
    metrics = {tables.INITIALISED_METRIC: ["1700000000000"], tables.REGIONSERVERS_METRIC: [regionservers]}
    monkeypatch.setattr(tables, "_metric", lambda master, name: metrics[name])
    monkeypatch.setattr(tables, "state", SimpleNamespace(current_stage=StateStage.Prepare))
    monkeypatch.setattr(tables, "existing", Answers(["ledger"]))
    monkeypatch.setattr(tables, "Gateway", silent := Answers(HbaseUnavailable("timed out")))
    [command] = tables.create_tables._inner("store-1", 9090, {"ledger": []}, ["store-1:16010"])
    assert (command.function, len(silent.calls)) == (tables.enable, questions)


@pytest.mark.parametrize(
    ("unit", "answers", "name"),
    [
        ("enabled", [STARTING], "once HBase answers"),
        ("enabled", [["events"], STARTING], "once HBase answers"),
        ("enabled", [["events"], False], "missing tables"),
        ("", [STARTING], "missing tables"),
    ],
    ids=["the master hangs", "the RegionServer hangs", "healthy", "new"],
)
def test_a_plan_does_not_take_silence_for_missing_tables(monkeypatch, unit, answers, name):
    connection, operation = SimpleNamespace(call=Answers(*answers), close=list), {}
    monkeypatch.setattr(tables, "Gateway", lambda *_: connection)
    monkeypatch.setattr(tables, "_metric", lambda *_: ["1"])
    monkeypatch.setattr(this_host, "peers", lambda _: [this_host.Peer("store-1", "127.0.0.1")])
    monkeypatch.setattr(this_host, "name", lambda: "store-1")
    monkeypatch.setattr(this_host, "settings", lambda cls: cls())
    monkeypatch.setattr(deploy.snappy, "works_everywhere", lambda: True)
    monkeypatch.setattr(deploy, "state_of", lambda _: {"UnitFileState": unit})
    monkeypatch.setattr(tables, "create_tables", operation.update)
    monkeypatch.setattr(this_host, "asked", lambda *_: unit)
    monkeypatch.setattr(regions, "forget_removed_servers", dict)
    monkeypatch.setattr(regions, "split_events", (splitting := {}).update)
    deploy.hbase_tables._inner()
    assert bool(splitting) == (answers[-1] is False)
    assert name in operation["name"]
