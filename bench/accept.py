"""Measures how many updates one core accepts and stores, compared with nginx that stores nothing.

The collector runs without a shipper. The server has one core and the generator the other; then they share both. After
each row, the server's files are counted: an acknowledged update that is missing fails the measurement.
"""

import argparse
import sys
from collections.abc import Callable
from contextlib import AbstractContextManager
from dataclasses import dataclass
from functools import partial
from statistics import median

from bench import ladder, servers, wrk
from bench.servers import Server
from primetime.core.errors import PrimetimeError
from primetime.core.parsing.quantities import seconds
from primetime.core.terminal.console import table
from primetime.providers.doctor import prerequisites

SERVER_CORE, GENERATOR_CORE = 0, 1
MAX_SECONDS = 30.0  # per row
COLUMNS = (
    "server",
    "batch",
    "connections",
    "updates/s",
    "of return 204",
    "by CPU second",
    "of return 204",
    "p50 ms",
    "p99 ms",
    "acknowledged",
    "stored",
)

HTTPS_COLUMNS = ("over", "batch", "µs CPU a request", "of HTTP", "s for a million", "of HTTP at batch 10")


@dataclass(frozen=True)
class Measured:
    """The result of a row: the answers, the number of stored updates, and the server's CPU seconds."""

    answers: wrk.Answers
    stored: int
    cpu_s: float


@dataclass(frozen=True)
class Case:
    """A row: a server, and the requests that it gets."""

    name: str
    server: Callable[[], AbstractContextManager[Server]]
    batch: int
    connections: int
    shape: str = "post"
    stores: bool = True
    core: int | None = GENERATOR_CORE
    https: bool = False


def main() -> None:
    parser = argparse.ArgumentParser(prog="bench/accept", description=__doc__.partition("\n")[0])
    parser.add_argument("--for", dest="lasting", default="4s", help="duration of each row (default: 4s)")
    parser.add_argument("--batches", default="1,5,10,20", help="batch sizes (default: 1,5,10,20)")
    parser.add_argument(
        "--connections", default="64,128,1024", help="numbers of connections for batch size 1 (default: 64,128,1024)"
    )
    parser.add_argument("--rounds", type=int, default=1, help="repeat all rows and keep the median of each")
    parser.add_argument(
        "--ladder", action="store_true", help="show the cost of each guarantee, step by step, with batch size 1"
    )
    parser.add_argument("--https", action="store_true", help="compare HTTPS with HTTP on kept connections")
    arguments = parser.parse_args()
    ready()
    lasting = min(seconds(arguments.lasting), MAX_SECONDS)
    batches = [int(batch) for batch in arguments.batches.split(",")]
    crowds = [int(number) for number in arguments.connections.split(",")]
    if arguments.https:
        print(table(https_beside_plain(lasting, arguments.rounds, crowds[0]), HTTPS_COLUMNS))
        return
    if arguments.ladder:
        found = [row for number in crowds for row in ladder.rows(number, lasting, arguments.rounds)]
        print(table(found, ladder.COLUMNS))
        return
    print(table(medians(cases(batches, crowds), lasting, arguments.rounds), COLUMNS))


def ready() -> None:
    """Install nginx and wrk if they are missing."""
    lacking = prerequisites.missing(wrk.PACKAGES | servers.PACKAGES, servers.MODULES)
    if lacking:
        prerequisites.require_root("this measurement")
        prerequisites.install(lacking + wrk.WITH, lambda text: print(text, file=sys.stderr))


def https_beside_plain(lasting_s: float, rounds: int, connections: int) -> list[tuple[str, ...]]:
    """Measure HTTP and HTTPS alternately on two shared cores. Returns medians of CPU time and duration."""
    found: dict[tuple[int, bool], list[Measured]] = {}
    for _ in range(rounds):
        for batch in (10, 20):
            for https in (False, True):
                certificate = "own" if https else ""
                server = partial(servers.collector, None, workers=2, certificate=certificate)
                case = Case("HTTPS" if https else "HTTP", server, batch, connections, core=None, https=https)
                found.setdefault((batch, https), []).append(measure(case, lasting_s, warm_s=1))
    micros = {key: median(1e6 / by_cpu(each) for each in runs) for key, runs in found.items()}
    million_s = {key: median(1e6 / (each.answers.per_second * key[0]) for each in runs) for key, runs in found.items()}
    return [
        (
            "HTTPS" if https else "HTTP",
            str(batch),
            f"{micros[batch, https]:.1f}",
            f"{micros[batch, https] / micros[batch, False]:.2f}",
            f"{million_s[batch, https]:.2f}",
            f"{million_s[batch, https] / million_s[10, False]:.2f}",
        )
        for batch, https in found
    ]


def cases(batches: list[int], crowds: list[int]) -> list[Case]:
    """Return the rows, with the reference first."""
    first = crowds[0]
    ours = "collector"
    return [
        *(Case("nginx return 204", lambda: servers.plain(SERVER_CORE), 1, number, stores=False) for number in crowds),
        Case("nginx access_log, not synced", lambda: servers.plain(SERVER_CORE, log=True), 1, first, "beacon"),
        *(Case(ours, lambda: servers.collector(SERVER_CORE), 1, number) for number in crowds if 1 in batches),
        *(Case(ours, lambda: servers.collector(SERVER_CORE), batch, first) for batch in batches if batch > 1),
        *(
            Case("collector, 2 cores shared", lambda: servers.collector(None, workers=2), batch, first, core=None)
            for batch in batches
        ),
    ]


def medians(cases: list[Case], lasting_s: float, rounds: int) -> list[tuple[str, ...]]:
    """Run all cases in each round. Returns the median round of each case as a row."""
    runs: list[list[Measured]] = [[] for _ in cases]
    for _ in range(rounds):
        for number, case in enumerate(cases):
            found = measure(case, lasting_s)
            runs[number].append(found)
            rate = found.answers.per_second * case.batch
            print(f"  {case.name}, batch {case.batch}, {case.connections}: {rate:,.0f}/s", file=sys.stderr)
    middle = list(map(median_round, runs))
    yardsticks = {case.connections: middle[number] for number, case in enumerate(cases) if not case.stores}
    return [_row(case, middle[number], yardsticks[case.connections]) for number, case in enumerate(cases)]


def _row(case: Case, found: Measured, yardstick: Measured) -> tuple[str, ...]:
    answers = found.answers
    ratios = ["-", "-"]
    if case.batch == 1 and case.core is not None:
        ratios[0] = f"{answers.per_second / yardstick.answers.per_second:.2f}"
        ratios[1] = f"{by_cpu(found) / by_cpu(yardstick):.2f}"
    rates = f"{answers.per_second * case.batch:,.0f}", f"{by_cpu(found) * case.batch:,.0f}"
    counted = f"{answers.acked * case.batch:,}", f"{found.stored:,}" if case.stores else "nothing"
    head = case.name, str(case.batch), str(case.connections), rates[0], ratios[0], rates[1], ratios[1]
    return *head, str(answers.p50_ms), str(answers.p99_ms), *counted


def by_cpu(found: Measured) -> float:
    """Return the number of answered requests per CPU second of the server, which also works on shared cores."""
    return found.answers.acked / max(found.cpu_s, 1 / servers.TICKS)


def median_round(rounds: list[Measured]) -> Measured:
    """The round in the middle by CPU time; of two, the slower one."""
    return sorted(rounds, key=by_cpu)[(len(rounds) - 1) // 2]


def measure(case: Case, lasting_s: float, warm_s: float = 0) -> Measured:
    """Measure a row after `warm_s` of load. PrimetimeError if requests were refused or updates lost."""

    with case.server() as server:
        port = server.https_port if case.https else server.port

        def load(seconds: float) -> wrk.Answers:
            crowd = {"batch": case.batch, "connections": case.connections}
            return wrk.load(port, seconds, shape=case.shape, core=case.core, https=case.https, **crowd)

        if warm_s:
            load(warm_s)
        before = server.cpu_seconds()
        answers = load(lasting_s)
        spent = server.cpu_seconds() - before
        stored = server.stored(answers.run) if case.stores else 0
    if answers.refused or answers.broken or not answers.acked:
        raise PrimetimeError(
            f"{case.name}, batch {case.batch}: {answers.acked} acknowledged, {answers.refused} refused, "
            f"{answers.broken} broken: the measurement is not valid; check the server alone first"
        )
    if case.stores and stored < answers.acked * case.batch:
        raise PrimetimeError(f"{case.name}: {answers.acked * case.batch} acknowledged, but only {stored} stored")
    return Measured(answers, stored, spent)


if __name__ == "__main__":
    main()
