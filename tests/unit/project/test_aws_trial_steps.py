"""Verdicts of `test --aws` that the simulation does not reach."""

from types import SimpleNamespace

import pytest

from primetime.core.errors import PrimetimeError
from primetime.core.records.verdict import Verdict
from primetime.drivers.aws.autoscaling_types import ScheduledAction
from primetime.project.aws_trial import declaration, steps

METRICS = """# TYPE node_ethtool_conntrack_allowance_exceeded untyped
node_ethtool_conntrack_allowance_exceeded{{device="ens5"}} {}
node_ethtool_conntrack_allowance_available{{device="ens5"}} {commits}
primetime_collector_commit_seconds_sum {}
primetime_collector_commit_seconds_count {commits}
"""
STORED = Verdict.proved("all ids")


def trial_with(dropped, verdict=STORED):
    texts = METRICS.format(7, 1, commits=100), METRICS.format(7 + dropped, 1.5, commits=300)
    before, after = ({"results": [{"nodes": ["a", "b"], "stdout": text}]} for text in texts)
    results = iter([before, {"run": "1", "verdict": verdict.to_json()}, after])
    return SimpleNamespace(run=lambda *_, **__: next(results), scale=declaration.SMALL, measured={}, rehearsals={})


def test_only_the_growth_of_counters_counts():
    assert steps.send_crowd(trial := trial_with(0)) == ""
    assert trial.measured == {"sync_ms": 2.5, "allowances": {"conntrack_allowance_exceeded": 0}}


def test_dropped_packets_and_lost_connections_fail_it_and_a_slow_burst_proves_nothing():
    with pytest.raises(PrimetimeError, match="conntrack_allowance_exceeded': 6"):
        steps.send_crowd(trial_with(3))
    with pytest.raises(PrimetimeError, match="never opened"):
        steps.send_crowd(trial_with(0, Verdict.failed("never opened")))
    assert steps.send_crowd(trial_with(0, Verdict.not_proved("too slow"))) == "too slow"


@pytest.mark.parametrize(("sizes", "is_proved"), [((4, 2, 0), True), ((2, 0), False)])
def test_only_a_scheduled_action_proves_the_calendar(sizes, is_proved, monkeypatch):
    monkeypatch.setattr(steps, "_await_collectors", lambda _: None)
    actions = {size: ScheduledAction(str(size), min_size=size) for size in sizes}
    trial, scaling = trial_with(0), SimpleNamespace(ex_list_scheduled_actions=lambda _: actions)
    vars(trial).update(services=SimpleNamespace(scaling=scaling), group="", data={"shows": [{}]}, declare=dict)
    assert (steps.begin_show(trial) == "") == is_proved


def test_the_generated_chain_is_as_long_as_a_real_one():
    assert 5_500 <= len("".join(declaration.long_certificate("vote.example.org"))) < 6_000
