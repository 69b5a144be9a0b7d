"""A topology's backup places and their key, as the control machine sees them."""

from __future__ import annotations

import os
from typing import TYPE_CHECKING

from primetime.archive.places import open_destination
from primetime.core.errors import PrimetimeError
from primetime.core.files import write_text
from primetime.core.paths import home
from primetime.topology import Topology
from primetime.topology.secrets import topology as secrets
from primetime.topology.secrets.keys import Key

if TYPE_CHECKING:
    from primetime.backup.vault import Vault

VARIABLE = "PRIMETIME_BACKUP_KEY"
SECRET = "backup_key"  # the copy for scheduled backups


def declared(topology: Topology) -> dict[str, str]:
    """The place of the scheduled backups, if there is one: address → region."""
    address = topology.settings.get("backup_to")
    return {address: topology.settings.get("backup_region", "")} if address else {}


def local_key(topology: Topology) -> Key:
    return Key(home() / "backup-keys" / topology.name, VARIABLE, "backups")


def key_if_any(topology: Topology) -> str | None:
    """The key from the environment, from this machine's file, or else from the topology's secrets."""
    key = local_key(topology)
    if os.environ.get(VARIABLE) or key.file.exists():
        return key.read()[0]
    secret = secrets.store(topology).get(SECRET) if declared(topology) else None
    return secret.text.strip() if secret else None


def keep_copy(topology: Topology) -> str:
    """Save the key of the scheduled backups on this machine, above earlier keys. Returns a sentence if it was new."""
    secret = secrets.store(topology).get(SECRET) if declared(topology) else None
    file = local_key(topology).file
    kept = file.read_text().split() if file.exists() else []
    if secret is None or (key := secret.text.strip()) in (*kept[:1], os.environ.get(VARIABLE)):
        return ""
    file.parent.mkdir(parents=True, exist_ok=True, mode=0o700)
    write_text(file, "".join(f"{each}\n" for each in dict.fromkeys((key, *kept))), mode=0o600)
    return f"saved the key of the backups in {file}: keep a copy elsewhere"


def missing_key(topology: Topology) -> PrimetimeError:
    return PrimetimeError(
        f"the key of the backups of {topology.name} is missing, and they cannot be read without it",
        hint=f"copy it to {local_key(topology).file}, or set {VARIABLE}",
    )


def vault_of(topology: Topology, address: str, region: str) -> Vault:
    """The backups in a place, with the topology's key."""
    from primetime.backup.vault import Vault  # imported late: slow

    where, key = open_destination(address, region), key_if_any(topology)
    if key is None:
        raise missing_key(topology)
    return Vault(where, key)
