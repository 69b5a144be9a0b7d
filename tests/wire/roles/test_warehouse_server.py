"""The warehouse's start script and server configuration: which PostgreSQL starts, and who must use TLS."""

import os
import shutil
import subprocess
from collections.abc import Iterator
from contextlib import ExitStack
from pathlib import Path

import psycopg
import pytest

from bench.ports import free_port
from primetime.certificates import own_authority
from primetime.converge.operations import rendered
from primetime.maintenance.replacement import DUMP_SCRIPT
from roles.warehouse.settings import Warehouse
from tests.support.servers.postgres_server import CONNECTIONS, PostgresServer
from tests.support.servers.postgres_server import programs as installed_programs


def start(folder: Path, servers: list[str], data: list[str]) -> subprocess.CompletedProcess[str]:
    """Run the script with these server versions and data folders. Version 18 is installed as a client only."""
    (folder / "programs" / "18" / "bin").mkdir(parents=True)
    (folder / "data").mkdir()
    for version in servers:
        (programs := folder / "programs" / version / "bin").mkdir(parents=True)
        for name, script in {"postgres": f'echo {version} "$(basename "$2")"', "initdb": 'mkdir "$2"'}.items():
            (programs / name).write_text(f"#!/bin/sh\n{script}\n")
            (programs / name).chmod(0o755)
    for version in data:
        (folder / "data" / version).mkdir()
    values = {"programs": folder / "programs", "data": folder / "data", "server": folder}
    script = rendered("primetime/agents/standalone/warehouse/start.sh.j2", **values).text
    return subprocess.run(["sh", "-c", script], capture_output=True, text=True)


@pytest.mark.parametrize(
    ("servers", "data", "started"),
    [(["15"], [], "15"), (["15", "17"], ["17.new"], "17"), (["15", "17"], ["15"], "15"), (["17"], ["15", "17"], "17")],
)
def test_the_version_that_has_the_data_starts(
    tmp_path: Path, servers: list[str], data: list[str], started: str
) -> None:
    assert start(tmp_path, servers, data).stdout.split() == [started, started]


def test_a_team_s_folder_with_a_date_is_no_version(tmp_path: Path) -> None:
    assert start(tmp_path, ["15"], ["15", "20261128"]).stdout.split() == ["15", "15"]


def test_no_empty_database_is_created_beside_the_data_of_another_version(tmp_path: Path) -> None:
    done = start(tmp_path, ["17"], ["15"])
    assert (done.returncode, done.stdout) == (78, "")
    assert "install postgresql-15" in done.stderr
    assert [path.name for path in (tmp_path / "data").iterdir()] == ["15"]


@pytest.fixture(scope="module")
def server() -> Iterator[PostgresServer]:
    server = PostgresServer()
    yield server
    server.remove()


def test_shippers_cannot_take_the_connections_of_other_logins(server: PostgresServer) -> None:
    with ExitStack() as stack:
        for _ in range(CONNECTIONS.shipper):
            stack.enter_context(server.connect("shipper"))
        with pytest.raises(psycopg.OperationalError, match="too many connections for role"):
            server.connect("shipper")
        for login in ("app", "reader", "controller"):
            stack.enter_context(server.connect(login))


@pytest.mark.parametrize(
    ("require_tls", "own_address", "allows_plain"),
    [(False, "127.0.0.9", True), (True, "127.0.0.9", False), (True, "127.0.0.1", True)],
)
@pytest.mark.needs("users")
def test_tls_is_offered_and_required_only_by_the_setting(
    server: PostgresServer, tmp_path: Path, require_tls: bool, own_address: str, allows_plain: bool
) -> None:
    """The client's address is 127.0.0.1. Where that is the server's own, it stands for a connection through ssh."""
    authority, settings = own_authority.authority(tmp_path), Warehouse(port=free_port(), require_tls=require_tls)
    files = {
        "certificate.pem": authority.issue(["127.0.0.1"], 1),
        "pg_ident.conf": rendered("templates/warehouse/pg_ident.conf").text,
        "pg_hba.conf": rendered("templates/warehouse/pg_hba.conf", warehouse=settings, address=own_address).text,
        "postgresql.conf": rendered(
            "templates/warehouse/postgresql.conf.j2",
            warehouse=settings,
            address="127.0.0.1",
            connections=CONNECTIONS,
            cache_mb=16,
            server=server.folder,
            run=server.folder,
        ).text,
    }
    for name, text in files.items():
        (server.folder / name).write_text(text)
        (server.folder / name).chmod(0o400)
        shutil.chown(server.folder / name, "postgres")

    def is_encrypted(mode: str) -> bool:
        where = f"host=127.0.0.1 port={settings.port} dbname=warehouse user=reader sslmode={mode}"
        with psycopg.connect(where, password=server.password, sslrootcert=str(tmp_path / "certificate.pem")) as client:
            return client.pgconn.ssl_in_use

    server.restart(server.folder / "postgresql.conf", settings.port)
    assert is_encrypted("verify-full")
    if allows_plain:
        assert not is_encrypted("disable")
    else:
        with pytest.raises(psycopg.OperationalError, match="no encryption"):
            is_encrypted("disable")


@pytest.mark.release
@pytest.mark.needs("users")
def test_the_next_version_loads_only_a_whole_and_current_dump(request: pytest.FixtureRequest) -> None:
    """The installed PostgreSQL plays both versions, as 1 and 2. The last line of the start script is left out."""
    old = PostgresServer()
    request.addfinalizer(old.remove)
    folder = old.folder
    values = {"programs": folder / "programs", "data": folder / "kept", "server": folder}
    script = rendered("primetime/agents/standalone/warehouse/start.sh.j2", **values).text.rpartition("exec ")[0]

    def shell(*arguments: str | Path) -> subprocess.CompletedProcess[str]:
        command, environment = ["sh", "-ec", *arguments], {"PATH": os.defpath}
        return subprocess.run(command, cwd=folder, env=environment, user="postgres", stdout=subprocess.PIPE, text=True)

    grants = "SELECT * FROM information_schema.table_privileges AS granted ORDER BY granted::text"
    ask = f"psql -XAt -h {folder} -d warehouse -c 'TABLE schema_versions' -c '{grants}'"
    before = shell(ask).stdout
    old.kill()
    shell(f"mkdir kept programs; mv data kept/1; ln -s {installed_programs().parent} programs/1").check_returncode()
    shell(DUMP_SCRIPT, "dump", values["data"], values["programs"]).check_returncode()
    shell("mv programs/1 programs/2; cp -p kept/1/dump.sql.gz .").check_returncode()
    for damage in ("touch -d yesterday", "truncate -s -9"):
        shell(f"{damage} kept/1/dump.sql.gz").check_returncode()
        assert (shell(script).returncode, shell("ls kept; cp -p dump.sql.gz kept/1").stdout) == (78, "1\n")
    assert (shell(script).returncode, shell("ls kept; mv kept/2 data").stdout) == (0, "2\n")
    (folder / "data" / "pg_hba.conf").write_text("local all all trust\n")
    old.start()
    assert "01-events" in before and shell(ask).stdout == before
