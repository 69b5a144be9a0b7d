"""The part of `bench outage` on servers: logins, ssh commands, round trips and seconds of the commands on air.

They are compared with one plain `ssh HOST true` on the same link, and with another revision if one is named.
Each revision converges five local hosts as servers, because a host runs only the jobs of its own version. Round trips
in a row are the extra time on a slower link, divided by its extra delay.
"""

import itertools
import os
import shutil
import subprocess
import sys
import time
from collections.abc import Collection, Iterator, Sequence
from contextlib import ExitStack, contextmanager, suppress
from pathlib import Path
from statistics import median
from typing import NamedTuple
from unittest.mock import patch

import yaml

from bench import running_desk
from bench.outage_timing import Timing, suspended, time_command
from bench.poll import FEW_VOTERS
from bench.poll_timing import send
from bench.revisions import Side, wait_until_quiet
from bench.slow_link import Link
from primetime.core.files import write_text
from primetime.core.hosts import host_knowledge
from primetime.core.paths import HOME_VARIABLE, REPO
from primetime.core.ssh import login_folders
from primetime.core.terminal.console import table
from primetime.drivers.nspawn.driver import NspawnNodeDriver
from primetime.drivers.nspawn.state import Network
from primetime.inventory.live import live
from primetime.rolespec.settings import local_host_packages
from primetime.shows.rehearsal.plan import Plan
from primetime.topology import load
from primetime.topology.parsing.validate_cluster import inventory_groups
from primetime.topology.shows import series

ROUND_TRIP_S, SLOW_ROUND_TRIP_S = 0.03, 0.18
ROUNDS, FROZEN, RELEASE = 3, "watch-1", "bookworm"
SERVERS = {"collector": 2, "store": 1, "redis": 1, "watch": 1}
OPEN, CLOSE, RESULT, STATUS, SSH = "poll open", "poll close", "poll result", "status", "ssh"
# Command → a part of its answer. Others come between closing and result, which would wait for the last commits.
ANSWERS = {OPEN: "choices: ", CLOSE: " until ", STATUS: '"votes"', "plan": "no changes", SSH: "", RESULT: "final: "}
PLAIN, DESK_OPEN, DESK_CLOSE = "plain ssh HOST true", "desk: open", "desk: close"
FIRST = "{}, as the first command"
IN_PLAIN_LOGINS = {  # the goals
    **{OPEN: 2.0, CLOSE: 2.0, DESK_OPEN: 1.0, DESK_CLOSE: 1.0, STATUS: 3.0},
    **{FIRST.format(OPEN): 3.5, FIRST.format(CLOSE): 3.5},
}
ROUND_TRIPS = {OPEN: 12, CLOSE: 12, RESULT: 25}
BESIDE_SSH_ROUNDS = 5
DESK_POLLS = [f"desk{number}" for number in range(BESIDE_SSH_ROUNDS)]


class Run(NamedTuple):
    timing: Timing
    logins: int
    ssh_commands: int  # 0 unless they were counted


class Row(NamedTuple):
    """`goal` limits the value of this checkout, or with `is_ratio` its ratio to the other one."""

    what: str
    values: Sequence[float]
    goal: float = float("inf")
    is_ratio: bool = False

    @property
    def is_missed(self) -> bool:
        return self.values[0] > self.goal * (self.values[1] if self.is_ratio else 1)

    def cells(self) -> tuple[str, ...]:
        ratio = f"{self.values[0] / self.values[1]:.2f}" if self.is_ratio else ""
        goal = f"{self.goal:g}{': missed' * self.is_missed}" if self.goal < float("inf") else ""
        return self.what, *(f"{round(value, 2):g}" for value in self.values), ratio, goal


class Servers:
    """The cluster of one revision."""

    def __init__(self, side: Side, link: Link, limit_s: float) -> None:
        self.side, self.link, self._limit_s = side, link, limit_s
        self._polls = (f"vote-{number:06}" for number in itertools.count())
        self._sessions = side.file.with_suffix(".bin") / "sessions"

    def run_round(self, names: Collection[str] = ANSWERS, *, is_first: bool = False) -> dict[str, Run]:
        """Run these commands for a new poll, with `is_first` each without a login. Exits if an answer is wrong."""
        topology, poll, runs = load(str(self.side.file)), next(self._polls), {}
        show = series.rehearsal_show(topology)
        options = {OPEN: [show, poll], CLOSE: [show, poll], RESULT: [show, poll, "--wait"], STATUS: ["--json"]}
        options[SSH] = ["redis-1", "-t", str(self.side.file), "--", "true"]
        for name in (name for name in ANSWERS if name in names):
            wait_until_quiet()
            if is_first:
                self.link.disconnect()
            _age_logins()
            write_text(self._sessions, "")
            words = [*name.split(), *options.get(name, ())]
            timing = time_command(self.side.code, self.side.file, words, self._limit_s, ANSWERS[name])
            runs[name] = Run(timing, len(self.link.connections), len(self._sessions.read_text()))
            print(f"{self.side.name}: {name}: {timing} s", file=sys.stderr)
            is_right = ANSWERS[name] in timing.output if ANSWERS[name] else not timing.output
            if not is_right or (name == RESULT and f"{FEW_VOTERS:,}" not in timing.output):
                sys.exit(f"{self.side.name}: {name} has printed:\n{timing.output}")
            if name == OPEN:
                self._vote(show, poll)
        return runs

    def time_plain_ssh(self) -> Timing:
        """A new login of OpenSSH with the operator's configuration, without multiplexing."""
        declared = yaml.safe_load(self.side.file.read_text())
        address = declared["groups"]["redis"]["hosts"][0]["address"]
        line = ["ssh", "-F", declared["ssh"]["config"], "-oControlPath=none", "-oBatchMode=yes", address, "true"]
        wait_until_quiet()
        began = time.monotonic()
        subprocess.run(line, stdin=subprocess.DEVNULL, check=True)
        seconds = time.monotonic() - began
        return Timing(seconds, True, "", seconds)

    def time_desk(self) -> Iterator[tuple[str, Timing]]:
        """Open and close each of DESK_POLLS at one desk."""
        show = series.rehearsal_show(load(str(self.side.file)))
        with running_desk.serving(self.side, show) as desk:
            for poll in DESK_POLLS:
                wait_until_quiet()
                yield DESK_OPEN, desk.time_order("open", poll)
                self._vote(show, poll)
                wait_until_quiet()
                yield DESK_CLOSE, desk.time_order("close", poll)

    def _vote(self, show: str, poll: str) -> None:
        with host_knowledge.of_command(host_knowledge.Needs()):  # does not wait for the frozen server
            send(live(load(str(self.side.file))), Plan(show, FEW_VOTERS, 0.2, poll=poll))

    def count_round(self) -> dict[str, Run]:
        """A round with an ssh that notes each remote command. It also compiles the modules and warms the stores."""
        script = f'#!/bin/sh\ncase "$*" in *" -- "*) echo >>"{self._sessions}";; esac\nexec {shutil.which("ssh")} "$@"'
        self._sessions.parent.mkdir(exist_ok=True)
        write_text(self._sessions.with_name("ssh"), script, mode=0o755)
        with patch.dict(os.environ, PATH=f"{self._sessions.parent}:{os.environ['PATH']}"):
            return self.run_round(is_first=True)

    def slow_round(self) -> dict[str, Run]:
        with patch.object(self.link, "round_trip_s", SLOW_ROUND_TRIP_S):
            return self.run_round((OPEN, CLOSE, SSH, RESULT))

    def frozen_round(self) -> dict[str, Run]:
        with suspended(f"primetime/{self.side.network}-racks/{FROZEN}"):
            return self.run_round((OPEN, CLOSE, STATUS, SSH, RESULT))

    def time_status_without(self, host: str) -> float:
        with suspended(f"primetime/{self.side.network}-racks/{host}"):
            return self.run_round((STATUS,))[STATUS].timing.seconds


def _age_logins() -> None:
    """As after a pause between two commands, so that each kept login must first answer."""
    for folder in login_folders.find(login_folders.PREFIX):
        with suppress(OSError):
            os.utime(folder / login_folders.SOCKET, (0, 0))


@contextmanager
def converged(name: str, code: Path, scratch: Path, limit_s: float) -> Iterator[Servers]:
    """Five servers with the demo's roles, for the time of the block. They begin with the roles' packages."""
    side, link, config = Side(name, code, scratch), Link(round_trip_s=ROUND_TRIP_S), scratch / f"{name}.ssh"
    declared, driver = yaml.safe_load(side.file.read_text()), NspawnNodeDriver(f"{side.network}-racks")
    network, groups, image = Network(driver.key), {}, driver.ex_ensure_image(RELEASE)
    try:
        driver.ex_create_network()
        for group, count in SERVERS.items():
            roles, memory_mb = (declared["groups"][group][key] for key in ("roles", "memory_mb"))
            layers = driver.ex_prepare(image, local_host_packages(inventory_groups(roles), RELEASE), [], [], print)
            size = driver.ex_size(memory_mb)
            nodes = [driver.create_node(f"{group}-{n + 1}", size, image, ex_prepared=layers) for n in range(count)]
            hosts = [{"address": node.extra["address"]} for node in nodes]
            groups[group] = {"roles": roles, "memory_mb": memory_mb, "hosts": hosts}
        driver.ex_wait_for_ssh(nodes := driver.list_nodes())
        config.write_text(f"Host *\n User root\n IdentityFile {network.key}\n UserKnownHostsFile {network.known_hosts}")
        cidr = network.cidr()
        assert cidr
        declared = {key: declared[key] for key in ("name", "shows", "settings")} | {"groups": groups}
        declared["polls"] = {poll: list("abcdefgh") for poll in DESK_POLLS}
        declared |= {"provider": "ssh", "network": str(cidr), "controllers": [f"{cidr[1]}/32"]}
        side.file.write_text(yaml.safe_dump(declared | {"ssh": {"config": str(config)}}))
        with link.carrying(config, {node.extra["address"]: (node.extra["address"], 22) for node in nodes}):
            side.command("up")
            side.command("converge")
            yield Servers(side, link, limit_s)
    finally:
        driver.ex_destroy_network()


def count(clusters: Sequence[Servers]) -> Iterator[Row]:
    rounds = [cluster.count_round() for cluster in clusters]
    for name in ANSWERS:
        yield Row(f"{name}: logins", [runs[name].logins for runs in rounds], 1 if name == SSH else 5)
    for name, goal in {STATUS: 10, "plan": 15}.items():
        yield Row(f"{name}: ssh commands", [runs[name].ssh_commands for runs in rounds], goal)


def measure(clusters: Sequence[Servers]) -> Iterator[Row]:
    rounds = list(zip(*([cluster.run_round() for cluster in clusters] for _ in range(ROUNDS)), strict=True))

    def delays(name: str, others: list[dict[str, Run]]) -> list[float]:
        usual = [median(runs[name].timing.answer_s for runs in own) for own in rounds]
        return [runs[name].timing.answer_s - usual_s for runs, usual_s in zip(others, usual, strict=True)]

    seconds = {name: [median(runs[name].timing.seconds for runs in own) for own in rounds] for name in ANSWERS}
    for name, values in seconds.items():
        yield Row(f"{name}: seconds", values, 1, is_ratio=True)
    slow = [cluster.slow_round() for cluster in clusters]
    for name, goal in ROUND_TRIPS.items():
        trips = [round(delay_s / (SLOW_ROUND_TRIP_S - ROUND_TRIP_S)) for delay_s in delays(name, slow)]
        yield Row(f"{name}: round trips until the answer", trips, goal)
    frozen = [cluster.frozen_round() for cluster in clusters]
    for name in (OPEN, CLOSE, RESULT, SSH):
        yield Row(f"{name}: seconds that a frozen {FROZEN} adds", delays(name, frozen), 1)
    yield Row(f"{STATUS}: seconds with a frozen {FROZEN}", [runs[STATUS].timing.seconds for runs in frozen], 15)
    for host in ("collector-1", "redis-1", "store-1"):  # the store comes last, because it needs minutes to recover
        yield Row(f"{STATUS}: seconds with a frozen {host}", [each.time_status_without(host) for each in clusters], 15)


def compare_with_ssh(cluster: Servers) -> bool:
    """Print the medians beside a plain login. Returns whether each answer is within its goal."""
    timings: dict[str, list[Timing]] = {name: [] for name in (PLAIN, *IN_PLAIN_LOGINS)}
    for _ in range(BESIDE_SSH_ROUNDS):
        timings[PLAIN].append(cluster.time_plain_ssh())
        for name, run in cluster.run_round((OPEN, CLOSE), is_first=True).items():
            timings[FIRST.format(name)].append(run.timing)
        for name, run in cluster.run_round((OPEN, CLOSE, STATUS)).items():
            timings[name].append(run.timing)
    for name, timing in cluster.time_desk():
        timings[name].append(timing)
    plain_s = median(timing.seconds for timing in timings[PLAIN])
    rows: list[tuple[str, ...]] = [(PLAIN, "", "", f"{plain_s:.2f}", "1", "")]
    is_met = True
    for name, goal in IN_PLAIN_LOGINS.items():
        answer_s = median(timing.answer_s for timing in timings[name])
        end_s = median(timing.seconds for timing in timings[name])
        is_met &= answer_s <= goal * plain_s
        figures = (f"{figure:.2f}" for figure in (answer_s, answer_s / plain_s, end_s, end_s / plain_s))
        rows.append((name, *figures, f"{goal:g}{_describe_miss(answer_s / plain_s, end_s / plain_s, goal)}"))
    print(table(rows, ("command", "seconds until the answer", "ratio", "until its end", "ratio", "goal")))
    return is_met


def _describe_miss(answer: float, end: float, goal: float) -> str:
    if answer > goal:
        return ": missed"
    return ": met only by the answer" if end > goal else ""


def run(old: Path | None, revision: str, scratch: Path, limit_s: float) -> int:
    """Print the tables, and return the exit code."""
    sides = {"new": REPO, "old": old} if old else {"new": REPO}
    with patch.dict(os.environ, {HOME_VARIABLE: str(scratch / "home")}), ExitStack() as stack:
        clusters = [stack.enter_context(converged(name, code, scratch, limit_s)) for name, code in sides.items()]
        rows = list(count(clusters))  # this also warms them up
        is_met = compare_with_ssh(clusters[0])
        if old:
            rows += measure(clusters)
        head = ("measurement", "now", *([revision] if old else []), "ratio", "goal")
        print(table([row.cells() for row in rows], head))
        print(f"load average: {os.getloadavg()[0]:.0f} on {os.cpu_count()} cores")
    return 0 if is_met and not any(row.is_missed for row in rows) else 3
