"""A forgotten viewer does not return after a resend, a rebuild, a restore or the next settling of a show."""

import os
from base64 import urlsafe_b64encode
from collections.abc import Iterator
from pathlib import Path

import duckdb
import pytest

from primetime.agents.audience import parquet
from primetime.agents.audience.forget import forget
from primetime.agents.audience.settle import settle
from primetime.agents.shipper import forgotten_cache
from primetime.agents.shipper.hbase_sink import HbaseSink
from primetime.data.archive.places import Folder
from primetime.data.backup import backup_set
from primetime.data.backup.vault import Vault
from primetime.data.storage.spool.directory import Spool
from primetime.data.storage.tables import forgotten
from primetime.shows.erasure import forget_viewer
from primetime.shows.ledger.warehouse import rebuild
from tests.support.broadcasts import WEEKS, config, deliver, opened, votes
from tests.support.hbase.memory_hbase import ReadHbase
from tests.support.servers.postgres_server import PostgresServer
from tests.support.shipping import Writer

ANNA = 'an"na Ünï'


@pytest.fixture(scope="module")
def server() -> Iterator[PostgresServer]:
    server = PostgresServer()
    yield server
    server.remove()


def quiet(_: str) -> None: ...


def test_a_forgotten_viewer_does_not_return_after_a_rebuild_and_a_resend(
    server: PostgresServer, tmp_path: Path
) -> None:
    lines = [*votes(**{ANNA: "12", "ben": "123"}), *opened(**{ANNA: "x", "ben": "xy", "cleo": "x"})]
    hbase, files = ReadHbase(), config(server, tmp_path / "shows")
    for line in lines:
        hbase.store(line.encode())
    deliver(server, lines)
    settle(files, list(WEEKS))
    with server.connect("controller") as postgres:
        listed = forgotten.add(hbase, "demo", ANNA)
        forget_viewer.list_in_warehouse(postgres, listed)
        events = forget_viewer.find_events(hbase, {ANNA}, quiet)
        assert sorted(event.show for event in events) == ["quiz-1", "quiz-2", "quiz-4"]
        forget_viewer.from_hbase(hbase, events)
        assert forget_viewer.from_warehouse(postgres, ANNA, "o'neill") == 3
        assert forget(files, ANNA, "o'neill") == 3

        rebuild.rebuild(postgres, "quiz-1", map(str.encode, votes(**{ANNA: "1"})), quiet)  # as if HBase still had it
        settle(files, list(WEEKS))
        for table in ("events", "viewer_shows", "viewer_items", "audience_members", "suggestions", "answers"):
            question = f"SELECT count(*) FILTER (WHERE viewer = %s), count(*) > 0 FROM {table}"
            assert postgres.execute(question.encode(), [ANNA]).fetchone() == (0, True), table
    spool = tmp_path / "spool"
    spool.mkdir()
    Writer(spool).write(*map(str.encode, lines)).seal()  # every phone sends everything again
    sink = HbaseSink(Spool(spool), hbase, forgotten=forgotten_cache.from_hbase(hbase, tmp_path))
    while sink.step():
        pass
    assert ANNA not in {forgotten.viewer_of(event) for event in hbase.events()}
    assert len(hbase.events()) == len(lines) - 3
    files_of = [str(parquet.file_of(files.parquet, show)) for show in WEEKS[:3]]
    assert duckdb.execute("SELECT DISTINCT viewer FROM read_parquet(?)", [files_of]).fetchall() == [("ben",)]


def test_the_ledger_counts_discarded_resends_separately(tmp_path: Path) -> None:
    hbase = ReadHbase()
    forgotten.add(hbase, "demo", "anna")
    segment = Writer(tmp_path).write(*map(str.encode, votes(anna="12", ben="1"))).seal()
    sink = HbaseSink(Spool(tmp_path), hbase, forgotten=forgotten_cache.from_hbase(hbase, tmp_path))
    while sink.step():
        pass
    row = hbase.ledger(segment.stem)
    assert (row["read"], row["stored"], row["dead"], row["forgotten"], row["state"]) == ("3", "1", "0", "2", "done")


def test_lanes_without_access_to_hbase_know_the_list(tmp_path: Path) -> None:
    hbase = ReadHbase()
    others = forgotten_cache.from_file(tmp_path)
    with pytest.raises(forgotten_cache.NoList):
        others.now()
    forgotten.add(hbase, "demo", "anna")
    forgotten_cache.from_hbase(hbase, tmp_path).now()
    events = list(map(str.encode, votes(anna="1", ben="1")))
    assert forgotten_cache.from_file(tmp_path).now().without(events) == events[1:]


def test_postgresql_knows_a_viewer_by_the_same_hash(server: PostgresServer) -> None:
    server.empty()
    listed = forgotten.add(ReadHbase(), "demo", ANNA)
    with server.connect() as postgres:
        forget_viewer.list_in_warehouse(postgres, listed)
        assert postgres.execute("SELECT lane.viewer_hash(%s)", [ANNA]).fetchone() == (listed.hash(ANNA),)


def test_backups_do_not_restore_a_forgotten_viewer(tmp_path: Path) -> None:
    hbase, vault = ReadHbase(), Vault(Folder(tmp_path), urlsafe_b64encode(os.urandom(32)).decode())
    for line in votes(anna="1", ben="1"):
        hbase.store(line.encode())
    hbase.count_read("quiz-1", b"a-w00-0000000001", 2)
    hbase.put("ledger", {b"a-w00-0000000001": [(b"stored:quiz-1", b"2", 1)]})
    old = backup_set.create_backup(hbase, vault, backup_set.Backup("t", 1), None, quiet)
    forgotten.add(hbase, "demo", "anna")
    forget_viewer.from_hbase(hbase, forget_viewer.find_events(hbase, {"anna"}, quiet))
    backup_set.restore(hbase, vault, old, quiet)
    assert len(hbase.events()) == 1
    new, fresh = backup_set.create_backup(hbase, vault, backup_set.Backup("t", 2), old, quiet), ReadHbase()
    assert new.events == 1
    backup_set.restore(fresh, vault, new, quiet)
    backup_set.restore(fresh, vault, old, quiet)  # the list came with the new one
    assert len(fresh.events()) == 1
