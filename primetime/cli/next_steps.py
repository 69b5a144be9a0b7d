"""The usual next step after `up`, `converge` and `verify`. It is empty if the output has already named one."""

from collections.abc import Sequence
from typing import TYPE_CHECKING

from primetime.core.errors import PrimetimeError
from primetime.core.paths import page
from primetime.providers.base import Created, UpOptions, provider_for
from primetime.topology import Topology, advice

if TYPE_CHECKING:
    from primetime.workflows.lifecycle.converge import Converged


def after_up(topology: Topology, options: UpOptions, created: Created) -> str:
    if options.prepare or created.details.get("parked"):
        return ""
    if created.serving:
        return topology.command("verify")
    is_on_air = bool(advice.on_air_options(topology))  # then a converge is refused, or may restart services
    may_converge = provider_for(topology).needs_first_converge() and not is_on_air
    if may_converge and (created.changed or not _is_converged(topology)):
        return topology.command("converge")
    return topology.command("status")


def _is_converged(topology: Topology) -> bool:
    """Whether each host's last converge had the settings and files of this checkout."""
    from primetime.inventory.records import converge_record  # imported late: `verify` does not need it

    try:
        recorded = converge_record.read(topology)
        declared = converge_record.declared(topology)
    except PrimetimeError, OSError:
        return False
    return all(recorded.get(name) == inputs for name, inputs in declared.items())


def after_converge(topology: Topology, converged: Converged, options: Sequence[str], *, dry: bool) -> str:
    """`options` are those of the command line that decide what a converge changes."""
    if converged.exit_code or converged.undeclared:
        return ""
    if not dry:
        return topology.command("verify")
    return topology.command("converge", *options) if converged.report.changed else ""


def after_verify(topology: Topology, *, has_passed: bool, has_unconverged_hosts: bool) -> str:
    if has_unconverged_hosts:
        return topology.command("converge")
    if not has_passed:
        return f"see {page('repair/troubleshooting.md')}#what-is-broken"
    if _awaits_rehearsal(topology):
        return topology.command("rehearse", "--updates", "1e4")
    return topology.command("status")


def _awaits_rehearsal(topology: Topology) -> bool:
    from primetime.shows.rehearsal.record import last_certificate  # imported late: an unchanged converge must be quick

    has_whole_path = all(map(topology.in_group, ("collector", "shipper", "hbase_thrift")))
    return has_whole_path and not advice.on_air_options(topology) and last_certificate(topology) is None
