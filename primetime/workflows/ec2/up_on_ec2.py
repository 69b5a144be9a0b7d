"""The steps of `up` on EC2, where new instances converge themselves, and a cluster can be parked."""

from __future__ import annotations

from primetime.core.messages.progress import Reporter
from primetime.inventory.records import converge_record, upgrade_stop
from primetime.providers.base import Created, UpOptions
from primetime.providers.ec2.hosts import live as ec2_live
from primetime.providers.ec2.provider import Ec2Provider
from primetime.topology import cloud_of
from primetime.workflows.ec2 import host_calendars
from primetime.workflows.guards.change import Change


def up(options: UpOptions, change: Change, reporter: Reporter) -> Created:
    provider = change.provider
    assert isinstance(provider, Ec2Provider)
    topology = provider.topology
    upgrade_stop.require_passed_in_record(topology, [node.name for node in topology.nodes])
    is_current = not change.lacks_commit
    if provider.parks_or_wakes():
        return _park_or_wake(options, change, reporter)
    has_other_shows = change.record is not None and set(change.record.timed) != set(topology.timed)
    inputs = _inputs_of_new_hosts(provider)
    with host_calendars.updating(topology, is_current and has_other_shows, reporter.print) as update_now:
        created = provider.up(options, change, reporter, update_now)
    if created.changed:
        converge_record.note_converged(topology, inputs)
    return created


def _park_or_wake(options: UpOptions, change: Change, reporter: Reporter) -> Created:
    from primetime.workflows.ec2.parking import park_or_wake  # imported late: it loads HBase's clients

    topology = change.provider.topology
    updates_calendars = not change.lacks_commit and not cloud_of(topology).is_parked
    with host_calendars.updating(topology, updates_calendars, reporter.print):
        return park_or_wake(options, change, reporter)


def _inputs_of_new_hosts(provider: Ec2Provider) -> converge_record.ByHost:
    """Only new hosts apply the checkout."""
    inputs = converge_record.declared(provider.topology)
    for machine in ec2_live.machines(provider.services, provider.topology, with_stopped=True):
        inputs.pop(machine.name, None)
        inputs.pop(machine.group, None)
    return inputs
