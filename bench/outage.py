"""Times the commands of an incident while a part of the demo hangs or is gone, beside another revision.

Both revisions ask the same hosts at the same time, since they mostly wait. Exits with 3 if a goal is missed.
Hosts need root. As processes, the demo has no ssh, no monitoring and no `show ready`.
With `--provider ssh`, each revision gets five servers behind a slow link, and they take turns. The commands and
the desk are also compared with a plain ssh login there, which needs no revision.
"""

import argparse
import os
import signal
import sys
import tempfile
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import AbstractContextManager, contextmanager, nullcontext
from pathlib import Path

import yaml

from bench import outage_servers
from bench.outage_timing import Timing, suspended, time_command
from bench.revisions import HOUR, Side, revision
from primetime.core.paths import REPO
from primetime.core.terminal.console import table
from primetime.drivers.processes.driver import ProcessDriver
from primetime.inventory.providers import driver_for
from primetime.providers.doctor import prerequisites
from primetime.topology import load

GOAL_S = 15
# Fault → what `status` must say. The store comes last, because it needs minutes to recover.
FAULTS = {
    "none": "votes accepted: idle",
    "collector-1 hangs": "votes accepted: no",
    "watch-1 is cut off": "alerts: unknown",
    "redis-1 hangs": "votes counted: no",
    "hbase-regionserver hangs": "votes stored: no",
    "store-1 hangs": "votes stored: no",
}


@contextmanager
def suspended_processes(side: Side, node: str) -> Iterator[None]:
    """The node's supervisor goes on, because commands would see its state, and not wait at all."""
    pids = [pid for pid in ProcessDriver(side.network).node(node).pids() if os.getsid(pid) != pid]
    try:
        for pid in pids:
            os.kill(pid, signal.SIGSTOP)
        yield
    finally:
        for pid in pids:
            os.kill(pid, signal.SIGCONT)


@contextmanager
def cut_off(side: Side, host: str) -> Iterator[None]:
    driver = driver_for(load(str(side.file)))
    [node] = [node for node in driver.list_nodes() if node.name == host]
    driver.ex_link_down(node)
    try:
        yield
    finally:
        driver.ex_heal(node)


def causing(side: Side, fault: str, has_hosts: bool) -> AbstractContextManager[None]:
    part, _, kind = fault.partition(" ")
    if kind and not has_hosts:
        return suspended_processes(side, part)
    if kind == "hangs":
        is_host = part[-1].isdecimal()
        return suspended(f"primetime/{side.network}/{part}" if is_host else side.cgroup_of(f"primetime-{part}.service"))
    return cut_off(side, part) if kind else nullcontext()


def measure(side: Side, old: Path, limit_s: float, has_hosts: bool) -> Iterator[tuple[str, str, Timing, Timing]]:
    """Yield (fault, command, timing of this checkout, timing of the old one). Exits if an answer is wrong."""
    for number, (fault, verdict) in enumerate(FAULTS.items()):
        if not has_hosts and fault.startswith(("watch", "hbase")):
            continue
        if has_hosts and "-1 hangs" in fault:  # such a host cannot be asked
            verdict = verdict.replace(": no", ": unknown")
        commands = {"status": verdict, f"poll close {HOUR} {{}}{number} --yes": " until "}
        commands |= {f"show ready {HOUR} --no-trial": "No-go"} if "regionserver" in fault else {}
        with causing(side, fault, has_hosts), ThreadPoolExecutor() as pool:
            for line, expected in commands.items():
                before = pool.submit(time_command, old, side.file, line.format("old").split(), limit_s)
                now = time_command(REPO, side.file, line.format("new").split(), limit_s)
                print(f"{fault}, after {now} s:\n{now.output}", file=sys.stderr)
                if now.has_ended and expected not in now.output:
                    sys.exit(f"this output lacks {expected!r}")
                yield fault, " ".join(line.split()[:2]), now, before.result()


def main() -> None:
    parser = argparse.ArgumentParser(prog="bench outage", description=__doc__)
    parser.add_argument("revision", nargs="?", help="the revision to compare with; optional with --provider ssh")
    parser.add_argument("--limit", type=float, default=400, metavar="SECONDS", help="for each command (default: 400)")
    parser.add_argument("--provider", choices=("nspawn", "processes", "ssh"), default="nspawn", help="default: nspawn")
    options = parser.parse_args()
    if not (options.revision or options.provider == "ssh"):
        parser.error("name a revision")
    if has_hosts := options.provider != "processes":
        prerequisites.require_root("bench outage")
    polls = {f"{side}{number}": ["a", "b"] for side in ("old", "new") for number in range(len(FAULTS))}
    polls["first"] = ["a", "b"]
    with (
        tempfile.TemporaryDirectory(prefix="primetime-bench-") as scratch,
        revision(options.revision, Path(scratch)) if options.revision else nullcontext() as old,
    ):
        if options.provider == "ssh":
            sys.exit(outage_servers.run(old, options.revision, Path(scratch), options.limit))
        assert old
        settings = yaml.safe_load((old / "inventories/demo.yml").read_text())["settings"]  # it may not know today's
        side = Side("outage", REPO, Path(scratch), polls=polls, settings=settings, provider=options.provider)
        try:
            side.command("up")
            if has_hosts:
                side.command("converge")
            for code in (old, REPO):  # compiles their modules
                for words in (["status"], ["poll", "close", HOUR, "first", "--yes"]):
                    time_command(code, side.file, words, options.limit)
            results = list(measure(side, old, options.limit, has_hosts))
            print(f"load average: {os.getloadavg()[0]:.0f} on {os.cpu_count()} cores")
        finally:
            side.command("down", "--purge")
    rows = [
        (fault, name, str(now), str(then), f"{'' if then.has_ended else 'under '}{now.seconds / then.seconds:.2f}")
        for fault, name, now, then in results
    ]
    print(table(rows, ("fault", "command", "seconds", options.revision, "ratio")))
    sys.exit(3 if any(now.seconds > GOAL_S for _, name, now, _ in results if name != "show ready") else 0)


if __name__ == "__main__":
    main()
