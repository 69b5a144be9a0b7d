"""A result depends on the events of its window and on no others, and two commands never both decide."""

import copy
import os

import pytest

from primetime.core.errors import UsageError
from primetime.core.poll_spec import PollSpec
from primetime.core.shows.brand import Brand
from primetime.data.archive.places import Folder
from primetime.data.backup.vault import Vault
from primetime.data.storage.hbase import HbaseUnavailable
from primetime.data.storage.polls import erased_votes, in_hbase
from primetime.data.storage.tables import erasures, forgotten, ledger_merge
from primetime.shows.erasure import erase_again, forget_viewer
from primetime.shows.ledger import accepted_losses
from primetime.shows.ledger.shipped import FILE_CLOCK_MS, check_shipped
from primetime.shows.polls import lifecycle
from primetime.shows.polls.clocks import Clocks
from primetime.shows.polls.count.completeness import count_and_compare, count_so_far
from primetime.shows.polls.exports import notary
from primetime.shows.polls.stores import Conflict
from tests.support import backups
from tests.support.ledger_checks import checked, kinds, restore, ship, surveying
from tests.support.polls import CLOSED_MS, OPENED_MS, Operator, ballot, nonzero, order, recount
from tests.support.shipping import SHOW, MemoryHbase, Writer


@pytest.fixture
def operator(tmp_path):
    operator = Operator(None)
    operator.survey = surveying(tmp_path)
    operator.open()
    operator.close()
    return operator


def accept_losses(hbase, spool):
    report = checked(hbase, spool)
    accepted_losses.accept(hbase, accepted_losses.select(report.problems, None), "today", report.comparisons)


@pytest.mark.parametrize("is_merged", [False, True])
@pytest.mark.parametrize("has_summaries", [True, False])
def test_a_count_skips_other_polls_and_finds_every_early_vote(operator, tmp_path, has_summaries, is_merged):
    for number, ago_s in enumerate((900, 800, 700, 699, 698, 600, 0), 1):
        vote = ballot(f"u{number}", "a", poll="semi" if ago_s in (800, 600) else "final")
        Writer(tmp_path, number).write(vote, received_ms=OPENED_MS - ago_s * 1000).seal()
    ship(tmp_path, hbase := operator.hbase)
    if is_merged:
        assert ledger_merge.merge_if_due(hbase, Clocks().now_ms() + 10**9, min_rows=1)
    if not has_summaries:
        hbase.delete("evidence", min(row for row in hbase.tables["evidence"] if row.startswith(b"polls:")))
    count, verdict = count_and_compare(
        hbase, operator.load()[1], check_shipped(hbase, operator.survey, SHOW, CLOSED_MS)
    )
    assert verdict.is_proved and (count.tally.votes["a"], count.tally.early) == (1, 4)
    assert len(count.identities) // 8 == (5 if has_summaries else 7)


@pytest.mark.parametrize("received_ms", [OPENED_MS - 1, OPENED_MS, CLOSED_MS - 1, CLOSED_MS])
def test_only_a_deleted_vote_of_the_window_blocks_the_result_until_it_is_given_up(operator, tmp_path, received_ms):
    Writer(tmp_path).write(ballot("ann", "a"), received_ms=received_ms).seal()
    ship(tmp_path, operator.hbase)
    operator.hbase.tables["events"].clear()
    Writer(tmp_path, 2).write(ballot("bob", "a"), received_ms=OPENED_MS).seal()
    ship(tmp_path, operator.hbase)
    matters = OPENED_MS <= received_ms < CLOSED_MS
    assert operator.result().verdict.is_failed == matters
    accept_losses(operator.hbase, tmp_path)
    assert bool(operator.result().poll.result.reservations) == matters


@pytest.mark.parametrize("is_merged_first", [True, False])
def test_a_segment_that_ends_during_the_check_does_not_hide_a_merged_loss(operator, tmp_path, is_merged_first):
    def lose_ann():
        hbase.tables["events"].clear()
        for row in [row for row in hbase.tables["evidence"] if row.startswith(b"polls:")]:  # a backup has none
            hbase.delete("evidence", row)

    def merge():
        assert ledger_merge.merge_if_due(hbase, Clocks().now_ms() + 10**9, min_rows=1)

    Writer(tmp_path).write(ballot("ann", "a"), received_ms=OPENED_MS).seal()
    ship(tmp_path, hbase := operator.hbase)
    for step in (merge, lose_ann) if is_merged_first else (lose_ann, merge):
        step()
    shipped = check_shipped(hbase, operator.survey, SHOW, CLOSED_MS, OPENED_MS)
    Writer(tmp_path, 2).write(ballot("bob", "a", poll="semi"), received_ms=CLOSED_MS).seal()
    ship(tmp_path, hbase)
    assert shipped.verdict.is_proved and count_and_compare(hbase, operator.load()[1], shipped)[1].is_failed


@pytest.mark.parametrize(
    ("at_ms", "matters"),
    [
        (OPENED_MS - FILE_CLOCK_MS - 1, False),
        (OPENED_MS - FILE_CLOCK_MS, True),
        (CLOSED_MS - 1, True),
        (CLOSED_MS, False),
    ],
)
def test_a_corrupt_segment_concerns_only_its_time_and_can_be_given_up(operator, tmp_path, at_ms, matters):
    path = (
        Writer(tmp_path)
        .write(ballot("ann", "a"), received_ms=at_ms)
        .write(ballot("bob", "a"), received_ms=at_ms)
        .seal()
    )
    path.write_bytes(path.read_bytes().replace(b"bob", b"rob"))
    os.utime(path, ns=(at_ms * 10**6,) * 2)
    ship(tmp_path, hbase := operator.hbase)
    assert operator.result().verdict.is_failed == matters and kinds(checked(hbase, tmp_path)) == ["corrupt"]
    accept_losses(hbase, tmp_path)
    ship(tmp_path, hbase)  # a restarted shipper writes the row again
    assert bool(operator.result().poll.result.reservations) == matters
    path.unlink()
    assert checked(hbase, tmp_path).verdict.is_proved and checked(hbase, tmp_path).has_accepted_losses


@pytest.mark.parametrize("read", [b"many", b"7"])
@pytest.mark.parametrize("done_ms", [OPENED_MS - 1, OPENED_MS])
def test_a_damaged_row_without_a_file_concerns_only_its_time_and_can_be_given_up(operator, tmp_path, read, done_ms):
    Writer(tmp_path).write(ballot("ann", "a")).seal()
    ship(tmp_path, hbase := operator.hbase)
    hbase.tables["ledger"][min(hbase.tables["ledger"])] |= {b"state": (b"done", done_ms), b"read": (read, done_ms)}
    assert operator.result().verdict.is_failed == (matters := done_ms == OPENED_MS)
    accept_losses(hbase, tmp_path)
    assert bool(operator.result().poll.result.reservations) == matters and not checked(hbase, tmp_path).problems


def test_votes_in_a_segment_with_the_name_of_an_old_one_are_not_skipped(operator, tmp_path):
    for number in (1, 2):
        Writer(tmp_path, number).write(ballot("ann", "a"), ballot("bob", "a")).seal()
    ship(tmp_path, hbase := operator.hbase)
    for row in hbase.tables["ledger"].values():
        row[b"state"] = b"done", OPENED_MS - 1
    Writer(tmp_path, 1).write(ballot("cyd", "b"), received_ms=OPENED_MS).seal()  # the spool's disk was set back
    assert not operator.result().is_final
    ship(tmp_path, hbase)
    assert nonzero(operator.result().tally.votes) == {"b": 1}


def test_accepting_an_old_loss_does_not_make_it_a_new_one(operator, tmp_path):
    Writer(tmp_path, 2).write(ballot("ann", "a")).seal()
    ship(tmp_path, hbase := operator.hbase)
    lost = hbase.tables["ledger"][min(hbase.tables["ledger"])]
    lost[b"state"] = b"lost", OPENED_MS - 1
    assert check_shipped(hbase, operator.survey, SHOW, CLOSED_MS, OPENED_MS - 1).lost
    accept_losses(hbase, tmp_path)
    assert operator.result().poll.result.reservations == ()


def test_a_result_after_a_restore_is_final_but_not_proved(operator, tmp_path):
    Writer(tmp_path).write(ballot("ann", "a"), received_ms=OPENED_MS).seal()
    ship(tmp_path, operator.hbase)
    assert Operator(None, copy.deepcopy(operator.hbase)).result().verdict.is_proved
    backup = backups.back_up(operator.hbase, vault := Vault(Folder(tmp_path / "backups"), backups.KEY)).backup
    operator.hbase = restore(MemoryHbase(), vault, now_ms=CLOSED_MS)
    operator.survey = lambda _: []  # the spool is lost too
    result = operator.result()
    assert (result.is_final, result.verdict.exit_code(), result.to_json()["verdict"]["outcome"]) == (
        True,
        3,
        "not_proved",
    )
    assert result.verdict.reasons == (
        f"votes may be missing: the store was restored from the backup {backup.name}, and any later votes are lost",
    )


def test_an_interrupted_erasure_counts_no_vote_twice(operator, tmp_path):
    Writer(tmp_path).write(ballot("ann", "a"), ballot("bob", "a"), received_ms=OPENED_MS).seal()
    ship(tmp_path, hbase := operator.hbase)
    erased_votes.record(hbase, hbase.scan("events", b"", b""))
    forget_viewer.from_hbase(hbase, forget_viewer.find_events(hbase, {"ann"}, len))
    assert (operator.result().tally.votes["a"], operator.result().tally.erased) == (1, 1)


@pytest.mark.parametrize("source", ["backup", "snapshot"])
def test_a_vote_that_a_restore_leaves_out_is_erased_although_its_repeat_was_late(operator, tmp_path, source):
    Writer(tmp_path).write(vote := ballot("ann", "a"), received_ms=OPENED_MS).write(vote, received_ms=CLOSED_MS).seal()
    ship(tmp_path, operator.hbase)
    backups.back_up(operator.hbase, vault := Vault(Folder(tmp_path / "backups"), backups.KEY))
    forgotten.add(restored := MemoryHbase(), backups.TOPOLOGY, "ann")
    if source == "backup":
        operator.hbase = restore(restored, vault)
    else:
        erase_again.from_hbase(operator.hbase, erasures.read(restored), [SHOW])
    assert nonzero(operator.result().tally.uncounted) == {"erased": 1}


def test_a_correction_during_the_count_prevents_the_result(operator):
    survey = operator.survey
    operator.survey = lambda positions: operator.close(CLOSED_MS + 1, True) and survey(positions)
    assert "another command" in operator.result().verdict.reasons[0]
    assert operator.result().poll.result.closed.at_ms == CLOSED_MS + 1


def test_a_count_does_not_bring_back_a_deleted_poll(operator):
    operator.survey = lambda _: in_hbase.remove_show(operator.hbase, SHOW) or []
    assert operator.result().verdict.is_failed and not list(in_hbase.cells_of_show(operator.hbase, SHOW))


def test_of_two_results_the_first_one_stands_and_a_late_correction_fails(operator):
    stale, other, first = operator.load(), Operator(None, operator.hbase), []
    operator.survey = lambda _: first.append(other.result(lambda: Clocks(-5000))) or []
    assert [operator.result()] == first
    with pytest.raises(Conflict):
        lifecycle.close_poll(*stale, order(CLOSED_MS + 1, True))
    with pytest.raises(UsageError, match="is final"):
        operator.close(CLOSED_MS + 1, True)


def test_a_window_is_never_empty(operator):
    for move, at_ms in ((operator.close, OPENED_MS), (operator.open, CLOSED_MS)):
        with pytest.raises(UsageError, match="would not be after"):
            move(at_ms, True)
    assert operator.open(CLOSED_MS - 1, True).window[:2] == (CLOSED_MS - 1, CLOSED_MS)


@pytest.mark.parametrize(
    ("numbers", "outcome", "places"),
    [
        ([], "There is no valid vote", []),
        ([5], "Act 39 wins", []),
        ([2, 2, 1], "first place: Act 38 · Act 39", []),
        ([3, 2, 2, *[1] * 37], "Act 39 wins. Votes: 3 of 44", [2, 4]),
    ],
)
def test_the_notary_reads_the_winner_of_forty_choices_and_ties_with_their_place(tmp_path, numbers, outcome, places):
    operator = Operator(None, spec=PollSpec({f"c{number}": f"Act {number}" for number in range(40)}))
    votes = {f"c{39 - place}": number for place, number in enumerate(numbers)}
    Writer(tmp_path).write(
        ballot("x", "c40"), *(ballot(f"{key}-{n}", key) for key in votes for n in range(votes[key]))
    ).seal()
    ship(tmp_path, operator.hbase)
    operator.open(1)
    operator.close()
    pieces = in_hbase.read_ballots(operator.hbase, SHOW, operator.result().poll.result.ballots_sha256)
    page = notary.write(operator.result(), pieces, Brand(), tmp_path / "notary")
    assert recount(page.parent) == votes and outcome in page.read_text()
    assert [place for place in range(41) if f"in place {place}:" in page.read_text()] == places


@pytest.mark.parametrize("has_ledger", [True, False])
def test_the_votes_so_far_include_the_early_and_late_ones_of_an_open_segment(operator, tmp_path, has_ledger):
    Writer(tmp_path).write(ballot("ann", "a", poll="semi"), received_ms=OPENED_MS - 9000).seal()
    writer = Writer(tmp_path, 2)
    for at_ms in (OPENED_MS - 5000, OPENED_MS, CLOSED_MS + 5000):
        writer.write(ballot(f"u{at_ms}", "a"), received_ms=at_ms)
    ship(tmp_path, hbase := operator.hbase)
    poll = operator.load()[1]
    hbase.fail = {} if has_ledger else {len(hbase.calls) + 1: (HbaseUnavailable, 0)}
    tally = count_so_far(hbase, poll, lambda *_: False).tally
    assert (tally.early, tally.votes["a"], tally.late) == (1, 1, 1)
