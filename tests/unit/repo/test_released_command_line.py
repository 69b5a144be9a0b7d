"""Every command, option and value that version 0.1 accepted is still accepted.

`recorded/command_line.txt` has them from that version's own parser: a line for each command, `=` where a value follows.
"""

from __future__ import annotations

import argparse
import re
from collections.abc import Iterator
from importlib import import_module

import pytest

from primetime.cli import COMMANDS
from primetime.core.paths import REPO

RECORDED = (REPO / "tests" / "unit" / "recorded" / "command_line.txt").read_text().splitlines()
WORDS = {None: "{}", "?": "[{}]", "*": "[{}...]", "...": "[{}...]", "+": "{}..."}


def taken(words: str, parser: argparse.ArgumentParser) -> Iterator[tuple[str, list[str]]]:
    """(verb and its actions, what may follow) of a parser and all below it."""
    own = []
    for action in parser._actions:
        if isinstance(action, argparse._SubParsersAction):
            for name, below in action.choices.items():
                yield from taken(f"{words} {name}", below)
            own += [] if action.required else ["[ACTION]"]
        elif action.option_strings:
            value = {0: "", "?": "=?"}.get(action.nargs, "=")  # type: ignore[arg-type]
            own += [f"{name}{value}" for name in action.option_strings]
        else:
            own.append(WORDS[action.nargs].format("|".join(action.choices or ["WORD"])))  # type: ignore[index]
    yield words, own


@pytest.mark.parametrize("line", RECORDED)
def test_a_released_command_line_is_accepted(line: str) -> None:
    verb, *following = line.split("  ")
    parser = argparse.ArgumentParser()
    name = verb.split(" ")[0]
    assert name in COMMANDS
    import_module(f"primetime.cli.{name}").add(parser)
    now = dict(taken(name, parser))[verb]
    for word in following:
        *names, last = word.split("|") if word.startswith("-") else [word]
        value = last[len(last.rstrip("=?")) :]
        for each in [*(f"{one}{value}" for one in names), last]:
            assert any(covers(one, each) for one in now), f"{verb} does not take {each}"


def covers(now: str, released: str) -> bool:
    """Whether an argument is the released one, perhaps with more choices."""
    choices = re.compile(r"[\w|-]+")
    more, fewer = (set(choices.search(each)[0].split("|")) for each in (now, released))
    return choices.sub("", now) == choices.sub("", released) and more >= fewer
