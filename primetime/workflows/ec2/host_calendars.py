"""Gives running hosts on EC2 the new times of shows. Alerts and timers read them at each run, so nothing restarts."""

from __future__ import annotations

import json
from collections.abc import Callable, Iterator
from contextlib import contextmanager

import msgspec

from primetime.core import notices
from primetime.core.errors import PrimetimeError
from primetime.core.guards import interruptions
from primetime.core.messages.progress import Progress
from primetime.core.parallel import in_parallel
from primetime.core.plurals import plural
from primetime.drivers.ssh.site import PYTHON, source_of_call
from primetime.drivers.ssh.surveys import AT_ONCE
from primetime.inventory.locator import locator_of
from primetime.inventory.show_schedule import showtimes
from primetime.providers.ec2.boot import calendar_files
from primetime.providers.ec2.hosts.live import machines
from primetime.providers.ec2.resources.existing import aws
from primetime.topology import Topology, inventory_groups
from primetime.topology.ec2 import names as ec2_names
from primetime.topology.shows import series

FOLDER = "/etc/primetime"
_READERS = {"monitoring", "collector_renewer", "collector_installer", "warehouse_audience"}


@contextmanager
def updating(topology: Topology, is_due: bool, progress: Progress) -> Iterator[Callable[[], None]]:
    """Update the hosts when the block calls the function, and at its end if that has not reached all of them.

    A host may still be starting at first. One that never answers gets only a warning.
    """
    problems: list[str] = []

    def attempt() -> None:
        nonlocal is_due
        if is_due and not interruptions.is_untouched(topology.name):  # otherwise `up` has refused
            problems[:] = _update(topology, progress)
            is_due = bool(problems)

    try:
        yield attempt
    except PrimetimeError:  # the schedule may have been applied all the same
        attempt()
        raise
    else:
        attempt()
    finally:
        for problem in problems:
            notices.send(f"warning: {problem}")


def _update(topology: Topology, progress: Progress) -> list[str]:
    """Return a sentence for each failure."""
    problems: list[str] = []
    try:
        if not (names := _find_readers(topology)):
            return []
        inventory, program = locator_of(topology).inventory(False), _program(topology)
    except PrimetimeError as error:
        return [_describe(topology, error.message)]

    def update_host(name: str) -> bool:
        try:
            if name in inventory.down:
                raise PrimetimeError(f"{name} {inventory.down[name]}")
            return name in inventory.located and bool(json.loads(inventory.host(name).run(PYTHON, stdin=program)))
        except PrimetimeError as error:
            problems.append(_describe(topology, error.message, "--node", name))
            return False

    if changed := sum(in_parallel(update_host, names, AT_ONCE)):
        progress(f"alerts and timers on {plural(changed, 'host')} follow the new schedule")
    return problems


def _find_readers(topology: Topology) -> list[str]:
    """The hosts with a calendar. One without a host key has not begun to configure itself, and will get the new one."""
    roles = _READERS | ({"redis"} if series.last_days(topology) else set())
    groups = {group.name for group in topology.instance_groups if roles & set(inventory_groups(list(group.roles)))}
    services = aws(topology.region)
    hosts = [host for host in machines(services, topology, with_stopped=True) if host.group in groups]
    keys = in_parallel(lambda host: services.read(topology.name, ec2_names.host_key(host.group, host.id)), hosts)
    return [host.name for host, key in zip(hosts, keys, strict=True) if key]


def _program(topology: Topology) -> str:
    from primetime.shows.ready.declared import declared_by  # imported late: most runs of `up` change no schedule

    times, entries = showtimes(topology), {"calendar": series.calendar_entries(topology)}
    values = {
        **dict.fromkeys(("monitoring/calendar/shows.json", "renewer/config.json", "certificate/config.json"), times),
        **dict.fromkeys(("ages/config.json", "warehouse/audience.json"), entries),
        "ready/config.json": {"declared": declared_by(topology)},
    }
    plain, last_days = msgspec.to_builtins(values), series.last_days(topology)
    return source_of_call(calendar_files, "update", folder=FOLDER, values=plain, last_days=last_days)


def _describe(topology: Topology, problem: str, *selection: str) -> str:
    converge = topology.command("converge", *selection)
    return f"alerts or timers still have the old schedule ({problem}): run {converge}"
