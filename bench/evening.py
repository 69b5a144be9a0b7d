"""Measures an evening with six polls and an operator behind a slow link, beside an earlier revision.

Four polls have a tenth of the events each, and two small ones are looked at while they are open. Every result is
compared with the votes that were sent. The votes pass collectors, and the other events the lanes of bench/fleet.py.
The earlier revision's commands then use the same hosts, and count two further polls.
"""

import argparse
import json
import os
import resource
import subprocess
import sys
import tempfile
import time
from collections import Counter
from collections.abc import Iterator
from contextlib import closing, nullcontext
from functools import partial
from pathlib import Path
from typing import Any, NamedTuple

import orjson
import yaml

from bench import evening_costs, services
from bench.fleet import Fleet
from bench.poll_timing import send
from bench.revisions import COMMAND_S, Side, revision, wait_until_quiet
from bench.since import running
from bench.slow_link import Link
from primetime.core.errors import PrimetimeError
from primetime.core.parsing.quantities import count
from primetime.core.paths import REPO
from primetime.core.terminal.console import table
from primetime.core.waiting import wait_until
from primetime.data.storage.tables import ledger, ledger_merge
from primetime.drivers.nspawn.state import Network
from primetime.inventory.clients.hbase import hbase_of
from primetime.inventory.live import live
from primetime.providers.doctor import prerequisites
from primetime.shows.ledger import spool_survey
from primetime.shows.rehearsal.environment import machine
from primetime.shows.rehearsal.plan import Burst, Plan
from primetime.topology import load

SHOW = "evening"
BITS_PER_S, ROUND_TRIP_S = 50e6, 0.030
VOTES_PER_S, SHIPPING_S = 200_000, 1800
STORE = ["zookeeper", "hdfs/namenode", "hdfs/datanode", "hbase/master", "hbase/regionserver", "hbase/thrift"]


class Figure(NamedTuple):
    """`goal` is the highest value, or with `is_relative` the highest ratio to the earlier revision."""

    what: str
    value: float
    goal: float | None = None
    is_relative: bool = False


class Run(NamedTuple):
    result: dict[str, Any]
    seconds: float
    cpu_s: float  # on the control machine
    megabytes: float  # to the operator
    collector_mb: float  # the part of it from one collector


class Evening:
    """The running hosts of one revision."""

    def __init__(self, side: Side, events: int, shippers: int) -> None:
        self._side, self._events, self._inventory = side, events, live(load(str(side.file)))
        self._bursts: dict[str, Burst] = {}  # by poll
        self._code, self._forgotten = REPO, 0  # the first viewers are forgotten, so their later votes do not count
        self._shippers, self._collectors = shippers, self._inventory.topology.in_group("shipper")

    def measure(self, minutes: int) -> Iterator[Figure]:
        tenth, few = self._events // 10, self._events // 1000
        hbase, part_s = hbase_of(self._inventory, SHIPPING_S).direct(), minutes * 60 / 6
        assert hbase
        with closing(hbase):
            fleet = Fleet(hbase, SHOW, self._shippers)
            fleet.ship(tenth - few, 0, part_s)
            early = self._look_at_open_poll(few)
            fleet.fill_ledger(minutes)
            for part in range(1, 6):
                fleet.ship(tenth - few // 5, part * part_s, part_s)
                log(f"{part + 1} tenths of the events are stored")
        self._wait_for_merge()
        yield from self._final_results(tenth)
        late = self._look_at_open_poll(few)
        yield Figure(f"MB read for an open poll of {few:,} votes", early.megabytes)
        yield Figure("  as a multiple, when the show is ten times as large", late.megabytes / early.megabytes, 1.5)
        yield from self._report_and_forget()

    def measure_earlier(self, code: Path) -> Iterator[Figure]:
        """The store is that of this revision, so the earlier commands already gain from its merged ledger."""
        self._code, voters = code, self._events // 10
        yield from self._report_and_forget()
        yield self._count_on_controller(voters)
        yield from _far_figures(voters, self._count(self._stored_poll(voters), link=Link(BITS_PER_S, ROUND_TRIP_S)))

    def _report_and_forget(self) -> Iterator[Figure]:
        viewer = json.loads(next(iter(self._bursts.values())).event(self._forgotten))["user"]
        for name, *words in (("show report", SHOW, "--output", f"{self._side.file}.html"), ("forget", viewer, "--yes")):
            run = self._run(*name.split(), *words, link=Link())
            yield Figure(f"MB to the operator for {name}", run.megabytes, 0.01, is_relative=True)
            yield Figure(f"  seconds of {name} without the slow link", run.seconds)
        self._forgotten += 1

    def _count_on_controller(self, voters: int) -> Figure:
        run = self._count(self._stored_poll(voters), on_controller=True)
        return Figure("CPU seconds of the count", run.cpu_s, 0.6, is_relative=True)

    def _final_results(self, voters: int) -> Iterator[Figure]:
        yield self._count_on_controller(voters)
        near = self._count(self._stored_poll(voters), link=Link())
        far = self._count(self._stored_poll(voters), link=Link(BITS_PER_S, ROUND_TRIP_S))
        megabytes, seconds = _far_figures(voters, far)
        yield megabytes
        further_mb = max(0, self._shippers - len(self._collectors)) * far.collector_mb
        yield Figure(f"  calculated with logins to {self._shippers} collectors", far.megabytes + further_mb, 1)
        yield seconds
        yield Figure("  as a multiple of the same without that link", far.seconds / near.seconds, 1.25)
        poll, first_sent, last_acked = self._vote(voters)
        self._run("poll", "close", SHOW, poll)
        final_s = time.monotonic() - last_acked + self._count(poll).seconds
        yield Figure("seconds from the last vote to the result", final_s)
        yield Figure("  as a multiple of accepting", final_s / (last_acked - first_sent), 2)

    def _look_at_open_poll(self, voters: int) -> Run:
        """On the control machine, all that is read passes the link."""
        self._wait_until_stored()
        poll = self._vote(voters)[0]
        self._wait_until_stored()
        run = self._run("poll", "result", SHOW, poll, link=Link(), on_controller=True, exit_code=3)
        self._require_votes(poll, run)
        self._run("poll", "close", SHOW, poll)
        self._count(poll)
        return run

    def _vote(self, voters: int) -> tuple[str, float, float]:
        poll = f"vote-{len(self._bursts):06}"
        self._run("poll", "open", SHOW, poll)
        plan = Plan(SHOW, voters, max(1, voters / VOTES_PER_S), deadline_s=SHIPPING_S, poll=poll)
        self._bursts[poll], first_sent, last_acked = send(self._inventory, plan)
        return poll, first_sent, last_acked

    def _stored_poll(self, voters: int) -> str:
        poll = self._vote(voters)[0]
        self._run("poll", "close", SHOW, poll)
        self._wait_until_stored()
        return poll

    def _count(self, poll: str, **how: Any) -> Run:
        self._require_votes(poll, run := self._run("poll", "result", SHOW, poll, "--timeout", "30m", **how))
        return run

    def _require_votes(self, poll: str, run: Run) -> None:
        burst = self._bursts[poll]
        sent = Counter(
            orjson.loads(event)["data"]["choice"] for event in burst.events(range(self._forgotten, burst.plan.updates))
        )
        if Counter(run.result["votes"]) != sent:
            raise PrimetimeError(f"the result is {run.result['votes']}, but the votes were {dict(sent)}")

    def _wait_for_merge(self) -> None:
        """The ledger was written at once, so the shippers get the time to merge its rows, as during a show."""

        def is_merged() -> bool:
            send(self._inventory, Plan(SHOW, 1, 0.1))  # a shipper without traffic merges only once an hour
            with closing(hbase_of(self._inventory)) as hbase:
                return len(ledger.events_read(hbase, SHOW)) < 2 * ledger_merge.MIN_ROWS

        wait_until(is_merged, SHIPPING_S, lambda: "no shipper merges the ledger", 20)

    def _wait_until_stored(self) -> None:
        def are_spools_empty() -> bool:
            return not any(spool.segments or spool.trouble for spool in spool_survey.survey(self._inventory, {}))

        wait_until(are_spools_empty, SHIPPING_S, lambda: "the events have not left the spools", 5)
        wait_until_quiet()

    def _run(self, *words: str, link: Link | None = None, on_controller: bool = False, exit_code: int = 0) -> Run:
        side, nodes = self._side, self._inventory.topology.nodes
        choose_place(side.file, self._code, "controller" if on_controller else "hosts")
        environment = {key: text for key, text in os.environ.items() if key != "PYTHONPATH"}
        servers = {node.name: self._inventory.endpoints_on([node], "base", "ssh")[0] for node in nodes}
        of_services = services.cpu_ms(side.network)
        with link.carrying(Network(side.network).ssh_config, servers) if link else nullcontext():
            began, cpu_before = time.monotonic(), _cpu_of_commands()
            process = subprocess.run(
                [self._code / "bin/primetime", *words, "-t", side.file, "--json"],
                env=environment,
                cwd=self._code,
                stdin=subprocess.DEVNULL,
                capture_output=True,
                text=True,
                timeout=COMMAND_S,
            )
            costs = time.monotonic() - began, _cpu_of_commands() - cpu_before
        received = link.received if link else Counter[str]()
        title = " ".join(words)
        if process.returncode != exit_code or "travels through this machine" in process.stderr:
            raise PrimetimeError(
                f"{title}: exit {process.returncode}: {process.stderr[-2000:]}{process.stdout[-2000:]}"
            )
        profile = services.describe_since(side.network, of_services)
        of_collector = max(received[node.name] for node in self._collectors)
        run = Run(json.loads(process.stdout.splitlines()[-1]), *costs, received.total() / 1e6, of_collector / 1e6)
        log(f"{title}: {run.seconds:.1f} s, {run.cpu_s:.1f} s CPU, {run.megabytes:.2f} MB; {profile}")
        return run


def _far_figures(voters: int, run: Run) -> tuple[Figure, Figure]:
    megabytes = Figure(f"MB to the operator for the final result of {voters:,} votes", run.megabytes, 1)
    return megabytes, Figure("  seconds over 50 Mbit/s and 30 ms", run.seconds)


def log(line: str) -> None:
    print(f"{time.strftime('%T')}, load {os.getloadavg()[0]:.1f}: {line}", file=sys.stderr, flush=True)


def _cpu_of_commands() -> float:
    return sum(resource.getrusage(resource.RUSAGE_CHILDREN)[:2])


def choose_place(file: Path, code: Path, place: str) -> None:
    """Set `hbase_jobs_run_on`, or remove it for a revision without jobs."""
    declared = yaml.safe_load(file.read_text())
    declared["settings"]["hbase_jobs_run_on"] = place
    if not (code / "primetime/jobs").is_dir():
        del declared["settings"]["hbase_jobs_run_on"]
    file.write_text(yaml.safe_dump(declared, sort_keys=False))


def declare(scratch: Path, collectors: int) -> Side:
    groups = {
        "collector": {"roles": ["collector", "shipper"], "count": collectors, "memory_mb": 512, "cpu_weight": 1600},
        "store": {"roles": STORE, "count": 1, "memory_mb": 5120},
        "redis": {"roles": ["redis"], "count": 1, "memory_mb": 4096, "cpu_weight": 20},
        # It does not run, but the demo's key `suggestions` needs it.
        "warehouse": {"roles": ["warehouse"], "count": 1, "memory_mb": 512, "optional": True},
    }
    settings = {"hdfs_replication": 1, "hbase_session_timeout_ms": 40_000}  # hosts that share cores pause for longer
    side = Side("now", REPO, scratch, groups=groups, shows=[SHOW], seeded=[], settings=settings)
    choose_place(side.file, REPO, "hosts")
    return side


def log_each(label: str, figures: Iterator[Figure]) -> Iterator[Figure]:
    for figure in figures:
        log(f"{label}: {figure.what.strip()}: {figure.value:,.3f}")
        yield figure


def row_of(earlier: float | None, figure: Figure) -> tuple[str, ...]:
    ratio = figure.value / earlier if earlier else None
    judged, goal, verdict = ratio if figure.is_relative else figure.value, "", ""
    if figure.goal is not None:
        goal = f"{'ratio ' * figure.is_relative}{figure.goal:g}"
        verdict = "" if judged is None else "met" if judged <= figure.goal else "missed"
    numbers = ("" if number is None else f"{number:,.3f}" for number in (earlier, figure.value, ratio))
    return figure.what, *numbers, goal, verdict


def main() -> None:
    parser = argparse.ArgumentParser(prog="bench/evening", description=__doc__.partition("\n")[0])
    parser.add_argument("--since", default="3ed879ba", help="the earlier revision (default: %(default)s)")
    parser.add_argument("--events", type=count, default="1e7", help="of the evening (default: %(default)s)")
    parser.add_argument("--collectors", type=count, default="1", help="hosts for the votes (default: %(default)s)")
    parser.add_argument("--shippers", type=count, default="42", help="for the other events (default: %(default)s)")
    parser.add_argument("--minutes", type=count, default="90", help="of the show (default: %(default)s)")
    parser.add_argument("--only", choices=("commands", "costs"), help="the evening on hosts, or the stores' costs")
    parser.add_argument("--alone", action="store_true", help="run the commands without the earlier revision")
    arguments, present, earlier = parser.parse_args(), list[Figure](), dict[str, float]()
    with tempfile.TemporaryDirectory() as folder, revision(arguments.since, scratch := Path(folder)) as code:
        try:
            if arguments.only != "costs":
                prerequisites.require_root("bench evening")
                prerequisites.install(prerequisites.missing_for("nspawn"), partial(print, file=sys.stderr))
                log("starting the hosts")
                with running([side := declare(scratch, arguments.collectors)], ["up", "--yes"], ["converge"]):
                    evening = Evening(side, arguments.events, arguments.shippers)
                    present.extend(log_each("now", evening.measure(arguments.minutes)))
                    if not arguments.alone:
                        earlier.update(each[:2] for each in log_each(arguments.since, evening.measure_earlier(code)))
            if arguments.only != "commands":
                for what, values in evening_costs.measure({"then": code, "now": REPO}, arguments.events // 10).items():
                    present.append(Figure(what, values["now"], evening_costs.GOALS.get(what), is_relative=True))
                    earlier[what] = values["then"]
        finally:  # a late failure must not lose an hour of measurements
            print(", ".join(f"{name}: {value}" for name, value in machine().items()))
            rows = [row_of(earlier.get(figure.what), figure) for figure in present]
            print(table(rows, ("measurement", arguments.since, "now", "ratio", "goal", "")))


if __name__ == "__main__":
    main()
