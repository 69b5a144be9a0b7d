"""A table in PostgreSQL."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from contextlib import closing, contextmanager
from typing import TYPE_CHECKING, Any

from primetime.core.errors import UsageError
from primetime.core.waiting import stretch
from primetime.data.archive.databases.address import Address, failure
from primetime.data.archive.databases.table import Row, fingerprint_sql, names, require_shape

if TYPE_CHECKING:
    from psycopg import Connection

COLUMNS = {
    "show_id": "text",
    "id": "text",
    "pos_ms": "integer",
    "viewer": "text",
    "type": "text",
    "data": "jsonb",
    "verified": "boolean",
    "received_ms": "bigint",
}
CREATE_TABLE = """CREATE TABLE {table} (
    show_id text NOT NULL, id text COLLATE "C" NOT NULL, pos_ms integer NOT NULL,
    viewer text, type text NOT NULL, data jsonb, verified boolean, received_ms bigint, PRIMARY KEY (show_id, id))"""
SHAPE = """SELECT attname, format_type(atttypid, atttypmod), COALESCE(attnum = ANY(indkey), false)
    FROM pg_attribute LEFT JOIN pg_index ON indrelid = attrelid AND indisprimary
    WHERE attrelid = to_regclass(%s) AND attnum > 0 AND NOT attisdropped ORDER BY attnum"""
CONNECT_S = 10


@contextmanager
def postgresql(address: Address, table: str, password: str | None) -> Iterator[PostgresqlTable]:
    """Connect and yield the table. PostgreSQL's errors become PrimetimeError."""
    import psycopg  # imported late: not needed for files

    quoted = ".".join(f'"{name}"' for name in names(table))
    given = {"host": address.host, "port": address.port, "user": address.user, "password": password}
    try:
        with closing(
            psycopg.connect(
                dbname=address.database,
                connect_timeout=round(stretch(CONNECT_S)),
                client_encoding="UTF8",
                autocommit=True,
                **{name: value for name, value in given.items() if value},  # type: ignore[arg-type]
            )
        ) as connection:
            yield PostgresqlTable(connection, table, quoted)
    except psycopg.Error as error:
        said = error.diag.message_primary or (str(error).strip() or type(error).__name__).splitlines()[-1]
        raise failure(address, said) from error


class PostgresqlTable:
    def __init__(self, connection: Connection[Any], name: str, quoted: str) -> None:
        self._connection, self._name, self._table = connection, name, quoted
        self._columns = list(COLUMNS)

    def prepare(self) -> bool:
        encoding = self._connection.info.parameter_status("server_encoding")
        if encoding != "UTF8":
            raise UsageError(
                f"the database's encoding is {encoding}, which cannot store all texts",
                hint="use a database created with ENCODING 'UTF8'",
            )
        columns = self._connection.execute(SHAPE, [self._table]).fetchall()
        if columns:
            self._columns = require_shape(
                self._name, {name: (type_, is_key) for name, type_, is_key in columns}, COLUMNS
            )
        else:
            self._connection.execute(CREATE_TABLE.format(table=self._table).encode())
        return self._columns == list(COLUMNS)

    def fingerprints(self, show: str, after: str, last: str | None) -> Sequence[tuple[str, str]]:
        found = fingerprint_sql("data::text", self._columns)
        question = f"SELECT id, {found} FROM {self._table} WHERE show_id = %s AND id > %s"
        if last is None:
            return self._connection.execute(question.encode(), [show, after]).fetchall()
        return self._connection.execute(f"{question} AND id <= %s".encode(), [show, after, last]).fetchall()

    def replace(self, show: str, ids: Sequence[str], rows: Sequence[Row]) -> None:
        into = f"COPY {self._table} ({', '.join(self._columns)}) FROM STDIN"
        with self._connection.transaction(), self._connection.cursor() as cursor:
            if ids:
                cursor.execute(f"DELETE FROM {self._table} WHERE show_id = %s AND id = ANY(%s)".encode(), [show, ids])
            with cursor.copy(into.encode()) as copy:
                for row in rows:
                    copy.write_row((show, *row)[: len(self._columns)])
