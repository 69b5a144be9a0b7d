"""`warehouse export SHOW --to DATABASE`: copies a finished show to another database."""

import argparse
import os
import sys
from collections.abc import Sequence
from pathlib import Path
from typing import Any

from primetime.core import program
from primetime.core.errors import UsageError
from primetime.core.event import SHOW
from primetime.core.parsing import inputs
from primetime.core.parsing.text_files import decoded
from primetime.core.plurals import plural
from primetime.core.terminal import prompts
from primetime.core.terminal.console import Console
from primetime.data.archive.databases import address as databases
from primetime.data.archive.databases.address import Address
from primetime.data.archive.databases.mysql import CLIENTS
from primetime.data.archive.databases.table import DEFAULT, names
from primetime.inventory.clients.warehouse import audience_command
from primetime.inventory.model import Inventory
from primetime.providers.doctor import prerequisites
from primetime.workflows.data.warehouse_files import EVENTS, copy_show


def check_arguments(arguments: argparse.Namespace) -> None:
    """Raise UsageError for invalid arguments, before anything is read."""
    if not databases.is_one(arguments.to):
        if arguments.table or arguments.password_file:
            raise UsageError("--table and --password-file are for a database: --to postgresql:// or mysql://")
        return
    to = databases.address(arguments.to)
    names(arguments.table or DEFAULT)
    if not SHOW.fullmatch(arguments.show):
        raise UsageError(
            f"{arguments.show!r} is not a valid name of a show", f"{program.command('warehouse', 'status')} lists them"
        )
    if arguments.csv or arguments.region:
        raise UsageError("--csv and --region are for files, not for databases", hint="remove them")
    if to.kind == databases.MYSQL and all(prerequisites.missing({client: client}) for client in CLIENTS):
        prerequisites.require(["mariadb-client"], "warehouse export to MySQL")


def run(inventory: Inventory, arguments: argparse.Namespace, console: Console) -> dict[str, Any]:
    to = databases.address(arguments.to)
    password = password_of(to, arguments.password_file)
    return export(
        audience_command(inventory, "ask", EVENTS.format(show=arguments.show)),
        arguments.show,
        to,
        arguments.table,
        password,
        console,
    )


def export(
    source: Sequence[str], show: str, to: Address, table: str | None, password: str | None, console: Console
) -> dict[str, Any]:
    name = table or DEFAULT
    done = copy_show(source, show, to, name, password, console)
    console.print(
        f"{show}: {plural(done.events, 'event')} in {name} ({done.written:,} written, {done.removed:,} removed, "
        f"{done.events - done.written:,} unchanged)"
    )
    return {"show": show, "table": name, **vars(done)}


def password_of(to: Address, file: Path | None) -> str | None:
    """The password from the file or a prompt. None lets the client use its own variable or password file."""
    if file:
        return (
            decoded(inputs.read_bytes(file, "a file with a password"), str(file)).removesuffix("\n").removesuffix("\r")
        )
    if os.environ.get(databases.PASSWORD[to.kind]) or not sys.stdin.isatty():
        return None
    return prompts.ask(f"Password for {to} (empty if none is needed): ", is_secret=True) or None
