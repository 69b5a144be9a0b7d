"""What the guard reads about a cluster for each kind of action, and what it records. Provider and record are real."""

from contextlib import nullcontext, suppress
from dataclasses import replace

import pytest

from primetime.core import notices
from primetime.core.errors import NotAsDeclared, PrimetimeError, UsageError
from primetime.core.guards import interruptions
from primetime.core.guards.interruptions import Interruption
from primetime.core.guards.refusals import (
    CheckoutBehind,
    DataProtected,
    Frozen,
    Locked,
    OtherCluster,
    ShowOnAir,
    Unanswered,
)
from primetime.core.project_folder import git_checkout
from primetime.drivers.ssh.revoked_keys import fingerprints
from primetime.inventory.records import applied_origins, cluster_record, guard_record, history, origin_recording
from primetime.providers.base import provider_for
from primetime.providers.local import ownership
from primetime.providers.local.state import LocalState
from primetime.workflows.commands import FAULT
from primetime.workflows.guards import air
from primetime.workflows.guards import changing as guard
from primetime.workflows.guards.change import Change, Terms
from primetime.workflows.guards.changing import changing
from primetime.workflows.guards.policy import NO_OVERRIDES, Overrides
from tests.support.aws.answers import Answers
from tests.support.guarded_cluster import KEY, NAME, GuardedCluster

DURING_SHOW = Overrides(during_show=True)
RESTART = Interruption("restart it", "cache-1", "primetime-redis")


@pytest.fixture
def cluster(request, tmp_path, monkeypatch, capsys, no_local_hosts):
    monkeypatch.setattr(history, "send", lambda *_: None)
    return GuardedCluster(getattr(request, "param", "nspawn"), tmp_path, monkeypatch, capsys)


def change_of(cluster, action, overrides=NO_OVERRIDES, **terms):
    return Change(provider_for(cluster.topology), action, overrides, Terms(**terms))


def surveyed(cluster, action, overrides=NO_OVERRIDES, **terms):
    change = change_of(cluster, action, overrides, **terms)
    change.find_objections()
    return change


def store(cluster, **values):
    """Record the present file, more quickly than `apply` does."""
    record = guard_record.GuardRecord.declared_by(cluster.topology)
    guard_record.write(LocalState(cluster.topology), replace(record, **values))


def test_an_action_reads_only_what_its_rules_need(cluster, monkeypatch):
    def read_by(action, **terms):
        seen = surveyed(cluster, action, **terms).seen
        parts = {
            "variable": seen.empty_variables,
            "record": seen.record,
            "lag": seen.lag,
            "checks": seen.checks_checkout,
        }
        return " ".join(name for name, value in parts.items() if value)

    store(cluster)
    monkeypatch.setenv("PRIMETIME_PROJECT", "")
    assert read_by("status") == ""
    assert read_by("ledger reconcile") == "record"
    assert read_by("poll close") == "variable"
    assert read_by("scale") == read_by("forget") == "variable lag"
    assert read_by("spool delete") == "variable record lag"
    assert read_by("converge") == read_by("app rollback", checks_commit=True) == "variable record lag checks"
    assert read_by("converge", checks_commit=False) == "variable record"
    cluster.topology = replace(cluster.topology, file="")
    assert read_by("forget") == "variable"


@pytest.mark.parametrize(("cluster", "command"), [("nspawn", "converge"), ("processes", "up")], indirect=["cluster"])
def test_the_situation_says_how_the_cluster_is_applied_and_whether_it_is_a_new_demo(cluster, command):
    assert surveyed(cluster, "status").seen.applied_by == command
    changes = surveyed(cluster, "demo"), surveyed(cluster, "up", is_scratch=True), surveyed(cluster, "up")
    assert [change.seen.creates_demo for change in changes] == [True, True, False]


def test_another_file_owns_the_cluster_unless_it_is_taken_over(cluster):
    cluster.file.with_name("made-from.json").write_text(f'{{"file": "{__file__}"}}')
    assert surveyed(cluster, "up").seen.other_owner
    assert not surveyed(cluster, "up", take_over=True).seen.other_owner
    guard.require_allowed(cluster.topology, "up")


def test_an_early_refusal_is_the_first_one_and_leaves_the_checkout_for_later(cluster):
    cluster.declare(on_air=True, protect_data=True)
    cluster.apply_another_commit()
    guard.require_allowed(cluster.topology, "converge")
    with pytest.raises(DataProtected):
        guard.require_allowed(cluster.topology, "down")


@pytest.mark.parametrize(
    ("text", "exists", "action", "keys", "asks_hosts"),
    [
        ("", True, "converge", {}, "if there are any"),
        ("{", True, "converge", {}, "always"),
        ('{"format": 2}', True, "converge", {}, ""),
        ("", False, "converge", {}, ""),
        ("", True, "converge", {"operators": {}}, ""),
        ("", True, "app deploy", {}, ""),
    ],
)
def test_without_a_record_the_hosts_are_asked_for_their_keys(
    cluster, monkeypatch, text, exists, action, keys, asks_hosts
):
    def find_logins(_, record):
        asked.append("always" if record.has_operators else "if there are any")
        return []

    asked = []
    cluster_record.write(cluster.topology, "guards", text)
    monkeypatch.setattr(LocalState, "exists", lambda _: exists)
    monkeypatch.setattr("primetime.inventory.records.record_review._find_logins", find_logins)
    cluster.topology = replace(cluster.topology, **keys)
    surveyed(cluster, action, checks_commit=True)
    assert "".join(asked) == asks_hosts


@pytest.mark.parametrize(
    ("text", "allow_behind", "is_raised"), [("", False, True), ("", True, False), ('{"format": 2}', False, False)]
)
def test_a_checkout_that_cannot_be_compared_does_not_pass_as_current(
    cluster, monkeypatch, text, allow_behind, is_raised
):
    cluster_record.write(cluster.topology, "guards", text)
    monkeypatch.setattr(applied_origins, "read_checkout", Answers(OSError("denied")))
    with pytest.raises(OSError, match="denied") if is_raised else nullcontext():
        surveyed(cluster, "converge", Overrides(allow_behind=allow_behind))


def test_only_an_action_that_checks_the_checkout_names_the_commit_that_it_lacks(cluster):
    assert surveyed(cluster, "converge").lacks_commit == change_of(cluster, "converge").lacks_commit == ""
    cluster.apply_another_commit()
    assert surveyed(cluster, "converge").lacks_commit == "c" * 40
    for action in ("down", "forget"):  # the second has read no record before
        change = surveyed(cluster, action)
        assert change.seen.lag.is_behind and change.lacks_commit == ""


def test_a_checkout_with_the_applied_commit_lacks_none(cluster, monkeypatch):
    cluster.apply_another_commit()
    monkeypatch.setattr(git_checkout, "contains", lambda *_: True)
    assert surveyed(cluster, "converge").lacks_commit == ""


def test_a_revoked_key_and_a_lacking_commit_are_told_apart(cluster):
    cluster.apply_another_commit()
    lag = surveyed(cluster, "converge").seen.lag
    assert lag.lacking and not lag.readmission
    cluster_record.write(cluster.topology, "guards", "")
    store(cluster, operators={}, revoked=fingerprints(cluster.topology.operators))
    lag = surveyed(cluster, "converge").seen.lag
    assert "revoked key of first" in lag.readmission and not lag.lacking


@pytest.mark.parametrize(("hotfix", "is_outdated"), [(True, True), (True, False), (False, True)])
def test_only_a_hotfix_takes_applied_values_and_then_says_so(cluster, monkeypatch, hotfix, is_outdated):
    applied = replace(cluster.topology, keep_shows=20) if is_outdated else cluster.topology
    monkeypatch.setattr(guard.hotfix, "topology_of", lambda _: applied)
    with notices.diverted_to((printed := []).append):
        topology = guard.to_apply(cluster.topology, Overrides(hotfix=hotfix))
    assert (topology.keep_shows == 20) == bool(printed) == (hotfix and is_outdated)


@pytest.mark.parametrize("yes", [True, False])
def test_only_yes_answers_a_question_without_a_terminal(cluster, monkeypatch, yes):
    monkeypatch.setenv("PRIMETIME_PROJECT", "")
    with nullcontext() if yes else pytest.raises(Unanswered), changing(cluster.topology, "scale", Overrides(yes=yes)):
        pass


@pytest.mark.parametrize(("text", "is_replaced"), [("{", True), ('{"format": 2}', False)])
def test_applying_replaces_a_damaged_record_but_no_unreadable_one(cluster, text, is_replaced):
    cluster_record.write(cluster.topology, "guards", text)
    change = surveyed(cluster, "converge")
    with nullcontext() if is_replaced else pytest.raises(PrimetimeError, match="a newer primetime"), change.applying():
        pass


def test_a_checkout_that_is_behind_takes_nothing_back_from_the_record(cluster):
    store(cluster, keep_shows=20)
    cluster.apply_another_commit()
    with surveyed(cluster, "converge").applying():
        pass
    assert guard_record.read(cluster.topology).keep_shows == 20


def test_an_action_can_have_its_checkout_checked_later(cluster):
    cluster.apply_another_commit()
    change = surveyed(cluster, "certificate renew", checks_commit=False)
    with pytest.raises(CheckoutBehind):
        change.check_commit()


def test_a_harm_counts_only_for_hosts_that_votes_need(cluster):
    groups = {name: {"roles": [name], "count": 1, "memory_mb": 1024} for name in ("redis", "monitoring")}
    cluster.declare(on_air=True, groups=groups)
    for hosts, is_refused in (
        (None, True),
        (["monitoring-1", "redis-1"], True),
        (["monitoring-1"], False),
        ([], False),
    ):
        assert bool(change_of(cluster, "maintain", hosts=hosts).find_objections()) is is_refused


def test_only_applying_an_earlier_end_of_a_show_interrupts_it(cluster):
    def is_refused(hours, action="converge", **terms):
        cluster.topology = replace(cluster.topology, timed=(replace(show, lasts_s=hours * 3600),) if hours else ())
        found = change_of(cluster, action, **terms).find_objections()
        return any(isinstance(each.error, ShowOnAir) for each in found)

    cluster.declare(on_air=True)
    store(cluster)
    [show] = cluster.topology.timed
    assert [is_refused(hours) for hours in (0, 8, 9, 10)] == [True, True, False, False]
    assert not is_refused(8, checks_commit=False) and not is_refused(8, "app rollback", checks_commit=True)


@pytest.mark.parametrize(
    ("planned", "overrides", "is_demo", "is_asked"),
    [
        (RESTART, NO_OVERRIDES, False, True),
        (RESTART._replace(unit="primetime-prometheus"), NO_OVERRIDES, False, False),
        (RESTART, DURING_SHOW, False, False),
        (RESTART, NO_OVERRIDES, True, False),
    ],
)
def test_hosts_are_asked_only_while_that_can_change_the_verdict(
    cluster, monkeypatch, planned, overrides, is_demo, is_asked
):
    store(cluster, is_demo=is_demo)
    monkeypatch.setattr(air, "_find_live_polls", polls := Answers([]))
    monkeypatch.setattr(air, "without_repairs", repairs := Answers([]))
    change_of(cluster, "converge", overrides).check_interruptions([planned])
    assert (bool(polls.calls), repairs.calls) == (is_asked, [])


def test_a_plan_is_judged_by_the_record_as_it_was_first_read(cluster, monkeypatch):
    store(cluster)
    for answer in (guard_record.read(cluster.topology), PrimetimeError("denied")):
        monkeypatch.setattr(guard_record, "read", read := Answers(answer))
        change = change_of(cluster, "patch")
        change.recheck()
        change.recheck()
        assert len(read.calls) == 1


def test_a_refusal_on_air_names_the_harm_and_a_way_that_the_action_has(cluster):
    cluster.declare(on_air=True)
    for action, text in (
        (FAULT, "would disturb it: wait, since no option allows that"),
        ("vagrant halt", "--keep-data"),
        ("down", "would delete its hosts: wait, or add --during-show"),
        ("roll", "would take a host out of service"),
    ):
        with pytest.raises(ShowOnAir, match=text):
            guard.require_off_air(cluster.topology, action)


def test_a_host_may_be_taken_off_air_or_on_purpose_and_a_freeze_is_no_show(cluster):
    def ask(overrides=NO_OVERRIDES):
        change = change_of(cluster, "roll", overrides)
        return change.may_take_host(), change.is_during_show

    assert ask() == (True, False)
    cluster.frozen.append("collector")
    assert ask() == (False, False)
    with pytest.raises(Frozen):
        guard.check_fault(cluster.topology)
    cluster.declare(on_air=True)
    assert (ask(), ask(DURING_SHOW)) == ((False, True), (True, False))


def test_a_preview_prints_the_refusal_and_raises_none(cluster):
    cluster.declare(on_air=True)
    with notices.diverted_to((printed := []).append):
        guard.preview(cluster.topology, "down")
    assert ["this is refused" in text for text in printed] == [True]


@pytest.mark.parametrize(
    ("file", "dropped", "may_loosen"),
    [("own", True, True), ("generated", False, True), ("generated", True, False), ("second", True, False)],
)
def test_only_the_clusters_own_file_takes_something_back(cluster, monkeypatch, file, dropped, may_loosen):
    store(cluster, protect_data=dropped)
    monkeypatch.setattr(ownership, "is_generated", lambda _: file == "generated")
    monkeypatch.setattr(ownership, "conflict", lambda _: OtherCluster() if file == "second" else None)
    monkeypatch.setattr("primetime.workflows.guards.record_update.updating", updating := Answers(None))
    surveyed(cluster, "converge").applying()
    assert updating.calls[0][-1]["may_loosen"] is may_loosen


def test_a_change_of_keys_leaves_the_rest_of_the_record(cluster):
    store(cluster, keep_shows=20)
    cluster.declare(operators={"second": KEY[:-1] + "B"})
    for options, keep_shows in (({"only_keys": True}, 20), ({}, cluster.topology.keep_shows)):
        with surveyed(cluster, "converge").applying(**options):
            pass
        record = guard_record.read(cluster.topology)
        assert (list(record.revoked.values()), record.keep_shows) == (["first"], keep_shows)


def test_a_failed_command_without_a_saved_plan_still_ends_the_protection_of_data(cluster):
    store(cluster, protect_data=True)
    with suppress(NotAsDeclared), surveyed(cluster, "up").applying():
        raise NotAsDeclared("a host has failed")
    assert not guard_record.read(cluster.topology).protect_data


@pytest.mark.parametrize(
    ("exit_code", "has_begun", "checks_commit", "times"),
    [(0, False, True, 1), (1, True, True, 1), (1, False, True, 0), (0, True, False, 0)],
)
def test_a_commit_is_recorded_once_unless_it_has_failed_before_any_change(
    cluster, monkeypatch, exit_code, has_begun, checks_commit, times
):
    monkeypatch.setattr(origin_recording, "record_checkout", record := Answers(None))
    change = surveyed(cluster, "converge", checks_commit=checks_commit)
    change.listener.before_first_change = None if has_begun else pytest.fail
    change.exit_code = exit_code
    change.record_commit()
    change.record_commit()
    assert len(record.calls) == times


def test_each_action_takes_the_lock_of_its_row_and_a_nested_one_takes_none(cluster, monkeypatch):
    taken = []
    monkeypatch.setattr(cluster, "lock", lambda action: nullcontext(taken.append(action)))
    provider = provider_for(cluster.topology)
    monkeypatch.setattr(provider, "rehearsal_lock", lambda *_: nullcontext(taken.append("for a rehearsal")))
    for action in ("poll close", "rehearse", "app rollback"):
        with changing(provider, action), changing(provider, action if action != "rehearse" else "status"):
            pass
    assert taken == ["for a rehearsal", "app rollback"]


def test_only_an_action_that_applies_the_checkout_is_judged_by_its_plan(cluster):
    cluster.declare(on_air=True)
    with changing(cluster.topology, "app rollback"):
        interruptions.announce(NAME, [RESTART])
    with pytest.raises(ShowOnAir), changing(cluster.topology, "converge"):
        interruptions.announce(NAME, [RESTART])


@pytest.mark.parametrize("action", ["demo reset", "down"])
def test_a_cluster_is_reset_or_deleted_although_its_file_has_conflicts(cluster, action):
    conflicting = replace(cluster.topology, conflicts=(PrimetimeError("the same bucket"),))
    with changing(conflicting, action) as change:
        assert change.topology is conflicting


@pytest.mark.parametrize("cluster", ["processes"], indirect=True)
def test_processes_refuse_only_the_actions_that_need_hosts(cluster):
    guard.require_hosts(cluster.topology, "up")
    with pytest.raises(UsageError):
        guard.require_hosts(cluster.topology, "converge")


@pytest.mark.parametrize(
    ("command", "error", "is_announced"),
    [
        ("A converge", PrimetimeError(), True),
        ("", PrimetimeError(), False),
        ("A converge", UsageError(), False),
        ("A converge", Locked(), False),
    ],
)
def test_a_failure_is_announced_unless_it_has_changed_nothing(monkeypatch, command, error, is_announced):
    monkeypatch.setattr("primetime.maintenance.notifications.announce", announce := Answers(None))
    with pytest.raises(PrimetimeError), guard.announcing_failure(None, command):
        raise error
    assert bool(announce.calls) is is_announced
