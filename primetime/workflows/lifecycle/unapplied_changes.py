"""Adds to a plan the open steps, and the settings and files that differ from the last converge, from the records."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import asdict, dataclass, field, replace

from primetime.core.error_text import describe
from primetime.inventory import standing_notes
from primetime.inventory.records import converge_record, open_steps
from primetime.inventory.records.cluster_state import state_of
from primetime.inventory.records.converge_record import FILE, KEY, PROGRAM, SECRET, SETTING, UNFINISHED, ByHost
from primetime.providers.base import Plan, Provider

NO_CHANGES = "no changes"
MAX_LINES = 20  # the JSON has all differences
_ORDER = (SETTING, SECRET, KEY, FILE, PROGRAM)


@dataclass
class Difference:
    """`change` is `added`, `removed`, `changed`, or the old and the new value."""

    kind: str
    name: str
    change: str
    hosts: list[str] = field(default_factory=list)


@dataclass
class Comparison:
    """The names are those of hosts, or of scaling groups."""

    differences: list[Difference] = field(default_factory=list)
    compared: list[str] = field(default_factory=list)
    not_compared: list[str] = field(default_factory=list)
    unfinished: list[str] = field(default_factory=list)


def with_unapplied_changes(plan: Plan, provider: Provider) -> Plan:
    """The steps and the exit code stay, since they are about `up`."""
    topology = provider.topology
    if topology.is_parked:  # it cannot be converged
        return plan
    try:
        recorded = converge_record.read(topology)
        if not (recorded or state_of(topology).exists()):
            return plan
        steps = open_steps.describe(topology)
    except Exception as error:  # also libcloud's
        comparison = Comparison(not_compared=[node.name for node in topology.nodes])
        return _with_lines(plan, comparison, [f"settings and files were not compared: {describe(error)}"])
    plan = replace(plan, lines=[line for line in plan.lines if not standing_notes.is_known(line, recorded)])
    comparison = compare(recorded, converge_record.declared(topology))
    lines = list(_describe(comparison, provider.applied_by))
    if lines and provider.applied_by == "converge":
        lines.append(f"to see what a converge would change, run {topology.command('converge', '--dry-run')}")
    lines += [f"warning: {step}" for step in steps]
    return _with_lines(plan, comparison, lines)


def compare(recorded: ByHost, declared: ByHost) -> Comparison:
    comparison = Comparison()
    differences: dict[tuple[str, str], Difference] = {}
    for host, new in declared.items():
        if host not in recorded:
            comparison.not_compared.append(host)
            continue
        comparison.compared.append(host)
        old = dict(recorded[host])
        if old.pop(UNFINISHED, ""):
            comparison.unfinished.append(host)
        for label in {label for label, _ in old.items() ^ new.items()}:
            kind, _, name = label.partition(" ")
            change = _change(kind, old.get(label, ""), new.get(label, ""))
            differences.setdefault((label, change), Difference(kind, name, change)).hosts.append(host)
    for kind in _ORDER:
        comparison.differences += [each for _, each in sorted(differences.items()) if each.kind == kind]
    return comparison


def _change(kind: str, old: str, new: str) -> str:
    if kind == PROGRAM:
        return f"{old} -> {new}"
    if kind == SECRET:
        return "changed"
    if all(value.startswith("=") for value in (old, new) if value):
        return f"{old[1:] or 'default'} -> {new[1:] or 'default'}"
    if not old:
        return "added"
    return "changed" if new else "removed"


def _describe(comparison: Comparison, command: str) -> Iterator[str]:
    if comparison.differences:
        yield f"these differ from the last {command}:"
    for each in comparison.differences[:MAX_LINES]:
        where = "" if each.hosts == comparison.compared else f" (on {', '.join(each.hosts)})"
        yield f"  {each.kind} {each.name}: {each.change}{where}"
    if more := len(comparison.differences[MAX_LINES:]):
        yield f"  and {more} more, which --json lists"
    if comparison.unfinished:
        yield f"the last {command} did not finish on {', '.join(comparison.unfinished)}"
    if comparison.not_compared and command == "converge":  # `up` of processes compares their files itself
        hosts = ", ".join(comparison.not_compared) if comparison.compared else "any host"
        yield f"settings and files were not compared for {hosts}, where no converge is recorded"


def _with_lines(plan: Plan, comparison: Comparison, lines: list[str]) -> Plan:
    """The verdict "no changes" is then too wide."""
    details = {**plan.details, "unapplied": asdict(comparison)}
    if not lines:
        return replace(plan, details=details)
    of_up = ["no hosts to change" if line == NO_CHANGES else line for line in plan.lines]
    return replace(plan, lines=[*of_up, *lines], details=details)
