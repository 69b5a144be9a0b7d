"""The verbs for a topology on EC2: up, down, scale. Their callers hold the lock."""

from __future__ import annotations

from collections.abc import Callable, Collection, Mapping, Sequence
from contextlib import suppress
from pathlib import Path

from primetime.core import notices
from primetime.core.errors import PrimetimeError, UsageError
from primetime.core.guards import interruptions
from primetime.core.messages.progress import Progress
from primetime.drivers.aws.errors import CertificateRefused, NotInService, Unanswered
from primetime.drivers.aws.tags import QUEUE, SHIPPED
from primetime.providers.ec2 import generators, lock
from primetime.providers.ec2.boot import golden_images
from primetime.providers.ec2.hosts import moving_members, new_zookeepers, outdated_nodes
from primetime.providers.ec2.hosts.health import wait_until_healthy
from primetime.providers.ec2.kinds import dns_record
from primetime.providers.ec2.kinds.size import set_by_hand
from primetime.providers.ec2.kinds.template import public_keys
from primetime.providers.ec2.planning import stacks
from primetime.providers.ec2.planning.interrupting_steps import list_interruptions
from primetime.providers.ec2.planning.preview import (
    PlanWithCost,
    check_preflight,
    make_plan,
    note_finished,
    note_unfinished,
    read_saved,
    require_as_saved,
    save,
    services,
)
from primetime.providers.ec2.resources.apply import Builder
from primetime.providers.ec2.resources.destroy import Remover
from primetime.providers.ec2.resources.existing import Aws, ExistingResource, Key
from primetime.providers.ec2.resources.lookup import find, find_balancers
from primetime.providers.ec2.scaling import emptying, orphaned_spools
from primetime.providers.ec2.undeclared import await_no_members
from primetime.topology import Topology, cloud_of
from primetime.topology.ec2 import show_risks
from primetime.topology.ec2.prices import Bill, Cost

__all__ = [
    "addresses",
    "down",
    "make_plan",
    "prepare",
    "remaining",
    "save",
    "scale",
    "services",
    "up",
    "wait_until_healthy",
]

PREPARED = ("bucket", "parameter", "bundle", "schedule")
DRAINED_S = 900.0  # the hook allows five minutes; a guard extends it while its spool has events
_MAX_PASSES = 3  # how often `up` starts over after an answer was lost


def up(
    services: Aws,
    topology: Topology,
    progress: Progress,
    saved: Path | None = None,
    wait: bool = True,
    newest_image: bool = False,
    before_replacing: Callable[[], None] = lambda: None,
    keeps_members: bool = False,
    after_steps: Callable[[], None] = lambda: None,
    on_unconverged: Callable[[list[str]], None] = lambda _: None,
    purge: bool = False,
) -> int:
    """Apply the declaration; returns the number of steps. With `wait`, returns when every member is healthy.

    PrimetimeError before any change if AWS would refuse a part of the plan.
    `newest_image`: choose the newest image of the declared Debian release again.
    `before_replacing` runs before each fixed node of an older release is replaced, and may raise to stop there.
    `keeps_members`: lower no group's present size.
    `after_steps` runs before the wait for hosts.
    `on_unconverged` gets the new nodes that become healthy only by a converge. With any, no host is awaited.
    `purge`: replace a node even if that deletes an only copy.
    """
    taken = 0
    saved_plan = read_saved(topology, saved) if saved else {}
    pinned = {} if newest_image else saved_plan.get("images")
    for attempt in range(_MAX_PASSES):
        planned = make_plan(services, topology, pinned)
        if saved and not attempt:
            require_as_saved(planned, topology, saved_plan, saved)
        if planned.dns_conflict:
            raise planned.dns_conflict
        stacks.refuse_change(topology, planned.found)
        planned.plan.require_clear(topology.given)
        if not attempt:
            interruptions.announce(topology.name, list_interruptions(planned.plan.steps, planned.found))
            _require_possible(services, topology, planned, progress)
        interruptions.announce_first_change(topology.name)
        if saved:
            note_unfinished(topology, saved_plan)
        empty_zookeepers = new_zookeepers.keep_from_voting(services, topology, planned.found)
        unconverged = moving_members.list_waiting(topology, planned.members) or empty_zookeepers
        if unconverged:
            on_unconverged(unconverged)
            wait = False
        builder = Builder(services, topology, planned.found, progress)
        builder.keeps_members = keeps_members
        try:
            builder.take_all(planned.plan.steps)
            moving_members.record_first(services, topology, planned.found)
            break
        except Unanswered as error:
            if attempt == _MAX_PASSES - 1 or isinstance(error, CertificateRefused):
                raise
            progress(f"starting over: {error}")
        finally:
            taken += builder.taken
    after_steps()
    if any(step.resource.kind == outdated_nodes.KIND for step in planned.plan.steps):
        from primetime.maintenance.replacement import replace_all
        from primetime.providers.ec2.hosts.replacement import Ec2Machines  # imported late: they load Redis' client

        taken += len(replace_all(Ec2Machines(services, topology, progress), progress, before_replacing, purge))
        if topology.scaling_groups:
            notices.send(f"the fixed hosts are replaced: {topology.command('roll', '--yes')} replaces groups' members")
    if wait:
        wait_until_healthy(services, topology, progress, new_targets=_new_targets(builder))
    for sentence in orphaned_spools.text_lines(planned.orphans):
        progress(sentence)
    note_finished(topology)
    return taken


def _new_targets(builder: Builder) -> set[str]:
    """ARNs of the target groups that were added to existing groups."""
    arns = set()
    for (kind, name), arn in builder.ids.items():
        if kind != "target-group":
            continue
        group = builder.found.get(("group", name.partition("/")[0]))
        if group and arn not in (group.extra.extra.get("TargetGroupARNs") or ()):
            arns.add(arn)
    return arns


def prepare(services: Aws, topology: Topology, progress: Progress) -> dict[str, str]:
    """Create only what machines configure themselves from; returns the parameters of an exported template."""
    planned = make_plan(services, topology)
    new_zookeepers.keep_from_voting(services, topology, planned.found)
    builder = Builder(services, topology, planned.found, progress)
    for step in planned.plan.steps:
        if step.resource.kind in PREPARED:
            progress(str(step))
            builder.take(step)
    return {"Bucket": builder.bucket, **public_keys(builder)}


def _require_possible(services: Aws, topology: Topology, planned: PlanWithCost, progress: Progress) -> None:
    found = check_preflight(services, topology, planned)
    for sentence in (*found.warned, *planned.plan.warnings):
        progress(f"warning: {sentence}")
    if any(step.resource.kind == "action" for step in planned.plan.steps):
        renewed = {step.resource.name for step in planned.plan.steps if step.resource.kind == "template"}
        groups = [
            thing.extra for (kind, name), thing in planned.found.items() if kind == "group" and name not in renewed
        ]
        for problem in show_risks.check_images(services.ec2, groups, topology.command):
            progress(f"warning: {problem}")
    if found.refused:
        raise PrimetimeError(f"AWS would refuse this plan, so nothing was changed: {'; '.join(found.refused)}")


def down(
    services: Aws,
    topology: str,
    progress: Progress,
    leave_spools: bool = False,
    guarded: Collection[str] = (),
    dns: str = "",
) -> None:
    """Remove everything with the topology's tag, except spools that may hold events that are not stored yet.

    Members of `guarded` groups are drained first. PrimetimeError if a member is protected (its guard does this while
    its spool has events) or a terminated instance's spool still has events, unless `leave_spools` is set.
    `dns`: the declared names with spaces between them, whose records are removed even if the load balancer is gone.
    """
    existing = find(services, topology)
    require_deletable(services, topology, existing, leave_spools, guarded)
    generators.remove(services, topology, progress)
    drained = () if leave_spools else guarded
    waiting = _protected_members(existing)
    names = dns_record.names(services, topology, existing, dns)
    with emptying.stating_on_failure(lambda: f"the removal of {topology} has begun, so expect votes to be refused"):
        _drain(
            [thing for thing in existing.values() if thing.kind == "group" and thing.name in drained],
            services,
            progress,
        )
        for group, members in waiting.items():
            for member in members:
                with suppress(NotInService):  # it is already leaving
                    services.scaling.ex_protect_members(group, [member], False)
        for name in names:  # before the load balancer, whose tag names it
            progress(f"remove dns {name}")
            dns_record.remove(services, topology, name, existing)
        Remover(services, progress).all(existing)
    golden_images.remove_snapshots(services, topology)
    orphaned_spools.delete_shipped(services, topology, progress)


def require_deletable(
    services: Aws, topology: str, found: Mapping[Key, ExistingResource], leave_spools: bool, guarded: Collection[str]
) -> None:
    """Raise the errors with which `down` would refuse to begin."""
    lock.require_free(services.ec2, topology, "down", lock.REHEARSAL)
    if leave_spools:
        return
    for group in found.values():
        if group.kind == "group" and group.name in guarded:
            emptying.require_possible(group.extra, services.ec2.region_name)
    _require_shipped(services, topology, found, _with_spools(_protected_members(found), found))


def _require_shipped(
    services: Aws, topology: str, found: Mapping[Key, ExistingResource], waiting: Mapping[str, Sequence[str]]
) -> None:
    """Raise PrimetimeError if a running member could still store events that members or volumes hold."""
    names = [f"{group} {each}" for group, members in waiting.items() for each in members]
    if any(thing.kind == "group" and thing.extra.members for thing in found.values()):
        names += [each.id for each in orphaned_spools.list_orphans(services, topology) if SHIPPED not in each.tags]
    if names:
        raise PrimetimeError(
            f"{topology} has spools with events that are not stored yet ({', '.join(names)})",
            hint="close any open poll, check that the store runs, and run the command again in a minute, or add "
            "--leave-spools to keep their volumes",
        )


def _drain(groups: Sequence[ExistingResource], services: Aws, progress: Progress) -> None:
    for group in groups:
        progress(f"drain group {group.name}")
        emptying.empty(services.scaling, group.extra)
    await_no_members(services, groups, DRAINED_S, progress, ", or add --leave-spools to keep their volumes")


def _protected_members(found: Mapping[Key, ExistingResource]) -> dict[str, list[str]]:
    """Group → its members with scale-in protection. Groups without such members are left out."""
    protected = {}
    for group in found.values():
        if group.kind == "group":
            protected[group.id] = [member.id for member in group.extra.members if member.protected]
    return {group: members for group, members in protected.items() if members}


def _with_spools(waiting: Mapping[str, list[str]], found: Mapping[Key, ExistingResource]) -> dict[str, list[str]]:
    """Without the app's workers: their protection is for a message, which is delivered again."""
    workers = {resource.id for resource in found.values() if resource.kind == "group" and QUEUE in resource.extra.tags}
    return {group: members for group, members in waiting.items() if group not in workers}


def addresses(services: Aws, topology: str) -> dict[str, str]:
    """Group → the public host name of its load balancer."""
    resources = find_balancers(services, topology)
    return {resource.name: resource.extra.address for resource in resources if resource.kind == "balancer"}


def remaining(services: Aws, topology: str, dns: str = "", *, with_spools: bool = True) -> tuple[list[str], Cost]:
    """What still exists, found by its tags, and its hourly cost."""
    existing = find(services, topology)
    resources = existing.values()
    remaining = [
        f"{resource.kind} {resource.name} ({resource.id})" for resource in resources if resource.kind != "spool"
    ]
    remaining += [f"dns {name}" for name in dns_record.names(services, topology, existing, dns)]
    remaining += [f"snapshot {snapshot}" for snapshot in golden_images.list_snapshots(services, topology)]
    generator_sizes = generators.existing(services, topology)
    remaining += [f"generator {instance}" for instance in generator_sizes]
    spools = [resource.extra for resource in resources if resource.kind == "spool" and with_spools]
    remaining += [f"spool {spool.id} ({spool.gb} GB): not deleted, because it may hold events" for spool in spools]
    disks_gb = sum(spool.gb for spool in spools)
    disks_gb += sum(resource.values["gb"] for resource in resources if resource.kind == "disk")
    balancers = sum(resource.kind == "balancer" for resource in resources)
    sizes = [size for resource in resources for size in resource.sizes]
    bill = Bill((*sizes, *generator_sizes.values()), disks_gb, balancers)
    return remaining, bill.cost(services.ec2.region_name)


def scale(
    services: Aws,
    topology: Topology,
    group: str,
    members: int,
    progress: Progress,
    wait: bool = True,
    before_shrinking: Callable[[], None] = lambda: None,
) -> int:
    """Set the size of a group immediately. It lasts until the next show ends.

    Returns the number of members beyond that size that stay for now, because they are protected from scaling in.
    `before_shrinking` may raise to keep the members.
    """
    require_scalable(topology, group, members)
    existing = find(services, topology.name).get(("group", group))
    if existing is None:
        raise PrimetimeError(f"{topology.name} is not up", hint=f"start it with {topology.command('up', '--yes')}")
    if members < existing.extra.desired:
        before_shrinking()
    set_by_hand(services.scaling, existing.extra, members)
    progress(f"group {group}: {existing.extra.desired} → {members}")
    if wait:
        wait_until_healthy(services, topology, progress, groups_only=True)
    protected = [member for member in existing.extra.members if member.protected and member.state == "InService"]
    return max(0, len(protected) - members)


def require_scalable(topology: Topology, group: str, members: int) -> None:
    """UsageError unless the topology allows this size of the group."""
    declared = next((other for other in cloud_of(topology).groups if other.name == group and other.scales), None)
    if declared is None or declared.least is None or declared.most is None:
        names = ", ".join(other.name for other in cloud_of(topology).groups if other.scales) or "none"
        raise UsageError(
            f"group {group} of {topology.name} does not scale", hint=f"choose a group with min and max: {names}"
        )
    if not declared.least <= members <= declared.most:
        raise UsageError(
            f"{members} is not between {declared.least} and {declared.most}, min and max of group {group}",
            hint=f"change them in {topology.given} and apply them with {topology.command('up', '--yes')}",
        )
