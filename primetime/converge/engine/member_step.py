"""The step of primetime/topology/membership.py that one run of the deploy applies, and its record."""

from __future__ import annotations

from collections.abc import Collection
from dataclasses import replace

from primetime.converge.removal import members, store_ports
from primetime.core.errors import NotAsDeclared
from primetime.core.messages.progress import Progress
from primetime.inventory import unstarted
from primetime.inventory.host_data import heap_mb
from primetime.inventory.model import Inventory
from primetime.inventory.records import member_record
from primetime.topology import membership
from primetime.topology.membership import GROUPS, REDIS, Membership


class MemberStep:
    """`inventory` has the members of the first of `steps`. `limit` names the hosts of the run; empty means all."""

    def __init__(self, declared: Inventory, limit: Collection[str]) -> None:
        self._topology = declared.topology
        self._recorded = member_record.read(declared.topology)
        self._present, self._is_known = (self._recorded, True) if self._recorded else member_record.survey(declared)
        self._unstarted = unstarted.undeclared_members(declared, self._present)
        self.steps = membership.route(self._present, declared.fixed, self._unstarted)
        self.inventory = member_record.at_step(declared, self.steps[0])
        for later in self.steps[1:]:
            for node in membership.arranged(declared.topology, later).nodes:
                heap_mb(node)  # fails for a host that is too small
        store = self._hosts_of_store()
        self._is_staged = membership.is_staged(self.steps)
        self._has_store = not limit or bool(store & set(limit))
        self._has_all = not limit or store <= set(limit)

    def _hosts_of_store(self) -> set[str]:
        """The hosts that have one of its daemons, or lose one in this step."""
        step = self.steps[0]
        leaving = {name for group in GROUPS for name in step.leaving(group)}
        with_daemons = {node.name for node in self.inventory.fixed if set(node.groups) & set(store_ports.UNITS)}
        return leaving.intersection(step.hosts) | with_daemons

    @property
    def remaining(self) -> list[str]:
        """The steps after this one, if this run applies it."""
        return list(map(str, self.steps[1:])) if self._has_all else []

    def require_hosts(self, down: Collection[str]) -> None:
        """NotAsDeclared if the step would reach only a part of the store."""
        if self._is_staged and self._has_store and (down or not (self._has_all and self._is_known)):
            start = f"start {', '.join(down)}, and " if down else ""
            raise NotAsDeclared(
                f"nothing was changed, because this step needs all hosts: {self.steps[0]}",
                hint=f"{start}run {self._topology.command('converge')} without a selection",
            )

    def check(self, progress: Progress) -> None:
        """Let the members that stay take over. NotAsDeclared unless they serve, and have all data."""
        if not (self._has_store and self._is_staged):
            return
        step = self.steps[0]
        for group in step.before:
            stopping = self._list_stopping(group)
            only_grows = not step.leaving(group) and group not in self._present.before
            if step.staying(group) and (stopping or only_grows):
                members.take_over(self.inventory, group, step.staying(group), stopping, progress)

    def begin(self, progress: Progress) -> None:
        """Check, and record the step, so that it continues after an interruption. Only then may a member stop."""
        step = self.steps[0]
        present = self._present
        if not self._has_store:
            redis = {**present.members, REDIS: step.members[REDIS]}
            self._record(replace(present, hosts=step.hosts, members=redis))
            return
        if step.before:
            progress(str(step))
        self.check(progress)
        # If no member with data stays, the role may refuse, and the operator may declare the old ones again.
        with_data = [group for group in GROUPS if present.members.get(group)]
        if all(set(present.members[group]) & set(step.members[group]) for group in with_data):
            self._record(step)

    def end(self) -> None:
        """After a run without failures."""
        if self._has_all:
            self._record(self.steps[0].ended())

    def _list_stopping(self, group: str) -> list[str]:
        """The members with data that this run takes away. An earlier run of the step may have stopped them."""
        step = self.steps[0]
        stopping = []
        for name in step.leaving(group):
            if name not in step.hosts or group in self._unstarted.get(name, ()):
                continue
            if name not in self._present.leaving(group) or members.is_running(self.inventory, group, name):
                stopping.append(name)
        return stopping

    def _record(self, state: Membership) -> None:
        if self._is_known and state != self._recorded:
            member_record.write(self._topology, state)
            self._recorded = state
