"""Compares the role `logs` with Apache Flume for a log file, and with rsyslog over RELP for the journal.

For files, see log_files.py and log_senders.py. For the journal, both read the same lines and use the same two local
hosts, one after the other. Only the CPU time of their units counts.
"""

import argparse
import subprocess
import sys
import tempfile
from collections.abc import Callable
from pathlib import Path

from bench import log_files, log_senders
from bench.log_programs import find_sender
from primetime.core.errors import PrimetimeError
from primetime.core.processes.subprocesses import dies_with_parent
from primetime.core.terminal.console import table
from primetime.core.waiting import wait_until
from primetime.inventory.live import live
from primetime.logs.query import STORE_FOLDER
from primetime.rolespec.settings import value
from primetime.topology import load

STORE, TALKER = "watch-1", "talker-1"
TIMEOUT_S = 900.0
TAG = "bench-line"
TOPOLOGY = """\
name: bench-logs
provider: nspawn
image: bookworm
shows: [rehearsal]
groups:
  watch: {roles: [logs/store], count: 1, memory_mb: 256}
  talker: {roles: [base], count: 1, memory_mb: 256}
settings: {base_journal_max_mb: 1024}
"""
TALK = "for n in range({lines}): print('{tag}', n, 'x' * {width})"
# the CPU time of all processes of a unit, and of their ended children
CPU = (
    "cat $(sed 's|.*|/proc/&/stat|' /sys/fs/cgroup/systemd/$(systemctl show -P ControlGroup {unit})/cgroup.procs) | "
    "sed 's/.*) //' | awk -v ticks=$(getconf CLK_TCK) '{{n += $12 + $13 + $14 + $15}} END {{print n / ticks}}'"
)
FILE = "/var/log/bench-logs.json"
RECEIVES = """\
global(workDirectory="/run")
module(load="imrelp")
template(name="as-sent" type="string" string="%msg%\\n")
ruleset(name="store") {{ action(type="omfile" file="{file}" template="as-sent") }}
input(type="imrelp" port="{port}" ruleset="store" maxDataSize="64k")
"""
SENDS = """\
global(workDirectory="/run")
module(load="imjournal" StateFile="bench-logs.state" IgnorePreviousMessages="off" Ratelimit.Interval="0")
module(load="omrelp")
template(name="all" type="string"
         string="<%PRI%>1 %TIMESTAMP:::date-rfc3339% %HOSTNAME% journal - - - %$!all-json-plain%")
action(type="omrelp" target="{address}" port="{port}" template="all" action.resumeRetryCount="-1"
       queue.type="LinkedList" queue.filename="bench-logs" queue.size="10000" queue.saveOnShutdown="on")
"""


def main() -> None:
    parser = argparse.ArgumentParser(prog="bench/logs", description=__doc__.partition("\n")[0])
    parser.add_argument("--lines", type=int, help="default: a million in the file, and 100,000 in the journal")
    parser.add_argument("--only", choices=("file", "quiet", "journal"))
    parser.add_argument(
        "--beside", type=Path, metavar="CHECKOUT", help="compare files with this checkout's sender, in place of Flume"
    )
    parser.add_argument("--width", type=int, default=200, help="characters per line (default: 200)")
    arguments = parser.parse_args()
    if arguments.beside and not (find_sender(arguments.beside) / "file_channel.py").is_file():
        parser.error(f"{arguments.beside} is no checkout of primetime")
    if arguments.only in (None, "file"):
        lines = arguments.lines or 1_000_000
        if arguments.beside:
            print(log_senders.compare_backlog(lines, arguments.width, arguments.beside), flush=True)
        else:
            print(log_files.compare(lines, arguments.width), flush=True)
    if arguments.only in (None, "quiet"):
        print(log_senders.compare_quiet_files(arguments.beside), flush=True)
    if arguments.only in (None, "journal"):
        _compare_journals(arguments.lines or 100_000, arguments.width)


def _compare_journals(lines: int, width: int) -> None:
    with tempfile.TemporaryDirectory(prefix="primetime-bench-") as folder:
        path = Path(folder) / "bench-logs.yml"
        path.write_text(TOPOLOGY)
        try:
            _primetime("up", "-t", str(path), "--yes")
            _primetime("converge", "-t", str(path))
            rows = Hosts(str(path)).compare(lines, width)
        finally:
            _primetime("down", "-t", str(path), "--yes", "--purge")
    print(table(rows, ("by", "sender, CPU s", "receiver, CPU s", "lines there")))


def _primetime(*words: str) -> None:
    done = subprocess.run(
        dies_with_parent([sys.executable, "-P", "-m", "primetime", *words]), stdout=subprocess.DEVNULL
    )
    if done.returncode:
        raise PrimetimeError(f"{words[0]} ended with exit code {done.returncode}", hint="see above")


class Hosts:
    """The host that has logged, and the host that receives the logs."""

    def __init__(self, topology: str) -> None:
        self._inventory = live(load(topology))
        self._store = self._inventory.located[STORE].address
        data = self._inventory.settings(self._inventory.topology.in_group("logs_store")[0])
        self._port = int(value("logs_store", "port", data))  # open in the firewalls for log senders

    def compare(self, lines: int, width: int) -> list[tuple[str, ...]]:
        self._run(TALKER, "systemctl stop primetime-logs-sender")
        program = TALK.format(tag=TAG, lines=lines, width=width)
        whole = "-pLogRateLimitIntervalSec=1s -pLogRateLimitBurst=1000000"
        self._run(TALKER, f'systemd-run --wait -q {whole} /usr/bin/python3 -c "{program}"')
        self._run(TALKER, "journalctl --sync")
        return [self._ours(lines), self._rsyslog(lines)]

    def _ours(self, lines: int) -> tuple[str, ...]:
        self._run(STORE, "systemctl restart primetime-logs-store")
        self._run(TALKER, "systemctl start primetime-logs-sender")
        there = (
            f"journalctl -D {STORE_FOLDER} -q -o cat _HOSTNAME={TALKER} -n 20 | grep -c '^{TAG} {lines - 1} ' || true"
        )
        self._wait(lambda: self._run(STORE, there) != "0", "the log store has all lines")
        row = self._row("primetime", "primetime-logs-sender", "primetime-logs-store")
        count = f"journalctl -D {STORE_FOLDER} -q -o cat _HOSTNAME={TALKER} | grep -a '^{TAG} ' | sort -u | wc -l"
        return (*row, self._run(STORE, count))

    def _rsyslog(self, lines: int) -> tuple[str, ...]:
        install = "DEBIAN_FRONTEND=noninteractive apt-get -qq install --no-install-recommends rsyslog rsyslog-relp"
        self._run(TALKER, "systemctl stop primetime-logs-sender")
        self._run(STORE, "systemctl stop primetime-logs-store")
        for node, configuration in (
            (STORE, RECEIVES.format(file=FILE, port=self._port)),
            (TALKER, SENDS.format(address=self._store, port=self._port)),
        ):
            self._run(node, f"apt-get -qq update; {install} >/dev/null 2>&1; systemctl stop syslog.socket rsyslog")
            self._run(node, f"cat >/run/bench.conf <<'END'\n{configuration}END")
            self._run(node, "systemd-run -q --unit=bench-rsyslog rsyslogd -n -f /run/bench.conf -i /run/bench.pid")
        there = f"grep -c '{TAG} {lines - 1} ' {FILE} 2>/dev/null || true"
        self._wait(lambda: self._run(STORE, there) not in ("", "0"), "rsyslog has all lines")
        row = self._row("rsyslog, RELP", "bench-rsyslog", "bench-rsyslog")
        return (*row, self._run(STORE, f"grep -o '{TAG} [0-9]* ' {FILE} | sort -u | wc -l"))

    def _row(self, name: str, sender: str, receiver: str) -> tuple[str, ...]:
        used = (float(self._run(node, CPU.format(unit=unit))) for node, unit in ((TALKER, sender), (STORE, receiver)))
        return (name, *(f"{seconds:.1f}" for seconds in used))

    def _run(self, node: str, script: str) -> str:
        return self._inventory.host(node).run(script, within_s=TIMEOUT_S)

    def _wait(self, claim: Callable[[], bool], what: str) -> None:
        print(f"  waiting until {what}", file=sys.stderr)
        wait_until(claim, TIMEOUT_S, lambda: f"not within {TIMEOUT_S:.0f} s: {what}", every_s=2)


if __name__ == "__main__":
    main()
