"""Creates a cluster's hosts, and starts stopped ones."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import AbstractContextManager, contextmanager, nullcontext
from dataclasses import replace

from primetime.core.errors import PrimetimeError
from primetime.core.guards.refusals import require_named
from primetime.core.messages.progress import SILENT, Reporter
from primetime.inventory.model import Inventory
from primetime.providers.base import Created, Provider, UpOptions, provider_for
from primetime.topology import Topology
from primetime.topology.handover import pinning
from primetime.workflows.guards.change import Change
from primetime.workflows.guards.changing import Terms, changing, to_apply
from primetime.workflows.guards.policy import NO_OVERRIDES, Overrides


@pinning
def up(
    topology: Topology,
    options: UpOptions | None = None,
    *,
    overrides: Overrides = NO_OVERRIDES,
    reporter: Reporter = SILENT,
) -> Created:
    """Create the declared hosts, and start stopped ones. EC2 needs `UpOptions(yes=True)`."""
    topology = to_apply(topology, overrides)
    provider = provider_for(topology)
    options = options or UpOptions()
    action = "up --prepare" if options.prepare else "up"
    require_named("the plan", options.plan)
    provider.check_up(options)
    if options.prepare and (prepared := provider.prepare_alone(reporter)):
        return prepared
    provider.require_own_name("up", options.take_over)
    terms = Terms(take_over=options.take_over, is_scratch=options.is_scratch)
    overrides = overrides._replace(yes=overrides.yes or options.yes)
    with (
        changing(provider, action, overrides, terms) as change,
        creating(topology),
        _recording(change, options),
    ):
        created = _create_hosts(provider, action, options, change, reporter)
    if topology.dropped_edits:
        created = replace(created, details={**created.details, "dropped_edits": list(topology.dropped_edits)})
    return _with_probes(created, topology, reporter)


def _recording(change: Change, options: UpOptions) -> AbstractContextManager[None]:
    """Record the topology that the block applies. `--prepare` applies none."""
    return nullcontext() if options.prepare else change.applying(has_saved_plan=bool(options.plan))


def _create_hosts(provider: Provider, action: str, options: UpOptions, change: Change, reporter: Reporter) -> Created:
    if provider.converges_on_up and not options.prepare:
        from primetime.workflows.ec2 import up_on_ec2  # imported late: other providers need nothing of AWS

        return up_on_ec2.up(options, change, reporter)
    created = provider.up(options, change, reporter)
    if provider.applied_by == action:
        change.record_commit()
    return created


@contextmanager
def creating(topology: Topology) -> Iterator[None]:
    """Offer `down` after an interruption of the block, if it is the first creation of local hosts."""
    is_first = provider_for(topology).is_disposable()
    try:
        yield
    except KeyboardInterrupt as interrupt:
        if is_first:
            interrupt.add_note(f"{topology.command('down')} to delete the unfinished cluster")
        raise


def _with_probes(created: Created, topology: Topology, reporter: Reporter) -> Created:
    """Test the way to HBase, if the hosts serve without a converge."""
    if not created.serving:
        return created
    probes = _probe(topology, created.serving, reporter)
    return replace(created, details={**created.details, "probes": probes})


def _probe(topology: Topology, inventory: Inventory, reporter: Reporter) -> dict[str, str]:
    """Wait until a probe event has reached HBase through every entrance. Returns URL → the probe's id."""
    from primetime.shows.rehearsal import probe  # imported late: it loads HBase's clients

    if not probe.is_declared(inventory.topology):
        return {}
    if not inventory.topology.in_group("collector"):
        reporter.print("warning: the way to HBase was not tested: no collector is running")
        return {}
    try:
        with reporter.stage("probe"):
            probes = probe.send_to_all(inventory, reporter.progress, lambda: _awaits_converge(topology, inventory))
    except probe.Outdated as error:  # a running cluster is changed by `up`, and then by `converge`
        reporter.print(f"warning: {error}")
        return {}
    for url in probes:
        reporter.print(f"a probe event sent to {url} was read back from HBase")
    return probes


def _awaits_converge(topology: Topology, inventory: Inventory) -> bool:
    """Whether a dry run finds changes of the collectors' role, such as a new certificate, port or key of tokens."""
    from primetime.converge import converge  # imported late: only a failed probe needs it

    collectors = [node.name for node in inventory.topology.in_group("collector")]
    try:
        with changing(topology, "converge", Overrides(during_show=True), Terms(checks_commit=False), dry=True):
            report = converge(topology, dry=True, limit=collectors)
    except PrimetimeError:
        return False
    return any(change.group == "collector" for change in report.changes_with_roles)
