"""Snapshots, compactions and attributes of real HBase, with the programs that hosts get."""

import os
import re
import subprocess
from collections.abc import Callable
from contextlib import closing
from datetime import timedelta
from functools import partial
from pathlib import Path

import pytest

from primetime.core.errors import PrimetimeError
from primetime.core.paths import REPO
from primetime.data.storage.hbase import Hbase, admin, rpc
from primetime.maintenance import compaction
from primetime.maintenance.snapshots import Snapshots
from primetime.workflows.data import snapshot_list
from tests.support.hbase.loopback import LoopbackHbase
from tests.support.hbase.tools import PAGE
from tests.support.waiting import wait_for

pytestmark = pytest.mark.release

RESTORED = ("events", "deadletters", "ledger")
MERGED = ("forgotten", "polls")
TABLES = (*RESTORED, *MERGED)


@pytest.fixture(scope="module")
def run(real_hbase: LoopbackHbase) -> Callable[..., str]:
    def run(*args: str, program: Path = REPO / "primetime/agents/standalone/hbase/Snapshots.java") -> str:
        command = real_hbase.java(str(program), *args)
        done = subprocess.run(command, capture_output=True, text=True, check=False)
        if done.returncode:
            raise PrimetimeError(done.stderr)
        return done.stdout

    return run


def listed(hbase):
    with closing(rpc.Connection("127.0.0.1", hbase.master_port, 60, "hbase", service=rpc.MASTER)) as master:
        return snapshot_list.read(master)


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
    [first] = listed(real_hbase)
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

    snapshots.delete(first.name)
    names = [each.name for each in listed(real_hbase)]
    assert second in names and first.name not in names


def test_a_compaction_frees_the_space_of_deleted_rows_and_keeps_the_others(real_hbase, run):
    program = partial(run, program=REPO / "primetime/agents/standalone/hbase/Compactions.java")
    deleted = [start + b"\0deleted" for start in admin.regions(*real_hbase.gateway, "events")]
    with closing(Hbase(*real_hbase.gateway)) as client:
        client.put("events", {row: [(b"q", os.urandom(100_000), 1)] for row in [*deleted, b"kept"]})
        admin.flush_table(*real_hbase.gateway, "events")
        client.delete_rows("events", deleted)
        assert sum(real_hbase.files("events").values()) > 400_000
        seconds, steps = iter(("0", "600")), []  # the first step ends after one region of each server
        count = compaction.compact(lambda _, *done: program(next(seconds), *done), lambda: steps.append(1), print)
        assert (count, len(steps)) == (len(deleted) + 2, 2)
        wait_for(lambda: sum(real_hbase.files("events").values()) < 180_000, "the removal of the old files")
        assert client.get("events", b"kept")
        client.delete_rows("events", [b"kept"])


def test_attributes_that_lose_events_are_found_and_the_manual_takes_them_back(real_hbase, run, tmp_path):
    [keep] = re.findall(r"(?s)```java\n(.*?)```", (REPO / PAGE).read_text())
    lose = keep.replace("USE_DEFAULT", "SYNC_WAL").replace("HConstants.FOREVER", "86400")
    admin.create_table(*real_hbase.gateway, "altered", [])
    for text, found in ((lose, ["86400 s", "SYNC_WAL"]), (keep, [])):
        (tmp_path / "Keep.java").write_text(text)
        run("altered", program=tmp_path / "Keep.java")
        risks = admin.risks_of_loss(*real_hbase.gateway, "altered")
        assert all(part in risk for part, risk in zip(found, risks, strict=True))
