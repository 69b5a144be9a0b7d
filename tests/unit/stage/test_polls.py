"""A poll that the big screen could not show is refused."""

import pytest

from primetime.core.errors import UsageError
from primetime.topology import Topology, parse

TOPOLOGY = """
name: a
provider: nspawn
image: bookworm
shows: [quiz]
partial: true
polls: {final: [O'Brien, yes, 7]}
groups:
  redis: {roles: [redis], count: 1, memory_mb: 128}
"""


def topology(polls: str = "{final: [O'Brien, yes, 7]}") -> Topology:
    return parse(TOPOLOGY.replace("{final: [O'Brien, yes, 7]}", polls), "t.yml")


@pytest.mark.parametrize(
    ("polls", "says"),
    [
        ("[final]", "t.yml:7:8: polls is a list: name each poll and its choices, as in {final: [a, b]}"),
        ("{final: a}", "t.yml:7:16: poll 'final' is 'a': list 2 to 40 choices, as in [a, b]"),
        ("{final: [a]}", "t.yml:7:16: poll 'final' has 1 choice: list 2 to 40 choices, as in [a, b]"),
        ("{final: [a, [b]]}", "t.yml:7:20: a choice of poll 'final' is a list: write 1 to 64 characters"),
    ],
)
def test_a_poll_that_cannot_be_shown_is_reported(polls: str, says: str) -> None:
    with pytest.raises(UsageError) as caught:
        topology(polls)
    assert str(caught.value) == says
