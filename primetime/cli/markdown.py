"""`--markdown FILE`: writes the output of a preview for a pull request, also if the command fails."""

import argparse
import functools
from collections import defaultdict
from collections.abc import Callable, Mapping, Sequence
from pathlib import Path
from typing import Any, cast

from primetime.core import notices
from primetime.core.errors import PrimetimeError, UsageError
from primetime.core.filesystem import outputs
from primetime.core.messages.markdown import code_block
from primetime.core.messages.masking import masked
from primetime.core.plurals import plural
from primetime.core.terminal.console import Console

MAX_ROWS = 30
Run = Callable[[argparse.Namespace, Console], int]


def add(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--markdown", metavar="FILE", help="also write the output as Markdown, for a pull request")


class _Transcript:
    """A console that keeps what it prints."""

    def __init__(self, console: Console) -> None:
        self._console = console
        self.lines: list[str] = []
        self.data: Mapping[str, Any] = {}

    def __getattr__(self, name: str) -> Any:
        return getattr(self._console, name)

    def print(self, text: str = "", colour: str = "") -> None:
        self.lines.append(text)
        self._console.print(text, colour)

    def print_wrapped(self, text: str, colour: str = "") -> None:
        self.lines.append(text)
        self._console.print_wrapped(text, colour)

    def print_error(self, text: str) -> None:
        self.lines.append(text)
        self._console.print_error(text)

    def result(self, data: Mapping[str, Any]) -> None:
        self.data = data
        self._console.result(data)


def reported(run: Run) -> Run:
    """Give a command's `run` the option of `add`."""

    @functools.wraps(run)
    def reporting(arguments: argparse.Namespace, console: Console) -> int:
        if not getattr(arguments, "markdown", None):
            return run(arguments, console)
        file, transcript, code = Path(arguments.markdown).absolute(), _Transcript(console), 1
        if not file.parent.is_dir():
            raise UsageError(f"--markdown {file}: folder {file.parent} does not exist", hint="create it first")
        title = f"{'Dry run' if getattr(arguments, 'dry', False) else arguments.verb.capitalize()} of"
        try:
            with notices.copied_to(transcript.lines.append):
                code = run(arguments, cast(Console, transcript))
        except PrimetimeError as error:
            transcript.lines.append(str(error))
            code = error.exit_code
            raise
        finally:
            outputs.write(
                file, masked(report(f"{title} `{arguments.topology}`", code, transcript.lines, transcript.data))
            )
        return code

    return reporting


def report(title: str, code: int, lines: Sequence[str], result: Mapping[str, Any]) -> str:
    """A heading with the outcome, the actions on services, and the output."""
    changes = sum(len(result.get(key, ())) for key in ("steps", "roles", "changes", "differences"))
    outcome = f"failed with exit code {code}" if code else plural(changes, "change") if changes else "no changes"
    unapplied = result.get("unapplied", {})
    if outcome == "no changes" and any(map(unapplied.get, ("differences", "not_compared", "unfinished"))):
        outcome = "no hosts to change"
    outcome = "would be refused" if result.get("refused") and not code else outcome
    return "\n".join([f"### {title}: {outcome}", "", *_services(result), code_block(lines), "", ""])


def _services(result: Mapping[str, Any]) -> list[str]:
    """A table of the services that a dry run would start, stop or restart."""
    hosts: dict[str, dict[str, None]] = defaultdict(dict)
    for planned in result.get("plan", ()):
        is_expected = planned["outcome"] != "same" and not planned.get("unlikely")
        for action in planned["services"] if is_expected else ():
            hosts[f"`{action}`{' (possibly)' if planned['outcome'] == 'depends' else ''}"][planned["node"]] = None
    rows = [f"| {action} | {', '.join(names)} |" for action, names in hosts.items()]
    more = [f"| and {len(rows) - MAX_ROWS} more | |"] if rows[MAX_ROWS:] else []
    return ["| services | hosts |", "|---|---|", *rows[:MAX_ROWS], *more, ""] if rows else []
