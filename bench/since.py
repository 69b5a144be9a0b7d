"""Compares waiting times of commands with an earlier revision in the same run: `bench since cbf971f`.

Each revision creates its own hosts of the demo with its own code. The commands alternate, so that other load slows down
both. CPU seconds include the command and its hosts. Caches are filled beforehand, except for the part `first`.
"""

import argparse
import json
import statistics
import subprocess
import sys
import tempfile
import time
from collections import defaultdict
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager
from functools import partial
from operator import sub
from pathlib import Path
from typing import Any

from bench import services
from bench.revisions import COMMAND_S, HOUR, Side, revision
from primetime.core.errors import PrimetimeError
from primetime.core.event import ulid
from primetime.core.parsing.quantities import count
from primetime.core.paths import PROJECT_FILE, PROJECT_VARIABLE, REPO, cache, child_environment
from primetime.core.terminal.console import table
from primetime.data.storage.hbase import admin
from primetime.drivers.nspawn import cgroup
from primetime.drivers.nspawn.state import Network
from primetime.inventory.clients.hbase import gateway_of
from primetime.inventory.live import live
from primetime.providers.doctor import prerequisites
from primetime.shows.rehearsal.environment import machine
from primetime.shows.rehearsal.seeding.send import send
from primetime.topology import load
from primetime.workflows.data.ledger import RUNS
from roles.hbase.settings import HbaseRegionserver

PARTS = ("first", "demo", "starts", "commands", "verify", "million", "https", "bursts", "stored", "hosts", "checks")
DEMO = ("demo", "--no-stage")
MANY, FEW = 40, 4  # hosts
OWN_CHECKS = 10
STORED_PER_S = 100_000
STOCK = "unchanged converge, beside stock pyinfra instead"
PLAIN_SSH = "ssh HOST -- true, beside plain ssh instead"
SSH_HOST = "redis-1"
SHORT_REPEATS = 3  # in each round, of commands that take about a second
PATH, SHIPPER = ("collector-1", "store-1"), "primetime-shipper.service"  # of the demo
FLUSHED_S = HbaseRegionserver.flush_after_s + 10  # until a burst is in HBase's files, and counted in Redis
UNITS = ("s", "CPU s")
Took = dict[str, tuple[float | None, float | None]]  # measurement → (seconds, CPU seconds), if measured

Found = dict[str, dict[str, list[Any]]]  # measurement → side → results, one per round


def _path_cpu_s(side: Side) -> tuple[float, float]:
    """CPU seconds so far of the hosts that accept and store events, and of the shipper alone."""
    hosts = f"primetime/{side.network}"
    return sum(cgroup.cpu_s(f"{hosts}/{host}") for host in PATH), cgroup.cpu_s(side.cgroup_of(SHIPPER))


def demo(side: Side) -> Took:
    """Measure the demo from no hosts to its certificate, and remove it, so that the next one is alone too."""
    try:
        seconds, cpu_s, said = side.command("demo", "--no-stage", "--json")
    finally:
        side.command("down", "--yes", "--purge")
    result = json.loads(said.splitlines()[-1])
    stages = {stage["name"]: stage["seconds"] for stage in result["stages"]}
    return {"demo, everything cached": (seconds, cpu_s), "of it the first converge": (stages["converge"], None)}


def first_demo(side: Side) -> Took:
    """Measure the demo with all its downloads. The cache is not in /tmp, which may be in memory."""
    with tempfile.TemporaryDirectory(dir=cache()) as empty:
        side.variables = {"PRIMETIME_CACHE": empty, "PIP_CACHE_DIR": f"{empty}/pip"}
        with running([side]):
            took = side.command(*DEMO)[:2]
    return {"demo, empty cache": took}


def look(side: Side) -> Took:
    """Measure everyday commands on hosts without changes."""
    converge, converge_cpu, _ = side.command("converge")
    side.command("rehearse", *side.plain, "--json")
    waited_s = next(before_end_s for before_end_s, line in side.progress if "reading back" in line)
    events, events_cpu, _ = side.command("events", HOUR)
    return {
        "unchanged converge": (converge, converge_cpu),
        "rehearsal, after the last event is stored": (waited_s, None),
        "events of an hour": (events, events_cpu),
    }


def log_in(side: Side) -> tuple[float, float]:
    return side.run([side.launcher, "ssh", "-t", side.file, SSH_HOST, "--", "true"])[:2]


def short_commands(project: Path, side: Side) -> Took:
    """Measure the commands that mostly consist of their start."""
    return {
        "check of the checkout": side.run([side.launcher, "check"])[:2],
        "check of a new project": side.run([side.launcher, "check"], project)[:2],
        "plan": side.command("plan")[:2],
        "ssh HOST -- true": log_in(side),
    }


def beside_plain_ssh(side: Side, rounds: int, found: Found) -> None:
    """Measure a login by ssh itself and by our command, with the same configuration."""
    for _ in range(rounds):
        found[PLAIN_SSH]["then"].append(side.run(["ssh", "-F", Network(side.network).ssh_config, SSH_HOST, "true"])[:2])
        found[PLAIN_SSH]["now"].append(log_in(side))


def measure_starts(sides: list[Side], project: Path, rounds: int, found: Found) -> int:
    """The earlier revision creates the project, so that both can read it. Returns the number of failures."""
    earlier, present = sides
    earlier.run([earlier.launcher, "init", project], is_timed=False)
    for side in sides:
        short_commands(project, side)  # compiles their modules
    beside_plain_ssh(present, rounds, found)
    return measure(sides, partial(short_commands, project), rounds, found)


def beside_stock(side: Side, found: Found) -> None:
    """Measure an unchanged converge by pyinfra's own command and by ours, with this revision's roles."""
    inventory = side.file.with_suffix(".py")
    inventory.write_text((REPO / "inventories/demo.py").read_text().replace('"demo"', repr(str(side.file))))
    command = [sys.executable, "-m", "pyinfra", "-y", str(inventory), "deploy.py"]
    began = time.monotonic()
    subprocess.run(command, cwd=REPO, env=child_environment(), check=True, capture_output=True, timeout=COMMAND_S)
    found[STOCK]["then"].append((time.monotonic() - began, None))
    found[STOCK]["now"].append((side.command("converge")[0], None))


def million(side: Side) -> Took:
    """Measure a burst of a million over plain HTTP."""
    size = ["--updates", "1e6", "--in", "5s", "--batch", "10"]
    plain, before = side.plain, _path_cpu_s(side)
    _, cpu_s, said = side.command("rehearse", *size, *plain, "--json")
    certificate = json.loads(said.splitlines()[-1])
    time.sleep(FLUSHED_S)  # otherwise that work falls into the next burst, of either revision
    path_s, shipper_s = map(sub, _path_cpu_s(side), before, strict=True)
    accepted = certificate["accept_seconds"]
    return {
        "a million, accepted": (accepted, cpu_s),
        "a million, from the last 204 until readable": (certificate["stored_seconds"] - accepted, None),
        "a million, from the collector's socket to HBase's disk": (None, path_s),
        "of it the shipper": (None, shipper_s),
    }


def million_over_https(side: Side) -> Took:
    """Measure a burst of a million that is sent as fast as possible."""
    hosts_s = cgroup.cpu_s(f"primetime/{side.network}")
    _, cpu_s, said = side.command("rehearse", "--updates", "1e6", "--in", "1s", "--batch", "10", "--json")
    hosts_s = cgroup.cpu_s(f"primetime/{side.network}") - hosts_s
    certificate = json.loads(said.splitlines()[-1])
    if not certificate.get("https"):
        raise PrimetimeError(f"{side.name}: the rehearsal did not use HTTPS")
    time.sleep(FLUSHED_S)
    accepted = certificate["accept_seconds"]
    return {
        "a million over HTTPS, accepted": (accepted, cpu_s),
        "of it the generator, and reading back": (None, cpu_s - hosts_s),
        "over HTTPS, from the first request until readable": (certificate["stored_seconds"], None),
    }


def three_bursts(updates: str, side: Side) -> Took:
    """Measure bursts in a row on a new demo, which is alone on the machine."""
    took: Took = {}
    with running([side], DEMO):
        for turn in ("first", "second", "third"):
            before = services.cpu_ms(side.network)
            _, cpu_s, said = side.command("rehearse", "--updates", updates, "--in", "5s", "--batch", "10", "--json")
            print(f"{side.name}: {turn} burst: {services.describe_since(side.network, before)}", file=sys.stderr)
            certificate = json.loads(said.splitlines()[-1])
            took[f"{turn} burst, accepted"] = certificate["accept_seconds"], cpu_s
            took[f"{turn} burst, readable"] = certificate["stored_seconds"], None
    return took


def rehearse_all(side: Side, events: int) -> None:
    """Store events in as many rehearsals as `ledger` compares."""
    each = events // RUNS
    for _ in range(RUNS):
        side.command("rehearse", "--updates", str(each), "--in", f"{each / STORED_PER_S:g}s", *side.plain)
    time.sleep(FLUSHED_S)


def stored(side: Side) -> Took:
    """Measure the commands that read or write all events. The restore goes into an empty table."""
    with tempfile.TemporaryDirectory(dir=side.file.parent) as place:
        took: Took = {"ledger": side.command("ledger")[:2], "backup": side.command("backup", "--to", place)[:2]}
        size_mb = sum(file.stat().st_size for file in Path(place).rglob("*")) / 1e6
        print(f"{side.name}: the backup has {size_mb:.0f} MB", file=sys.stderr)
        inventory = live(load(str(side.file)))
        on_collector = inventory.host(PATH[0]).run
        on_collector(f"systemctl stop {SHIPPER}")  # it would fill the table with the segments that it still has
        try:
            admin.truncate_table(*gateway_of(inventory), "events")
            took["restore"] = side.command("restore", "--from", place)[:2]
        finally:
            on_collector(f"systemctl start {SHIPPER}")
    time.sleep(FLUSHED_S)
    return took


def verify(title: str, side: Side) -> Took:
    return {title: side.command("verify")[:2]}


def write_project(folder: Path) -> None:
    """A project whose role `site` has checks with one command each."""
    (folder / "roles/site").mkdir(parents=True)
    (folder / PROJECT_FILE).touch()
    (folder / "roles/site/deploy.py").write_text("from pyinfra.operations import files\nfiles.directory('/srv/site')")
    checks = (f"def test_{number}(host): assert host.file('/srv/site').exists\n" for number in range(OWN_CHECKS))
    (folder / "roles/site/verify.py").write_text("".join(checks))


def fill_hour(side: Side, number: int) -> None:
    """Send events over an hour of a show."""
    gap_ms, now_ms = 3_600_000 // number, time.time_ns() // 1_000_000
    events = [
        json.dumps({"id": ulid(now_ms, n), "show": HOUR, "pos_ms": n * gap_ms, "user": f"u{n}", "type": "join"})
        for n in range(number)
    ]
    deadline = time.monotonic() + 120
    entrance = live(load(str(side.file))).entrance()
    send([event.encode() for event in events], entrance, lambda line: None, lambda: time.monotonic() > deadline)


def measure(sides: list[Side], what: Callable[[Side], Took], rounds: int, found: Found) -> int:
    """Run both sides alternately, and change which one is first in each round. Returns the number of failures."""
    failures = 0
    for number in range(rounds):
        for side in sides[:: 1 if number % 2 else -1]:
            try:
                for name, took in what(side).items():
                    found[name][side.name].append(took)
                    figures = (f"{each:.2f} {unit}" for each, unit in zip(took, UNITS, strict=True) if each is not None)
                    print(f"{side.name}: {name}: {', '.join(figures)}", file=sys.stderr)
            except PrimetimeError as error:  # printed and skipped, because the other results are still useful
                print(error, file=sys.stderr)
                failures += 1
    return failures


def rows(found: Found) -> Iterator[tuple[str, ...]]:
    """Yield a line for each measurement: both medians and their ratio."""
    for name, sides in found.items():
        for place, unit in enumerate(UNITS):
            then, now = ([took[place] for took in sides[side]] for side in ("then", "now"))
            if then and now and None not in then:
                before, after = statistics.median(then), statistics.median(now)
                digits = 1 if before >= 10 else 2
                yield name, unit, f"{before:.{digits}f}", f"{after:.{digits}f}", f"{after / before:.2f}"


@contextmanager
def running(sides: list[Side], *commands: Sequence[str]) -> Iterator[list[Side]]:
    """Run commands on each side before the block, and remove its hosts after it."""
    try:
        for side in sides:
            for words in commands:
                side.command(*words)
        yield sides
    finally:
        for side in sides:
            try:
                side.command("down", "--yes", "--purge")
            except PrimetimeError as error:  # remove the other one anyway
                print(error, file=sys.stderr)


def run_parts(arguments: argparse.Namespace, codes: dict[str, Path], scratch: Path, found: Found) -> int:
    """Measure the chosen parts. Returns the number of failures."""
    parts, rounds, failures = arguments.only or PARTS, arguments.rounds, 0

    def sides(**changes: Any) -> list[Side]:
        return [Side(name, code, scratch, **changes) for name, code in codes.items()]

    if "first" in parts:
        failures += measure(sides(), first_demo, arguments.demos, found)
    if "demo" in parts:
        with running(sides(), ["up", "--yes"], ["down", "--yes", "--purge"]) as both:  # this fills the caches
            failures += measure(both, demo, arguments.demos, found)
    if {"starts", "commands", "verify", "million", "https"} & set(parts):
        with running(sides(), DEMO) as both:
            if "starts" in parts:
                failures += measure_starts(both, scratch / "new", rounds * SHORT_REPEATS, found)
            if "commands" in parts:
                for side in both:
                    fill_hour(side, count(arguments.events))
                    side.command("converge")  # the first unchanged one saves the record that later ones compare
                failures += measure(both, look, rounds, found)
                beside_stock(both[-1], found)
            for side in both if "verify" in parts else ():
                side.command("converge")
            for part, what in (
                ("verify", partial(verify, "verify")),
                ("million", million),
                ("https", million_over_https),
            ):
                failures += measure(both, what, rounds if part in parts else 0, found)
    if "bursts" in parts:
        failures += measure(sides(), partial(three_bursts, arguments.updates), arguments.demos, found)
    if "stored" in parts:
        with running(sides(), DEMO) as both:
            for side in both:
                rehearse_all(side, count(arguments.stored))
            failures += measure(both, stored, rounds, found)
    if "hosts" in parts:
        groups = {"many": {"roles": ["base"], "count": MANY, "memory_mb": 128}}
        with running(sides(groups=groups, settings={}, seeded=[], partial=True), ["up", "--yes"], ["converge"]) as both:
            failures += measure(both, partial(verify, f"verify of {MANY} hosts"), rounds, found)
    if "checks" in parts:
        write_project(scratch / "project")
        groups = {"web": {"roles": ["site"], "count": FEW, "memory_mb": 128}}
        both = sides(groups=groups, settings={}, seeded=[], partial=True)
        for side in both:
            side.variables = {PROJECT_VARIABLE: str(scratch / "project")}
        with running(both, ["up", "--yes"], ["converge"], ["converge"]):
            title = f"verify of {FEW} hosts with {OWN_CHECKS} checks of a project"
            failures += measure(both, partial(verify, title), rounds, found)
    return failures


def main() -> None:
    parser = argparse.ArgumentParser(prog="bench/since", description=(__doc__ or "").partition("\n")[0])
    parser.add_argument("revision", help="the earlier revision, for example 57ea3e3")
    parser.add_argument("--demos", type=int, default=2, help="number of demos of each revision (default: 2)")
    parser.add_argument("--rounds", type=int, default=3, help="rounds of all other measurements (default: 3)")
    parser.add_argument("--events", default="1e5", help="events in the show of an hour (default: 1e5)")
    parser.add_argument("--updates", default="1e6", help="events in each of three bursts in a row (default: 1e6)")
    parser.add_argument("--stored", default="1e7", help="events for ledger, backup and restore (default: 1e7)")
    parser.add_argument("--only", action="append", choices=PARTS, help="only this part (repeatable)")
    arguments = parser.parse_args()
    prerequisites.require_root("bench since")
    prerequisites.install(prerequisites.missing_for("nspawn"), partial(print, file=sys.stderr))
    found: Found = defaultdict(partial(defaultdict, list))
    with tempfile.TemporaryDirectory() as folder, revision(arguments.revision, Path(folder)) as code:
        try:
            failures = run_parts(arguments, {"then": code, "now": REPO}, Path(folder), found)
        finally:
            print(", ".join(f"{name}: {value}" for name, value in machine().items()))
            print(table(list(rows(found)), ("what", "unit", arguments.revision, "now", "ratio")))
    if failures:
        raise PrimetimeError(f"{failures} measurements failed and are not in the table", hint="see above")


if __name__ == "__main__":
    main()
