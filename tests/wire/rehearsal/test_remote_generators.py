"""A rehearsal that is sent from other machines. Each is a folder, with Debian's Python and a clock of its own."""

import time
from dataclasses import replace
from pathlib import Path

import pytest

from primetime.core.errors import PrimetimeError
from primetime.shows.rehearsal import remote, worker_pool
from primetime.shows.rehearsal.ids import new_run
from primetime.shows.rehearsal.plan import Burst
from primetime.shows.rehearsal.run import rehearse
from tests.support.hbase.gateway import GatewayServer
from tests.support.rehearsal.whole_path import PLAN, shipper, silent
from tests.support.servers.collector_server import collector
from tests.support.suite.capabilities import require
from tests.support.waiting import wait_for


def machine(folder: Path, ahead_s: int) -> remote.Shell:
    require("namespaces")
    folder.mkdir()
    clock = ["unshare", "--time", "--fork", "--kill-child", "--monotonic", str(ahead_s)]
    return lambda command: ["env", "-i", "-C", str(folder), "PATH=/usr/bin:/bin", *clock, "sh", "-c", command]


def test_machines_with_other_clocks_share_a_burst_whose_ids_are_all_found(tmp_path: Path) -> None:
    gateway = GatewayServer()
    gateway.start()
    shells = {"a": machine(tmp_path / "a", 100_000), "b": machine(tmp_path / "b", 900_000)}
    with (
        collector() as server,
        shipper(tmp_path, server.spool, gateway),
        remote.senders(shells, "alive") as senders,
    ):
        assert [round(each.clock_offset_s, -3) for each in senders] == [100_000, 900_000]
        entrance, began = [("127.0.0.1", server.settings.port)], time.monotonic()
        certificate = rehearse(PLAN, entrance, ("127.0.0.1", gateway.port), tmp_path / "runs", silent, remote=senders)
        took_s = time.monotonic() - began
        broken = [senders[0], replace(senders[1], command=shells["b"]("echo Connection lost >&2"))]
        with pytest.raises(PrimetimeError, match=r"^b ended unexpectedly: Connection lost$"):
            worker_pool.send(Burst(new_run(1), PLAN), entrance, silent, remote=broken)
    assert (certificate.passed, certificate.acked, certificate.stored, certificate.duplicates) == (True, 3000, 3000, 0)
    assert certificate.accept_seconds and certificate.stored_seconds
    assert 0 < certificate.accept_seconds < took_s and 0 < certificate.stored_seconds < took_s


def test_machines_get_heartbeats(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(remote, "HEARTBEAT_S", 0.05)
    with remote.senders({"a": machine(tmp_path / "a", 0)}, "alive"):
        for _ in range(2):
            wait_for((tmp_path / "a" / "alive").exists, "a heartbeat")
            (tmp_path / "a" / "alive").unlink()


def test_a_machine_that_refuses_the_login_is_named() -> None:
    refusing: remote.Shell = lambda _: ["sh", "-c", "echo Permission denied >&2; exit 255"]  # noqa: E731
    with (
        pytest.raises(PrimetimeError, match="a cannot be used: Permission denied"),
        remote.senders({"a": refusing}, ""),
    ):
        pass
