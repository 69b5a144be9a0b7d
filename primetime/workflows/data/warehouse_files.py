"""Reads and exports the files of finished shows, which are on the warehouse host."""

from __future__ import annotations

import csv
import io
import subprocess
import sys
import tempfile
from collections.abc import Iterator, Sequence
from contextlib import AbstractContextManager, ExitStack, contextmanager, nullcontext
from typing import Any, BinaryIO

import psycopg

from primetime.core import notices, program
from primetime.core.errors import PrimetimeError
from primetime.core.event import DRILL_SHOW
from primetime.core.messages.progress import Reporter
from primetime.core.plurals import plural
from primetime.core.processes.subprocesses import dies_with_parent
from primetime.core.records.verdict import Verdict
from primetime.data.archive.databases import address as databases
from primetime.data.archive.databases.address import Address
from primetime.data.archive.databases.copying import Copied, copy
from primetime.data.archive.databases.mysql import MysqlTable
from primetime.data.archive.databases.postgresql import postgresql
from primetime.data.archive.databases.table import Row, Table
from primetime.data.archive.known_folders import writing_to
from primetime.data.archive.places import open_destination, warn_of_versions
from primetime.data.storage.warehouse import csv_output
from primetime.inventory.clients.answering import answering
from primetime.inventory.clients.warehouse import audience_command, warehouse_of
from primetime.inventory.model import Inventory
from primetime.shows.ledger.warehouse import status
from primetime.topology.shows import series
from primetime.workflows.data.archive import hadoop_of

MAX_NAMED = 3  # events

# `viewer IS NULL`, because CSV cannot tell an empty name from none. No ORDER BY: files are sorted by id, DuckDB keeps
# that order, and sorting again would need memory for the whole show.
EVENTS = (
    "SELECT id, pos_ms, viewer IS NULL, viewer, type, data, verified, received_ms FROM events WHERE show_id = '{show}'"
)


def export_file(
    inventory: Inventory, show: str, place: str, region: str, as_csv: bool, exact: bool, reporter: Reporter
) -> tuple[str, int]:
    """Write a show as Parquet, named like a partition for Spark, Trino and DuckDB, or as CSV.

    Returns the name and size of the file.
    """
    format_ = "csv" if as_csv else "parquet"
    to = open_destination(place, region, lambda: hadoop_of(inventory), is_private=True)
    name = f"{show}.csv" if as_csv else f"show_id={show}/events.parquet"
    with reporter.stage("export"), writing_to(to), ExitStack() as files:
        try:
            content = files.enter_context(job_file(inventory, "export", show, "--format", format_))
        except PrimetimeError as error:
            if not _lacks_file(inventory, show):
                raise
            raise PrimetimeError(str(error), f"create it with {program.command('audience', 'settle', show)}") from None
        if as_csv and not exact:
            lines = csv_output.Writer(exact=False).table(csv_output.parse(content))
            content = files.enter_context(tempfile.TemporaryFile())
            csv_output.write(lines, content)
            content.seek(0)
        to.write(name, content)
        warn_of_versions(to)
        return name, content.tell()


def _lacks_file(inventory: Inventory, show: str) -> bool:
    """Ask whether a show has no file; False without an answer. The view `events` exists only with some file."""
    quoted = show.replace("'", "''")
    sources = "duckdb_views() WHERE view_name = 'events'", f"events WHERE show_id = '{quoted}'"
    try:
        return any(_count(inventory, source) == 0 for source in sources)
    except PrimetimeError:
        return False


def _count(inventory: Inventory, source: str) -> int:
    return int(job_output(inventory, "ask", f"SELECT count(*) FROM {source}").split()[-1])


def copy_show(
    source: Sequence[str], show: str, to: Address, table: str, password: str | None, reporter: Reporter
) -> Copied:
    """Copy the events that the command `source` prints, the result of EVENTS, to another database."""
    with reporter.stage("export"), _table(to, table, password) as target:
        return copy(target, show, rows(source, show), reporter.progress)


def _table(to: Address, name: str, password: str | None) -> AbstractContextManager[Table]:
    return nullcontext(MysqlTable(to, name, password)) if to.kind == databases.MYSQL else postgresql(to, name, password)


def rows(source: Sequence[str], show: str) -> Iterator[Row]:
    """A show's events by id. The last one is yielded only after the command succeeded, since it may be truncated."""
    csv.field_size_limit(sys.maxsize)
    with tempfile.TemporaryFile() as complaints:
        with subprocess.Popen(
            dies_with_parent(source), stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=complaints
        ) as command:
            assert command.stdout is not None
            lines = csv.reader(io.TextIOWrapper(command.stdout, encoding="utf-8", errors="replace", newline=""))
            next(lines, None)
            before: list[str] | None = None
            for line in lines:
                if before:
                    yield _row(before)
                before = line
        if command.returncode:
            complaints.seek(0)
            errors = complaints.read().decode(errors="replace").strip()
            raise PrimetimeError(
                errors[-1000:] or f"the job on the warehouse host exited with code {command.returncode}"
            )
    if before is None:
        raise PrimetimeError(
            f"{show} has no file yet", hint=f"create it with {program.command('audience', 'settle', show)}"
        )
    yield _row(before)


def _row(line: list[str]) -> Row:
    event_id, pos_ms, has_no_viewer, viewer, type_, data, verified, received_ms = line
    row = Row(event_id, int(pos_ms), None if has_no_viewer == "True" else viewer, type_, data or None)
    return row._replace(verified=verified == "True", received_ms=int(received_ms)) if received_ms else row


def judge_files(inventory: Inventory, show: str | None = None) -> Verdict:
    """The verdict of "the file of the show, or of each show, has all of PostgreSQL's events". Ask before reading it.

    The events of a show that no file can have are named.
    """
    topology = inventory.topology
    try:
        with warehouse_of(inventory, "reader") as postgres:
            outdated = _outdated_shows(postgres, show)
            has_gaps = status.has_gaps(postgres, show)
            odd, ids = status.odd_events(postgres, show, MAX_NAMED) if show else (0, [])
    except PrimetimeError as error:
        return Verdict.not_proved(f"PostgreSQL may have later events, and could not be asked: {error.message}")
    if odd:
        events, more = plural(odd, "event"), ", ..." if odd > len(ids) else ""
        query = topology.command("warehouse", "sql", f"SELECT * FROM odd WHERE show_id = '{show}'")
        notices.send(f"the export lacks {events} of the table odd ({', '.join(ids)}{more}): read them with {query}")
    failures = []
    for name in outdated:
        settle = topology.command("audience", "settle", series.argument_for(topology, name))
        failures.append(f"{name} has events that are not in its file yet: run {settle}, and then this command again")
    rebuild = topology.command("warehouse", "rebuild")
    unknowns = [f"the warehouse has missed events: run {rebuild}, and then this command again"] if has_gaps else []
    return Verdict(("the files with PostgreSQL",), tuple(failures), tuple(unknowns))


def _outdated_shows(postgres: psycopg.Connection[Any], show: str | None) -> list[str]:
    unsettled = status.unsettled_shows(postgres)
    if show is None:
        return [name for name in unsettled if name != DRILL_SHOW]  # the timer writes no file of it
    return [show] if show in unsettled or status.has_unsettled_rows(postgres, show) else []


def job_output(inventory: Inventory, *words: str) -> bytes:
    """A short output of the warehouse's program. Raises PrimetimeError with its error message."""
    with job_file(inventory, *words) as file:
        return file.read()


@contextmanager
def job_file(inventory: Inventory, *words: str) -> Iterator[BinaryIO]:
    """The same for an output of any size, in a temporary file."""
    with tempfile.TemporaryFile() as file:
        command = dies_with_parent(audience_command(inventory, *words))
        done = subprocess.run(command, stdout=file, stderr=subprocess.PIPE, stdin=subprocess.DEVNULL, check=False)
        if done.returncode:
            errors = done.stderr.decode(errors="replace").strip()
            raise PrimetimeError(errors[-1000:] or f"the job on the warehouse host exited with code {done.returncode}")
        file.seek(0)
        yield file


def describe_file(inventory: Inventory, show: str) -> str:
    """Name the file of a show, whose name must be valid, with the number of its events."""
    answering(inventory, "warehouse")
    try:
        events = _count(inventory, f"events WHERE show_id = '{show}'")
    except PrimetimeError:  # a damaged or lost file can be removed too
        return f"the file of {show} (its events could not be counted)"
    return f"the file of {show} ({plural(events, 'event')})"
