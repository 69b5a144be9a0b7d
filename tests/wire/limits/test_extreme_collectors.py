"""A real collector is ready with the smallest and the largest value that `check` accepts for each of its settings."""

import pytest

from primetime.core.errors import UsageError
from primetime.topology import parse, setting_limits
from tests.support.absurd_settings import HUGE, TINY, find_extreme, list_numbers
from tests.support.servers.collector_server import collector, event

pytestmark = pytest.mark.release

TOPOLOGY = """\
name: t
provider: nspawn
image: bookworm
shows: [quiz]
partial: true
groups: {edge: {roles: [collector], count: 1, memory_mb: 128}}
"""
NUMBERS = {key: default for key, default in list_numbers(["collector"]).items() if not key.endswith("port")}


def is_accepted(key, value):
    try:
        return not setting_limits.problems(parse(f"{TOPOLOGY}settings: {{{key}: {value}}}", "t.yml"))
    except UsageError:
        return False


@pytest.mark.parametrize("absurd", [TINY, HUGE])
@pytest.mark.parametrize("key", NUMBERS)
def test_it_is_ready_and_answers_an_event(key, absurd):
    value = find_extreme(NUMBERS[key], absurd, lambda value: is_accepted(key, value))
    with collector(**{key.removeprefix("collector_"): value}) as server:
        status = server.post([event()]).status
    assert status == 204 or (status, key, value) == (503, "collector_commit_deadline_ms", 1)
