"""A hotfix keeps only the applied values in which its checkout is behind, and reports each edit that it drops."""

import json
from unittest.mock import Mock

import pytest
import yaml

from primetime import cli
from primetime.converge.engine.report import ConvergeReport
from primetime.core.terminal.console import Console
from primetime.providers.base import Created, provider_for
from primetime.workflows.guards.changing import changing, to_apply
from primetime.workflows.guards.policy import Overrides
from primetime.workflows.lifecycle import converge, up
from tests.support.clones import BOTH, ONE, OTHER, first_clone
from tests.support.guarded_cluster import KEY
from tests.support.team import commit

pytestmark = pytest.mark.merge

QUIZ = {"name": "quiz", "start": "2100-03-06 20:15", "time_zone": "UTC", "lasts": "90m", "updates": 900, "within": "5s"}
FINAL = {"choices": ["a", "b"]}
FIRST = {"operators": BOTH, "shows": [QUIZ, "old"], "polls": {"final": FINAL}, "keep_shows": 5}
THIRD = KEY[:-1] + "C"


def quiz(*others, **parts):
    return {"shows": [QUIZ | parts, "old", *others]}


def final(**parts):
    return {"polls": {"final": FINAL | parts}}


@pytest.fixture
def own(tmp_path, monkeypatch, capsys, no_local_hosts):
    yield from first_clone(tmp_path, monkeypatch, capsys)


def diverge(own, applied, edited, is_committed=True):
    """Returns a clone that has made an edit, and lacks an applied one."""
    own.declare(**FIRST)
    commit(own.folder)
    own.apply()
    colleague = own.clone()
    own.declare(**FIRST | applied)
    commit(own.folder)
    own.apply()
    colleague.declare(**FIRST | edited)
    if is_committed:
        commit(colleague.folder)
    return colleague


CASES = {
    "another show": (quiz("gala"), quiz(lasts="150m"), quiz("gala", lasts="150m"), ()),
    "another part": (quiz(updates=5), quiz(lasts="150m"), quiz(updates=5, lasts="150m"), ()),
    "a removed show": ({"shows": [QUIZ]}, quiz("new"), {"shows": [QUIZ, "new"]}, ()),
    "the same part": (
        quiz(lasts="2h"),
        quiz(lasts="3h", lead="1h"),
        quiz(lasts="2h", lead="1h"),
        ("lasts of the show quiz",),
    ),
    "a part of a removed show": ({"shows": ["old"]}, quiz(lasts="3h"), {"shows": ["old"]}, ("show quiz",)),
    "a changed show": (quiz(lasts="2h"), {"shows": ["old"]}, quiz(lasts="2h"), ("show quiz",)),
    "a poll": (final(question="Who?"), final(choices=["c", "d"]), final(question="Who?", choices=["c", "d"]), ()),
    "parts that do not fit": (
        {"polls": {"other": FINAL}},
        {"polls": {"final": FINAL | {"question": "Who?"}, "new": FINAL}},
        {"polls": {"other": FINAL, "new": FINAL}},
        ("polls.final.question",),
    ),
    "a revocation": (
        {"operators": BOTH | {"third": THIRD}},
        {"operators": ONE},
        {"operators": {"first": [KEY], "third": [THIRD]}},
        (),
    ),
    "a new key": (
        {"operators": ONE},
        {"operators": {"first": KEY, "second": [OTHER, THIRD]}},
        {"operators": {"first": [KEY], "second": [THIRD]}},
        (),
    ),
    "the same key": ({"keep_shows": 20}, {"keep_shows": 8}, {"keep_shows": 20}, ("keep_shows",)),
    "no edit": ({"keep_shows": 20} | quiz(lasts="2h"), {}, {"keep_shows": 20} | quiz(lasts="2h"), ()),
}


@pytest.mark.parametrize(("applied", "edited", "expected", "dropped"), CASES.values(), ids=CASES)
def test_a_hotfix_merges_value_by_value(own, applied, edited, expected, dropped):
    colleague = diverge(own, applied, edited)
    merged = to_apply(colleague.topology, Overrides(hotfix=True))
    assert yaml.safe_load(merged.text).items() >= (FIRST | expected).items()
    assert merged.dropped_edits == dropped
    assert ("leaves out your edits" in colleague.apply(hotfix=True)) == bool(dropped)
    assert (own.record.timed, own.record.shows) == (merged.timed, merged.shows)


@pytest.mark.parametrize("words", ["converge", "converge --dry-run", "up", "roll --yes"])
@pytest.mark.parametrize(("applied", "code"), [(quiz("gala"), 0), (quiz(lasts="2h"), 3)])
def test_a_command_exits_3_if_it_has_dropped_an_edit(own, monkeypatch, capsys, words, applied, code):
    colleague = diverge(own, applied, quiz(lasts="3h"), is_committed=False)
    for module in (converge, up):
        monkeypatch.setattr(module, "changing", changing)
    monkeypatch.setattr(converge, "_select_hosts", lambda _: [])
    monkeypatch.setattr(converge, "run_deploy", Mock(return_value=ConvergeReport(0, 0, (), ())))
    monkeypatch.setattr(type(provider_for(own.topology)), "up", lambda *_: Created())
    monkeypatch.setattr("primetime.cli.roll.roll", Mock(return_value=[]))
    assert cli._run([*words.split(), "--hotfix", "-t", str(colleague.file)], Console(as_json=True)) == code
    output, messages = capsys.readouterr()
    assert ("(lasts of the show quiz): pull or merge commit" in messages) == bool(code)
    if words != "roll --yes":
        assert json.loads(output).get("dropped_edits") == (["lasts of the show quiz"] if code else None)
