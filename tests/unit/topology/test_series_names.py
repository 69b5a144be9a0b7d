"""The name of a series must leave room for a date."""

import pytest

from primetime.core import notices
from primetime.topology import parse

TOPOLOGY = """{name: tv, provider: nspawn, image: trixie, groups: {a: {roles: [redis], count: 1, memory_mb: 256}},
shows: [{name: %s, start: "2026-11-21 20:15", time_zone: UTC, lasts: 1h, updates: 1000, within: 5s, repeat: weekly}]}"""


@pytest.mark.parametrize("length", [54, 55])
def test_a_name_without_room_for_a_date_causes_a_warning(length, monkeypatch):
    monkeypatch.setattr(notices, "send", (sent := []).append)
    parse(TOPOLOGY % ("a" * length), "t.yml")
    assert any("at most 54 characters" in text for text in sent) == (length > 54)
