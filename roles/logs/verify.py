"""Checks of the log store and its senders, beyond running and listening."""

from typing import Any

import pytest

from primetime.core.waiting import wait_while
from primetime.logs.query import STORE_FOLDER, in_log_store
from primetime.verify import LiveNode
from primetime.verify.host import Host
from primetime.verify.readiness import awaited

GROUP = "logs_store"
WITHIN_S = 30


def test_has_logs_from_every_host(host: Host, node: LiveNode, network: Any) -> None:
    """Every host has recent lines, because `verify` itself logs in over ssh. A server has another host name."""
    names = [peer.name for peer in node.peers("logs_sender") if peer.name in network.listening]

    def silent() -> list[str]:
        query = ["journalctl", "--quiet", "-n", "1", "-o", "json", "--since=-10min"]
        return [name for name in names if not host.run(in_log_store([name], query)).stdout.strip()]

    wrong = wait_while(silent, WITHIN_S)
    assert wrong == [], f"no logs from {', '.join(wrong)}"


def test_logs_are_private(host: Host) -> None:
    folder = host.file(STORE_FOLDER)
    assert (folder.mode, folder.user) == (0o750, "logs-store")


@pytest.mark.daemon("logs_sender")
@awaited
def test_has_saved_its_position(host: Host) -> None:
    assert host.file("/var/lib/primetime-logs-sender/cursor").exists
