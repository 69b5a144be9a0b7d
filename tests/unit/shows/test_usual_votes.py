"""The compiled count gives the receipts, tally and digest that Python gives, whatever an event's bytes are."""

import json
import random
from array import array
from dataclasses import replace
from itertools import compress

import pytest

from primetime.artifacts import loops as compiler
from primetime.core.event import digest, row_prefix, unverified
from primetime.core.native import loops
from primetime.data.storage.classify import Rejected, select
from primetime.data.storage.hbase.key_values import in_pages
from primetime.data.storage.polls.records import Mark, Poll
from primetime.shows.polls.count.ballots import Scan
from primetime.shows.polls.count.counting import ALL_TIME, Count
from primetime.shows.polls.count.usual_votes import PARTITIONS, Events, UsualVotes
from tests.support.faulty_votes import MISTAKES
from tests.support.polls import CLOSED_MS, OPENED_MS, SPEC, ballot, take_nothing
from tests.support.shipping import SHOW, MemoryHbase, event

USERS = ("ann", "bob", "Zoë", "", None, 7, "u" * 255, "u" * 256, "u" * 257, 'a"b')
CHOICES = ("a", "b", "a", 1989, "1989", 1.5, "", "ab", 'x,"y"', None)
PLACES = (1, 2, 3, 0, 4, "2", 2.0, None, 2**64 + 1)
TIMES_MS = (OPENED_MS - 501, OPENED_MS - 1, OPENED_MS, CLOSED_MS - 1, CLOSED_MS)
ROUNDS = (1, 1, 2, 3, 0, -1, "1", 1.0, True, None, 2**64 + 1)
INSERTS = (b"", b'"', b"\\", b"0", b" ", b"{", b"}", b",", b"\0", b"\xff", b'"user":"cyd",', b'"data":{"poll":"x"},')


@pytest.fixture(autouse=True)
def library():
    compiler.ensure()
    loops.library.cache_clear()
    if not loops.library():
        pytest.skip("the library is not built for this machine")


def poll_with(places, number=1):
    spec = replace(SPEC, votes_per_viewer=places)
    first = Poll(SHOW, "final", spec, Mark(OPENED_MS - 900, spec), Mark(OPENED_MS - 500, spec))
    earlier = (first,) * (number - 1)
    return Poll(SHOW, "final", spec, Mark(OPENED_MS, spec), Mark(CLOSED_MS, spec), round=number, earlier=earlier)


def random_vote(chance):
    place = {"place": chance.choice(PLACES)} if chance.random() < 0.5 else {}
    place |= {"poll_round": chance.choice(ROUNDS)} if chance.random() < 0.5 else {}
    user = chance.choice([chance.choice(USERS), f"viewer-{chance.randrange(60)}"])
    fields = json.loads(ballot(user, chance.choice(CHOICES), chance.randrange(3) * 43_200_000, **place))
    if chance.random() < 0.1:
        fields = chance.choice(list(MISTAKES.values()))[1](json.loads(ballot("ann", "a")))
    shuffled = dict(chance.sample(list(fields.items()), len(fields)))
    line = json.dumps(shuffled, ensure_ascii=chance.random() < 0.5, separators=chance.choice([None, ",:"])).encode()
    at = chance.choice([1, chance.randrange(len(line))])
    return (
        line if chance.random() < 0.6 else line[:at] + chance.choice(INSERTS) + line[at + chance.choice([0, 1, 999]) :]
    )


@pytest.mark.parametrize(("places", "number"), [(1, 1), (3, 1), (1, 2)])
def test_both_languages_count_alike_with_or_without_the_servers_filter(monkeypatch, places, number):
    def read(**options):
        parts = list(Scan(poll_with(places, number), lambda *_: False, **options).parts(hbase, ALL_TIME))
        receipts = [receipt for part in parts for receipt in part.receipts()]
        assert len({receipt[:2] for receipt in receipts}) == len({receipt[1] for receipt in receipts})  # one key each
        faulty = [vote for part in parts for vote in part.faulty]
        return sorted(receipt[1:] for receipt in receipts), sorted(faulty)

    def count():
        result = Count(hbase, poll_with(places, number), is_open=lambda *_: False)
        return result.tally, result.unverified_voters, result.faulty, result.sha256, len(result.identities)

    monkeypatch.setattr("secrets.token_bytes", bytes)  # the same order of voters
    chance, hbase = random.Random(places), MemoryHbase()
    for line in (random_vote(chance) for _ in range(1500)):
        if isinstance(select(line), Rejected):  # no shipper stores it
            continue
        name = chance.choice([digest(line), unverified(digest(line))])
        times_ms = chance.sample(TIMES_MS, chance.choice([1, 2]))
        hbase.put("events", {row_prefix(chance.randrange(3), SHOW.encode()): [(name, line, ms) for ms in times_ms]})
    compiled, filtered = read(), read(only_votes=True)
    counted = count()
    monkeypatch.setattr(UsualVotes, "count", lambda *_: None)
    monkeypatch.setattr(UsualVotes, "take", take_nothing)
    assert counted == count() and any(counted[1].values()) and counted[0].replaced
    monkeypatch.setattr(loops, "library", lambda: None)
    assert compiled == filtered == read() and all(compiled)


def take(places, lines):
    """(the number of usual votes, the lines that are left to Python)"""
    [page] = in_pages((b"row", digest(line), line, OPENED_MS) for line in lines)
    digests, times_ms = page.digests_and_times()
    events, counts = Events(page.lines(), array("Q", digests), times_ms), loops.zeros(PARTITIONS)
    taken, are_left = UsualVotes(poll_with(places)).take(events, [bytearray() for _ in range(PARTITIONS)], counts)
    assert taken == sum(counts)
    return taken, list(compress(lines, are_left))


def test_the_votes_of_phones_are_usual_and_other_events_are_dropped():
    lines = [ballot("ann", "a"), ballot("bob", 1989, place=2).replace(b" ", b""), event(1), ballot("cyd", "nobody")]
    assert take(2, lines) == (2, lines[-1:])


def test_a_cell_that_is_cut_off_anywhere_is_no_usual_vote():
    vote = ballot("ann", "a")
    assert take(1, [vote[:size] for size in range(len(vote) + 1)])[0] == 1


def test_a_page_with_a_newline_in_a_cell_is_left_to_python():
    lines = [ballot("ann", "a") + b"\n", ballot("bob", "a")]
    assert take(1, lines) == (0, lines)
