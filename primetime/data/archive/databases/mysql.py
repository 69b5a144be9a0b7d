"""A table in MySQL or MariaDB, accessed with the client that Debian packages.

Texts are sent and received as hexadecimal digits, so no setting of the server or client can change them.
"""

from __future__ import annotations

import os
import shutil
import subprocess
from collections.abc import Iterable, Iterator, Sequence

from primetime.core.processes.subprocesses import dies_with_parent
from primetime.core.waiting import stretch
from primetime.data.archive.databases.address import Address, failure
from primetime.data.archive.databases.table import Row, fingerprint_sql, names, require_shape

CLIENTS = ("mariadb", "mysql")
# `data` is text: MySQL's JSON type rounds long numbers, and MariaDB's rejects JSON nested deeper than 32 levels.
COLUMNS = {
    "show_id": "varchar",
    "id": "char",
    "pos_ms": "int",
    "viewer": "longtext",
    "type": "longtext",
    "data": "longtext",
    "verified": "tinyint",
    "received_ms": "bigint",
}
CREATE_TABLE = """CREATE TABLE {table} (
    show_id VARCHAR(63) CHARACTER SET ascii COLLATE ascii_bin NOT NULL,
    id CHAR(26) CHARACTER SET ascii COLLATE ascii_bin NOT NULL,
    pos_ms INT NOT NULL, viewer LONGTEXT, type LONGTEXT NOT NULL, data LONGTEXT, verified BOOLEAN, received_ms BIGINT,
    PRIMARY KEY (show_id, id)
) ENGINE=InnoDB DEFAULT CHARACTER SET utf8mb4 COLLATE utf8mb4_bin"""
SESSION = "SET SESSION sql_mode = 'STRICT_ALL_TABLES'"
# approximate bytes; servers reject statements larger than max_allowed_packet, which is at least 16 MB
STATEMENT = 1 << 20
CONNECT_S = 10


class MysqlTable:
    """A table in MySQL. Each call runs the client once, with a new connection."""

    def __init__(self, address: Address, table: str, password: str | None) -> None:
        self._address, self._name = address, table
        *schema, self._own_name = names(table)
        self._schema = text(schema[0]) if schema else "DATABASE()"
        self._table = ".".join(f"`{name}`" for name in names(table))
        self._environment = {**os.environ, **({"MYSQL_PWD": password} if password else {})}
        self._columns = list(COLUMNS)

    def prepare(self) -> bool:
        columns = self._run(
            "SELECT column_name, data_type, column_key = 'PRI' FROM information_schema.columns "
            f"WHERE table_schema = {self._schema} AND table_name = {text(self._own_name)} ORDER BY ordinal_position"
        )
        if columns:
            self._columns = require_shape(
                self._name, {name: (type_.lower(), key == "1") for name, type_, key in columns}, COLUMNS
            )
        else:
            self._run(CREATE_TABLE.format(table=self._table))
        return self._columns == list(COLUMNS)

    def fingerprints(self, show: str, after: str, last: str | None) -> Sequence[tuple[str, str]]:
        until = "" if last is None else f" AND id <= {text(last)}"
        found = self._run(
            f"SELECT hex(id), {fingerprint_sql('data', self._columns)} FROM {self._table} "
            f"WHERE show_id = {text(show)} AND id > {text(after)}{until}"
        )
        return [(bytes.fromhex(event_id).decode(), fingerprint) for event_id, fingerprint in found]

    def replace(self, show: str, ids: Sequence[str], rows: Sequence[Row]) -> None:
        removal = f"DELETE FROM {self._table} WHERE show_id = {text(show)} AND id IN"
        into = f"INSERT INTO {self._table} ({', '.join(self._columns)}) VALUES"
        values = (f"({', '.join(map(text, (show, *row)[: len(self._columns)]))})" for row in rows)
        removals = [f"{removal} ({some})" for some in _joined(map(text, ids))]
        additions = [f"{into} {some}" for some in _joined(values)]
        self._run("START TRANSACTION", *removals, *additions, "COMMIT")

    def _run(self, *statements: str) -> list[list[str]]:
        """Run statements and return their rows. Raises PrimetimeError with the message of the server or client."""
        program = next(filter(shutil.which, CLIENTS), CLIENTS[0])
        connection = {"host": self._address.host, "port": self._address.port, "user": self._address.user}
        if self._address.host.startswith("/"):
            connection = {"socket": self._address.host, "user": self._address.user}
        elif self._address.port:
            connection["protocol"] = "tcp"  # otherwise the client uses a socket for `localhost` and ignores the port
        options = [f"--{name}={value}" for name, value in connection.items() if value]
        modes = [
            "--batch",
            *("--skip-force", "--skip-table", "--skip-safe-updates"),  # whatever ~/.my.cnf says
            "--skip-column-names",
            "--default-character-set=utf8mb4",
            f"--connect-timeout={stretch(CONNECT_S):.0f}",
        ]
        result = subprocess.run(
            dies_with_parent(
                [program, *modes, "--max-allowed-packet=1G", *options, f"--database={self._address.database}"]
            ),
            input="".join(f"{statement};\n" for statement in (SESSION, *statements)).encode(),
            env=self._environment,
            capture_output=True,
            check=False,
        )
        if result.returncode:
            lines = result.stderr.decode(errors="replace").strip().splitlines()
            errors = [line for line in lines if line.startswith("ERROR")]
            last_line = lines[-1] if lines else "no answer"
            raise failure(self._address, errors[0] if errors else last_line)
        return [line.split("\t") for line in result.stdout.decode().splitlines()]


def text(value: str | int | None) -> str:
    """Return an SQL literal."""
    if isinstance(value, int):
        return f"{value:d}"
    return "NULL" if value is None else f"_utf8mb4 X'{value.encode().hex()}'"


def _joined(values: Iterable[str]) -> Iterator[str]:
    """Join values with commas into lists of about STATEMENT bytes."""
    some: list[str] = []
    size = 0
    for value in values:
        some.append(value)
        size += len(value)
        if size > STATEMENT:
            yield ", ".join(some)
            some, size = [], 0
    if some:
        yield ", ".join(some)
