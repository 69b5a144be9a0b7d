"""The moments of the live page: their effects and messages, repairs after them, and when each can be started."""

import json
from collections.abc import Iterator
from dataclasses import replace
from pathlib import Path

import pytest

from primetime.core.errors import PrimetimeError
from primetime.core.records.verdict import Verdict
from primetime.shows.stage import act, actions
from primetime.shows.stage.backlog import Backlog
from primetime.shows.stage.director import Director
from primetime.shows.stage.poller import Billing, Poller
from primetime.workflows.control.page_state import ActionState, PageState, Proof, Queue
from primetime.workflows.control.session_state import StateFile, announce_reset, session_lock
from tests.support.servers.stage import FakeCluster, FakeReadings
from tests.support.waiting import wait_for

pytestmark = [pytest.mark.merge, pytest.mark.usefixtures("no_local_hosts")]


@pytest.fixture(autouse=True)
def home(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    monkeypatch.setenv("PRIMETIME_HOME", str(tmp_path))
    monkeypatch.setattr(actions, "UNPLUGGED_S", 0.6)
    monkeypatch.setattr(actions, "DEAD_S", 0.1)
    monkeypatch.setattr(act, "LEAD_S", 0)
    return tmp_path


@pytest.fixture
def readings() -> FakeReadings:
    return FakeReadings()


@pytest.fixture
def director(readings: FakeReadings) -> Iterator[Director]:
    made = Director(FakeCluster(), StateFile("a-test"), goal=100_000)
    watch = Poller(Billing("a-test", "quiz", 10), readings.readers())
    made.connect(watch)
    yield made
    made.end()
    watch.close()


def did(director: Director) -> list[str]:
    assert isinstance(director.cluster, FakeCluster)
    return director.cluster.did


def state(director: Director, moment: str) -> ActionState:
    return next(each for each in director.states() if each.id == moment)


def final_state(director: Director, moment: str) -> ActionState:
    wait_for(lambda: state(director, moment).state in ("done", "failed", "stopped"), f"{moment} ends")
    return state(director, moment)


def test_a_burst_is_as_large_as_the_scale_and_ends_with_its_certificate(director: Director) -> None:
    director.begin("burst")
    line = final_state(director, "burst").line
    assert did(director) == ["burst 100000"]
    assert "100,000 accepted in 4.8 s, all stored after 6.2 s. 0 missing." in line


def test_a_vote_is_in_a_poll_of_its_own_and_ends_when_each_phone_is_counted(director: Director) -> None:
    assert isinstance(director.cluster, FakeCluster)
    director.cluster.certificate |= {"acked": 2_000, "accept_seconds": 9.6}
    director.cluster.counted = {"a": 500, "b": 1_499}
    director.begin("vote")
    wait_for(lambda: "burst 2000" in did(director), "it is sent")
    assert director.cluster.poll.startswith("vote-")
    assert state(director, "vote").state == "running"
    director.cluster.counted = {"a": 501, "b": 1_499}
    line = final_state(director, "vote").line
    assert line == "2,000 phones voted within 9.6 s, each counted once: B leads with 1,499. 0 missing."


def test_a_vote_that_redis_counts_incompletely_is_a_failure(
    director: Director, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(actions, "COUNTED_S", 0.3)
    director.begin("vote")
    failed = final_state(director, "vote")
    assert (failed.state, failed.line) == ("failed", "timeout after 0 s: waiting for Redis to count all votes")


def test_a_burst_waits_for_a_collector_that_was_just_stopped(director: Director) -> None:
    assert isinstance(director.cluster, FakeCluster)
    director.cluster.accepting = False
    director.begin("burst")
    wait_for(lambda: state(director, "burst").line == "waiting for a collector", "it waits")
    assert did(director) == []
    director.cluster.accepting = True
    assert final_state(director, "burst").state == "done"


@pytest.mark.parametrize(
    "wrong", [{"missing": 3}, {"unanswered": 1}, {"acked": 0}, {"refused": 1}, {"dead_lettered": 1}, {"unopened": 1}]
)
def test_a_burst_that_does_not_pass_is_a_failure(director: Director, wrong: dict[str, int]) -> None:
    assert isinstance(director.cluster, FakeCluster)
    director.cluster.certificate |= wrong
    director.begin("burst")
    failed = final_state(director, "burst")
    assert failed.state == "failed"
    assert f"{wrong.get('missing', 0)} missing." in failed.line


def test_a_killed_collector_stays_down_until_the_page_has_shown_it(
    director: Director, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(actions, "DEAD_S", 600)
    director.begin("kill")
    wait_for(lambda: "is down for 600 s" in state(director, "kill").line, "it is dead")
    assert did(director) == ["kill collector-1"]
    director.end()
    assert did(director) == ["kill collector-1", "start collector-1"]


def test_an_unplugged_store_is_plugged_in_and_waited_for(director: Director, readings: FakeReadings) -> None:
    readings.waiting, readings.failing = 4_000, "no route to the RegionServer"
    director.begin("unplug")
    wait_for(lambda: "plug store-1" in did(director), "it is plugged in")
    wait_for(lambda: "4,000 updates are waiting" in state(director, "unplug").line, "it has seen what waits")
    assert state(director, "unplug").state == "running"
    readings.waiting, readings.failing = 0, ""
    readings.proof = Proof(at_ms=2**53)  # a ledger that was read after that
    assert "4,000 updates waited" in final_state(director, "unplug").line
    assert did(director) == ["unplug store-1", "plug store-1"]


def test_the_end_of_the_live_page_repairs_what_a_moment_broke(
    director: Director, home: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(actions, "UNPLUGGED_S", 600)
    director.begin("unplug")
    wait_for(lambda: "unplug store-1" in did(director), "it is unplugged")
    assert json.loads((home / "stage" / "a-test.json").read_text())["broken"] == [["plug", "store-1"]]
    director.end()
    assert did(director) == ["unplug store-1", "plug store-1"]
    assert director.kept.broken == []


def test_a_live_page_repairs_what_a_killed_one_had_broken() -> None:
    StateFile("a-test").add(("start", "collector-1"))
    director = Director(FakeCluster(), StateFile("a-test"), goal=1)
    assert director.repair_all() == [("start", "collector-1")]
    assert did(director) == ["start collector-1"]
    assert StateFile("a-test").broken == []


def test_a_failed_moment_shows_its_reason_and_is_repaired(director: Director, monkeypatch: pytest.MonkeyPatch) -> None:
    assert isinstance(director.cluster, FakeCluster)
    director.cluster.accepting = False
    monkeypatch.setattr(act, "RECOVERY_S", 0.1)
    director.begin("kill")
    failed = final_state(director, "kill")
    assert failed.state == "failed"
    assert "waiting for collector-1" in failed.line
    assert director.kept.broken == []


def test_a_moment_that_fails_before_its_repair_is_repaired(director: Director) -> None:
    snapshot = director.snapshot()

    def fail_snapshot() -> PageState:
        if did(director):
            raise PrimetimeError("the numbers are gone")
        return snapshot

    director.snapshot = fail_snapshot
    director.begin("unplug")
    failed = final_state(director, "unplug")
    assert (failed.state, failed.line) == ("failed", "the numbers are gone")
    assert did(director) == ["unplug store-1", "plug store-1"]


def test_a_collector_is_added_takes_its_part_and_goes_when_the_stage_ends(director: Director, home: Path) -> None:
    director.begin("add")
    added = final_state(director, "add")
    assert (added.state, did(director)) == ("done", ["add collector-2", "burst 2000"])
    assert "converged in 31.5 s" in added.line
    assert "It accepted 700 of 2,000 updates." in added.line
    assert director.kept.proved[0]["collector-2"] == ()
    assert json.loads((home / "stage" / "a-test.json").read_text())["broken"] == [["remove", "collector-2"]]
    with pytest.raises(PrimetimeError, match="collector-2 was already added; press R to remove it"):
        director.begin("add")
    director.end()
    assert did(director)[-1] == "remove collector-2"
    assert director.kept.broken == []


def test_a_new_collector_that_fails_its_checks_is_removed_immediately(director: Director) -> None:
    assert isinstance(director.cluster, FakeCluster)
    director.cluster.report["failed"] = [{}]
    director.begin("add")
    failed = final_state(director, "add")
    assert (failed.state, "is ready for traffic" in failed.line) == ("failed", True)
    assert did(director) == ["add collector-2", "remove collector-2"]
    assert director.kept.broken == []


def test_a_removal_after_which_something_is_missing_is_a_failure(director: Director) -> None:
    assert isinstance(director.cluster, FakeCluster)
    director.cluster.extra, director.cluster.problems = "collector-2", [{"what": "missing", "name": "01J"}]
    director.begin("remove")
    assert final_state(director, "remove").state == "failed"


def test_machines_are_only_added_and_removed_while_nothing_else_runs(director: Director) -> None:
    assert isinstance(director.cluster, FakeCluster)
    director.cluster.hold.set()
    director.begin("burst")
    assert state(director, "add").refused == "wait for “Kick-off burst”"
    director.cluster.hold.clear()
    final_state(director, "burst")
    assert state(director, "add").refused == ""
    director.cluster.hold.set()
    director.begin("add")
    assert {state(director, each).refused for each in ("burst", "kill", "fill")} == {"wait for “Add a collector”"}
    director.cluster.hold.clear()
    assert final_state(director, "add").state == "done"


def test_one_fault_can_run_at_a_time_together_with_a_burst(director: Director, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(actions, "UNPLUGGED_S", 600)
    director.begin("unplug")
    with pytest.raises(PrimetimeError, match="only one fault at a time"):
        director.begin("kill")
    with pytest.raises(PrimetimeError, match="already running"):
        director.begin("unplug")
    director.begin("burst")
    assert final_state(director, "burst").state == "done"


def test_nothing_begins_while_another_command_is_at_work(director: Director) -> None:
    assert isinstance(director.cluster, FakeCluster)
    director.cluster.busy = "`converge` (pid 7, since 20:15:00)"
    with pytest.raises(PrimetimeError, match=r"`converge`.* is running"):
        director.begin("burst")
    assert did(director) == []


def test_nothing_is_broken_on_machines_that_are_not_local(director: Director, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(director.cluster, "local", False)
    with pytest.raises(PrimetimeError, match="only on local hosts"):
        director.begin("kill")
    director.begin("burst")
    assert final_state(director, "burst").state == "done"


def test_a_moment_that_these_machines_cannot_have_is_refused_with_the_reason_and_breaks_nothing(
    director: Director, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(director.cluster, "cannot_break", "these are by vagrant:libvirt")
    with pytest.raises(PrimetimeError, match="not possible now: these are by vagrant:libvirt"):
        director.begin("unplug")
    monkeypatch.setattr(director.cluster, "cannot_break", "")
    monkeypatch.setattr(director.cluster, "no_small_disk", "these are by vagrant:lxc")
    with pytest.raises(PrimetimeError, match="not possible now: these are by vagrant:lxc"):
        director.begin("fill")
    assert (did(director), director.kept.broken) == ([], [])


def test_failed_checks_are_shown_by_node(director: Director) -> None:
    assert isinstance(director.cluster, FakeCluster)
    director.cluster.report["failed"] = [{"node": "redis-1", "role": "redis", "promise": "is running"}]
    director.begin("verify")
    failed = final_state(director, "verify")
    assert (failed.state, failed.line) == ("failed", "5 checks run, 1 failed.")
    assert director.kept.proved[0] == {"collector-1": (), "store-1": (), "redis-1": ("redis: is running",)}


def test_a_reset_takes_the_added_collector_and_keeps_the_passed_checks_of_old_hosts(director: Director) -> None:
    assert isinstance(director.cluster, FakeCluster)
    director.cluster.extra = "collector-2"
    director.cluster.created = {"store-1": 6}
    director.kept.add(("remove", "collector-2"))
    director.kept.prove({"collector-1": (), "collector-2": (), "store-1": (), "redis-1": ("redis: is running",)}, 5)
    director.begin("reset")
    done = final_state(director, "reset")
    assert (done.state, did(director)) == ("done", ["reset"])
    assert done.line.startswith("Restored the seeded state in 0.")
    assert done.line.endswith(" s: 20,013 updates, sha256 b53e54629afc…")
    assert director.kept.broken == []
    assert director.kept.proved == ({"collector-1": ()}, 5)


def test_after_a_reset_every_button_is_as_in_the_beginning(director: Director) -> None:
    director.begin("verify")
    assert final_state(director, "verify").state == "done"
    director.begin("reset")
    assert final_state(director, "reset").state == "done"
    assert {each.state for each in director.states() if each.id != "reset"} == {"ready"}


def test_a_fault_without_a_burst_waits_for_the_first_vote_of_the_room(director, readings, monkeypatch):
    monkeypatch.setattr(act, "LEAD_S", 100)
    readings.total = 5_000
    director.begin("kill")
    wait_for(lambda: state(director, "kill").line.startswith("Press B now."), "it waits")
    assert did(director) == []
    readings.total += 1
    assert final_state(director, "kill").state == "done"


def test_a_fault_does_not_take_updates_since_an_old_reading_for_its_burst(director, readings):
    with director.looking():
        director.wait_for_counts()
    readings.total = 5_000
    director.cluster.hold.set()
    director.begin("burst")
    wait_for(lambda: did(director))
    director.begin("kill")
    wait_for(lambda: state(director, "kill").line == "waiting for the burst")
    director.wait_for_counts()
    assert (director.total_before_sending, did(director)) == (5_000, ["burst 100000"])


def test_a_fault_waits_for_a_burst_that_has_not_begun_however_many_others_send(director, readings):
    director.cluster.accepting = False
    director.begin("burst")
    director.begin("unplug")
    for _ in range(3):
        readings.total += 1_000
        director.wait_for_counts()
    wait_for(lambda: state(director, "unplug").line == "waiting for the burst")
    assert did(director) == []


def test_a_store_is_not_healed_until_its_master_answers(director, readings):
    readings.proof, director.cluster.has_master = Proof(at_ms=2**53), False
    director.begin("unplug")
    wait_for(lambda: state(director, "unplug").line == "waiting for HBase's master")
    director.cluster.has_master = True
    assert final_state(director, "unplug").state == "done"


def test_a_collector_is_not_healed_until_its_shipper_reports(director, readings):
    readings.silent = "collector-1"
    with director.looking():
        wait_for(lambda: director.snapshot().queues)
        director.begin("kill")
        wait_for(lambda: state(director, "kill").line == "waiting for collector-1")
    readings.silent = ""
    assert final_state(director, "kill").state == "done"


def test_a_wait_gives_way_to_the_next_key(director):
    director.cluster.accepting = False
    director.begin("burst")
    wait_for(lambda: state(director, "burst").line == "waiting for a collector")
    director.begin("count")
    assert final_state(director, "count").state == "done"
    assert (state(director, "burst").state, state(director, "burst").line) == ("stopped", "Stopped for “Count again”.")


def test_a_command_that_hangs_on_the_store_names_it_and_gives_way(director, readings):
    director.cluster.hold.set()
    readings.proof = Proof(trouble="10.0.0.3:9090: no answer")
    director.begin("burst")
    wait_for(lambda: did(director))
    wait_for(lambda: state(director, "burst").line == "waiting for the store on store-1, which does not answer")
    director.begin("verify")
    assert (final_state(director, "verify").state, state(director, "burst").state) == ("done", "stopped")
    assert director.snapshot().proof.uncompared


def test_a_reset_stops_a_burst_and_repairs_a_fault_first(director, monkeypatch):
    monkeypatch.setattr(actions, "UNPLUGGED_S", 600)
    director.cluster.hold.set()
    director.begin("unplug")
    wait_for(lambda: did(director))
    director.begin("burst")
    wait_for(lambda: len(did(director)) == 2)
    director.begin("reset")
    assert final_state(director, "reset").state == "done"
    assert did(director) == ["unplug store-1", "burst 100000", "plug store-1", "reset"]
    assert {each.state for each in director.states() if each.id != "reset"} == {"ready"}


@pytest.mark.parametrize("is_proved", [True, False])
def test_a_reset_in_a_terminal_starts_the_page_from_zero(director, readings, is_proved):
    readings.proof = Proof(at_ms=1)
    director.begin("add")
    final_state(director, "add")
    director.begin("burst")
    final_state(director, "burst")
    director.show_screen()
    director.coverage.note_event()
    announce_reset("a-test", is_proved=is_proved)
    with director.looking():
        wait_for(lambda: director.snapshot().meeting == 1)
    now = director.snapshot()
    assert {each.state for each in now.moments} == {"ready"}
    assert (now.screen, now.last_burst, now.counter.best, now.proof.uncompared) == ("main", None, 0, False)
    assert (director.cluster.extra, director.kept.broken, bool(now.proof.checked_ms)) == ("", [], is_proved)


def test_the_line_and_the_map_have_the_same_number_of_failed_checks(director):
    check = {"node": "redis-1", "role": "redis", "promise": "is running"}
    director.cluster.report |= {"failed": [check], "following": [check | {"promise": "listens"}]}
    director.begin("verify")
    assert final_state(director, "verify").line == "5 checks run, 2 failed."
    assert sum(map(len, director.kept.proved[0].values())) == 2


def test_no_more_events_wait_than_were_accepted_since_none_did():
    backlog = Backlog()

    def shown(estimate, accepted, renewed=("c",)):
        return backlog.limit([Queue("c", "hbase", estimate, 0.0, 0)], {"c": accepted}, renewed)[0].waiting

    assert [shown(7, 500), shown(0, 500), shown(0, 900, renewed=())] == [7, 0, 0]
    assert [shown(10_208, 10_500), shown(4_000, 10_500)] == [10_000, 4_000]
    assert shown(4_000, 20) == 4_000  # the collector has restarted


def test_a_reset_beside_which_somebody_sent_is_a_failure(director: Director) -> None:
    assert isinstance(director.cluster, FakeCluster)
    director.cluster.beside = {"events of other shows": 1_200}
    director.begin("reset")
    failed = final_state(director, "reset")
    assert (failed.state, "events of other shows (1,200)" in failed.line) == ("failed", True)


def test_what_was_proved_is_known_to_the_next_stage_of_one_that_was_killed(director: Director) -> None:
    director.begin("verify")
    final_state(director, "verify")
    assert StateFile("a-test").proved == director.kept.proved
    assert StateFile.proved_of("a-test")[0] == {"collector-1": (), "store-1": (), "redis-1": ()}
    assert StateFile.proved_of("another") == ({}, 0)


def test_each_moment_has_its_own_key() -> None:
    keys = [moment.key for moment in actions.ACTIONS if moment.key]
    assert len({*keys, *"dfqstw"}) == len(keys) + 6


def test_the_saved_state_is_private_and_removed_with_the_live_page(home: Path) -> None:
    kept = StateFile("a-test")
    file = home / "stage" / "a-test.json"
    assert file.stat().st_mode & 0o777 == 0o600
    assert StateFile("a-test").token == kept.token
    announce_reset("a-test", is_proved=True)
    kept.forget()
    announce_reset("a-test", is_proved=True)
    assert not file.parent.exists()
    assert StateFile("a-test").token != kept.token


def test_a_topology_has_one_stage_at_a_time(home: Path) -> None:
    with session_lock("a-test"), session_lock("another"):
        with pytest.raises(PrimetimeError, match="`stage -t a-test`"), session_lock("a-test"):
            pass
        assert (home / "stage" / "a-test.lock").exists()
    assert not (home / "stage").exists()
    with session_lock("a-test"):
        pass


def test_a_timeout_names_the_error_of_a_store(director: Director, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(actions, "COUNTED_S", 0.3)
    full = replace(director.snapshot(), queues=(Queue("collector-1", "redis", 5, 1.0, 0, "out of memory"),))
    director.snapshot = lambda: full
    director.begin("vote")
    assert final_state(director, "vote").line.endswith("count all votes (redis: out of memory)")


@pytest.mark.parametrize("action", ["count", "remove"])
def test_a_ledger_that_has_proved_nothing_does_not_give_0_missing(director: Director, action: str) -> None:
    report = {"runs": [], "problems": [], "verdict": Verdict.not_proved("Redis does not answer").to_json()}
    director.cluster.extra, director.cluster.ledger = "collector-2", lambda _: report
    director.begin(action)
    result = final_state(director, action)
    assert result.state == "failed" and "missing" not in result.line
    assert result.line.endswith("Not proved: Redis does not answer")


def test_votes_that_were_counted_twice_are_a_failure(director: Director) -> None:
    director.cluster.certificate |= {"acked": 2_000}
    director.cluster.counted = {"a": 2_001}
    director.begin("vote")
    assert final_state(director, "vote").line.endswith("more votes than were sent: 2,001.")


def test_a_kill_is_the_reason_of_a_slow_burst_only_if_they_overlap(director):
    cluster = director.cluster
    cluster.certificate |= {"accept_seconds": 600.0, "limit": "cluster"}
    cluster.hold.set()
    director.begin("burst")
    wait_for(lambda: did(director))
    director.sends = lambda: False
    director.begin("kill")
    final_state(director, "kill")
    cluster.hold.clear()
    line = final_state(director, "burst").line
    assert line.endswith(f"{cluster.faults['01J']['kill']} s with a collector killed on purpose. 0 missing.")
    director.begin("burst")
    assert final_state(director, "burst").line.endswith(
        "6.2 s. 0 missing. Slower than planned: the cluster was the limit."
    )


def test_only_actions_that_can_never_work_are_hidden(director):
    assert not any(action.hidden for action in director.states())
    director.cluster.no_hosts = "needs hosts"
    assert [action.id for action in director.states() if action.hidden] == ["add", "remove", "fill", "verify"]
