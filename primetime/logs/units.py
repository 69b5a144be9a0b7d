"""Tells a misspelled unit from one that has logged nothing."""

from __future__ import annotations

from collections.abc import Collection, Sequence
from fnmatch import fnmatchcase

from primetime.core.errors import PrimetimeError, UsageError
from primetime.core.messages.suggestions import suggestion
from primetime.core.parallel import in_parallel
from primetime.inventory.model import Inventory
from primetime.logs.line import OURS
from primetime.logs.query import STORE_FOLDER

AT_ONCE = 32
# A host's units, those in its journal, and on a log store those of all senders.
LIST = f"""
systemctl list-unit-files --no-legend | cut -d' ' -f1
journalctl --quiet --field _SYSTEMD_UNIT
test ! -d {STORE_FOLDER} || journalctl --quiet --directory {STORE_FOLDER} --field _SYSTEMD_UNIT
"""


def require_known_units(
    inventory: Inventory, hosts: Sequence[str], wanted: Sequence[str], files: Collection[str] = ()
) -> None:
    """UsageError for a unit or pattern that none of the hosts has. If a host cannot be asked, it may have it."""
    process_nodes = [node for node in map(inventory.processes, hosts) if node]
    if process_nodes:
        services = [service for node in process_nodes for service in node.services()]
        require_among({f"{OURS}{service.name}.service" for service in services}, wanted)
        return
    if inventory.down.keys() & set(hosts):
        return
    try:
        listed = in_parallel(lambda name: inventory.host(name).run(LIST), hosts, AT_ONCE)
    except PrimetimeError:
        return
    units = {unit for text in listed for unit in text.split()}
    log_files = {f"{OURS}{name}.service" for name in files}
    require_among(units | log_files, wanted)


def require_among(units: Collection[str], wanted: Sequence[str]) -> None:
    """The same for the full names of units."""
    short = {unit.removesuffix(".service").removeprefix(OURS) for unit in units}
    names = {*units, *short, *(unit.removesuffix(".service") for unit in units), *(u.removeprefix(OURS) for u in units)}
    for word in wanted:
        if not any(fnmatchcase(name, word) for name in names):
            ours = sorted(name for name in short if f"{OURS}{name}.service" in units)
            hint = suggestion(word, ours) or f"choose from {', '.join(ours)}, or name a unit of the system, such as ssh"
            raise UsageError(f"no unit {word} on these hosts", hint=hint)
