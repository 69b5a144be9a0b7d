"""Log sender or store are killed, cut off or without disk space: afterwards, the store has every line of the host."""

import time
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from pathlib import Path

import pytest

from primetime.core.waiting import wait_for
from primetime.inventory.live import live
from primetime.inventory.providers import driver_for
from primetime.logs.query import STORE_FOLDER
from primetime.topology import load
from primetime.workflows.control.node_details import last_log_lines
from roles.logs.settings import LogsStore
from tests.conftest import Cli

pytestmark = pytest.mark.release

STORE, TALKER = "watch-1", "talker-1"
RECEIVER, SENDER = "primetime-logs-store", "primetime-logs-sender"
LINES, WIDTH = 20_000, 500
PATIENCE_S = 240.0
TOPOLOGY = """\
name: test-logways
provider: nspawn
image: bookworm
shows: [rehearsal]
groups:
  watch: {roles: [logs/store], count: 1, memory_mb: 128}
  talker: {roles: [redis], count: 1, memory_mb: 192}
"""
# some thousand a second, so that a fault meets it at work
TALK = (
    "import time\n"
    "for n in range({lines}):\n"
    "    print('{tag}', n, 'x' * {width}, flush=True)\n"
    "    n % 500 or time.sleep(0.1)"
)


@dataclass(frozen=True)
class Logs:
    cli: Cli

    def talk(self, tag: str) -> None:
        """Have a unit log LINES lines from now on."""
        program = TALK.format(tag=tag, lines=LINES, width=WIDTH)
        unit = [
            "systemd-run",
            "--quiet",
            "--collect",
            "-pLogRateLimitIntervalSec=1s",
            "-pLogRateLimitBurst=1000000",
            "/usr/bin/python3",
            "-c",
        ]
        self.cli.ssh(TALKER, *unit, program)

    def stored(self, tag: str) -> tuple[int, int]:
        """How many of the lines the store has, and how many of them more than once."""
        read = (
            f"journalctl -D {STORE_FOLDER} --quiet -o cat _HOSTNAME={TALKER} | grep -a '^{tag} ' | cut -d' ' -f2 | sort"
        )
        counts = self.cli.ssh(
            STORE, "sh", "-c", f"{read} | uniq -c | awk '{{n++; if ($1 > 1) t++}} END {{print n+0, t+0}}'"
        )
        number, twice = counts.split()
        return int(number), int(twice)

    def arrives(self, tag: str) -> None:
        assert wait_for(lambda: self.stored(tag)[0] == LINES, PATIENCE_S, every_s=2), f"{self.stored(tag)} of {LINES}"

    def kill(self, node: str, unit: str) -> None:
        self.cli.ssh(node, "systemctl", "kill", "--signal=KILL", unit)


@pytest.fixture(scope="module")
def logs(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Logs]:
    path = tmp_path_factory.mktemp("topology") / "test-logways.yml"
    path.write_text(TOPOLOGY)
    with Cli(Path(path)).converged() as cli:
        yield Logs(cli)


def again_and_again(do: Callable[[], None]) -> None:
    for _ in range(4):
        time.sleep(1)
        do()


def receiver_killed(logs: Logs) -> None:
    again_and_again(lambda: logs.kill(STORE, RECEIVER))


def sender_killed(logs: Logs) -> None:
    again_and_again(lambda: logs.kill(TALKER, SENDER))


def sender_killed_while_the_receiver_is_away(logs: Logs) -> None:
    logs.cli.ssh(STORE, "systemctl", "stop", RECEIVER)
    again_and_again(lambda: logs.kill(TALKER, SENDER))
    logs.cli.ssh(STORE, "systemctl", "start", RECEIVER)


def partition(logs: Logs) -> None:
    driver = driver_for(load(str(logs.cli.topology)))
    nodes = {node.name: node for node in driver.list_nodes()}
    driver.ex_loss(nodes[TALKER], 100, to=nodes[STORE])
    time.sleep(8)
    driver.ex_heal()


@pytest.mark.parametrize("fault", [receiver_killed, sender_killed, sender_killed_while_the_receiver_is_away, partition])
def test_no_line_is_lost(logs: Logs, fault: Callable[[Logs], None]) -> None:
    tag = fault.__name__.replace("_", "-")
    logs.talk(tag)
    fault(logs)
    logs.arrives(tag)


def test_no_line_is_lost_when_the_store_s_disk_was_full(logs: Logs) -> None:
    """Its folder is a small disk for a while, which then grows."""
    small = f"mount -t tmpfs -o size=8m,mode=750,uid=logs-store,gid=logs-store tmpfs {STORE_FOLDER}"
    logs.cli.ssh(STORE, "sh", "-c", f"systemctl stop {RECEIVER}; {small}; systemctl start {RECEIVER}")
    try:
        logs.talk("full")
        complaint = f"journalctl --quiet -u {SENDER} --since=-5min | grep -c 'accepts nothing' || true"
        assert wait_for(lambda: int(logs.cli.ssh(TALKER, "sh", "-c", complaint)), PATIENCE_S, every_s=2)
        assert logs.stored("full")[0] < LINES
        logs.cli.ssh(STORE, "mount", "-o", "remount,size=400m", STORE_FOLDER)
        logs.arrives("full")
    finally:
        logs.cli.ssh(STORE, "sh", "-c", f"systemctl stop {RECEIVER}; umount {STORE_FOLDER}; systemctl start {RECEIVER}")


def test_lines_deleted_before_they_were_sent_are_reported(logs: Logs) -> None:
    logs.cli.ssh(TALKER, "systemctl", "stop", SENDER)
    logs.talk("forgotten")
    search = f"journalctl --quiet -o cat | grep -c '^forgotten {LINES - 1} ' || true"
    assert wait_for(lambda: int(logs.cli.ssh(TALKER, "sh", "-c", search)), PATIENCE_S, every_s=1)
    logs.cli.ssh(TALKER, "journalctl", "--quiet", "--rotate", "--vacuum-size=1M")
    logs.cli.ssh(TALKER, "systemctl", "start", SENDER)
    search_of_store = (
        f"journalctl -D {STORE_FOLDER} --quiet -o cat _HOSTNAME={TALKER} -g 'lines were deleted before they were sent'"
    )
    found = wait_for(lambda: logs.cli.ssh(STORE, "sh", "-c", f"{search_of_store} || true"), PATIENCE_S, every_s=1)
    assert int(found.split()[1]) > LINES / 2


def test_archived_logs_stay_in_the_archive(logs: Logs, tmp_path: Path) -> None:
    logs.cli.ssh(TALKER, "logger", "to-be-archived")
    stored = f"journalctl -D {STORE_FOLDER} --quiet -o cat -g to-be-archived || true"
    assert wait_for(lambda: logs.cli.ssh(STORE, "sh", "-c", stored), PATIENCE_S, every_s=1)
    first = logs.cli.json("archive", "logs", "--to", str(tmp_path))
    assert {path.parent.parent.name for path in tmp_path.rglob("*.gz")} == {f"host={STORE}", f"host={TALKER}"}
    again = logs.cli.json("archive", "logs", "--to", str(tmp_path))
    assert again["lines"] >= first["lines"] > 0
    assert "to-be-archived" in logs.cli.run("archive", "read", "logs", "--from", str(tmp_path)).stdout


def test_a_stopping_host_first_sends_the_last_lines_of_its_daemons(logs: Logs, request: pytest.FixtureRequest) -> None:
    driver = driver_for(load(str(logs.cli.topology)))
    driver.stop_node(next(node for node in driver.list_nodes() if node.name == TALKER))
    request.addfinalizer(lambda: logs.cli.run("up", "--yes"))
    search = (
        f"journalctl -D {STORE_FOLDER} --quiet -o cat _HOSTNAME={TALKER} -g 'Stopped primetime-redis.service' || true"
    )
    assert wait_for(lambda: logs.cli.ssh(STORE, "sh", "-c", search), PATIENCE_S, every_s=1)


def test_a_line_belongs_to_its_sender_whatever_name_it_claims(logs: Logs) -> None:
    entry = f"__REALTIME_TIMESTAMP={time.time_ns() // 1000}\n_HOSTNAME={STORE}\nMESSAGE=wrong-name\n\n"
    upload = (
        "import sys, urllib.request as r; "
        "r.urlopen(r.Request(sys.argv[1], sys.argv[2].encode(), {'Content-Type': 'application/vnd.fdo.journal'}))"
    )
    logs.cli.ssh(TALKER, "python3", "-c", upload, f"http://{STORE}:{LogsStore().port}/upload", entry)

    def senders(*options: str) -> list[str]:
        lines = logs.cli.run("logs", "--grep", "^wrong-name$", *options).stdout.splitlines()
        return [line.split()[1] for line in lines]

    assert wait_for(senders, PATIENCE_S, every_s=2) == [TALKER]
    assert (senders("--node", TALKER), senders("--node", STORE)) == ([TALKER], [])
    store = live(load(str(logs.cli.topology))).located[STORE]
    assert {line.split()[1] for line in last_log_lines(TALKER, STORE, store.ssh_config)} == {TALKER}
