"""When a result is due, and when a complete count still waits for the operator."""

from datetime import UTC, datetime
from types import SimpleNamespace

import pytest

from primetime.core.records.verdict import Verdict
from primetime.data.storage.polls.records import NEVER_MS, Mark, Poll
from primetime.data.storage.polls.tally import FaultyVotes, Tally
from primetime.data.storage.spool.directory import SegmentId
from primetime.data.storage.tables.ledger import DONE, OPEN, POLLS, Row
from primetime.data.storage.tables.segment_polls import Summary
from primetime.shows.ledger.segment_status import GONE_FROM_HBASE, UNCERTAIN_LOSS, Account, Discrepancy
from primetime.shows.ledger.shipped import ShippingCheck
from primetime.shows.polls import doubts, live_counts, results
from primetime.shows.polls.count import completeness
from primetime.shows.polls.stores import HBASE, REDIS, NoStore, Stores
from tests.support.ledger_checks import ship, surveying
from tests.support.polls import CLOSED_MS, OPENED_MS, SPEC, Operator, ballot, clock_at, nonzero
from tests.support.shipping import SHOW, SPOOL, Writer

OPENING = Mark(OPENED_MS, SPEC)
CLOSING = Mark(CLOSED_MS, SPEC)
POLL = Poll(SHOW, "final", SPEC, OPENING, CLOSING)
NOT_PROVED = Verdict.not_proved("it is open")


def without_redis(at_ms, revision=0):
    return Mark(at_ms, SPEC, revision=revision, unread=(REDIS,))


def stores_with(*failed):
    stores = Stores(SHOW, None, "a client")
    stores.failures = dict.fromkeys(failed, "refused")
    stores.copies = {name: {} for name in (HBASE, REDIS) if name not in failed}
    return stores


@pytest.mark.parametrize(
    ("failed", "opened", "closed", "now_ms", "reason"),
    [
        ([], OPENING, CLOSING, CLOSED_MS, ""),
        ([], OPENING, CLOSING, CLOSED_MS - 1, "votes count until"),
        ([], OPENING, None, CLOSED_MS, "the poll is not closed"),
        ([], Mark(CLOSED_MS + 1, SPEC), CLOSING, CLOSED_MS, "the poll was closed before"),
        ([], CLOSING, CLOSING, CLOSED_MS, ""),
        ([], without_redis(OPENED_MS), without_redis(CLOSED_MS), CLOSED_MS, ""),
        ([HBASE], OPENING, CLOSING, CLOSED_MS, "HBase does not answer"),
        ([REDIS], OPENING, CLOSING, CLOSED_MS, ""),
        ([REDIS], OPENING, None, CLOSED_MS, "Redis may have the time of the closing"),
        ([REDIS], OPENING, without_redis(CLOSED_MS), CLOSED_MS, "Redis may have the time of the closing"),
        ([REDIS], None, CLOSING, CLOSED_MS, "Redis may have the time of the opening"),
        ([REDIS], without_redis(OPENED_MS), CLOSING, CLOSED_MS, ""),
        ([REDIS], OPENING, without_redis(CLOSED_MS, 1), CLOSED_MS, ""),
        (
            [REDIS],
            without_redis(OPENED_MS),
            without_redis(CLOSED_MS, 1),
            CLOSED_MS,
            "Redis may have the time of the opening",
        ),
    ],
)
def test_a_result_is_due_when_its_window_is_certain_and_over(failed, opened, closed, now_ms, reason):
    found = results.why_not_due(stores_with(*failed), Poll(SHOW, "final", SPEC, opened, closed), now_ms)
    assert found.startswith(reason) and bool(found) == bool(reason)


@pytest.fixture
def operator(tmp_path):
    """Two have voted for `a` in time."""
    operator = Operator(None)
    operator.survey = surveying(tmp_path)
    Writer(tmp_path).write(ballot("ann", "a"), ballot("bob", "a"), received_ms=OPENED_MS).seal()
    ship(tmp_path, operator.hbase)
    return operator


@pytest.mark.parametrize(
    ("early", "unverified", "stray", "is_stated", "kinds"),
    [
        (1, 0, 0, False, ""),
        (2, 0, 0, False, "early"),
        (2, 0, 0, True, ""),
        (0, 2, 0, False, "unverified"),
        (0, 1, 1, False, "unverified and faulty"),
    ],
)
def test_uncounted_votes_that_could_decide_together_hold_the_result(
    operator, tmp_path, early, unverified, stray, is_stated, kinds
):
    writer = Writer(tmp_path, 2).write(
        *(ballot(f"e{n}", "b") for n in range(early)), ballot("ann", "a", 1), received_ms=OPENED_MS - 1
    )
    strays = [ballot(f"s{n}", "b", poll="x") for n in range(stray)]
    writer.write(
        ballot("ann", "a"), *strays, received_ms=OPENED_MS, unverified=[ballot(f"u{n}", "b") for n in range(unverified)]
    )
    writer.seal()
    ship(tmp_path, operator.hbase)
    operator.open(is_stated=is_stated)
    operator.close()
    result = operator.result(as_counted=False)
    assert (result.is_held, result.is_final) == (bool(kinds), not kinds)
    if kinds:
        assert result.verdict.reasons[0].startswith(f"{kinds} votes could change the winner (2 for b): to record")
    assert operator.result(as_counted=True).is_final


@pytest.mark.parametrize(
    ("lead", "early", "unverified", "faulty", "is_scanned"),
    [(2, 1, 0, 0, True), (3, 1, 0, 0, False), (6, 1, 1, 1, True), (7, 1, 1, 1, False), (1, 0, 0, 0, False)],
)
def test_the_votes_are_read_again_only_if_uncounted_ones_could_matter(
    monkeypatch, lead, early, unverified, faulty, is_scanned
):
    scans = []
    monkeypatch.setattr(doubts, "_weigh", lambda *_: scans.append(1) or doubts._Effect())
    tally = Tally({"a": lead, "b": 0}, early=early, unverified=unverified, stray=faulty)
    count = SimpleNamespace(tally=tally, unverified_voters={"b": unverified}, faulty=FaultyVotes({"b": faulty}))
    doubts.judge(count, list(doubts.of_opening(POLL, None)), None)
    assert bool(scans) is is_scanned


@pytest.mark.parametrize(("begins_s", "until_s", "since_s"), [(-60, 60, -60), (0, 60, -3600), (-60, 0, -3600)])
def test_early_votes_count_from_the_start_of_the_broadcast_or_else_for_an_hour(begins_s, until_s, since_s):
    opened_s = OPENED_MS // 1000
    begins, until = (datetime.fromtimestamp(opened_s + seconds, UTC) for seconds in (begins_s, until_s))
    poll = Poll(SHOW, "final", SPEC, Mark(opened_s * 1000, SPEC), CLOSING)
    [early] = doubts.of_opening(poll, SimpleNamespace(begins=begins, until=until))
    assert early.periods == (((opened_s + since_s) * 1000, opened_s * 1000),)


def test_not_even_as_counted_is_a_poll_final_that_was_never_opened(operator):
    operator.close()
    result = operator.result(as_counted=True)
    assert result.is_held and "never opened" in result.verdict.reasons[0]


@pytest.mark.parametrize(("opened_ms", "is_held"), [(0, True), (1, False)])
def test_a_deletion_of_the_shows_events_since_the_opening_holds_the_result(operator, monkeypatch, opened_ms, is_held):
    def stored_events(*arguments, real=completeness.StoredEvents):
        stored = real(*arguments)
        stored.erased.shows[SHOW] = OPENED_MS - opened_ms
        return stored

    monkeypatch.setattr(completeness, "StoredEvents", stored_events)
    operator.open()
    operator.close()
    result = operator.result(as_counted=False)
    assert result.is_held is is_held and ("votes may be missing" in str(result.verdict.reasons)) is is_held


def test_a_table_that_is_replaced_during_the_count_gives_no_result(operator, monkeypatch):
    def count(*arguments, real=completeness.Count, **options):
        operator.hbase.created += "0"
        return real(*arguments, **options)

    monkeypatch.setattr(completeness, "Count", count)
    operator.open()
    operator.close()
    result = operator.result()
    assert not result.is_final and "was replaced" in result.verdict.reasons[0]


@pytest.mark.parametrize("is_found", [True, False])
def test_an_open_segment_of_which_hbase_returns_nothing_gives_no_result(tmp_path, is_found):
    operator = Operator(None)
    operator.survey = surveying(tmp_path)
    writer = Writer(tmp_path).write(ballot("ann", "a"), received_ms=OPENED_MS - 1)
    writer.write(ballot("bob", "a"), received_ms=OPENED_MS - 1)
    ship(tmp_path, operator.hbase)
    if not is_found:
        operator.hbase.tables["events"].clear()
    operator.open()
    operator.close()
    result = operator.result()
    writer.die()
    assert (result.is_final, result.tally.early) == (is_found, 2 * is_found)


@pytest.mark.parametrize(
    ("segments", "open_starts", "periods"),
    [
        ([], [], [(100, 200)]),
        ([(120, 130), (50, 99)], [], [(50, 200)]),
        ([(50, 98), (150, 250)], [], [(50, 99), (100, 251)]),
        ([(0, 9), (70, 79), (300, 309)], [], [(0, 10), (70, 200), (300, 310)]),
        ([(0, 89), (300, 309), (315, 319), (322, 329)], [], [(0, 90), (100, 200), (300, 330)]),
        ([], [300], [(100, 200), (300, NEVER_MS)]),
    ],
)
def test_three_periods_cover_the_window_and_its_segments_with_the_least_extra_time(segments, open_starts, periods):
    poll = Poll(SHOW, "final", SPEC, Mark(100, SPEC), Mark(200, SPEC))
    summaries = [Summary(first_ms, last_ms, 1, None) for first_ms, last_ms in segments]
    assert completeness._periods_to_scan([poll.window[:2]], summaries, open_starts) == periods


@pytest.fixture
def live(monkeypatch):
    monkeypatch.setattr(live_counts, "read", lambda *_, verified: {"a": 2, "b": 0} if verified else {"b": 2})


def test_without_hbase_the_votes_so_far_are_the_live_ones_and_the_uncounted_are_unknown(live):
    standing = results.provisional_standing(stores_with(HBASE), POLL, clock_at(OPENED_MS), NOT_PROVED).to_json()
    assert (nonzero(standing["votes"]), standing["source"], standing["late"]) == ({"a": 2}, "redis", None)
    assert (standing["unverified_could_decide"], standing["faulty_could_decide"]) == (True, None)
    assert (standing["final"], standing["recorded_ms"], standing["ballots_sha256"]) == (False, None, None)


@pytest.mark.parametrize(("client", "round_"), [(None, 1), ("a client", 2)])
def test_the_live_votes_need_redis_and_the_round_that_it_counts(live, client, round_):
    stores = stores_with(HBASE)
    stores.client = client
    with pytest.raises(NoStore):
        results.provisional_standing(stores, Poll(SHOW, "final", SPEC, round=round_), clock_at(0), NOT_PROVED)


@pytest.mark.parametrize(("voters", "could_decide"), [(None, True), ({"a": 2, "b": 0}, False)])
def test_unverified_votes_without_their_choices_could_all_be_a_rivals(voters, could_decide):
    tally = Tally({"a": 2, "b": 0}, unverified=2)
    standing = results.Standing(POLL, tally, NOT_PROVED, "final", {}, unverified_voters=voters)
    assert standing.unverified_could_decide is could_decide


def test_a_final_result_has_its_time_its_digest_and_the_clocks_that_were_off(operator):
    operator.open()
    operator.close(c1=900)
    result = operator.result(lambda: clock_at(CLOSED_MS + 7, c2=-800)).to_json()
    assert (result["recorded_ms"], len(result["ballots_sha256"])) == (CLOSED_MS + 7, 64)
    assert result["clocks_off_ms"] == {"c1": 900, "c2": -800}


@pytest.mark.parametrize(
    ("may_lack_votes", "accepted", "accepted_ms", "is_named"),
    [
        (True, 1, OPENED_MS, True),
        (True, 1, OPENED_MS - 1, False),
        (True, 0, OPENED_MS, False),
        (False, 1, OPENED_MS, False),
    ],
)
def test_an_accepted_loss_is_named_only_if_it_can_have_had_votes(
    operator, monkeypatch, may_lack_votes, accepted, accepted_ms, is_named
):
    def stored_events(*arguments, real=completeness.StoredEvents):
        stored = real(*arguments)
        stored.notes = {SHOW: SimpleNamespace(accepted=accepted, accepted_ms=accepted_ms)}
        return stored

    if may_lack_votes:
        monkeypatch.setattr(completeness, "_compare_segments", lambda *_: ([], [], True))
    monkeypatch.setattr(completeness, "StoredEvents", stored_events)
    operator.open()
    operator.close()
    assert bool(operator.result().poll.result.reservations) is is_named


def test_missing_events_are_counted_and_make_the_ledger_compare_the_show_again(operator, monkeypatch):
    notes = []
    monkeypatch.setattr(completeness.digests, "write_notes", lambda *given: notes.append(given[-1]))
    operator.hbase.tables["events"].clear()
    operator.open()
    operator.close()
    assert " 2 events of the poll's time" in operator.result().verdict.reasons[0] and notes == [{"compared": -1}]


@pytest.mark.parametrize(
    ("number", "show", "periods"),
    [(2, SHOW, [(OPENED_MS, NEVER_MS)]), (9, SHOW, [(0, NEVER_MS)]), (2, "talent", [(OPENED_MS, CLOSED_MS)])],
)
def test_the_shows_open_segment_is_read_from_the_start_of_the_one_before(operator, tmp_path, number, show, periods):
    writer = Writer(tmp_path, number).write(ballot("cyd", "a", show=show), received_ms=CLOSED_MS)
    ship(tmp_path, operator.hbase)
    writer.die()
    assert completeness.periods_with_votes(operator.hbase, POLL) == periods


def test_an_open_segment_of_another_show_does_not_hold_a_poll_without_votes(tmp_path):
    operator = Operator(None)
    operator.survey = surveying(tmp_path)
    Writer(tmp_path).write(ballot("ann", "a", poll="semi"), received_ms=OPENED_MS - 9000).seal()
    writer = Writer(tmp_path, 2).write(ballot("bob", "a", show="talent"), received_ms=OPENED_MS)
    ship(tmp_path, operator.hbase)
    operator.open()
    operator.close()
    is_final = operator.result().is_final
    writer.die()
    assert is_final


@pytest.mark.parametrize(("kind", "outcome"), [(GONE_FROM_HBASE, "failed"), (UNCERTAIN_LOSS, "not_proved")])
def test_after_a_deletion_the_whole_show_is_compared_and_an_uncertain_loss_is_no_failure(
    operator, monkeypatch, kind, outcome
):
    def stored_events(*arguments, real=completeness.StoredEvents):
        stored = real(*arguments)
        stored.erased.shows[SHOW] = 1
        stored.compare_with = lambda *_: SimpleNamespace(problem=Discrepancy(kind, SHOW, "it lacks events"))
        stored.remember = lambda _: None
        return stored

    monkeypatch.setattr(completeness, "StoredEvents", stored_events)
    operator.open()
    operator.close()
    verdict = operator.result().verdict
    assert (verdict.outcome.value, len(verdict.reasons)) == (outcome, 1)


def test_an_accepted_loss_is_named_when_the_whole_show_is_compared(operator, monkeypatch):
    def stored_events(*arguments, real=completeness.StoredEvents):
        stored = real(*arguments)
        stored.erased.shows[SHOW] = 1
        stored.compare_with = lambda *_: SimpleNamespace(problem=None)
        stored.remember = lambda _: None
        stored.read_listed = lambda _: None
        stored.notes = {SHOW: SimpleNamespace(accepted=1, accepted_ms=OPENED_MS)}
        return stored

    monkeypatch.setattr(completeness, "StoredEvents", stored_events)
    operator.open()
    operator.close()
    assert list(operator.result().poll.result.reservations) == ["the loss of 1 stored event was accepted"]


def test_only_the_shows_open_segments_with_a_file_add_their_first_time():
    cases = [(DONE, SHOW, [10]), (OPEN, "talent", [20]), (OPEN, SHOW, None), (OPEN, SHOW, []), (OPEN, SHOW, [40, 30])]
    accounts, files = [], {}
    for number, (state, show, times_ms) in enumerate(cases):
        accounts.append(Account(SegmentId("source", number), number, "c-1", Row(state, stored_by_show={show: 1})))
        if times_ms is not None:
            files[str(accounts[-1].segment)] = SimpleNamespace(seconds=[(at_ms, 0) for at_ms in times_ms])
    shipped = ShippingCheck((), (), (), accounts=accounts, files=files)
    assert completeness._open_segment_starts(SHOW, shipped, ()) == [30]


@pytest.mark.parametrize(("summarised", "is_complete"), [(6, False), (7, True)])
def test_the_summaries_must_cover_all_merged_rows_that_name_the_poll(monkeypatch, summarised, is_complete):
    segment = SegmentId(f"{SPOOL}-w00", 1)
    rows = {
        SegmentId("merged", number): Row(DONE, stored_by_show={SHOW: events}, notes=notes)
        for number, (events, notes) in enumerate([(3, {}), (4, {}), (5, {POLLS: "of other polls"})])
    }
    monkeypatch.setattr(completeness, "is_merged", lambda _: True)
    monkeypatch.setattr(completeness.ledger, "merged_ranges", lambda own: [segment] if len(own) == 2 else [])
    monkeypatch.setattr(
        completeness.segment_polls, "read", lambda *_, **__: {f"{segment}/0": Summary(0, 0, summarised, None)}
    )
    assert (completeness.read_summaries(None, POLL, rows) is not None) is is_complete
