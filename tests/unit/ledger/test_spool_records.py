"""A spool that ends with a drain raises no alarm, and one that ends in any other way does."""

import json
import subprocess

import pytest

from primetime.agents.guard.decision import Action, InstanceState, decide
from primetime.agents.shipper import spool_recorder
from primetime.agents.shipper.spool_recorder import SpoolRecorder
from primetime.converge.removal import drains
from primetime.core.records.verdict import Outcome
from primetime.data.storage.spool.directory import Spool
from primetime.data.storage.tables.spool_records import SpoolRecord
from primetime.providers.ec2.boot import bootstrap
from primetime.shows.ledger import accepted_losses, vanished_spools
from primetime.shows.ledger.accounts import read_accounts
from primetime.shows.ledger.redis_progress import RedisProgress
from primetime.shows.ledger.shipped import STALLED_AFTER_READS, check_shipped, wait_for_backlog
from primetime.shows.ledger.spool_survey import SurveyedSpool
from tests.support.ledger_checks import checked, kinds, ship, surveying
from tests.support.shipping import RECEIVED_MS, SHOW, SPOOL, MemoryHbase, Writer, event


def recorder(spool, hbase, is_last_run=False):
    return SpoolRecorder(Spool(spool), hbase, spool / "draining", is_last_run, lambda: 7)


def accept_segment(spool, number):
    (spool / "w00.number").write_text(f"{number}\n")
    return Writer(spool, number).write(event(number))


@pytest.fixture
def hbase(tmp_path, monkeypatch):
    """With the record of the spool in `tmp_path`."""
    monkeypatch.setattr(vanished_spools, "HEARTBEAT_TIMEOUT_S", 0)
    (tmp_path / "spool.ulid").write_text(f"{SPOOL}\n")
    recorder(tmp_path, hbase := MemoryHbase()).step()
    return hbase


def test_a_vanished_spool_is_a_possible_loss_until_it_is_given_up(hbase, tmp_path):
    assert checked(hbase, tmp_path).verdict.is_proved
    [problem] = checked(hbase).problems
    assert (problem.what, problem.name, problem.events) == ("possibly lost", SPOOL, 7)
    assert check_shipped(hbase, surveying(), SHOW, RECEIVED_MS).verdict.is_failed
    accepted_losses.accept(hbase, accepted_losses.select([problem], SPOOL), "today")
    assert checked(hbase).verdict.is_proved and checked(hbase).has_accepted_losses


@pytest.mark.parametrize(
    ("node", "waiting", "host", "events"),
    [("edge-2", 7, "edge-2", "about 7 events"), ("", 0, "an unknown host", "no events")],
)
def test_a_vanished_spool_is_reported_with_its_host_and_its_last_sign_of_life(node, waiting, host, events):
    problem = vanished_spools.problem(SPOOL, SpoolRecord(node, at_ms=61_000, waiting=waiting))
    assert f"the spool of {host} disappeared" in problem.why
    assert f"At 1970-01-01 00:01:01 UTC it had {events} to store" in problem.why


def test_an_adopted_spool_is_drained_only_when_it_is_empty(hbase, tmp_path):
    accept_segment(tmp_path, 1).seal()
    (adopter := recorder(tmp_path, hbase, is_last_run=True)).step()
    assert (kinds(checked(hbase)), Spool(tmp_path).is_undrained()) == (["lost", "possibly lost"], True)
    ship(tmp_path, hbase)
    adopter.step()
    assert (kinds(checked(hbase)), Spool(tmp_path).is_undrained()) == ([], False)


def test_a_drain_does_not_cover_what_the_spool_accepts_afterwards(hbase, tmp_path):
    recorder(tmp_path, hbase, is_last_run=True).step()
    accept_segment(tmp_path, 1).seal()
    ship(tmp_path, hbase)
    assert kinds(checked(hbase)) == ["possibly lost"]


def test_the_drain_of_a_host_waits_for_its_record(hbase, tmp_path, monkeypatch):
    monkeypatch.setattr(drains, "DRAIN_FLAG_FILE", str(drain_file := tmp_path / "draining"))
    systemctl = f'systemctl() {{ [ "$1" != stop ] || rm {drain_file}; }}\n'
    script, shipper = systemctl + drains.drain_spool(str(tmp_path)), recorder(tmp_path, hbase)
    with subprocess.Popen(["sh", "-c", script]) as drain:
        while drain.poll() is None:
            shipper.step()
    shipper.step()
    assert (drain.returncode, checked(hbase).problems, drain_file.exists()) == (0, [], False)


def test_a_guard_leaves_an_unrecorded_drain_to_the_volumes_adopter():
    ending = {"is_terminating": True, "is_terminated_by_group": True, "is_draining": True, "is_undrained": True}
    actions = [decide(InstanceState(False, no_backlog_s=s, draining_s=s, **ending)) for s in (5, 30)]
    assert actions == [[], [Action.COMPLETE]]


def test_a_spool_that_was_handed_over_ends_with_its_last_number(hbase, tmp_path):
    (heir := tmp_path / "heir").mkdir()
    Writer(heir, 1).write(event(1)).seal()
    (heir / f"{SPOOL}.handed-over").write_text(json.dumps({f"{SPOOL}-w00": 2}))
    recorder(heir, hbase).step()
    assert [problem.segment.number for problem in checked(hbase, heir).problems] == [2]


def test_a_working_collector_outside_of_the_topology_is_no_loss(hbase, tmp_path):
    def survey_of_other_hosts(positions):
        accept_segment(tmp_path, 1).die()
        ship(tmp_path, hbase)
        recorder(tmp_path, hbase).step()
        return []

    accounts, _ = read_accounts(hbase, survey_of_other_hosts, RedisProgress())
    assert (accounts.problems, len(accounts.elsewhere)) == ([], 1)


@pytest.mark.parametrize("output", ["", "[]", '{"at_ms": 1, "last": {}, "segments": {"a-1": {}}}'])
def test_an_invalid_survey_is_neither_a_loss_nor_a_proof(hbase, output):
    shipped = check_shipped(hbase, lambda _: [SurveyedSpool.parse("c-1", output)], SHOW, RECEIVED_MS)
    assert shipped.verdict.outcome is Outcome.NOT_PROVED and "c-1" in shipped.waiting[0]


def test_only_events_before_a_time_are_waited_for_also_if_the_clock_goes_back(hbase, tmp_path):
    def is_shipped(until_ms=RECEIVED_MS):
        return check_shipped(hbase, surveying(tmp_path), SHOW, until_ms).verdict.is_proved

    writer = accept_segment(tmp_path, 1)
    assert not is_shipped()
    ship(tmp_path, hbase)
    assert not is_shipped(1 << 42)
    writer.write(event(2), received_ms=RECEIVED_MS + 5000)
    assert is_shipped()
    writer.write(event(3)).die()
    assert not is_shipped()


@pytest.mark.parametrize(("is_shipping", "looks"), [(True, 1), (False, STALLED_AFTER_READS - 1)])
def test_the_wait_for_a_backlog_ends_when_it_is_shipped_or_stalls(hbase, tmp_path, monkeypatch, is_shipping, looks):
    writer = accept_segment(tmp_path, 1)
    ship(tmp_path, hbase)
    writer.write(event(2)).die()
    shipped, pauses = check_shipped(hbase, surveying(tmp_path), SHOW, RECEIVED_MS), []
    if is_shipping:
        ship(tmp_path, hbase)
    monkeypatch.setattr("primetime.shows.ledger.shipped.pause", pauses.append)
    wait_for_backlog(hbase, SHOW, shipped, float("inf"))
    assert (shipped.read, shipped.backlog, len(pauses)) == (1, 1, looks)


def test_events_from_before_a_shippers_restart_have_digests_too(hbase, tmp_path):
    writer = accept_segment(tmp_path, 1).write(event(1))
    ship(tmp_path, hbase)
    [first_row] = hbase.tables["events"]
    writer.write(event(9)).seal()
    ship(tmp_path, hbase)
    assert checked(hbase, tmp_path, every_id=True).verdict.is_proved
    hbase.delete("events", first_row)
    assert [problem.events for problem in checked(hbase, tmp_path, every_id=True).problems] == [1]


def test_a_machine_whose_launch_fails_is_missed_only_if_it_had_events(hbase, tmp_path, monkeypatch):
    assert spool_recorder.LAUNCHING == bootstrap.LAUNCHING
    monkeypatch.setattr(spool_recorder, "LAUNCHING", tmp_path)
    (shipper := recorder(tmp_path, store := MemoryHbase())).step()
    assert checked(store).problems == []
    accept_segment(tmp_path, 1).seal()
    shipper.step()
    assert "possibly lost" in kinds(checked(store))
