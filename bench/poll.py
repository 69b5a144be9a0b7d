"""Measures a poll: the time to its final result, reading it from a collector, and what polls cost accepting.

`result` and `evening` need a running topology, `evening` a new one. `--beside` starts its own.
`read` and `accept` run nginx on 127.0.0.1, on one core, with wrk on another.
"""

from __future__ import annotations

import argparse
import json
import os
import re
import statistics
import subprocess
import sys
import tempfile
import time
from collections import Counter
from collections.abc import Callable, Iterator
from concurrent.futures import Future, ThreadPoolExecutor
from contextlib import closing, contextmanager
from pathlib import Path
from threading import Event, Thread
from typing import Any, NamedTuple

from bench import servers, services, wrk
from bench.accept import GENERATOR_CORE, SERVER_CORE, ready
from bench.revisions import Side, revision, wait_until_quiet
from primetime.agents.shipper.poll_publisher import ANSWERS_FILE, EVERY_S, answer_line
from primetime.core import http_client
from primetime.core.console import table
from primetime.core.errors import PrimetimeError
from primetime.core.files import write_text
from primetime.core.paths import REPO, child_environment
from primetime.core.quantities import count, seconds
from primetime.core.texts import ENGLISH
from primetime.core.waiting import wait_for
from primetime.inventory.hbase_client import hbase_of
from primetime.inventory.live import live
from primetime.inventory.model import Inventory
from primetime.ledger import spool_survey
from primetime.rehearsal import worker_pool
from primetime.rehearsal.ids import new_run
from primetime.rehearsal.plan import Burst, Plan
from primetime.rehearsal.steady_phones import entrances_of
from primetime.rehearsal.worker_messages import ACKED
from primetime.shows.polls.count_jobs import COUNTING
from primetime.shows.vote_results import room_spec
from primetime.storage.polls.records import Mark, Poll
from primetime.storage.tables.ledger import events_read
from primetime.topology import load, series

PARTS = ("result", "evening", "read", "accept")
FEW_VOTERS, EARLIER_AT_ONCE = 1000, 250_000
WATCH_EVERY_S = 0.2
PATH = f"/polls/{wrk.SHOW}/room"
SPEC = room_spec(ENGLISH)
Row = tuple[str, str, str]
Rates = tuple[float, float]  # requests per second, and per CPU second of the server


class Timing(NamedTuple):
    """Of one poll. CPU and memory are those of `poll result`. Times other than `accept_s` run from the last 204."""

    accept_s: float
    closed_s: float
    shipped_s: float
    counting_s: float | None  # when the count began; version 0.8.0 does not tell
    final_s: float
    cpu_s: float
    memory_mb: float


class Run(NamedTuple):
    """A command's JSON, its resource usage, and the monotonic time of each line of its progress."""

    answer: dict[str, Any]
    usage: Any
    progress: dict[str, float]


def main() -> None:
    parser = argparse.ArgumentParser(prog="bench/poll", description=__doc__.partition("\n")[0])
    parser.add_argument("-t", "--topology", default="demo", help="a running topology (default: demo)")
    parser.add_argument("--only", choices=PARTS, action="append", help="a part; can be repeated (default: all)")
    parser.add_argument("--voters", default="1e6", help="each votes once (default: 1e6)")
    parser.add_argument("--in", dest="within", default="5s", help="duration of the vote (default: 5s)")
    parser.add_argument("--earlier", default="1e7", help="events of the evening before its poll (default: 1e7)")
    parser.add_argument("--since", default="d1d28467", help="the revision to accept beside (default: d1d28467)")
    parser.add_argument("--rounds", default="5", help="of read, accept and --beside (default: 5)")
    parser.add_argument("--for", dest="lasting", default="3s", help="duration of a round's run (default: 3s)")
    parser.add_argument("--beside", metavar="REVISION", help="only time results, on new demos of both revisions")
    parser.add_argument("--provider", choices=("nspawn", "processes"), default="nspawn", help="of those demos")
    arguments = parser.parse_args()
    parts, rows = arguments.only or PARTS, list[Row]()
    rounds, lasting_s = count(arguments.rounds), seconds(arguments.lasting)
    if arguments.beside:
        return result_beside(
            arguments.beside, arguments.provider, count(arguments.voters), seconds(arguments.within), rounds
        )
    if "read" in parts:
        rows += read(rounds, lasting_s)
    if "accept" in parts:
        rows += accept(arguments.since, rounds, lasting_s)
    on_empty_show = _small_poll(arguments.topology) if "evening" in parts else None
    if "result" in parts:  # last, since the cluster stays busy afterwards
        rows += result(arguments.topology, count(arguments.voters), seconds(arguments.within))
    if on_empty_show:
        rows += evening(arguments.topology, count(arguments.earlier), on_empty_show)
    print(table(rows, ("measurement", "value", "goal")))


def result_beside(earlier: str, provider: str, voters: int, within_s: float, rounds: int) -> None:
    """Print a column for each poll. A demo's first poll is the first large burst since its start."""
    with tempfile.TemporaryDirectory() as scratch, revision(earlier, Path(scratch)) as old:
        for name, code in (("now", REPO), (earlier, old)):
            side, columns = Side("poll", code, Path(scratch), provider=provider), []
            try:
                for number in range(rounds):  # the demo's Redis has room for one million voters
                    side.command("demo", *(["reset"] if number else ["--no-stage", "--updates", "100"]))
                    wait_until_quiet()
                    columns.append(result(str(side.file), voters, within_s, code))
            finally:
                rows = [(cells[0][0], *(value for _, value, _ in cells)) for cells in zip(*columns, strict=True)]
                print(table(rows, (name, *(f"poll {number + 1}" for number in range(len(columns))))), flush=True)
                side.command("down")


def result(topology: str, voters: int, within_s: float, code: Path = REPO) -> list[Row]:
    timing = _time_poll(topology, voters, within_s, code)
    ready_s, counting_s = max(timing.shipped_s, timing.closed_s), timing.counting_s
    return [
        (f"{voters:,} votes accepted in", f"{timing.accept_s:.2f} s", ""),
        ("last 204 to final result", f"{timing.final_s:.2f} s", ""),
        ("  as a multiple of accepting", f"{timing.final_s / timing.accept_s:.2f}", "at most 2"),
        ("  shipping", f"{timing.shipped_s:.2f} s", ""),
        ("  closing, meanwhile", f"{timing.closed_s:.2f} s", ""),
        ("  waiting after both", f"{counting_s - ready_s:.2f} s" if counting_s else "", ""),
        ("  counting", f"{timing.final_s - counting_s:.2f} s" if counting_s else "", ""),
        ("poll result: CPU", f"{timing.cpu_s:.2f} s", ""),
        ("poll result: memory", f"{timing.memory_mb:.0f} MB", "under 300 MB"),
    ]


def evening(topology: str, earlier: int, empty: Timing) -> list[Row]:
    """A small poll after a show's usual events, which include the votes of other polls."""
    inventory = live(load(topology))
    for sent in range(0, earlier, EARLIER_AT_ONCE):
        send(inventory, Plan(series.rehearsal_show(inventory.topology), min(EARLIER_AT_ONCE, earlier - sent), 2.5))
    if not wait_for(lambda: not any(spool.segments for spool in spool_survey.survey(inventory, {})), 1800, 10):
        raise PrimetimeError("the earlier events have not left the spools", hint="check whether Redis is full")
    full = _small_poll(topology)
    return [
        (f"final result of {FEW_VOTERS:,} votes", f"{empty.final_s:.2f} s, {empty.cpu_s:.2f} s CPU", ""),
        (f"  after {earlier:,} events", f"{full.final_s:.2f} s, {full.cpu_s:.2f} s CPU", ""),
        ("  as a multiple", f"{full.final_s / empty.final_s:.2f}", "at most 1.5"),
        ("  the same by the command's CPU", f"{full.cpu_s / empty.cpu_s:.2f}", ""),
    ]


def _small_poll(topology: str) -> Timing:
    """The median of three."""
    return sorted((_time_poll(topology, FEW_VOTERS, 1) for _ in range(3)), key=lambda timing: timing.final_s)[1]


def _time_poll(topology: str, voters: int, within_s: float, code: Path = REPO) -> Timing:
    """Time `poll close` and `poll result --wait` as an operator runs them, from the last 204 on."""
    inventory = live(load(topology))
    show, poll = series.rehearsal_show(inventory.topology), f"vote-{time.strftime('%H%M%S')}"
    names = show, poll, "-t", topology
    _command(code, "open", *names)
    with _watching_ledger(inventory, show, voters) as watch:
        burst, first_sent, last_acked = send(inventory, Plan(show, voters, within_s, poll=poll))
        before, shipped = services.cpu_ms(inventory.topology.name), watch()
        _command(code, "close", *names)
        closed_s = time.monotonic() - last_acked
        final, usage, progress = _command(code, "result", *names, "--timeout", "10m")
        final_s = time.monotonic() - last_acked
    shipped_s = shipped.result() - last_acked
    counting_s = progress[COUNTING] - last_acked if COUNTING in progress else None
    if busiest := services.describe_since(inventory.topology.name, before):
        print(f"CPU from the last 204 to the result: {busiest}", file=sys.stderr)
    expected = Counter(json.loads(burst.event(number))["data"]["choice"] for number in range(voters))
    if Counter(final["votes"]) != expected:
        raise PrimetimeError(f"the result is {final['votes']}, but the votes were {dict(expected)}")
    return Timing(
        last_acked - first_sent,
        closed_s,
        shipped_s,
        counting_s,
        final_s,
        usage.ru_utime + usage.ru_stime,
        usage.ru_maxrss * 1024 / 1e6,
    )


@contextmanager
def _watching_ledger(inventory: Inventory, show: str, events: int) -> Iterator[Callable[[], Future[float]]]:
    """Yield a function that starts to wait for the monotonic time at which so many further events are stored."""

    def wait() -> float:
        while sum(events_read(hbase, show).values()) < wanted and not ended.wait(WATCH_EVERY_S):
            pass
        return time.monotonic()

    with closing(hbase_of(inventory)) as hbase, ThreadPoolExecutor(1) as pool:
        wanted, ended = sum(events_read(hbase, show).values()) + events, Event()
        try:
            yield lambda: pool.submit(wait)
        finally:
            ended.set()


def send(inventory: Inventory, plan: Plan) -> tuple[Burst, float, float]:
    """Returns the burst, and the monotonic times of its first request and its last 204."""
    burst, entrances = Burst(new_run(time.time_ns() // 1_000_000), plan), entrances_of(inventory, plan.show)
    addresses = [(entrance.host, entrance.port) for entrance in entrances]
    sent = worker_pool.send(burst, addresses, lambda _: None, entrances[0].trust, entrances[0].token)
    if sent.outcomes.count(ACKED) != plan.requests or sent.first_sent is None or sent.last_acked is None:
        raise PrimetimeError("some events were not acknowledged, so there is no result")
    return burst, sent.first_sent, sent.last_acked


def _command(code: Path, *words: str) -> Run:
    """Run `primetime poll WORDS` of a revision."""
    command = [sys.executable, "-m", "primetime", "poll", *words, "--json"]
    environment, folder = (
        (child_environment(), None) if code == REPO else (os.environ | {"PYTHONPATH": str(code)}, code)
    )
    with subprocess.Popen(
        command, stdout=subprocess.PIPE, stderr=subprocess.PIPE, env=environment, cwd=folder, text=True
    ) as process:
        assert process.stdout and process.stderr
        progress = {line.strip(): time.monotonic() for line in process.stderr}
        sys.stderr.writelines(f"{line}\n" for line in progress)
        output = process.stdout.read()
        _, status, usage = os.wait4(process.pid, 0)
    if status:
        raise PrimetimeError(f"poll {words[0]} failed: {output[-1000:]}")
    return Run(json.loads(output.splitlines()[-1]), usage, progress)


def read(rounds: int, lasting_s: float) -> list[Row]:
    def rates(server: servers.Server) -> Rates:
        url, before_s, whole_s = f"http://127.0.0.1:{server.port}{PATH}", server.cpu_seconds(), max(1, round(lasting_s))
        command = ["taskset", "-c", str(GENERATOR_CORE), "wrk", "-t1", "-c64", f"-d{whole_s}s", url]
        output = subprocess.run(command, capture_output=True, text=True, check=True).stdout
        match = re.search(r"(\d+) requests in.*Requests/sec: +([\d.]+)", output, re.DOTALL)
        if not match or "Non-2xx" in output:
            raise PrimetimeError(f"some requests failed, so there is no result: {output}")
        return float(match[2]), int(match[1]) / (server.cpu_seconds() - before_s)

    ready()
    with servers.collector(SERVER_CORE) as ours, _publishing(ours), servers.plain(SERVER_CORE, files=True) as static:
        file = static.data / PATH[1:]
        file.parent.mkdir(parents=True)
        with http_client.urlopen(f"http://127.0.0.1:{ours.port}{PATH}", 10) as response:
            file.write_bytes(response.read())
        return _compare("reading", "a static file", "0.8", lambda: rates(ours), lambda: rates(static), rounds)


def accept(since: str, rounds: int, lasting_s: float) -> list[Row]:
    def rates(templates: Path) -> Rates:
        with servers.collector(SERVER_CORE, templates=templates) as server, _publishing(server, templates != earlier):
            before_s = server.cpu_seconds()
            answers = wrk.load(server.port, lasting_s, core=GENERATOR_CORE, connections=256)
            return answers.per_second, answers.acked / (server.cpu_seconds() - before_s)

    ready()
    with servers.templates_of(since) as earlier:
        return _compare("accepting", since, "0.97", lambda: rates(servers.TEMPLATES), lambda: rates(earlier), rounds)


def _compare(
    what: str, other: str, goal: str, ours: Callable[[], Rates], theirs: Callable[[], Rates], rounds: int
) -> list[Row]:
    """Medians of alternating runs."""
    pairs = [(ours(), theirs()) for _ in range(rounds)]
    wall, cpu = (statistics.median(own[index] / base[index] for own, base in pairs) for index in (0, 1))
    return [
        (f"{what}: requests a second", f"{statistics.median(own[0] for own, _ in pairs):,.0f}", ""),
        (f"  as a share of {other}", f"{wall:.2f}", f"at least {goal}"),
        ("  the same per CPU second", f"{cpu:.2f}", ""),
    ]


@contextmanager
def _publishing(server: servers.Server, has_polls: bool = True) -> Iterator[None]:
    """Replace the collector's answers as often as a shipper does."""
    poll, ended = Poll(wrk.SHOW, "room", SPEC, Mark(1, SPEC)), Event()

    def publish() -> None:
        while has_polls and not ended.is_set():
            now_ms = time.time_ns() // 1_000_000
            write_text(server.data / ANSWERS_FILE, answer_line(poll, dict.fromkeys("abcd", 250_000), now_ms, now_ms))
            ended.wait(EVERY_S)

    thread = Thread(target=publish)
    thread.start()
    try:
        time.sleep(1)  # until the collector is ready, and has read them
        yield
    finally:
        ended.set()
        thread.join()


if __name__ == "__main__":
    main()
