"""Checks of the warehouse, beyond running and listening. They connect from the control machine, with each login.

psycopg is imported late, because `check` imports this file also for topologies without a warehouse.
"""

from __future__ import annotations

import struct
from contextlib import closing
from typing import TYPE_CHECKING, Any

import pytest

from primetime.core import connections, http_client
from primetime.core.paths import PACKAGE
from primetime.core.waiting import scale_by_load
from primetime.inventory.clients.warehouse import libpq_host
from primetime.verify import LiveNode, server_owner
from primetime.verify.host import Host
from primetime.verify.readiness import awaited
from primetime.verify.ssh_backend import read
from roles.warehouse.settings import Warehouse, WarehouseAudience, WarehouseExporter

if TYPE_CHECKING:
    import psycopg

GROUP = "warehouse"

ALLOWED = {
    "shipper": ("SELECT lane.position('x')",),
    "reader": ("SELECT FROM events LIMIT 1", "SELECT FROM odd LIMIT 1"),
    "app": ("SELECT 1",),
    "controller": ("SELECT FROM forgotten LIMIT 1",),
}
FORBIDDEN = {
    "shipper": ("SELECT FROM events LIMIT 1", "SELECT lane.open_show('x')"),
    "reader": ("DELETE FROM events", "SELECT FROM forgotten LIMIT 1", "SELECT lane.position('x')"),
    "app": ("SELECT FROM events LIMIT 1", "SELECT lane.position('x')"),
    "controller": ("CREATE ROLE x", "SELECT pg_read_file('/etc/passwd')"),
}
SSL_REQUEST = struct.pack("!II", 8, 80877103)  # the first message of a client that asks for TLS
LOGIN_TIMEOUT_S = 10
SECRETS = [secret.name for secret in Warehouse.secrets]


def _connect_as(node: LiveNode, user: str, password: str | None = None) -> psycopg.Connection[Any]:
    from primetime.data.storage.warehouse.client import Login

    text = node.secret(f"warehouse_{user}").text if password is None else password
    port = node.settings(Warehouse).port
    return Login(
        libpq_host(node.address, port), port, user, lambda: str(text), round(scale_by_load(LOGIN_TIMEOUT_S))
    ).connect()


def _setting(node: LiveNode, name: str) -> str:
    with _connect_as(node, "controller") as connection:
        row = connection.execute("SELECT current_setting(%s)", [name]).fetchone()
    assert row
    return str(row[0])


def test_each_login_can_run_its_queries(node: LiveNode) -> None:
    for user, queries in ALLOWED.items():
        with _connect_as(node, user) as connection:
            for query in queries:
                connection.execute(query)


def test_no_login_can_run_forbidden_queries(node: LiveNode) -> None:
    from psycopg import errors

    permitted = []
    for user, queries in FORBIDDEN.items():
        for query in queries:
            with _connect_as(node, user) as connection:
                try:
                    connection.execute("BEGIN")
                    connection.execute(query)
                    permitted.append(f"{user}: {query}")
                except errors.InsufficientPrivilege:
                    pass
                finally:
                    connection.rollback()
    assert permitted == []


def test_refuses_a_wrong_password(node: LiveNode) -> None:
    import psycopg

    for user in ALLOWED:
        with pytest.raises(psycopg.OperationalError, match="password authentication failed"):
            _connect_as(node, user, "wrong").close()


def test_offers_tls(node: LiveNode) -> None:
    with closing(connections.connect((node.address, node.settings(Warehouse).port), scale_by_load(10))) as connection:
        connection.sendall(SSL_REQUEST)
        assert connection.recv(1) == b"S"


def test_the_database_schema_is_up_to_date(node: LiveNode) -> None:
    files = {path.stem for path in (PACKAGE / "agents/standalone/warehouse/schema").glob("*.sql")}
    with _connect_as(node, "controller") as connection:
        applied = {row[0] for row in connection.execute("SELECT name FROM schema_versions")}
    assert files - applied == set()


def test_commits_are_synced_to_disk(node: LiveNode) -> None:
    assert [_setting(node, name) for name in ("fsync", "synchronous_commit", "full_page_writes")] == ["on", "on", "on"]


def test_the_reader_has_the_declared_query_timeout(node: LiveNode) -> None:
    with _connect_as(node, "reader") as connection:
        row = connection.execute(
            "SELECT setting::int / 1000 FROM pg_settings WHERE name = 'statement_timeout'"
        ).fetchone()
    assert row == (node.settings(Warehouse).reader_timeout_s,)


def test_stores_passwords_as_hashes_only(host: Host, node: LiveNode) -> None:
    logins = host.file("/etc/primetime/warehouse/database/logins.sql")
    assert (logins.mode, logins.user, logins.group) == (0o640, "root", "postgres")
    assert [name for name in SECRETS if node.secret(name).text in logins.content_string] == []


def test_runs_as_its_own_user(host: Host) -> None:
    pid = host.check_output("systemctl show -P MainPID primetime-warehouse")
    assert host.check_output("stat -c %%U /proc/%s", pid) == "postgres"


def test_the_distribution_s_postgresql_service_is_disabled(host: Host, node: LiveNode) -> None:
    for service in server_owner.replaced(host, node, "postgresql"):
        assert not host.run(f"systemctl is-active '{service}@*'").stdout.strip()


def test_old_shows_are_dropped_every_night(host: Host) -> None:
    timer = host.service("primetime-warehouse-tidy.timer")
    assert (timer.is_enabled, timer.is_running) == (True, True)
    assert host.check_output("systemctl show -P Result primetime-warehouse-tidy.service") == "success"


@pytest.mark.daemon("warehouse_exporter")
@awaited
def test_exports_postgresql_metrics(host: Host, node: LiveNode) -> None:
    """Read from the host itself, since the port is open to monitoring only."""
    metrics = read(host, f"http://{node.address}:{node.settings(WarehouseExporter).port}/metrics")
    assert "\nprimetime_warehouse_gaps" in metrics
    assert "\npg_up 1" in metrics


@pytest.mark.daemon("warehouse_audience")
@awaited
def test_answers_requests_with_the_token(node: LiveNode) -> None:
    assert _request_status(node, str(node.secret("warehouse_audience_token").text)) == 200


@pytest.mark.daemon("warehouse_audience")
def test_refuses_requests_without_the_token(node: LiveNode) -> None:
    assert _request_status(node, "wrong") == 401


def _request_status(node: LiveNode, token: str) -> int:
    """The HTTP status of a request about a viewer."""
    with closing(
        http_client.Connection(node.address, node.settings(WarehouseAudience).port, timeout=scale_by_load(10))
    ) as connection:
        connection.request("GET", "/viewers/nobody", headers={"Authorization": f"Bearer {token}"})
        return connection.getresponse().status


@pytest.mark.daemon("warehouse_audience")
def test_finished_shows_are_settled(host: Host) -> None:
    timer = host.service("primetime-settle.timer")
    assert (timer.is_enabled, timer.is_running) == (True, True)
    assert host.check_output("systemctl show -P Result primetime-settle.service") == "success"


@pytest.mark.daemon("warehouse_audience")
def test_show_files_are_private(host: Host) -> None:
    folder = host.file("/var/lib/primetime-shows")
    assert (folder.mode, folder.user) == (0o750, "warehouse-jobs")
