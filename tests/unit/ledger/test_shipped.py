"""When the spools let a result become final. Each case differs from a quiet cluster in one fact."""

from dataclasses import replace
from types import SimpleNamespace

import pytest

from primetime.data.storage.spool.directory import SegmentId
from primetime.data.storage.tables.ledger import ACCEPTED, CORRUPT, DONE, GATED, LOST, OPEN, RESTORED, TABLE, Row
from primetime.shows.ledger import redis_progress, shipped
from primetime.shows.ledger.segment_status import LEFT_BEHIND, UNREAD_SPOOL, Account, Accounts, Discrepancy
from primetime.shows.ledger.spool_survey import SurveyedSegment, SurveyedSpool
from tests.support.shipping import SPOOL, MemoryHbase

SINCE_MS, UNTIL_MS = 10_005, 20_000
SEGMENT = SegmentId(f"{SPOOL}-w00", 5)
READ = SurveyedSpool("c-1", at_ms=UNTIL_MS)
UNREAD = SurveyedSpool("c-2", trouble="no answer")
LOSS = Discrepancy(LOST, str(SEGMENT), "it is gone", SEGMENT)


@pytest.fixture
def check(monkeypatch):
    def check(*segments, spools=(READ,), cells=None, options=None, **accounts):
        """`cells` are those of the ledger, by the number of their segment."""
        hbase = MemoryHbase()
        hbase.put(TABLE, {str(SEGMENT._replace(number=n)).encode(): own for n, own in (cells or {}).items()})
        monkeypatch.setattr(shipped, "read_accounts", lambda *_: (Accounts(list(segments), **accounts), list(spools)))
        return shipped.check_shipped(hbase, None, "quiz", UNTIL_MS, SINCE_MS, **options or {})

    return check


def account(node="c-1", waiting=0, oldest_ms=None, **row):
    return Account(SEGMENT, SEGMENT.number, node, Row(**row), waiting, oldest_ms)


def state(name, at_ms, reason=""):
    return [(b"state", name.encode(), at_ms), *([(b"reason", reason.encode(), at_ms)] if reason else [])]


@pytest.mark.parametrize(
    ("own", "backlog"),
    [
        (account(waiting=3, oldest_ms=UNTIL_MS), 3),
        (account(waiting=3, oldest_ms=UNTIL_MS + 1), 0),
        (account(waiting=3), 3),
        (account("c-9", waiting=3), 0),
    ],
)
def test_a_result_waits_only_for_events_from_before_the_closing(check, own, backlog):
    found = check(own)
    assert (found.backlog, found.verdict.is_proved) == (backlog, not backlog)


@pytest.mark.parametrize(("at_ms", "waits_ms"), [(UNTIL_MS + 99, "1"), (UNTIL_MS + 100, None)])
def test_it_waits_until_the_slowest_write_is_over_by_the_collectors_clock(check, at_ms, waits_ms):
    found = check(spools=[replace(READ, at_ms=at_ms)], options={"commit_ms": 100})
    assert found.waiting == ((f"c-1: by its clock, events may arrive for {waits_ms} ms",) if waits_ms else ())


def test_it_waits_for_a_spool_on_a_host_that_the_topology_lacks(check):
    assert check(elsewhere=["c-9"]).waiting[0].startswith("c-9: ")


@pytest.mark.parametrize(
    ("own", "waits"),
    [
        (account(state=DONE, table="old"), True),
        (account(state=OPEN, table="old"), True),
        (account(state=DONE), False),
        (account("", state=DONE, table="old"), False),
        (account(state=CORRUPT, table="old"), False),
    ],
)
def test_it_waits_for_a_segment_that_can_be_shipped_into_a_replaced_table(check, own, waits):
    assert bool(check(own).waiting) is waits


@pytest.mark.parametrize(
    ("kind", "spools", "waiting", "lost"),
    [
        (UNREAD_SPOOL, [UNREAD], 1, 0),
        (LEFT_BEHIND, [READ, UNREAD], 1, 0),
        (LEFT_BEHIND, [READ], 0, 1),
        (LOST, [READ, UNREAD], 0, 1),
        (GATED, [READ], 0, 0),
    ],
)
def test_a_segment_is_not_called_lost_while_an_unread_spool_may_have_it(check, kind, spools, waiting, lost):
    found = check(spools=spools, problems=[replace(LOSS, what=kind)])
    assert (len(found.waiting), len(found.lost)) == (waiting, lost)


@pytest.mark.parametrize(
    ("kind", "segment", "has_hint"), [(CORRUPT, SEGMENT, True), (CORRUPT, None, False), (LOST, SEGMENT, False)]
)
def test_only_a_corrupt_segment_that_can_be_given_up_says_so(check, kind, segment, has_hint):
    [text] = check(problems=[replace(LOSS, what=kind, segment=segment)]).lost
    assert ("ledger accept" in text) is has_hint


@pytest.mark.parametrize(
    ("cells", "last", "matters"),
    [
        ({}, 0, True),
        ({5: state(LOST, SINCE_MS - 1)}, 0, False),
        ({5: state(LOST, SINCE_MS)}, 0, True),
        ({5: state(OPEN, SINCE_MS - 1)}, 0, True),
        ({6: state(OPEN, SINCE_MS - 1)}, 0, False),
        ({6: state(OPEN, SINCE_MS - 1)}, 7, True),
        ({8: state(OPEN, SINCE_MS - 1)}, 7, False),
        ({5: state(CORRUPT, SINCE_MS - 1, "a wrong checksum")}, 0, False),
        ({5: state(CORRUPT, SINCE_MS - 1, "cannot be read")}, 0, True),
    ],
)
def test_a_loss_matters_unless_the_ledger_shows_that_it_had_ended_before(check, cells, last, matters):
    assert bool(check(cells=cells, problems=[replace(LOSS, last=last)]).lost) is matters


@pytest.mark.parametrize("segment", [SEGMENT, None])
@pytest.mark.parametrize(
    ("kind", "times_ms", "modified_ms", "has_old_row", "matters"),
    [
        ("open", [UNTIL_MS + 1000, UNTIL_MS], None, False, False),
        ("open", [UNTIL_MS, UNTIL_MS - 1], None, False, True),
        ("sealed", [], 1000, False, False),
        ("open", [], 1000, False, True),
        ("sealed", [], None, False, True),
        ("open", [10_000], None, True, True),
        ("open", [9_999], None, True, False),
    ],
)
def test_a_damaged_file_matters_unless_its_times_are_outside_the_period(
    check, segment, kind, times_ms, modified_ms, has_old_row, matters
):
    file = SurveyedSegment(kind, 0, 0, 0, [], [(at_ms, 1) for at_ms in times_ms], None, modified_ms)
    spool = replace(READ, segments={str(SEGMENT): file})
    cells = {5: state(DONE, 1000)} if has_old_row else {}
    assert bool(check(spools=[spool], cells=cells, problems=[replace(LOSS, segment=segment)]).lost) is matters


@pytest.mark.parametrize(("at_ms", "is_named"), [(SINCE_MS - 1, False), (SINCE_MS, True)])
def test_an_accepted_loss_and_a_restore_are_named_if_they_may_concern_the_period(check, at_ms, is_named):
    found = check(
        account(state=LOST, notes={ACCEPTED: "today"}),
        cells={5: [*state(LOST, at_ms), (RESTORED.encode(), b"monday", at_ms)]},
        given_up={name: SimpleNamespace(at_ms=at_ms, node=name) for name in ("c-9", "")},
        only_witness="monday",
    )
    subjects = ["spool of c-9", "spool of a new host", f"loss of {SEGMENT}", "backup monday"] * is_named
    assert all(subject in text for subject, text in zip(subjects, found.compared[1:], strict=True))


@pytest.mark.parametrize(
    ("records", "client", "error", "witnesses"),
    [
        (0, None, "", "the ledger"),
        (1, "a client", "", "the ledger, the record of spools, Redis"),
        (0, "a client", "refused", "the ledger"),
    ],
)
def test_the_evidence_names_only_the_spools_and_witnesses_that_have_answered(
    check, monkeypatch, records, client, error, witnesses
):
    monkeypatch.setattr(redis_progress, "read", lambda _: SimpleNamespace(error=error, totals={}))
    found = check(spools=[READ, READ, UNREAD], records=records, options={"client": client})
    assert found.compared == (f"2 spools with {witnesses}",)


def test_only_the_shows_own_events_are_read(check):
    assert check(account(read_by_show={"quiz": 3}), account(read_by_show={"talent": 4})).read == 3


@pytest.mark.parametrize(
    ("totals", "until_s", "reads"), [([11, 14, 15, 16], 99, 3), ([11] * 20, 99, 8), ([11, 12, 13, 14], 2, 2)]
)
def test_the_wait_for_a_backlog_ends_when_it_is_read_or_stalls_or_at_its_limit(monkeypatch, totals, until_s, reads):
    pauses = []
    monkeypatch.setattr(shipped, "pause", pauses.append)
    monkeypatch.setattr(shipped, "time", SimpleNamespace(monotonic=lambda: len(pauses)))
    monkeypatch.setattr(shipped, "events_read", lambda *_: {"source": totals[len(pauses) - 1]})
    shipped.wait_for_backlog(None, "quiz", shipped.ShippingCheck((), (), (), backlog=5, read=10), until_s)
    assert len(pauses) == reads
