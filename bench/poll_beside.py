"""Compares polls and accepting with an earlier revision in one run, for `bench poll --beside`.

In each round, each revision starts a demo with its own code, which is alone on the machine. The demo gets two polls in
a row from this revision's generator, and then its own fastest rehearsals over HTTPS. `poll result`
waits from before the first poll's votes, and starts only after `poll close` for the second one.
"""

import json
import statistics
import tempfile
from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass
from operator import attrgetter
from pathlib import Path
from typing import NamedTuple

from bench.poll_timing import RESULT, Timing, Votes, forgotten_viewers, time_poll
from bench.revisions import Side, revision, wait_until_quiet
from primetime.core.errors import PrimetimeError
from primetime.core.paths import REPO
from primetime.core.terminal.console import table

BURSTS = 2  # on each demo


class Measured(NamedTuple):
    """The figures of one demo. `bursts_s` are the times in which it accepted each rehearsal."""

    first: Timing
    second: Timing
    bursts_s: list[float]


@dataclass(frozen=True)
class Comparison:
    """The load that both revisions get, on `rounds` new demos each."""

    votes: Votes
    forgotten: int
    rounds: int
    provider: str

    def run(self, earlier: str) -> None:
        """Print a table for each demo, and then the goals."""
        before: list[Measured] = []
        now: list[Measured] = []
        with tempfile.TemporaryDirectory() as folder, revision(earlier, Path(folder)) as old:
            turns = [("now", REPO, now), (earlier, old, before)]
            for number in range(1, self.rounds + 1):
                for title, code, demos in turns:
                    demo = self._measure(Side("poll", code, Path(folder), provider=self.provider))
                    print(self._describe(demo, f"{title}, demo {number}"), end="\n\n", flush=True)
                    demos.append(demo)
                turns.reverse()
        print(table(list(goals(before, now)), ("measurement", earlier, "now", "ratio", "goal")))

    def _measure(self, side: Side) -> Measured:
        topology = str(side.file)
        try:
            side.command("demo", "--no-stage")
            with forgotten_viewers(topology, self.forgotten, restarts_shippers=True):
                wait_until_quiet()
                first = time_poll(topology, self.votes, side.code, waits_early=True)
                second = time_poll(topology, self.votes, side.code)
            side.command("demo", "reset", is_timed=False)  # its Redis has room for only one million voters
            return Measured(first, second, [self._fastest_burst_s(side) for _ in range(BURSTS)])
        finally:
            side.command("down", "--yes", "--purge", is_timed=False)

    def _fastest_burst_s(self, side: Side) -> float:
        size = ("--updates", str(self.votes.voters), "--in", "1s", "--batch", "10")
        _, _, output = side.command("rehearse", *size, "--json")
        certificate = json.loads(output.splitlines()[-1])
        if not certificate["https"]:
            raise PrimetimeError("the rehearsal did not use HTTPS")
        return float(certificate["accept_seconds"])

    def _describe(self, demo: Measured, title: str) -> str:
        pairs = zip(demo.first.rows(self.votes.voters), demo.second.rows(self.votes.voters), strict=True)
        rows = [(name, first, second) for (name, first, _), (_, second, _) in pairs]
        return table(rows, (title, "result waits early", "result after close"))


def goals(before: Sequence[Measured], now: Sequence[Measured]) -> Iterator[tuple[str, ...]]:
    """Yield a row for each goal: both revisions' figures, their ratio, and the goal."""
    sides = (before, now)
    figures: dict[str, tuple[Callable[[Timing], float], str]] = {
        "last vote to result: median s": (attrgetter("final_s"), "ratio at most 0.4"),
        "  as a multiple of accepting": (attrgetter("multiple"), "at most 1"),
        "  CPU s meanwhile": (attrgetter("remaining_cpu_s"), ""),
        "    of poll result": (lambda timing: timing.remaining_ms[RESULT] / 1000, "at most 2"),
        "  accepting the votes: s": (attrgetter("accept_s"), "ratio at most 1"),
    }
    for heading, poll_of in (
        ("poll result waits early", attrgetter("first")),
        ("after poll close", attrgetter("second")),
    ):
        yield heading, "", "", "", ""
        for title, (figure, goal) in figures.items():
            medians = [statistics.median(figure(poll_of(demo)) for demo in demos) for demos in sides]
            yield _row(f"  {title}", medians, goal)
    yield _row("accepting over HTTPS in batches of 10: median s", list(map(_burst_s, sides)), "ratio at most 1")


def _burst_s(demos: Sequence[Measured]) -> float:
    return statistics.median(seconds for demo in demos for seconds in demo.bursts_s)


def _row(title: str, figures: Sequence[float], goal: str) -> tuple[str, ...]:
    before, now = figures
    return title, f"{before:.2f}", f"{now:.2f}", f"{now / before:.2f}", goal
