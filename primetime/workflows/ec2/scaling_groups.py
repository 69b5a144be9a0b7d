"""Sets the size of EC2's scaling groups, freezes them, replaces their members, and reads how these started."""

from __future__ import annotations

from primetime.core.messages.progress import SILENT, Reporter
from primetime.inventory.records import converge_record, extensions
from primetime.providers.ec2 import up_down
from primetime.providers.ec2.provider import Ec2Provider
from primetime.providers.ec2.scaling import change_freeze, launch_failures, launch_times, roll
from primetime.topology import Topology
from primetime.topology.abilities import Ability
from primetime.workflows.guards.changing import Terms, changing
from primetime.workflows.guards.policy import NO_OVERRIDES, Overrides


def scale(
    provider: Ec2Provider,
    group: str,
    members: int,
    *,
    wait: bool = True,
    overrides: Overrides = NO_OVERRIDES,
    reporter: Reporter = SILENT,
) -> int:
    """Set a group's size. Members can be added during a show and under a freeze, too.

    Returns the number of members beyond that size that stay for now.
    """
    topology = provider.topology
    up_down.require_scalable(topology, group, members)
    with (
        changing(provider, "scale", overrides, Terms(groups=[group])) as change,
        reporter.stage("scale"),
    ):
        provider.require_awake()
        topology = extensions.with_recorded_sizes(topology)
        return up_down.scale(provider.services, topology, group, members, reporter.progress, wait, change.recheck)


def replace_members(
    provider: Ec2Provider,
    group: str | None = None,
    *,
    resume: bool = False,
    back: bool = False,
    purge: bool = False,
    overrides: Overrides = NO_OVERRIDES,
    reporter: Reporter = SILENT,
) -> list[str]:
    """Replace the members that differ from their launch template, and return the new ones. No checkout is applied."""
    groups = None if group is None else [group]
    with (
        changing(provider, "roll", overrides, Terms(checks_commit=False, groups=groups)) as change,
        reporter.stage("roll"),
    ):
        provider.require_awake()

        def before_move() -> None:
            change.renew()
            change.recheck()

        topology = provider.topology
        rolled = [each.name for each in topology.scaling_groups if group in (None, "", each.name)]
        inputs = converge_record.declared(topology)
        only = group or ""
        joined = roll.roll(provider.services, topology, reporter.progress, resume, back, only, before_move, purge)
        if resume or back:  # only a new roll requires that the launch templates are those of this checkout
            converge_record.forget(topology, rolled)
        else:
            converge_record.note_converged(topology, {name: inputs[name] for name in rolled})
        return joined


def preview_replacement(
    provider: Ec2Provider, group: str | None, *, resume: bool, back: bool, overrides: Overrides = NO_OVERRIDES
) -> list[str]:
    """A sentence for each group about what `replace_members` would do."""
    with changing(provider, "roll", overrides, Terms(checks_commit=False), dry=True) as change:
        provider.require_awake()
        return roll.describe(provider.services, provider.topology, resume, back, group or "", change.recheck)


def freeze(topology: Topology, is_frozen: bool) -> list[str]:
    """Begin or lift a freeze, and return the groups that have changed."""
    with changing(topology, "show freeze") as change:
        if is_frozen:
            change.provider.require_awake()
        return change_freeze.freeze(up_down.services(topology), topology, is_frozen)


def describe_launches(topology: Topology) -> tuple[list[str], dict[str, object]]:
    """How long the collectors' recent launches took, and the shows whose lead is shorter: as lines, and for JSON."""
    launches = launch_times.of_collectors(up_down.services(topology), topology)
    short = launches.too_short(topology.timed)
    lines = [f"launches: {launches}"]
    lines += [f"show {name}: its lead time is too short: {launch_times.LENGTHEN}" for name in short]
    return lines, {"launches_s": list(launches.seconds), "lead_too_short": short}


def setup_log(topology: Topology, instance: str) -> str:
    """The log that an instance wrote while it configured itself."""
    topology.require(Ability.MANAGE_ACCOUNT, "--log", hint=f"it works on EC2 only, so use {topology.command('logs')}")
    return launch_failures.log(up_down.services(topology), topology, instance)
