"""Ordinary work needs none of --purge, --during-show, --hotfix and --allow-behind. `--seed` draws another week."""

import random

import pytest

from primetime.core.paths import cache
from tests.support import seeds
from tests.support.operators_week import Week

pytestmark = pytest.mark.release


def test_a_week_of_ordinary_work_sets_no_guard_aside(tmp_path, monkeypatch):
    monkeypatch.setenv("PRIMETIME_CACHE", str(cache()))
    monkeypatch.setenv("PRIMETIME_HOME", str(tmp_path / "home"))
    week = Week(tmp_path, random.Random(seeds.seed))
    try:
        week.work(week.create)
        week.work(
            week.merge_an_applied_branch, week.take_a_setting_back, week.borrow_a_host, week.deploy_after_a_colleague
        )
        week.work(week.create_again)
        week.work(week.go_on_air)
        week.work(week.add_a_poll_and_a_show, week.overrun)
    finally:
        week.first.run("down --yes --purge --during-show")
