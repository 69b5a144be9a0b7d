"""Times one poll of phones on a running topology, from its first vote to its final result."""

import json
import os
import subprocess
import sys
import time
from collections import Counter
from collections.abc import Callable, Iterator, Sequence
from concurrent.futures import Future, ThreadPoolExecutor
from contextlib import ExitStack, closing, contextmanager
from functools import cache, partial
from pathlib import Path
from threading import Event
from typing import Any, NamedTuple

import orjson

from bench import phones, services
from primetime.core.errors import PrimetimeError
from primetime.core.paths import REPO, child_environment
from primetime.data.storage.tables import forgotten
from primetime.data.storage.tables.ledger import events_read
from primetime.inventory.clients.hbase import hbase_of
from primetime.inventory.live import live
from primetime.inventory.model import Inventory
from primetime.shows.ledger import spool_survey
from primetime.shows.rehearsal import worker_pool
from primetime.shows.rehearsal.ids import new_run
from primetime.shows.rehearsal.plan import Burst, Plan
from primetime.shows.rehearsal.steady_phones import entrances_of
from primetime.shows.rehearsal.worker_messages import ACKED
from primetime.shows.rehearsal.worker_pool import Sender
from primetime.topology import load
from primetime.topology.shows import series
from primetime.workflows.data.forget import wait_for_shippers

WATCH_EVERY_S = 0.2
DEADLINE_S = 300  # of a request, on a busy machine
REGIONSERVER = "hbase-regionserver"
CLOSE, RESULT = "poll close", "poll result"
PROFILE = (RESULT, CLOSE, "shipper", REGIONSERVER)
AT_ONCE = 10_000  # events that are created together for the expected result
Row = tuple[str, str, str]  # measurement, value, goal


class Timing(NamedTuple):
    """Of one poll. CPU and memory are those of `poll result`. Times other than `accept_s` run from the last 204."""

    accept_s: float
    closed_s: float
    shipped_s: float  # until the table `events` has all votes
    final_s: float
    cpu_s: float
    memory_mb: float
    storing_cpu_s: float  # of the RegionServers, from the first vote until all are stored; 0 except on local hosts
    remaining_ms: Counter[str]  # the CPU time of each service and command, from the last 204 to the result

    @property
    def multiple(self) -> float:
        """The wait for the result, as a multiple of accepting."""
        return self.final_s / self.accept_s

    @property
    def remaining_cpu_s(self) -> float:
        return self.remaining_ms.total() / 1000

    def rows(self, voters: int) -> list[Row]:
        storing_cpu_s = self.storing_cpu_s
        rows = [
            (f"{voters:,} votes accepted in", f"{self.accept_s:.2f} s", ""),
            ("last 204 to final result", f"{self.final_s:.2f} s", ""),
            ("  as a multiple of accepting", f"{self.multiple:.2f}", "at most 1"),
            ("  CPU meanwhile", f"{self.remaining_cpu_s:.2f} s", ""),
        ]
        rows += [(f"    {name}", f"{self.remaining_ms[name] / 1000:.2f} s", "") for name in PROFILE]
        return [
            *rows,
            ("last 204 to the end of poll close", f"{self.closed_s:.2f} s", ""),
            ("last 204 until events has all votes", f"{self.shipped_s:.2f} s", ""),
            ("poll result: CPU", f"{self.cpu_s:.2f} s", ""),
            ("poll result: memory", f"{self.memory_mb:.0f} MB", "under 300 MB"),
            ("votes stored a second", f"{voters / (self.accept_s + self.shipped_s):,.0f}", ""),
            ("  per CPU second of the RegionServer", f"{voters / storing_cpu_s:,.0f}" if storing_cpu_s else "", ""),
        ]


class Votes(NamedTuple):
    """The load of a poll: each voter votes once."""

    voters: int
    within_s: float
    delays_ms: int = phones.DELAYS_MS


class Stored(NamedTuple):
    """The monotonic time at which all votes were stored, and the RegionServers' CPU time so far."""

    at: float
    regionserver_cpu_s: float


class Run(NamedTuple):
    """A command's JSON, its resource usage, and the monotonic time of its end."""

    answer: dict[str, Any]
    usage: Any
    ended: float

    @property
    def cpu_ms(self) -> int:
        return round(1000 * float(self.usage.ru_utime + self.usage.ru_stime))


@contextmanager
def forgotten_viewers(topology: str, count: int, *, restarts_shippers: bool = False) -> Iterator[None]:
    """Have invented viewers on the list during the block. A restarted shipper reads the list at once."""
    if not count:
        yield
        return
    inventory = live(load(topology))
    names = phones.forgotten_names(count)
    with closing(hbase_of(inventory)) as hbase:
        listed = forgotten.add(hbase, inventory.topology.name, *names)
    try:
        if restarts_shippers:
            for node in inventory.topology.in_group("shipper"):
                spool_survey.restart(inventory, node.name)
        elif not wait_for_shippers(inventory, listed, partial(print, file=sys.stderr)).is_proved:
            raise PrimetimeError("a shipper does not have the list of forgotten viewers")
        yield
    finally:
        with closing(hbase_of(inventory)) as hbase:
            hbase.delete_rows(forgotten.TABLE, [forgotten.VIEWER + listed.hash(name) for name in names])


def time_poll(topology: str, votes: Votes, code: Path = REPO, *, waits_early: bool = False) -> Timing:
    """Time a result from the last 204 on, at which an operator runs `poll close`.

    `poll result --wait` starts after that command, or with `waits_early` before the first vote.
    """
    inventory = live(load(topology))
    network = inventory.topology.name
    show = series.rehearsal_show(inventory.topology)
    poll = f"vote-{time.strftime('%H%M%S')}"
    names = show, poll, "-t", topology
    with ExitStack() as stack:
        start = partial(_start, stack, code)
        _finish(start("open", *names))
        start_result = cache(partial(start, "result", *names, "--timeout", "10m"))
        watch = stack.enter_context(watching_ledger(inventory, show, votes.voters))
        if waits_early:
            errors = start_result().stderr
            assert errors
            errors.readline()  # it waits
        idle = services.cpu_ms(network)
        plan = Plan(show, votes.voters, votes.within_s, poll=poll, deadline_s=DEADLINE_S)
        burst, first_sent, last_acked = send_as_phones(inventory, plan, votes.delays_ms)
        before = services.cpu_ms(network)
        result_before_ms = _cpu_ms_so_far(start_result().pid) if waits_early else 0
        stored = watch()
        with ThreadPoolExecutor(1) as pool:
            closing_ = pool.submit(_finish, start("close", *names))
            if not waits_early:
                closing_.result()
            result = _finish(start_result())
            remaining_ms = services.cpu_ms(network) - before
        remaining_ms[CLOSE] = closing_.result().cpu_ms
        remaining_ms[RESULT] = result.cpu_ms - result_before_ms
        stored.result(DEADLINE_S)
    if before:
        print(f"CPU until the last 204: {services.describe(before - idle)}", file=sys.stderr)
        print(f"CPU from the last 204 to the result: {services.describe(remaining_ms)}", file=sys.stderr)
    expected = count_choices(Burst(burst.run, plan))  # phones have the same ones, and take longer to compute
    if Counter(result.answer["votes"]) != expected:
        raise PrimetimeError(f"the result is {result.answer['votes']}, but the votes were {dict(expected)}")
    return Timing(
        accept_s=last_acked - first_sent,
        closed_s=closing_.result().ended - last_acked,
        shipped_s=stored.result().at - last_acked,
        final_s=result.ended - last_acked,
        cpu_s=result.cpu_ms / 1000,
        memory_mb=result.usage.ru_maxrss * 1024 / 1e6,
        storing_cpu_s=stored.result().regionserver_cpu_s - idle[REGIONSERVER] / 1000,
        remaining_ms=remaining_ms,
    )


def _cpu_ms_so_far(pid: int) -> int:
    fields = Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()
    ticks = sum(map(int, fields[11:15]))  # user and system time, also of its ended children
    return 1000 * ticks // os.sysconf("SC_CLK_TCK")


def count_choices(burst: Burst) -> Counter[str]:
    choices = Counter[str]()
    numbers = range(burst.plan.updates)
    for first in numbers[::AT_ONCE]:
        events = burst.events(numbers[first : first + AT_ONCE])
        choices.update(orjson.loads(event)["data"]["choice"] for event in events)
    return choices


def _regionserver_cpu_s(inventory: Inventory) -> float:
    return services.cpu_ms(inventory.topology.name)[REGIONSERVER] / 1000


@contextmanager
def watching_ledger(inventory: Inventory, show: str, events: int) -> Iterator[Callable[[], Future[Stored]]]:
    """Yield a function that starts to wait until so many further events are stored."""

    def wait() -> Stored:
        while sum(events_read(hbase, show).values()) < wanted and not ended.wait(WATCH_EVERY_S):
            pass
        return Stored(time.monotonic(), _regionserver_cpu_s(inventory))

    with closing(hbase_of(inventory)) as hbase, ThreadPoolExecutor(1) as pool:
        wanted = sum(events_read(hbase, show).values()) + events
        ended = Event()
        try:
            yield lambda: pool.submit(wait)
        finally:
            ended.set()


def send(inventory: Inventory, plan: Plan) -> tuple[Burst, float, float]:
    """Send a rehearsal's events. Returns the burst, and the monotonic times of its first request and its last 204."""
    return _send(inventory, Burst(new_run(time.time_ns() // 1_000_000), plan), ())


def send_as_phones(inventory: Inventory, plan: Plan, delays_ms: int) -> tuple[Burst, float, float]:
    """Like `send`, with the ids and positions of phones."""
    burst = phones.PhoneBurst(new_run(time.time_ns() // 1_000_000), plan, delays_ms)
    return _send(inventory, burst, [phones.sender()])


def _send(inventory: Inventory, burst: Burst, senders: Sequence[Sender]) -> tuple[Burst, float, float]:
    entrances = entrances_of(inventory, burst.plan.show)
    addresses = [(entrance.host, entrance.port) for entrance in entrances]
    first = entrances[0]
    sent = worker_pool.send(burst, addresses, lambda _: None, first.trust, first.token, remote=senders)
    if sent.outcomes.count(ACKED) != burst.plan.requests or sent.first_sent is None or sent.last_acked is None:
        raise PrimetimeError("some events were not acknowledged, so there is no result")
    return burst, sent.first_sent, sent.last_acked


def _start(stack: ExitStack, code: Path, *words: str) -> subprocess.Popen[str]:
    """Start `primetime poll WORDS` of a revision. It ends with the `stack` at the latest."""
    command = [sys.executable, "-m", "primetime", "poll", *words, "--json"]
    environment = child_environment() if code == REPO else os.environ | {"PYTHONPATH": str(code)}
    folder = None if code == REPO else code
    pipe = subprocess.PIPE
    process = subprocess.Popen(command, stdout=pipe, stderr=pipe, env=environment, cwd=folder, text=True)
    stack.enter_context(process)
    stack.callback(process.kill)
    return process


def _finish(process: subprocess.Popen[str]) -> Run:
    assert process.stdout and process.stderr
    progress = dict.fromkeys(process.stderr)
    output = process.stdout.read()
    _, process.returncode, usage = os.wait4(process.pid, 0)
    ended = time.monotonic()
    sys.stderr.writelines(progress)
    if process.returncode:
        raise PrimetimeError(f"a poll command has failed: {output[-1000:]}")
    return Run(json.loads(output.splitlines()[-1]), usage, ended)
