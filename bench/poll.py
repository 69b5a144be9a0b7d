"""Measures a poll: the time to its final result, reading it from a collector, and what polls cost accepting.

`result`, `table` and `evening` need a running topology, `evening` a new one. `--beside` starts its own. Their votes
have the ids and positions of phones. For `result` and `evening`, invented viewers are on the list of forgotten ones.
`read` and `accept` run nginx on 127.0.0.1, on one core, with wrk on another.
"""

import argparse
import re
import statistics
import subprocess
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path
from threading import Event, Thread

from bench import phones, poll_table, servers, wrk
from bench.accept import GENERATOR_CORE, SERVER_CORE, ready
from bench.poll_beside import Comparison
from bench.poll_timing import Row, Timing, Votes, forgotten_viewers, send, time_poll
from primetime.agents.shipper.poll_publisher import EVERY_S, answer_line
from primetime.core import http_client
from primetime.core.errors import PrimetimeError
from primetime.core.files import write_text
from primetime.core.parsing.quantities import count, seconds
from primetime.core.terminal.console import table
from primetime.core.texts import ENGLISH
from primetime.core.waiting import wait_for
from primetime.data.storage.polls.records import Mark, Poll
from primetime.data.storage.spool.directory import ANSWERS_FILE
from primetime.inventory.live import live
from primetime.shows.ledger import spool_survey
from primetime.shows.polls.vote_results import room_spec
from primetime.shows.rehearsal.plan import Plan
from primetime.topology import load
from primetime.topology.shows import series

USUAL_PARTS = ("result", "evening", "read", "accept")
PARTS = (*USUAL_PARTS, "table")  # it also stores ten times --voters
FEW_VOTERS, EARLIER_AT_ONCE = 1000, 250_000
PATH = f"/polls/{wrk.SHOW}/room"
SPEC = room_spec(ENGLISH)
Rates = tuple[float, float]  # requests per second, and per CPU second of the server


def main() -> None:
    parser = argparse.ArgumentParser(prog="bench/poll", description=__doc__.partition("\n")[0])
    parser.add_argument("-t", "--topology", default="demo", help="a running topology (default: demo)")
    parser.add_argument(
        "--only", choices=PARTS, action="append", help="a part; can be repeated (default: all but table)"
    )
    parser.add_argument("--voters", default="1e6", help="each votes once (default: 1e6)")
    parser.add_argument("--in", dest="within", default="5s", help="duration of the vote (default: 5s)")
    parser.add_argument("--earlier", default="1e7", help="events of the evening before its poll (default: 1e7)")
    parser.add_argument("--since", default="d1d28467", help="the revision to accept beside (default: d1d28467)")
    parser.add_argument("--rounds", default="5", help="of read, accept, table and --beside (default: 5)")
    parser.add_argument("--for", dest="lasting", default="3s", help="duration of a round's run (default: 3s)")
    parser.add_argument("--beside", metavar="REVISION", help="compare two polls and accepting, on new demos of both")
    parser.add_argument("--provider", choices=("nspawn", "processes"), default="nspawn", help="of those demos")
    phones.add_options(parser)
    arguments = parser.parse_args()
    parts = arguments.only or USUAL_PARTS
    rounds = count(arguments.rounds)
    lasting_s = seconds(arguments.lasting)
    votes = Votes(count(arguments.voters), seconds(arguments.within), arguments.delays_ms)
    if arguments.beside:
        return Comparison(votes, arguments.forgotten, rounds, arguments.provider).run(arguments.beside)
    rows: list[Row] = []
    if "read" in parts:
        rows += read(rounds, lasting_s)
    if "accept" in parts:
        rows += accept(arguments.since, rounds, lasting_s)
    if "table" in parts:
        rows += poll_table.rows(arguments.topology, votes, rounds)
    needs_cluster = "result" in parts or "evening" in parts
    with forgotten_viewers(arguments.topology, arguments.forgotten if needs_cluster else 0):
        on_empty_show = _small_poll(arguments.topology) if "evening" in parts else None
        if "result" in parts:  # last, since the cluster stays busy afterwards
            rows += time_poll(arguments.topology, votes).rows(votes.voters)
        if on_empty_show:
            rows += evening(arguments.topology, count(arguments.earlier), on_empty_show)
    print(table(rows, ("measurement", "value", "goal")))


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
    timings = [time_poll(topology, Votes(FEW_VOTERS, 1)) for _ in range(3)]
    return sorted(timings, key=lambda timing: timing.final_s)[1]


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
