"""Measures the time from Close to the result on the producer's desk, on a new demo that it removes afterwards.

The votes have the ids and positions of phones, and Close follows the last one at once. The benchmark sends the page's
requests at the page's pace, because a browser would take the cluster's cores.
"""

import argparse
import tempfile
from pathlib import Path
from statistics import median

from bench import phones, running_desk
from bench.poll_timing import DEADLINE_S, count_choices, send_as_phones
from bench.revisions import Side, wait_until_quiet
from primetime.core.errors import PrimetimeError
from primetime.core.parsing.quantities import count, seconds
from primetime.core.paths import REPO
from primetime.core.terminal.console import table
from primetime.inventory.live import live
from primetime.shows.rehearsal.plan import Burst, Plan
from primetime.shows.stage.desk.orders import UNDO_S
from primetime.topology import load
from primetime.topology.shows import series

GOAL_S = 2


def main() -> None:
    parser = argparse.ArgumentParser(prog="bench/desk", description=__doc__.partition("\n")[0])
    parser.add_argument("--voters", default="1e5", help="each votes once (default: 1e5)")
    parser.add_argument("--in", dest="within", default="5s", help="duration of the vote (default: 5s)")
    parser.add_argument("--rounds", default="5", help="the number of polls (default: 5)")
    parser.add_argument("--provider", choices=("nspawn", "processes"), default="nspawn", help="of the demo")
    arguments = parser.parse_args()
    voters = count(arguments.voters)
    polls = {f"desk{number}": list("abcdefgh") for number in range(1, count(arguments.rounds) + 1)}
    with tempfile.TemporaryDirectory() as folder:
        side = Side("desk", REPO, Path(folder), provider=arguments.provider, polls=polls)
        try:
            side.command("demo", "--no-stage")
            results = measure(side, voters, seconds(arguments.within))
        finally:
            side.command("down", "--yes", "--purge", is_timed=False)
    rows = [(poll, f"{each.shown_s:.2f}", f"{each.final_s:.2f}") for poll, each in zip(polls, results, strict=True)]
    print(table(rows, ("poll", "seconds until the page has the result", f"until it is final ({UNDO_S:g} s to undo)")))
    shown_s = median(each.shown_s for each in results)
    print(f"from Close to the result of {voters:,} votes: {shown_s:.2f} s (median; the goal is {GOAL_S} s)")


def measure(side: Side, voters: int, within_s: float) -> list[running_desk.Result]:
    """Run each declared poll at one desk. Raises PrimetimeError if the page shows other votes than were sent."""
    inventory = live(load(str(side.file)))
    show = series.rehearsal_show(inventory.topology)
    results = []
    with running_desk.serving(side, show) as desk:
        for poll in inventory.topology.poll_specs:
            wait_until_quiet()
            desk.time_order("open", poll)
            plan = Plan(show, voters, within_s, poll=poll, deadline_s=DEADLINE_S)
            burst, _, _ = send_as_phones(inventory, plan, phones.DELAYS_MS)
            result = desk.time_result(poll)
            sent = count_choices(Burst(burst.run, plan))
            if not result.shown == result.final == sent:
                raise PrimetimeError(f"the page had {result.shown} and then {result.final}, but {dict(sent)} were sent")
            results.append(result)
    return results


if __name__ == "__main__":
    main()
