"""The secrets of a topology with provider ssh: encrypted on every server, with the key on those that are not public.

This machine's secrets file is a copy, and has those that are set before `up`. FORMAT.md has the rules.
"""

from __future__ import annotations

import os
import threading
import time
from collections.abc import Callable, Collection, Mapping
from contextlib import suppress
from dataclasses import dataclass
from datetime import UTC, datetime, timedelta
from pathlib import Path
from typing import ClassVar

from cryptography.fernet import Fernet, InvalidToken, MultiFernet

from primetime.core.errors import PrimetimeError
from primetime.core.hosts import host_knowledge
from primetime.drivers.ssh import state_files
from primetime.drivers.ssh.site import SECRETS_FOLDER, UNREACHABLE, ReachedServer, Site, in_parallel
from primetime.topology.secrets import keys
from primetime.topology.secrets.store import Entry, Store, decrypt, encrypt
from primetime.topology.secrets.value import Value

KEY_FILE = "@key"  # no secret has such a name
FRESH_S = 30.0  # a converge asks for secrets hundreds of times


@dataclass(frozen=True)
class _Copies:
    """The files in SECRETS_FOLDER of each claimed server that answers."""

    at_s: float
    files: list[tuple[ReachedServer, dict[str, str]]]
    silent: list[ReachedServer]

    @classmethod
    def on(cls, servers: list[ReachedServer]) -> _Copies:
        files = [(each, dict(each.secrets)) for each in servers if each.keeps_state]
        return cls(time.monotonic(), files, [each for each in servers if each.state == UNREACHABLE])

    @property
    def keys(self) -> list[str]:
        """The cluster's keys, the current one first. There are two after an interrupted change of the key."""
        lists = sorted((files.get(KEY_FILE, "").split() for _, files in self.files), key=len, reverse=True)
        return list(dict.fromkeys(key for each in lists for key in each))

    @property
    def entries(self) -> list[tuple[str, Entry]]:
        entries = []
        for _, files in self.files:
            for name, text in files.items():
                fields = text.split()
                if name != KEY_FILE and len(fields) == 2:
                    entries.append((name, Entry(*fields)))
        return entries


_read: dict[tuple[Path, str], _Copies] = {}
# Dozens of checks ask at once, and sshd allows ten sessions on a connection.
_reading: dict[tuple[Path, str], threading.Lock] = {}


@dataclass(frozen=True)
class ServerStore:
    """The same methods as a secrets file. `key_holders` returns the names of the servers that get the key."""

    is_read_by_hosts: ClassVar[bool] = False
    goes_with_cluster: ClassVar[bool] = False

    local: Store
    site: Site
    key_holders: Callable[[], Collection[str]]

    @property
    def file(self) -> Path:
        """The copy on this machine."""
        return self.local.file

    def entries(self) -> dict[str, Entry]:
        """The newest entry of each secret. One with another key than the cluster's only counts if it is alone."""
        copies = self._copies()
        on_servers, current = {entry for _, entry in copies.entries}, copies.keys or self._local_keys()
        every = {*copies.entries, *self.local.entries().items()}
        opened = {entry for _, entry in every if _opens(current, entry)}
        is_shared = not opened.isdisjoint(on_servers)  # otherwise this machine's key is of another cluster

        def rank(item: tuple[str, Entry]) -> tuple[bool, bool, str, str]:
            entry = item[1]
            return entry in opened if is_shared else entry in on_servers, entry in opened, entry.since, entry.token

        return dict(sorted(every, key=rank))

    def get(self, name: str) -> Value | None:
        """The value of a secret; None if it is not set. PrimetimeError without its key."""
        entry = self.entries().get(name)
        return Value(name, self._decrypt(name, entry)) if entry else None

    def since(self, name: str) -> datetime | None:
        """When a secret was set; None if it is not."""
        entry = self.entries().get(name)
        return datetime.fromisoformat(entry.since) if entry else None

    def set(self, values: Mapping[str, str], *, replace: bool = True) -> list[str]:
        """Store values; without `replace` only missing ones. Returns the changed names."""
        return self.update(lambda: values, replace=replace)

    def update(self, compute: Callable[[], Mapping[str, str]], *, replace: bool = True) -> list[str]:
        """The same for values that follow from the stored ones, which `compute` reads without another survey."""
        with self.local.changing():
            copies = self._copies(is_fresh=True)
            if copies.silent and not copies.files:
                raise PrimetimeError(
                    f"{self.site.topology} keeps its secrets on its servers, but no claimed server answers",
                    hint=f"{copies.silent[0].server} {copies.silent[0].problem}",
                )
            entries = self.entries()
            if not entries:
                self.local.key.make()
            self._check(entries)
            values = compute()
            names = [name for name in values if replace or name not in entries]
            now = datetime.now(UTC)
            for name in names:  # the date decides between copies, so it must grow, whatever this machine's clock says
                since = now
                if name in entries:
                    previous = datetime.fromisoformat(entries.pop(name).since)  # so they are written in this order
                    since = max(now, previous + timedelta(seconds=1))
                entries[name] = encrypt(self._cipher(), name, values[name], since)
            self._write(entries, copies.keys or self.local.key.read())
        return names

    def clear(self, name: str, empty: str) -> None:
        """Drop a value. `empty` takes its place, because a deleted entry would return from an older copy."""
        self.set({name: empty})

    def share(self) -> None:
        """Give the newest secrets to the servers that have missed them, and to this machine."""
        with self.local.changing():
            copies = self._copies(is_fresh=True)
            entries = self.entries()
            if entries:
                self._check(entries)
                self._write(entries, copies.keys or self.local.key.read())

    def change_key(self) -> str:
        """Encrypt everything with a new key. The secrets stay readable if this is interrupted at any point."""
        with self.local.changing():
            copies = self._copies(is_fresh=True)
            entries = self.entries()
            new = keys.new()
            if copies.silent:
                silent = copies.silent[0]
                raise PrimetimeError(f"{silent.server} {silent.problem}", hint="every server must get the new key")
            self._check(entries)
            old = copies.keys or self.local.key.read()
            self.local.key.write([new, *self._all_keys()])
            self._push({}, [new, *old])
            self._write(entries, [new, *old])
            self._write(self.entries(), [new])
        return f"the secrets of {self.site.topology} are encrypted with the new key in {self.local.key.file}"

    def _write(self, entries: Mapping[str, Entry], ring: list[str]) -> None:
        """Store entries under the first of these keys: on the servers, then on this machine."""
        every = list(dict.fromkeys((*ring, *self._all_keys())))
        cipher = _cipher(every)
        entries = {
            name: entry if _opens(ring[:1], entry) else Entry(entry.since, cipher.rotate(entry.token).decode())
            for name, entry in entries.items()
        }
        self._push(entries, ring)
        if entries != self.local.entries() or ring != self._local_keys():
            self._write_local_key(every)
            self.local.write(entries)
            self._write_local_key(ring)

    def _write_local_key(self, ring: list[str]) -> None:
        if not os.environ.get(keys.VARIABLE):
            self.local.key.write(ring)

    def _push(self, entries: Mapping[str, Entry], ring: list[str]) -> None:
        holders = self.key_holders()

        def push(copy: tuple[ReachedServer, dict[str, str]]) -> None:
            reached, files = copy
            wanted = {name: f"{entry.since} {entry.token}\n" for name, entry in entries.items()}
            if reached.server.name not in holders:
                wanted = {KEY_FILE: "", **wanted}
            elif KEY_FILE in files or not os.environ.get(keys.VARIABLE):  # a key from there stays with the team
                wanted = {KEY_FILE: "".join(f"{key}\n" for key in ring), **wanted}
            changed = {name: text for name, text in wanted.items() if files.get(name, "") != text}
            if changed:
                reached.call(state_files, "write", folder=SECRETS_FOLDER, files=changed)
                files.update(changed)

        in_parallel(push, self._copies().files)

    def _copies(self, is_fresh: bool = False) -> _Copies:
        name = (self.local.file, repr(self.site))
        with _reading.setdefault(name, threading.Lock()):
            if is_fresh or name not in _read or time.monotonic() - _read[name].at_s > FRESH_S:
                _read[name] = self._read_copies(is_fresh)
            return _read[name]

    def _read_copies(self, is_fresh: bool) -> _Copies:
        if is_fresh:
            host_knowledge.forget()
        servers = self.site.survey() if is_fresh else self.site.survey_promptly()
        copies = _Copies.on(servers)
        ring = [*copies.keys, *self._local_keys()]
        if len(servers) < len(self.site.servers) and not all(_opens(ring, entry) for _, entry in copies.entries):
            return _Copies.on(self.site.survey())  # a late server may have the key
        return copies

    def _local_keys(self) -> list[str]:
        with suppress(PrimetimeError):
            return self.local.key.read()
        return []

    def _all_keys(self) -> list[str]:
        return list(dict.fromkeys((*self._copies().keys, *self._local_keys())))

    def _cipher(self) -> MultiFernet:
        return _cipher(self._all_keys())

    def _check(self, entries: Mapping[str, Entry]) -> None:
        for name, entry in entries.items():
            self._decrypt(name, entry)

    def _decrypt(self, name: str, entry: Entry) -> str:
        if not _opens(self._all_keys(), entry):
            raise PrimetimeError(
                f"the key of {self.site.topology}'s secret {name} is neither on this machine nor on a server that "
                f"answers (it belongs on {', '.join(self.key_holders())})",
                hint=f"copy {self.local.key.file} from a colleague, or set {keys.VARIABLE}",
            )
        return decrypt(self._cipher(), name, entry, SECRETS_FOLDER)


def _cipher(ring: list[str]) -> MultiFernet:
    try:
        return MultiFernet([Fernet(key) for key in ring])
    except ValueError:  # the message may quote the key
        raise PrimetimeError(
            f"a key of the secrets is not valid, in {keys.VARIABLE}, in its file or in {SECRETS_FOLDER}",
            hint="restore the right one, which has 44 characters of base64",
        ) from None


def _opens(ring: list[str], entry: Entry) -> bool:
    with suppress(InvalidToken):
        return bool(ring and _cipher(ring).decrypt(entry.token))
    return False
