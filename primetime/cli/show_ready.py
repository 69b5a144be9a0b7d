"""`show ready`: go or no-go before a show, as a table and as a page."""

import argparse
from dataclasses import asdict
from functools import partial

from primetime.core.terminal.console import Console, table
from primetime.core.terminal.visible import Safe
from primetime.shows.ready.result import FAILED, NOT_CHECKED, PASSED, TITLES, Line
from primetime.topology import load
from primetime.workflows.shows.show_ready import check_readiness


def run(arguments: argparse.Namespace, console: Console) -> int:
    topology = load(arguments.topology)
    result, path = check_readiness(
        topology,
        arguments.show,
        output=arguments.output,
        with_trial=not arguments.no_trial,
        wait_s=arguments.wait,
        reporter=console,
        on_line=partial(_print_line, console),
    )
    console.print()
    for line in (*result.having(FAILED), *result.warnings):  # not in the table, which would wrap their commands
        if line.next_step:
            console.print(f"next step for {line.check}: {line.next_step}")
    if not topology.protect_data:
        console.print(f"advice: add protect_data: true to {topology.given}, so that no slip deletes the stored events")
    verdict = result.verdict
    for reason in () if verdict.is_failed else verdict.reasons:
        console.print(f"a go also needs {reason}")
    colour = "green" if verdict.is_proved else "red" if verdict.is_failed else ""
    console.print(f"{result.headline}: {result.counts}", colour=colour)
    console.print(f"page: {path}")
    begins = result.broadcast.begins.isoformat() if result.broadcast else None
    console.result(
        {"topology": topology.name, "show": result.show, "begins": begins, "go": not result.exit_code}
        | {"checks": [asdict(line) for line in result.lines], "page": str(path), "verdict": verdict.to_json()}
    )
    return result.exit_code


def _print_line(console: Console, line: Line) -> None:
    """Print one row of the table, and before the first one its head, which sets the widths."""
    head = ("check".ljust(max(map(len, TITLES))), "result".ljust(len(NOT_CHECKED)), "detail")
    text = table([(line.check, line.state, line.detail)], head, colours={PASSED: "green", FAILED: "red"})
    console.print(text if line.check == next(iter(TITLES)) else Safe(text.partition("\n")[2]))
