"""`warehouse`: queries the events of recent shows in SQL, compares them with HBase, and adds missing ones."""

import argparse
import json
from collections.abc import Iterable, Sequence
from functools import partial
from itertools import chain
from pathlib import Path
from typing import TYPE_CHECKING, Any

from primetime.cli import add_topology
from primetime.core import program
from primetime.core.errors import UsageError
from primetime.core.event import SHOW
from primetime.core.filesystem import outputs
from primetime.core.plurals import plural
from primetime.core.terminal.console import Console, table
from primetime.data.storage.warehouse import csv_output
from primetime.inventory.clients.answering import using
from primetime.inventory.clients.warehouse import warehouse_of
from primetime.inventory.live import live
from primetime.inventory.model import Inventory
from primetime.shows.events.empty_show import warn_of_empty_show
from primetime.topology import load
from primetime.topology.shows import series
from primetime.workflows.data import warehouse

if TYPE_CHECKING:
    from primetime.shows.ledger.warehouse.check import Comparison

EXACT = "write CSV for programs: put no apostrophe before text that spreadsheets take for a formula"


def add(parser: argparse.ArgumentParser) -> None:
    add_topology(parser)
    actions = parser.add_subparsers(dest="action", required=True, metavar="ACTION")
    sub = actions.add_parser("sql", help="run one SQL query, or open psql; read-only")
    sub.add_argument(
        "question", nargs="?", metavar="SQL", help="query, like 'SELECT type, count(*) FROM events GROUP BY 1'"
    )
    sub.add_argument("--csv", action="store_true", help="print the result as CSV, with a header")
    sub.add_argument("--exact", action="store_true", help=EXACT)
    add_topology(sub, of_action=True)
    sub.add_argument("--all", action="store_true", help="query the files of all finished shows with DuckDB; prints CSV")
    sub = actions.add_parser("export", help="export a finished show to a file or another database")
    sub.add_argument("show", metavar="SHOW", help="show, for example quiz-20261121")
    sub.add_argument(
        "--to",
        metavar="PLACE",
        required=True,
        help="a folder, s3://BUCKET/PREFIX, hdfs:///FOLDER, postgresql://USER@HOST/DATABASE or mysql://USER@HOST/DATABASE",
    )
    sub.add_argument("--csv", action="store_true", help="write CSV with a header (default: Parquet)")
    sub.add_argument("--exact", action="store_true", help=EXACT)
    sub.add_argument("--region", default="", help="region of the bucket (default: from the AWS configuration)")
    sub.add_argument("--table", help="database table, created if missing (default: primetime_events)")
    sub.add_argument("--password-file", type=Path, metavar="FILE", help="file with the database password")
    add_topology(sub, of_action=True)
    add_topology(actions.add_parser("status", help="show its delay, and the events of each show"), of_action=True)
    sub = actions.add_parser("check", help="compare a show with HBase, id by id; exit code 3 if they differ")
    sub.add_argument("show", metavar="SHOW", help="show, for example quiz-20261121")
    add_topology(sub, of_action=True)
    sub = actions.add_parser("rebuild", help="copy missing events from HBase; also restores dropped shows")
    sub.add_argument("show", metavar="SHOW", nargs="?", help="show to rebuild (default: recent shows that lack events)")
    add_topology(sub, of_action=True)


def run(arguments: argparse.Namespace, console: Console) -> int:
    if getattr(arguments, "exact", False) and not (arguments.csv or getattr(arguments, "all", False)):
        raise UsageError("--exact is for CSV, and other formats are always exact", hint="add --csv, or remove --exact")
    if arguments.action == "export":
        from primetime.cli import warehouse_copy  # imported here for a quick start of the other actions

        warehouse_copy.check_arguments(arguments)
    topology = load(arguments.topology)
    if getattr(arguments, "show", None):
        arguments.show = series.resolve_show(topology, arguments.show)
    inventory = live(topology)
    if arguments.action == "export" or getattr(arguments, "all", False):
        from primetime.cli import warehouse_files  # imported here for a quick start of the other actions

        return warehouse_files.run(inventory, arguments, console)
    if arguments.action == "sql":
        if arguments.question:
            with warehouse.query(inventory, arguments.question, streams=arguments.csv) as (head, rows):
                print_rows(head, rows, arguments.csv, console, arguments.exact)
            return 0
        return warehouse.psql(inventory)
    if arguments.action == "status":
        return print_status(inventory, console)
    if arguments.show and not SHOW.fullmatch(arguments.show):
        raise UsageError(
            f"{arguments.show!r} is not a valid name of a show", f"{program.command('warehouse', 'status')} lists them"
        )
    if arguments.show:
        warn_of_empty_show(topology, arguments.show)
    return (compare if arguments.action == "check" else refill)(inventory, arguments.show, console)


def print_rows(
    head: Sequence[str], rows: Iterable[Sequence[Any]], as_csv: bool, console: Console, exact: bool = False
) -> None:
    """Print the rows of a result. Only CSV does not need them all in memory."""
    if console.as_json:
        rows = list(rows)
    if as_csv:
        outputs.make_stdout_private()
        texts = (list(map(text, row)) for row in rows)
        console.pass_all(csv_output.Writer(exact=exact).table(chain([head], texts)))
    elif head:
        console.print(table([tuple(map(text, row)) for row in rows], tuple(head)))
    if console.as_json:
        console.result({"columns": head, "rows": [[plain(value) for value in row] for row in rows]})


def text(value: Any) -> str:
    """A cell as text; values that came from JSON are written as JSON."""
    if isinstance(value, bool | dict | list):
        return json.dumps(value, ensure_ascii=False)
    return "" if value is None else str(value)


def plain(value: Any) -> Any:
    """A cell as a JSON value; types that JSON lacks become text."""
    return value if value is None or isinstance(value, bool | int | float | str | list | dict) else str(value)


def print_status(inventory: Inventory, console: Console) -> int:
    from primetime.shows.ledger.warehouse.status import status

    inventory = using(inventory, "shipper", "warehouse")
    with warehouse_of(inventory) as postgres:
        state = status(postgres, inventory)
    rows = [(one.show, f"{one.rows:,}", f"{one.odd:,}", f"{one.bytes / 1e6:,.0f} MB") for one in state.shows]
    console.print(table(rows, ("show", "events", "odd", "size")) if rows else "no events yet")
    for node, waiting in state.waiting.items():
        if waiting.events is None:
            console.print(f"{node}: no report from its shipper")
        else:
            behind = f"{plural(waiting.events, 'event')} waiting, the oldest for {waiting.seconds:.0f} s"
            console.print(f"{node}: {behind if waiting.events else 'no events waiting'}")
    console.print(f"{plural(state.arrived, 'event')} received, {state.resent:,} of them duplicates")
    for gap in state.gaps:
        console.print(
            f"gap, a segment was deleted before it was read: {gap}; {program.command('warehouse', 'rebuild')} closes it"
        )
    console.result(state.to_json())
    return 3 if inventory.down_among(inventory.topology.in_group("shipper")) else 0


def compare(inventory: Inventory, show: str, console: Console) -> int:
    comparison = warehouse.compare(inventory, show, console)
    print_check(comparison, console)
    console.result(vars(comparison))
    return 0 if comparison.is_complete else 3


def refill(inventory: Inventory, show: str | None, console: Console) -> int:
    added, older, gaps, is_complete = warehouse.refill(inventory, show, console, partial(print_check, console=console))
    if not (added or older or gaps):
        console.print("no gaps")
    for name in gaps:
        console.print(f"{name} still has a gap: close it with {program.command('warehouse', 'rebuild', name)}")
    for name in older:
        console.print(
            f"{name} is an older show that only HBase has: add it with {program.command('warehouse', 'rebuild', name)}"
        )
    console.result({"added": added, "gaps": gaps, "older": older})
    return 0 if is_complete else 3


def print_check(check: Comparison, console: Console) -> None:
    console.print(
        f"{check.show}: {plural(check.rows, 'row')} and {plural(check.odd, 'odd event')}, {check.stored:,} in HBase, "
        f"{check.missing:,} missing"
    )
    for event_id in check.missing_ids:
        console.print(f"missing: {event_id}")
    if check.missing > len(check.missing_ids):
        console.print(f"and {check.missing - len(check.missing_ids):,} more")
    if check.missing:
        console.print(f"to add them, run {program.command('warehouse', 'rebuild', check.show)}")
    for event_id in check.extra_ids:
        console.print(f"not in HBase: {event_id}")
    if check.extra:
        console.print(
            f"{plural(check.extra, 'event is', 'events are')} in the warehouse only: see {program.command('ledger')}"
        )
