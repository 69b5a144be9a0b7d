"""Hosts are lost in a burst, or hang. Every command and docs/repair/troubleshooting.md work with the others."""

import itertools
import json
import os
import shlex
import signal
import subprocess
import time
from collections.abc import Sequence
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import NamedTuple

import pytest

from primetime.core.paths import REPO
from roles.hdfs.settings import HdfsNamenode
from roles.java.deploy import TOOL
from tests.conftest import Cli
from tests.fault import results
from tests.fault.cluster import Rehearsal
from tests.fault.ha.released import project_folder
from tests.fault.store import Store
from tests.support.docs.operations_page import commands
from tests.support.hosts.command_table import EVERY_HOST, ONE_AT_A_TIME, STORE, TOGETHER, Row
from tests.support.hosts.outages import DESTROYED, HANGING, taken_away
from tests.support.servers.collector_server import SHOW
from tests.support.slow_rehearsals import untimed
from tests.support.waiting import LostEvent, stretch, wait_for, wait_for_recovery

pytestmark = pytest.mark.release

RECOVERY_S = 600
AT_ONCE = 12
COSTLY = ("verify", "converge")  # of the page's commands
HOST_LOST_S = 60  # until every region answers again
REPLACE_ONE = (["up", "--yes"], ["converge"], ["verify"], ["ledger"])  # as the page has it

versions = itertools.count(time.time_ns())


class Done(NamedTuple):
    code: int
    output: str


def typed(cluster: Cli, words: Sequence[str], folder: Path, until: str = "") -> Done:
    """Run a command as the page says: with the topology in a variable. Ctrl-C follows the line that has `until`."""
    began, output = time.monotonic(), ""
    with subprocess.Popen(
        [REPO / "bin" / "primetime", *words],
        cwd=folder,
        env=os.environ | {"PRIMETIME_TOPOLOGY": str(cluster.topology)},
        stdin=subprocess.DEVNULL,
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        text=True,
    ) as process:
        for line in process.stdout or ():
            output += line
            if until and until in line:
                process.send_signal(signal.SIGINT)
    print(f"exit {process.returncode} after {time.monotonic() - began:.0f} s: {shlex.join(words)}", flush=True)
    return Done(untimed(process.returncode, output), output)


class Outage(NamedTuple):
    """Hosts that are down. Its methods return a description of a wrong result, or else an empty text."""

    cluster: Cli
    down: tuple[str, ...]
    folder: Path

    def try_row(self, row: Row) -> str:
        """For hosts that run, but do not answer."""
        needed = set(row.needs + row.asks) & set(self.down)
        words = shlex.split(row.line.format(down=",".join(self.down), folder=self.folder))
        done = typed(self.cluster, words, self.folder, row.until)
        is_right = done.code == (3 if needed else row.code) and all(host in done.output for host in needed)
        return "" if is_right else _described(words, done)

    def try_page(self, words: list[str]) -> str:
        """For hosts that are gone."""
        done = typed(self.cluster, words, self.folder)
        is_named = any(host in done.output for host in self.down)
        if words[0] == "ssh" and words[1] in self.down:
            is_right = done.code == 2 and is_named
        else:
            is_right = done.code == 0 or (done.code == 3 and is_named)
        return "" if is_right else _described(words, done)


def _described(words: Sequence[str], done: Done) -> str:
    print(text := f"{shlex.join(words)} exited {done.code}:\n{done.output[-1500:]}", flush=True)
    return text


def stored(cluster: Cli) -> set[str]:
    """The ids of all events; none while HBase moves its regions."""
    done = cluster.run("events", SHOW, check=False)
    return set() if done.returncode else {json.loads(line)["id"] for line in done.stdout.splitlines()}


def require_success(cluster: Cli, words: list[str]) -> None:
    """The command exits 0, at the latest when the cluster has recovered."""
    deadline = time.monotonic() + stretch(RECOVERY_S)
    while (done := cluster.run(*words, check=False)).returncode:
        assert time.monotonic() < deadline, done.stdout + done.stderr
        print(done.stdout[-1500:], flush=True)


def repair(cluster: Cli) -> None:
    for words in REPLACE_ONE:
        assert words in commands("sh")
        if words[0] in ("up", "converge"):
            cluster.run(*words)
        else:
            require_success(cluster, words)


def activate_first_namenode(ha: Store) -> None:
    """Its host has formatted the store, which the successor of that host must not do again."""
    if (active := ha.active()) != STORE:
        ha.ssh(active, "systemctl restart primetime-hdfs-namenode")
        wait_for(lambda: ha.is_ready() and ha.active() == STORE, "the first NameNode is active", RECOVERY_S)


def test_the_active_namenode_and_the_primary_redis_are_destroyed_in_a_burst_and_replaced(
    ha: Store, tmp_path: Path
) -> None:
    """The NameNode's host also has a ZooKeeper, a JournalNode, a DataNode and a RegionServer. The disks go too."""
    activate_first_namenode(ha)
    primary, spared = ha.primary_redis(), ha.besides(STORE)
    outage = Outage(ha.demo, (STORE, primary), tmp_path)
    rehearsal = Rehearsal(spared, spared.burst(RECOVERY_S))
    rehearsal.begin()
    try:
        with taken_away(ha.demo, outage.down, DESTROYED):
            back_s = wait_for_recovery(spared.serves, "every region answers", HOST_LOST_S)
            wait_for_recovery(lambda: spared.primary_redis() not in ("", primary), "another primary", HOST_LOST_S)
            certificate = rehearsal.certificate()
            assert (certificate.missing, certificate.unanswered, certificate.refused) == (0, 0, 0)
            assert "is HEALTHY" in spared.ssh(spared.active(), "hdfs fsck /")
            page = commands("console")
            with ThreadPoolExecutor(AT_ONCE) as pool:
                wrong = list(pool.map(outage.try_page, [words for words in page if words[0] not in COSTLY]))
            wrong += [outage.try_page(words) for words in page if words[0] in COSTLY]
    finally:
        repair(ha.demo)
    wait_for(ha.is_ready, "a whole store with the new host", RECOVERY_S)
    wait_for(lambda: not ha.problems(), "the ledger finds every id", RECOVERY_S, LostEvent)
    require_success(ha.demo, ["ledger", "reconcile"])
    wait_for(lambda: ha.demo.redis().info("replication")["connected_slaves"] == 1, "the new Redis follows")
    results.keep(f"{results.HA}the active NameNode and the primary Redis", "every region answers", back_s, certificate)
    assert not any(wrong), "\n\n".join(filter(None, wrong))


def test_commands_work_while_one_host_of_each_group_hangs(ha: Store, tmp_path: Path) -> None:
    cluster = ha.demo
    cluster.run("rehearse", "--updates", "100", "--in", "1s", "--show", SHOW)
    outage, before = Outage(cluster, EVERY_HOST, tmp_path), stored(cluster)
    assert before
    wait_for(lambda: not cluster.json("ledger")["totals"]["open"], "an archive would be complete", RECOVERY_S)
    (project_folder(cluster) / "app" / "version").write_text(str(next(versions)))  # to deploy, and to roll back
    with taken_away(cluster, EVERY_HOST, HANGING):
        wait_for(lambda: before <= stored(cluster), "HBase serves all regions again", RECOVERY_S)
        with ThreadPoolExecutor(AT_ONCE) as pool:
            wrong = list(pool.map(outage.try_row, TOGETHER))
        wrong += map(outage.try_row, ONE_AT_A_TIME)
    repair(cluster)
    assert before <= stored(cluster)
    assert not any(wrong), "\n\n".join(filter(None, wrong))


def test_a_standby_leaves_safe_mode_although_files_were_replaced_before_its_start(ha: Store) -> None:
    """In safe mode it would be of no use as the active one."""
    active = ha.active()
    [standby] = set(ha.namenodes()) - {active}
    shell = f"{TOOL} hdfs-namenode org.apache.hadoop.fs.FsShell -fs hdfs://primetime"
    admin = f"{TOOL} hdfs-namenode org.apache.hadoop.hdfs.tools.DFSAdmin -fs hdfs://{active}:{HdfsNamenode().rpc_port}"
    fill = "mkdir -p /tmp/{0} && for n in $(seq {1}); do echo $n > /tmp/{0}/$n; done"
    ha.ssh(active, f"{fill.format('few', 5)} && {shell} -put -f /tmp/few /few && {admin} -rollEdits")
    ha.ssh(standby, "systemctl stop primetime-hdfs-namenode")
    try:
        replace = f"{shell} -rm -r -skipTrash /few && {shell} -put -f /tmp/many /many"
        ha.ssh(active, f"{fill.format('many', 20)} && {replace}")
    finally:
        ha.ssh(standby, "systemctl start primetime-hdfs-namenode")
    wait_for(lambda: not ha.in_safe_mode(standby), "the standby leaves safe mode", 300)
    ha.ssh(active, f"{shell} -rm -r -skipTrash /many; rm -r /tmp/few /tmp/many")
