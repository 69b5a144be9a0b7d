"""Data from the first release of its format still opens. `NAME.expected.json` has what that release put in.

Backups, polls, the log sender's positions, Redis' keys, viewer tokens, the signal and the clients' storage are opened
beside the other tests of their readers. A path in a recording begins with /tmp/recorded.
"""

import json
import os
from hashlib import sha256

import duckdb
import pytest
from cryptography import x509
from cryptography.hazmat.primitives.serialization import load_pem_private_key

from primetime.agents.audience import parquet
from primetime.agents.stream_reader.checkpoints import Checkpoints
from primetime.artifacts import release as app
from primetime.certificates import packed
from primetime.converge.dry_run import saved_plan
from primetime.converge.put_back import kept_files
from primetime.converge.removal import record as roles_record
from primetime.data.archive import logs, shows
from primetime.data.archive.places import Folder
from primetime.data.storage.polls.records import parse_tokens
from primetime.data.storage.receipts import unwrap
from primetime.data.storage.spool import client_report, record
from primetime.data.storage.spool.directory import Kind, Spool
from primetime.drivers.nspawn import state
from primetime.drivers.processes.driver import ProcessDriver
from primetime.drivers.ssh import on_server
from primetime.drivers.ssh.login import Login, Server
from primetime.drivers.ssh.site import OURS, Site
from primetime.inventory.records import app_release, converge_record, guard_record, member_record
from primetime.inventory.records.cluster_state import state_of
from primetime.logs import archive_job
from primetime.shows.rehearsal.record import Record
from primetime.shows.rehearsal.rehearsal_report import RehearsalReport
from primetime.topology import load
from primetime.topology.parsing import hosts_from
from primetime.topology.secrets.keys import Key
from primetime.topology.secrets.store import Store
from primetime.workflows.data import kept_outside
from tests.support.backups import Store as Hbase
from tests.support.ledger_checks import checked, ship
from tests.support.log_store import file_id
from tests.support.recorded_data import put_cells, unpack
from tests.support.removal import confine_server


@pytest.fixture
def written_by(tmp_path):
    return lambda release: unpack(f"data_of_{release}", tmp_path / release)


@pytest.fixture
def cluster_of(written_by, monkeypatch):
    """The topology `demo`, with the state that a release has left of it."""

    def open_cluster(release):
        monkeypatch.setattr(state, "STATE", written_by(release) / "state")
        return load("demo")

    return open_cluster


def expected(folder, name):
    return json.loads((folder / f"{name}.expected.json").read_text())


def read_spool(folder):
    """Each line of the only segment, and whether it is verified."""
    spool = Spool(folder / "spool")
    [(segment, kind)] = spool.scan().items()
    assert kind is Kind.SEALED
    content = spool.path(segment, "sealed").read_bytes()
    lines = {}
    at, seq = 0, 1
    while isinstance(item := record.parse(content, at, 0, seq), record.Record):
        lines |= {line.decode(): item.has_verified(index) for index, line in enumerate(item.events)}
        at, seq = item.end, seq + 1
    assert isinstance(item, record.Trailer)
    return lines


@pytest.mark.parametrize("release", ["0.1.0", "0.2.0"], ids=["plain", "with unverified events"])
def test_a_spool(written_by, release):
    folder = written_by(release)
    assert read_spool(folder) == expected(folder, "spool")


def test_the_first_events_get_the_cells_that_they_had_in_hbase(written_by):
    folder = written_by("0.1.0")
    then, now = Hbase(), Hbase()
    put_cells(then, json.loads((folder / "hbase.json").read_text()))
    ship(folder / "spool", now)
    assert now.tables["events"] == then.tables["events"]
    assert checked(then).totals()["stored"] == 3


def test_a_spool_with_a_client_report(written_by):
    [line] = read_spool(written_by("0.3.0"))
    assert client_report.parse(line.encode()) == ("1.0", "phone", [3, 0, 0, 0, 0, 0, 0, 0], 0, 0, 0)


@pytest.mark.parametrize("release", ["0.2.0", "0.7.0"], ids=["plain", "with receipts"])
def test_an_archive_of_events(written_by, release):
    folder = written_by(release)
    lines = list(shows.read("quiz", Folder(folder / "archive")))
    assert [line.decode() for line in lines] == expected(folder, "archive")
    assert [json.loads(unwrap(line))["pos_ms"] for line in lines] == [0, 1, 2, 3]


def test_an_archive_of_logs(written_by):
    lines = logs.read(Folder(written_by("0.2.0") / "archive"))
    assert [json.loads(line)["MESSAGE"] for line in lines] == ["started", "Zoë"]


def test_secrets(written_by):
    folder = written_by("0.1.0")
    assert Store(folder / "demo.secrets", Key(folder / "demo.key")).get("redis_shipper").text == "pässword"


def test_a_packed_certificate(written_by):
    pem = packed.unpack((written_by("0.5.0") / "certificate").read_text()).encode()
    certificate = x509.load_pem_x509_certificate(pem)
    assert certificate.subject.rfc4514_string() == "CN=vote.example.org"
    assert load_pem_private_key(pem, None).public_key() == certificate.public_key()


def test_a_valid_and_a_revoked_read_token(written_by):
    folder = written_by("0.4.0")
    digest = sha256(expected(folder, "tokens").encode()).hexdigest()
    assert parse_tokens(json.loads((folder / "tokens.json").read_text())) == {digest: "quiz"}


@pytest.mark.parametrize("release", ["0.1.0", "0.6.0", "0.10.0"])
def test_a_rehearsal_s_record_gives_the_events_that_were_sent(written_by, release):
    folder = written_by(release)
    events = Record.load(folder / "run").burst.events(range(2))
    assert [event.decode() for event in events] == expected(folder, "run")


def test_a_cluster_of_processes(written_by, monkeypatch):
    monkeypatch.setenv("PRIMETIME_HOME", str(written_by("0.4.0") / "home"))
    cluster = ProcessDriver("demo").record().under({})
    assert (cluster.addresses, cluster.ports) == ({"redis-1": "127.77.0.2"}, {"redis_port": 16379})


def test_positions_in_a_stream(written_by):
    saved = Checkpoints(written_by("0.2.0") / "partner.json", "eu-west-1/partner")
    assert saved.position("shardId-000000000000") == "ended"
    assert saved.position("shardId-000000000001") == "49590338271490256608559692538361571095921575989136588898"


def test_hosts_from_another_tool(written_by):
    source, [server] = hosts_from.stored(written_by("0.3.0") / "racks.yml", "edge")
    assert source == {"tofu": "infra", "output": "edge"}
    assert (server.name, server.address, server.reached_at) == ("edge-1", "10.0.1.21", "s21.example.org")


def test_a_certificate_of_a_rehearsal(written_by):
    certificate = RehearsalReport.load(written_by("0.1.0") / "certificate.json")
    assert certificate.text_lines()[-1] == "passed: all 20 acknowledged updates are stored"


def test_a_saved_plan(written_by):
    _, operations = saved_plan.read(written_by("0.2.0") / "plan.json", "demo")
    [planned] = operations["redis-1", "Redis | Write redis.conf"]
    assert planned["services"] == ["restart primetime-redis"]


def test_a_parquet_file(written_by):
    duck = duckdb.connect()
    duck.execute(parquet.view_sql(written_by("0.2.0") / "parquet"))
    rows = duck.execute("SELECT show_id, viewer, data ->> 'poll', verified FROM events").fetchall()
    assert rows == [("quiz", "Zoë", "final", None)]


def test_a_release_of_an_app_and_its_record(cluster_of):
    topology = cluster_of("0.2.0")
    current = app_release.history(topology).current
    release = app.read(app_release.tar(topology, current))
    assert (release.app, release.processes, release.sha256) == ("shop", ("web",), current.sha256)


def test_an_entry_of_the_history(cluster_of):
    [entry] = state_of(cluster_of("0.3.0")).read_history(10, ())
    assert (entry.command, entry.by, entry.changes) == ("converge", "operator@laptop", ())


def test_a_guard_record(cluster_of):
    guards = guard_record.read(cluster_of("0.5.0"))
    [show] = guards.timed
    assert (guards.protect_data, guards.keep_shows) == (True, 5)
    assert (show.name, show.start.isoformat(), show.lasts_s) == ("quiz", "2026-11-28T20:35:00", 5400)


def test_the_record_of_members(cluster_of):
    members = member_record.read(cluster_of("0.9.0"))
    assert (members.members["zookeeper"], members.ids) == (["store-1"], {"store-1": 1})


def test_the_record_of_converges(cluster_of):
    assert converge_record.read(cluster_of("0.10.0"))["collector-1"]["version primetime"] == "0.10.0"


def test_positions_of_the_log_archive(written_by):
    progress = archive_job.Progress(written_by("0.9.0"), ["/tmp/recorded/archive", ""])
    assert progress.positions == {file_id("remote-192.0.2.5.journal"): 2}


def test_a_host_s_record_of_roles(written_by):
    roles = roles_record.parse((written_by("0.3.0") / "roles.json").read_text(), "redis-1", (), {})
    assert (roles.roles["redis"].units, roles.ports) == (("primetime-redis.service",), {"zookeeper_port": 2181})
    assert roles.left["nagios"].data == ("/var/lib/primetime-nagios",)


def test_a_server_is_ours_and_a_purge_spares_its_owner_s_folder(written_by, tmp_path, monkeypatch):
    confine_server(tmp_path, monkeypatch)
    folder = (written_by("0.3.0") / "server").rename(on_server.STATE)
    server = Server("store-1", "10.0.1.5", "s1")
    answer = "".join(f"{name} {(folder / name).read_text()}" for name in ("claim", "records"))
    reached = Site("racks", Login(), [server])._parse_answer(server, "", answer)
    assert (reached.state, reached.records["hdfs"][1]) == (OURS, "CID-1")

    before = (folder / "before").read_text()
    before = before.replace("[0, 0]", str([os.geteuid(), os.getegid()]))  # only root can give a folder to root
    (folder / "before").write_text(before.replace("/tmp/recorded", str(tmp_path)))
    (tmp_path / "roles").write_text(roles_record.Record(folders={f"{tmp_path}/new": "tree"}).text())
    for name in ("new", "theirs"):
        (tmp_path / name / "events").mkdir(parents=True)
    on_server.release("racks", "store-1", purge=True)
    assert [path.parent.name for path in tmp_path.glob("*/events")] == ["theirs"]


def test_the_last_working_files_of_a_service(written_by, monkeypatch):
    monkeypatch.setattr(kept_files, "FOLDER", str(written_by("0.11.0") / "kept"))
    kept = kept_files.KeptFiles("shop")
    contents = {path: kept.earlier_content(path) for path in kept.entries}
    assert contents == {"/tmp/recorded/shop.conf": b"working\n", "/tmp/recorded/new.conf": b""}


def test_the_folder_of_secret_keep(written_by):
    folder = written_by("0.11.0")
    assert kept_outside.read_secrets(folder / "outside") == {"collector_token_key": "pässword\n"}
    assert Key(folder / "outside/backup.key").from_file() == expected(folder, "keys")
