"""Terminal progress, and the final result as text or JSON.

Progress goes to standard error, results to standard output. With --json, the last line of standard output is one
object, even after a failure.
"""

from __future__ import annotations

import contextlib
import fcntl
import json
import os
import re
import shutil
import signal
import sys
import textwrap
import threading
import time
from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import contextmanager, suppress
from itertools import islice
from typing import Any, TextIO

from primetime.core.messages.progress import Passing
from primetime.core.paths import home
from primetime.core.records.run_log import RunLog
from primetime.core.terminal.colours import painted
from primetime.core.terminal.visible import Safe, visible

PROGRESS_FORMAT = "PRIMETIME_PROGRESS"  # `json`: each step is a JSON object on standard error, for the live page
PIPE_BYTES = 1 << 20  # with Linux's 64 KiB, writer and reader wait for each other in turns
LINES_AT_ONCE = 1000
MIN_WRAPPED = 20  # the narrowest column in which wrapped text is readable
_COMMAND = re.compile(r"(?<!\S)\(?(?:'[^']*/primetime'|(?:\S*/)?primetime|aws|sudo|ssh) [a-z-]")
TICK_S = 1.0  # refresh of the progress line, so that the command does not seem to hang
COUNTING_S = 5.0  # without a terminal, the least time between two lines of a step that counts
_NUMBER = re.compile(r"(?<![\w.:-])\d[\d,]*(?:\.\d+)?(?![\w.-])")  # not within a name or an address
HEARTBEAT_S = 15.0  # the same for announced stages without a terminal, where each refresh is a new line


class Console:
    """The output of a command. `quiet` omits progress; `verbose` prints each step on its own line."""

    def __init__(self, as_json: bool = False, *, quiet: bool = False, verbose: bool = False) -> None:
        self.as_json, self.quiet, self.verbose = as_json, quiet, verbose
        self.stages: list[dict[str, Any]] = []
        self.log: RunLog | None = None
        self.has_result = False
        self.began_s = time.monotonic()
        self.history_note = ""  # follows the command line in the cluster's history
        self._has_terminal = sys.stderr.isatty()
        self._is_structured = os.environ.pop(PROGRESS_FORMAT, "") == "json"  # not for the commands that this one runs
        self._complained = ""
        self._shown = ""
        self._doing = ""
        self._expected: list[tuple[str, float]] = []
        self._stage = ""
        self._stage_began = 0.0
        self._is_stopping = False
        self._last_form = ("", "")
        self._last_line_s = 0.0
        self._one_at_a_time = threading.RLock()

    @property
    def _live(self) -> bool:
        """Whether progress overwrites its line."""
        return self._has_terminal and not self.verbose

    def print(self, text: str = "", colour: str = "") -> None:
        """Print a line of the result as text. Prints nothing with --json."""
        self._note(text)
        self._write(text, colour)

    def print_wrapped(self, text: str, colour: str = "") -> None:
        """`print` for a sentence, wrapped at spaces on a terminal. Further lines, such as a diff, stay whole."""
        self._note(text)
        first, *more = text.split("\n")
        self._write(text if isinstance(text, Safe) else "\n".join([*_wrap_sentence(first), *more]), colour)

    def _write(self, text: str, colour: str) -> None:
        with self._one_at_a_time:
            self._wipe()
            if not self.as_json:
                text = _escaped(text)
                print(painted(text, colour, sys.stdout) if colour else text, flush=True)

    def pass_on(self, *lines: bytes) -> None:
        """Print lines of untrusted data: escaped on a terminal, unchanged otherwise. Prints nothing with --json."""
        if self.as_json:
            return
        with self._one_at_a_time:
            self._wipe()
            if sys.stdout.isatty():
                for line in lines:
                    print(visible(line.decode("utf-8-sig", errors="backslashreplace")))
            else:
                sys.stdout.buffer.write(b"\n".join(lines) + b"\n")

    def pass_all(self, lines: Iterable[bytes]) -> int:
        """`pass_on` for many lines, some at a time unless on a terminal. Returns their number."""
        number, rest = 0, iter(lines)
        while some := list(islice(rest, 1 if sys.stdout.isatty() else LINES_AT_ONCE)):
            self.pass_on(*some)
            number += len(some)
        return number

    def pass_blocks(self, blocks: Iterable[bytes]) -> int:
        """`pass_all` for blocks of lines that each end with a newline."""
        with suppress(OSError, AttributeError):  # not a pipe, or not Linux
            fcntl.fcntl(sys.stdout, fcntl.F_SETPIPE_SZ, PIPE_BYTES)
        number = 0
        for block in blocks:
            if sys.stdout.isatty():
                self.pass_on(*block[:-1].split(b"\n"))
            elif not self.as_json:
                with self._one_at_a_time:
                    self._wipe()
                    sys.stdout.buffer.write(block)
            number += block.count(b"\n")
        return number

    def detail(self, text: str) -> None:
        """Write a detail to the log, and print it with --verbose."""
        if self.verbose:
            self.print(text)
        else:
            self._note(text)

    def result(self, data: Mapping[str, Any]) -> None:
        """Print the result as JSON, with --json only."""
        self.has_result = True
        text = json.dumps(data)
        self._note(f"result: {text}", is_work=False)
        with self._one_at_a_time:
            self._wipe()
            if self.as_json:
                print(text, flush=True)

    def print_error(self, text: str) -> None:
        """Print a message on standard error."""
        self._complained = text.removeprefix("primetime: ")
        self._note(text, is_work=False)
        with self._one_at_a_time:
            self._wipe()
            ours, mark, rest = _escaped(text).partition("primetime: ")
            ours = painted("primetime:", "red", sys.stderr) + " " if mark and not ours else ours + mark
            print(f"{ours}{rest}", file=sys.stderr, flush=True)

    def print_next_step(self, step: str) -> None:
        """Name the usual next step, if there is one. Like progress, it goes to standard error and is for people."""
        if step and not (self.quiet or self.as_json or self._is_structured):
            with self._one_at_a_time:
                self._wipe()
                print(f"next: {_escaped(step)}", file=sys.stderr, flush=True)

    def can_ask(self) -> bool:
        """Whether a person sees a question and can answer it: this is a terminal's foreground job, without --json."""
        try:
            streams = (sys.stdin, sys.stdout, sys.stderr)
            is_terminal = all(stream and stream.isatty() for stream in streams)
            return is_terminal and not self.as_json and os.tcgetpgrp(0) == os.getpgrp()
        except OSError:  # not the controlling terminal, so reading does not suspend the process
            return True

    def ask(self, question: str) -> str:
        """Read the answer to a question from the terminal. Progress pauses meanwhile."""
        with self._one_at_a_time:
            self._wipe()
            had_terminal, answer = os.isatty(0), ""
            try:
                print(_escaped(question), end="", file=sys.stderr, flush=True)
                answer = sys.stdin.readline()
                is_closed = had_terminal and not os.isatty(0)
            except OSError:
                is_closed = True
            if is_closed:  # the terminal's own signal may come later, in the middle of the cleanup
                signal.raise_signal(signal.SIGHUP)
        self._note(question + answer.strip(), is_work=False)
        return answer

    def fail(self, message: str, hint: str, code: int, refusal: str = "") -> int:
        """Print the path of the log, then the error with the next step on the last line. Returns the exit code."""
        self._name_log()
        self.print_error(f"primetime: {message}" + (f": {hint}" if hint else ""))
        error = {"message": message, "hint": hint or None, "exit": code}
        self.result({"error": {**error, "code": refusal} if refusal else error})
        return code

    def report_failure(self, code: int) -> None:
        """After a failing exit code, print the path of the log, and with --json an object if there is none yet."""
        self._name_log()
        if not self.has_result:
            self.result({"error": {"message": self._complained, "hint": None, "exit": code}})

    def _name_log(self) -> None:
        if self.log and self.log.exists:
            has_complained = self._complained
            self.print_error(f"primetime: log: {self.log.path}")
            self._complained = has_complained

    def expect(self, verb: str, stages: list[str], otherwise: dict[str, float]) -> None:
        """Announce all stages, with their durations from the last run on this machine, or else `otherwise`.

        Without a terminal and without --verbose, a stage then prints its start, its end, and a step now and then.
        """
        seconds = {**otherwise, **_remembered().get(verb, {})}
        self._expected = [(stage, seconds[stage]) for stage in stages]

    def remember(self, verb: str) -> None:
        """Save the durations of stages, to estimate the next run."""
        times = _remembered()
        times[verb] = {stage["name"]: stage["seconds"] for stage in self.stages}
        home().mkdir(parents=True, exist_ok=True, mode=0o700)
        (home() / "seconds.json").write_text(json.dumps(times))

    @contextmanager
    def stage(self, name: str) -> Iterator[None]:
        """Measure a stage, and show its remaining time."""
        self._stage, self._stage_began = name, time.monotonic()
        self.progress("")
        if self._is_brief() and not self.quiet:
            print(f"    {name}{self._time_note()}", file=sys.stderr, flush=True)
        with self._ticking():
            yield
        seconds = round(time.monotonic() - self._stage_began, 1)
        self.stages.append({"name": name, "seconds": seconds})
        self._note(f"{name}: {seconds} s")
        with self._one_at_a_time:
            self._wipe()
            if not self.quiet and not self._is_structured:
                line = f"  {name:<12} {seconds:6.1f} s"
                print(painted(line, "green", sys.stderr), file=sys.stderr, flush=True)
            self._stage = ""

    def progress(self, text: str) -> None:
        """Show progress: one changing line on a terminal, plain lines elsewhere."""
        if text:
            self._note(f"{self._stage}: {text}" if self._stage else text)
        with self._one_at_a_time:
            self._doing = _escaped(text)
            if self.quiet:
                return
            if self._is_structured:
                print(json.dumps({"stage": self._stage, "step": self._doing}), file=sys.stderr, flush=True)
            elif self._live:
                self._draw()
            elif text and not self._is_left_out(text) and not self._only_counts_on(text):
                print(f"    {self._line()}", file=sys.stderr, flush=True)

    def acknowledge_interrupt(self) -> None:
        """Say that the running stage is ending, which may take a while. A signal handler may call this."""
        if self._stage and not (self.quiet or self._is_structured or self._is_stopping):
            self._is_stopping = True
            with suppress(OSError):  # not `print`, which the signal may have interrupted
                os.write(2, b"\r\x1b[K" * self._live + b"    stopping: waiting for the steps that have begun\n")

    def _is_left_out(self, step: str) -> bool:
        """Whether a step gets no line of its own outside of a terminal."""
        return bool(self._is_brief() and self._stage) or (isinstance(step, Passing) and not self.verbose)

    def _only_counts_on(self, step: str) -> bool:
        """Whether a step differs only in its numbers from the line that was printed a moment ago."""
        form, now_s = (self._stage, _NUMBER.sub("", step)), time.monotonic()
        if not self.verbose and form == self._last_form and now_s - self._last_line_s < COUNTING_S:
            return True
        self._last_form, self._last_line_s = form, now_s
        return False

    def _is_brief(self) -> bool:
        return bool(self._expected) and not self._live and not self.verbose

    def _print_heartbeat(self) -> None:
        line = f"    {self._stage} ({time.monotonic() - self._stage_began:.0f} s)"
        print(f"{line}: {self._doing}" if self._doing else line, file=sys.stderr, flush=True)

    def _line(self) -> str:
        return f"{self._stage}{self._time_note()}: {self._doing}" if self._stage else self._doing

    def _draw(self) -> None:
        self._wipe()
        self._shown = self._line()[: _columns(sys.stderr) - 1]  # a wrapped line could not be erased
        print(self._shown, end="", file=sys.stderr, flush=True)

    @contextmanager
    def _ticking(self) -> Iterator[None]:
        """Keep the time on the changing line up to date, or print a heartbeat."""
        if not (self._live or self._is_brief()) or self.quiet:
            yield
            return
        ended = threading.Event()

        def tick() -> None:
            while not ended.wait(TICK_S if self._live else HEARTBEAT_S) and not self._is_stopping:
                with self._one_at_a_time, contextlib.suppress(OSError, ValueError):
                    if not self._live:
                        self._print_heartbeat()
                    elif self._shown and not ended.is_set():
                        self._draw()

        ticker = threading.Thread(target=tick, daemon=True)
        ticker.start()
        try:
            yield
        finally:
            ended.set()
            ticker.join()

    def _time_note(self) -> str:
        """The elapsed time of the stage, or the remaining time of all stages."""
        done = {stage["name"] for stage in self.stages}
        spent_s = time.monotonic() - self._stage_began
        expected = dict(self._expected)
        remaining_s = 0.0
        for name, expected_s in self._expected:
            if name not in done:
                used_s = spent_s if name == self._stage else 0
                remaining_s += max(0.0, expected_s - used_s)
        if not remaining_s:
            return f" ({spent_s:.0f} s)" if self._live and spent_s >= TICK_S else ""
        if self._stage in expected and spent_s > expected[self._stage] + TICK_S:
            return f" ({spent_s:.0f} s, slower than expected; about {remaining_s:.0f} s for the rest)"
        return f" (about {remaining_s:.0f} s left)"

    def _note(self, text: str, *, is_work: bool = True) -> None:
        if self.log:
            self.log.write(text, is_work=is_work)

    def _wipe(self) -> None:
        if self._shown:
            print("\r\x1b[K", end="", file=sys.stderr, flush=True)
            self._shown = ""


def _escaped(text: str) -> str:
    return text if isinstance(text, Safe) else visible(text, keep="\n\t")


def _remembered() -> dict[str, dict[str, float]]:
    try:
        remembered = json.loads((home() / "seconds.json").read_text())
    except (OSError, ValueError):
        return {}
    return remembered if isinstance(remembered, dict) else {}


def _columns(stream: TextIO) -> int:
    """The width of the terminal; unlimited elsewhere."""
    return shutil.get_terminal_size((110, 24)).columns if stream.isatty() else sys.maxsize


def table(
    rows: Sequence[tuple[str, ...]],
    head: tuple[str, ...],
    columns: int | None = None,
    colours: Mapping[str, str] | None = None,
) -> Safe:
    """Format rows in columns. On a terminal, the last one that fits is wrapped, and others go below their row.

    `colours` maps the text of a cell to its colour.
    """
    lines = [head, *(tuple(map(visible, row)) for row in rows)]
    widths = [max(len(line[column]) for line in lines) for column in range(len(head))]
    columns = columns or _columns(sys.stdout)
    for last in reversed(range(len(head))):
        indent_width = sum(widths[:last]) + 2 * last
        longest_word = max((len(word) for line in lines for word in line[last].split()), default=0)
        if columns - indent_width >= max(longest_word, min(widths[last], MIN_WRAPPED)):
            break
    output = []
    for number, line in enumerate(lines):
        first, *more = _wrapped(line[last], columns - indent_width) or [""]
        padded = [*map(str.ljust, line[:last], widths), first]
        if number == 0:
            output.append(painted("  ".join(padded).rstrip(), "bold", sys.stdout))
        else:
            output.append("  ".join(_coloured(cell, colours or {}) for cell in padded).rstrip())
        output += [" " * indent_width + words for words in more]
        for title, cell in zip(head[last + 1 :], line[last + 1 :], strict=True):
            if number and cell:
                output += [f"    {words}" for words in _wrapped(f"{title}: {cell}" if title else cell, columns - 4)]
    return Safe("\n".join(output))


def _wrapped(text: str, width: int) -> list[str]:
    """Names and paths stay whole, so that they can be copied."""
    return textwrap.wrap(text, max(1, width), break_long_words=False, break_on_hyphens=False)


def _wrap_sentence(text: str) -> list[str]:
    """A command and what follows it stay in one line, so that it can be copied."""
    columns, command = _columns(sys.stdout), _COMMAND.search(text)
    if len(text) <= columns:
        return [text]
    indent, end = len(text) - len(text.lstrip()) + 4, command.start() if command else len(text)
    first, *more = [*_wrapped(text[:end], columns - indent), *([text[end:]] if command else [])] or [""]
    return [first, *(" " * indent + line for line in more)]


def _coloured(cell: str, colours: Mapping[str, str]) -> str:
    colour = colours.get(cell.rstrip())
    return painted(cell, colour, sys.stdout) if colour else cell
