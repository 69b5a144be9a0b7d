"""`backup`, `restore` and the return to a snapshot, from the command line to a store in memory."""

import copy
import json
import shutil
from contextlib import nullcontext
from dataclasses import replace
from operator import itemgetter
from pathlib import Path

import pytest

from primetime.cli import _parser, backup
from primetime.core.errors import NotAsDeclared
from primetime.core.guards import confirmation
from primetime.core.guards.refusals import NotConfirmed
from primetime.core.terminal.console import Console
from primetime.data.backup import drills, selection
from primetime.data.storage.hbase import HbaseUnavailable
from primetime.data.storage.polls import in_hbase
from primetime.data.storage.polls.records import parse_tokens
from primetime.data.storage.tables import digests, erasures, spool_records
from primetime.data.storage.tables.spool_records import SpoolRecord, SpoolState
from primetime.inventory import backup_places
from primetime.shows.erasure import erase_again, erasure_records
from primetime.shows.polls import cluster_stores
from primetime.shows.polls.actions import poll_tokens
from primetime.topology import load
from primetime.workflows.data import backup as backing_up
from primetime.workflows.data import erasure
from primetime.workflows.data import restore as restoring
from tests.support.archived_show import quiet
from tests.support.backed_up_cluster import Cluster
from tests.support.backups import SHOWS, TOPOLOGY, Store

pytestmark = pytest.mark.merge


@pytest.fixture
def cluster(tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capfd: pytest.CaptureFixture[str]) -> Cluster:
    return Cluster(tmp_path, monkeypatch, capfd)


@pytest.mark.usefixtures("no_local_hosts")
def test_a_new_store_is_refused_then_restored_without_what_only_this_machine_knows_as_erased(cluster: Cluster) -> None:
    assert cluster.run("backup")["events"] == 4
    cluster.store.forget("anna")
    erasure_records.add_local(cluster.inventory.topology, erasures.read(cluster.store))
    left, cluster.store = cluster.store.events(), Store()
    cluster.store.ship("another-show", "anna")  # from a spool, before the store had the list
    with pytest.raises(NotAsDeclared, match="run `restore` first"):
        cluster.run("backup")
    result = cluster.run("restore")
    assert (result["exit"], result["events"], result["erased"], cluster.store.events()) == (0, 2, 2, left)
    assert cluster.run("backup")["events"] == 2
    [reason] = cluster.run("backup", "check")["verdict"]["reasons"]  # the ledger counts Anna's show
    assert "run `show delete another-show`" in reason
    cluster.store.delete_show("another-show")
    assert cluster.run("backup")["exit"] == cluster.run("backup", "check")["exit"] == 0


@pytest.mark.usefixtures("no_local_hosts")
def test_a_restored_store_knows_the_spools_that_were_given_up(cluster: Cluster) -> None:
    lost, serving = SpoolRecord("collector-2", SpoolState.GIVEN_UP, 5), SpoolRecord("collector-1")
    for spool, record in {"LOST": lost, "RETURNED": lost, "SERVING": serving}.items():
        spool_records.write(cluster.store, spool, record)
    cluster.run("backup")
    cluster.store = Store()
    spool_records.write(cluster.store, "RETURNED", serving)
    assert cluster.run("restore")["exit"] == 0
    assert spool_records.read_all(cluster.store) == {"LOST": lost, "RETURNED": serving}
    assert cluster.run("backup")["exit"] == cluster.run("backup", "check")["exit"] == 0


@pytest.mark.usefixtures("no_local_hosts")
def test_a_restored_store_knows_how_many_events_were_given_up_and_when(cluster: Cluster) -> None:
    digests.write_notes(cluster.store, SHOWS[0], {"accepted": 3, "given_up": 1})
    accepted_ms = digests.read_notes(cluster.store)[SHOWS[0]].accepted_ms
    cluster.run("backup")
    for store, without_digests in ((cluster.store, 1), (new := Store(), 3), (new, 3)):
        cluster.store = store
        assert cluster.run("restore")["exit"] == 0
        note = digests.read_notes(cluster.store)[SHOWS[0]]
        assert (note.accepted, note.accepted_ms, note.given_up) == (3, accepted_ms, without_digests)


def test_keep_alone_keeps_by_number_only(cluster: Cluster) -> None:
    assert [cluster.run("backup", "--keep", "1", "--keep-days", "1")["removed"] for _ in range(2)] == [0, 0]
    assert cluster.run("backup", "--keep", "1")["removed"] == 2
    assert len(cluster.run("backup", "list")["backups"]) == 1


def test_a_backup_reports_what_it_has_read_and_removed_and_passes_a_loss_only_on_request(cluster):
    cluster.run("backup")
    cluster.store.ship(SHOWS[1], "cleo")
    assert itemgetter("read", "removed", "pieces")(cluster.run("backup", "--keep", "1")) == ([SHOWS[1]], 1, 2)
    cluster.store.lose(cluster.store.events()[0])
    with pytest.raises(NotAsDeclared, match=f"show delete {SHOWS[0]}"):
        cluster.run("backup", "--full")
    assert itemgetter("events", "removed")(cluster.run("backup", "--full", "--accept-loss", "--keep", "1")) == (4, 0)


def test_check_exits_3_for_damage_and_a_retired_place_is_no_longer_known(cluster: Cluster) -> None:
    cluster.run("backup")
    next(Path(cluster.place, "pieces").iterdir()).unlink()
    assert cluster.run("backup", "check")["exit"] == 3
    assert list(erasures.places(cluster.store)) == [cluster.place]
    cluster.run("backup", "retire")
    assert erasures.places(cluster.store) == {}


def test_erasures_survive_a_return_to_an_earlier_store(cluster: Cluster) -> None:
    earlier = copy.deepcopy(cluster.store)
    cluster.store.forget("anna")
    cluster.store.delete_show(SHOWS[0])
    left = cluster.store.events()
    with erase_again.keeping_erasures(cluster.inventory, quiet):
        cluster.store = earlier
    assert (len(left), earlier.events()) == (1, left)


def test_a_new_store_is_swept_only_when_the_shippers_have_had_time_to_read_the_list(cluster, monkeypatch):
    monkeypatch.setattr(erase_again, "pause", lambda _: cluster.store.ship(SHOWS[0], "anna", "late"))
    cluster.store.forget("anna")
    erase_again.erase_again(replace(cluster.inventory, topology=load("demo")), erasures.Erasures(), quiet)
    assert {json.loads(event)["user"] for event in cluster.store.events()} == {"ben", "late"}


def test_a_writer_erases_a_deleted_show_at_its_end_and_says_so_if_it_cannot(cluster):
    with erase_again.applying_new_erasures(cluster.inventory, cluster.store, quiet):
        erasures.record(cluster.store, erasures.Erasures(shows={SHOWS[0]: 2**50}))
    assert len(cluster.store.events()) == 2
    writing = erase_again.applying_new_erasures(cluster.inventory, cluster.store, quiet)
    with pytest.raises(NotAsDeclared, match="repeat each `forget`"), writing:
        cluster.store.down = True


def failures_of_an_erasure(cluster):
    return erasure.start(cluster.inventory, cluster.store, erasures.Erasures(shows={"old": 1})).failures


@pytest.mark.parametrize("is_of_0_4_0", [False, True])
def test_a_backup_beside_an_unmounted_disk_warns_and_does_not_satisfy_an_erasure(cluster, tmp_path, is_of_0_4_0):
    cluster.run("backup")
    if is_of_0_4_0:
        cluster.store.delete("forgotten", erasures.SETS + cluster.place.encode())
    assert failures_of_an_erasure(cluster) == cluster.warnings == []
    Path(cluster.place).rename(tmp_path / "disk")
    for warning in ("and has none now: mount its disk", "also had other backups"):
        with confirmation.answering(True):
            assert cluster.run("backup")["exit"] == 0 and warning in cluster.warnings.pop()
        assert "not mounted" in failures_of_an_erasure(cluster)[0]
    Path(cluster.place).rename(tmp_path / "hidden")
    (tmp_path / "disk").rename(cluster.place)
    assert failures_of_an_erasure(cluster)  # the hidden backups have the data too
    cluster.run("backup", "retire")
    cluster.run("backup")
    assert failures_of_an_erasure(cluster) == cluster.warnings == []


def test_a_script_is_refused_an_emptied_place_but_not_one_whose_first_backup_failed(cluster):
    cluster.store.before_scan = lambda table: setattr(cluster.store, "failures", table == "ledger")
    with pytest.raises(HbaseUnavailable):
        cluster.run("backup")
    cluster.store.before_scan = quiet
    cluster.run("backup")
    shutil.rmtree(cluster.place)
    with pytest.raises(NotConfirmed, match="backup retire"):
        cluster.run("backup")
    assert not Path(cluster.place).exists()
    cluster.store = Store()  # only this machine knows the place now
    cluster.run("backup")
    assert "check that its disk is mounted" in cluster.warnings.pop()


@pytest.mark.usefixtures("no_local_hosts")
@pytest.mark.parametrize("witness", ["the place", "this machine", "a later backup"])
def test_a_restore_brings_back_a_valid_read_token_but_no_revoked_one(cluster, monkeypatch, tmp_path, witness):
    monkeypatch.setattr(cluster_stores, "hbase_of", lambda *_: cluster.store)
    for module in (cluster_stores, restoring):
        monkeypatch.setattr(module, "upgrade_tables", quiet)
    in_hbase.add(cluster.store, {f"{SHOWS[0]}::token-{'a' * 64}": "{}"})
    poll_tokens.create_token(cluster.inventory, SHOWS[1])
    first = cluster.run("backup")["name"]
    assert poll_tokens.revoke_tokens(cluster.inventory, SHOWS[1]) == 1
    for name, folder in (("the place", "backups"), ("this machine", "home")):
        if name != witness:
            shutil.rmtree(tmp_path / folder / "erasures")
    if witness == "a later backup":
        cluster.run("backup")
    cluster.store = Store()
    assert cluster.run("restore", "--at", first)["exit"] == 0
    assert parse_tokens(in_hbase.read(cluster.store)) == {"a" * 64: SHOWS[0]}


class LeakyStore(Store):
    """Hides one of the events that it is given, like HBase after a delete."""

    def put(self, table, rows):
        super().put(table, rows)
        if table == "events":
            self.lose(self.events()[0])


def drill(cluster, monkeypatch, scratch, *options):
    monkeypatch.setattr(restoring.prerequisites, "require_root", len)
    monkeypatch.setattr(restoring, "_scratch_store", lambda *_: nullcontext(cluster.inventory))
    cluster.store = scratch
    result = cluster.run("restore", "--drill", *options)
    vault = backup_places.vault_of(cluster.inventory.topology, cluster.place, "")
    return result["exit"], result["verdict"]["outcome"], bool(drills.drilled_s(vault, TOPOLOGY))


def test_a_restore_test_leaves_out_a_viewer_who_was_forgotten_after_the_backup(cluster, monkeypatch):
    cluster.run("backup")
    cluster.store.forget("anna")
    erasure_records.add_local(cluster.inventory.topology, erasures.read(cluster.store))
    left = cluster.store.events()
    assert drill(cluster, monkeypatch, Store()) == (0, "proved", True)
    assert cluster.store.events() == left
    result = cluster.run("restore", "--drill")
    assert (result["events"], result["differ"]) == (2, [])


def test_a_restore_test_says_that_it_took_a_sample(cluster, monkeypatch):
    monkeypatch.setattr(selection, "SAMPLE_PIECES", 0)
    name = cluster.run("backup")["name"]
    assert drill(cluster, monkeypatch, Store(), "--sample") == (0, "proved", True)
    assert {json.loads(event)["show"] for event in cluster.store.events()} == {SHOWS[1]}
    sample = backing_up.tested_sample(cluster.inventory.topology, cluster.place)
    assert sample == selection.Sample(name, SHOWS[1], 0, 1)
    assert cluster.run("restore", "--drill", "--sample")["sample"] == vars(sample)


@pytest.mark.parametrize(
    ("lost", "code", "outcome"), [((), 0, "proved"), (SHOWS[:1], 3, "not_proved"), (SHOWS, 3, "failed")]
)
def test_a_backup_of_a_store_that_had_lost_shows_proves_nothing(cluster, monkeypatch, lost, code, outcome):
    for event in cluster.store.events():
        if json.loads(event)["show"] in lost:
            cluster.store.lose(event)
    cluster.run("backup")
    result = cluster.run("backup", "check")
    assert (result["exit"], result["verdict"]["outcome"]) == (code, outcome)
    assert drill(cluster, monkeypatch, Store()) == (code, outcome, outcome != "failed")


@pytest.mark.usefixtures("no_local_hosts")
def test_a_restore_and_a_drill_fail_if_the_store_does_not_return_the_events(cluster, monkeypatch):
    cluster.run("backup")
    assert drill(cluster, monkeypatch, LeakyStore()) == (3, "failed", False)
    cluster.store = LeakyStore()
    assert cluster.run("restore")["exit"] == 3


def test_a_backup_succeeds_and_names_a_table_of_the_team(cluster: Cluster, capfd: pytest.CaptureFixture[str]) -> None:
    cluster.store.tables["prizes"] = {}
    line = ["backup", "--to", cluster.place, "-t", str(cluster.file)]
    assert backup.run(_parser(line).parse_args(line), Console()) == 0
    assert "no backup or snapshot has these tables of HBase: prizes\n" in "".join(capfd.readouterr())
