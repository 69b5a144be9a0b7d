"""Lists what an operator needs to rebuild a lost cluster, and writes its keys and secrets to a folder."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path

from primetime.core.errors import UsageError
from primetime.core.filesystem import outputs
from primetime.core.parsing import inputs
from primetime.core.parsing.text_files import decoded
from primetime.core.paths import project
from primetime.inventory import backup_keys
from primetime.inventory.records import kept_key, kept_secrets
from primetime.topology import Topology
from primetime.topology.secrets import given, outside
from primetime.topology.secrets import topology as secrets
from primetime.workflows.guards.changing import changing

BACKUP_KEY_FILE = "backup.key"
SECRETS_FOLDER = "secrets"  # with a file for each, named like it


@dataclass(frozen=True)
class Kept:
    """Something to keep outside the cluster. `file` is its path in the folder of `write`, if it has one."""

    what: str
    why: str
    how: str = ""
    file: str = ""


def list_kept(topology: Topology) -> Iterator[Kept]:
    place = topology.settings.get("backup_to") or f"the PLACE of {topology.command('backup', '--to', 'PLACE')}"
    yield Kept("the backups", "they have all events", place)
    yield Kept("the project folder", "it declares the cluster", "your version control")
    yield Kept("the key of the backups", "no backup can be read without it", file=BACKUP_KEY_FILE)
    for name, why in _list_secrets(topology).items():
        yield Kept(name, why, file=f"{SECRETS_FOLDER}/{name}")


def _list_secrets(topology: Topology) -> dict[str, str]:
    """Name → the reason to keep it. `up` can generate all others again."""
    holders = outside.holders(topology)
    set_by_hand = given.list_names(topology)
    reasons = {}
    for name, (_, secret) in secrets.declared(topology).items():
        if name in holders:
            reasons[name] = f"{holders[name]} relies on it"
        elif not secret.random_bytes and name != backup_keys.SECRET:
            reasons[name] = "it cannot be generated"
        elif name in set_by_hand:
            reasons[name] = "a person has set it"
    return reasons


def write(topology: Topology, folder: Path) -> list[str]:
    """Write the files that have a value, for their owner alone, and return their paths in the folder."""
    if folder.resolve().is_relative_to(project().resolve()):
        hint = "choose a folder that no commit can include, such as one on an encrypted drive"
        raise UsageError(f"{folder} is in the project folder, and its files would not be encrypted", hint)
    with changing(topology, "secret keep --to"):
        texts = _read_texts(topology)
        outputs.make_folder(folder)
        (folder / SECRETS_FOLDER).mkdir(mode=0o700, exist_ok=True)
        for file, text in texts.items():
            outputs.replace(folder / file, f"{text}\n", widest=0o600)
        if shared := backup_keys.read_shared(topology):
            kept_key.note(topology, shared[0])
        kept_secrets.note(topology, [Path(file).name for file in texts])
    return list(texts)


def _read_texts(topology: Topology) -> dict[str, str]:
    texts = {}
    if keys := backup_keys.merge(backup_keys.read_own(topology), backup_keys.read_shared(topology)):
        texts[BACKUP_KEY_FILE] = "\n".join(keys)
    store = secrets.store(topology)
    for name in _list_secrets(topology):
        if value := store.get(name):
            texts[f"{SECRETS_FOLDER}/{name}"] = value.text
    return texts


def read_secrets(folder: Path) -> dict[str, str]:
    """Name → text of each file with a secret, in a folder of `write`. UsageError for any other folder."""
    if not (folder / SECRETS_FOLDER).is_dir():
        raise UsageError(f"{folder} has no folder {SECRETS_FOLDER}", "name the folder that `secret keep --to` wrote")
    files = sorted(path for path in (folder / SECRETS_FOLDER).glob("[!.]*") if path.is_file())
    return {path.name: decoded(inputs.read_bytes(path, "a secret"), str(path)) for path in files}
