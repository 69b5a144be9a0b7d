"""Mistakes in the files of group_data/."""

from __future__ import annotations

from pathlib import Path

import pytest

from primetime.core.errors import UsageError
from primetime.rolespec.group_data import values_in


def test_a_setting_with_a_colon_is_refused_but_one_with_a_type_is_read(tmp_path: Path) -> None:
    path = tmp_path / "redis.py"
    path.write_text("redis_port: int = 6380\n")
    assert values_in(path) == {"redis_port": 6380}
    path.write_text("# as in a topology\nredis_maxmemory_mb: 96\n")
    with pytest.raises(UsageError, match=r"redis.py:2: .* write = instead of :, as in redis_maxmemory_mb = 96"):
        values_in(path)
