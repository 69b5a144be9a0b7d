"""Measures commands for hosts that are far away: beside Ansible with Mitogen, and beside the same hosts without delay.

The hosts are local, and are reached as on EC2: services through ssh.
"""

import argparse
import re
import statistics
import sys
import tempfile
from collections import defaultdict
from functools import partial
from itertools import combinations
from pathlib import Path

from bench.playbook import Playbook
from bench.revisions import Side
from bench.since import DEMO, running
from primetime.converge.facts.commands import requests_file
from primetime.core.paths import REPO
from primetime.core.terminal.console import table
from primetime.drivers.nspawn.driver import NspawnNodeDriver
from primetime.drivers.nspawn.state import Network
from primetime.inventory.live import live
from primetime.providers.doctor import prerequisites
from primetime.shows.rehearsal.environment import machine
from primetime.topology import load

PARTS = ("ansible", "forwarded")
ROUND_TRIP_MS = 50
NEAR_MS = 0.001  # between hosts; 0 would remove the exception
OURS, ANSIBLE, NEAR = "ours", "Ansible with Mitogen", "the same without delay"

Found = dict[str, dict[str, list[float]]]  # measurement → contender → seconds of each round


def place_hosts(side: Side, *, is_far: bool, talk_to_each_other: bool = False) -> None:
    """Delay the packets between this machine and the hosts, or end that. Logins share no connection, as on EC2."""
    driver = NspawnNodeDriver(side.network)
    driver.ex_heal()
    nodes = driver.list_nodes() if is_far else []
    for one, other in combinations(nodes if talk_to_each_other else [], 2):
        driver.ex_delay(one, NEAR_MS, to=other)
    for node in nodes:
        driver.ex_delay(node, ROUND_TRIP_MS / 2)
    config = Network(side.network).ssh_config
    config.write_text(re.sub(r" *Control.*\n", "", config.read_text()))


def note(found: Found, what: str, contender: str, seconds: float) -> None:
    found[what][contender].append(seconds)
    print(f"{what}: {contender}: {seconds:.1f} s", file=sys.stderr)


def beside_ansible(scratch: Path, hosts: int, rounds: int, found: Found) -> None:
    """Both configure the same new hosts in turn. `verify` proves that Ansible's result equals ours."""
    groups = {"collector": {"roles": ["collector"], "count": hosts, "memory_mb": 256}}
    side = Side("far", REPO, scratch, groups=groups, settings={}, seeded=[], partial=True)
    first, again = f"first converge of {hosts} hosts", f"unchanged converge of {hosts} hosts"
    with running([side], ["up", "--yes"]):
        driver = NspawnNodeDriver(side.network)
        driver.ex_snapshot_network("new")

        def renew_hosts() -> None:
            driver.ex_reset_network("new")
            driver.ex_wait_for_ssh(driver.list_nodes())
            requests_file(side.network).unlink(missing_ok=True)
            place_hosts(side, is_far=True)

        for _ in range(rounds):
            renew_hosts()
            note(found, first, OURS, side.command("converge")[0])
            side.command("converge")  # it learns which facts to request in advance
            note(found, again, OURS, side.command("converge")[0])
            playbook = Playbook(live(load(str(side.file))), scratch / "ansible")
            renew_hosts()
            note(found, first, ANSIBLE, playbook.run(changes=True))
            note(found, again, ANSIBLE, playbook.run(changes=False))
            side.command("verify")


def beside_near_hosts(scratch: Path, rounds: int, found: Found) -> None:
    side = Side("far", REPO, scratch)
    with running([side], DEMO, ["converge"], ["verify"]):
        for number in range(rounds):
            for contender in (OURS, NEAR)[:: 1 if number % 2 else -1]:
                place_hosts(side, is_far=contender == OURS, talk_to_each_other=True)
                note(found, "unchanged converge of the demo", contender, side.command("converge")[0])
                note(found, "verify of the demo", contender, side.command("verify")[0])


def rows(found: Found) -> list[tuple[str, ...]]:
    medians = {what: {name: statistics.median(each) for name, each in by.items()} for what, by in found.items()}
    return [
        (what, f"{by[OURS]:.1f}", other, f"{by[other]:.1f}", f"{by[OURS] / by[other]:.2f}")
        for what, by in medians.items()
        for other in by.keys() - {OURS}
    ]


def main() -> None:
    parser = argparse.ArgumentParser(prog="bench/distance", description=(__doc__ or "").partition("\n")[0])
    parser.add_argument("--hosts", type=int, default=20, help="hosts for the comparison with Ansible (default: 20)")
    parser.add_argument("--rounds", type=int, default=3, help="rounds, of which it prints the median (default: 3)")
    parser.add_argument("--only", choices=PARTS, help="only this part")
    arguments = parser.parse_args()
    prerequisites.require_root("bench distance")
    prerequisites.install(prerequisites.missing_for("nspawn"), partial(print, file=sys.stderr))
    found: Found = defaultdict(partial(defaultdict, list))
    with tempfile.TemporaryDirectory() as folder:
        if arguments.only != "forwarded":
            beside_ansible(Path(folder), arguments.hosts, arguments.rounds, found)
        if arguments.only != "ansible":
            beside_near_hosts(Path(folder), arguments.rounds, found)
    print(", ".join(f"{name}: {value}" for name, value in machine().items()))
    print(table(rows(found), (f"at {ROUND_TRIP_MS} ms", "s", "beside", "s", "ratio")))


if __name__ == "__main__":
    main()
