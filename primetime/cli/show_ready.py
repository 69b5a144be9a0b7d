"""`show ready`: go or no-go before a show, as a table and as a page."""

from __future__ import annotations

import argparse
from dataclasses import asdict
from datetime import UTC, datetime
from pathlib import Path

from primetime.core.console import Console, table
from primetime.core.errors import UsageError
from primetime.core.files import write_text
from primetime.core.paths import home
from primetime.shows.ready.from_outside import check_show
from primetime.shows.ready.page import page
from primetime.shows.ready.result import FAILED, PASSED
from primetime.topology import load


def run(arguments: argparse.Namespace, console: Console) -> int:
    topology, now = load(arguments.topology), datetime.now(UTC)
    if arguments.output and Path(arguments.output).is_dir():  # before a pager rings
        raise UsageError(f"{arguments.output} is a folder", hint="give --output the name of a file")
    with console.stage("check"):
        result = check_show(
            topology, arguments.show, now, console.progress, with_trial=not arguments.no_trial, wait_s=arguments.wait
        )
    rows = [(line.check, line.state, line.detail) for line in result.lines]
    console.print(table(rows, ("check", "result", "detail"), colours={PASSED: "green", FAILED: "red"}))
    console.print()
    for line in result.having(FAILED):  # not in the table, which would wrap their commands
        console.print(f"next step for {line.check}: {line.next_step}")
    console.print(f"{result.headline}: {result.counts}", colour="green" if result.is_go else "red")
    path = Path(arguments.output) if arguments.output else home() / "reports" / f"{result.show}.ready.html"
    path.parent.mkdir(parents=True, exist_ok=True)
    write_text(path, page(result, topology.brand))
    console.print(f"page: {path}")
    begins = result.broadcast.begins.isoformat() if result.broadcast else None
    console.result(
        {"topology": topology.name, "show": result.show, "begins": begins, "go": result.is_go}
        | {"checks": [asdict(line) for line in result.lines], "page": str(path)}
    )
    return 0 if result.is_go else 3
