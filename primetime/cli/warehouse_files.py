"""`warehouse export` and `warehouse sql --all`, which read the files of finished shows on the warehouse host."""

import argparse
import sys
from typing import Any

from primetime.cli import warehouse_copy
from primetime.core.errors import UsageError
from primetime.core.filesystem import outputs
from primetime.core.plurals import plural
from primetime.core.terminal.console import Console
from primetime.data.archive.databases.address import is_one
from primetime.data.storage.warehouse import csv_output
from primetime.inventory.model import Inventory
from primetime.workflows.data.warehouse_files import export_file, job_file, judge_files


def run(inventory: Inventory, arguments: argparse.Namespace, console: Console) -> int:
    is_export = arguments.action == "export"
    if not (is_export or arguments.question):
        raise UsageError("warehouse sql --all needs a query", hint="add one like 'SELECT count(*) FROM events'")
    verdict = judge_files(inventory, arguments.show if is_export else None)
    if not is_export:
        result = _ask(inventory, arguments, console)
    elif is_one(arguments.to):
        result = warehouse_copy.run(inventory, arguments, console)
    else:
        result = export(inventory, arguments, console)
    sys.stdout.flush()
    for reason in verdict.reasons[1:]:
        console.print_error(reason)
    if not verdict.is_proved:
        console.print_error(verdict.sentence(""))
    console.result({**result, "verdict": verdict.to_json()})
    return verdict.exit_code()


def _ask(inventory: Inventory, arguments: argparse.Namespace, console: Console) -> dict[str, Any]:
    with job_file(inventory, "ask", arguments.question) as answer:
        if console.as_json:
            return {"csv": answer.read().decode()}
        outputs.make_stdout_private()
        console.pass_all(csv_output.Writer(exact=arguments.exact).table(csv_output.parse(answer)))
    return {}


def export(inventory: Inventory, arguments: argparse.Namespace, console: Console) -> dict[str, Any]:
    show = arguments.show
    name, size = export_file(inventory, show, arguments.to, arguments.region, arguments.csv, arguments.exact, console)
    console.print(f"{show}: {plural(size, 'byte')} written to {name}")
    return {"show": show, "file": name, "bytes": size}
