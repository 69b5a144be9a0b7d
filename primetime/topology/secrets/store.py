"""A topology's secrets file: YAML with a line for each secret. Name and date are in clear, the value is encrypted.

So changes can be reviewed without revealing values. A value is bound to its name: ciphertext copied from another line
is refused.
"""

from __future__ import annotations

import contextlib
from collections.abc import Callable, Iterator, Mapping
from dataclasses import dataclass
from datetime import UTC, datetime
from pathlib import Path
from typing import TYPE_CHECKING, ClassVar

import yaml

from primetime.core.errors import PrimetimeError
from primetime.core.files import write_text
from primetime.core.filesystem import file_lock
from primetime.core.parsing import yaml_text
from primetime.topology.secrets import keys
from primetime.topology.secrets.keys import Key
from primetime.topology.secrets.value import Value

if TYPE_CHECKING:
    from cryptography.fernet import MultiFernet

HEAD = "# Secrets of a topology: names and dates in clear, values encrypted. bin/primetime secret set|list|rotate\n"
LOCK_TIMEOUT_S = 10


@dataclass(frozen=True)
class Entry:
    """One line: when the value was set (UTC, ISO 8601), and its ciphertext."""

    since: str
    token: str


@dataclass(frozen=True)
class Store:
    """The secrets file and its key. Changes are atomic and locked against other commands."""

    is_read_by_hosts: ClassVar[bool] = False  # the control machine reads it for them
    goes_with_cluster: ClassVar[bool] = False

    file: Path
    key: Key

    def entries(self) -> dict[str, Entry]:
        """Existing secrets by name; empty without a file. PrimetimeError if the file cannot be parsed."""
        try:
            lines = yaml_text.load(self.file.read_text()) or {}
            return {str(name): Entry(str(line["set"]), str(line["value"])) for name, line in lines.items()}
        except FileNotFoundError:
            return {}
        except (yaml.YAMLError, AttributeError, TypeError, KeyError):  # no `from`: YAML's messages quote the file
            raise PrimetimeError(
                f"{self.file}: not a secrets file", hint="restore it, or delete it and set all secrets again"
            ) from None

    def get(self, name: str) -> Value | None:
        """The value of a secret; None if it is not set. PrimetimeError if the key is wrong."""
        entry = self.entries().get(name)
        return Value(name, self._decrypt(name, entry)) if entry else None

    def since(self, name: str) -> datetime | None:
        """When a secret was set; None if it is not."""
        entry = self.entries().get(name)
        return datetime.fromisoformat(entry.since) if entry else None

    def set(self, values: Mapping[str, str], *, replace: bool = True) -> list[str]:
        """Encrypt and store values; without `replace` only missing ones. Returns the changed names."""
        with self.changing():
            entries = self.entries()
            if entries:
                self._check(entries)  # all values in a file must have the same key
            else:
                self.key.make()
            names = [name for name in values if replace or name not in entries]
            now, cipher = datetime.now(UTC), self._cipher()
            new = {name: encrypt(cipher, name, values[name], now) for name in names}
            if new:
                self.write({**entries, **new})
            return names

    def update(self, compute: Callable[[], Mapping[str, str]]) -> list[str]:
        """Store values that follow from the stored ones."""
        return self.set(compute())

    def clear(self, name: str, empty: str) -> None:
        """Drop a value. `empty` takes its place."""
        self.set({name: empty})

    def change_key(self) -> str:
        """Encrypt everything with a new key; returns a message with its location.

        The file stays readable if this is interrupted at any point.
        """
        with self.changing():
            entries = self.entries()
            old = self.key.read()
            self._check(entries)
            new = keys.new()
            self.key.write([new, *old])
            cipher = self._cipher()
            self.write(
                {name: Entry(line.since, cipher.rotate(line.token.encode()).decode()) for name, line in entries.items()}
            )
            self.key.write([new])
        return f"{self.file} is encrypted with the new key in {self.key.file}"

    def remove(self) -> None:
        """Delete the file and its key permanently."""
        for path in (self.file, self.key.file, self.key.file.parent / f"{self.file.name}.lock"):
            path.unlink(missing_ok=True)

    @contextlib.contextmanager
    def changing(self) -> Iterator[None]:
        """Keep other commands of this machine from changing the file."""
        folder = self.key.file.parent
        folder.mkdir(parents=True, exist_ok=True, mode=0o700)
        with file_lock.locked(folder / f"{self.file.name}.lock", f"changing {self.file}", LOCK_TIMEOUT_S):
            yield

    def write(self, entries: Mapping[str, Entry]) -> None:
        """Replace the file. Call it under `changing`."""
        self.file.parent.mkdir(parents=True, exist_ok=True, mode=0o700)
        lines = [f"{name}: {{set: '{line.since}', value: {line.token}}}\n" for name, line in sorted(entries.items())]
        write_text(self.file, HEAD + "".join(lines), mode=0o600)

    def _check(self, entries: Mapping[str, Entry]) -> None:
        for name, entry in entries.items():
            self._decrypt(name, entry)

    def _decrypt(self, name: str, entry: Entry) -> str:
        from cryptography.fernet import InvalidToken

        try:
            return decrypt(self._cipher(), name, entry, str(self.file))
        except InvalidToken:
            raise PrimetimeError(
                f"{self.file}: {name} cannot be decrypted: {self.key.file} (or {keys.VARIABLE}) is not the key with "
                "which it was encrypted",
                hint="restore the right key",
            ) from None

    def _cipher(self) -> MultiFernet:
        from cryptography.fernet import Fernet, MultiFernet

        try:
            return MultiFernet([Fernet(key) for key in self.key.read()])
        except ValueError:  # the message may quote the key
            raise PrimetimeError(
                f"{self.key.file} (or {keys.VARIABLE}) is not a valid key",
                hint="restore the right one, which has 44 characters of base64",
            ) from None


def encrypt(cipher: MultiFernet, name: str, text: str, since: datetime) -> Entry:
    """The entry of a value, which is bound to its name."""
    return Entry(since.isoformat(timespec="seconds"), cipher.encrypt(f"{name}={text}".encode()).decode())


def decrypt(cipher: MultiFernet, name: str, entry: Entry, where: str) -> str:
    """The value of an entry. InvalidToken for a wrong key, PrimetimeError for the value of another name."""
    bound, _, text = cipher.decrypt(entry.token.encode()).decode().partition("=")
    if bound != name:
        raise PrimetimeError(f"{where}: the line of {name} contains the value of {bound}", hint=f"set {name} again")
    return text
