"""Lists, sets and rotates the secrets of a topology. Hosts get new values with the next converge."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path

from primetime.core.errors import UsageError
from primetime.core.messages.progress import SILENT, Reporter
from primetime.inventory import backup_keys
from primetime.inventory.records import converge_record, kept_key, kept_secrets, restored_secrets
from primetime.inventory.records.restored_secrets import Replaced
from primetime.topology import Topology
from primetime.topology.secrets import earlier, given
from primetime.topology.secrets import topology as secrets
from primetime.workflows.data import kept_outside
from primetime.workflows.guards import token_keys
from primetime.workflows.guards.changing import changing
from primetime.workflows.guards.policy import NO_OVERRIDES, Overrides


@dataclass(frozen=True)
class SecretInfo:
    """A secret without its value. `set` is the time of that value, in ISO format."""

    name: str
    owner: str | None
    purpose: str
    set: str | None


@dataclass(frozen=True)
class Rotation:
    """The result of `secret rotate`. `not_rotated`: secret → why --all has skipped it."""

    rotated: list[str]
    not_rotated: Mapping[str, str]


def list_secrets(topology: Topology) -> list[SecretInfo]:
    """The declared secrets, then stored ones that no role uses."""
    since = {
        name: entry.since
        for name, entry in secrets.store(topology).entries().items()
        if not name.endswith((earlier.SUFFIX, given.SUFFIX))
    }
    declared = secrets.declared(topology)
    used = [SecretInfo(name, owner, secret.purpose, since.get(name)) for name, (owner, secret) in declared.items()]
    return used + [
        SecretInfo(name, None, "not used by any role", since[name]) for name in sorted(since.keys() - declared)
    ]


def set_secret(
    topology: Topology, name: str, text: str, reporter: Reporter = SILENT, overrides: Overrides = NO_OVERRIDES
) -> None:
    """Store a value. UsageError if it is not one printable line, or too long."""
    _set_all(topology, {name: text}, reporter, overrides)


def _set_all(topology: Topology, texts: Mapping[str, str], reporter: Reporter, overrides: Overrides) -> None:
    """The values are all stored before the slow erasure of the old ones."""
    checked = {_check(topology, name, text, reporter): text for name, text in texts.items()}
    with changing(topology, "secret set", overrides) as change:
        token_keys.before_replacing(change, checked)
        for name, text in checked.items():
            given.note(topology, secrets.declared(topology)[name][1], text)
        replaced = earlier.replace(topology, checked)
        converge_record.note_new_secrets(topology, list(checked))
        if backup_keys.SECRET in checked:
            kept_key.note(topology, checked[backup_keys.SECRET])
            if saved := backup_keys.keep_copy(topology):
                reporter.print(saved)
        _erase(topology, replaced, reporter)


def _check(topology: Topology, name: str, text: str, reporter: Reporter) -> str:
    """Return the secret's declared name. UsageError if the value does not fit."""
    name = secrets.require_declared(topology, name)
    if not text or not text.isprintable():
        raise UsageError(f"{name} was not set", hint="pass one line of printable characters on standard input")
    _, secret = secrets.declared(topology)[name]
    if secret.most_bytes and len(text.encode()) > secret.most_bytes:
        size = f"{len(text.encode())} bytes are too long for its hash function, which takes {secret.most_bytes}"
        raise UsageError(f"{name} was not set: {size}", hint="use a shorter value")
    if name in ("collector_certificate", "jenkins_certificate"):
        _check_certificate(name, text, reporter)
    if name == backup_keys.SECRET:
        _check_backup_key(topology, text)
    if name == "collector_acme_eab":
        from primetime.certificates import external_account  # imported late: slow

        external_account.parse(text)
    return name


def _erase(topology: Topology, replaced: Sequence[str], reporter: Reporter) -> None:
    """Delete the values that nothing needs any more."""
    earlier.drop_unneeded(topology)
    earlier.erase_histories(topology, replaced, reporter.progress)


def put_back(topology: Topology, name: str, reporter: Reporter = SILENT, overrides: Overrides = NO_OVERRIDES) -> None:
    """Exchange a value with the one that it has replaced. UsageError if there is none."""
    name = secrets.require_declared(topology, name)
    replaced = earlier.values(topology, name)
    if not replaced:
        hint = f"set one with {topology.command('secret', 'set', name)}"
        raise UsageError(f"{name} has no previous value, which only `set` keeps, for a day", hint=hint)
    set_secret(topology, name, replaced[0], reporter, overrides)


def set_kept(
    topology: Topology, folder: Path, reporter: Reporter = SILENT, overrides: Overrides = NO_OVERRIDES
) -> list[str]:
    """Store the values in a folder of `secret keep`, and return their names."""
    declared = secrets.declared(topology)
    texts = {}
    for name, text in kept_outside.read_secrets(folder).items():
        if name in declared:
            texts[name] = text.removesuffix("\n").removesuffix("\r")
        else:
            reporter.print(f"left out {name}, which {topology.name} does not use")
    if texts:
        _set_all(topology, texts, reporter, overrides)
    kept_secrets.note(topology, list(texts))
    return list(texts)


def accept(topology: Topology, names: Sequence[str]) -> list[Replaced]:
    """Keep the new values of secrets that a restore has named. Returns those that were not settled before."""
    chosen = {secrets.require_declared(topology, name) for name in names}
    with changing(topology, "secret accept"):
        accepted = [secret for secret in restored_secrets.list_open(topology) if secret.name in chosen]
        if accepted:
            restored_secrets.accept(topology, [secret.name for secret in accepted])
    return accepted


def _check_backup_key(topology: Topology, text: str) -> None:
    from primetime.data.backup.vault import is_key  # imported late: slow

    if len(text.split()) > 1 or not is_key(text):
        hint = f"copy all of its 44 characters, or create one with {topology.command('backup', 'key', '--new')}"
        raise UsageError(f"{backup_keys.SECRET} was not set, because a key is 32 bytes in base64", hint)


def _check_certificate(name: str, text: str, reporter: Reporter) -> None:
    """A new instance on EC2 reads the secret, also without a converge that would refuse it."""
    from primetime.certificates import pem  # imported late: slow

    try:
        bundle = pem.read(text)
    except UsageError as error:
        reporter.print(f"warning: hosts cannot use this value of {name}: {error}")
    else:
        bundle.check_loadable()
        if problem := pem.browser_problem(bundle.certificates[0]):
            reporter.print(f"warning: {problem}")


def rotate(
    topology: Topology,
    names: Sequence[str] = (),
    *,
    every: bool = False,
    key: bool = False,
    reporter: Reporter = SILENT,
    overrides: Overrides = NO_OVERRIDES,
) -> Rotation:
    """Generate new values for `names`, and with `every` for all that no other system holds. `key` encrypts anew."""
    declared = {name: secret for name, (_, secret) in secrets.declared(topology).items()}
    chosen = list(dict.fromkeys(secrets.require_declared(topology, name) for name in names))
    skipped = {}  # name → reason
    if every:
        set_by_hand = given.list_names(topology)
        for name, secret in declared.items():
            if not secret.random_bytes:
                skipped[name] = "it cannot be generated"
            elif secret.held_by and name not in chosen:
                skipped[name] = f"{secret.held_by} holds it too"
            elif name in set_by_hand and name not in chosen:
                skipped[name] = "a person has set it"
        skipped |= {entry.name: "no role uses it" for entry in list_secrets(topology) if not entry.owner}
        chosen = [name for name in declared if name not in skipped]
    if not (chosen or skipped or key):
        hint = f"name secrets from {topology.command('secret', 'list')}, or add --all or --key"
        raise UsageError("nothing to rotate", hint=hint)
    for name in chosen:
        if not declared[name].random_bytes:
            command = ("backup", "key", "--new") if name == backup_keys.SECRET else ("secret", "set", name)
            hint = f"set a new value with {topology.command(*command)}"
            raise UsageError(f"{name} cannot be generated", hint=hint)
    with changing(topology, "secret rotate", overrides) as change:
        new = {name: declared[name].make() for name in chosen}
        token_keys.before_replacing(change, new)
        store = secrets.store(topology)
        if key:
            reporter.print(f"{store.change_key()}; the old key now opens only copies that were made before")
        replaced = []
        if chosen:
            replaced = earlier.replace(topology, new, can_undo=False)
            converge_record.note_new_secrets(topology, chosen)
        _erase(topology, replaced, reporter)
    return Rotation(chosen, skipped)
