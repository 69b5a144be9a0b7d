"""`events`: prints the stored events of a show, as JSON lines or as a table."""

import argparse
import sys
from contextlib import closing
from functools import partial

from primetime.cli import add_topology
from primetime.cli.parser import reading
from primetime.core import notices
from primetime.core.errors import UsageError
from primetime.core.filesystem import outputs
from primetime.core.parsing.quantities import count, position
from primetime.core.terminal.console import Console
from primetime.data.storage.tables.events import event_lines, receipts, viewer_events
from primetime.data.storage.warehouse import csv_output
from primetime.inventory.clients.hbase import hbase_of
from primetime.inventory.live import live
from primetime.providers import unconverged
from primetime.shows.events import event_table
from primetime.shows.events.empty_show import warn_of_empty_show
from primetime.topology import Topology, load
from primetime.topology.shows import series


def add(parser: argparse.ArgumentParser) -> None:
    add_topology(parser)
    parser.add_argument("show", help="show, for example quiz-20261121")
    parser.add_argument(
        "--from",
        dest="start",
        type=reading(position),
        default="0:00",
        help="first position, m:ss into the show (default: 0:00)",
    )
    parser.add_argument(
        "--to", dest="stop", type=reading(position), help="end position, exclusive (default: the end of the show)"
    )
    parser.add_argument("--viewer", help="only the events with this `user`; not with --follow")
    parser.add_argument("--follow", action="store_true", help="then print new events as they arrive, until Ctrl-C")
    parser.add_argument("--csv", action="store_true", help="print a table, with one row for each event")
    parser.add_argument("--poll", help="with --csv: only this poll's votes, and whether each has counted or why not")
    parser.add_argument("--round", type=reading(count), metavar="N", help="with --poll: a round (default: the latest)")
    parser.add_argument(
        "--exact",
        action="store_true",
        help="with --csv: add no byte order mark, and no apostrophe before formulas",
    )


def run(arguments: argparse.Namespace, console: Console) -> int:
    _check_options(arguments)
    topology = load(arguments.topology)
    arguments.show = series.resolve_show(topology, arguments.show)
    outputs.make_stdout_private()
    if arguments.poll is not None:
        return _print_votes(topology, arguments, console)
    is_reversed = arguments.stop is not None and arguments.stop <= arguments.start
    if is_reversed:
        notices.send("warning: --to is not after --from, so no event matches: give --to the later position")
    if arguments.viewer is not None:
        return _print_viewer(topology, arguments, console)
    if arguments.follow:
        return _follow(topology, arguments, console)
    connect = partial(hbase_of, live(topology))
    wanted = arguments.show, arguments.start, arguments.stop, unconverged.of_gateways(topology)
    if arguments.csv:
        writer = csv_output.Writer(exact=arguments.exact)
        console.pass_on(writer.header(event_table.COLUMNS))
        number = console.pass_all(event_table.lines(receipts(connect, *wanted), writer))
    else:
        number = console.pass_blocks(event_lines(connect, *wanted))
    if not (number or is_reversed or warn_of_empty_show(topology, arguments.show)):
        notices.send(f"{arguments.show} has no events in this range: --from and --to are positions, not times of day")
    console.result({"show": arguments.show, "events": number})
    return 0


def _check_options(arguments: argparse.Namespace) -> None:
    if not arguments.csv and (arguments.poll is not None or arguments.exact):
        raise UsageError("--poll and --exact are for a table", hint="add --csv")
    if arguments.csv and (arguments.follow or arguments.viewer is not None):
        raise UsageError("--csv does not work with --follow or --viewer", hint="leave out one of them")
    if arguments.round and arguments.poll is None:
        raise UsageError("--round is for a poll", hint="add --poll")
    if arguments.poll is not None and (arguments.start or arguments.stop is not None):
        raise UsageError("a poll's table has all of its votes", hint="leave out --from and --to")


def _print_votes(topology: Topology, arguments: argparse.Namespace, console: Console) -> int:
    from primetime.shows.polls.actions.orders import PollControl  # imported late: it loads the ledger

    control = PollControl(partial(live, topology), arguments.show, arguments.poll, number=arguments.round)
    with control.table(exact=arguments.exact) as table:
        console.pass_blocks(table.blocks())
    sys.stdout.flush()
    verdict = table.verdict
    if not verdict.is_proved:
        console.print_error(verdict.sentence(""))
    names = {"show": arguments.show, "poll": arguments.poll, "round": table.poll.round}
    console.result({**names, "votes": table.votes, "verdict": verdict.to_json()})
    return verdict.exit_code()


def _print_viewer(topology: Topology, arguments: argparse.Namespace, console: Console) -> int:
    if arguments.follow:
        raise UsageError("--viewer does not work with --follow", hint="leave out one of them")
    if not arguments.viewer:
        raise UsageError("the viewer's name is empty", hint="write it as it is in events")
    lasting_cause = unconverged.of_gateways(topology)
    with closing(hbase_of(live(topology))) as hbase:
        events = viewer_events(hbase, arguments.show, arguments.viewer, arguments.start, arguments.stop, lasting_cause)
    console.pass_all(events)
    if not (events or warn_of_empty_show(topology, arguments.show)):
        notices.send(f"{arguments.show} has no events of this viewer in this range")
    console.result({"show": arguments.show, "events": len(events)})
    return 0


def _follow(topology: Topology, arguments: argparse.Namespace, console: Console) -> int:
    from primetime.workflows.data.follow_events import follow  # imported late: it loads the ledger

    if console.as_json:
        raise UsageError("--follow already prints JSON lines", hint="leave out --json")
    warn_of_empty_show(topology, arguments.show)
    for events in follow(topology, arguments.show, arguments.start, arguments.stop, console.progress):
        console.pass_all(events)
        sys.stdout.flush()
    return 0
