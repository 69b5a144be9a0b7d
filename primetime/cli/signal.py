"""`signal`: hides a show's name and position in its sound, and finds them again."""

import argparse
import sys
from collections.abc import Callable
from datetime import datetime
from pathlib import Path

from primetime.cli.parser import reading
from primetime.core import program
from primetime.core.errors import UsageError
from primetime.core.event import MAX_POS_MS, SHOW
from primetime.core.plurals import plural
from primetime.core.terminal.console import Console, table
from primetime.shows.signal.code import DEPTH, MIN_RATE
from primetime.workflows.shows import show_signal
from primetime.workflows.shows.show_signal import clock

MIN_DEPTH, MAX_DEPTH = 0.05, 0.5
MAX_RATE, MAX_CHANNELS = 192_000, 64


def add(parser: argparse.ArgumentParser) -> None:
    actions = parser.add_subparsers(dest="action", required=True, metavar="ACTION")
    mark = actions.add_parser("mark", help="add the signal to an audio or video file")
    pipe = actions.add_parser("pipe", help="add the signal to a live feed, from standard input to standard output")
    check = actions.add_parser("check", help="find the signal in a file; exit 3 if it is not there")
    for action in (mark, pipe, check):
        action.add_argument("show", metavar="SHOW", type=reading(_show), help="the show's name in events")
    position = _whole_number(0, MAX_POS_MS)

    mark.add_argument("source", metavar="IN", type=Path, help="a file that ffmpeg can read")
    mark.add_argument("target", metavar="OUT", type=Path, help="the marked file; its suffix selects the type")
    mark.add_argument("--start-ms", type=position, default=0, metavar="N", help="position of its start (default: 0)")
    mark.add_argument("--codec", help="ffmpeg's encoder for the sound (default: as in IN, if OUT has the same type)")
    mark.add_argument("--overwrite", action="store_true", help="replace OUT if it exists")

    start = pipe.add_mutually_exclusive_group(required=True)
    start.add_argument("--start-ms", type=position, metavar="N", help="position of the first sample")
    start.add_argument(
        "--starts-at",
        type=reading(_time),
        metavar="TIME",
        help="time of position 0, like 2026-11-21T20:15:00+01:00; the position then survives a restart",
    )
    formats = ("f32le", "s16le", "s32le")
    pipe.add_argument("--format", choices=formats, default=formats[0], help="of the samples (default: %(default)s)")
    rate, channels = _whole_number(MIN_RATE, MAX_RATE), _whole_number(1, MAX_CHANNELS)
    pipe.add_argument("--rate", type=rate, default=48_000, metavar="HZ", help="sample rate (default: %(default)s)")
    pipe.add_argument("--channels", type=channels, default=2, metavar="N", help="interleaved (default: %(default)s)")

    check.add_argument("source", metavar="FILE", type=Path, help="a marked file, or a recording of a broadcast")
    check.add_argument("--track", type=channels, default=1, metavar="N", help="the audio track (default: 1)")

    for action in (mark, pipe):
        about = f"strength of the signal, from {MIN_DEPTH} to {MAX_DEPTH} (default: {DEPTH})"
        action.add_argument("--depth", type=reading(_depth), default=DEPTH, metavar="D", help=about)
    for action in (mark, check):
        action.add_argument("--json", action="store_true", help="print the result as one JSON object on the last line")


def run(arguments: argparse.Namespace, console: Console) -> int:
    try:
        {"mark": _mark, "pipe": _pipe, "check": _check}[arguments.action](arguments, console)
    except KeyboardInterrupt:  # the usual next step is about clusters
        return console.fail("interrupted", "", 130)
    return 0


def _mark(arguments: argparse.Namespace, console: Console) -> None:
    show, source, target = arguments.show, arguments.source, arguments.target
    marked = show_signal.mark(
        show, source, target, arguments.start_ms, arguments.depth, arguments.codec, arguments.overwrite, console
    )
    from_ms, to_ms = arguments.start_ms, arguments.start_ms + marked.duration_ms
    console.print(f"marked {plural(marked.tracks, 'audio track')} as {show}, {clock(from_ms)} to {clock(to_ms)}")
    _warn_of_clipping(marked.clipped, console)
    console.print(f"next: {program.command_line(['signal', 'check', show, str(target)])}")
    positions = {"from_ms": from_ms, "to_ms": to_ms}
    console.result({"show": show, "file": str(target), "tracks": marked.tracks, **positions, "clipped": marked.clipped})


def _pipe(arguments: argparse.Namespace, console: Console) -> None:
    if sys.stdin.isatty() or sys.stdout.isatty():
        raise UsageError("signal pipe reads and writes raw samples", hint="put it between two programs, such as ffmpeg")
    feed = show_signal.Feed(sys.stdin, sys.stdout, arguments.format, arguments.rate, arguments.channels)
    totals = show_signal.pipe(arguments.show, feed, arguments.start_ms, arguments.starts_at, arguments.depth, console)
    _warn_of_clipping(totals.clipped, console)
    if totals.incomplete_bytes:
        raise UsageError("the input ended in the middle of a sample", hint="check --format and --channels")


def _check(arguments: argparse.Namespace, console: Console) -> None:
    show, source = arguments.show, arguments.source
    fixes, duration_ms, gap_ms, gap_at_ms, parts = show_signal.check(show, source, arguments.track, console)
    rows = [(*(clock(part[key]) for key in ("from_ms", "to_ms", "pos_ms")), f"{part['fixes']:,}") for part in parts]
    console.print(f"found {show}: {plural(fixes, 'fix', 'fixes')} in {clock(duration_ms)}")
    console.print(f"longest gap: {gap_ms / 1000:.1f} s, from {clock(gap_at_ms)} of the file")
    console.print(table(rows, ("first fix", "last fix", "position at first fix", "fixes")))
    gap = {"longest_gap_ms": gap_ms, "longest_gap_at_ms": gap_at_ms}
    console.result({"show": show, "duration_ms": duration_ms, "fixes": fixes, **gap, "parts": parts})


def _warn_of_clipping(clipped: int, console: Console) -> None:
    if clipped:
        samples = plural(clipped, "sample")
        console.print_error(f"primetime: the mark pushed {samples} beyond full scale: mark before the limiter")


def _show(text: str) -> str:
    if not SHOW.fullmatch(text):
        raise UsageError(f"{text!r} is not a show's name", hint="use small letters, digits and dashes: quiz-20261121")
    return text


def _time(text: str) -> datetime:
    try:
        parsed = datetime.fromisoformat(text)
    except ValueError:
        parsed = None
    if parsed is None or parsed.tzinfo is None:
        raise UsageError(f"{text!r} is not a time with a zone", hint="write it like 2026-11-21T20:15:00+01:00")
    return parsed


def _depth(text: str) -> float:
    try:
        depth = float(text)
    except ValueError:
        depth = 0
    if not MIN_DEPTH <= depth <= MAX_DEPTH:
        raise UsageError(f"{text!r} is not a depth", hint=f"use a number from {MIN_DEPTH} to {MAX_DEPTH}")
    return depth


def _whole_number(low: int, high: int) -> Callable[[str], int]:
    def parse(text: str) -> int:
        if not text.isdecimal() or not low <= int(text) <= high:
            raise UsageError(f"{text!r} is out of range", hint=f"use a whole number from {low} to {high}")
        return int(text)

    return reading(parse)
