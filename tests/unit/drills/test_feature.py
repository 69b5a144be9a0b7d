"""Gherkin files are understood as people write them, or refused with the line and the cause."""

from pathlib import Path
from typing import Any

import pytest

from primetime.core.errors import UsageError
from primetime.core.paths import REPO
from primetime.shows.drills import feature, sentences, steps

EXAMPLE = """\
Scenario: the store loses a host during the final vote
  Given the audience of quiz-20261114, three times as large
  When store-2 dies at 0:20
  Then no acknowledged event is missing
  And live counts resume within 60 s
"""
MEANING = [
    ({"show": "quiz-20261114", "factor": 3}, None),
    ({"host": "store-2"}, 20),
    ({}, None),
    ({"duration": 60}, None),
]
CHECK = "  Then no alert fires\n"


def meaning(scenario: feature.Scenario) -> list[tuple[Any, int | None]]:
    return [(step.values, step.at_s) for step in scenario.steps]


@pytest.mark.parametrize(
    "content",
    [
        EXAMPLE.encode(),
        f"@nightly\nFeature: votes\n  The store may fail.\n\n{EXAMPLE}".encode(),
        EXAMPLE.replace("\n", "\r\n").encode("utf-8-sig"),
        EXAMPLE.replace("\n", "\r").encode("utf-16"),
        EXAMPLE.replace("  ", "\t").replace(" ", "\xa0").encode(),
        EXAMPLE.replace("60 s", "1  Minute.").replace(", three", " 3").replace("the audience", "The audience").encode(),
    ],
)
def test_a_file_means_the_same_however_it_is_saved(content: bytes, tmp_path: Path) -> None:
    (tmp_path / "a.feature").write_bytes(content)
    [scenario] = feature.read(tmp_path / "a.feature")
    assert meaning(scenario) == MEANING


def test_each_row_of_an_outline_is_a_scenario_with_the_background() -> None:
    text = (
        "Feature: f\nBackground:\n  Given a burst of 1e3 events in 2s\nScenario Outline: a loss\n  When <host> dies\n"
    )
    first, second = feature.parse(f"{text}{CHECK}Examples:\n| host |\n| a-1 |\n| b-1 |\n", "f")
    assert (first.name, second.name) == ("a loss (line 9)", "a loss (line 10)")
    assert [step.values for step in second.steps] == [{"number": 1000, "duration": 2}, {"host": "b-1"}, {}]


@pytest.mark.parametrize("definition", steps.DEFINITIONS, ids=lambda definition: definition.example)
def test_each_step_has_a_working_example_and_is_in_the_manual(definition: steps.Definition) -> None:
    assert steps.find(definition.example)[0] is definition
    assert f"`{sentences.shown(definition.sentence)}`" in (REPO / "docs" / "test/load.md").read_text()


@pytest.mark.parametrize(
    ("text", "values"),
    [
        ("a burst of 1,000,000 events in 1.5 s", {"number": 1_000_000, "duration": 1.5}),
        ("a burst of 1 event in 200ms at 1:02:03", {"number": 1, "duration": 0.2, "time": 3723}),
        (
            "the audience of q from 53:50 to 55:00, half as large",
            {"show": "q", "start": 3230, "end": 3300, "factor": 0.5},
        ),
        ("99.9% of requests are acknowledged within 2 min", {"percent": 99.9, "duration": 120}),
    ],
)
def test_values_are_parsed(text: str, values: dict[str, Any]) -> None:
    assert steps.find(text)[1] == values


@pytest.mark.parametrize(
    ("text", "nearest"),
    [
        ("store-2 died at 0:20", "store-2 dies at 0:20"),
        ("redis-1 crashes after 3 seconds", "redis-1 dies at 0:03"),
        ("redis-1 is restarted", "redis-1 starts again"),
        ("store-2 is disconnected after 2 minutes", "store-2 is unplugged at 2:00"),
        ("store-2 is reconnected", "store-2 is plugged in"),
        ("no votes are lost", "no acknowledged event is missing"),
        ("all events are accepted", "every event is acknowledged"),
        ("no event is missing", "no acknowledged event is missing"),
        ("the counts resume in 5 s", "live counts resume within 60 s"),
        ("we deploy the app", "the app is deployed"),
    ],
)
def test_an_unknown_step_gets_the_nearest_one(text: str, nearest: str) -> None:
    with pytest.raises(UsageError, match=f'^f:2: unknown step "{text}": the nearest is "{nearest}"'):
        feature.parse(f"Scenario: s\n  When {text}\n{CHECK}", "f")


@pytest.mark.parametrize(
    ("lines", "problem"),
    [
        ("when a-1 dies", 'f:2: "when a-1 dies" would be ignored'),
        ("a-1 dies", 'f:2: "a-1 dies" would be ignored'),
        ("When a-1 dies\nthen no alert fires", 'f:3: "then no alert fires" is not Gherkin here'),
        ("When a-1 dies\n| a |", "f:2: no step takes a table"),
        ("When a-1 dies\nScenario: t", "f:1: this scenario checks nothing"),
        ("When a-1 starts again", "f:2: a-1 is not dead here"),
        ("When a-1 dies\nAnd a-1 dies", "f:3: a-1 is already dead here"),
        ("When a-1 dies at 0:20\nAnd a-1 starts again at 0:10", "f:3: 0:10 comes after 0:20"),
        ("When a-1 dies at 20", "f:2: '20' is not a position"),
        ("Then storing resumes within 60", "f:2: '60' is not a duration"),
        ("Then storing resumes within 1,5 s", "f:2: 1,5 is not a plain number"),
        ("Then storing resumes within 1.500 ms", "f:2: 1.500 is not a plain number"),
        ("Given a burst of 100.000 events in 5 s", "f:2: 100.000 may mean 100 or 100000"),
        ("Given the audience of q from 2:00 to 1:00", "f:2: this part of the show does not end after"),
        ("Then 101 % of requests are acknowledged within 1 s", "f:2: 101 is out of range"),
        ("Given 5 viewers vote in poll q_1 within 1 s", "f:2: 'q_1' is not a valid name of a poll"),
        ("Then it takes at most 5 s", "f:2: nothing to measure"),
        ("Then every event is acknowledged", "f:2: this scenario has no traffic"),
        ("When <host> dies\nExamples:\n| host |\nScenario: t", "f:1: this outline has no examples"),
    ],
)
def test_a_mistake_is_named_with_its_line(lines: str, problem: str) -> None:
    with pytest.raises(UsageError, match=f"^{problem}"):
        feature.parse(f"Scenario: s\n{lines}\n{CHECK}", "f")


@pytest.mark.parametrize(
    ("text", "problem"),
    [
        ("", "f has no scenario"),
        ("name: demo\n", 'f:1: "name: demo" is not Gherkin here: begin the file with Feature:'),
        (
            f"Feature: f\nscenario: lost\n  When a-1 dies\nScenario: s\n{CHECK}",
            'f:2: "scenario: lost" would be ignored',
        ),
        ("# language: xx\nFeature: f\n", "f:1: Language not supported"),
    ],
)
def test_a_file_that_would_skip_its_scenarios_is_refused(text: str, problem: str) -> None:
    with pytest.raises(UsageError, match=f"^{problem}"):
        feature.parse(text, "f")


@pytest.mark.parametrize("text", ["I wait 5 seconds", "redis-1 is slow", "the presenter smiles", "5"])
def test_a_step_that_resembles_none_gets_only_the_list(text):
    with pytest.raises(UsageError, match="drill --steps lists all") as raised:
        steps.find(text)
    assert "nearest" not in str(raised.value)


def test_a_poll_may_have_an_article_and_quotes():
    assert steps.find('3000 viewers vote in the poll "final" within 10 seconds')[1]["poll"] == "final"
