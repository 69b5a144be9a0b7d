"""`forget` and `show delete`, alone and beside writers. Redis and PostgreSQL are real, and HBase is in memory.

The warehouse's host only notes its jobs, and no server's files are cleared.
"""

import json
import sys
import time
from dataclasses import replace
from importlib import import_module

import boto3
import psycopg
import pytest

from primetime.cli import _parser
from primetime.core.errors import NotAsDeclared, PrimetimeError, UsageError
from primetime.core.guards.refusals import CheckoutBehind
from primetime.core.paths import home
from primetime.core.terminal.console import Console
from primetime.data.archive import shows as archived
from primetime.data.archive.places import Folder
from primetime.data.storage.polls import in_redis
from primetime.data.storage.spool.directory import SegmentId
from primetime.data.storage.tables import digests, erasures, forgotten
from primetime.data.storage.tables.dead_letters import DeadLetter
from primetime.inventory.model import HostAccess, Inventory
from primetime.inventory.records import guard_record
from primetime.shows.audience import friends
from primetime.shows.erasure import forget_counts, forget_viewer
from primetime.shows.ledger import dead_letters, reconcile
from primetime.shows.ledger.warehouse import rebuild
from tests.support.aws.moto_server import REGION
from tests.support.backups import SOURCE, STORE_TOPOLOGY, Store
from tests.support.servers.postgres_server import PostgresServer
from tests.support.servers.redis_server import RedisServer
from tests.support.shipping import RECEIVED_MS, SHOW, vote

pytestmark = pytest.mark.usefixtures("no_local_hosts")

OLD = "quiz-20261114"  # SHOW is declared
COMMANDS = ("forget", "show", "show_delete", "backup", "restore", "archive", "ledger", "warehouse")


class Cluster:
    """Anna and Ben have an event in each of two shows."""

    def __init__(self, folder, patch, capsys, redis, postgres):
        self.folder, self.patch, self._capsys, self.server = folder, patch, capsys, postgres
        self.hbase, self.redis, self.job_end = Store(), redis.client(), ""
        patch.chdir(folder)
        patch.setenv("PRIMETIME_HOME", str(folder / "new" / "home"))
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
            "audience_command": lambda _, *words: [
                "sh",
                "-c",
                f'echo "$@" $([ $1 != forget ] || cat) >>jobs; echo 7; {self.job_end}',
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
            "primetime.data.storage.hbase.admin.create_table", lambda *words: self.hbase.tables.setdefault(words[2], {})
        )
        patch.setattr("primetime.shows.erasure.leftovers.clear", lambda *_: [])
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

        def interrupt_call(*arguments):
            if lines and when(*arguments):
                assert self.run(lines.pop())["exit"] == 0
            return function(*arguments)

        self.patch.setattr(owner, name, interrupt_call)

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
            assert cluster.stored() == sorted([(SHOW, "anna"), *REMAINS[FORGET]])  # the newest show comes first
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


def archived_viewers(cluster):
    return [json.loads(line)["event"]["user"] for line in archived.read(OLD, Folder(cluster.folder / "archive"))]


def test_an_archive_lacks_a_viewer_who_was_forgotten_while_it_was_written(cluster):
    cluster.before(Folder, "write", FORGET)
    assert cluster.run(f"archive {OLD} --to archive")["events"] == 1
    assert archived_viewers(cluster) == ["ben"]


def test_forget_names_an_archive_until_it_is_written_again(cluster):
    cluster.run(f"archive {OLD} --to archive")
    assert {path.stat().st_mode & 0o777 for path in (cluster.folder / "archive").rglob("*.gz")} == {0o600}
    for _ in range(2):  # the store has nothing of her the second time
        assert cluster.run(FORGET)["exit"] == 3
        assert f"archive/show={OLD} still has their events" in cluster.printed[-1]
    cluster.run(f"archive {OLD} --to archive")
    assert archived_viewers(cluster) == ["ben"]
    assert cluster.run(FORGET)["exit"] == 0


def test_forget_names_an_archive_in_a_bucket_until_it_is_written_again_or_gone(cluster, moto):
    client = boto3.client("s3", region_name=REGION, endpoint_url=moto.url)
    client.create_bucket(Bucket="evenings", CreateBucketConfiguration={"LocationConstraint": REGION})
    archive = f"archive {OLD} --to s3://evenings/shows --region {REGION}"
    cluster.run(archive)
    assert cluster.run(FORGET)["exit"] == 3
    assert f"s3://evenings/shows/show={OLD} still has their events" in cluster.printed[-1]
    cluster.run(archive)
    assert cluster.run(FORGET)["exit"] == 0
    for item in client.list_objects_v2(Bucket="evenings")["Contents"]:
        client.delete_object(Bucket="evenings", Key=item["Key"])
    client.delete_bucket(Bucket="evenings")
    assert cluster.run(FORGET)["exit"] == 0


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


def test_the_record_keeps_a_show_that_it_declares_but_not_a_viewer(cluster):
    def record(topology, *_):
        return guard_record.GuardRecord.declared_by(replace(topology, shows=(OLD, SHOW)))

    cluster.patch.setattr(guard_record, "read", record)
    with pytest.raises(CheckoutBehind, match="last applied topology"):
        cluster.run(DELETE)
    assert cluster.run(FORGET)["exit"] == 0 and cluster.stored() == REMAINS[FORGET]


def test_an_import_may_halve_the_friends_and_go_lower_only_on_request(cluster):
    pairs = [("ben", name) for name in "abcdef"]
    with cluster.server.connect("controller") as postgres:
        assert [friends.store(postgres, pairs[:number]).stored for number in (6, 3)] == [6, 3]
        with pytest.raises(UsageError, match="would replace 3"):
            friends.store(postgres, pairs[:1])
        assert (len(cluster.sql("TABLE friends")), friends.store(postgres, pairs[:1], allow_fewer=True).stored) == (
            3,
            1,
        )


def test_forget_reaches_ballots_and_odd_rows_and_fails_for_what_is_left(cluster):
    cluster.redis.hset(f"vote:{SHOW}:final", "anna", "1:A:a")
    with cluster.server.connect("controller") as postgres:
        rebuild.rebuild(postgres, SHOW, [vote(9, "anna", "a", 1).replace(b'"a"', rb'"\u0000"')], len)
    assert len(cluster.sql("TABLE odd")) == 1
    with cluster.patch.context() as patch:
        patch.setattr(forget_counts, "_send", lambda *_: None)
        patch.setattr(forget_viewer, "from_warehouse", lambda *_: 0)
        left = [failure.partition(":")[0] for failure in cluster.run(FORGET)["failures"]]
    assert left == ["ballots in Redis are left (1)", "rows in the warehouse are left (3)"]
    assert digests.written_off(cluster.hbase, OLD) and not digests.swept(cluster.hbase)
    assert cluster.run(FORGET)["exit"] == 0 and digests.swept(cluster.hbase)


def test_a_failure_on_the_warehouse_host_is_reported(cluster):
    cluster.job_end = "echo disk full >&2; exit 1"
    for erasure in ("forget cleo --yes", DELETE):
        cluster.hbase.ship(OLD, "dora")
        with pytest.raises(PrimetimeError, match="on the warehouse host: disk full"):
            cluster.run(erasure)


def test_old_shows_are_listed_with_all_their_data_and_deleted_only_with_yes(cluster):
    for show in (OLD, SHOW):
        cluster.hbase.put("ledger", {show.encode(): [(f"read:{show}".encode(), b"2", int(show[-8:]))]})
    cluster.redis.set(f"total:{OLD}", 2)
    in_redis.add(cluster.redis, {f"{OLD}::token-a": "{}"})
    (report := home() / "reports" / f"{OLD}.html").parent.mkdir(parents=True)
    report.touch()
    for words, refusal in (("--old", "how many shows to keep"), (SHOW, "is declared in")):
        with pytest.raises(UsageError, match=refusal):
            cluster.run(f"show delete {words} --yes")
    (file := cluster.folder / "t.yml").write_text(f"{file.read_text()}keep_shows: 1")
    for options in ("", "--yes --dry-run", "--yes"):
        [data] = cluster.run(f"show delete --old {options}")["shows"]
        assert [data[key] for key in ("show", "events", "redis_keys", "poll_records", "reports")] == [OLD, 2, 1, 1, 1]
    assert (cluster.stored(), report.exists()) == (REMAINS[DELETE], False)
    assert (cluster.folder / "jobs").read_text() == f"settle --remove {OLD}\n"


def test_keep_days_deletes_a_show_only_when_all_of_it_is_old_and_says_why_others_stay(cluster):
    cluster.patch.setattr("primetime.core.notices.send", (warnings := []).append)
    for row, show, time_ms in ((b"a", OLD, 1), (b"b", SHOW, 1), (b"new", OLD, int(time.time() * 1000))):
        cluster.hbase.put("ledger", {row: [(f"read:{show}".encode(), b"2", time_ms)]})
    (file := cluster.folder / "t.yml").write_text(f"{file.read_text()}keep_days: 30")
    assert cluster.run("show delete --old --yes")["shows"] == []
    for show, why in ((OLD, "also has newer events"), (SHOW, "is still declared")):
        assert f"{show} has events past keep_days, but stays because it {why}" in "".join(warnings)
    cluster.hbase.delete_rows("ledger", [b"new"])
    cluster.run("show delete --old --yes")
    assert cluster.stored() == REMAINS[DELETE]


def test_an_archive_loses_events_only_by_an_erasure_or_on_request_and_notices_an_emptied_folder(cluster):
    def archive(options=""):
        cluster.run(f"archive {OLD} --to archive {options}")
        return len(list(archived.read(OLD, Folder(cluster.folder / "archive"))))

    cluster.patch.setattr("primetime.core.notices.send", (warnings := []).append)
    [event] = cluster.hbase.ship(OLD, "cleo")
    forgotten.add(cluster.hbase, "t", "anna")  # `forget` has not deleted her yet
    assert archive() == 2
    cluster.hbase.lose(event)
    with pytest.raises(NotAsDeclared, match="--accept-loss"):
        archive()
    assert [archive("--accept-loss --dry-run"), archive("--accept-loss"), warnings] == [2, 1, []]
    (cluster.folder / "archive").rename("unmounted")
    assert archive() == 1 and "is empty now" in warnings[0]
