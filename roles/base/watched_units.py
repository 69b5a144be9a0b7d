"""The units whose state a host's exporter reports: all of primetime's, and those that its roles declare."""

import re
from collections.abc import Collection, Iterable
from typing import NamedTuple

from primetime.core.unit_files import unit_name
from primetime.rolespec.built_in import is_built_in
from primetime.rolespec.settings import settings_classes

OURS = "primetime-[^@]+[.](service|timer|path)"  # instances run on demand


class DeclaredUnit(NamedTuple):
    name: str
    group: str
    severity: str


def declared_units(groups: Collection[str]) -> list[DeclaredUnit]:
    """Only a project's units page. Built-in ones that votes need at once have a port, whose silence pages."""
    units = []
    for group, cls in settings_classes().items():
        if group not in groups:
            continue
        pages = cls.needed_for_votes and not is_built_in(group)
        names = set(map(unit_name, cls.services)) - {"ssh.service"}  # a server's owner may start it by a socket
        for name in sorted(names):
            units.append(DeclaredUnit(name, group, "page" if pages else "ticket"))
    return units


def name_pattern(declared: Iterable[DeclaredUnit]) -> str:
    """The exporter's pattern for these units, the services of these timers, and primetime's own."""
    names = {name for unit in declared for name in (unit.name, re.sub(r"\.timer$", ".service", unit.name))}
    return "|".join([OURS, *(re.escape(name) for name in sorted(names) if not re.fullmatch(OURS, name))])
