"""Checks the command line of `exec` or `app run`, in which an option after the wrapped command may belong to either.

Scripts may put primetime's options last, as in `exec uptime -t production`. So those stay ours, but never in
silence. Any other option is refused and not passed on: it may be a misspelt `--node`, without which all hosts would run
the command.
"""

import argparse
import re
import shlex
from typing import Protocol

from primetime.core import notices, program
from primetime.core.errors import UsageError
from primetime.core.guards import confirmation

_COMMON_TO_MOST_PROGRAMS = ("quiet", "verbose")


class Parser(Protocol):
    """The wrapper's parser, which knows its options."""

    @property
    def command(self) -> str: ...

    def translate_habit(self, word: str) -> str: ...

    def is_option(self, word: str) -> bool: ...

    def find_option(self, word: str) -> argparse.Action | None: ...


def check(parser: Parser, words: list[str]) -> None:
    """Raise UsageError for an option of the command. Ask if the parser will take a word from it."""
    start = _start_of_command(parser, words)
    if words[start : start + 1] in ([], ["--"]):
        return
    before, rest = words[:start], words[start:]
    if "--" in rest:
        whole = _line(parser, before, rest)
        notices.send(f"warning: {rest[0]} does not get the --, which ends primetime's options: write {whole}")
        rest = rest[: rest.index("--")]
    command, options = _split_off_own_options(parser, rest)
    ours: list[str] = []
    taken: list[str] = []
    for option in options:
        if _is_common(parser, option[0]):
            taken += option
        else:
            ours += option
    clear_line = _line(parser, [*before, *ours], [*command, *taken])
    if foreign := next(filter(parser.is_option, command), ""):
        raise UsageError(f"{foreign} may be an option of {command[0]} or of primetime", hint=f"write {clear_line}")
    if taken:
        problem = f"{shlex.join(taken)} goes to primetime, so the command is only {shlex.join(command)}"
        with confirmation.answering(None):
            confirmation.confirm(problem, f"to pass it on, write {clear_line}")
    elif ours:
        notices.send(f"note: {shlex.join(ours)} goes to primetime: to pass it on, write -- before the command")


def _start_of_command(parser: Parser, words: list[str]) -> int:
    """The place of the first word that is neither an option nor its value. An unknown option gets its own error."""
    place = 0
    while place < len(words) and words[place] != "--" and parser.is_option(words[place]):
        length = _length_of_option(parser, parser.translate_habit(words[place]))
        place += length or len(words)
    return place


def _split_off_own_options(parser: Parser, words: list[str]) -> tuple[list[str], list[list[str]]]:
    """The command, and the longest run of primetime's options at its end, each with its value."""
    for end in range(1, len(words)):
        if options := _as_own_options(parser, words[end:]):
            return words[:end], options
    return words, []


def _as_own_options(parser: Parser, words: list[str]) -> list[list[str]]:
    """Empty unless all words are options of primetime with their values. `--help` is none: it would end the command."""
    options = []
    while words:
        action, length = parser.find_option(words[0]), _length_of_option(parser, words[0])
        if not action or action.dest == "help" or length > len(words):
            return []
        if any(map(parser.is_option, words[1:length])):
            return []
        options.append(words[:length])
        words = words[length:]
    return options


def _length_of_option(parser: Parser, word: str) -> int:
    """2 if its value is the next word, and otherwise 1. 0 if the word is no option of the parser."""
    word = re.sub(r"^-[qv]+(?=\w)", "-", word)  # as in -qt production
    if not (action := parser.find_option(word)):
        return 0
    has_value = "=" in word if word.startswith("--") else len(word) > 2
    return 1 if action.nargs == 0 or has_value else 2


def _is_common(parser: Parser, word: str) -> bool:
    action = parser.find_option(word)
    return action is not None and action.dest in _COMMON_TO_MOST_PROGRAMS


def _line(parser: Parser, options: list[str], command: list[str]) -> str:
    return program.command_line([*parser.command.split(), *options, "--", *command])
