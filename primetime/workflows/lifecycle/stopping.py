"""Stops a cluster on this machine, and keeps its data. `up` starts it again."""

from __future__ import annotations

from primetime.core.messages.progress import Reporter
from primetime.providers.base import provider_for
from primetime.providers.driver_provider import ThisMachineProvider
from primetime.topology import Topology
from primetime.topology.abilities import Ability
from primetime.workflows.control import page_process
from primetime.workflows.guards.changing import Terms, changing, preview, require_allowed
from primetime.workflows.guards.policy import Overrides

ACTION = "down --keep-data"


def plan_stop(topology: Topology, *, take_over: bool, overrides: Overrides) -> list[str]:
    """The hosts that `stop` would stop. UsageError unless the cluster is on this machine."""
    provider = _local_provider(topology)
    preview(topology, ACTION, overrides, Terms(take_over=take_over))
    return provider.list_running()


def stop(topology: Topology, *, take_over: bool, overrides: Overrides, reporter: Reporter) -> list[str]:
    """Stop all hosts, also undeclared ones, and return their names."""
    provider = _local_provider(topology)
    provider.check_stop()
    provider.require_own_name("down", take_over)
    require_allowed(topology, ACTION, overrides)
    page_process.discard(topology.name)  # before taking the lock, which its cleanup may need
    with changing(provider, ACTION, overrides, Terms(take_over=take_over)), reporter.stage("stop"):
        running = provider.list_running()
        if running:
            provider.stop(reporter.progress)
    return running


def _local_provider(topology: Topology) -> ThisMachineProvider:
    provider = provider_for(topology)
    topology.require(Ability.RUN_HERE, "--keep-data", provider.advice_to_stop())
    assert isinstance(provider, ThisMachineProvider)
    return provider
