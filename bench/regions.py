"""How long writes pause while a region of real HBase splits, merges or moves. Exits with 3 above 10 s."""

import argparse
import sys
import tempfile
from contextlib import closing
from pathlib import Path

from primetime.core.terminal.console import table
from primetime.data.storage.hbase import Hbase
from tests.support.hbase.loopback import LoopbackHbase, running
from tests.support.hbase.traffic import Traffic, longest_pauses, probing, stored_events

GOAL_S = 10.0
OTHER, FIRST, SPLIT_AT = 0, 16, 24  # salts: of another region, of the one that changes, and where it splits


def measure(hbase: LoopbackHbase, spool: Path, rounds: int) -> dict[str, list[float]]:
    """Return each change's longest pauses: of the changed region, of another one, and of the shipper's lane."""
    changes = {
        "split": lambda: hbase.operate("split", "events", bytes([SPLIT_AT])),
        "merge": lambda: hbase.merge("events", bytes([FIRST])),
        "move": lambda: hbase.operate("move", "events", bytes([SPLIT_AT])),
    }
    longest = {name: [0.0] * 3 for name in changes}
    hbase.operate("coprocessors", "events", bytes([FIRST]))  # starts the operator's JVM before the measurement
    with (
        Traffic(hbase.gateway, spool).running() as traffic,
        probing(hbase.gateway, SPLIT_AT) as changed,
        probing(hbase.gateway, OTHER) as other,
    ):
        for _ in range(rounds):
            for name, change in changes.items():
                pauses = longest_pauses([changed, other, traffic.stored_at], change)
                longest[name] = list(map(max, longest[name], pauses, strict=True))
    with closing(Hbase(*hbase.gateway)) as client:
        if (stored := len(stored_events(client))) != traffic.written:
            sys.exit(f"{stored} of {traffic.written} events are stored")
    return longest


def main() -> None:
    parser = argparse.ArgumentParser(prog="bench regions", description=__doc__)
    parser.add_argument("--rounds", type=int, default=3, help="default: 3")
    options = parser.parse_args()
    with tempfile.TemporaryDirectory(prefix="primetime-bench-") as name, running(Path(name)) as hbase:
        hbase.create_tables()
        (spool := Path(name) / "spool").mkdir()
        longest = measure(hbase, spool, options.rounds)
    rows = [(change, *(f"{pause_s:.1f}" for pause_s in pauses)) for change, pauses in longest.items()]
    print(table(rows, ("longest pause, s", "this region", "another region", "shipper")))
    sys.exit(3 if max(map(max, longest.values())) > GOAL_S else 0)


if __name__ == "__main__":
    main()
