"""The guard beside that of 0.11.0: each other outcome follows from a rule, and its records still protect."""

import json
from dataclasses import replace
from pathlib import Path

import pytest

from primetime.cli import _parser
from primetime.core import notices
from primetime.core.git_checkout import contains, head
from primetime.core.refusals import CheckoutBehind
from primetime.inventory.records import cluster_record
from primetime.workflows.app.source_guard import guarding_source
from primetime.workflows.changing import Terms, changing
from primetime.workflows.commands import action_of
from tests.support.actions import guards_of
from tests.support.clones import Clone
from tests.support.guarded_cluster import ADMITTED, GuardedCluster
from tests.support.released_guards import create_project, enter
from tests.support.team import git

pytestmark = pytest.mark.merge

RECORDED = Path(__file__).parents[1] / "recorded"
OUTCOMES = json.loads((RECORDED / "guard_outcomes_of_0.11.0.json").read_text())  # provider → state → line → outcome


def follows_from_a_rule(state, line, before, now):
    guards = guards_of(action_of(_parser(line.split()).parse_args(line.split())))
    by_rule_2 = {"on air": "on_air", "frozen": "frozen"}.get(state)
    if now == ADMITTED:  # it is judged by its plan
        return before == by_rule_2 and "stops" not in guards
    by_rule = {
        by_rule_2: "stops" in guards,
        "checkout_behind": state == "behind" and "commit" in guards,
        "not_confirmed": state == "second file" and "--yes" not in line,
    }
    return before == ADMITTED and by_rule.get(now, False)


@pytest.mark.parametrize("provider", OUTCOMES)
def test_each_other_outcome_follows_from_a_rule(provider, tmp_path, monkeypatch, capsys, no_local_hosts):
    cluster, unexplained = GuardedCluster(provider, tmp_path, monkeypatch, capsys), []
    for state, outcomes in OUTCOMES[provider].items():
        enter(cluster, state)
        for line, before in outcomes.items():
            now = cluster.run(line.split())
            if now != before and not follows_from_a_rule(state, line, before, now):
                unexplained.append((state, line, before, now))
    notices.listen(lambda _: None)
    assert unexplained == []


def test_its_three_records_protect_before_and_after_they_become_one(tmp_path, monkeypatch, capsys, no_local_hosts):
    def deploy():
        guard = changing(clone.topology, "app deploy", terms=Terms(checks_commit=False))
        with guard as change:
            change.seen = replace(change.seen, checks_checkout=True)  # so that only the app's files are compared
            with guarding_source(change, clone.folder / "app"):
                pass

    GuardedCluster("nspawn", tmp_path, monkeypatch, capsys)
    for function in (head, contains):
        monkeypatch.setattr(f"primetime.core.git_checkout.{function.__name__}", function)
    create_project(tmp_path / "own")
    clone = Clone(tmp_path / "own")
    records = json.loads((RECORDED / "guard_records_of_0.11.0.json").read_text())
    for name, text in records.items():
        cluster_record.write(clone.topology, name, text)
    first = clone.record
    assert first.protect_shows and first.shows == ("quiz", "gala")
    for _ in ("before", "after"):
        git(clone.folder, "checkout", "HEAD~1")
        with pytest.raises(CheckoutBehind, match=r"remove the show gala.*site\.conf"):
            clone.apply()
        with pytest.raises(CheckoutBehind, match=r"undo it in app/page\.html"):
            deploy()
        git(clone.folder, "checkout", "main")
        assert clone.apply() == ""
        deploy()
        for name in ("applied", "app-source"):
            cluster_record.write(clone.topology, name, "")
    notices.listen(lambda _: None)
    assert (clone.record.id, clone.record.differences(first)) == (first.id, [])
