"""Whatever a collector accepts passes through every consumer: no event stops one, or changes another event.

The collector, Redis, PostgreSQL and DuckDB are real, and HBase is in memory.
"""

import io
import json
import shutil
import tempfile
from collections.abc import Iterator
from contextlib import nullcontext
from dataclasses import dataclass
from datetime import UTC, datetime, timedelta
from pathlib import Path
from types import SimpleNamespace
from typing import Any
from urllib.parse import quote

import duckdb
import pytest
from hypothesis import HealthCheck, Phase, given, seed, settings
from hypothesis import strategies as st

from primetime.agents.audience import parquet, read
from primetime.agents.audience.settle import settle
from primetime.agents.shipper.hbase_sink import HbaseSink
from primetime.agents.shipper.redis_sink import RedisSink
from primetime.cli import show_audience, warehouse_copy
from primetime.core.terminal.console import Console
from primetime.data.archive import shows as archive
from primetime.data.archive.databases.address import address
from primetime.data.archive.places import Folder
from primetime.data.backup import backup_set
from primetime.data.backup.vault import Vault
from primetime.data.storage.receipts import unwrap
from primetime.data.storage.spool.directory import Spool
from primetime.data.storage.tables.events import events, receipts
from primetime.data.storage.warehouse import csv_output
from primetime.data.storage.warehouse.audiences import Audience, Config
from primetime.shows.ledger.warehouse import check
from primetime.shows.polls.vote_results import results
from primetime.shows.report.page import page
from primetime.shows.report.summary import ReportData
from primetime.shows.report.time_range import Window
from primetime.shows.stage.audience_curve import AudienceCurve
from primetime.workflows.control import cluster_readers
from tests.support import broadcasts, seeds
from tests.support.generated_events import BODIES, Body, encode, extremes
from tests.support.servers.collector_server import Server, collector
from tests.support.servers.postgres_server import PORT, PostgresServer
from tests.support.servers.redis_server import RedisServer
from tests.support.shipper.warehouse_sink import ship_events
from tests.support.shipping import SHOW, MemoryHbase, Writer, event, vote

pytestmark = pytest.mark.release

LATER_SHOW = "quiz-20261128"
KEY = "A" * 43 + "="
PLAIN = [
    vote(1, "anna", "yes", 400_000),
    vote(2, "benno", "no", 400_000),
    event(3, "open", 5000, more=',"data":{"item":"news"}'),
]
POLLS = {"final": ("yes", "no")}
ROWS = (
    f"SELECT id, pos_ms, viewer, type, data::text, verified, received_ms FROM {{}} WHERE show_id = '{SHOW}' ORDER BY id"
)


@dataclass
class Servers:
    collector: Server
    postgres: PostgresServer
    redis: RedisServer


@pytest.fixture(scope="module")
def servers(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Servers]:
    postgres, redis = PostgresServer(), RedisServer(tmp_path_factory.mktemp("redis"))
    try:
        with collector() as running:
            yield Servers(running, postgres, redis)
    finally:
        postgres.remove()
        redis.kill()


def test_extreme_events_pass_through_every_consumer(servers: Servers) -> None:
    consume(servers, extremes())


def test_generated_events_pass_through_every_consumer(servers: Servers) -> None:
    @seed(seeds.seed)
    @settings(
        max_examples=6,
        database=None,
        deadline=None,
        phases=[Phase.generate],  # shrinking would take many minutes
        suppress_health_check=list(HealthCheck),
    )
    @given(st.lists(BODIES, min_size=25, max_size=40))
    def run(bodies: list[Body]) -> None:
        consume(servers, bodies)

    run()


def consume(servers: Servers, bodies: list[Body]) -> None:
    generated = [encode(100 + number, body) for number, body in enumerate(bodies)]
    for text in generated:
        assert servers.collector.post(b"[%b]" % text).status == 204, text[:300]
    sent = [PLAIN[0], *generated, *PLAIN[1:]]
    servers.postgres.empty()
    with tempfile.TemporaryDirectory() as name:
        folder = Path(name)
        (spool := folder / "spool").mkdir()
        Writer(spool).write(*sent, event(9, show=LATER_SHOW)).seal()
        check_live_page_and_report(servers.redis, spool, len(sent))
        ship_events(spool, servers.postgres, batch_events=5000)
        hbase = MemoryHbase()
        sink = HbaseSink(Spool(shutil.copytree(spool, folder / "copy")), hbase, settle_s=0)
        while sink.step():
            pass
        assert sorted(events(lambda: hbase, SHOW, 0, None)) == sorted(sent)
        config = broadcasts.config(servers.postgres, folder / "shows", audiences={"all": Audience()})
        rows = check_warehouse(servers.postgres, config, hbase, sent)
        check_exports(servers.postgres, config, rows, folder)
        check_backup(hbase, folder)
        check_archive(hbase, folder, sent)


def quiet(_: str) -> None: ...


def check_live_page_and_report(server: RedisServer, spool: Path, count: int) -> None:
    with server.client() as client, server.client("shipper") as shipper, pytest.MonkeyPatch.context() as patch:
        client.flushall()
        sink = RedisSink(Spool(spool), shipper, settle_s=0)
        while sink.step():
            pass
        patch.setattr(cluster_readers, "client_of", lambda *_: client)
        inventory: Any = SimpleNamespace(topology=SimpleNamespace(shows=[SHOW], timed=(), polls=POLLS))
        inventory.topology.in_group = lambda group: []
        counted = cluster_readers.Counts(inventory).read()
        polls = results(client, SHOW, POLLS)
    assert counted.total == count
    assert counted.poll and counted.poll.choices == (("no", 1), ("yes", 1))
    assert {result.poll: result.votes for result in polls}["final"] == {"yes": 1, "no": 1}
    now = datetime.now(UTC)
    report = page(
        ReportData(SHOW, "test", Window(now - timedelta(hours=1), now, "as asked for"), polls=polls), now, "test"
    )
    assert "final" in report and "<script>" not in report


def check_warehouse(server: PostgresServer, config: Config, hbase: MemoryHbase, sent: list[bytes]) -> list[Any]:
    """Return the show's rows."""
    with server.connect("controller") as postgres:
        assert check.check(postgres, lambda: hbase, SHOW, quiet).is_complete
        rows = postgres.execute(ROWS.format("events").encode()).fetchall()
        odd = {bytes(text) for (text,) in postgres.execute("SELECT event FROM odd")}
        assert odd <= set(sent) - set(PLAIN)
        originals = [json.loads(text, parse_int=str) for text in sent if text not in odd]
        expected = [(one["id"], int(one["pos_ms"]), one.get("user"), one.get("type", "unknown")) for one in originals]
        assert [row[:4] for row in rows] == sorted(expected)

        settled = settle(config, [SHOW, LATER_SHOW])
        assert settled.shows == {SHOW: len(rows), LATER_SHOW: 1}
        assert (settled.failed, settled.wrong, settled.warnings) == ({}, {}, [])
        answers = dict(postgres.execute("SELECT viewer, answer FROM answers").fetchall())
        assert answers.keys() == {row[2] for row in rows if row[2]} | {"u9+tv@example.org"}
        assert all(json.loads(answer)["viewer"] == viewer for viewer, answer in answers.items())
        assert postgres.execute("SELECT item FROM viewer_items WHERE viewer = 'u3+tv@example.org'").fetchall() == [
            ("news",)
        ]
        assert show_audience.print_audience(postgres, SHOW, [], Console(as_json=True)) == 0
        curve = AudienceCurve(lambda: nullcontext(postgres), [SHOW]).read()
        assert curve and curve.viewers[6] == 2
    return rows


def check_exports(server: PostgresServer, config: Config, rows: list[Any], folder: Path) -> None:
    with duckdb.connect() as duck:
        assert duck.execute(f"FROM {parquet.source(parquet.file_of(config.parquet, SHOW))}").fetchall() == rows
    output = io.BytesIO()
    read.export(config, SHOW, "csv", output)
    _, *exact = csv_output.parse(output.getvalue())
    assert exact == [["" if value is None else str(value) for value in row] for row in rows]
    escaped = list(csv_output.parse(b"\n".join(csv_output.Writer(exact=False).lines(exact))))
    assert [[cell.replace("'", "") for cell in row] for row in escaped] == [
        [cell.replace("'", "") for cell in row] for row in exact
    ]
    assert [
        cell for row in escaped for cell in row if cell.startswith(("=", "+", "@")) and not cell[1:].isdigit()
    ] == []

    with (folder / "answer.csv").open("wb") as answer:
        read.run_query(config, warehouse_copy.EVENTS.format(show=SHOW), answer)
    to = address(f"postgresql://controller@{quote(str(server.folder), safe='')}:{PORT}/warehouse")
    warehouse_copy.export(["cat", answer.name], SHOW, to, "copied", server.password, Console(quiet=True))
    with server.connect("controller") as postgres:
        assert postgres.execute(ROWS.format("copied").encode()).fetchall() == rows


def check_archive(hbase: MemoryHbase, folder: Path, sent: list[bytes]) -> None:
    place = Folder(folder / "archive")
    archive.write(receipts(lambda: hbase, SHOW), SHOW, place, quiet)
    assert sorted(set(map(unwrap, archive.read(SHOW, place)))) == sorted(sent)


def check_backup(hbase: MemoryHbase, folder: Path) -> None:
    vault, restored = Vault(Folder(folder / "backup"), KEY), MemoryHbase()
    backup = backup_set.create_backup(hbase, vault, backup_set.Backup("test", 1_700_000_000_000), None, quiet)
    backup_set.restore(restored, vault, backup, quiet)
    assert sorted(restored.events()) == sorted(hbase.events())
