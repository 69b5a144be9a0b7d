"""Spark and DuckDB compute the same tables of the same shows, and a run of Spark's that fails changes nothing."""

from collections.abc import Iterator
from pathlib import Path
from typing import Any

import duckdb
import pytest

from primetime.agents.audience import parquet, swap
from primetime.agents.audience.settle import settle
from primetime.artifacts.bundle import SPARK, wheels
from primetime.core.errors import PrimetimeError
from primetime.data.storage.warehouse.audiences import Audience, Shows, Suggestions
from primetime.shows.rehearsal.seeding import seed_events
from tests.support.broadcasts import config, event, put
from tests.support.servers.postgres_server import PostgresServer

pytestmark = pytest.mark.release  # its wheel is 500 MB

SHOWS = ("quiz-20261031", "quiz-20261107", "quiz-20261114")  # the last one is what `demo` seeds
OPENED, ITEM = "it's \\ that", 'it\'s \\ "an" item'
HARD = [1.50, 10**30, True, None, {"x": [1, 2.50]}, "Ünï 👍", "\\", 'a "quote"', "", "plain"]
AUDIENCES = {
    "regulars": Audience(did=("vote", "answer"), at_least=2, within=Shows(last=2)),
    "new": Audience(within=Shows(this=True), without=Shows(last=2)),
    "o'ne \\ of": Audience(did=(OPENED,)),
    "voters": Audience(sql="SELECT viewer FROM viewer_shows WHERE votes > 1 AND viewer IN (SELECT viewer FROM did)"),
}


@pytest.fixture(scope="module")
def warehouse() -> Iterator[PostgresServer]:
    """The seeded show and two before it, with friends, and viewers who open things that are hard to read."""
    server = PostgresServer()
    opened = [
        event(number, "quiz-1", f"u-{number % 17}", OPENED, number, **{ITEM: {ITEM: HARD[number * number % 10]}})
        for number in range(60)
    ]
    with server.connect() as postgres:
        put(postgres, [text.decode() for show in SHOWS for text in seed_events.events(show, 1)] + opened)
        postgres.execute("UPDATE events SET verified = pos_ms % 7 > 1, received_ms = 1 WHERE pos_ms % 7 > 0")
        postgres.execute(
            "INSERT INTO friends SELECT DISTINCT a.viewer, b.viewer FROM events AS a JOIN events AS b "
            "ON b.show_id = a.show_id AND b.pos_ms = a.pos_ms + 1 AND b.viewer <> a.viewer"
        )
    yield server
    server.remove()


@pytest.fixture(scope="module")
def folder(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """The warehouse's Parquet files, which must last as long as it does."""
    return tmp_path_factory.mktemp("warehouse")


def tables(server: PostgresServer) -> dict[str, list[Any]]:
    with server.connect() as postgres:
        return {table: postgres.execute(f"SELECT * FROM {table} ORDER BY 1, 2").fetchall() for table in swap.TABLES}


@pytest.fixture(scope="module")
def spark() -> Iterator[Path]:
    with pytest.MonkeyPatch.context() as patch:
        patch.setenv("JAVA_TOOL_OPTIONS", "-XX:TieredStopAtLevel=1")  # compiling well takes longer than so few events
        yield wheels(SPARK.lock, builder=SPARK.builder)


def test_both_engines_give_the_same_rows(warehouse: PostgresServer, folder: Path, spark: Path) -> None:
    declared: dict[str, Any] = {"audiences": AUDIENCES, "suggestions": Suggestions(OPENED, (ITEM, ITEM))}
    settle(config(warehouse, folder, **declared), [*SHOWS, "quiz-1"])
    first, old = parquet.file_of(folder, "quiz-1"), folder / "old"  # as version 0.6.0 wrote it
    events = f"SELECT * EXCLUDE (verified, received_ms) FROM {parquet.source(first)}"
    duckdb.execute(f"COPY ({events}) TO '{old}' (FORMAT parquet)")
    old.replace(first)
    settle(config(warehouse, folder, **declared), [])
    by_duckdb = tables(warehouse)
    assert all(by_duckdb.values())
    assert settle(config(warehouse, folder, spark=spark, **declared), []).wrong == {}
    assert tables(warehouse) == by_duckdb


def test_without_java_it_says_so_and_changes_nothing(
    warehouse: PostgresServer, folder: Path, spark: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    settle(config(warehouse, folder), [SHOWS[0]])
    before = tables(warehouse)
    monkeypatch.setenv("JAVA_HOME", str(folder))
    with pytest.raises(PrimetimeError, match=r"Spark: .*all tables are as they were"):
        settle(config(warehouse, folder, spark=spark), [SHOWS[1]])
    assert tables(warehouse) == before
