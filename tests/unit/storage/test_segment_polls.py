"""A segment's summary may name too many polls, but never too few."""

import pytest

from primetime.data.storage.tables import segment_polls
from primetime.data.storage.tables.segment_polls import MAX_POLLS, find_polls, name_hash


def search(tmp_path, members, beyond=0):
    size = (tmp_path / "segment").write_bytes("".join(f'{{"data":{{{member}}}}}\n' for member in members).encode())
    with (tmp_path / "segment").open() as file:
        return find_polls(file.fileno(), size + beyond)


@pytest.mark.parametrize("block", [7, 1000])
@pytest.mark.parametrize(
    ("members", "polls"),
    [
        (['"text":"poll"'], []),
        (['"poll":"final"'] * 3, ["final"]),
        (['"poll":"semi"', '"poll" : "final"'], ["semi", "final"]),
        (['"poll":1', '"poll":12', '"poll":1.50'], ["1", "12", "1.50"]),
        ([r'"poll":"f\u00fcr \"x\""', '"poll":"für"'], ['für "x"', "für"]),
    ],
)
def test_each_spelling_of_a_poll_is_found(tmp_path, monkeypatch, block, members, polls):
    monkeypatch.setattr(segment_polls, "BLOCK_BYTES", block)
    assert search(tmp_path, members) == sorted(map(name_hash, polls))


def test_the_polls_are_unknown_if_the_search_could_miss_one(tmp_path):
    many = [f'"poll":{number}' for number in range(MAX_POLLS + 1)]
    assert len(search(tmp_path, many[1:])) == MAX_POLLS
    assert search(tmp_path, many) is search(tmp_path, [r'"p\u006Fll":"final"']) is search(tmp_path, [], 1) is None
