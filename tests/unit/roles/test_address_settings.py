"""Addresses that no host could use are refused when the settings are read."""

import pytest

from primetime.core.errors import UsageError
from primetime.rolespec.settings import value


@pytest.mark.parametrize(
    ("group", "name", "good", "bad"),
    [
        ("warehouse", "readers", "10.0.255.0/24", "10.0.300.0/24"),
        ("jenkins", "agent_networks", "10.0.3.1", "10.0.3.0/33"),
        ("base", "time_servers", "a.example.org prefer", "a.example.org, b.example.org"),
    ],
)
def test_an_impossible_address_is_refused(group, name, good, bad):
    key = f"{group}_{name}"
    assert list(value(group, name, {key: [good]})) == [good]
    with pytest.raises(UsageError, match=key):
        value(group, name, {key: [bad]})
