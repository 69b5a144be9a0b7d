"""Declared polls: `final: [a, b]`, or `final: {question: Who wins?, choices: {a: Anna, b: Ben}, counts: live}`.

Clients can send votes for any poll and choice, so only declared ones are shown.
"""

from __future__ import annotations

import re
import unicodedata
from collections.abc import Iterator, Mapping
from reprlib import repr as quoted
from typing import Any

from primetime.core import notices
from primetime.core.errors import Problem
from primetime.core.parsing.quantities import kind
from primetime.core.plurals import plural
from primetime.core.poll_spec import MAX_VOTES_PER_VIEWER, SECRET, VISIBILITIES, PollSpec
from primetime.topology.parsing.yaml_source import Source

MAX_CHOICES, MAX_LETTERS = 40, 64  # limited by the space on a screen
MAX_QUESTION = 200
MAX_POLLS = 200  # more get only a warning
KEYS = ("question", "choices", "counts", "preview", "votes_per_viewer")
_FORMULA = re.compile(r"\s*(?:[=@].|[+-](?![\d.]*$))")  # to a spreadsheet; a number with a sign is none


def validate(source: Source, value: Any) -> Iterator[Problem]:
    """Problems of a topology's polls."""
    if not isinstance(value, dict) or not value:
        yield Problem(
            f"{source.at('polls')}: polls is {kind(value)}", "name each poll and its choices, as in {final: [a, b]}"
        )
        return
    for name, poll in value.items():
        if isinstance(poll, dict):
            yield from _validate_mapping(source, name, poll)
        else:
            yield from _validate_choices(source, poll, name)


def _validate_mapping(source: Source, name: str, poll: dict[str, Any]) -> Iterator[Problem]:
    if not is_line(name, MAX_LETTERS):  # a poll in a list may have any name
        yield Problem(
            f"{source.key('polls', name)}: no vote can name poll {quoted(name)}", f"write 1 to {MAX_LETTERS} characters"
        )
    for key in poll:
        if key not in KEYS:
            yield Problem(
                f"{source.key('polls', name, key)}: unknown key {quoted(key)} in poll {quoted(name)}",
                f"its keys are {', '.join(KEYS)}; write labels as in choices: {{a: Anna, b: Ben}}",
            )
    if "question" in poll and not is_line(source.text_at("polls", name, "question"), MAX_QUESTION):
        yield Problem(
            f"{source.at('polls', name, 'question')}: the question of poll {quoted(name)} "
            + _describe(poll["question"], MAX_QUESTION),
            f"write one line of 1 to {MAX_QUESTION} characters",
        )
    if poll.get("counts", SECRET) not in VISIBILITIES:
        yield Problem(
            f"{source.at('polls', name, 'counts')}: counts of poll {quoted(name)} is {kind(poll['counts'])}",
            f"write one of {', '.join(VISIBILITIES)}",
        )
    if not isinstance(poll.get("preview", False), bool):
        yield Problem(
            f"{source.at('polls', name, 'preview')}: preview of poll {quoted(name)} is {kind(poll['preview'])}",
            "write true or false",
        )
    if type(votes := poll.get("votes_per_viewer", 1)) is not int or not 1 <= votes <= MAX_VOTES_PER_VIEWER:
        yield Problem(
            f"{source.at('polls', name, 'votes_per_viewer')}: votes_per_viewer of poll {quoted(name)} is {kind(votes)}",
            f"write a whole number from 1 to {MAX_VOTES_PER_VIEWER}",
        )
    yield from _validate_choices(source, poll.get("choices"), name, "choices")


def _validate_choices(source: Source, choices: Any, name: str, *keys: str) -> Iterator[Problem]:
    path = ("polls", name, *keys)
    hint = f"list 2 to {MAX_CHOICES} choices, as in [a, b]"
    if not isinstance(choices, list | dict):
        yield Problem(
            f"{source.at(*path)}: {'choices of ' if keys else ''}poll {quoted(name)} is {kind(choices)}", hint
        )
        return
    if not 2 <= len(choices) <= MAX_CHOICES:
        yield Problem(f"{source.at(*path)}: poll {quoted(name)} has {plural(len(choices), 'choice')}", hint)
        return
    problems = list(_validate_texts(source, choices, *path))
    yield from problems or _validate_meanings(source, choices, *path)


def _validate_texts(source: Source, choices: Any, *path: str) -> Iterator[Problem]:
    name = path[1]
    for step, choice, label in _entries(source, choices, *path):
        if not is_line(choice, MAX_LETTERS) or "\n" in choice:
            given = choices[step] if isinstance(step, int) else step
            problem = f"a choice of poll {quoted(name)} {_describe(given, MAX_LETTERS)}"
        elif not is_line(label, MAX_LETTERS):
            problem = f"the label of {quoted(choice)} in poll {quoted(name)} {_describe(choices[step], MAX_LETTERS)}"
        else:
            continue
        yield Problem(f"{source.at(*path, step)}: {problem}", f"write 1 to {MAX_LETTERS} characters")


def _describe(value: Any, most: int) -> str:
    length = len(value.removesuffix("\n")) if isinstance(value, str) else 0
    return f"has {length} characters" if length > most else f"is {kind(value)}"


def _validate_meanings(source: Source, choices: Any, *path: str) -> Iterator[Problem]:
    """Choices that a viewer cannot tell apart, or that a spreadsheet would run."""
    labels = set()
    for step, choice, label in _entries(source, choices, *path):
        poll = f"{source.at(*path, step)}: poll {quoted(path[1])}"
        displayed = " ".join(unicodedata.normalize("NFC", label).split())
        if displayed in labels:
            yield Problem(f"{poll} has {quoted(displayed)} twice", "give each choice a label of its own")
        labels.add(displayed)
        if _FORMULA.match(choice):
            yield Problem(
                f"{poll} has the choice {quoted(choice)}, which a spreadsheet reads as a formula in ballots.csv",
                "make it the label of a plain key, as in choices: {a: LABEL}",
            )


def is_line(text: str, most: int) -> bool:
    """No-break spaces and the joiners of emoji are fine, and so is the newline that ends a folded block."""
    line = text.removesuffix("\n")
    return 0 < len(line) <= most and not {"Cc", "Cs", "Zl", "Zp"} & set(map(unicodedata.category, line))


def _entries(source: Source, choices: Any, *path: str) -> Iterator[tuple[Any, str, str]]:
    """(index or key, choice, label), as written in the file: `yes` stays a word."""
    for step in choices if isinstance(choices, dict) else range(len(choices)):
        text = source.text_at(*path, step)
        yield step, step if isinstance(step, str) else text, text


def read_specs(source: Source) -> Mapping[str, PollSpec]:
    specs = {}
    for name, poll in (source.data.get("polls") or {}).items():
        choices, *keys = (poll["choices"], "choices") if isinstance(poll, dict) else (poll,)
        specs[name] = PollSpec(
            {choice: label.strip() for _, choice, label in _entries(source, choices, "polls", name, *keys)},
            source.text_at("polls", name, "question").strip(),
            source.text_at("polls", name, "counts") or SECRET,
            isinstance(poll, dict) and poll.get("preview", False),
            poll.get("votes_per_viewer", 1) if isinstance(poll, dict) else 1,
        )
    if len(specs) > MAX_POLLS:
        notices.send(
            f"warning: {source.key('polls')}: {len(specs):,} polls slow down every command and collector: "
            f"declare at most {MAX_POLLS}, and use their names again in each broadcast"
        )
    return specs


def read(source: Source) -> Mapping[str, tuple[str, ...]]:
    """Poll → its choices."""
    return {name: tuple(spec.choices) for name, spec in read_specs(source).items()}
