"""Snapshots of real HBase, with the program that hosts get."""

from __future__ import annotations

import subprocess
from collections.abc import Callable
from contextlib import closing
from datetime import timedelta

import pytest

from primetime.core.errors import PrimetimeError
from primetime.core.paths import REPO
from primetime.machines.maintenance.snapshots import Snapshots
from primetime.storage.hbase import Hbase, admin
from tests.support.hbase.loopback import LoopbackHbase

pytestmark = [pytest.mark.gate, pytest.mark.long]

RESTORED = ("events", "deadletters", "ledger")
MERGED = ("forgotten", "polls")
TABLES = (*RESTORED, *MERGED)


@pytest.fixture(scope="module")
def run(real_hbase: LoopbackHbase) -> Callable[..., str]:
    def run(*args: str) -> str:
        command = real_hbase.java(str(REPO / "templates/hbase/Snapshots.java"), *args)
        done = subprocess.run(command, capture_output=True, text=True, check=False)
        if done.returncode:
            raise PrimetimeError(done.stderr)
        return done.stdout

    return run


def put(hbase: LoopbackHbase, row: bytes) -> None:
    with closing(Hbase(*hbase.gateway)) as client:
        for table in TABLES:
            client.put(table, {row: [(b"q", b"v", 1)]})


def rows(hbase: LoopbackHbase) -> dict[str, list[bytes]]:
    with closing(Hbase(*hbase.gateway)) as client:
        return {table: [cell[0] for cell in client.scan(table, b"", b"")] for table in TABLES}


def test_tables_return_to_a_snapshot_and_erasures_never_do(real_hbase: LoopbackHbase, run: Callable[..., str]) -> None:
    snapshots = Snapshots(run, days=3)
    put(real_hbase, b"1")
    run("scheduled", "3")
    run("scheduled", "3")  # as on a second master
    [first] = snapshots.list()
    assert first.expires - first.taken == timedelta(days=3)
    put(real_hbase, b"2")
    real_hbase.operate("split", "events", b"2")
    with pytest.raises(PrimetimeError, match="lacks the table"):
        snapshots.restore("unknown")

    second = snapshots.restore(first.name)
    assert rows(real_hbase) == {table: [b"1"] for table in RESTORED} | {table: [b"1", b"2"] for table in MERGED}

    real_hbase.create_tables()  # all dropped, then created by a converge
    put(real_hbase, b"3")
    snapshots.restore(first.name)
    assert rows(real_hbase) == {table: [b"1"] for table in RESTORED} | {table: [b"1", b"2", b"3"] for table in MERGED}

    for table in TABLES:
        admin.drop_table(*real_hbase.gateway, table)
    assert snapshots.restore(second) == ""
    assert rows(real_hbase) == {table: [b"1", b"2"] for table in RESTORED} | {
        table: [b"1", b"2", b"3"] for table in MERGED
    }
