"""Every command, and docs/repair/troubleshooting.md, on a complete cluster while hosts are down."""

import itertools
import json
import os
import shlex
import signal
import subprocess
import time
from collections.abc import Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import NamedTuple

import pytest

from primetime.core.paths import REPO
from tests.conftest import Cli
from tests.support.docs.operations_page import commands
from tests.support.hosts.command_table import EVERY_HOST, ONE_AT_A_TIME, STORE, TOGETHER, Row
from tests.support.hosts.complete_cluster import declare
from tests.support.hosts.outages import CUT_OFF, DESTROYED, HANGING, STOPPED, taken_away
from tests.support.servers.collector_server import SHOW
from tests.support.slow_rehearsals import untimed
from tests.support.waiting import stretch, wait_for

pytestmark = pytest.mark.release

RECOVERY_S = 600
AT_ONCE = 12
COSTLY = ("verify", "converge")  # of the page's commands
BESIDE_THE_STORE = tuple(host for host in EVERY_HOST if host != STORE)
REPLACE_ONE = (["up", "--yes"], ["converge"], ["verify"], ["ledger"])  # as the page has it

versions = itertools.count(time.time_ns())


class Done(NamedTuple):
    code: int
    output: str


@pytest.fixture(scope="module")
def cluster(tmp_path_factory: pytest.TempPathFactory, request: pytest.FixtureRequest) -> Iterator[Cli]:
    """`ha` with monitoring, a log store, the warehouse, an app, and some events."""
    if running := request.config.getoption("--on"):
        yield Cli(Path(running))
        return
    with declare(tmp_path_factory.mktemp("topology"), "test-host-down").converged() as cli:
        cli.run("app", "deploy")
        cli.run("rehearse", "--updates", "1000", "--in", "1s", "--plain")
        yield cli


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
    how: str
    folder: Path

    def try_row(self, row: Row) -> str:
        needed = set(row.needs + (row.asks if self.how in (CUT_OFF, HANGING) else ())) & set(self.down)
        words = shlex.split(row.line.format(down=",".join(self.down), folder=self.folder))
        done = typed(self.cluster, words, self.folder, row.until)
        is_right = done.code == (3 if needed else row.code) and all(host in done.output for host in needed)
        return "" if is_right else _described(words, done)

    def try_page(self, words: list[str]) -> str:
        done = typed(self.cluster, words, self.folder)
        is_named = any(host in done.output for host in self.down)
        if words[0] == "ssh" and words[1] in self.down:  # if the host runs, ssh itself reports its address
            is_right = done.code == 255 if self.how == CUT_OFF else done.code == 2 and is_named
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


OUTAGES = [
    pytest.param(EVERY_HOST, HANGING, id="one of each group hangs"),
    pytest.param((STORE,), DESTROYED, id=f"a store is {DESTROYED}"),
    *(pytest.param((STORE,), how, id=f"a store is {how}") for how in (STOPPED, CUT_OFF)),
    pytest.param(BESIDE_THE_STORE, DESTROYED, id="one of each other group is destroyed"),
]


@pytest.mark.parametrize(("down", "how"), OUTAGES)
def test_commands_work_with_the_hosts_that_answer(
    cluster: Cli, down: tuple[str, ...], how: str, tmp_path: Path
) -> None:
    outage, before = Outage(cluster, down, how, tmp_path), stored(cluster)
    assert before
    wait_for(lambda: not cluster.json("ledger")["totals"]["open"], "an archive would be complete", RECOVERY_S)
    (cluster.topology.parent / "app" / "version").write_text(str(next(versions)))  # to deploy, and to roll back
    in_table = [shlex.split(row.line) for row in (*TOGETHER, *ONE_AT_A_TIME)]
    page = [words for words in commands("console") if words not in in_table] if down == (STORE,) else []
    with taken_away(cluster, down, how):
        wait_for(lambda: before <= stored(cluster), "HBase serves all regions again", RECOVERY_S)
        with ThreadPoolExecutor(AT_ONCE) as pool:
            looks = pool.map(outage.try_page, [words for words in page if words[0] not in COSTLY])
            wrong = [*pool.map(outage.try_row, TOGETHER), *looks]
        wrong += map(outage.try_row, ONE_AT_A_TIME)
        wrong += [outage.try_page(words) for words in page if words[0] in COSTLY]
    for words in REPLACE_ONE:
        assert words in commands("sh")
        if words[0] in ("up", "converge"):
            cluster.run(*words)
        else:
            require_success(cluster, words)
    assert before <= stored(cluster)
    assert not any(wrong), "\n\n".join(filter(None, wrong))


def require_success(cluster: Cli, words: list[str]) -> None:
    """The command exits 0, at the latest when the cluster has recovered."""
    deadline = time.monotonic() + stretch(RECOVERY_S)
    while (done := cluster.run(*words, check=False)).returncode:
        assert time.monotonic() < deadline, done.stdout + done.stderr
        print(done.stdout[-1500:], flush=True)
