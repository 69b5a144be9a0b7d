"""The compiled loops, and Python in their place, give the results of hashlib, zlib and the encoder of single cells."""

import ctypes
import json
import struct
from array import array
from hashlib import blake2b
from itertools import product
from random import Random
from types import SimpleNamespace
from zlib import crc32

import pytest

from primetime.artifacts.loops import ensure
from primetime.core.event import qualifier, ulid
from primetime.core.native import loops
from primetime.data.backup import cells as backup_cells
from primetime.data.storage import classify
from primetime.data.storage.counts import encoding
from primetime.data.storage.hbase.cell_blocks import CellBlocks
from primetime.data.storage.hbase.encoding import CALL_BYTES, MAX_CELL_BYTES, split_into_puts
from primetime.data.storage.hbase.key_values import KeyValues, in_pages
from primetime.data.storage.hbase.multi_request import encoded
from primetime.data.storage.spool.segment_stream import Move


@pytest.fixture(autouse=True, params=["compiled", "python"])
def implementation(request, monkeypatch):
    if request.param == "python":
        monkeypatch.setattr(loops, "library", lambda: None)
    else:
        ensure()
        loops.library.cache_clear()
        assert loops.library()


@pytest.mark.parametrize("avx2", [True, False], ids=["this processor", "without AVX2"])
def test_digests_are_blake2b_at_every_length(avx2, monkeypatch):
    if loops.library() and not avx2:
        monkeypatch.setattr(ctypes.c_int.in_dll(loops.library(), "has_avx2"), "value", 0)
    chance = Random(1)
    every = [chance.randbytes(length) for length in (*range(520), 256 * 1024, 0)]
    for texts in (every, *(chance.sample(every, count) for count in range(50))):
        assert loops.Texts(texts).digests() == b"".join(blake2b(text, digest_size=8).digest() for text in texts)


def test_a_difference_has_each_digest_once_unless_it_is_excluded():
    chance = Random(3)
    for size, others in product((0, 1, 2, 30, 3000), repeat=2):
        pool = [0, 2**64 - 1, *(chance.getrandbits(64) for _ in range(size))]
        own, excluded = (array("Q", chance.choices(pool, k=count)) for count in (size, others))
        assert sorted(array("Q", loops.difference(own, excluded))) == sorted(set(own) - set(excluded))


def test_salts_are_the_crc_of_the_id():
    chance = Random(2)
    ids = [chance.randbytes(26) for _ in range(2000)]
    assert list(loops.salts(b"".join(ids))) == [crc32(each) % 64 for each in ids]


def test_no_events_give_empty_results():
    assert (loops.Texts().digests(), loops.salts(b""), list(CellBlocks().encoded())) == (b"", b"", [])
    assert loops.buckets(b"", []) == ([0] * 1024, [], [])


@pytest.mark.parametrize("low_bits", [0, 1023], ids=["spread", "all in the last bucket"])
def test_each_distinct_digest_is_once_in_its_bucket(low_bits):
    chance = Random(3)
    labels = {chance.getrandbits(64) | low_bits: label for label in range(2000)} | {0: 7, 2**64 - 1: 8}
    sent = [*labels, *chance.choices(list(labels), k=1500)]
    chance.shuffle(sent)
    sizes, members, theirs = loops.buckets(b"".join(each.to_bytes(8) for each in sent), [labels[each] for each in sent])
    places = [bucket for bucket, size in enumerate(sizes) for _ in range(size)]
    found = [(member << 10 | bucket, label) for bucket, member, label in zip(places, members, theirs, strict=True)]
    assert sorted(found) == sorted(labels.items())


def test_cells_are_those_of_the_encoder_for_single_cells():
    chance, blocks, rows = Random(4), CellBlocks(), {}
    keys = [chance.randbytes(length) for length in (*range(1, 70), 300)]
    for _ in range(3000):
        key, id_, time_ms = chance.choice(keys), chance.randbytes(26), chance.getrandbits(48)
        value = chance.randbytes(chance.randrange(400))
        blocks.add([blocks.row(key)], id_, [value], time_ms)
        rows.setdefault(key, []).append((qualifier(id_, value), value, time_ms))
    assert dict(blocks) == rows
    assert list(blocks.encoded()) == [encoded(key, cells) for key, cells in rows.items()]


def one_row(values):
    blocks = CellBlocks()
    blocks.add([blocks.row(b"row")] * len(values), bytes(26 * len(values)), values, 1)
    return blocks


def test_a_row_that_exceeds_a_call_is_sent_in_parts():
    blocks = one_row([bytes(2000)] * 3000)
    parts = list(blocks.encoded())
    assert max(len(part.block) for part in parts) <= CALL_BYTES
    assert sum(part.cells for part in parts) == 3000
    assert b"".join(part.block for part in parts) == encoded(b"row", blocks[b"row"]).block


def test_a_cell_that_hbase_cannot_store_is_refused():
    with pytest.raises(ValueError, match="exceeds HBase's limit"):
        list(one_row([bytes(MAX_CELL_BYTES)]).encoded())


@pytest.mark.parametrize(("rows", "ids", "digests"), [([1], 26, 8), ([], 26, 8), ([0], 25, 8), ([0], 26, 0)])
def test_columns_that_do_not_fit_are_refused(rows, ids, digests):
    with pytest.raises(ValueError, match="cell"):
        loops.cells(
            [b"start"], loops.CellColumns(rows, bytearray(ids), bytearray(digests), bytearray(9), loops.Texts([b"x"]))
        )


def test_fewer_digests_than_labels_are_refused():
    with pytest.raises(ValueError, match="2 labels"):
        loops.buckets(bytes(8), [1, 2])


def test_events_count_the_same_together_and_one_by_one(monkeypatch):
    def vote(number, **changes):
        usual = {"id": ulid(1, number), "show": "ab"[number % 2], "pos_ms": number * 7 % 5 * 400, "type": "vote"}
        usual |= {"user": f"u{number % 3}", "data": {"poll": f"q{number // 8}", "choice": str(number)}}
        return json.dumps(usual | changes).encode()

    def counts(move):
        found = json.loads(encoding.encode(move, "source", 1))
        return found | {"polls": {poll["vote"]: poll for poll in found["polls"]}}

    values = ["q0", "", "é" * 64, "x" * 65, "x" * 257, "\ud83d", 7, 1.5, 10**30, True, None, ["a"], {"a": 1}]
    odd = [{name: value} for name, value in product(("user", "type", "data"), values)]
    odd += [{"data": {"poll": poll, "choice": choice}} for poll, choice in product(values, values)]
    usual = [vote(number) for number in range(20)]
    moves = [Move("", "1:9", [vote(22, **each), *usual, usual[0]], unverified=usual[:1]) for each in odd]
    for event in usual:
        classify.select(event)
    assert classify.counted(usual)
    together = [counts(move) for move in moves]
    monkeypatch.setattr(encoding, "counted", lambda events: None)
    assert together == [counts(move) for move in moves]


def key_values(cells):
    return KeyValues(b"".join(page.data for page in in_pages(cells)))


@pytest.mark.parametrize("count", [0, 1, 2, 3, 7, 8, 9, 2500])
def test_read_cells_are_sorted_by_rank_then_qualifier(count):
    chance = Random(count)
    cells = [
        (chance.randbytes(1 + n % 9), bytes(chance.choices(b"\0a\xff", k=n % 5)), b"v%d" % n * (n % 4), n)
        for n in range(count)
    ]
    ranks = chance.choices([0, 1, 86_400_000], k=count)
    found = key_values(cells)
    assert found.cells() == cells
    assert list(found.sort(ranks)) == sorted(ranks)
    cells.sort(key=lambda cell: (ranks[cell[3]], cell[1]))
    assert found.cells() == cells
    assert found.values(slice(1, 8)) == [value for _, _, value, _ in cells[1:8]]


def test_a_value_with_a_newline_stays_whole():
    assert key_values([(b"r", b"a", b"1\n2", 0), (b"r", b"b", b"", 0)]).values() == [b"1\n2", b""]


def test_cells_that_are_cut_off_or_have_a_wrong_length_are_refused():
    cell = key_values([(b"row", b"q", b"value", 1)]).data
    too_long = [cell[:at] + b"\xff" + cell[at + 1 :] for at in range(14)]
    for wrong in (*(cell[:end] for end in range(1, len(cell))), *too_long, bytes(len(cell))):
        with pytest.raises(ValueError, match="lengths of a cell"):
            KeyValues(cell + wrong)


@pytest.mark.parametrize("count", [0, 1, 3000])
def test_digests_are_partitioned_by_their_first_byte(count):
    digests = loops.cut(Random(count).randbytes(8 * count), 8) * 2
    expected = [b""] * 256
    for digest in digests:
        expected[digest[0]] += digest
    assert loops.partition(b"".join(digests)) == expected
    with pytest.raises(ValueError, match="no whole digests"):
        loops.partition(b"short")


@pytest.mark.parametrize("shortest", [7, 8])
def test_columns_have_the_value_digest_and_time_of_each_cell(shortest):
    cells = [cell for cell in drawn_cells() if len(cell[1]) >= shortest]
    expected = [(value, name[-8:], at_ms) for _, name, value, at_ms in cells[3:]]
    assert list(zip(*key_values(cells).columns(slice(3, None)), strict=True)) == expected


def drawn_cells():
    """In HBase's order. Some rows are wider than a page, and some are the beginning of the next one."""
    chance = Random(7)
    rows = {b"r" * length: chance.choice((1, 2, 40)) for length in (*range(1, 40), 300)} | {b"s": 2500, b"t": 1}
    return sorted(
        (row, b"%d" % number * chance.randrange(1, 9) + b".%d" % number, chance.randbytes(chance.randrange(300)), at_ms)
        for row, count in rows.items()
        for number, at_ms in enumerate(chance.sample(range(2**62), count))
    )


def test_scanned_rows_are_whole_and_have_the_bytes_of_a_backup():
    stored = drawn_cells()
    hbase = SimpleNamespace(pages=lambda *_: in_pages(stored))
    assert list(backup_cells.scanned_rows(hbase, "events")) == list(map(backup_cells.packed, backup_cells.rows(stored)))


@pytest.mark.parametrize("most", [1, 7, 1200, 10_000])
def test_the_puts_of_a_piece_have_each_of_its_cells_once(most):
    stored = drawn_cells()
    puts = list(backup_cells.puts_of(backup_cells.packed(stored).content, most))
    assert list(map(dict, puts)) == list(map(backup_cells.by_row, backup_cells.batches(stored, most)))
    for put in puts if loops.library() else ():
        assert list(put.encoded()) == [encoded(*part) for part in split_into_puts(put)]


def test_a_piece_that_ends_within_a_cell_is_refused():
    content = backup_cells.packed([(b"row", b"qualifier", b"value", 1)]).content
    for length in range(1, len(content)):
        with pytest.raises((ValueError, struct.error)):
            list(backup_cells.puts_of(content[:length], 10))
