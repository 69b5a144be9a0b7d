"""Copies a show into another database with exactly its events, also after a kill, with real PostgreSQL and MariaDB."""

import json
import subprocess
import sys
from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager, contextmanager
from pathlib import Path
from typing import Any, NamedTuple
from urllib.parse import quote

import msgspec
import pytest

from primetime.agents.audience.settle import settle
from primetime.cli.warehouse_copy import EVENTS, export
from primetime.core.errors import PrimetimeError, UsageError
from primetime.core.terminal.console import Console
from primetime.data.archive.databases.address import Address, address
from primetime.data.archive.databases.copying import ROWS
from tests.support.broadcasts import config, deliver, event, votes
from tests.support.servers import mariadb_server
from tests.support.servers.postgres_server import PORT, PostgresServer
from tests.support.waiting import wait_for

pytestmark = pytest.mark.release

SHOW = "quiz-1"
NESTED: Any = "deep"
for _ in range(60):
    NESTED = [NESTED]
TEXTS = [
    "",
    " ",
    "a\tb\nc\r\nd\re",
    "\\N",
    "\\",
    'it\'s "quoted"; --',
    "NULL",
    "ünï 🎉 你好",
    "a ",
    "x" * 200_000,
    "\x01\x7f\x1a",
]
SELECTED = (
    "SELECT id, pos_ms, viewer, type, data::text, verified, received_ms FROM {table} "
    "WHERE show_id = '{show}' ORDER BY id"
)

COPYING = """
import json, sys
from primetime.data.archive.databases.address import Address
from primetime.cli.warehouse_copy import export
from primetime.core.terminal.console import Console
source, show, to, password = json.load(sys.stdin)
export(source, show, Address(*to), None, password, Console())
"""


class Other(NamedTuple):
    """Another database."""

    to: Address
    password: str
    rows: Callable[[str], list[tuple[Any, ...]]]  # of a show, by id
    run: Callable[[str], object]
    transaction: Callable[[str], AbstractContextManager[None]]  # has done this, and is rolled back in the end
    blocked: Callable[[], bool]  # whether another transaction waits for it


@pytest.fixture(scope="module")
def server() -> Iterator[PostgresServer]:
    """A warehouse with two shows, the first with what is hard to pass on."""
    server = PostgresServer()
    hard = [event(number, SHOW, text, text or "?", text=text) for number, text in enumerate(TEXTS)]
    hard += [
        event(100, SHOW, None, "vote"),
        event(101, SHOW, "anna", "vote", long=10**60, small=1e-30, nested=NESTED, a=None, **{"": [{}, [], True]}),
    ]
    many = [event(1000 + number, SHOW, f"viewer {number}", "vote", number, choice="a") for number in range(3 * ROWS)]
    deliver(server, [*hard, *many, *votes(anna="2")])
    with server.connect() as connection:
        connection.execute(
            "UPDATE events SET verified = pos_ms % 3 = 1, received_ms = 1e12 + pos_ms WHERE pos_ms % 3 > 0"
        )
    with server.connect("postgres", dbname="postgres") as connection:
        connection.execute("CREATE DATABASE other TEMPLATE template0 OWNER app")
    yield server
    server.remove()


@pytest.fixture(scope="module")
def source(server: PostgresServer, tmp_path_factory: pytest.TempPathFactory) -> Callable[[str], list[str]]:
    """The command that prints a show's events, as the warehouse's host has it."""
    folder = tmp_path_factory.mktemp("shows")
    declared = config(server, folder / "files")
    settle(declared, [SHOW, "quiz-2"])
    (folder / "config").write_bytes(msgspec.json.encode(declared, enc_hook=str))
    program = [sys.executable, "-m", "primetime.agents.audience", "ask", "--config", str(folder / "config")]
    return lambda show: [*program, EVENTS.format(show=show)]


@pytest.fixture(scope="module")
def mariadb() -> Iterator[mariadb_server.MariadbServer]:
    mariadb = mariadb_server.MariadbServer()
    yield mariadb
    mariadb.remove()


@pytest.fixture(params=["postgresql", pytest.param("mysql", marks=pytest.mark.release)])
def other(request: pytest.FixtureRequest) -> Other:
    """Without a table."""
    made = of_postgresql if request.param == "postgresql" else of_mariadb
    other: Other = made(request.getfixturevalue("server" if request.param == "postgresql" else "mariadb"))
    other.run("DROP TABLE IF EXISTS primetime_events")
    return other


def of_postgresql(server: PostgresServer) -> Other:
    def run(sql: str) -> list[tuple[Any, ...]]:
        with server.connect("app", dbname="other") as connection:
            asked = connection.execute(sql.encode())
            return asked.fetchall() if asked.description else []

    @contextmanager
    def transaction(sql: str) -> Iterator[None]:
        with server.connect("app", dbname="other") as connection, connection.transaction(force_rollback=True):
            connection.execute(sql.encode())
            yield

    return Other(
        address(f"postgresql://app@{quote(str(server.folder), safe='')}:{PORT}/other"),
        server.password,
        lambda show: run(SELECTED.format(table="primetime_events", show=show)),
        run,
        transaction,
        lambda: bool(run("SELECT 1 FROM pg_locks WHERE NOT granted")),
    )


def of_mariadb(mariadb: mariadb_server.MariadbServer) -> Other:
    def rows(show: str) -> list[tuple[Any, ...]]:
        texts = "hex(viewer), hex(type), hex(data), verified, received_ms"
        found = mariadb.invoke(
            f"SELECT id, pos_ms, {texts} FROM other.primetime_events WHERE show_id = '{show}' ORDER BY id"
        )
        return [
            (
                event_id,
                int(pos_ms),
                *(None if text == "NULL" else bytes.fromhex(text).decode() for text in others),
                *(None if number == "NULL" else int(number) for number in (verified, received_ms)),
            )
            for event_id, pos_ms, *others, verified, received_ms in found
        ]

    return Other(
        address(f"mysql://exporter@127.0.0.1:{mariadb.port}/other"),
        mariadb_server.PASSWORD,
        rows,
        lambda sql: mariadb.invoke(f"USE other; {sql}"),
        lambda sql: mariadb.transaction(f"USE other; {sql}"),
        lambda: bool(mariadb.invoke("SELECT 1 FROM information_schema.innodb_trx WHERE trx_state = 'LOCK WAIT'")),
    )


def stored(server: PostgresServer, show: str) -> list[tuple[Any, ...]]:
    with server.connect() as connection:
        return connection.execute(SELECTED.format(table="events", show=show).encode()).fetchall()


def exported(other: Other, source: list[str], capsys: pytest.CaptureFixture[str], show: str = SHOW) -> dict[str, Any]:
    """What the verb says that it did."""
    capsys.readouterr()
    found = export(source, show, other.to, None, other.password, Console())
    output = capsys.readouterr()
    assert other.password not in output.out + output.err + str(found)
    return found


def test_a_table_has_exactly_the_shows_events(
    server: PostgresServer, source: Callable[[str], list[str]], other: Other, capsys: pytest.CaptureFixture[str]
) -> None:
    wanted = stored(server, SHOW)
    assert len(wanted) == len(TEXTS) + 2 + 3 * ROWS
    exported(other, source("quiz-2"), capsys, "quiz-2")
    assert exported(other, source(SHOW), capsys)["written"] == len(wanted)
    assert other.rows(SHOW) == wanted

    assert exported(other, source(SHOW), capsys)["written"] == 0

    changed, gone = wanted[5][0], wanted[-1][0]
    other.run(f"UPDATE primetime_events SET viewer = NULL WHERE id = '{changed}'")
    other.run(f"UPDATE primetime_events SET id = '7ZZZZZZZZZZZZZZZZZZZZZZZZZ' WHERE id = '{gone}'")
    found = exported(other, source(SHOW), capsys)
    assert (found["events"], found["written"], found["removed"]) == (len(wanted), 2, 1)
    assert other.rows(SHOW) == wanted
    assert other.rows("quiz-2") == stored(server, "quiz-2")


def test_a_table_of_version_0_6_0_works_without_receipts(server, source, other, capsys) -> None:
    def written(command: list[str]) -> int:
        return exported(other, command, capsys, "quiz-2")["written"]

    assert written(source("quiz-2"))
    other.run("ALTER TABLE primetime_events DROP verified, DROP received_ms; DELETE FROM primetime_events")
    assert [written(source("quiz-2")) for _ in range(2)] == [1, 0]
    other.run("ALTER TABLE primetime_events ADD verified boolean, ADD received_ms bigint")
    assert written(source("quiz-2")) == 1
    assert other.rows("quiz-2") == stored(server, "quiz-2")


def test_a_killed_copy_continues_where_it_stopped(
    server: PostgresServer,
    source: Callable[[str], list[str]],
    other: Other,
    capsys: pytest.CaptureFixture[str],
    tmp_path: Path,
) -> None:
    """Killed in the middle of its second transaction, which waits for a row that another one has."""
    exported(other, source("quiz-2"), capsys, "quiz-2")  # makes the table
    wanted = stored(server, SHOW)
    given = [source(SHOW), SHOW, list(vars(other.to).values()), other.password]
    (tmp_path / "given").write_text(json.dumps(given))
    taken = (
        "INSERT INTO primetime_events (show_id, id, pos_ms, type) "
        f"VALUES ('{SHOW}', '{wanted[ROWS + ROWS // 2][0]}', 0, '')"
    )
    with other.transaction(taken), (tmp_path / "given").open() as stdin, (tmp_path / "log").open("wb") as log:
        copying = subprocess.Popen([sys.executable, "-c", COPYING], stdin=stdin, stdout=log, stderr=log)
        try:
            wait_for(other.blocked, "it waits for the row")
        finally:
            copying.kill()
            copying.wait()
        assert other.rows(SHOW) == wanted[:ROWS]
    assert exported(other, source(SHOW), capsys)["written"] == len(wanted) - ROWS
    assert other.rows(SHOW) == wanted


def test_an_incomplete_source_removes_nothing(
    source: Callable[[str], list[str]], other: Other, capsys: pytest.CaptureFixture[str]
) -> None:
    exported(other, source(SHOW), capsys)
    before = other.rows(SHOW)
    printed = subprocess.run(source(SHOW), capture_output=True, check=True).stdout
    for size in (printed.index("🎉".encode()) + 2, len(printed) - 100_000):
        cut = ["sh", "-c", f'"$@" | head -c {size}; echo the line broke >&2; exit 255', "sh", *source(SHOW)]
        with pytest.raises(PrimetimeError, match="the line broke"):
            exported(other, cut, capsys)
    *program, question = source(SHOW)
    with pytest.raises(PrimetimeError, match="is not sorted by event id"):
        exported(other, [*program, f"{question} ORDER BY id DESC"], capsys)
    with pytest.raises(PrimetimeError, match=r"quiz-9 has no file yet: .*audience settle quiz-9"):
        exported(other, source("quiz-9"), capsys, "quiz-9")
    assert other.rows(SHOW) == before


def test_a_table_with_other_columns_is_not_changed(
    source: Callable[[str], list[str]], other: Other, capsys: pytest.CaptureFixture[str]
) -> None:
    other.run("CREATE TABLE primetime_events (id integer)")
    with pytest.raises(UsageError, match=r"has other columns \(id int.*--table"):
        exported(other, source(SHOW), capsys)


def test_a_wrong_password_is_reported_without_showing_it(source: Callable[[str], list[str]], other: Other) -> None:
    with pytest.raises(
        PrimetimeError, match=r"give the right password with --password-file or in (PGPASSWORD|MYSQL_PWD)"
    ) as refused:
        export(source(SHOW), SHOW, other.to, None, "hunter2", Console())
    assert "hunter2" not in str(refused.value)
