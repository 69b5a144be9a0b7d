"""No command is left out of the test with hosts that are down (tests/fault/ha/test_hosts_down.py)."""

import shlex

import pytest

from primetime.cli import COMMANDS, _parser
from primetime.core.paths import REPO
from tests.support.hosts.command_table import EXEMPT, ONE_AT_A_TIME, TOGETHER, Row

ROWS = [*TOGETHER, *ONE_AT_A_TIME]


def test_every_command_has_a_row_or_a_reason() -> None:
    assert set(COMMANDS) - {row.line.split()[0] for row in ROWS} - EXEMPT.keys() == set()


@pytest.mark.parametrize("row", ROWS, ids=lambda row: row.line.replace(f"{REPO}/", ""))
def test_the_row_is_a_valid_command_line(row: Row) -> None:
    words = shlex.split(row.line)
    assert _parser(words).parse_args(words).verb == words[0]
