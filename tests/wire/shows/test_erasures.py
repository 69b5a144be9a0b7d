"""`forget` and `show delete`, alone and beside writers. Redis and PostgreSQL are real, and HBase is in memory.

The warehouse's host only notes its jobs, and no server's files are cleared.
"""

import json
import sys
from dataclasses import replace
from importlib import import_module

import psycopg
import pytest

from primetime.archive import shows as archived
from primetime.archive.places import Folder
from primetime.cli import _parser
from primetime.core.console import Console
from primetime.core.errors import NotAsDeclared, UsageError
from primetime.core.refusals import DataProtected
from primetime.inventory import guard_record
from primetime.inventory.model import HostAccess, Inventory
from primetime.ledger import dead_letters, reconcile
from primetime.ledger.warehouse import rebuild
from primetime.shows import forget_viewer
from primetime.shows.audience import friends
from primetime.storage.spool.directory import SegmentId
from primetime.storage.tables import erasures, forgotten
from primetime.storage.tables.dead_letters import DeadLetter
from tests.support.backups import SOURCE, STORE_TOPOLOGY, Store
from tests.support.servers.postgres_server import PostgresServer
from tests.support.servers.redis_server import RedisServer
from tests.support.shipping import RECEIVED_MS, SHOW, vote

pytestmark = [pytest.mark.quick, pytest.mark.usefixtures("no_local_hosts")]

OLD = "quiz-20261114"  # SHOW is declared
COMMANDS = ("forget", "show", "show_delete", "backup", "restore", "archive", "ledger", "warehouse")


class Cluster:
    """Anna and Ben have an event in each of two shows."""

    def __init__(self, folder, patch, capsys, redis, postgres):
        self.folder, self.patch, self._capsys, self.server = folder, patch, capsys, postgres
        self.hbase, self.redis, self.job_exit = Store(), redis.client(), 0
        patch.chdir(folder)
        patch.setenv("PRIMETIME_HOME", str(folder / "home"))
        (folder / "t.yml").write_text(
            f"{STORE_TOPOLOGY}  data: {{roles: [redis, warehouse], count: 1, memory_mb: 2048}}\n"
        )
        located = dict.fromkeys(("store-1", "data-1"), HostAccess("127.0.0.1", "", "", ""))
        stand_ins = {
            "hbase_of": lambda _: self.hbase,
            "client_of": lambda _: redis.client("controller"),
            "warehouse_of": lambda _: postgres.connect("controller"),
            "live": lambda topology: Inventory(topology, located, "127.0.0.0/24", ()),
            "using": lambda inventory, *_: inventory,
            "job": lambda _, *words: [
                "sh",
                "-c",
                f'echo "$@" $(cat) >>jobs; echo 7; exit {self.job_exit}',
                "-",
                *words,
            ],
        }
        self._commands = {name: import_module(f"primetime.cli.{name}") for name in COMMANDS}
        for name, module in list(sys.modules.items()):
            if name.startswith(("primetime.cli.", "primetime.workflows.", "primetime.shows.")):
                for function in stand_ins.keys() & vars(module).keys():
                    patch.setattr(module, function, stand_ins[function])
        patch.setattr(
            "primetime.storage.hbase.admin.create_table", lambda *words: self.hbase.tables.setdefault(words[2], {})
        )
        patch.setattr("primetime.shows.leftovers.clear", lambda *_: [])
        patch.setattr(forgotten, "PROPAGATION_S", 0)
        self.printed = []
        patch.setattr(Console, "print", lambda _, text: self.printed.append(text))
        self.redis.flushall()
        postgres.empty()
        with postgres.connect("controller") as connection:
            for show in (OLD, SHOW):
                rebuild.rebuild(connection, show, self.hbase.ship(show, "anna", "ben"), len)

    def run(self, line):
        words = [*line.split(), "-t", "t.yml"]
        code = self._commands[words[0]].run(_parser(words).parse_args(words), Console(as_json=True))
        output = self._capsys.readouterr().out
        return {**json.loads(output.splitlines()[-1]), "exit": code}

    def before(self, owner, name, line, when=lambda *_: True):
        """Run a command to its successful end, when another one is about to call a function."""
        function, lines = getattr(owner, name), [line]

        def interrupted(*arguments):
            if lines and when(*arguments):
                assert self.run(lines.pop())["exit"] == 0
            return function(*arguments)

        self.patch.setattr(owner, name, interrupted)

    def stored(self):
        return sorted((event["show"], event["user"]) for event in map(json.loads, self.hbase.events()))

    def sql(self, statement):
        with self.server.connect() as postgres:
            return postgres.execute(statement).fetchall()

    def lose_the_store(self):
        self.run("backup --to backups")
        self.hbase = Store()


@pytest.fixture(scope="module")
def servers(tmp_path_factory):
    redis, postgres = RedisServer(tmp_path_factory.mktemp("erase")), PostgresServer()
    yield redis, postgres
    redis.kill()
    postgres.remove()


@pytest.fixture
def cluster(tmp_path, monkeypatch, capsys, servers):
    return Cluster(tmp_path, monkeypatch, capsys, *servers)


FORGET, DELETE = "forget anna --yes", f"show delete {OLD} --yes"
REMAINS = {FORGET: [(OLD, "ben"), (SHOW, "ben")], DELETE: [(SHOW, "anna"), (SHOW, "ben")]}


def test_forget_names_the_viewers_without_data_and_erases_only_with_yes(cluster):
    cluster.hbase.add_letter(SHOW, "cleo")
    cluster.sql("UPDATE events SET viewer = 'dora' WHERE viewer = 'ben' RETURNING 1")
    (cluster.folder / "names").write_text("\ufeffBen\nanna\u200b\n\ufeffcleo\ufeffdora\n")  # three files, joined
    with pytest.raises(UsageError, match="needs --yes"):
        cluster.run("forget --file names")
    for option, stored, letters, rows in (("--dry-run --yes", 4, 1, 4), ("--yes", 2, 0, 0)):
        result = cluster.run(f"forget --file names {option}")
        assert (result["exit"], result["without_data"], result["dead_letters"], result["warehouse_rows"]) == (
            0,
            ["Ben"],
            1,
            4,
        )
        assert "3 of 4 names had data" in cluster.printed and any(text.endswith(":\n  Ben") for text in cluster.printed)
        assert [*map(len, (cluster.stored(), cluster.hbase.letters(), cluster.sql("TABLE events")))] == [
            stored,
            letters,
            rows,
        ]
    job, _, names = (cluster.folder / "jobs").read_text().partition(" --list ")
    assert (job, sorted(json.loads(names)), result["warehouse_files"]) == ("forget", ["Ben", "anna", "cleo", "dora"], 7)


@pytest.mark.parametrize("erasure", REMAINS)
@pytest.mark.parametrize("table", ["events", "ledger"], ids=["before the events", "after the events"])
def test_a_restore_applies_an_erasure_that_ran_beside_it_and_reports_no_loss(cluster, erasure, table):
    cluster.sql("INSERT INTO friends VALUES ('ben', 'anna') RETURNING 1")
    cluster.sql(f"INSERT INTO rundown VALUES ('{OLD}', 0, 9, 'Hello') RETURNING 1")
    cluster.lose_the_store()
    cluster.server.empty()
    cluster.before(cluster.hbase, "put", erasure, lambda name, _: name == table)
    result = cluster.run("restore --from backups")
    assert (result["failures"], result["events"], result["erased"], cluster.stored()) == ([], 2, 2, REMAINS[erasure])
    assert [len(cluster.sql(f"TABLE {name}")) for name in ("friends", "rundown")] == [
        erasure != FORGET,
        erasure != DELETE,
    ]


def test_a_restore_stops_writing_a_forgotten_viewer_and_erases_the_rest_at_ctrl_c(cluster):
    def interrupt(table, _):
        if table == "ledger":
            assert cluster.stored() == [(OLD, "anna"), *REMAINS[FORGET]]
            raise KeyboardInterrupt

    cluster.lose_the_store()
    cluster.patch.setattr(erasures, "WATCH_S", 0)
    cluster.before(cluster.hbase, "put", FORGET, lambda table, _: table == "events")
    cluster.before(cluster.hbase, "put", "", interrupt)
    with pytest.raises(KeyboardInterrupt):
        cluster.run("restore --from backups")
    assert cluster.stored() == REMAINS[FORGET]


def test_a_replay_applies_an_erasure_that_ran_beside_it(cluster):
    for number, user in enumerate(("anna", "cleo")):
        letter = DeadLetter(SegmentId(SOURCE, 1), number, 0, RECEIVED_MS, vote(number, user, "a", 1), "id")
        cluster.hbase.put("deadletters", {letter.row(): letter.cells()})
    cluster.before(dead_letters, "_store", FORGET)
    cluster.run("ledger deadletters replay")
    assert cluster.stored() == [*REMAINS[FORGET], (SHOW, "cleo")]
    assert (cluster.redis.hkeys(f"vote:{SHOW}:final"), cluster.redis.hget(f"tally:{SHOW}:final", "a")) == (
        ["cleo"],
        "1",
    )


def test_a_recount_does_not_bring_back_the_counts_of_a_deleted_show(cluster):
    cluster.redis.set(f"total:{OLD}", 9)
    cluster.before(reconcile, "_apply", DELETE)
    cluster.run("ledger reconcile --apply")
    assert sorted(cluster.redis.keys("*quiz*")) == [f"count:{SHOW}", f"total:{SHOW}"]


@pytest.mark.parametrize(("erasure", "viewers"), [(FORGET, [("ben",)]), (DELETE, [])])
def test_a_rebuild_does_not_bring_back_what_was_erased_beside_it(cluster, erasure, viewers):
    cluster.server.empty()
    cluster.before(rebuild, "store", erasure)
    cluster.run(f"warehouse rebuild {OLD}")
    assert cluster.sql("SELECT viewer FROM events") == viewers


def test_an_archive_lacks_a_viewer_who_was_forgotten_while_it_was_written(cluster):
    cluster.before(Folder, "write", FORGET)
    assert cluster.run(f"archive {OLD} --to archive")["events"] == 1
    assert [*map(forgotten.viewer_of, archived.read(OLD, Folder(cluster.folder / "archive")))] == ["ben"]


def test_a_show_that_is_deleted_while_it_is_read_is_not_archived(cluster):
    cluster.before(archived, "_Part", DELETE)
    with pytest.raises(NotAsDeclared, match="was deleted while it was read"):
        cluster.run(f"archive {OLD} --to archive")
    assert not (cluster.folder / "archive").exists()


def test_forget_waits_for_an_import_of_friends(cluster):
    with cluster.server.connect("controller") as importing, cluster.server.connect("controller") as forgetting:
        forgetting.execute("SET lock_timeout = 1")
        with importing.transaction(), pytest.raises(psycopg.errors.LockNotAvailable):
            friends.store(importing, [("ben", "anna")])
            forget_viewer.list_in_warehouse(forgetting, forgotten.add(cluster.hbase, "t", "anna"))


def test_protect_data_keeps_a_recorded_show_but_not_a_viewer(cluster):
    def record(topology, *_):
        return guard_record.GuardRecord.declared_by(replace(topology, shows=(OLD, SHOW), protect_data=True))

    cluster.patch.setattr(guard_record, "read", record)
    with pytest.raises(DataProtected, match="last applied topology"):
        cluster.run(DELETE)
    assert cluster.run(FORGET)["exit"] == 0 and cluster.stored() == REMAINS[FORGET]
