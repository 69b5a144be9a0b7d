"""A team's git habits meet no false refusal, and undo nothing in silence."""

import random

import pytest

from primetime.core import notices
from primetime.core.git_checkout import contains, head
from tests.support.git_team import GitTeam
from tests.support.guarded_cluster import GuardedCluster

pytestmark = pytest.mark.merge

LONG = [pytest.param(seed, 3, marks=pytest.mark.release) for seed in (1, 2)]


@pytest.mark.parametrize(("seed", "rounds"), [(0, 1), *LONG])
def test_a_converge_is_refused_exactly_if_it_undoes_an_unseen_edit(
    seed, rounds, tmp_path, monkeypatch, capsys, no_local_hosts
):
    GuardedCluster("nspawn", tmp_path, monkeypatch, capsys)
    for function in (head, contains):
        monkeypatch.setattr(f"primetime.core.git_checkout.{function.__name__}", function)
    monkeypatch.setattr("primetime.workflows.history_entry.SEND_TIMEOUT_S", 600)
    monkeypatch.setattr(notices, "_listeners", [])
    team = GitTeam(tmp_path, random.Random(seed))
    team.walk(rounds)
    assert not team.faults, "\n".join(team.faults)
    assert team.outcomes["refused"] >= 4 * rounds and team.outcomes["applied"] >= 12 * rounds
