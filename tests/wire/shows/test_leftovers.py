"""An erased viewer is in no file of Redis or PostgreSQL, and friends and rundowns return with a restore."""

import subprocess
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import psycopg
import pytest

from primetime.data.archive.places import Folder
from primetime.data.backup import backup_set, coverage, imported, left_out, manifest
from primetime.data.backup.erased_cells import without
from primetime.data.backup.taking import Options
from primetime.data.backup.vault import Vault
from primetime.shows.erasure import forget_viewer, leftovers
from primetime.shows.erasure.forget_counts import find_ballots
from tests.support.archived_show import quiet
from tests.support.backups import KEY, TOPOLOGY, Store, back_up
from tests.support.broadcasts import deliver, votes
from tests.support.polls import ballot
from tests.support.servers.postgres_server import PostgresServer
from tests.support.servers.redis_server import RedisServer
from tests.support.waiting import wait_for

pytestmark = pytest.mark.release

ANNA = "anna-karenina"


@pytest.fixture(scope="module")
def server() -> Iterator[PostgresServer]:
    server = PostgresServer()
    yield server
    server.remove()


def files_with_anna(folder: Path) -> list[str]:
    found = subprocess.run(["grep", "-rlF", ANNA, "."], cwd=folder, capture_output=True, text=True)
    return found.stdout.split()


def test_redis_files_lose_a_deleted_vote(tmp_path: Path) -> None:
    server = RedisServer(tmp_path)
    try:
        client = server.client("controller")
        client.hset("vote:quiz:final", mapping={ANNA: "a", "ben": "b"})
        assert any(find_ballots(client, [ANNA]))
        client.hdel("vote:quiz:final", ANNA)
        assert files_with_anna(tmp_path)
        leftovers.rewrite_append_only_files([client])
        wait_for(lambda: not files_with_anna(tmp_path), "Redis has removed its old file")
        assert client.hgetall("vote:quiz:final") == {"ben": "b"}
    finally:
        server.kill()


def test_postgresql_s_tables_statistics_and_log_lose_a_deleted_viewer(server: PostgresServer) -> None:
    deliver(server, votes(**{ANNA: "12", "ben": "12"}))
    with server.connect("controller") as postgres:
        postgres.execute("INSERT INTO friends VALUES (%(a)s, 'ben'), (%(a)s, 'cleo')", {"a": ANNA})
        postgres.execute("ANALYZE friends")
        forget_viewer.from_warehouse(postgres, ANNA)
        postgres.execute("DELETE FROM friends")
        assert files_with_anna(server.folder / "data")
        psql = ["psql", "-X", "-q", "-v", "ON_ERROR_STOP=1", server.conninfo("postgres")]
        subprocess.run(psql, input=leftovers.CLEAR_POSTGRES, text=True, stdout=subprocess.DEVNULL, check=True)
        assert files_with_anna(server.folder / "data") == []
        assert postgres.execute("SELECT viewer FROM events").fetchall() == [("ben",)] * 2


def test_only_the_viewers_shows_are_rewritten_also_by_a_repeated_erasure(server: PostgresServer) -> None:
    def rewritten() -> list[str]:
        query = "SELECT show_id, pg_relation_filenode('events_' || number) FROM shows"
        before = set(postgres.execute(query))
        psql = ["psql", "-X", "-q", "-v", "ON_ERROR_STOP=1", server.conninfo("postgres")]
        subprocess.run(psql, input=leftovers.CLEAR_POSTGRES, text=True, stdout=subprocess.DEVNULL, check=True)
        return sorted(show for show, _ in set(postgres.execute(query)) - before)

    server.empty()
    deliver(server, [ballot(ANNA, "a", show="hers").decode(), ballot("ben", "a", show="other").decode()])
    with server.connect("controller") as postgres:
        assert [forget_viewer.from_warehouse(postgres, ANNA) for _ in range(2)] == [1, 0]
        assert rewritten() == ["hers"]
        assert not postgres.execute("SELECT FROM shows WHERE has_erased_rows").rowcount


def test_friends_and_rundowns_survive_an_empty_or_failing_warehouse(server: PostgresServer, tmp_path: Path) -> None:
    def failing() -> psycopg.Connection[Any]:
        return psycopg.connect(host=str(tmp_path))

    store, vault, options = Store(), Vault(Folder(tmp_path), KEY), Options(warehouse=lambda: server.connect("reader"))
    server.empty()
    with server.connect() as postgres:
        postgres.execute("INSERT INTO friends VALUES ('ben', 'Zoë'), ('ben', 'anna'), ('anna', 'ben')")
        postgres.execute("INSERT INTO rundown VALUES ('quiz', 0, 5000, 'Héllo'), ('news', 0, 9, 'Weather')")
    assert back_up(store, vault, keep=1, options=options).warnings == []
    server.empty()
    assert "has no friends" in back_up(store, vault, keep=1, options=options).warnings[0]
    assert "warehouse failed" in back_up(store, vault, keep=1, options=Options(warehouse=failing)).warnings[0]
    back_up(store, vault, keep=1)  # the topology has no warehouse at present
    store.forget("anna", vault)
    store.delete_show("news", vault)
    backup = backup_set.restore(Store(), vault, backup_set.read(vault, TOPOLOGY), quiet)
    friends, rundown = (
        list(without(backup.erased, table, "", backup_set.cells_of(vault, backup.warehouse[table])))
        for table in (imported.FRIENDS, imported.RUNDOWN)
    )
    with server.connect("controller") as postgres:
        for added in (1, 0):
            assert imported.restore_friends(postgres, friends) == imported.restore_rundowns(postgres, rundown) == added
        assert postgres.execute("SELECT * FROM friends").fetchall() == [("ben", "Zoë")]
        assert postgres.execute("SELECT * FROM rundown").fetchall() == [("quiz", 0, 5000, "Héllo")]


def test_imports_are_only_copies_until_a_backup_has_them(server: PostgresServer, tmp_path: Path) -> None:
    server.empty()
    vault = Vault(Folder(tmp_path), KEY)
    none = manifest.Backup(TOPOLOGY, 0)
    with server.connect("controller") as postgres:
        assert coverage.list_lacking_imports(postgres, None, none, ()) == []
        postgres.execute("INSERT INTO friends VALUES ('ben', 'Zoë'), ('ben', 'anna')")
        postgres.execute("INSERT INTO rundown VALUES ('quiz', 0, 5000, 'Héllo'), ('seeded', 0, 9, 'Weather')")
        both = ["the imported friends", "the rundown of quiz"]
        assert coverage.list_lacking_imports(postgres, None, none, ["seeded"]) == both
        backup = back_up(Store(), vault, options=Options(warehouse=server.connect)).backup
        assert coverage.list_lacking_imports(postgres, vault, backup, ()) == []
        postgres.execute("INSERT INTO friends VALUES ('ben', 'Ada')")
        postgres.execute("UPDATE rundown SET part = 'Hello' WHERE show_id = 'quiz'")
        assert coverage.list_lacking_imports(postgres, vault, backup, ()) == both


def test_every_table_of_the_warehouse_is_derived_imported_or_named(server: PostgresServer) -> None:
    with server.connect("controller") as postgres, postgres.transaction(force_rollback=True):
        postgres.execute("SELECT lane.open_show('quiz')")
        postgres.execute("CREATE TEMPORARY TABLE scratch ()")
        of_fixture = "the database untouched"
        assert left_out.list_in_warehouse(postgres) == [of_fixture]
        postgres.execute("CREATE TABLE winners (); CREATE SCHEMA team; CREATE TABLE team.friends ()")
        postgres.execute("CREATE VIEW team.votes AS SELECT * FROM events")
        named = [of_fixture, "the table public.winners", "the table team.friends", "the view team.votes"]
        assert left_out.list_in_warehouse(postgres) == named
