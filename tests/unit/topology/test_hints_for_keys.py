"""A misplaced key or a mistake in YAML gets its cure, and no suggestion that is only similar."""

import pytest

from primetime.core.errors import UsageError
from primetime.topology import parse

START = """name: t
provider: nspawn
image: bookworm
groups:
  cache:
    roles: [redis]
    count: 1
    memory_mb: 256
"""


@pytest.mark.parametrize(
    ("end", "hint"),
    [
        ("packages: [htop]", "write base_extra_packages under settings"),
        ("settings: {packages: [htop]}", "did you mean base_extra_packages?"),
        ("settings: {base_packages: [htop]}", "did you mean base_extra_packages?"),
        ("settings: {base_extra_packages: [htop vim]}", "write the name of one package"),
        ("settings: {redis: {maxmemory_mb: 64}}", "write each with its role in front, as in redis_maxmemory_mb"),
        ("settings: {redis_properties: {hz: 20}}", "write any other directive in redis_extra_lines"),
        ("settings: {timezone: UTC}", "settings begin with the name of a role"),
        ("  settings:\n    redis_maxmemory_mb: 64", "write settings: at the start of a line"),
        ("    settings:\n      redis_maxmemory_mb: 64", "or use group_data/GROUP.py"),
        ("hosts: 2", "the keys of a topology are"),
        ("settings:\n  redis_port: 1\n  redis_maxmemory_mb = 64\n", "write line 11 as key: value"),
        ("settings\n  redis_maxmemory_mb: 64", "write line 9 as key: value"),
        ("     cpus: 1", "indent this line like the keys beside it"),
        ("   cpus: 1", "indent this line like the keys beside it"),
        ("shows: [a, b\npartial: true", "close the bracket of line 9"),
        ("shows: ['a]", "close the quotes of line 9"),
        ("settings: {collector_names: [*.example.org]}", "put this value in quotes"),
    ],
)
def test_the_message_has_the_cure(end, hint):
    with pytest.raises(UsageError) as refusal:
        parse(START + end, "t.yml")
    assert hint in str(refusal.value)
    assert "did you mean" not in str(refusal.value).replace(hint, "")
