"""Load plans for other tools send events that collectors accept."""

import json
import re
from xml.etree import ElementTree

import pytest

from primetime.core.errors import UsageError
from primetime.core.event import MAX_POS_MS, ULID
from primetime.shows.rehearsal.load_plans import FORMATS, Load, new_name, plan

NAME = new_name(1_800_000_000_000)
TARGETS = [("collector-1.example", 8443), ("collector-2.example", 8443)]


def crowd(**changes: object) -> Load:
    given = {"show": "quiz-20261121", "people": 5, "targets": TARGETS, "https": True, "name": NAME, **changes}
    return Load(**given)  # type: ignore[arg-type]


def bodies(tool: str) -> list[str]:
    """Each request of a plan, with values in place of the tool's own words."""
    text = plan(tool, crowd())
    if tool == "tsung":
        found = [each.attrib["contents"] for each in ElementTree.fromstring(text).iter("http")]
        return [each.replace("%%_pos_ms%%", "7").replace("%%_viewer%%", "X" * 13) for each in found]
    if tool == "jmeter":
        root = ElementTree.fromstring(text)
        found = [each.text or "" for each in root.iter("stringProp") if each.attrib["name"] == "Argument.value"]
        found = [re.sub(r"\$\{__RandomString\(13,\w+,viewer\)}|\$\{viewer}", "X" * 13, each) for each in found]
        return [re.sub(r"\$\{__Random\((\d+),\d+\)}", r"\1", each) for each in found]
    if tool == "k6":
        return [re.sub(r"\$\{\w+}", "X" * 13, each.replace("${posMs}", "7")) for each in re.findall("`(.*)`", text)]
    return [each.replace("%d", "7").replace("%s", "X" * 13) for each in re.findall(r"body = '(.*)'", text)]


@pytest.mark.parametrize("tool", FORMATS)
def test_each_step_sends_a_valid_event_of_the_same_person(tool: str) -> None:
    events = [json.loads(each)[0] for each in bodies(tool)]
    people = 2 if tool == "jmeter" else 1  # a group of people for each entrance
    assert [each["type"] for each in events] == ["join", "vote", "share"] * people
    assert all(ULID.fullmatch(each["id"]) and each["id"].startswith(NAME) for each in events)
    assert {each["show"] for each in events} == {"quiz-20261121"}
    assert {each["user"] for each in events} == {"viewer-" + "X" * 13}
    assert all(0 <= each["pos_ms"] <= MAX_POS_MS for each in events)
    assert len({each["id"] for each in events}) == 3


@pytest.mark.parametrize("tool", FORMATS)
def test_every_address_gets_its_share(tool: str) -> None:
    text = plan(tool, crowd())
    assert all(host in text for host, _ in TARGETS)


def test_all_users_are_distributed() -> None:
    root = ElementTree.fromstring(plan("jmeter", crowd()))
    threads = [each.text for each in root.iter("stringProp") if each.attrib["name"] == "ThreadGroup.num_threads"]
    assert threads == ["2", "3"]


@pytest.mark.parametrize("changes", [{"people": 0}, {"show": "Quiz"}, {"join_s": 0}, {"tail_s": 86_400}])
def test_an_invalid_crowd_is_refused(changes: dict[str, object]) -> None:
    with pytest.raises(UsageError):
        crowd(**changes)
