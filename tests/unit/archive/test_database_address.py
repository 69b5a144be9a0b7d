"""Addresses of databases, and mistakes that are reported before anything is read."""

import subprocess
import sys
from pathlib import Path

import pytest

from primetime.cli.warehouse_copy import password_of
from primetime.core.errors import UsageError
from primetime.core.paths import REPO
from primetime.data.archive.databases.address import Address, address
from primetime.data.archive.databases.table import names


@pytest.mark.parametrize(
    ("text", "found"),
    [
        ("postgresql://me@db.example/tv", Address("postgresql", "me", "db.example", None, "tv")),
        ("postgres://db.example:6432/tv", Address("postgresql", "", "db.example", 6432, "tv")),
        ("mariadb://me%40tv@[2001:db8::1]:3307/tv", Address("mysql", "me@tv", "2001:db8::1", 3307, "tv")),
        ("mysql://me@%2Frun%2FMy.sock/tv", Address("mysql", "me", "/run/My.sock", None, "tv")),
    ],
)
def test_an_address_is_read(text: str, found: Address) -> None:
    assert address(text) == found


@pytest.mark.parametrize(
    "text", ["mysql://me:hunter2@db/tv", "mysql://me:hunter2/@db/tv", "mysql://me@db", "mysql://me@db:99999/tv"]
)
def test_an_invalid_address_is_not_repeated_in_the_message(text: str) -> None:
    with pytest.raises(UsageError) as refused:
        address(text)
    assert "hunter2" not in str(refused.value) and text not in str(refused.value)


@pytest.mark.parametrize("table", ["", "a b", "a.b.c", 'a"; DROP TABLE b; --', "1a"])
def test_a_table_has_a_plain_name(table: str) -> None:
    with pytest.raises(UsageError, match="is not a valid table name"):
        names(table)


def test_a_password_is_the_only_line_of_its_file(tmp_path: Path) -> None:
    (tmp_path / "password").write_bytes("\ufeffof a t\u00e9st \r\n".encode())
    assert password_of(address("mysql://me@db/tv"), tmp_path / "password") == "of a tést "


@pytest.mark.parametrize(
    ("options", "message"),
    [
        (["--to", "postgresql://me:hunter2@db/tv"], "leave it out"),
        (["--to", "postgresql://me@db/tv", "--csv"], "are for files, not for databases"),
        (["--to", "folder", "--table", "a"], "are for a database"),
    ],
)
def test_a_mistake_is_reported_before_a_topology_is_read(options: list[str], message: str) -> None:
    command = [sys.executable, "-m", "primetime", "warehouse", "export", "quiz-1", "-t", "no-such", *options]
    done = subprocess.run(command, cwd=REPO, capture_output=True, text=True)
    assert done.returncode == 2 and message in done.stderr and "hunter2" not in done.stderr
