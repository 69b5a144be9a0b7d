"""The cluster's record decides, whatever has happened to the topology file."""

import json
import time
from contextlib import nullcontext, suppress
from dataclasses import replace
from types import SimpleNamespace
from unittest.mock import Mock

import pytest
import yaml

from primetime import cli
from primetime.core import notices, paths
from primetime.core.errors import NotAsDeclared, PrimetimeError, Problem, UsageError
from primetime.core.guards import confirmation, interruptions
from primetime.core.guards.refusals import (
    CheckoutBehind,
    DataProtected,
    NotConfirmed,
    OtherCluster,
    ShowOnAir,
    Unanswered,
)
from primetime.core.terminal.console import Console
from primetime.data.backup.pruning import Retention
from primetime.inventory import protection
from primetime.inventory.cluster_identity import ClusterIdentity
from primetime.inventory.model import Inventory
from primetime.inventory.records import cluster_record, guard_record, history
from primetime.inventory.records.record_review import Review
from primetime.providers.base import Deleted
from primetime.providers.local import ownership
from primetime.providers.local.state import LocalState
from primetime.shows.erasure import retention
from primetime.topology import load, optional_groups
from primetime.topology.handover import EXPECTED_CLUSTER
from primetime.topology.shows import series
from primetime.workflows.control.cluster_control import ClusterControl
from primetime.workflows.data import backup_retention, delete_shows
from primetime.workflows.demo import expiry as demo_expiry
from primetime.workflows.guards.changing import changing, require_allowed
from primetime.workflows.guards.policy import Overrides
from primetime.workflows.lifecycle.cluster_lookup import find_by_identity, find_by_name
from tests.support.aws.answers import Answers
from tests.support.guarded_cluster import ADMITTED, NAME, GuardedCluster, WorkBegins, admit
from tests.support.hbase.memory_hbase import ReadHbase


@pytest.fixture
def cluster(request, tmp_path, monkeypatch, capsys, no_local_hosts):
    yield GuardedCluster(getattr(request, "param", "nspawn"), tmp_path, monkeypatch, capsys)
    notices.listen(lambda _: None)


as_processes = pytest.mark.parametrize("cluster", ["processes"], indirect=True)


def created_from(cluster, file):
    cluster.file.with_name("made-from.json").write_text(json.dumps({"file": str(file)}))


def test_the_record_keeps_its_identity_and_follows_the_topology(cluster):
    assert guard_record.read(cluster.topology) is None
    cluster.apply("demo")
    first = guard_record.read(cluster.topology)
    cluster.declare(on_air=True, keep_shows=3)
    cluster.apply()
    expected = replace(first, shows=("earlier", "quiz"), timed=cluster.topology.timed, keep_shows=3)
    assert first.is_demo and guard_record.read(cluster.topology) == expected


@pytest.mark.parametrize("has_saved_plan", [False, True])
def test_a_failed_command_loosens_nothing_but_protect_data(cluster, has_saved_plan):
    cluster.declare(keep_shows=20, protect_data=True, protect_shows=True)
    cluster.apply()
    before = guard_record.read(cluster.topology)
    cluster.declare(keep_shows=1, shows=["film"])
    with suppress(NotAsDeclared), changing(cluster.topology, "up") as up, up.applying(has_saved_plan=has_saved_plan):
        interruptions.announce_first_change(NAME)
        raise NotAsDeclared("a host has failed")
    assert guard_record.read(cluster.topology) == replace(before, shows=("quiz", "film"), protect_data=has_saved_plan)


@pytest.mark.parametrize(("exit_code", "kept"), [(1, 20), (3, 1)])
def test_failed_operations_keep_the_retention_but_a_host_that_is_down_does_not(cluster, exit_code, kept):
    cluster.declare(keep_shows=20)
    cluster.apply()
    with changing(replace(cluster.topology, keep_shows=1), "converge") as change, change.applying():
        interruptions.announce_first_change(NAME)
        change.exit_code = exit_code
    assert guard_record.read(cluster.topology).keep_shows == kept


def test_protection_that_was_not_stored_is_an_error(cluster):
    cluster.file.with_name("records").touch()
    cluster.apply()
    cluster.declare(protect_data=True)
    with pytest.raises(PrimetimeError, match="was not updated"):
        cluster.apply()


def test_neither_an_old_checkout_nor_a_second_file_loosens_the_record(cluster):
    cluster.declare(keep_shows=20)
    cluster.apply()
    cluster.declare(keep_shows=1)
    cluster.apply_another_commit()
    with pytest.raises(CheckoutBehind):
        cluster.apply()
    for owner in (__file__, cluster.file):
        assert guard_record.read(cluster.topology).keep_shows == 20
        created_from(cluster, owner)
        cluster.apply("converge", allow_behind=True)
    assert guard_record.read(cluster.topology).keep_shows == 1
    assert cluster.run(["down"]) == ADMITTED and "its topology may be outdated" in cluster.stderr


@pytest.mark.parametrize(("text", "is_replaced"), [("{", True), ("[]", True), ('{"format": 2}', False)])
def test_an_unreadable_record_is_not_taken_for_none(cluster, text, is_replaced):
    cluster_record.write(cluster.topology, "guards", text)
    assert "guard record" in cluster.run(["down"])
    assert backup_retention.find_retention(cluster.topology, "/backups", 1, 0).count > 1e9
    with nullcontext() if is_replaced else pytest.raises(PrimetimeError, match="a newer primetime"):
        cluster.apply()
    assert (cluster.run(["down"]) == ADMITTED) == is_replaced


@pytest.mark.parametrize("line", ["up", "converge", "app deploy"])
def test_no_checkout_is_applied_while_the_record_is_unreadable_also_without_any_key(cluster, line):
    data = yaml.safe_load(cluster.file.read_text())
    del data["operators"]
    cluster.file.write_text(yaml.safe_dump(data))
    cluster_record.write(cluster.topology, "guards", '{"format": 2}')
    assert "a newer primetime" in cluster.run(line.split())


def test_a_refused_read_of_the_record_warns_and_keeps_the_files_protection(cluster, monkeypatch):
    cluster.declare(protect_shows=True)
    cluster.apply()
    monkeypatch.setattr(LocalState, "read", Mock(side_effect=PermissionError("denied")))
    notices.listen((warnings := []).append)
    assert guard_record.strictest(cluster.topology).protect_shows
    assert warnings == [f"warning: the guard record of {NAME} cannot be read: denied"]


def test_a_refusal_names_the_steps_that_remain_to_lift_the_protection(cluster):
    for change, step in (({"protect_data": True}, "remove the key"), ({}, "that, run"), ({"file": ""}, "restore")):
        assert step in protection.deletion_refusal(replace(cluster.topology, **change), "down").hint


def test_a_risk_is_a_question_on_a_terminal(cluster, monkeypatch):
    monkeypatch.setattr(confirmation, "_ask", lambda _: "no")
    with pytest.raises(NotConfirmed):
        protection.confirm(cluster.topology, "a problem", "a hint")


@pytest.mark.parametrize("line", ["demo --expires 1h", "spool delete vol-1 --yes"])
def test_options_that_delete_are_refused_too(cluster, monkeypatch, line):
    for module in ("demo.local", "lifecycle.down"):
        monkeypatch.setattr(f"primetime.workflows.{module}.changing", changing)
    cluster.declare(protect_data=True)
    cluster.apply("demo")
    cluster.declare()
    assert cluster.run(line.split()) == "data_protected"


@pytest.mark.parametrize("line", ["demo reset", "demo --expires 1h"])
def test_a_cluster_that_is_no_demo_needs_a_confirmation(cluster, monkeypatch, line):
    for name, stand_in in {
        "demo.local.changing": changing,
        "demo.on_hosts.start": admit,
        "demo.on_hosts.reset": admit,
    }.items():
        monkeypatch.setattr(f"primetime.workflows.{name}", stand_in)
    cluster.apply()
    assert (cluster.run(line.split()), cluster.exit_code) == ("not_confirmed", 2)
    assert "was not created by demo" in cluster.stderr
    monkeypatch.setattr(Console, "can_ask", lambda _: True)
    monkeypatch.setattr(Console, "ask", lambda *_: "")
    cache = {"roles": ["redis"], "memory_mb": 1024, "count": 1}
    cluster.declare(groups={"cache": cache, "extra": {**cache, "optional": True}})
    outcomes = [cluster.run(f"{line} {more}".split()) for more in ("--with extra", "--yes", "--accept no-demo")]
    assert outcomes == ["not_confirmed", "not_confirmed", ADMITTED]
    assert not optional_groups.chosen(NAME)
    cluster_record.write(cluster.topology, "guards", "")
    cluster.apply("demo")
    assert cluster.run(line.split()) == ADMITTED


@pytest.mark.parametrize("variable", ["PRIMETIME_TOPOLOGY", "PRIMETIME_PROJECT", "PRIMETIME_HOME"])
def test_an_empty_variable_does_not_choose_what_to_destroy(cluster, monkeypatch, capsys, variable):
    monkeypatch.setenv("HOME", str(cluster.file.parent))
    monkeypatch.setenv(variable, "")
    monkeypatch.setattr(cli, "default_topology", lambda: str(cluster.file))
    assert cli._run(["down", "--yes"], Console()) == 2
    assert cli._run(["up"], Console()) == 2
    with pytest.raises(WorkBegins):
        cli._run(["up", "--yes"], Console())
    assert capsys.readouterr().err.count(f"{variable} is set but empty") == 3
    assert (cluster.run(["down"]) == ADMITTED) == (variable == "PRIMETIME_TOPOLOGY")  # with -t


@as_processes
def test_down_by_name_goes_by_the_recorded_file_and_then_by_the_record(cluster):
    paths.process_folder(NAME).mkdir(parents=True)
    created_from(cluster, cluster.file)
    cluster.declare(on_air=True, protect_shows=True)
    assert cluster.run(["down", "-t", NAME]) == "on_air"
    cluster.apply()
    cluster.file.write_text(cluster.file.read_text() + "setings: {}\n")
    with pytest.raises(UsageError, match="setings"):
        find_by_name(NAME)
    cluster.file.unlink()
    assert cluster.run(["down", "-t", NAME]) == "on_air"
    assert cluster.run(["down", "-t", NAME, "--during-show"]) == ADMITTED


@as_processes
def test_processes_cannot_take_the_name_of_hosts(cluster, monkeypatch):
    monkeypatch.setattr("primetime.providers.processes.provider.remembered", lambda _: "nspawn")
    assert {cluster.run([verb]) for verb in ("up", "demo")} == {f"{NAME} already runs in nspawn, not processes"}


@as_processes
def test_a_timer_deletes_only_its_own_unprotected_cluster(cluster):
    created_from(cluster, cluster.file)
    cluster.apply("demo")
    identity = ClusterIdentity.of(cluster.topology)
    for provider, keys in (("ec2", {}), ("processes", {"name": "other"})):
        cluster.provider = provider
        cluster.declare(**keys)
        assert ClusterIdentity.of(find_by_identity(identity)) == identity
    with pytest.raises(WorkBegins):
        demo_expiry.expire(identity)
    assert demo_expiry.expire(identity._replace(id="earlier")) == demo_expiry.GIVE_UP
    cluster.declare(protect_data=True)
    assert demo_expiry.expire(identity) == demo_expiry.GIVE_UP


@as_processes
def test_the_live_page_keeps_to_its_cluster_and_spares_a_protected_show(cluster, monkeypatch):
    cluster.apply("demo")
    control = ClusterControl(Inventory(cluster.topology, {}, "", ()))
    for name, outcome in ((NAME, ADMITTED), ("other", "other_cluster")):
        cluster.declare(name=name)
        monkeypatch.setenv(EXPECTED_CLUSTER, control._commands._expected[EXPECTED_CLUSTER])
        assert cluster.run(["demo", "reset"]) == outcome
    cluster.declare(on_air=True, protect_shows=True)
    cluster.apply()
    for fault in (control.kill, control.unplug, control.fill):
        with pytest.raises(ShowOnAir):
            fault("cache-1")
    cluster_record.write(cluster.topology, "guards", "")
    with pytest.raises(OtherCluster):
        control.kill("cache-1")


def expired_shows(hbase, topology):
    with changing(topology, "show delete") as change:
        return [past.show for past in delete_shows._expired_shows(hbase, change, guard_record.as_applied(topology))]


@pytest.mark.parametrize(
    ("recorded", "old"),
    [({"keep_shows": 1}, "bcd"), ({"keep_shows": 3}, "d"), ({"keep_shows": 1, "shows": ["c"]}, "bd")],
)
def test_a_show_is_old_only_by_both_file_and_record(cluster, monkeypatch, recorded, old):
    monkeypatch.setattr(retention, "received_shows", lambda _: [retention.Past(show, 5, -ord(show)) for show in "abcd"])
    monkeypatch.setattr(retention, "find_stored", lambda _, shows: set(shows))
    cluster.declare(protect_data=True, **recorded)
    cluster.apply()
    cluster.declare(keep_shows=1)
    assert expired_shows(None, cluster.topology) == list(old)
    guard_record.update(cluster.topology, None, keep_shows=0)
    with pytest.raises(CheckoutBehind, match="no keep_shows"):
        expired_shows(None, cluster.topology)


@pytest.mark.parametrize(
    ("recorded", "old"), [({"keep_days": 5}, "bc"), ({"keep_days": 15}, "c"), ({"keep_shows": 3}, "")]
)
def test_keep_days_deletes_more_only_after_it_is_applied(cluster, monkeypatch, recorded, old):
    shows = [retention.Past(show, 5, time.time() * 1000 - at * 10 * retention.DAY_MS) for at, show in enumerate("abc")]
    monkeypatch.setattr(retention, "received_shows", lambda _: shows)
    monkeypatch.setattr(retention, "find_stored", lambda _, shows: set(shows))
    cluster.declare(protect_data=True, **recorded)
    cluster.apply()
    cluster.declare(keep_days=5)
    assert guard_record.strictest(cluster.topology).keep_days == recorded.get("keep_days", 0)
    assert ("keep_days" in Review(cluster.topology, guard_record.read(cluster.topology)).dropped) == (old != "bc")
    assert expired_shows(ReadHbase(), cluster.topology) == list(old)


def test_a_show_that_one_collector_accepts_is_a_question(cluster, monkeypatch):
    answers = {"film": ["400 not declared", ""], "news": ["400 not declared"]}
    monkeypatch.setattr("primetime.shows.rehearsal.show_names._refusals", lambda _, show: answers[show])
    cluster.declare(groups={"edge": {"roles": ["collector"], "count": 2, "memory_mb": 256}})
    with pytest.raises(NotConfirmed, match="events of film"):
        delete_shows._confirm_if_accepted(
            SimpleNamespace(topology=cluster.topology), cluster.topology, ["news", "film"]
        )


def test_backups_expire_by_the_longer_retention(cluster):
    plain, place = cluster.topology, "s3://bucket/tv"
    cluster.topology = replace(plain, settings={"backup_to": place, "backup_keep": 90, "backup_keep_days": 400})
    cluster.apply()
    assert backup_retention.find_retention(plain, f"{place}/", None, None) == Retention(90, 400)
    assert backup_retention.find_retention(plain, place, 2, None) == Retention(2, 0)


def test_backups_move_unasked_only_if_the_old_place_stays_listed(cluster):
    def move(to, *earlier):
        settings = {"backup_to": to, "backup_earlier": [{"to": place} for place in earlier]}
        with changing(replace(cluster.topology, settings=settings), "up", Overrides(True)) as change, change.applying():
            pass

    move("s3://old/tv")
    with pytest.raises(Unanswered, match="erasures would miss those in s3://old/tv"):
        move("s3://new/tv")
    move("s3://new/tv", "s3://old/tv")
    move("s3://new/tv")


@pytest.mark.parametrize("file", ["all", "backup"])
def test_a_backup_by_hand_has_the_retention_of_group_data(cluster, tmp_path, monkeypatch, file):
    (folder := tmp_path / "project/group_data").mkdir(parents=True)
    (folder.parent / "primetime.toml").touch()
    (folder / f"{file}.py").write_text("backup_keep = 30")
    monkeypatch.setenv("PRIMETIME_PROJECT", str(folder.parent))
    (folder.parent / "tv.yml").write_text(cluster.topology.text)
    topology = replace(load(str(folder.parent / "tv.yml")), settings={"backup_to": "s3://bucket/tv"})
    assert backup_retention.find_retention(topology, "s3://bucket/tv", None, None).count == 30


@pytest.mark.parametrize(("recorded", "kept"), [(0, 0), (2, 5), (9, 9)])
def test_a_file_only_tightens_the_record_until_it_is_applied(cluster, recorded, kept):
    record = guard_record.GuardRecord.declared_by(replace(cluster.topology, keep_shows=recorded))
    tightened = record.tightened_by(replace(cluster.topology, keep_shows=5, operators={}))
    assert (tightened.keep_shows, tightened.has_operators) == (kept, True)


@pytest.mark.parametrize("remaining", ["on_air", "protect_shows"])
def test_a_recorded_show_refuses_a_change_but_not_its_dry_run(cluster, remaining):
    cluster.declare(on_air=True, protect_shows=True, protect_data=True)
    cluster.apply()
    edited = replace(cluster.topology, **({"protect_shows": False} if remaining == "on_air" else {"timed": ()}))
    with pytest.raises(ShowOnAir), changing(edited, "restore"):
        pass
    notices.listen((warnings := []).append)
    with changing(edited, "down", dry=True):
        assert ["without --dry-run, this is refused" in text for text in warnings] == [True, True]
    with pytest.raises(DataProtected):
        require_allowed(edited, "down")


@pytest.mark.parametrize("dry", [False, True])
def test_a_dry_run_takes_no_lock_and_leaves_no_commit_group_history_or_announcement(cluster, monkeypatch, dry):
    monkeypatch.setattr("primetime.workflows.guards.history_entry.SEND_TIMEOUT_S", 600)
    monkeypatch.setattr("primetime.core.project_folder.git_checkout.head", lambda _: "a" * 40)
    monkeypatch.setattr("primetime.maintenance.notifications.announce", announce := Answers(None))
    monkeypatch.setattr(cluster, "lock", lambda _: nullcontext(renew))
    topology, renew = replace(cluster.topology, with_groups=("extra",)), Answers(None)
    with suppress(NotAsDeclared), changing(topology, "converge", dry=dry) as change:
        change.record_commit()
        change.renew()
        raise NotAsDeclared("a host is down")
    traces = guard_record.read(topology), optional_groups.chosen(NAME), history.read(topology)
    assert {*map(bool, (*traces, announce.calls, renew.calls))} == {not dry}


def test_neither_a_file_with_conflicts_nor_an_old_one_without_the_operators_is_applied(cluster):
    cluster.apply()
    conflicting = replace(cluster.topology, conflicts=(Problem("the same bucket", ""),))
    with changing(conflicting, "down"), pytest.raises(UsageError, match="same bucket"), changing(conflicting, "up"):
        pass
    cluster.apply_another_commit()
    with pytest.raises(CheckoutBehind), changing(replace(cluster.topology, operators={}), "converge"):
        pass


def test_only_the_end_of_the_protection_is_a_warning_and_a_read_has_none(cluster, monkeypatch):
    for protect_data, is_warned in ((False, False), (True, False), (True, False), (False, True)):
        notices.listen((warnings := []).append)
        cluster.declare(protect_data=protect_data)
        cluster.apply()
        assert len(warnings) == is_warned
    monkeypatch.setattr(guard_record, "write", admit)
    cluster.apply()  # writes nothing
    cluster.apply_another_commit()
    monkeypatch.setenv("PRIMETIME_PROJECT", "")
    with changing(cluster.topology, "verify"):
        assert len(warnings) == 1


@as_processes
def test_a_local_cluster_is_owned_by_its_users_file_and_found_without_it(cluster, monkeypatch):
    (folder := paths.process_folder(NAME)).mkdir(parents=True)
    monkeypatch.setattr(ownership, "_note", lambda _: folder / "made-from.json")
    monkeypatch.setattr(ownership, "STATE", folder / "no hosts")
    for file in (cluster.file, folder / "generated.yml"):
        with ownership.claim_hosts(replace(cluster.topology, file=str(file)), "up", False):
            pass
    assert ownership.local_clusters() == {NAME: str(cluster.file)}
    monkeypatch.setattr("primetime.drivers.nspawn.leftovers.networks", lambda: ["hosts"])
    assert find_by_name("hosts").provider == "nspawn"
    with pytest.raises(UsageError):
        find_by_name("misspelt")


@pytest.mark.parametrize(("left", "code"), [((), 0), (("a process",), demo_expiry.GIVE_UP)])
def test_a_timer_fails_if_something_is_left(cluster, monkeypatch, left, code):
    monkeypatch.setattr(demo_expiry, "delete_identified", Answers(Deleted(left=left)))
    assert demo_expiry.expire(ClusterIdentity.of(cluster.topology)) == code


def test_a_demo_gets_no_question_and_a_rehearsal_may_be_accepted(cluster, monkeypatch):
    cluster.apply("demo")
    monkeypatch.setattr("primetime.core.guards.confirmation._ask", pytest.fail)
    monkeypatch.setattr(delete_shows.show_names, "is_accepted", is_accepted := Answers(True))
    applied = cluster.topology
    delete_shows._confirm_if_accepted(cluster, applied, ["film", series.rehearsal_show(applied)])
    assert is_accepted.calls == [(cluster, "film", {})]


@pytest.mark.parametrize(
    ("creator", "keys", "is_exempt"),
    [("demo", {}, True), ("up", {}, False), ("demo", {"on_air": True}, False), ("demo", {"protect_data": True}, False)],
)
def test_only_a_demo_without_a_timed_show_is_exempt(cluster, creator, keys, is_exempt):
    cluster.apply(creator)
    cluster.declare(**keys)
    assert protection.is_exempt(cluster.topology) == is_exempt
