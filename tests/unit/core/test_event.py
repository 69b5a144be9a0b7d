"""The formats of docs/formats/ must never change, because stored events would be lost."""

import pytest

from primetime.core import event

ID = b"01JD6Q2V5K8X3M9R7T1W4Y6Z0A"


def test_a_ulid_sorts_by_its_time() -> None:
    assert event.ulid(1_700_000_000_000, 2**80 - 1) < event.ulid(1_700_000_000_001, 0)


def test_a_ulid_is_26_characters_of_crockford_s_base_32() -> None:
    assert event.ULID.fullmatch(event.ulid(2**48 - 1, 2**80 - 1))


def test_a_number_that_does_not_fit_its_width_is_refused() -> None:
    with pytest.raises(ValueError, match="does not fit 2 characters"):
        event.crockford(1024, 2)


def test_a_row_key_is_salt_show_zero_and_the_big_endian_second() -> None:
    assert event.row_key(ID, b"quiz-20261121", 61_999) == bytes([event.salt(ID)]) + b"quiz-20261121\0\0\0\0\x3d"


def test_the_salt_never_changes() -> None:
    assert event.salt(ID) == 14


def test_a_row_key_can_be_parsed() -> None:
    assert event.split_row_key(event.row_key(ID, b"quiz", 86_400_000)) == (event.salt(ID), b"quiz", 86_400)


def test_a_row_key_whose_second_contains_zero_bytes_can_be_parsed() -> None:
    assert event.split_row_key(event.row_key(ID, b"quiz", 0))[1:] == (b"quiz", 0)


def test_a_qualifier_is_the_id_and_the_blake2b_64_of_the_bytes() -> None:
    # b2sum -l 64 says the same
    assert event.qualifier(ID, b'{"id":"x"}') == ID + bytes.fromhex("ca358ac070e44085")


def test_an_unverified_event_has_a_digest_of_its_own_that_leads_back_to_the_verified_one() -> None:
    own = event.digest(b'{"id":"x"}')
    assert event.unverified(own) == bytes.fromhex("35ca753f8f1bbf7a")
    assert event.unverified(event.unverified(own)) == own


def test_an_event_that_came_both_ways_is_one_and_a_conflict_is_two() -> None:
    own, other = event.digest(b"x"), event.digest(b"y")
    same_id = [ID + own, ID + event.unverified(own), ID + other]
    found = list(event.without_copies([*sorted(same_id), b"0" * 26 + event.unverified(own)]))
    assert len(found) == 3
    assert {name[:26] for name in found} == {ID, b"0" * 26}
