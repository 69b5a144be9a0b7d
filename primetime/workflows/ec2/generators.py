"""Sends a rehearsal's burst from temporary instances."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager
from functools import partial

from primetime.core import ssh
from primetime.core.messages.progress import Reporter
from primetime.core.plurals import plural
from primetime.inventory.model import Inventory
from primetime.providers.ec2 import generators
from primetime.providers.ec2.planning.preview import services
from primetime.shows.rehearsal import remote
from primetime.shows.rehearsal.worker_pool import Sender


@contextmanager
def sending(inventory: Inventory, number: int, reporter: Reporter) -> Iterator[tuple[list[Sender], dict[str, str]]]:
    """A sender on each new instance, and their description for the certificate."""
    with generators.running(services(inventory.topology), inventory, number, reporter.progress) as machines:
        shells: dict[str, remote.Shell] = {
            name: partial(ssh.command, machines.ssh_config, name) for name in machines.names
        }
        with remote.senders(shells, generators.HEARTBEAT) as senders:
            yield senders, {"sent from": f"{plural(number, 'instance')} of {machines.size}"}
