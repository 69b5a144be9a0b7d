"""Previews what `up` and `converge` would change."""

from __future__ import annotations

from primetime.inventory import availability
from primetime.providers.base import Plan, PlanOptions, provider_for
from primetime.topology import Topology
from primetime.topology.abilities import Ability
from primetime.topology.handover import pinning
from primetime.workflows.guards.changing import to_apply
from primetime.workflows.guards.policy import NO_OVERRIDES, Overrides
from primetime.workflows.lifecycle.hosts_behind import with_hosts_behind
from primetime.workflows.lifecycle.plan_additions import with_guards, with_secrets
from primetime.workflows.lifecycle.unapplied_changes import with_unapplied_changes


@pinning
def plan(topology: Topology, options: PlanOptions | None = None, *, overrides: Overrides = NO_OVERRIDES) -> Plan:
    """Preview what `up` would change."""
    options = options or PlanOptions()
    if options.save:
        topology.require(Ability.CREATE_HOSTS, "--save", hint="remove --save")
        topology.require(Ability.MANAGE_ACCOUNT, "--save", hint="remove it: it works on EC2 only")
    provider = provider_for(to_apply(topology, overrides))
    availability.expect_new_hosts(topology.nodes)
    planned = provider.plan(options)
    planned = with_secrets(planned, provider)
    planned = with_guards(planned, provider, overrides)
    planned = with_hosts_behind(planned, provider)
    return with_unapplied_changes(planned, provider)
