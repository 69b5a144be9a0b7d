"""Creates, shares and replaces the key of backups. A list of keys begins with the current one."""

from __future__ import annotations

import os
from pathlib import Path

from primetime.core.errors import UsageError
from primetime.core.messages.progress import SILENT, Reporter
from primetime.core.plurals import plural
from primetime.data.backup import (
    backup_set,
    key_chain,
    manifest,
)
from primetime.data.backup.vault import Vault, is_key
from primetime.inventory import backup_keys, backup_places
from primetime.topology import Topology
from primetime.topology.secrets import earlier
from primetime.topology.secrets.keys import new as new_key
from primetime.workflows.guards.changing import changing


def set_key(topology: Topology, address: str, region: str = "", reporter: Reporter = SILENT) -> tuple[Path, int]:
    """Keep the place's keys on this machine, and as the secret of scheduled backups. Returns (their file, backups)."""
    vault = writable_vault(topology, address, region, reporter)
    local = backup_keys.local_key(topology)
    own = backup_keys.read_own(topology)
    shared = backup_keys.read_shared(topology)
    if own and own[0] not in shared:  # it becomes the cluster's key, so it must fit without the cluster's
        backup_keys.require_valid(topology, own[0])
        alone = key_chain.open_vault(vault.place, topology.name, own)
        backup_set.require_key(alone, topology.name)
        key_chain.require_newest(alone, topology.name)
    keys = list(filter(is_key, backup_keys.merge(own, [*shared, *(key for key in vault.keys if key not in own)])))
    if keys[0] not in local.from_variable():  # a key from the environment stays there
        backup_keys.save(topology, keys)
    reporter.print(f"the key is in {local.file if local.file.exists() else local.variable}: keep a copy elsewhere")
    if backup_places.scheduled_place(topology):
        if keys[:1] != shared[:1] or set(keys) - set(shared):
            with changing(topology, "backup key"):
                _share(topology, keys)
        reporter.print(f"scheduled backups get it with the next {topology.command('converge')}")
    return local.file, len(manifest.names(vault, topology.name))


def replace_key(topology: Topology, reporter: Reporter = SILENT) -> Path:
    """Create the key for all further backups, and keep the earlier ones. Returns their file."""
    local = backup_keys.local_key(topology)
    is_scheduled = bool(backup_places.scheduled_place(topology))
    with changing(topology, "backup key"):
        if not (old := backup_keys.merge(backup_keys.read_own(topology), backup_keys.read_shared(topology))):
            first = topology.command("backup", "key", *(() if is_scheduled else ("--to", "PLACE")))
            hint = f"copy it to {local.file}, or create the first one with {first}"
            raise UsageError(f"{topology.name} has no backup key to replace", hint)
        keys = [new_key(), *old]
        if is_scheduled:
            backup_keys.save(topology, keys)
            _share(topology, keys)
        else:
            local.write(keys)
    reporter.print(f"{local.file} has the new key and {plural(len(old), 'earlier one')}: keep a copy elsewhere")
    if os.environ.get(local.variable):
        reporter.print(f"{local.variable} has a replaced key: set it to the content of that file")
    if is_scheduled:
        reporter.print(f"scheduled backups get it with the next {topology.command('converge')}")
    return local.file


def _share(topology: Topology, keys: list[str]) -> None:
    earlier.add(topology, backup_keys.SECRET, keys[1:])
    if backup_keys.read_shared(topology)[:1] != keys[:1]:  # its date tells when the key is due
        earlier.replace(topology, {backup_keys.SECRET: keys[0]})


def writable_vault(topology: Topology, address: str, region: str, reporter: Reporter) -> Vault:
    """The place with a key that fits it. A key is created only if the place has nothing of the topology."""
    where = backup_places.open_place(topology, address, region)
    if not (backup_keys.read_own(topology) or backup_keys.read_shared(topology)):
        if any(any(where.names(f"{folder}/{topology.name}/")) for folder in ("backups", "erasures")):
            raise backup_keys.missing_key(topology)
        key = backup_keys.local_key(topology)
        key.make()
        reporter.print(
            f"created the encryption key {key.file}: copy it to a safe place, backups cannot be read without it"
        )
    vault = backup_places.unlock(topology, address, where)
    backup_set.require_key(vault, topology.name)
    return vault
