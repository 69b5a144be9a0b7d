"""Marks sound with a show's signal, and finds it again. Code that needs numpy is imported after its installation."""

from __future__ import annotations

import itertools
import time
from collections.abc import Sequence
from datetime import datetime
from pathlib import Path
from typing import IO, TYPE_CHECKING, Any, NamedTuple

from primetime.core.errors import NotAsDeclared, UsageError
from primetime.core.event import MAX_POS_MS
from primetime.core.messages.progress import Reporter
from primetime.core.plurals import plural
from primetime.shows.signal import dependencies

if TYPE_CHECKING:
    from primetime.shows.signal.decoder import Fix
    from primetime.shows.signal.media import Marked
    from primetime.shows.signal.stream import Totals

JUMP_MS = 250  # a larger difference between two fixes starts a new part of a recording


class Feed(NamedTuple):
    """A live stream of raw audio samples: its input, its output and their format."""

    source: IO[Any]
    target: IO[Any]
    format: str
    rate: int
    channels: int


class Coverage(NamedTuple):
    """The places of a recording at which the signal was found."""

    fixes: int
    duration_ms: int
    longest_gap_ms: int
    longest_gap_at_ms: int
    parts: list[dict[str, int]]


def mark(
    show: str,
    source: Path,
    target: Path,
    start_ms: int,
    depth: float,
    codec: str | None,
    overwrite: bool,
    reporter: Reporter,
) -> Marked:
    """Write a marked copy of an audio or video file."""
    if target.exists() and target.samefile(source):
        raise UsageError(f"{target} is the input, and a mark cannot be removed", hint="write to another file")
    if target.is_dir() or not target.parent.is_dir():
        raise UsageError(f"cannot write {target}", hint="name a file in a folder that exists")
    if target.exists() and not overwrite:
        raise UsageError(f"{target} exists", hint="add --overwrite to replace it")
    dependencies.ensure_ffmpeg(reporter.progress)
    dependencies.ensure_numpy(reporter.progress)
    from primetime.shows.signal.media import mark_file

    with reporter.stage("mark"):
        return mark_file(show, source, target, start_ms, depth, codec)


def pipe(
    show: str, feed: Feed, start_ms: int | None, starts_at: datetime | None, depth: float, reporter: Reporter
) -> Totals:
    """Mark a live feed until it ends."""
    if starts_at and _elapsed_ms(starts_at) > MAX_POS_MS:
        raise UsageError("--starts-at is more than 24 hours ago, where positions end", hint="check its date")
    dependencies.ensure_numpy(reporter.progress)
    from primetime.shows.signal.marker import Marker
    from primetime.shows.signal.stream import mark_stream

    marker = Marker(show, feed.rate, feed.channels, start_ms or 0, depth)

    def start() -> None:
        if starts_at:
            elapsed_ms = _elapsed_ms(starts_at)
            marker.seek(elapsed_ms)
            waits = f"the show starts in {clock(-elapsed_ms)}; until then the sound passes unchanged"
            reporter.progress(waits if elapsed_ms < 0 else f"marking from position {clock(elapsed_ms)}")

    return mark_stream(marker, feed.source.fileno(), feed.target.fileno(), feed.channels, feed.format, start)


def check(show: str, source: Path, track: int, reporter: Reporter) -> Coverage:
    """Search a file. NotAsDeclared if it lacks the signal."""
    dependencies.ensure_ffmpeg(reporter.progress)
    dependencies.ensure_numpy(reporter.progress)
    from primetime.shows.signal.media import find_fixes

    with reporter.stage("check"):
        fixes, duration_ms = find_fixes(
            show, source, track, lambda minutes: reporter.progress(f"{plural(minutes, 'minute')} searched")
        )
    if not fixes:
        raise NotAsDeclared(
            f"no signal of {show} in the {clock(duration_ms)} of {source}",
            hint="check the show's name, and that the sound was marked after any change of its speed",
        )
    times = [0, *(fix.at_ms for fix in fixes), duration_ms]
    gap_ms, gap_at_ms = max((after - before, before) for before, after in itertools.pairwise(times))
    parts = [
        {"from_ms": part[0].at_ms, "to_ms": part[-1].at_ms, "pos_ms": part[0].pos_ms, "fixes": len(part)}
        for part in _continuous_parts(fixes)
    ]
    return Coverage(len(fixes), duration_ms, gap_ms, gap_at_ms, parts)


def _continuous_parts(fixes: Sequence[Fix]) -> list[list[Fix]]:
    parts = [[fixes[0]]]
    for before, fix in itertools.pairwise(fixes):
        if abs((fix.pos_ms - before.pos_ms) - (fix.at_ms - before.at_ms)) > JUMP_MS:
            parts.append([])
        parts[-1].append(fix)
    return parts


def clock(ms: int) -> str:
    minutes, tenths = divmod(round(ms / 100), 600)
    return f"{minutes // 60}:{minutes % 60:02}:{tenths / 10:04.1f}"


def _elapsed_ms(since: datetime) -> int:
    return round((time.time() - since.timestamp()) * 1000)
