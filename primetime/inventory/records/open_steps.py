"""Names the changes of a cluster that have begun and not ended, each with the command that ends it."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager

from primetime.core import notices
from primetime.core.errors import PrimetimeError
from primetime.core.hosts import host_knowledge
from primetime.inventory.records import datanode_removal, member_record
from primetime.topology import Topology
from primetime.topology.membership import GROUPS


def describe(topology: Topology) -> list[str]:
    """A sentence for each open step, or one with the reason why they are unknown."""
    try:
        return [*_describe_move(topology), *datanode_removal.describe(topology)]
    except PrimetimeError as error:
        return [f"open steps are unknown: {error.message}"]


def announce(topology: Topology) -> None:
    """Tell the operator of the steps that this command leaves open."""
    for sentence in describe(topology):
        notices.send(sentence)


@contextmanager
def announced_on_interrupt(topology: Topology) -> Iterator[None]:
    """Name the open steps if Ctrl-C ends the block."""
    try:
        yield
    except KeyboardInterrupt:
        host_knowledge.forget()  # the process of pyinfra may have recorded one
        announce(topology)
        raise


def _describe_move(topology: Topology) -> list[str]:
    if not any(map(topology.in_group, GROUPS)):
        return []
    recorded = member_record.read(topology)
    if not recorded or not recorded.before:
        return []
    converge = topology.command("converge")
    return [f"a step is open: {recorded}: end it with {converge}; to give up a new member, undo the edit before that"]
