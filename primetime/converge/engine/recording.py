"""Keeps the record of each host's last converge, with which `plan` compares a checkout."""

from __future__ import annotations

from collections.abc import Collection, Sequence

from primetime.converge.engine.report import ConvergeReport
from primetime.core import notices
from primetime.core.errors import PrimetimeError
from primetime.inventory.live import live
from primetime.inventory.records import converge_record
from primetime.topology import NodeSpec, Topology
from primetime.topology.secrets import earlier


class Recording:
    """Reads the checkout at once, since it may be edited during the converge. `limit` names hosts; empty means all."""

    def __init__(self, topology: Topology, limit: Sequence[str]) -> None:
        self._topology = topology
        self._inputs = converge_record.declared(topology)
        self._recorded: converge_record.ByHost = {}
        if limit:
            chosen = self._entries_of(limit) - self._partly_chosen(limit)
            self._inputs = {name: inputs for name, inputs in self._inputs.items() if name in chosen}

    def begin(self) -> None:
        self._recorded = converge_record.note_begun(self._topology, self._inputs)

    def end(self, report: ConvergeReport) -> None:
        """Record the hosts on which every operation has run."""
        failed = self._entries_of([each.host for each in report.failures])
        skipped = self._entries_of([each.host for each in report.not_tried])
        done = {name: inputs for name, inputs in self._inputs.items() if name not in failed | skipped}
        is_recorded = all(self._recorded.get(name) == inputs for name, inputs in done.items())
        if not is_recorded:  # reading the record again costs a survey of all servers
            converge_record.note_converged(self._topology, done)
        self._drop_earlier_secrets(done.keys() - set(report.down))

    def _drop_earlier_secrets(self, converged: Collection[str]) -> None:
        try:
            earlier.drop_unneeded(self._topology, converged)
        except PrimetimeError as error:
            notices.send(f"warning: replaced secrets stay in the store until the next converge: {error.message}")

    def _entries_of(self, hosts: Collection[str]) -> set[str]:
        """A member has the entry of its scaling group."""
        return {name if name in self._inputs else self._topology.group_of(NodeSpec(name, (), 0)) for name in hosts}

    def _partly_chosen(self, limit: Sequence[str]) -> set[str]:
        """The scaling groups with a member that is left out."""
        if set(limit) <= self._inputs.keys():
            return set()
        return self._entries_of(live(self._topology).members - set(limit))
