"""`show audience`: prints viewers by part of a show, returning viewers, and the share of each audience."""

import argparse
from collections.abc import Mapping
from typing import TYPE_CHECKING, Any

from primetime.core.errors import UsageError
from primetime.core.event import MAX_POS_MS
from primetime.core.parsing import inputs
from primetime.core.plurals import plural
from primetime.core.terminal.console import Console, table
from primetime.inventory.clients.warehouse import warehouse_of
from primetime.inventory.live import live
from primetime.shows.audience import rundown
from primetime.shows.spreadsheets import csv_files
from primetime.topology import Topology, load
from primetime.topology.shows import series
from primetime.workflows.data import audience

if TYPE_CHECKING:
    import psycopg

    from primetime.shows.audience.questions import PartAudience


def run(arguments: argparse.Namespace, console: Console) -> int:
    topology = load(arguments.topology)
    arguments.show = series.resolve_show(topology, arguments.show)
    parts = read_rundown(topology, arguments, console) if arguments.rundown else []
    with warehouse_of(live(topology)) as postgres:
        return print_audience(postgres, arguments.show, parts, console)


def read_rundown(topology: Topology, arguments: argparse.Namespace, console: Console) -> list[rundown.Part]:
    start_s = audience.start_s(topology, arguments.show)
    if arguments.start:
        start_s = rundown.clock(arguments.start)
        if start_s is None:
            raise UsageError(f"--start {arguments.start} is not a time of day", hint="write it like 20:15")
    with inputs.opened(arguments.rundown, csv_files.KIND, rundown.MAX_BYTES) as file:
        parts, notes, columns = rundown.read(file, arguments.rundown, start_s, arguments.times, arguments.sheet)
    console.print(f"{arguments.rundown}: {columns}")
    for note in notes:
        console.print_error(f"primetime: {note}")
    return parts


def print_audience(postgres: psycopg.Connection[Any], show: str, parts: list[rundown.Part], console: Console) -> int:
    """Save a new rundown, and print the activity by part. Raises UsageError for an unknown show."""
    by_part, events, outside, returns, audiences = audience.of_show(postgres, show, parts)
    console.print(table(list(map(_row, by_part)), ("position", "events", "per minute", "viewers", "part")))
    if outside * 2 > events:
        console.print_error(
            f"primetime: {100 * outside // events} % of the events are in no part of the rundown: "
            "check its times, --start and --times"
        )
    if returns and returns[0].show == show:
        console.print(f"\n{plural(returns[0].viewers, 'viewer')}")
        others = {other.show: (other.viewers, other.also_here) for other in returns[1:]}
        _print_shares(console, "other show", others)
        _print_shares(console, "audience", audiences)
    else:
        console.print("\nreturning viewers and audiences are known after the show")
    console.result(
        {
            "show": show,
            "parts": [vars(part) | {"a_minute": round(part.a_minute, 1)} for part in by_part],
            "events_in_no_part": outside,
            "retention": [vars(other) for other in returns],
            "audiences": {name: {"viewers": size, "here": here} for name, (size, here) in audiences.items()},
        }
    )
    return 0


def _print_shares(console: Console, heading: str, shares: Mapping[str, tuple[int, int]]) -> None:
    """`shares` has the viewers of each group, and how many of them are also in this show."""
    rows = [(name, f"{size:,}", f"{here:,}", f"{100 * here / size:.0f} %") for name, (size, here) in shares.items()]
    if rows:
        console.print(f"\n{table(rows, (heading, 'viewers', 'also here', 'share'))}")


def _row(part: PartAudience) -> tuple[str, ...]:
    """A table row. The last part may have no end, and then no rate per minute."""
    begins = clock(part.from_ms)
    viewers = "" if part.viewers is None else f"{part.viewers:,}"
    if part.to_ms == MAX_POS_MS:
        return f"{begins}-", f"{part.events:,}", "", viewers, part.part
    return f"{begins}-{clock(part.to_ms)}", f"{part.events:,}", f"{part.a_minute:,.0f}", viewers, part.part


def clock(pos_ms: int) -> str:
    """A position as m:ss or h:mm:ss."""
    minutes, seconds = divmod(pos_ms // 1000, 60)
    hours, minutes = divmod(minutes, 60)
    return f"{hours}:{minutes:02}:{seconds:02}" if hours else f"{minutes}:{seconds:02}"
