"""Compares the warehouse with HBase, and restores missing events from it."""

import json
import shutil
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import psycopg
import pytest

from primetime.agents.shipper.hbase_sink import HbaseSink
from primetime.cli import warehouse as verb
from primetime.core.terminal.console import Console
from primetime.data.storage.spool.directory import Spool
from primetime.inventory.clients.warehouse import loads
from primetime.shows.ledger.warehouse import check, rebuild
from tests.support.servers.postgres_server import PostgresServer
from tests.support.shipper.warehouse_sink import ship_events, write_all_kinds
from tests.support.shipping import SHOW, SPOOL, MemoryHbase, Writer, event

SOURCE = f"{SPOOL}-w00"


@pytest.fixture(scope="module")
def server() -> Iterator[PostgresServer]:
    server = PostgresServer()
    yield server
    server.remove()


@pytest.fixture
def postgres(server: PostgresServer, monkeypatch: pytest.MonkeyPatch) -> Iterator[psycopg.Connection[Any]]:
    monkeypatch.setattr(check, "STALL_TIMEOUT_S", 0)
    server.empty()
    with server.connect("controller") as connection:
        yield connection


def silent(text: str) -> None:
    """Nobody looks."""


def stored(spool: Path) -> MemoryHbase:
    """An HBase that has a spool's events, which stay there too."""
    copy = spool.with_name(f"{spool.name}-copy")
    shutil.copytree(spool, copy)
    hbase = MemoryHbase()
    sink = HbaseSink(Spool(copy), hbase, settle_s=0)
    while sink.step():
        pass
    return hbase


def test_a_complete_show_has_no_differences(
    tmp_path: Path, server: PostgresServer, postgres: psycopg.Connection[Any]
) -> None:
    write_all_kinds(tmp_path)
    ship_events(tmp_path, server)
    hbase = stored(tmp_path)
    found = check.check(postgres, lambda: hbase, SHOW, silent)
    assert found.is_complete
    assert found.rows + found.odd == found.stored == 20


def test_missing_events_are_named_and_added_from_hbase(
    tmp_path: Path, server: PostgresServer, postgres: psycopg.Connection[Any]
) -> None:
    write_all_kinds(tmp_path)
    hbase = stored(tmp_path)
    ship_events(tmp_path, server)
    before = content(postgres)
    gone = [row[0] for row in postgres.execute("DELETE FROM events WHERE pos_ms > 1000 RETURNING id")]
    gone += [row[0] for row in postgres.execute("DELETE FROM odd WHERE reason LIKE 'a number%' RETURNING id")]
    gone = [each for each in gone if each != event(2)[7:33].decode()]  # of the other show
    found = check.check(postgres, lambda: hbase, SHOW, silent)
    assert (found.missing, found.missing_ids, found.extra) == (len(gone), sorted(gone), 0)

    for show in (SHOW, "news"):
        rebuild.rebuild(postgres, show, rebuild.stored_lines(lambda: hbase, show), silent)
    assert check.check(postgres, lambda: hbase, SHOW, silent).is_complete
    assert content(postgres) == before


def content(postgres: psycopg.Connection[Any]) -> list[Any]:
    """Every row, but for when an odd event was noticed."""
    return [
        *postgres.execute("SELECT events::text FROM events ORDER BY show_id, id").fetchall(),
        *postgres.execute("SELECT show_id, id, digest, reason, event FROM odd ORDER BY show_id, id, digest").fetchall(),
    ]


def test_events_that_hbase_lacks_are_named(
    tmp_path: Path, server: PostgresServer, postgres: psycopg.Connection[Any]
) -> None:
    Writer(tmp_path).write(event(1), event(2)).seal()
    hbase = stored(tmp_path)
    Writer(tmp_path, 2).write(event(3)).seal()
    ship_events(tmp_path, server, until="3:0")
    found = check.check(postgres, lambda: hbase, SHOW, silent)
    assert (found.missing, found.extra, found.extra_ids) == (0, 1, [event(3)[7:33].decode()])


def test_a_dropped_show_is_restored_completely(
    tmp_path: Path, server: PostgresServer, postgres: psycopg.Connection[Any]
) -> None:
    Writer(tmp_path).write(event(1), event(2)).write(event(3, show="news")).seal()
    hbase = stored(tmp_path)
    ship_events(tmp_path, server)
    server.run("tidy.sh.j2", keep=1)
    rebuild.rebuild(postgres, SHOW, rebuild.stored_lines(lambda: hbase, SHOW), silent)
    assert check.check(postgres, lambda: hbase, SHOW, silent).is_complete
    Writer(tmp_path, 2).write(event(4)).seal()
    ship_events(tmp_path, server, until="3:0")
    assert postgres.execute("SELECT count(*) FROM events WHERE show_id = %s", [SHOW]).fetchone() == (3,)


def test_a_gap_is_closed_when_each_of_its_shows_was_rebuilt(
    tmp_path: Path, server: PostgresServer, postgres: psycopg.Connection[Any]
) -> None:
    first = Writer(tmp_path).write(event(1)).write(event(2, show="news")).seal()
    hbase = stored(tmp_path)
    first.unlink()
    Writer(tmp_path, 2).write(event(3)).seal()
    ship_events(tmp_path, server, until="3:0")
    assert rebuild.close_gaps(postgres, hbase) == {SHOW, "news"}
    for show, left in ((SHOW, {"news"}), ("news", set())):
        rebuild.rebuild(postgres, show, rebuild.stored_lines(lambda: hbase, show), silent)
        assert rebuild.close_gaps(postgres, hbase) == left
    assert postgres.execute("SELECT FROM gaps").fetchall() == []
    assert check.check(postgres, lambda: hbase, "news", silent).is_complete


def test_shows_that_lack_events_are_found_without_a_gap(
    tmp_path: Path, server: PostgresServer, postgres: psycopg.Connection[Any]
) -> None:
    """As after a restore: the warehouse is new, and has one late event."""
    writer = Writer(tmp_path)
    for number, show in enumerate(["old", "sport", "news", SHOW]):
        writer.write(event(number, show=show), event(number + 10, show=show), received_ms=1_700_000_000_000 + number)
    writer.seal()
    hbase = stored(tmp_path)
    rebuild.rebuild(postgres, "news", [event(2, show="news")], silent)
    assert rebuild.incomplete_shows(postgres, lambda: hbase, 3, silent) == (["sport", "news", SHOW], ["old"])
    for show in ("sport", "news", SHOW):
        rebuild.rebuild(postgres, show, rebuild.stored_lines(lambda: hbase, show), silent)
    server.run("tidy.sh.j2", keep=2)
    assert rebuild.incomplete_shows(postgres, lambda: hbase, 2, silent) == ([], ["old"])


def test_an_answer_as_csv_has_no_formula_unless_it_must_be_exact(capsys: pytest.CaptureFixture[str]) -> None:
    for exact, line in ((False, '\'=1+1,"u\r2",-5'), (True, '=1+1,"u\r2",-5')):
        verb.print_rows(["a", "b", "c"], [("=1+1", "u\r2", -5)], True, Console(), exact)
        assert capsys.readouterr().out == "\ufeff" * (not exact) + f"a,b,c\n{line}\n"


def test_an_answer_is_a_table_csv_or_json(capsys: pytest.CaptureFixture[str]) -> None:
    head, rows = ["type", "data", "on"], [("vote", {"a": 1}, True), ('a "b"', None, False)]
    verb.print_rows(head, rows, False, Console())
    assert capsys.readouterr().out.splitlines() == [
        "type   data      on",
        'vote   {"a": 1}  true',
        'a "b"            false',
    ]
    verb.print_rows(head, rows, True, Console(), exact=True)
    assert capsys.readouterr().out.splitlines() == ["type,data,on", 'vote,"{""a"": 1}",true', '"a ""b""",,false']
    verb.print_rows(head, rows, False, Console(as_json=True))
    assert json.loads(capsys.readouterr().out) == {
        "columns": head,
        "rows": [["vote", {"a": 1}, True], ['a "b"', None, False]],
    }


def test_an_integer_of_any_length_can_be_read() -> None:
    assert loads(f'{{"short": 17, "long": {"9" * 5000}}}') == {"short": 17, "long": "9" * 5000}
