"""Deletes a cluster, or some of its hosts."""

from __future__ import annotations

from collections.abc import Sequence
from contextlib import suppress
from dataclasses import replace

from primetime.core.errors import PrimetimeError
from primetime.core.guards import objections
from primetime.core.guards.objections import Level, Objection
from primetime.core.guards.refusals import Frozen, ShowOnAir, require_named
from primetime.core.messages.progress import SILENT, Reporter
from primetime.inventory.cluster_identity import ClusterIdentity
from primetime.inventory.protection import deletion_refusal
from primetime.inventory.records import converge_record, open_steps
from primetime.providers.base import Deleted, DeletionPlan, DownOptions, Provider, provider_for
from primetime.topology import Topology
from primetime.topology.abilities import Ability
from primetime.topology.handover import pinning
from primetime.workflows.control import page_process
from primetime.workflows.guards.changing import Terms, changing, preview, require_allowed
from primetime.workflows.guards.policy import NO_OVERRIDES, Overrides


@pinning
def plan_down(
    topology: Topology,
    nodes: Sequence[str] | None = None,
    options: DownOptions | None = None,
    *,
    overrides: Overrides = NO_OVERRIDES,
) -> DeletionPlan:
    """List what `down` would delete, or `remove_nodes` for these nodes."""
    options = options or DownOptions()
    provider = provider_for(topology)
    names = None if nodes is None else _names(nodes)
    planned = provider.plan_down(names, options)
    if planned.would_remove:
        action = "down" if names is None else "down --node"
        preview(topology, action, overrides, Terms(take_over=options.take_over, hosts=names))
    if names is not None or not planned.would_remove:
        return planned
    from primetime.workflows.guards import cluster_data  # imported late: it loads HBase's clients

    copies = cluster_data.preview(provider, "down", options)
    lines = [*planned.lines, *(f"would destroy the only copy of {copy}" for copy in copies)]
    return replace(planned, lines=lines, details={**planned.details, "only_copies": copies})


@pinning
def down(
    topology: Topology,
    options: DownOptions | None = None,
    *,
    overrides: Overrides = NO_OVERRIDES,
    reporter: Reporter = SILENT,
) -> Deleted:
    """Delete the whole cluster, and look for leftovers. EC2 and servers need `DownOptions(yes=True)`.

    An only copy that cannot be saved goes only with `purge`.
    """
    return _delete(topology, options or DownOptions(), overrides, reporter, None)


def delete_identified(topology: Topology, identity: ClusterIdentity) -> Deleted:
    """Delete exactly this cluster. Raises OtherCluster if another one has taken its name."""
    identity.require(topology)
    return _delete(topology, DownOptions(), NO_OVERRIDES, SILENT, identity)


def _delete(
    topology: Topology, options: DownOptions, overrides: Overrides, reporter: Reporter, identity: ClusterIdentity | None
) -> Deleted:
    from primetime.workflows.guards import cluster_data  # imported late: it loads HBase's clients

    provider = provider_for(topology)
    _require_unprotected(topology)
    if options.yes or options.ask:  # otherwise `check_down` may refuse without asking any host
        _require_allowed_with_copies(provider, options, overrides)  # before the operator is told what goes, and asked
    provider.check_down(None, options, reporter)
    _end_live_page(topology, overrides)  # before taking the lock, which its cleanup may need
    with changing(provider, "down", overrides, Terms(take_over=options.take_over)), reporter.stage("down"):
        if identity:
            identity.require(topology)
        cluster_data.confirm_deletion(provider, "down", options, reporter)
        deleted = provider.down(options, reporter)
    return provider.confirm_deleted(deleted)


def _require_allowed_with_copies(provider: Provider, options: DownOptions, overrides: Overrides) -> None:
    """A refusal on air also names the only copies, which would be the next one."""
    from primetime.workflows.guards import cluster_data  # imported late: it loads HBase's clients

    try:
        require_allowed(provider, "down", overrides)
    except (ShowOnAir, Frozen) as refusal:
        later: list[Objection] = []
        with suppress(PrimetimeError):  # the refusal stands, and the next attempt looks again
            later = cluster_data.list_later_objections(provider, "down", options)
        objections.require_no_refusal([Objection(Level.REFUSE, refusal), *later])


def _require_unprotected(topology: Topology) -> None:
    """Goes by the file. `changing` also reads the cluster's record."""
    if topology.protect_data:
        raise deletion_refusal(topology, "down")


def _end_live_page(topology: Topology, overrides: Overrides) -> None:
    if topology.can(Ability.RUN_HERE):
        require_allowed(topology, "down", overrides)
        page_process.discard(topology.name)


@pinning
def remove_nodes(
    topology: Topology,
    nodes: Sequence[str],
    options: DownOptions | None = None,
    *,
    overrides: Overrides = NO_OVERRIDES,
    reporter: Reporter = SILENT,
) -> Deleted:
    """Move the work and data of these hosts to others, and delete them."""
    provider = provider_for(topology)
    options = options or DownOptions()
    names = _names(nodes)
    provider.check_down(names, options, reporter)
    with (
        changing(provider, "down --node", overrides, Terms(take_over=options.take_over, hosts=names)) as change,
        reporter.stage("down"),
    ):
        if options.purge and (abandoned := provider.abandon_lost(names)):
            return abandoned
        with open_steps.announced_on_interrupt(topology):
            deleted = provider.remove_nodes(names, options, reporter)
        converge_record.forget(topology, names)
        change.exit_code = 3 if deleted.left else 0
    return deleted


def _names(nodes: Sequence[str]) -> list[str]:
    require_named("the node", nodes or "")
    return [nodes] if isinstance(nodes, str) else list(nodes)
