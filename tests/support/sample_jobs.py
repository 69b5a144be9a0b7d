"""Jobs that need no store. Files in a folder record and control their steps."""

import os
import signal
import time
from collections import Counter
from pathlib import Path
from unittest.mock import patch

from primetime.core import notices
from primetime.core.errors import NotAsDeclared
from primetime.core.processes import job_calls
from primetime.data.archive.places import open_destination
from primetime.data.backup import lock
from primetime.inventory.clients import passwords
from primetime.inventory.model import HostAccess, Inventory
from primetime.jobs.marker import beside_data
from primetime.topology import NodeSpec, Topology

NODES = ("master-1", "master-2")


def two_hosts():
    nodes = tuple(NodeSpec(name, ("hbase_jobs",), 512) for name in NODES)
    topology = Topology("jobs", "processes", "bookworm", ("quiz",), nodes, {"hbase_jobs_memory_mb": 400})
    inventory = Inventory(topology, dict.fromkeys(NODES, HostAccess("127.0.0.1", "", "", "")), "127.0.0.0/24", ())
    for name in NODES:
        inventory.processes(name).folder.mkdir(parents=True, exist_ok=True)
    return inventory


def place():
    return Path.cwd().parent.name if job_calls.command else "controller"


@job_calls.on_controller
def ask_place(inventory, fails: bool = False):
    if fails:
        raise NotAsDeclared("a spool is lost", "restore it")
    return place()


@beside_data()
def talk(inventory, fails, reporter) -> Counter[str]:
    with reporter.stage("count"):
        reporter.progress("half")
        reporter.print("a line")
        notices.send("a notice")
        return Counter([place(), ask_place(inventory, fails)])


def _wait_for_go(folder):
    try:
        Path(folder, f"began-{os.getpid()}").touch()
        while not Path(folder, "go").exists():
            time.sleep(0.02)
        Path(folder, "unlocked-step").touch()
        job_calls.wait_for_command()
        return place()
    finally:
        Path(folder, "cleaned").touch()


@beside_data()
def hold(inventory, folder) -> str:
    return _wait_for_go(folder)


@beside_data(stops_alone=True)
def hold_lease(inventory, folder) -> str:
    return _wait_for_go(folder)


@beside_data()
def allocate(inventory) -> str:
    bytes(500 << 20)
    return place()


@beside_data()
def read_other_secret(inventory) -> str:
    return passwords.read_current(inventory, "collector_token_key")


@beside_data()
def die_with_lock(inventory, folder, fatal_places) -> str:
    with (
        patch.object(lock.socket, "gethostname", place),
        patch.object(lock, "RENEW_S", 0),
        lock.hold_lock(open_destination(folder, ""), "jobs", "one command"),
    ):
        if place() in fatal_places:
            os.kill(os.getpid(), signal.SIGKILL)
        return place()
