"""Generated histories of a store and its backups: the newest good state can be restored, and nothing erased returns."""

import copy
import json
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path

import pytest
from hypothesis import HealthCheck, seed, settings
from hypothesis import strategies as st
from hypothesis.stateful import RuleBasedStateMachine, invariant, precondition, rule, run_state_machine_as_test

from primetime.data.backup import backup_set, erasure_log, lock, manifest, pieces
from primetime.data.backup.taking import Options, Shrunk
from primetime.data.backup.vault import Damaged, Vault
from primetime.data.storage.tables import erasures
from primetime.shows.erasure import erase_again
from tests.support.archived_show import quiet
from tests.support.backups import KEY, SHOWS, TOPOLOGY, Store, back_up, reset_clock, restored

pytestmark = pytest.mark.release

shows, viewers = st.sampled_from(SHOWS), st.sampled_from(["anna", "ben", "cleo", "dora", "emil"])


class Killed(BaseException):
    """The process has ended, so it cleans nothing up."""


class MemoryPlace:
    """After `calls_left` reads, writes and removals, every one raises Killed."""

    def __init__(self) -> None:
        self.files: dict[str, bytes] = {}
        self.calls_left = float("inf")

    def _call(self) -> None:
        self.calls_left -= 1
        if self.calls_left < 0:
            raise Killed

    def names(self, prefix: str) -> Iterator[str]:
        return iter(self.sizes(prefix))

    def sizes(self, prefix: str) -> dict[str, int]:
        return {name: len(content) for name, content in sorted(self.files.items()) if name.startswith(prefix)}

    def read(self, name: str) -> bytes:
        self._call()
        if name not in self.files:
            raise FileNotFoundError(name)
        return self.files[name]

    def write(self, name: str, content: bytes) -> None:
        self._call()
        self.files[name] = content

    def remove(self, name: str) -> None:
        self._call()
        self.files.pop(name, None)


def data_of(store: Store) -> set[bytes]:
    return {*store.events(), *(letter["event"] for letter in store.letters())}


class History(RuleBasedStateMachine):
    """The model is sets of events and dead letters: those of each backup, and those that were erased."""

    def __init__(self) -> None:
        super().__init__()
        reset_clock()
        self.place = MemoryPlace()
        self.vault, self.store, self.day = Vault(self.place, KEY), Store(), 0
        self.sent, self.erased, self.forgotten = set[bytes](), set[bytes](), set[str]()
        self.backups: dict[str, set[bytes]] = {}
        self.damaged: dict[str, bytes | None] = {}  # piece → what the damage has left
        self.snapshot: Store | None = None
        self.is_behind = False  # the store may lack something of the newest backup
        for show in SHOWS:
            self.send(show, ["anna", "ben", "zoe"], with_letter=True)
        self.back_up(keep=1, days=0, killed_after=None, accept_loss=False)

    @rule(show=shows, users=st.lists(viewers, min_size=1, max_size=4), with_letter=st.booleans())
    def send(self, show: str, users: list[str], with_letter: bool) -> None:
        if users := [user for user in users if user not in self.forgotten]:  # as shippers do
            self.sent.update(self.store.ship(show, *users))
            if with_letter:
                self.sent.add(self.store.add_letter(show, users[0]).event)

    @rule(
        keep=st.integers(1, 3),
        days=st.sampled_from([0, 2]),
        killed_after=st.none() | st.integers(0, 60),
        accept_loss=st.sampled_from([False, False, False, True]),
    )
    def back_up(self, keep: int, days: int, killed_after: int | None, accept_loss: bool) -> None:
        self.day += 1
        before = set(self.backups)
        self.place.calls_left = float("inf") if killed_after is None else killed_after
        try:
            back_up(
                self.store, self.vault, keep=keep, days=days, day=self.day, options=Options(accept_loss=accept_loss)
            )
        except Shrunk:
            assert self.is_behind and not accept_loss
            assert set(backup_set.names(self.vault, TOPOLOGY)) == before
        except Killed:
            pass
        self.place.calls_left = float("inf")
        names = backup_set.names(self.vault, TOPOLOGY)
        if names[-1] not in before:
            newest = self.backups[max(before)] if before else set()
            now = data_of(restored(self.vault))  # a new backup is whole, whatever was damaged
            assert now >= data_of(self.store) and now <= data_of(self.store) | newest
            assert accept_loss or now >= newest - self.erased
            self.backups[names[-1]], self.is_behind = now, self.is_behind and now != data_of(self.store)
        self.backups = {name: self.backups[name] for name in names}

    @rule(viewer=viewers)
    def forget(self, viewer: str) -> None:
        self.forgotten.add(viewer)
        self.erased |= {event for event in self.sent if json.loads(event)["user"] == viewer}
        self.store.forget(viewer, self.vault)

    @rule(show=shows)
    def delete_show(self, show: str) -> None:
        self.erased |= {event for event in self.sent if json.loads(event)["show"] == show}
        self.store.delete_show(show, self.vault)

    @rule()
    def lose_the_store(self) -> None:
        self.store, self.snapshot, self.is_behind = Store(), None, True

    @rule()
    def take_a_snapshot(self) -> None:
        self.snapshot = copy.deepcopy(self.store)

    @precondition(lambda self: self.snapshot is not None)
    @rule()
    def return_to_the_snapshot(self) -> None:
        assert self.snapshot
        self.store, self.is_behind = copy.deepcopy(self.snapshot), True
        erase_again.from_hbase(self.store, erasures.record(self.store, erasure_log.of_place(self.vault, TOPOLOGY)))

    @precondition(lambda self: self.vault.pieces(TOPOLOGY))
    @rule(number=st.integers(0, 50), how=st.sampled_from(["change", "empty", "delete"]))
    def damage_a_piece(self, number: int, how: str) -> None:
        names = list(self.vault.pieces(TOPOLOGY))
        name = names[number % len(names)]
        content = self.place.files.pop(name)
        if how != "delete":
            self.place.files[name] = b"" if how == "empty" else bytes((byte + 1) % 256 for byte in content)
        self.damaged[name] = self.place.files.get(name)

    @rule(back=st.integers(0, 2), killed_after=st.none() | st.integers(0, 20))
    def restore(self, back: int, killed_after: int | None) -> None:
        names = sorted(self.backups, reverse=True)
        backup = backup_set.read(self.vault, TOPOLOGY, names[back % len(names)])
        self.place.calls_left = float("inf") if killed_after is None else killed_after
        with suppress(Killed, Damaged):
            backup_set.restore(self.store, self.vault, backup, quiet)
            self.is_behind = self.is_behind and backup.name != names[0]
        self.place.calls_left = float("inf")

    @invariant()
    def backups_restore_unless_damaged_and_nothing_erased_returns(self) -> None:
        assert not data_of(self.store) & self.erased
        damaged = {name for name, content in self.damaged.items() if self.place.files.get(name) == content}
        for name, backup in manifest.newest_first(self.vault, TOPOLOGY):
            assert backup
            new = Store()
            try:
                backup_set.restore(new, self.vault, backup, quiet)
            except Damaged:
                assert backup.pieces() & damaged
                assert not data_of(new) & self.erased
            else:
                assert data_of(new) == self.backups[name] - self.erased


@pytest.mark.parametrize("examples", [40, pytest.param(200, marks=pytest.mark.release)])
def test_the_newest_good_state_restores_and_nothing_erased_returns(
    examples: int, monkeypatch: pytest.MonkeyPatch, tmp_path: Path
) -> None:
    monkeypatch.chdir(tmp_path)  # for Hypothesis' own files
    monkeypatch.setattr(pieces, "PIECE_BYTES", 300)
    monkeypatch.setattr(lock, "is_running", lambda pid: False)  # killed runs have this process's id
    limits = settings(
        max_examples=examples,
        stateful_step_count=25,
        deadline=None,
        database=None,
        suppress_health_check=list(HealthCheck),
    )
    run_state_machine_as_test(seed(1)(History), settings=limits)  # type: ignore[no-untyped-call]
