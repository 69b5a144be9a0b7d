"""Queries the warehouse, compares it with HBase, and adds missing events."""

from __future__ import annotations

import os
import subprocess
import tempfile
from collections.abc import Callable, Iterable, Iterator, Sequence
from contextlib import closing, contextmanager, nullcontext, suppress
from functools import partial
from pathlib import Path
from typing import Any, NamedTuple

import psycopg

from primetime.core import program
from primetime.core.errors import PrimetimeError, UsageError
from primetime.core.messages.progress import Reporter
from primetime.core.plurals import plural
from primetime.core.processes import job_calls
from primetime.data.storage.polls import in_hbase, in_warehouse
from primetime.inventory.clients.answering import using
from primetime.inventory.clients.hbase import hbase_of
from primetime.inventory.clients.warehouse import held_cursor, libpq_host, warehouse_of
from primetime.inventory.model import Inventory
from primetime.jobs.marker import beside_data
from primetime.providers.doctor import prerequisites
from primetime.rolespec.settings import value
from primetime.shows.erasure.erase_again import applying_new_erasures
from primetime.shows.ledger.warehouse import check, rebuild
from primetime.shows.ledger.warehouse.check import Comparison
from primetime.topology.shows.series import calendar_entries
from primetime.workflows.guards.changing import changing

READER = "reader"


class RefillResult(NamedTuple):
    """The events added to each show, older shows that only HBase has, and the shows that still have gaps."""

    added: dict[str, int]
    older: list[str]
    gaps: list[str]
    is_complete: bool


@contextmanager
def query(
    inventory: Inventory, question: str, *, streams: bool = False
) -> Iterator[tuple[list[str], Iterable[Sequence[Any]]]]:
    """The columns and rows of one query. Raises UsageError if PostgreSQL rejects it.

    With `streams`, the rows are fetched as they are read. PostgreSQL then uses only one core.
    """
    with warehouse_of(inventory, READER) as postgres, held_cursor(postgres) as cursor:
        try:
            asked = None
            if streams:
                with suppress(psycopg.errors.SyntaxError, psycopg.NotSupportedError):  # not one SELECT, such as SHOW
                    asked = cursor.execute(question.encode())
            rows = asked or postgres.execute(question.encode())
            head = [column.name for column in rows.description or ()]
            yield head, rows if head else ()
        except psycopg.errors.QueryCanceled as error:
            raise PrimetimeError("the query timed out", hint="limit it, or raise warehouse_reader_timeout_s") from error
        except psycopg.OperationalError:
            raise
        except psycopg.Error as error:
            raise UsageError(f"PostgreSQL: {error.diag.message_primary or error}") from error


def psql(inventory: Inventory) -> int:
    """Run psql with the read-only login. Its password is in a temporary file that only this user can read."""
    prerequisites.require(prerequisites.missing({"psql": "postgresql-client"}), "warehouse sql")
    host, port = using(inventory, "warehouse").endpoint("warehouse", "postgresql")
    with warehouse_of(inventory, READER) as postgres:  # finds the password that the host has
        password = postgres.info.password.replace("\\", "\\\\").replace(":", "\\:")
    with tempfile.TemporaryDirectory() as folder:
        file = Path(folder) / "password"
        file.touch(mode=0o600)
        file.write_text(f"*:*:*:*:{password}\n")
        where = f"host={libpq_host(host, port)} port={port} user={READER} dbname=warehouse"
        return subprocess.run(["psql", where], env={**os.environ, "PGPASSFILE": str(file)}).returncode


@beside_data("warehouse")
def compare(inventory: Inventory, show: str, reporter: Reporter) -> Comparison:
    """Compare a show with HBase."""
    with warehouse_of(inventory) as postgres:
        if (
            postgres.execute("SELECT FROM shows WHERE show_id = %s AND dropped IS NOT NULL", [show]).fetchone()
            is not None
        ):
            raise PrimetimeError(
                f"the warehouse has dropped {show}, since it keeps only the newest shows",
                hint=f"restore it with {program.command('warehouse', 'rebuild', show)}",
            )
        with reporter.stage("check"):
            return check.check(postgres, lambda: hbase_of(inventory), show, reporter.progress)


def refill(
    inventory: Inventory, show: str | None, reporter: Reporter, on_compared: Callable[[Comparison], None]
) -> RefillResult:
    """Add missing events to one show, or to all recent shows that lack some."""
    added, is_complete = {}, True
    with (
        changing(inventory.topology, "warehouse rebuild"),
        closing(hbase_of(inventory)) as hbase,
        applying_new_erasures(inventory, hbase, reporter.progress),
    ):
        shows, older = [show or ""], list[str]()
        if not show:
            shows, older = find_incomplete(inventory, reporter)
        for name in shows:
            added[name], comparison = _rebuild_show(inventory, name, reporter)
            on_compared(comparison)
            is_complete = is_complete and comparison.is_complete
        return RefillResult(added, older, _close_gaps(inventory, show or ""), is_complete)


def find_incomplete(inventory: Inventory, reporter: Reporter) -> tuple[list[str], list[str]]:
    """The recent shows that lack events, and the older ones that only HBase has."""
    keep_shows = value("warehouse", "keep_shows", inventory.topology.settings)
    return _find_incomplete(inventory, keep_shows, reporter)


@beside_data("warehouse")
def _find_incomplete(inventory: Inventory, keep_shows: int, reporter: Reporter) -> tuple[list[str], list[str]]:
    connect, calendar = partial(hbase_of, inventory), calendar_entries(inventory.topology)
    with warehouse_of(inventory) as postgres, reporter.stage("compare"):
        return rebuild.incomplete_shows(postgres, connect, keep_shows, reporter.progress, calendar)


@beside_data("warehouse")
def _rebuild_show(inventory: Inventory, show: str, reporter: Reporter) -> tuple[int, Comparison]:
    """As a job this may outlive its command, so it then applies new erasures itself."""
    connect = partial(hbase_of, inventory)
    with (
        closing(connect()) as hbase,
        applying_new_erasures(inventory, hbase, reporter.progress) if job_calls.command else nullcontext(),
        warehouse_of(inventory) as postgres,
    ):
        with reporter.stage("rebuild"):
            added = rebuild.rebuild(postgres, show, rebuild.stored_lines(connect, show), reporter.progress)
        reporter.print(f"{show}: added {plural(added, 'event')} from HBase")
        with reporter.stage("check"):
            return added, check.check(postgres, connect, show, reporter.progress)


@beside_data("warehouse")
def _close_gaps(inventory: Inventory, show: str) -> list[str]:
    """Also copy the results of polls. Returns the shows that still have gaps."""
    with closing(hbase_of(inventory)) as hbase, warehouse_of(inventory) as postgres:
        in_warehouse.copy_results(postgres, in_hbase.read(hbase, show))
        return sorted(rebuild.close_gaps(postgres, hbase))
