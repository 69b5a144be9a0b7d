"""PostgreSQL client of the warehouse for the controlling machine."""

from __future__ import annotations

import json
import math
import shlex
import subprocess
from collections.abc import Iterator
from contextlib import closing, contextmanager, suppress
from typing import TYPE_CHECKING, Any, cast

from primetime.core import connections, program
from primetime.core.errors import PrimetimeError, UsageError
from primetime.core.messages.progress import Progress
from primetime.core.processes.job_calls import on_controller
from primetime.core.processes.subprocesses import dies_with_parent
from primetime.core.waiting import stretch
from primetime.inventory.clients import passwords
from primetime.inventory.clients.answering import answering, using
from primetime.inventory.model import Inventory

if TYPE_CHECKING:
    import psycopg

PROGRAM = "/opt/primetime/bin/audience"  # roles/warehouse/audience.py writes it
CONNECT_S = 10
FETCH_ROWS = 5000
MAX_DIGITS = 4000  # Python refuses integers with more than 4,300 digits, but phones may send them


@contextmanager
def warehouse_of(inventory: Inventory, login: str = "controller") -> Iterator[psycopg.Connection[Any]]:
    """A connection to the topology's warehouse, in autocommit mode. UsageError if there is none.

    Errors of PostgreSQL are raised as PrimetimeError, or as HostsDown if its host does not answer.
    """
    import psycopg  # imported late: topologies without a warehouse need nothing of it
    from psycopg.types.json import set_json_loads

    host, port = _find_endpoint(inventory)
    wait_s = round(stretch(CONNECT_S))
    try:
        reached_at = libpq_host(host, port)
    except PrimetimeError:
        _require_answer(inventory)
        raise
    where = f"host={reached_at} port={port} dbname=warehouse user={login} connect_timeout={wait_s}"
    try:
        with closing(_log_in(where, inventory, cast(passwords.Name, f"warehouse_{login}"))) as connection:
            set_json_loads(loads, connection)
            yield connection
    except psycopg.OperationalError as error:
        _require_answer(inventory)
        lines = str(error).strip().splitlines()
        reason = next((line.partition("FATAL:")[2].strip() for line in lines if "FATAL:" in line), lines[-1])
        raise PrimetimeError(
            f"PostgreSQL at {host}: {reason}", hint=f"check {program.command('status')}, then run the command again"
        ) from error


@on_controller
def _require_answer(inventory: Inventory) -> None:
    """Raise HostsDown if the warehouse's host does not answer."""
    using(inventory, "warehouse").running("warehouse")


def held_cursor(postgres: psycopg.Connection[Any]) -> psycopg.ServerCursor[Any]:
    """A cursor whose whole result PostgreSQL keeps. A slow reader holds no lock and meets no timeout."""
    postgres.execute("SET cursor_tuple_fraction = 1")  # plan for all rows
    cursor = postgres.cursor("result", scrollable=False, withhold=True)
    cursor.itersize = FETCH_ROWS
    return cursor


def _log_in(where: str, inventory: Inventory, secret: passwords.Name) -> psycopg.Connection[Any]:
    """Connect with the secret's value, or with an earlier one if no converge has applied it yet."""
    import psycopg

    try:
        return psycopg.connect(where, password=passwords.read_current(inventory, secret), autocommit=True)
    except psycopg.OperationalError as error:
        if "password authentication failed" in str(error):  # libpq gives no SQLSTATE for a failed connection
            for password in passwords.read_earlier(inventory, secret):
                with suppress(psycopg.OperationalError):
                    return psycopg.connect(where, password=password, autocommit=True)
        raise


def _find_endpoint(inventory: Inventory) -> tuple[str, int]:
    """PostgreSQL's address and port. UsageError if the topology has no warehouse, or it was not started."""
    topology = inventory.topology
    if not topology.in_group("warehouse") and "warehouse" in topology.optional:
        topology.require_hosts("the warehouse", "--with", "warehouse")
        raise UsageError(
            f"the warehouse of {topology.name} is optional, and was not started",
            hint=f"run {topology.command('up', '--with', 'warehouse')}, then {topology.command('converge')}",
        )
    return inventory.endpoint("warehouse", "postgresql")


def libpq_host(address: str, port: int) -> str:
    """The `host` of a connection string: the address, or the folder of the socket that ssh forwards to it."""
    try:
        path = connections.socket_path((address, port))
    except OSError as error:
        raise PrimetimeError(f"PostgreSQL at {address}: {error}", hint=f"check {program.command('status')}") from error
    return str(path.parent) if path else address


def loads(text: str | bytes) -> Any:
    """Parse the `data` of events. Numbers that are too large for Python stay text."""
    return json.loads(
        text,
        parse_int=lambda digits: int(digits) if len(digits) < MAX_DIGITS else digits,
        parse_float=lambda digits: float(digits) if math.isfinite(float(digits)) else digits,
    )


def audience_command(inventory: Inventory, *words: str) -> list[str]:
    """Command line that runs the warehouse's `audience` program on its host over SSH (primetime/agents/audience)."""
    _find_endpoint(inventory)
    node = answering(inventory, "warehouse")[0].name
    return inventory.host(node).command(shlex.join([PROGRAM, *words]))


def run_job(inventory: Inventory, words: list[str], progress: Progress) -> dict[str, Any]:
    """Settle shows on the warehouse host, and return the job's result."""
    command, complaint = dies_with_parent(audience_command(inventory, "settle", "--json", *words)), ""
    with subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True) as process:
        assert process.stdout and process.stderr
        for complaint in process.stderr:
            progress(complaint.strip())
        output = process.stdout.read()
    if not output and process.returncode > 128:  # a signal, or ssh's 255
        raise PrimetimeError(
            f"the job on the warehouse host was killed, or its connection lost (last line: {complaint.strip()})",
            hint="if the host is up, give it more memory, or lower warehouse_audience_memory_mb",
        )
    if not output:
        raise PrimetimeError(
            complaint.strip() or f"the job on the warehouse host exited with code {process.returncode}"
        )
    return dict(json.loads(output))
