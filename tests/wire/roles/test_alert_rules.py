"""Tests the rules of all alerts with Prometheus' own promtool: they fire when they should, and only then."""

import subprocess
from dataclasses import replace
from pathlib import Path
from typing import Any

import pytest
import yaml

from primetime.project.role_matrix import alert_rules
from primetime.rolespec import incidents
from primetime.rolespec.alerts import Alert, alerts_by_role, rules
from primetime.rolespec.promtool import check_command, find_problems
from tests.support.monitoring import live_show
from tests.support.monitoring.alert_cases import CASES, STEP_S, Case

pytestmark = pytest.mark.release

ALERTS = {alert.name: alert for alerts in alerts_by_role().values() for alert in alerts}
CLUSTER = {"external_labels": {"topology": "evening"}, "external_url": "http://watch"}


def promtool(*words: str | Path) -> None:
    done = subprocess.run(["promtool", *words], capture_output=True, text=True)
    assert done.returncode == 0, done.stdout + done.stderr


def expected(alert: Alert, case: Case) -> list[dict[str, Any]]:
    if not case.says:
        return []
    annotations = {"says": case.says, "runbook": alert.runbook, "start_with": "export PRIMETIME_TOPOLOGY=evening"}
    annotations["summary"] = case.says
    annotations["runbook_url"] = f"http://watch/user/runbooks.html#{alert.name}"
    labels = {"severity": alert.severity}
    if alert.incident:
        labels["incident"] = case.fires["node"] if alert.incident == incidents.HOST else alert.name
    return [{"exp_labels": {**labels, **case.fires}, "exp_annotations": annotations}]


def test_promtool_accepts_the_rules(tmp_path: Path) -> None:
    (tmp_path / "rules.yml").write_text(rules(ALERTS.values()))
    promtool("check", "rules", tmp_path / "rules.yml")


def test_rules_that_are_longer_than_an_argument_are_tested_to_their_end() -> None:
    first = next(iter(ALERTS.values()))
    text = rules([*ALERTS.values(), *ALERTS.values(), replace(first, name="Last", expression="up ==")])
    assert len(text) > 128 * 1024
    [problem] = find_problems(subprocess.getoutput(check_command(text)))
    assert problem.startswith("the alert Last is invalid")


@pytest.mark.parametrize("name", CASES)
def test_an_alert_fires_exactly_when_it_should(name: str, tmp_path: Path) -> None:
    (tmp_path / "rules.yml").write_text(rules([ALERTS[name]]))
    tests = [
        {
            "name": case.claim,
            "interval": f"{STEP_S}s",
            **CLUSTER,
            "input_series": [{"series": series, "values": values} for series, values in case.series.items()],
            "alert_rule_test": [{"eval_time": case.at, "alertname": name, "exp_alerts": expected(ALERTS[name], case)}],
        }
        for case in CASES[name]
    ]
    # promtool reads rule_files beside the file that names them
    whole = {"rule_files": ["rules.yml"], "evaluation_interval": f"{STEP_S}s", "tests": tests}
    (tmp_path / "tests.yml").write_text(yaml.safe_dump(whole))
    promtool("test", "rules", tmp_path / "tests.yml")


@pytest.mark.parametrize(
    ("mistake", "named"),
    [
        ({}, ""),
        ({"expression": "rate(up[1m] > $threshold"}, "roles/own/alerts.py: the alert Own is invalid: could not parse"),
        ({"says": "It's {{ $label.node }}."}, 'roles/own/alerts.py: the alert Own is invalid: annotation "says"'),
        ({"lasts_s": -1}, "-1000ms"),
    ],
)
def test_an_alert_that_would_stop_prometheus_is_named(mistake, named, monkeypatch):
    valid = ALERTS["Watchdog"]
    own = (valid, valid, replace(valid, name="Own", **mistake))
    monkeypatch.setattr("primetime.rolespec.alerts.alerts_by_role", lambda: {"own": own})
    verdict, problems = alert_rules.check("own")
    assert (verdict, [named in problem for problem in problems]) == (("failed", [True]) if named else ("ok", []))


@pytest.mark.parametrize("claim", live_show.SCENARIOS)
def test_all_pages_together_open_one_incident_for_each_cause(claim: str, tmp_path: Path) -> None:
    scenario, step = live_show.SCENARIOS[claim], f"{live_show.STEP_S}s"
    (tmp_path / "rules.yml").write_text(rules(alert for alert in ALERTS.values() if alert.severity == "page"))
    paged = "count_over_time(ALERTS{alertstate='firing',severity='page',incident%s''}[1h])"
    named = f"label_replace({paged % '='}, 'incident', '$1', 'alertname', '(.*)')"
    opened = [{"labels": f'{{incident="{name}"}}', "value": 1} for name in scenario.incidents]
    test: dict[str, Any] = {
        "interval": step,
        **CLUSTER,
        "input_series": [
            {"series": key, "values": each} for key, each in (live_show.HEALTHY | scenario.series).items()
        ],
        "promql_expr_test": [
            {"expr": f"group by (incident) ({paged % '!='} or {named})", "eval_time": "8m", "exp_samples": opened}
        ],
        "alert_rule_test": [],
    }
    for name, says in scenario.says.items():
        [incident] = scenario.incidents
        own = {"CollectorNotReady": {"node": incident}, "MonitoringBlind": {"node": "watch-1"}}
        own |= {each: {"incident": incident, "show": "quiz"} for each in ("VotesNotAccepted", "VotesNotCounted")}
        case = Case(claim, {}, f"{live_show.FAULT_S + 90}s", own.get(name, {"incident": incident}), says)
        test["alert_rule_test"] += [
            {"eval_time": case.at, "alertname": name, "exp_alerts": expected(ALERTS[name], case)}
        ]
    whole = {"rule_files": ["rules.yml"], "evaluation_interval": step, "tests": [test]}
    (tmp_path / "tests.yml").write_text(yaml.safe_dump(whole))
    promtool("test", "rules", tmp_path / "tests.yml")
