"""Finds what a restore has not brought back as it was: secrets, polls and the warehouse's shows."""

from __future__ import annotations

from collections.abc import Iterator
from datetime import UTC, datetime

from primetime.core.errors import PrimetimeError, Problem
from primetime.core.messages.progress import Reporter
from primetime.data.backup.manifest import Backup
from primetime.data.storage.hbase import Hbase
from primetime.data.storage.polls import in_hbase
from primetime.data.storage.polls.records import parse_polls
from primetime.inventory.model import Inventory
from primetime.inventory.records import restored_secrets
from primetime.topology import Topology
from primetime.topology.shows import series
from primetime.workflows.data import warehouse


def compare_secrets(topology: Topology, backup: Backup) -> list[Problem]:
    """`show ready` fails for these until they are set or accepted."""
    began = datetime.fromtimestamp(backup.began_ms / 1000, UTC)
    return [secret.describe(topology) for secret in restored_secrets.compare(topology, backup.secrets, began)]


def find_unfinished_polls(topology: Topology, hbase: Hbase) -> Iterator[Problem]:
    for poll in parse_polls(in_hbase.read(hbase)).values():
        if poll.result or poll.is_rehearsal:
            continue
        subject = f"the poll {poll.name} of {poll.show}"
        if poll.closed:
            count = topology.command("poll", "result", poll.show, poll.name)
            yield Problem(f"{subject} has no final result", f"count the votes that remain with {count}")
        else:
            close = topology.command("poll", "close", poll.show, poll.name, "--at", "TIME")
            yield Problem(f"{subject} is open", f"if it was closed after the backup, state that time with {close}")


def find_missing_shows(inventory: Inventory, reporter: Reporter) -> Iterator[Problem]:
    """The shows that the warehouse should have, and of which it lacks events."""
    topology = inventory.topology
    if not topology.in_group("warehouse"):
        return
    try:
        shows, _ = warehouse.find_incomplete(inventory, reporter)
    except PrimetimeError as error:
        rebuild = topology.command("warehouse", "rebuild")
        yield Problem(f"the warehouse was not compared ({error.message})", f"when it answers, run {rebuild}")
        return
    for show in shows:
        rebuild = topology.command("warehouse", "rebuild", series.argument_for(topology, show))
        yield Problem(f"the warehouse lacks events of {show}", f"copy them with {rebuild}")
