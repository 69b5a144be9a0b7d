"""docs/options.md: the arguments of each command. argparse's own formatter depends on the terminal and on Python."""

import argparse
import re
from collections import Counter
from collections.abc import Iterator

from primetime.cli import COMMANDS
from primetime.cli.parser import Main
from tests.support.docs.reference.markup import codes, paragraphs, prose, table

HEAD = ("argument", "meaning")
EVERYWHERE = {"--help", "--quiet", "--verbose", "--json", "--topology"}  # described once, in the page's introduction


def blocks() -> Iterator[str]:
    commands = [
        command for verb in sorted(COMMANDS) for command in _walk([verb], _parser_of(verb), COMMANDS[verb].summary)
    ]
    shared = _find_shared([row for _, parser, _ in commands for row in _rows(parser)])
    yield ", ".join(f"[{verb}](#{verb})" for verb in sorted(COMMANDS))
    yield "These options mean the same in each command that lists them after *Also*:"
    yield table(HEAD, sorted(shared))
    for words, parser, summary in commands:
        yield f"{'##' if len(words) == 1 else '###'} {' '.join(words)}"
        yield paragraphs(summary and f"{summary[0].upper()}{summary[1:].rstrip('.')}.")
        if len(words) == 1 and (examples := COMMANDS[words[0]].examples):
            yield "\n".join(["```sh example", *(f"primetime {example}" for example in examples), "```"])
        rows = _rows(parser)
        yield table(HEAD, [row for row in rows if row not in shared])
        names = [re.search(r"--[\w-]+", row[0])[0] for row in rows if row in shared]
        yield f"Also {codes(names)}." if names else ""


def _parser_of(verb: str) -> argparse.ArgumentParser:
    [(_, parser, _)] = _subcommands(Main(COMMANDS, [verb]))
    return parser


def _walk(words: list[str], parser: argparse.ArgumentParser, summary: str):
    """(words, parser, summary) of a command and its actions."""
    yield words, parser, summary
    for name, subparser, text in _subcommands(parser):
        yield from _walk([*words, name], subparser, text)


def _rows(parser: argparse.ArgumentParser) -> list[tuple[str, str]]:
    return [
        (_usage(action), _meaning(action))
        for action in parser._actions
        if action.help != argparse.SUPPRESS
        and not EVERYWHERE & set(action.option_strings)
        and not isinstance(action, argparse._SubParsersAction)
    ]


def _find_shared(rows: list[tuple[str, str]]) -> set[tuple[str, str]]:
    """The most frequent row of each option, if at least three commands have it."""
    by_option = {}
    for row, count in Counter(rows).most_common():
        option = re.search(r"--[\w-]+", row[0])
        if option and count >= 3:
            by_option.setdefault(option[0], row)
    return set(by_option.values())


def _subcommands(parser: argparse.ArgumentParser) -> Iterator[tuple[str, argparse.ArgumentParser, str]]:
    for action in parser._actions:
        if isinstance(action, argparse._SubParsersAction):
            summaries = {choice.dest: choice.help for choice in action._choices_actions}
            yield from ((name, sub, summaries.get(name) or "") for name, sub in action.choices.items())


def _usage(action: argparse.Action) -> str:
    value = action.metavar or ("|".join(map(str, action.choices)) if action.choices else action.dest.upper())
    value = " ".join(value) if isinstance(value, tuple) else value
    shapes = {0: "", "?": f"[{value}]", "*": f"[{value} ...]", "+": f"{value} ...", argparse.REMAINDER: "..."}
    value = shapes.get(action.nargs, value)
    *others, last = action.option_strings or [""]
    return codes([*others, f"{last} {value}".strip()])


def _meaning(action: argparse.Action) -> str:
    text = prose((action.help or "") % vars(action))
    return f"required: {text}".removesuffix(": ") if action.required and action.option_strings else text
