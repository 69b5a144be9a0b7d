"""The rules of a count, on a few events in the table `events`. Python and the compiled loops each follow them."""

import io
import json
import zlib
from array import array
from dataclasses import replace
from types import SimpleNamespace

import pytest

from primetime.artifacts import loops as compiler
from primetime.core.event import digest, row_prefix, unverified
from primetime.core.native import loops
from primetime.data.storage.polls.records import Mark, Poll
from primetime.data.storage.polls.tally import FaultyVotes
from primetime.data.storage.tables import ledger
from primetime.data.storage.tables.slices import ORDER
from primetime.shows.polls import doubts
from primetime.shows.polls.count import ballots, counting, partitions
from primetime.shows.polls.count.ballots import Sample, Scan
from primetime.shows.polls.count.counting import ALL_TIME, Count
from tests.support.polls import CLOSED_MS, OPENED_MS, SPEC, ballot, nonzero
from tests.support.shipping import SHOW, MemoryHbase

EARLY_MS = OPENED_MS - 1
SERIES = SHOW.rpartition("-")[0]


@pytest.fixture(params=["compiled", "Python"])
def language(request, monkeypatch):
    if request.param == "Python":
        monkeypatch.setattr(loops, "library", lambda: None)
        return
    compiler.ensure()
    loops.library.cache_clear()
    if not loops.library():
        pytest.skip("the library is not built for this machine")


def poll(places=1, opened_ms=OPENED_MS):
    spec = replace(SPEC, votes_per_viewer=places)
    return Poll(SHOW, "final", spec, Mark(opened_ms, spec), Mark(CLOSED_MS, spec))


def vote(user, choice, pos_ms=1, *, at_ms=(OPENED_MS,), verified=True, salt=0, fields=None, **data):
    line = json.dumps(json.loads(ballot(user, choice, pos_ms, **data)) | (fields or {})).encode()
    name = digest(line) if verified else unverified(digest(line))
    return row_prefix(salt, data.get("show", SHOW).encode()), [(name, line, each) for each in at_ms]


def stored(*votes):
    hbase = MemoryHbase()
    for row, cells in votes:
        hbase.put("events", {row: cells})
    return hbase


def numbers(count):
    return nonzero(count.tally.votes | count.tally.uncounted)


def is_semi(name, *_):
    return name in ("semi", "final")


@pytest.mark.parametrize(
    ("votes", "expected", "unverified_voters"),
    [
        ([vote("ann", "a", 1), vote("ann", "b", 2), vote("ann", "a", 0)], {"b": 1, "replaced": 2}, {}),
        ([vote("ann", "a", 2, at_ms=(EARLY_MS, OPENED_MS, CLOSED_MS)), vote("ann", "b")], {"a": 1, "replaced": 1}, {}),
        ([vote("ann", "a"), vote("ann", "b", 2, at_ms=(CLOSED_MS,))], {"a": 1, "late": 1}, {}),
        ([vote("ann", "a", at_ms=(EARLY_MS,)), vote("bob", "a", at_ms=(CLOSED_MS - 1,))], {"a": 1, "early": 1}, {}),
        ([vote("ann", "a"), vote("ann", "nobody", 2), vote(None, "a")], {"a": 1, "invalid": 2}, {}),
        ([vote("ann", "a"), vote("ann", "b", 2, verified=False)], {"a": 1, "unverified": 1}, {}),
        ([vote("ann", "a", 2), vote("ann", "b", verified=False)], {"a": 1, "unverified": 1}, {}),
        (
            [vote(user, choice, n, verified=False) for user in ("ann", "bob") for n, choice in enumerate("ab")],
            {"unverified": 4},
            {"b": 2},
        ),
        ([vote("ann", "a", place=1), vote("ann", "a", place=2), vote("ann", "a", place=3)], {"a": 2, "invalid": 1}, {}),
        ([vote("ann", 1989), vote("bob", "a", poll="semi")], {"1989": 1}, {}),
    ],
)
def test_a_viewers_latest_valid_vote_in_time_counts_for_each_place(language, votes, expected, unverified_voters):
    count = Count(stored(*votes), poll(places=2))
    assert (numbers(count), nonzero(count.unverified_voters)) == (expected, unverified_voters)


@pytest.mark.parametrize("places", [1, 2])
def test_the_ballots_number_voters_and_their_votes_from_the_latest(language, monkeypatch, places):
    monkeypatch.setattr(counting, "PIECE_BYTES", 10)
    votes = vote("ann", "a", 1, verified=False), vote("ann", 'x,"y"', 2), vote("ann", "b", 3, place=2)
    count = Count(stored(*votes), poll(places))
    rows = {
        1: [counting.HEADER, "1,1,b,$,1", '1,2,"x,""y""",$,1', "1,3,a,$,0"],
        2: [f"{counting.HEADER},place", "1,1,b,$,1,2", '1,1,"x,""y""",$,1,1', "1,2,a,$,0,1"],
    }
    assert zlib.decompress(b"".join(count.pieces)).decode().replace(str(OPENED_MS), "$").splitlines() == rows[places]


def test_each_voter_has_an_own_number_also_after_votes_went_to_disk(language, monkeypatch):
    monkeypatch.setattr(partitions, "MAX_BUFFERED_RECEIPTS", 5)
    count = Count(stored(*(vote(f"u{n % 20}", "a", n, salt=n % 7) for n in range(40))), poll())
    rows = zlib.decompress(b"".join(count.pieces)).decode().splitlines()[1:]
    assert [row.split(",")[:2] for row in rows] == [[str(n), recency] for n in range(1, 21) for recency in "12"]
    assert numbers(count) == {"a": 20, "replaced": 20}


@pytest.mark.parametrize(
    ("times_ms", "reason"),
    [([EARLY_MS], "early"), ([CLOSED_MS], "late"), ([EARLY_MS, CLOSED_MS], "late"), ([EARLY_MS, OPENED_MS], "erased")],
)
def test_each_erased_vote_is_in_the_number_of_its_time_unless_it_was_still_found(monkeypatch, times_ms, reason):
    _, [(found, *_)] = still_stored = vote("ann", "a", at_ms=times_ms[-1:])
    erased = dict.fromkeys((1, 2, array("Q", found)[0]), times_ms)
    monkeypatch.setattr(counting, "read_erased", lambda *_: erased)
    expected = {"a": 1, "erased": 2} if reason == "erased" else {reason: 3}
    assert numbers(Count(stored(still_stored), poll())) == expected


@pytest.mark.parametrize("only_votes", [False, True])
@pytest.mark.parametrize(
    ("faulty", "kind"),
    [
        (vote("ann", "a", poll="finale"), "stray"),
        (vote("ann", "a", poll="semi"), None),
        (vote("ann", "a", poll="finale", at_ms=(EARLY_MS, CLOSED_MS)), None),
        (vote("ann", "a", fields={"type": "Vote"}), "malformed"),
        (vote("ann", "a", fields={"type": "Vote"}, poll="semi"), None),
        (vote("ann", "a", fields={"type": "Vote"}, at_ms=(CLOSED_MS,)), None),
        (vote("ann", "a", show=SERIES), "misnamed"),
        (vote("ann", "a", show=SERIES, poll="semi"), None),
        (vote("ann", "a", show=SERIES, at_ms=(CLOSED_MS,)), None),
    ],
)
def test_a_mistake_counts_only_in_the_window_and_if_no_other_poll_explains_it(faulty, kind, only_votes):
    hbase = stored(faulty, vote("bob", "b", at_ms=(EARLY_MS,)), vote("cyd", "b", at_ms=(CLOSED_MS,)))
    hbase.put(ledger.TABLE, {b"segment": [(f"stored:{SERIES}".encode(), b"1", OPENED_MS)]})
    count = Count(hbase, poll(), is_open=is_semi, only_votes=only_votes)
    assert numbers(count) == {"early": 1, "late": 1} | ({kind: 1} if kind else {})
    assert count.faulty.gains == ({"a": 1} if kind else {})
    assert numbers(Count(hbase, poll(), only_votes=only_votes)) == {"early": 1, "late": 1}


@pytest.mark.parametrize(("opened_ms", "are_found"), [(OPENED_MS, True), (0, False), (CLOSED_MS, False)])
def test_other_broadcasts_are_those_of_the_series_with_events_since_the_opening(opened_ms, are_found):
    hbase = MemoryHbase()
    times_ms = {SERIES: OPENED_MS, f"{SERIES}-20270101": CLOSED_MS, f"{SERIES}-20270102": EARLY_MS}
    times_ms |= dict.fromkeys((SHOW, f"{SERIES}-extra"), CLOSED_MS)
    hbase.put(ledger.TABLE, {b"row": [(f"stored:{show}".encode(), b"1", at_ms) for show, at_ms in times_ms.items()]})
    assert counting.other_broadcasts(hbase, poll(opened_ms=opened_ms)) == [SERIES, f"{SERIES}-20270101"] * are_found


@pytest.mark.parametrize(
    ("votes", "gains", "losses"),
    [
        ([vote(user, "b", 9, poll="x") for user in ("ann", "bob", "cyd")], {"b": 3}, {"a": 2}),
        ([vote("ann", "b", 1, poll="x"), vote("cyd", "b", 1, poll="x")], {"b": 1}, {}),
        ([vote("ann", "a", 9, poll="x")], {}, {}),
        ([vote("ann", "b", 9, poll="x", place=2)], {"b": 1}, {}),
        ([vote("cyd", "a", 1, poll="x"), vote("cyd", "b", 2, poll="x")], {"b": 1}, {}),
        ([vote("cyd", "b", place=3), vote("cyd", "b", place=3)], {"b": 2}, {}),
        ([vote("cyd", "a", 9, verified=False), vote("cyd", "b", poll="x")], {"b": 1}, {}),
        ([vote("cyd", "a", 9, at_ms=(CLOSED_MS,)), vote("cyd", "b", poll="x")], {"b": 1}, {}),
        ([vote("ann", "nobody", 9)], {"": 1}, {"a": 1}),
    ],
)
def test_a_faulty_vote_weighs_what_it_would_have_changed(monkeypatch, votes, gains, losses):
    monkeypatch.setattr(loops, "library", lambda: None)
    monkeypatch.setattr(ballots.UsualVotes, "voter_key", lambda *_: 0)  # all voters in one part
    hbase = stored(vote("ann", "a", 5), vote("bob", "a", 5), *votes)
    assert Count(hbase, poll(places=2), is_open=is_semi).faulty == FaultyVotes(gains, losses)


def test_the_doubt_of_a_late_opening_concerns_only_valid_votes_of_its_period():
    early = {"at_ms": (EARLY_MS,)}
    votes = vote("ann", "a", **early), vote("bob", "b"), vote("cyd", "nobody", **early)
    others = vote("dan", "b", verified=False, **early), vote("eve", "b", at_ms=(EARLY_MS - 1,))
    hbase = stored(*votes, *others)
    late_opening = doubts.Doubt("early", ((EARLY_MS, OPENED_MS),))
    judgement = doubts.judge(Count(hbase, poll(), is_open=is_semi), [late_opening], None)
    assert judgement.sentence.startswith("unverified and early votes could change the winner")
    assert sorted(judgement.sentence.partition("(")[2].removesuffix(")").split(", ")) == ["1 for a", "1 for b"]


@pytest.mark.parametrize(
    ("sample", "salts"),
    [(Sample(2, 99), 1), (Sample(5, 99), 3), (Sample(40, 99), 20), (Sample(999, 99), 64), (Sample(999, -1), 1)],
)
def test_a_sample_reads_the_salts_that_it_needs_and_projects_their_votes(sample, salts):
    hbase = stored(*(vote(f"{name}{salt}", "a", salt=salt, poll=name) for salt in ORDER for name in ("final", "x")))
    scan = Scan(poll(), is_semi, sample)
    assert sum(part.size for part in scan.parts(hbase, ALL_TIME)) == salts == scan.share * 64
    tally, faulty, is_estimate = counting.sample_faulty(hbase, poll(), is_semi, sample)
    assert (nonzero(tally.votes), faulty.gains, is_estimate) == ({"a": 64}, {"a": 64}, salts < 64)


def test_a_sample_without_events_reads_everything():
    assert not counting.sample_faulty(MemoryHbase(), poll(), is_semi, Sample(2, 99))[2]


@pytest.mark.parametrize("wanted", [None, [0], []])
def test_a_scan_lists_each_wanted_event_once(wanted):
    votes = [vote(user, "a", at_ms=(OPENED_MS, CLOSED_MS)) for user in ("ann", "bob")]
    names = [array("Q", cells[0][0])[0] for _, cells in votes]
    names = names if wanted is None else [names[number] for number in wanted]
    scan = Scan(poll(), wanted=None if wanted is None else set(names))
    list(scan.parts(stored(*votes), ALL_TIME))
    assert sorted(array("Q", scan.identities)) == sorted(names)


def test_a_poll_may_have_a_number_as_its_name(language):
    assert numbers(Count(stored(vote("ann", "a", poll=7)), replace(poll(), name="7"))) == {"a": 1}


def test_a_faulty_copy_of_a_counted_vote_does_not_replace_it():
    same_id = {"id": json.loads(ballot("ann", "a"))["id"]}
    hbase = stored(vote("ann", "a", fields=same_id), vote("ann", "b", fields=same_id, poll="x"))
    assert Count(hbase, poll(), is_open=is_semi).faulty == FaultyVotes()


@pytest.mark.parametrize("language", ["compiled"], indirect=True)
@pytest.mark.parametrize(
    ("choice", "is_compiled"), [("x" * 64, True), ("x" * 65, False), ("x\0", False), ("x\1", True)]
)
def test_python_counts_a_poll_whose_names_do_not_fit_the_compiled_loops(language, choice, is_compiled):
    unusual = replace(poll(), spec=replace(SPEC, choices={"a": "", choice: ""}))
    scan = Scan(unusual)
    [part] = scan.parts(stored(vote("ann", "a")), ALL_TIME)
    assert (counting.Judge(unusual).add_compiled(scan, part) is not None) is is_compiled


@pytest.mark.parametrize(("votes", "writes"), [(2, 0), (3, 1), (5, 1), (6, 2)])
def test_votes_go_to_disk_each_time_that_the_buffers_are_full(language, monkeypatch, votes, writes):
    class File(io.BytesIO):
        def write(self, data):
            sizes.append(len(data))
            return super().write(data)

    sizes = []
    monkeypatch.setattr(partitions, "MAX_BUFFERED_RECEIPTS", 3)
    monkeypatch.setattr(ballots, "TemporaryFile", lambda **_: File())
    monkeypatch.setattr(partitions.Partitions, "read", lambda *_: ())
    list(Scan(poll()).parts(stored(*(vote("ann", "a", salt=salt) for salt in range(votes))), ALL_TIME))
    assert len(sizes) == writes


def test_the_ballots_have_all_that_the_compressor_gives_before_its_end(monkeypatch):
    compressor = SimpleNamespace(compress=bytes, flush=lambda: b"end")
    monkeypatch.setattr(counting, "isal_zlib", SimpleNamespace(compressobj=lambda _: compressor))
    assert Count(stored(vote("ann", "a")), poll()).pieces == [f"{counting.HEADER}\n1,1,a,{OPENED_MS},1\nend".encode()]


def test_an_event_whose_receipts_are_on_two_pages_is_listed_once():
    hbase = stored(vote("ann", "a", at_ms=(EARLY_MS, OPENED_MS)))
    assert len(array("Q", Count(hbase, poll(), [(0, OPENED_MS), (OPENED_MS, CLOSED_MS)]).identities)) == 1


def test_the_order_of_voters_is_new_for_each_count_and_does_not_follow_their_names(language):
    names = [f"u{number:02}" for number in range(30)]
    first, second = (sorted(names, key=ballots.UsualVotes(poll()).voter_key) for _ in range(2))
    assert first != second and names not in (first, second)
    assert len({ballots.UsualVotes(poll()).voter_key(name) % ballots.PARTITIONS for name in names}) > 1


@pytest.mark.parametrize("language", ["compiled"], indirect=True)
def test_the_rows_of_a_table_have_room_for_the_longest_name(language):
    scan = Scan(poll())
    [part] = scan.parts(stored(vote("u" * 255, "a")), ALL_TIME)
    assert b"u" * 255 in counting.Judge(poll()).add_compiled(scan, part, as_table=True)
