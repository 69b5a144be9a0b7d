"""`show delete`: deletes all data of old shows; without --yes it only lists the data."""

import argparse
from collections.abc import Sequence
from datetime import UTC, datetime

from primetime.cli.erasure_report import outcome_as_json, print_outcome
from primetime.cli.host_options import overrides_of
from primetime.core.errors import UsageError
from primetime.core.plurals import plural
from primetime.core.terminal.console import Console, table
from primetime.shows.erasure.delete import ShowData
from primetime.shows.erasure.retention import Past
from primetime.shows.events.empty_show import warn_of_empty_show
from primetime.topology import load
from primetime.workflows.data.delete_shows import delete_shows


def run(arguments: argparse.Namespace, console: Console) -> int:
    topology = load(arguments.topology)
    if arguments.old == bool(arguments.show):
        raise UsageError("name a show, or write --old for all shows before the latest ones")
    deletes = arguments.yes and not arguments.dry

    def announce(old: Sequence[Past], shows: Sequence[ShowData]) -> None:
        if old:
            console.print(table([_row(past) for past in old], ("old show", "last stored", "events")))
        elif arguments.old:
            limits = [f"before the latest {topology.keep_shows}"] if topology.keep_shows else []
            limits += [f"older than {plural(topology.keep_days, 'day')}"] if topology.keep_days else []
            console.print(f"no shows to delete {' or '.join(limits)}")
        for data in shows:
            print_show_data(data, deletes, console)
            if data.is_nothing:
                warn_of_empty_show(topology, data.show)

    show = None if arguments.old else arguments.show
    deletion = delete_shows(
        topology,
        show,
        dry=not deletes,
        compact=arguments.compact,
        overrides=overrides_of(arguments),
        announce=announce,
        reporter=console,
    )
    if outcome := deletion.outcome:
        print_outcome(topology, outcome, f"deleted: {', '.join(data.show for data in deletion.shows)}", console)
    elif not all(data.is_nothing for data in deletion.shows):
        console.print("nothing was deleted: a permanent deletion needs --yes")
    if deletion.compacted:
        console.print(
            f"compacted {plural(deletion.compacted, 'region')}: HBase soon deletes the old files, "
            f"unless a snapshot in {topology.command('snapshot', 'list')} has them"
        )
    elif arguments.compact:
        console.print("would compact the tables of events and dead letters")
    results = [
        {"show": data.show, "removed": deletes and not data.is_nothing, **counts(data)} for data in deletion.shows
    ]
    console.result({**({"shows": results} if arguments.old else results[0]), **outcome_as_json(outcome)})
    return outcome.verdict.exit_code() if outcome else 0


def _row(past: Past) -> tuple[str, str, str]:
    return past.show, datetime.fromtimestamp(past.last_ms / 1000, UTC).date().isoformat(), f"{past.events:,}"


def counts(data: ShowData) -> dict[str, int]:
    """Amount of a show's data in each place."""
    return {
        "events": data.events,
        "dead_letters": data.dead_letters,
        "poll_records": data.poll_records,
        "redis_keys": len(data.keys),
        "warehouse_rows": data.rows,
        "warehouse_files": data.files,
        "reports": len(data.reports),
    }


def print_show_data(data: ShowData, removes: bool, console: Console) -> None:
    if data.is_nothing:
        console.print(f"no data of {data.show}")
        return
    nouns = {
        "events": ("event in HBase", "events in HBase"),
        "dead_letters": ("dead letter",),
        "poll_records": ("time or final result of a poll", "times and final results of polls"),
        "redis_keys": ("Redis key with counts and votes", "Redis keys with counts and votes"),
        "warehouse_rows": ("row in the warehouse", "rows in the warehouse"),
        "warehouse_files": (
            "warehouse file, with its share of audiences and suggestions",
            "warehouse files, with their share of audiences and suggestions",
        ),
        "reports": ("report on this machine", "reports on this machine"),
    }
    for name, number in counts(data).items():
        if number:
            console.print(f"{'deleting' if removes else 'would delete'} {plural(number, *nouns[name])}")
