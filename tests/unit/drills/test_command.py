"""`drill` refuses what does not fit a topology before it touches a host, and reports each step."""

import re
from argparse import ArgumentParser
from datetime import UTC, datetime
from pathlib import Path
from xml.etree import ElementTree

import pytest

import roles
from primetime.cli import drill, init
from primetime.core.errors import PrimetimeError, UsageError
from primetime.core.paths import PROJECT_VARIABLE, REPO
from primetime.core.records.steps import ERROR, FAILED, OK, SKIPPED
from primetime.core.terminal.console import Console
from primetime.shows.drills import feature, preconditions
from primetime.shows.drills.runner import Result, StepResult
from primetime.shows.drills.steps import DEFINITIONS
from primetime.topology import Topology, load, parse

EC2 = ("--ec2", "--region", "eu-west-1", "--image", "ami-0123456789abcdef1", "--controllers", "203.0.113.7/32")
QUIET, ON_AIR = datetime(2027, 3, 5, 20, tzinfo=UTC), datetime(2027, 3, 6, 20, tzinfo=UTC)


def run(command, *words: object) -> int:
    parser = ArgumentParser()
    command.add(parser)
    return command.run(parser.parse_args([str(word) for word in words]), Console())


@pytest.fixture
def project(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    monkeypatch.setenv(PROJECT_VARIABLE, "")
    monkeypatch.setattr(roles, "__path__", [*roles.__path__])
    run(init, tmp_path / "tv", "--drills", *EC2)
    return tmp_path / "tv"


@pytest.fixture
def production(project: Path) -> Topology:
    return load(str(project / "inventories" / "tv-production.yml"))


def scenarios(step: str) -> list[feature.Scenario]:
    return feature.parse(f"Scenario: s\n  * {step}\n  Then no acknowledged event is missing\n", "f")


def test_the_three_drills_of_init_fit_its_topology(project: Path, capsys: pytest.CaptureFixture[str]) -> None:
    capsys.readouterr()
    assert run(drill, project / "drills", "--dry-run", "-t", project / "inventories" / "tv.yml") == 0
    assert len(capsys.readouterr().out.splitlines()) == 3


def test_the_manual_s_example_can_be_read() -> None:
    [example] = re.findall(r"```gherkin\n(.*?)```", (REPO / "docs" / "test/load.md").read_text(), re.DOTALL)
    assert feature.parse(example, "drills.md")


def test_all_steps_are_listed(capsys: pytest.CaptureFixture[str]) -> None:
    assert run(drill, "--steps") == 0
    listed = capsys.readouterr().out
    assert [each.example for each in DEFINITIONS if each.example not in listed] == []


@pytest.mark.parametrize(
    "step", ["store-1 dies", "the group collector is scaled to 6 hosts", "the cluster is converged"]
)
def test_faults_and_changes_outside_local_hosts_need_the_flag(project: Path, production: Topology, step: str) -> None:
    (project / "a.feature").write_text(f"Scenario: s\n  When {step}\n  Then no alert fires\n")
    with pytest.raises(UsageError, match=r"a.feature:2: .* not local: add --allow-faults"):
        run(drill, project / "a.feature", "-t", production.file)
    preconditions.require_allowed(production, scenarios(step), True, QUIET)
    preconditions.require_allowed(load("demo"), scenarios(step), False, QUIET)


def test_traffic_needs_no_flag_but_is_refused_while_a_show_is_on_air(production: Topology) -> None:
    burst = scenarios("a burst of 10 events in 1 s")
    preconditions.require_allowed(production, burst, False, QUIET)
    with pytest.raises(PrimetimeError, match="is on air until"):
        preconditions.require_allowed(production, burst, True, ON_AIR)


def test_replayed_events_go_to_no_other_show_than_drill(production: Topology) -> None:
    replay, burst = scenarios("the audience of quiz-20261114"), scenarios("a burst of 10 events in 1 s")
    assert preconditions.show_for(production, replay) == preconditions.show_for(production, burst) == "drill"
    assert preconditions.show_for(load("ha"), burst) == "quiz-20261121"
    for topology, wanted in ((load("ha"), replay), (load("production"), burst)):
        with pytest.raises(UsageError, match="has no show drill"):
            preconditions.show_for(topology, wanted)
    broadcast = (REPO / "inventories" / "production.yml").read_text().replace("- name: quiz", "- name: drill")
    broadcast = re.sub(r"(?m)^controllers: .*", "controllers: [203.0.113.7/32]", broadcast)
    with pytest.raises(UsageError, match="it is a real one"):
        preconditions.show_for(parse(broadcast, "t.yml"), replay)


@pytest.mark.parametrize(
    ("topology", "step", "problem"),
    [
        ("demo", "store-2 dies", "no node store-2 in demo: the group store has only store-1"),
        ("demo", "the alert TargetDwn fires within 1 min", "did you mean TargetDown"),
        ("demo", "the disk of redis-1 is full", "redis-1 has no spool"),
        ("demo", "the app is deployed", "demo has no app"),
        ("demo", "the group collector is scaled to 2 hosts", "cannot scale groups"),
        ("ha", "no alert fires", "ha has no monitoring"),
        ("production", "a collector is added", "on EC2, scale its group"),
        ("production", "the group store is scaled to 2 hosts", "store is no group that scales"),
        ("production", "the disk of store-1 is full", "only be filled with the provider nspawn"),
    ],
)
def test_a_step_that_does_not_fit_the_topology_is_refused(topology: str, step: str, problem: str) -> None:
    with pytest.raises(UsageError, match=f"^f:2: .*{problem}"):
        preconditions.require_possible(load(topology), scenarios(step))


def test_a_report_does_not_replace_a_drill(project: Path) -> None:
    first, second, _ = sorted((project / "drills").iterdir())
    with pytest.raises(UsageError, match="the report would replace"):
        run(drill, "--junit", first, second, "-t", project / "inventories" / "tv.yml")
    assert feature.read(first)


def test_reports_have_each_step_and_keep_text_as_text() -> None:
    scenario = feature.Scenario("votes", "<b>a|b</b>\x01", "f:1", ())
    steps = [StepResult(f"Then {verdict}", verdict, 61, 1, "1 | 2\n<3") for verdict in (OK, FAILED, ERROR, SKIPPED)]
    results = [Result(scenario, tuple(steps))]
    [suite] = ElementTree.fromstring(drill.as_junit(results))
    assert [suite.get(name) for name in ("tests", "failures", "errors", "skipped")] == ["4", "1", "1", "1"]
    assert suite.findtext("testcase/failure") == "1 | 2\n<3"
    markdown = drill.as_markdown(results)
    assert markdown.startswith("### Drills: 1 scenario: 0 passed, 1 failed\n\n#### \\<b\\>a\\|b")
    assert "| failed | 1:01 | Then failed | 1 \\| 2 \\<3 |" in markdown
