"""Earlier values of secrets.

Hosts know only the earlier passwords until a converge, and backups outlive keys. A value that a person has replaced
stays for a day, so that a mistake can be undone. No other value is kept.
"""

from __future__ import annotations

import json
from collections.abc import Collection, Mapping, Sequence
from datetime import UTC, datetime, timedelta

from primetime.core.messages.progress import Progress
from primetime.topology import Topology
from primetime.topology.secrets import given
from primetime.topology.secrets.topology import declared, store
from primetime.topology.secrets.value import Value

PASSWORDS = ("redis_controller", "warehouse_controller", "warehouse_reader")
OF_BACKUPS = ("backup_key", "backup_aws_keys")  # the hosts that take backups read their earlier values too
SUFFIX = ".earlier"  # of the entry with a JSON list of values, the newest first
MAX_VALUES = 10  # of a password
MAX_BYTES = 8192  # of a parameter on AWS
UNDO_WITHIN = timedelta(days=1)


def values(topology: Topology, name: str) -> list[str]:
    """The values that a secret had, the newest first."""
    entry = store(topology).get(name + SUFFIX)
    return [Value(name, text).text for text in json.loads(entry.text)] if entry else []  # a Value is masked in output


def with_current(topology: Topology, name: str) -> list[str]:
    """A secret's value, then its earlier ones. Empty if it is not set."""
    current = store(topology).get(name)
    return list(dict.fromkeys([current.text, *values(topology, name)])) if current else []


def add(topology: Topology, name: str, replaced: Sequence[str]) -> None:
    """Store earlier values, before those that are known."""
    if entry := _changed_entry(topology, name, replaced):
        store(topology).set(entry)


def replace(topology: Topology, new: Mapping[str, str], *, can_undo: bool = True) -> list[str]:
    """Set secrets in one change of the store, and return those that had another value.

    Replaced values come first in that change, so that an interruption loses none.
    """
    replaced = []
    kept = store(topology)

    def with_replaced() -> dict[str, str]:
        entries: dict[str, str] = {}
        for name, text in new.items():
            old = kept.get(name)
            if not old or old.text == text:
                continue
            replaced.append(name)
            if can_undo or name in (*PASSWORDS, *OF_BACKUPS):
                entries |= _changed_entry(topology, name, [old.text])
        return {**entries, **new}

    kept.update(with_replaced)
    return replaced


def drop_unneeded(topology: Topology, converged: Collection[str] = ()) -> None:
    """Delete the earlier values that neither a login nor an undo needs. The `converged` hosts have the present ones."""
    kept = store(topology)
    listing = getattr(kept, "local", kept)  # this machine's copy of servers' secrets spares a survey of them all
    names = [name.removesuffix(SUFFIX) for name in listing.entries() if name.endswith(SUFFIX)]
    for name in names:
        if name in OF_BACKUPS or _may_have_old_password(topology, name, converged):
            continue
        known = values(topology, name)
        needed = known[:1] if known and _can_undo(topology, name) else []
        if needed == known:
            continue
        if needed:
            kept.set({name + SUFFIX: json.dumps(needed)})
        else:
            kept.clear(name + SUFFIX, "[]")


def erase_histories(topology: Topology, replaced: Sequence[str], progress: Progress) -> None:
    """Delete the versions that Parameter Store keeps of these secrets, and of their earlier values.

    It takes half a minute for each. The earlier values of backups are all needed.
    """
    kept = store(topology)
    if not kept.is_read_by_hosts:
        return
    from primetime.topology.secrets.parameters import ParameterStore  # imported late: slow

    assert isinstance(kept, ParameterStore)
    for name in replaced:
        if name not in OF_BACKUPS:
            progress(f"erasing the earlier versions of {name}")
            kept.erase_history(name)
            kept.erase_history(name + SUFFIX)


def _may_have_old_password(topology: Topology, name: str, converged: Collection[str]) -> bool:
    if name not in PASSWORDS or name not in (secrets := declared(topology)):
        return False
    owner, _ = secrets[name]
    return any(node.name not in converged for node in topology.in_group(owner))


def _can_undo(topology: Topology, name: str) -> bool:
    since = store(topology).since(name + SUFFIX)
    is_recent = since is not None and datetime.now(UTC) - since < UNDO_WITHIN
    return is_recent and not given.is_generated(topology, name)


def _changed_entry(topology: Topology, name: str, replaced: Sequence[str]) -> dict[str, str]:
    """The entry of a secret's earlier values with these first; empty if it is stored like that."""
    known = values(topology, name)
    texts = list(dict.fromkeys([*replaced, *known]))
    if name not in OF_BACKUPS:
        del texts[MAX_VALUES if name in PASSWORDS else 1 :]
    while len(json.dumps(texts)) > MAX_BYTES:
        texts.pop()
    return {name + SUFFIX: json.dumps(texts)} if texts != known else {}
