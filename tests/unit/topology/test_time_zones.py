"""A show's time zone reaches the hosts under a name that Debian 13 has."""

from pathlib import Path

import pytest

from primetime.inventory import show_schedule
from primetime.topology import load, parse


@pytest.mark.parametrize(
    ("written", "on_hosts"),
    [
        ("US/Eastern", "America/New_York"),
        ("Asia/Calcutta", "Asia/Kolkata"),
        ("europe/berlin", "Europe/Berlin"),
        ("Europe/Amsterdam", "Europe/Amsterdam"),
        ("UTC", "UTC"),
    ],
)
def test_hosts_get_the_current_name(written, on_hosts):
    topology = parse(Path(load("production").file).read_text().replace("Europe/Berlin", written), "t.yml")
    assert f"'{on_hosts}'" in str(show_schedule.showtimes(topology))
