"""The keys of a topology's backups, on this machine and in its secrets. Each list begins with the current key."""

from __future__ import annotations

from collections.abc import Sequence

from primetime.core.errors import PrimetimeError, UsageError
from primetime.core.files import write_text
from primetime.core.paths import home
from primetime.topology import Topology
from primetime.topology.secrets import earlier
from primetime.topology.secrets.keys import Key

VARIABLE = "PRIMETIME_BACKUP_KEY"
SECRET = "backup_key"  # the copy for scheduled backups and colleagues


def local_key(topology: Topology) -> Key:
    return key_named(topology.name)


def key_named(topology: str) -> Key:
    return Key(home() / "backup-keys" / topology, VARIABLE, "backups")


def read_own(topology: Topology) -> list[str]:
    """The keys in the environment, or else in this machine's file."""
    return local_key(topology).from_variable() or local_key(topology).from_file()


def read_shared(topology: Topology) -> list[str]:
    """The keys in the secrets. Only a topology with scheduled backups has them."""
    is_scheduled = topology.settings.get("backup_to")
    return [key.strip() for key in earlier.with_current(topology, SECRET)] if is_scheduled else []


def merge(own: Sequence[str], shared: Sequence[str]) -> list[str]:
    """All keys. This machine's key is the current one only if the cluster has never had it."""
    return list(dict.fromkeys((*shared, *own) if own and own[0] in shared else (*own, *shared)))


def save(topology: Topology, keys: Sequence[str]) -> bool:
    """Write keys to this machine's file, above its others. Returns whether it has changed."""
    file, kept = local_key(topology).file, local_key(topology).from_file()
    if (lines := list(dict.fromkeys((*keys, *kept)))) != kept:
        file.parent.mkdir(parents=True, exist_ok=True, mode=0o700)
        write_text(file, "".join(f"{line}\n" for line in lines), mode=0o600)
    return lines != kept


def keep_copy(topology: Topology) -> str:
    """Save the keys of the scheduled backups on this machine. Returns a sentence if one was new."""
    shared = read_shared(topology)
    if set(shared) <= set(local_key(topology).from_variable()) or not save(topology, shared):
        return ""
    return f"saved the key of the backups in {local_key(topology).file}: keep a copy elsewhere"


def missing_key(topology: Topology) -> PrimetimeError:
    return PrimetimeError(
        f"the key of the backups of {topology.name} is missing, and they cannot be read without it",
        hint=f"copy it to {local_key(topology).file}, or set {VARIABLE}",
    )


def require_valid(topology: Topology, key: str) -> None:
    """Raise UsageError with the line of this machine's file, if an invalid key comes from there."""
    from primetime.data.backup.vault import is_key  # imported late: slow

    local = local_key(topology)
    if is_key(key):
        return
    lines = [number for number, text in local.with_line_numbers() if text == key]
    if lines:
        hint = "copy all of its 44 characters, or begin a comment with #"
        raise UsageError(f"{local.file}:{lines[0]}: this line is not a key of backups", hint)
