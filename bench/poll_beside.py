"""Compares polls and accepting with an earlier revision in one run, for `bench poll --beside`.

In each round, each revision starts a demo with its own code, which is alone on the machine. The demo gets two polls in
a row from this revision's generator, and then its own fastest rehearsals over HTTPS.
"""

import json
import statistics
import tempfile
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import NamedTuple

from bench.poll_timing import Timing, Votes, forgotten_viewers, time_poll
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
                first = time_poll(topology, self.votes, side.code)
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
        return table(rows, (title, "first poll", "second poll"))


def goals(before: Sequence[Measured], now: Sequence[Measured]) -> Iterator[tuple[str, ...]]:
    """Yield a row for each goal: both revisions' figures, their ratio, and the goal."""
    for number, pair in enumerate(zip(before, now, strict=True), 1):
        firsts = [demo.first.multiple for demo in pair]
        seconds = [demo.second.multiple for demo in pair]
        yield _row(f"demo {number}: last vote to result, as a multiple of accepting", firsts, "at most 2")
        yield _row("  the same for the second poll", seconds, "at most the first")
    sides = (before, now)
    firsts_s = [statistics.median(demo.first.final_s for demo in demos) for demos in sides]
    seconds_s = [statistics.median(demo.second.final_s for demo in demos) for demos in sides]
    yield _row("last vote to result: median s", firsts_s, "")
    yield _row("  the same for the second poll", seconds_s, "")
    yield _row("accepting over HTTPS in batches of 10: median s", list(map(_burst_s, sides)), "ratio at most 1")


def _burst_s(demos: Sequence[Measured]) -> float:
    return statistics.median(seconds for demo in demos for seconds in demo.bursts_s)


def _row(title: str, figures: Sequence[float], goal: str) -> tuple[str, ...]:
    before, now = figures
    return title, f"{before:.2f}", f"{now:.2f}", f"{now / before:.2f}", goal
