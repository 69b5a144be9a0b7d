"""The commands that `bench cloud` measures work against its moto server."""

from pathlib import Path

import pytest

from bench import cloud

pytestmark = pytest.mark.long


def test_a_cluster_is_created_planned_and_removed(tmp_path: Path) -> None:
    with cloud._moto(tmp_path) as moto:
        ours = cloud.Ours(moto, tmp_path, "production")
        moto.reset()
        calls = {turn.what: turn.calls for turn in ours.turn(1)}
    assert 0 < calls["unchanged"] < min(calls["from nothing"], calls["removed"])
