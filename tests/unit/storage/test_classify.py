"""Which events of the spool can be stored, and the reasons for the others."""

import pytest

from primetime.data.storage import classify
from primetime.data.storage.classify import Rejected, RowFields, decode_row_fields, kind, select
from tests.support.shipper.rejected_events import ID, UNFIT, text


@pytest.mark.parametrize("known", [False, True])
@pytest.mark.parametrize(("event", "reason", "show"), UNFIT, ids=repr)
def test_an_unfit_event_has_a_reason(event: bytes, reason: str, show: str | None, known: bool) -> None:
    """`known`: an event of its show was stored before."""
    classify._seen.clear()
    if known:
        assert select(text()) == {"id": ID, "show": "quiz", "pos_ms": 12}
    unfit = select(event)
    assert isinstance(unfit, Rejected)
    assert unfit.reason.startswith(reason)
    assert unfit.show == show


@pytest.mark.parametrize("pos_ms", [0, 1, 86_400_000])
def test_an_event_is_placed_by_id_show_and_position(pos_ms: int) -> None:
    selected = select(text(pos_ms=str(pos_ms)))
    assert selected == {"id": ID, "show": "quiz", "pos_ms": pos_ms}


@pytest.mark.parametrize("data", [r'"\ud83d"', "1e999", "-0", "123456789012345678901234567890", "9" * 4300, "9" * 4301])
def test_valid_javascript_strings_are_stored_although_the_fast_parser_refuses_them(data: str) -> None:
    selected = select(text(more=f',"data":{{"x":{data}}}'))
    assert not isinstance(selected, Rejected)
    assert selected["id"] == ID


def test_half_an_emoji_can_be_written_out_again() -> None:
    selected = select(text(more=r',"type":"\ud83d"'))
    assert not isinstance(selected, Rejected)
    assert kind(selected).encode() == b"?"


@pytest.mark.parametrize("more", ["", ',"type":7', ',"type":null'])
def test_an_event_without_a_type_is_of_type_unknown(more: str) -> None:
    selected = select(text(more=more))
    assert not isinstance(selected, Rejected)
    assert kind(selected) == "unknown"


@pytest.mark.parametrize("event", [event for event, _, _ in UNFIT], ids=repr)
def test_among_many_an_unfit_event_is_not_overlooked(event: bytes) -> None:
    assert select(text()) == {"id": ID, "show": "quiz", "pos_ms": 12}
    assert decode_row_fields([text(), text(pos_ms="0")]) == (
        [RowFields(ID, "quiz", 12), RowFields(ID, "quiz", 0)],
        2 * ID.encode(),
        ("quiz", 0),
    )
    assert decode_row_fields([text(), event]) is decode_row_fields([event, text()]) is None


def test_events_of_a_show_that_is_new_are_looked_at_one_by_one() -> None:
    classify._seen.clear()
    assert decode_row_fields([text()]) is None
    select(text())
    assert decode_row_fields([text()]).events == [RowFields(ID, "quiz", 12)]
