"""Parsing of command lines, and the help texts.

argparse instead of Typer or rich-click, because they add 50 ms to every start and do not parse all of our command
lines (abbreviated options, options after `ssh NODE`).
"""

import argparse
import os
import shutil
import sys
import textwrap
from collections.abc import Callable
from importlib import import_module
from itertools import groupby, takewhile
from typing import Any, NoReturn

from primetime.cli import guesses, habits, wrapped_command
from primetime.core import program, version
from primetime.core.errors import UsageError, prefixed
from primetime.core.paths import INSTALLED, page
from primetime.core.terminal.colours import painted
from primetime.workflows.guards.policy import Command

ABOUT = "Provision, scale and verify a cluster for bursts of second-screen updates."
FIRST_COMMANDS = ("demo", "init", "doctor", "check", "plan", "up", "converge", "verify", "status", "down")
_GLOBAL_OPTIONS = ("-t", "--topology", "-i", "--inventory", "--json")
_NEED_CHECKOUT = ("test", "bench")  # an installed package does not list them
_WRAPPERS = ("exec", "app run")  # ssh, test and bench leave all words after the first to the wrapped program


class Parser(argparse.ArgumentParser):
    """An ArgumentParser that raises UsageError, with `--help` as the next step."""

    def __init__(self, **named: Any) -> None:
        super().__init__(**{"formatter_class": argparse.RawDescriptionHelpFormatter, **named})
        self._words: list[str] = []
        self.add_argument("-q", "--quiet", action="store_true", default=argparse.SUPPRESS, help="print no progress")
        self.add_argument(
            "-v", "--verbose", action="store_true", default=argparse.SUPPRESS, help="print each step on its own line"
        )

    def _parse_optional(self, arg_string: str) -> Any:
        return super()._parse_optional(self.translate_habit(arg_string))

    def translate_habit(self, word: str) -> str:
        """Our option for that of another tool. A word that is or abbreviates one of our options stays as it is."""
        habit, equals, value = word.partition("=")
        option = habits.meaning(self.command, habit, self._option_string_actions)
        return f"{option}{equals}{value}" if option and not self._get_option_tuples(word) else word

    def is_option(self, word: str) -> bool:
        """Whether argparse takes the word for an option, even an unknown one."""
        return self._parse_optional(word) is not None

    def find_option(self, word: str) -> argparse.Action | None:
        """The option that a word names or abbreviates. The word may include a value."""
        if action := self._option_string_actions.get(word.partition("=")[0]):
            return action
        matches = self._get_option_tuples(word) if word.startswith("-") and word.strip("-") else []
        return matches[0][0] if len(matches) == 1 else None

    def _get_value(self, action: argparse.Action, arg_string: str) -> Any:
        """Keep the hint of a value's reader, which argparse would join to the message."""
        try:
            return super()._get_value(action, arg_string)
        except argparse.ArgumentError as error:
            cause = error.__context__ and error.__context__.__cause__
            if isinstance(cause, UsageError) and cause.hint:
                raise UsageError(prefixed(f"argument {error.argument_name}: ", cause)) from None
            raise

    def parse_known_args(self, args: Any = None, namespace: Any = None) -> Any:
        """Refuse unknown words here, where the options are known. argparse would leave them to the outermost parser."""
        self._words = list(args or ())
        if self.command in _WRAPPERS:
            wrapped_command.check(self, self._words)
        if "--until" in self._option_string_actions and "--to" not in self._option_string_actions:
            args = habits.with_until(self._words)
        parsed, unknown = super().parse_known_args(args, namespace)
        if unknown:
            self._refuse_arguments(unknown)
        return parsed, unknown

    def _check_value(self, action: argparse.Action, value: Any) -> None:
        if action.option_strings or not action.choices or not isinstance(value, str) or value in action.choices:
            return super()._check_value(action, value)
        for word in takewhile(lambda word: word != value, self._words):  # the value may be that of an unknown option
            if word.startswith("--") and not self._get_option_tuples(self.translate_habit(word)):
                self._refuse_arguments([word])
        self._refuse_choice(value, list(action.choices))

    def _refuse_choice(self, word: str, choices: list[str]) -> NoReturn:
        guess = guesses.guess_action(self.command, word, choices, self._option_string_actions)
        raise UsageError(f"unknown command {self.command} {word}", guess or f"choose from {', '.join(choices)}")

    def _refuse_arguments(self, words: list[str]) -> NoReturn:
        positionals = [action.dest for action in self._get_positional_actions()]
        guess = guesses.guess_argument(self.command, words[0], self._option_string_actions, positionals)
        guess = guess or guesses.guess_missing_dashes(self._words, words[0], self._option_string_actions)
        raise UsageError(f"unrecognized arguments: {' '.join(words)}", guess or self._see_help())

    def error(self, message: str) -> NoReturn:
        for action in self._get_positional_actions():
            if self.command and action.choices and message.endswith(f"required: {action.metavar or action.dest}"):
                raise UsageError(f"{self.command} is incomplete", f"add one of {', '.join(action.choices)}")
        raise UsageError(message, hint=self._see_help())

    @property
    def command(self) -> str:
        """For example `show report`; empty for the parser of the whole line."""
        return self.prog.partition(" ")[2]

    def _see_help(self) -> str:
        return f"see {program.command_line([*self.command.split(), '--help'])}"


class Version(argparse.Action):
    """Finds out the version only on request, because that runs git."""

    def __call__(self, parser: argparse.ArgumentParser, *_: Any) -> NoReturn:
        print(version.text())
        parser.exit(0)


class Main(Parser):
    """The parser of a whole command line. It imports only the command in use, for a quick start."""

    def __init__(self, verbs: dict[str, Command], words: list[str]) -> None:
        super().__init__(prog="primetime", description=ABOUT)
        self._commands = {name: verb for name, verb in verbs.items() if not (INSTALLED and name in _NEED_CHECKOUT)}
        self.add_argument("--version", action=Version, nargs=0, help="print the version and revision")
        added = self.add_subparsers(dest="verb", required=True, metavar="COMMAND", parser_class=Parser)
        used = next((word for word in words if word in verbs), None)
        is_chosen = words[:1] == [used] and "_ARGCOMPLETE" not in os.environ  # then no other parser is needed
        for name in words[:1] if is_chosen else verbs:
            summary = verbs[name].summary
            about = f"{summary[0].upper()}{summary[1:]}."
            sub = added.add_parser(name, help=summary, description=about, epilog=_examples(verbs[name]))
            if name == used:
                import_module(f"primetime.cli.{name}").add(sub)

    def _refuse_choice(self, word: str, choices: list[str]) -> NoReturn:
        first = f"choose one of {', '.join(FIRST_COMMANDS)}, or {self._see_help()}"
        raise UsageError(f"unknown command {word}", guesses.guess_command(word, self._commands) or first)

    def format_first_steps(self) -> str:
        """The first commands, on one screen."""
        lines = [f"usage: {program.name()} COMMAND [OPTION ...]", "", ABOUT, ""]
        for verb in FIRST_COMMANDS:
            lines += self._line(verb)
        lines += ["", _tasks_line(), f"{program.name()} --help lists all {len(self._commands)} commands."]
        return "\n".join(lines) + "\n"

    def format_help(self) -> str:
        """All commands in groups, each on one line."""
        lines = [f"usage: {program.name()} COMMAND [OPTION ...]", "", ABOUT]
        for heading, verbs in groupby(self._commands, lambda verb: self._commands[verb].group):
            lines += ["", painted(heading, "bold", sys.stdout)]
            for verb in verbs:
                lines += self._line(verb)
        lines += [
            "",
            f"{program.name()} COMMAND --help shows the options of a command, with examples.",
            "Most commands take -t TOPOLOGY, --json, -q (no progress) and -v (one line for each step).",
            _tasks_line(),
            f"All pages of the manual: {page('README.md')}",
        ]
        return "\n".join(lines) + "\n"

    def _line(self, verb: str) -> list[str]:
        """A command and its description, wrapped on a narrow terminal."""
        width = max(map(len, self._commands)) + 4
        text = self._commands[verb].summary
        first, *more = textwrap.wrap(text, max(40, shutil.get_terminal_size((120, 24)).columns - width))
        return [
            f"  {painted(verb.ljust(width - 2), 'cyan', sys.stdout)}{first}",
            *(" " * width + line for line in more),
        ]


def _tasks_line() -> str:
    return f"Everyday tasks: {page(guesses.TASKS_PAGE)}"


def _examples(command: Command) -> str:
    lines = "\n".join(f"  {program.name()} {example}" for example in command.examples)
    return f"examples:\n{lines}" if lines else ""


def in_order(words: list[str]) -> list[str]:
    """Put words in the order that argparse needs, to accept `help COMMAND` and options before the command."""
    if words[:1] in (["version"], ["-V"]):
        return ["--version", *words[1:]]
    if words[:1] == ["help"]:
        is_page = len(words) > 1 and ("/" in words[1] or ".md" in words[1])
        return words if is_page else [*words[1:], "--help"]
    before: list[str] = []
    while words and words[0].startswith("-") and words[0].partition("=")[0] in _GLOBAL_OPTIONS:
        taken = 1 if words[0] == "--json" or "=" in words[0] else 2
        before, words = [*before, *words[:taken]], words[taken:]
    return [*words[:1], *before, *words[1:]]


def reading[T](read: Callable[[str], T]) -> Callable[[str], T]:
    """Make a function that raises UsageError usable as `type=`: argparse adds the name of the option."""

    def parse_argument(text: str) -> T:
        try:
            return read(text)
        except UsageError as error:
            raise argparse.ArgumentTypeError(str(error)) from error

    return parse_argument
