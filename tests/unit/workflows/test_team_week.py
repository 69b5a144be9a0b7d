"""A team's git habits meet no false refusal, and undo nothing in silence."""

import random

import pytest

from primetime.core import notices
from primetime.core.project_folder.git_checkout import contains, head
from primetime.inventory.records.checkout import RECENT_COMMITS
from tests.support.git_team import GitTeam
from tests.support.guarded_cluster import GuardedCluster

pytestmark = pytest.mark.merge

# With few recent commits, the trails begin within the week, as they do in an old project.
OLD_PROJECT = pytest.param(2, 2, 4, marks=pytest.mark.release)


@pytest.mark.parametrize(("seed", "rounds", "recent_commits"), [(0, 1, RECENT_COMMITS), OLD_PROJECT])
def test_a_converge_is_refused_exactly_if_it_undoes_an_unseen_edit(
    seed, rounds, recent_commits, tmp_path, monkeypatch, capsys, no_local_hosts
):
    GuardedCluster("nspawn", tmp_path, monkeypatch, capsys)
    for function in (head, contains):
        monkeypatch.setattr(f"primetime.core.project_folder.git_checkout.{function.__name__}", function)
    monkeypatch.setattr("primetime.workflows.guards.history_entry.SEND_TIMEOUT_S", 600)
    monkeypatch.setattr(notices, "_listeners", [])
    monkeypatch.setattr("primetime.inventory.records.checkout.RECENT_COMMITS", recent_commits)
    team = GitTeam(tmp_path, random.Random(seed))
    team.walk(rounds)
    assert not team.faults, "\n".join(team.faults)
    assert team.outcomes["refused"] >= 4 * rounds and team.outcomes["applied"] >= 12 * rounds
