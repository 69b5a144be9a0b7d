"""Compares the CPU time to store a burst in the warehouse and in HBase, on a running topology that has both.

It counts the processor time of the sinks' processes on the collectors and of the servers, from before a burst until no
event waits any more. Both store the same events in the same run, so their ratio is valid on a busy machine too.
"""

import argparse
import statistics
import subprocess

from bench.beside_warehouse import accepted, lanes, readable
from bench.burst import Bench
from primetime.core import ssh
from primetime.core.errors import UsageError
from primetime.core.parsing.quantities import count, seconds
from primetime.core.terminal.console import table
from primetime.inventory.live import live
from primetime.inventory.model import Inventory
from primetime.topology import load

# Sink → (group, unit) of its servers.
SERVERS = {
    "hbase": (
        ("hbase_regionserver", "primetime-hbase-regionserver"),
        ("hdfs_datanode", "primetime-hdfs-datanode"),
    ),
    "warehouse": (("warehouse", "primetime-warehouse"),),
}
# Ticks of a unit's main process with its ended children, then of each living child, by age.
TICKS = (
    "main=$(systemctl show -P MainPID {unit}); awk '{{print $14+$15+$16+$17}}' /proc/$main/stat; "
    "for pid in $(pgrep -P $main | sort -n); do awk '{{print $14+$15}}' /proc/$pid/stat; done"
)
TICKS_A_SECOND = 100


class Processors:
    """Reads the processor time of each sink."""

    def __init__(self, inventory: Inventory) -> None:
        self._inventory = inventory

    def read(self) -> dict[tuple[str, str], float]:
        """Return {(sink, `collector` or `server`): CPU seconds since the start of its processes}."""
        found = {(sink, "collector"): 0.0 for sink in SERVERS}
        for node in self._inventory.topology.in_group("shipper"):
            _, *children = self._ticks(node.name, "primetime-shipper")
            for sink, place in lanes(self._inventory, node).items():
                if sink in SERVERS:
                    found[sink, "collector"] += sum(children[place]) / TICKS_A_SECOND
        for sink, servers in SERVERS.items():
            found[sink, "server"] = sum(
                sum(self._ticks(node.name, unit)) / TICKS_A_SECOND
                for group, unit in servers
                for node in self._inventory.topology.in_group(group)
            )
        return found

    def _ticks(self, node: str, unit: str) -> list[int]:
        command = ssh.command(self._inventory.located[node].ssh_config, node, TICKS.format(unit=unit))
        done = subprocess.run(command, capture_output=True, text=True, check=True)
        return [int(float(line)) for line in done.stdout.split()]


def main() -> None:
    parser = argparse.ArgumentParser(prog="bench/warehouse", description=__doc__.partition("\n")[0])
    parser.add_argument("-t", "--topology", default="demo", help="a running topology (default: demo)")
    parser.add_argument("--updates", default="1e6", help="updates per burst (default: 1e6)")
    parser.add_argument("--in", dest="within", default="5s", help="duration of a burst (default: 5s)")
    parser.add_argument("--rounds", type=int, default=3, help="bursts, of which the medians are printed (default: 3)")
    parser.add_argument(
        "--accept", action="store_true", help="compare how fast bursts are accepted with and without the warehouse"
    )
    arguments = parser.parse_args()
    inventory, bench = live(load(arguments.topology)), Bench(arguments.topology)
    if not inventory.topology.in_group("warehouse"):
        raise UsageError(f"{inventory.topology.name} has no warehouse to measure")
    updates, within_s = count(arguments.updates), seconds(arguments.within)
    if arguments.accept:
        print(accepted(inventory, bench, updates, within_s, arguments.rounds))
        bench.settle()
        print(readable(inventory))
        return
    processors = Processors(inventory)
    took: dict[tuple[str, str], list[float]] = {}
    for _ in range(arguments.rounds):
        bench.settle()
        before = processors.read()
        bench.burst(updates, within_s, 10)
        bench.settle()
        for key, cpu_s in processors.read().items():
            took.setdefault(key, []).append((cpu_s - before[key]) * 1e6 / updates)
    told = {key: statistics.median(values) for key, values in took.items()}
    for sink in SERVERS:
        told[sink, "together"] = told[sink, "collector"] + told[sink, "server"]
    rows = [
        (
            place,
            *(f"{told[sink, place]:.2f}" for sink in SERVERS),
            f"{told['warehouse', place] / told['hbase', place]:.2f}",
        )
        for place in ("collector", "server", "together")
    ]
    print(table(rows, ("CPU us an event", *SERVERS, "ratio")))


if __name__ == "__main__":
    main()
