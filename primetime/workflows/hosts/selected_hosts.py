"""Resolves a selection to the hosts on which a workflow acts."""

from __future__ import annotations

from primetime.core.errors import NotAsDeclared, PrimetimeError
from primetime.core.guards.refusals import require_named
from primetime.inventory.live import live
from primetime.inventory.records import maintenance
from primetime.inventory.selection import Selection
from primetime.topology import Topology


def selected(topology: Topology, selection: Selection) -> list[str]:
    """The names of the selected hosts, or none if no host is left out. On EC2 this looks up the members of groups.

    A host in maintenance is only selected by its name. NotAsDeclared if no other host is left.
    """
    try:
        every = maintenance.windows(topology)
    except PrimetimeError:
        live(topology)  # if no host is up, its error has the better next step
        raise
    windows = {name: window for name, window in every.items() if name not in selection.hosts}
    if not (selection or windows):
        return []
    names = selection.names(live(topology).topology if topology.scaling_groups else topology)
    maintenance.announce({name: window for name, window in windows.items() if name in names})
    if set(names) <= windows.keys():
        raise NotAsDeclared("all selected hosts are in maintenance", hint=f"name them with --node {','.join(names)}")
    return [name for name in names if name not in windows]


def require_selection(selection: Selection | None) -> None:
    """EmptySelector for a selection that names nothing. Only None means all hosts."""
    if selection is not None:
        require_named("the selection", [*selection.hosts, *selection.roles, *selection.excepted] or "")
