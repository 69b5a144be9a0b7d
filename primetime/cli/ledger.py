"""`ledger`: reports missing events, lists and replays dead letters, and compares live counts with HBase."""

import argparse

from primetime.cli import add_topology
from primetime.cli.host_options import add_dry_run
from primetime.cli.parser import reading
from primetime.core import program
from primetime.core.errors import PrimetimeError, UsageError
from primetime.core.parsing.quantities import count
from primetime.core.plurals import plural
from primetime.core.terminal.console import Console, table
from primetime.core.terminal.visible import visible
from primetime.data.storage.spool.directory import SegmentId
from primetime.shows.ledger import dead_letters, report
from primetime.topology import Topology, load
from primetime.topology.shows import series
from primetime.workflows.data import ledger
from primetime.workflows.data.ledger import RUNS

NAMED = 20


def add(parser: argparse.ArgumentParser) -> None:
    add_topology(parser)
    parser.add_argument(
        "--runs",
        type=reading(_runs),
        default=RUNS,
        help=f"number of recent rehearsals to compare by id (default: {RUNS})",
    )
    parser.add_argument(
        "--every-id", action="store_true", help="read the keys of all stored events, and so find single deleted ones"
    )
    actions = parser.add_subparsers(dest="action", metavar="ACTION")
    dead = actions.add_parser("deadletters", help="list, show or replay events that could not be stored")
    dead.add_argument("what", choices=("list", "show", "replay"))
    dead.add_argument("selection", nargs="?", default="", help="SOURCE, or SOURCE/NUMBER:OFFSET/INDEX")
    counts = actions.add_parser(
        "reconcile", help="compare the live counts in Redis with HBase; counting pauses meanwhile"
    )
    counts.add_argument("show", nargs="?", help="show to compare (default: all)")
    counts.add_argument("--apply", "--yes", action="store_true", help="correct the counts in Redis")
    again = actions.add_parser("again", help="ship a segment again from its start; this creates no duplicates")
    again.add_argument("segment", help="name of the segment, from `ledger`")
    accept = actions.add_parser("accept", help="give up lost events, so that `ledger` reports only new problems")
    accept.add_argument("segment", nargs="?", help="a lost segment, spool or show, as `ledger` names it (default: all)")
    accept.add_argument("--yes", action="store_true", help="confirm; without it they are only listed")
    add_dry_run(accept, "what would be given up")
    for action in (dead, counts, again, accept):
        add_topology(action, of_action=True)


def _runs(text: str) -> int:
    return 0 if text == "0" else count(text)


def run(arguments: argparse.Namespace, console: Console) -> int:
    actions = {"deadletters": _deadletters, "reconcile": _reconcile, "again": _ship_again, "accept": _accept}
    return actions.get(arguments.action, _check)(load(arguments.topology), arguments, console)


def _check(topology: Topology, arguments: argparse.Namespace, console: Console) -> int:
    checked = ledger.check_ledger(topology, runs=arguments.runs, every_id=arguments.every_id, reporter=console)
    for line in report.text_lines(checked):
        console.print(line)
    console.result(checked.to_json())
    return checked.verdict.exit_code()


def _accept(topology: Topology, arguments: argparse.Namespace, console: Console) -> int:
    dry = arguments.dry or not arguments.yes
    losses = ledger.accept_losses(topology, arguments.segment, dry=dry, every_id=arguments.every_id, reporter=console)
    for loss in losses:
        console.print(str(loss))
    console.print(("to give these up, add --yes" if dry else "accepted") if losses else "no losses to accept")
    console.result({"losses": [loss.name for loss in losses], "accepted": bool(losses) and not dry})
    return 0


def _deadletters(topology: Topology, arguments: argparse.Namespace, console: Console) -> int:
    if arguments.what == "show":
        return _show(topology, arguments.selection, console)
    if arguments.what == "replay":
        done = ledger.replay_dead_letters(topology, arguments.selection, console)
        for letter in done.left[:NAMED]:
            console.print(f"{letter.name}: still failing: {letter.letter.reason}")
        stored = "stored and counted" if topology.in_group("redis") else "stored"
        console.print(f"{done.stored} {stored}, {done.before} already stored, {len(done.left)} still failing")
        if not (done.stored or done.before or done.left):
            _warn_of_selection(arguments.selection, console)
        left = [letter.name for letter in done.left]
        console.result({"stored": done.stored, "before": done.before, "left": len(left), "names": left[:NAMED]})
        return 3 if left else 0
    cap = ledger.dead_letter_limit(topology)
    sources = dead_letters.by_source(ledger.read_dead_letters(topology, arguments.selection))
    rows = [
        (name, str(source.waiting), str(source.replayed), str(cap), f"{count} {reason}")
        for name, source in sources.items()
        for reason, count in source.reasons.most_common() or [("none waiting", 0)]
    ]
    console.print(table(rows, ("source", "waiting", "replayed", "cap", "reasons")) if rows else "no dead letters")
    if not rows:
        _warn_of_selection(arguments.selection, console)
    console.result({"cap": cap, "sources": {name: vars(source) for name, source in sources.items()}})
    return 0


def _warn_of_selection(selection: str, console: Console) -> None:
    if selection:
        listing = program.command("ledger", "deadletters", "list")
        console.print_error(f"primetime: warning: no dead letter matches {selection}: {listing} lists all sources")


def _show(topology: Topology, selection: str, console: Console) -> int:
    if not selection:
        raise UsageError(
            "no dead letter named", hint="write SOURCE, or SOURCE/NUMBER:OFFSET/INDEX from `ledger deadletters list`"
        )
    exists = False
    for entry in ledger.read_dead_letters(topology, selection):
        exists = True
        letter, mark = entry.letter, " (replayed)" if entry.replayed else ""
        console.print(f"{entry.name}: {visible(letter.reason)}{mark}; received {letter.received_ms}")
        console.pass_on(letter.event)
        if console.as_json:
            text = letter.event.decode(errors="backslashreplace")
            fields = {"reason": letter.reason, "received_ms": letter.received_ms, "replayed": entry.replayed}
            console.result({"name": entry.name, **fields, "hex": letter.event.hex(), "event": text})
    if not exists:
        raise PrimetimeError(
            f"no dead letter {selection}", f"{program.command('ledger', 'deadletters', 'list')} lists all"
        )
    return 0


def _reconcile(topology: Topology, arguments: argparse.Namespace, console: Console) -> int:
    show = series.resolve_show(topology, arguments.show) if arguments.show else None
    result = ledger.reconcile_counts(topology, show, apply=arguments.apply, reporter=console)
    for difference in result.differences[:NAMED]:
        console.print(str(difference))
    for source, position in result.positions.items():
        console.print(f"position:{source}: invalid position in Redis; the correct one is {position}")
    if not result.has_differences:
        console.print(f"live counts match HBase: {', '.join(result.shows)}")
    else:
        done = "corrected" if result.applied else "not corrected: add --apply to correct them"
        more = f", {plural(len(result.gaps), 'gap')}" if result.gaps else ""
        counts, positions = plural(result.different, "wrong count"), plural(len(result.positions), "wrong position")
        console.print(f"{counts}, {positions}{more}: {done}")
    console.result(result.to_json())
    return result.verdict.exit_code()


def _ship_again(topology: Topology, arguments: argparse.Namespace, console: Console) -> int:
    listing = program.command("ledger")
    try:
        segment = SegmentId.parse(arguments.segment)
    except ValueError:
        raise UsageError(f"{arguments.segment!r} is not a segment", f"{listing} lists their names") from None
    node = ledger.ship_again(topology, segment)
    console.print(f"{node} now ships {segment} again from its start; {listing} shows its progress")
    console.result({"segment": str(segment), "node": node})
    return 0
