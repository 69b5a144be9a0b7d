"""The compiled search for forgotten viewers misses none that Python finds, and clears nearly all other events."""

import ctypes
import json
from itertools import product
from random import Random

import pytest

from primetime.artifacts.loops import ensure
from primetime.core.native import loops
from primetime.data.storage.spool.directory import SegmentId
from primetime.data.storage.spool.record import Record
from primetime.data.storage.tables.batch import Batch
from primetime.data.storage.tables.forgotten import MIN_COMPILED_EVENTS, ForgottenViewers, viewer_of
from tests.support.shipping import event
from tests.support.viewers import NAMES, viewer

# Each belongs to a viewer of SPELLED.
SPELLINGS = (
    rb'{"user":"ann"}',
    rb'{"user": "ann"}',
    b'{ "user"\t:\r "ann" }',
    rb'{"user":"\u0061nn"}',
    rb'{"user":"an\u006E"}',
    rb'{"\u0075ser":"ann"}',
    rb'{"u\u0073er":"ann"}',
    rb'{"us\u0065r":"ann"}',
    rb'{"use\u0072":"ann"}',
    rb'{"user":"ben","user":"ann"}',
    rb'{"user":"ben","\u0075ser":"ann"}',
    rb'{"\u0075ser":"ann","data":{"user":"ben"}}',
    rb'{"data":{"user":"ben"},"user":"ann"}',
    rb'{"user":"ann","data":{"user":"ben"}}',
    rb'{"type":"user","user":"ann"}',
    rb'{"data":"\"user\":\"ben\"","user":"ann"}',
    rb'{"\"user":"ben","user":"ann"}',
    rb'{"data":"\\","user":"ann"}',
    rb'{"user":"a\/b"}',
    rb'{"user":"a\"b"}',
    rb'{"user":""}',
    rb'{"user":"Zo\u00eb \ud83c\udf89"}',
    '{"user":"Zoë 🎉"}'.encode(),
    rb'{"id":"01ARZ3NDEKTSV4RRFFQ69G5FAV","show":"quiz","pos_ms":0,"user":"half\ud83d"}',
    rb'{"user":17}',
    rb'{"user":17 ,"type":"join"}',
    rb'{"user":0,"type":"join"}',
    rb'{"user":-0}',
    rb'{"user":-17}',
    rb'{"user":17e0}',
    rb'{"user":17.00}',
    rb'{"user":12345678901234567890}',
    rb'{"user":true}',
    rb'{"user":["ann","ben"]}',
)
SPELLED = ("ann", "a/b", 'a"b', "", "Zoë 🎉", "half?", "17", "0", "-17", "17.0", "12345678901234567890", "true")
SPELLED += ('["ann", "ben"]',)
OTHERS = [rb'{"user":"ben"}', rb'{"user":null}', rb'{"data":{"user":"ann"}}', rb'{"user":"ann', rb'"user', b"", b"\\u"]


@pytest.fixture(autouse=True, params=["this processor", "without AVX2", "python"])
def implementation(request, monkeypatch):
    if request.param == "python":
        monkeypatch.setattr(loops, "library", lambda: None)
        yield
        return
    ensure()
    loops.library.cache_clear()
    has_avx2 = ctypes.c_int.in_dll(loops.library(), "has_avx2")
    with monkeypatch.context() as patch:
        patch.setattr(has_avx2, "value", has_avx2.value and request.param == "this processor")
        yield


def listing(names, salt: bytes = b"production") -> ForgottenViewers:
    return ForgottenViewers(salt, frozenset(map(ForgottenViewers(salt).hash, names)))


def line_of(name: str, escaped: bool = False) -> bytes:
    return json.dumps({"user": name, "type": "vote"}, ensure_ascii=escaped, separators=(",", ":")).encode()


def test_a_viewer_is_found_in_every_spelling_and_at_every_offset():
    listed = listing(SPELLED)
    for offset in range(33):
        others = [b" " * offset, *OTHERS]
        assert listed.without([*others, *SPELLINGS]) == others


@pytest.mark.parametrize("escaped", [False, True])
def test_real_names_are_found_beside_similar_ones(escaped):
    events = [line_of(viewer(number), escaped) for number in range(10 * len(NAMES))]
    assert listing(NAMES).places(events) == set(range(len(NAMES)))


@pytest.mark.parametrize("salt", [b"", b"demo", b"s" * 63, b"s" * 375, b"s" * 376], ids=len)
def test_names_of_every_length_are_found(salt):
    names = ["n" * length for length in range(400)]
    Random(1).shuffle(names)
    assert listing(names[::2], salt).places(list(map(line_of, names))) == set(range(0, 400, 2))


def test_the_last_event_is_found_however_many_come_before():
    for count in range(20):
        assert listing(["ann"]).places([*[line_of("ben")] * count, line_of("ann")]) == {count}


def test_a_newline_within_an_event_hides_nobody():
    events = [b'{\n"user":\n"ann"}', *[line_of("ben")] * MIN_COMPILED_EVENTS, line_of("ann")]
    assert listing(["ann"]).places(events) == {0, len(events) - 1}


def test_damaged_events_are_found_whenever_they_have_a_viewer():
    chance = Random(2)
    pieces = [bytes([byte]) for byte in b'"\\:,{} u067.e-\0\xff'] + [b"", b'"user"', rb"\u0075"]
    events = []
    for spelling, _ in product(SPELLINGS, range(100)):
        at = chance.randrange(len(spelling))
        events.append(spelling[:at] + chance.choice(pieces) + spelling[at + chance.randrange(2) :])
    viewers = {index: name for index, name in enumerate(map(viewer_of, events)) if name is not None}
    assert len(viewers) > 300
    for index, name in viewers.items():  # with only its own viewer, the filter has no other bit that could match
        assert 0 in listing([name]).places([events[index], *OTHERS]), events[index]


def test_python_parses_hardly_any_event_of_other_viewers():
    events = [line_of(f"Zuschauerin Jörg {number}") for number in range(5000)]
    events += [b'{"user": %d, "data": {"text": "gr\\u00fc\\u00df\\n"}}' % number for number in range(5000)]
    suspects = listing(map(viewer, range(10**6, 10**6 + 1000))).suspects(events)
    assert len(suspects) < 5 if loops.library() else len(suspects) == len(events)


def test_a_batch_stores_the_other_events_and_keeps_the_index_of_a_dead_letter():
    events = [event(number) for number in range(600)]
    events[400] = b"not JSON"
    forgotten = [3, 300, 599]
    batch = Batch(listing(viewer_of(events[index]) for index in forgotten))
    batch.add(SegmentId("source", 1), [Record(0, 0, 0, 5, events)])
    stored = [value for cells in batch.rows.values() for _, value, _ in cells]
    assert sorted(stored) == sorted(each for index, each in enumerate(events) if index not in (*forgotten, 400))
    assert sorted(cell[2] for cell in batch.erased) == sorted(events[index] for index in forgotten)
    assert [(letter.index, letter.event) for letter in batch.dead] == [(400, b"not JSON")]
