"""Carries revocations from a lost cluster to its successor: the history notes them, and backups copy the history."""

from __future__ import annotations

import re
from collections.abc import Iterator
from dataclasses import replace

from primetime.core import notices
from primetime.core.errors import NotAsDeclared
from primetime.data.backup import history as copied_history
from primetime.data.backup.vault import Cold, Damaged, Vault
from primetime.drivers.ssh import revoked_keys
from primetime.drivers.ssh.site import in_parallel
from primetime.inventory.model import Inventory
from primetime.inventory.records import guard_record, history
from primetime.inventory.records.cluster_state import state_of
from primetime.topology import Topology

_NOTE = re.compile(r"(revoked|admitted) (\S+) (SHA256:[\w+/]+)")  # as `record_update` writes it


def require_revoked(inventory: Inventory, vault: Vault, origin: str) -> None:
    """Record the keys that the cluster `origin` had revoked. NotAsDeclared while one is listed, or a host admits it."""
    topology = inventory.topology
    if not topology.operators:
        return
    revoked = dict(_read_revoked(topology, vault, origin))
    if not revoked:
        return
    record = guard_record.read(topology) or guard_record.GuardRecord.declared_by(topology)
    listed = sorted({name for key, name in record.operators.items() if key in revoked})
    if listed:
        raise NotAsDeclared(
            f"nothing was restored, because the cluster of these backups had revoked the key of {', '.join(listed)}",
            hint=f"remove it from operators, and run {topology.command('converge')}",
        )
    guard_record.write(state_of(topology), replace(record, revoked={**revoked, **record.revoked}))
    hosts = [host for host in inventory.logins if host]
    logins_by_host = in_parallel(lambda host: revoked_keys.find_logins(host.run, revoked, in_block=True), hosts)
    admitted = []
    for host, logins in zip(hosts, logins_by_host, strict=True):
        admitted += [f"{host.name}: {login}" for login in logins]
    if admitted:
        problem = f"nothing was restored, because a revoked key is admitted: {'; '.join(admitted)}"
        raise NotAsDeclared(problem, hint="delete that line, and run the command again")
    if revoked.keys() - record.revoked.keys():
        notices.send(f"the backups name revoked keys: tell the hosts with {topology.command('converge')}")


def _read_revoked(topology: Topology, vault: Vault, origin: str) -> Iterator[tuple[str, str]]:
    """(fingerprint, name) of the keys that the copied history revokes. This cluster's own decisions come first."""
    try:
        entries = copied_history.read(vault, origin)
    except Cold as error:
        notices.send(f"warning: the revoked keys are unknown, because {error}")
        return
    except Damaged:  # events matter more
        notices.send("warning: the history in the backups is damaged, so the keys that it revokes are unknown")
        return
    notes = {key: (verb, name) for entry in entries for verb, name, key in _NOTE.findall(entry.command)}
    if not notes:
        return
    decided_here = {key for entry in history.read(topology) for *_, key in _NOTE.findall(entry.command)}
    for key, (verb, name) in notes.items():
        if verb == "revoked" and key not in decided_here:
            yield key, name
