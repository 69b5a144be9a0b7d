"""A store in memory that is filled like a real one, and short ways to back it up and restore it."""

import json
from base64 import urlsafe_b64encode
from itertools import count

from primetime.core.event import qualifier, row_key, ulid
from primetime.data.backup import backup_set, erasure_log
from primetime.data.backup.pruning import DAY_MS, Retention
from primetime.data.backup.taking import NewBackup, Options
from primetime.data.backup.vault import Vault
from primetime.data.storage.spool.directory import SegmentId
from primetime.data.storage.tables import erasures, forgotten
from primetime.data.storage.tables.dead_letters import DeadLetter
from primetime.data.storage.tables.erasures import Erasures
from primetime.data.storage.tables.ledger import DONE, Row
from primetime.shows.erasure import erase_again
from tests.support.archived_show import quiet
from tests.support.hbase.memory_hbase import RECEIVED_MS, ReadHbase

TOPOLOGY, SHOWS = "t", ("quiz-20261114", "quiz-20261121")
KEY = urlsafe_b64encode(bytes(range(32))).decode()
SOURCE = "S-w00"
STORE_TOPOLOGY = f"""\
name: {TOPOLOGY}
provider: nspawn
image: bookworm
shows: [{SHOWS[1]}]
groups:
  store:
    roles: [zookeeper, hdfs/namenode, hdfs/datanode, hbase/master, hbase/regionserver, hbase/thrift]
    count: 1
    memory_mb: 2816
"""
_numbers = count(1)  # of events and segments, and the milliseconds of the clock


def reset_clock() -> None:
    """Make the events that follow the same in every run."""
    global _numbers
    _numbers = count(1)


class Store(ReadHbase):
    """Its clock advances with each event."""

    def ship(self, show: str, *users: str) -> list[bytes]:
        """Store a segment with an event of each user."""
        events = []
        for user in users:
            number = next(_numbers)
            event_id = ulid(RECEIVED_MS, number)
            event = json.dumps({"id": event_id, "show": show, "pos_ms": number % 3000, "user": user}).encode()
            row = row_key(event_id.encode(), show.encode(), number % 3000)
            self.put("events", {row: [(qualifier(event_id.encode(), event), event, RECEIVED_MS + number)]})
            events.append(event)
        counts = Row(DONE, read=len(users), stored=len(users), stored_by_show={show: len(users)})
        number = next(_numbers)
        cells = [(name.encode(), text.encode(), RECEIVED_MS + number) for name, text in counts.texts().items()]
        self.put("ledger", {str(SegmentId(SOURCE, number)).encode(): cells})
        return events

    def add_letter(self, show: str, user: str) -> DeadLetter:
        number = next(_numbers)
        event = json.dumps({"id": "invalid", "show": show, "user": user, "number": number}).encode()
        letter = DeadLetter(SegmentId(SOURCE, number), 0, 0, RECEIVED_MS + number, event, "id")
        self.put("deadletters", {letter.row(): letter.cells()})
        return letter

    def forget(self, viewer: str, vault: Vault | None = None) -> None:
        forgotten.add(self, TOPOLOGY, viewer)
        self._erase(vault)

    def delete_show(self, show: str, vault: Vault | None = None) -> None:
        erasures.record(self, Erasures(shows={show: RECEIVED_MS + next(_numbers)}))
        self._erase(vault)

    def _erase(self, vault: Vault | None) -> None:
        if vault:
            erasure_log.add(vault, TOPOLOGY, erasures.read(self))
        erase_again.from_hbase(self, erasures.read(self))


def back_up(
    store: ReadHbase,
    vault: Vault,
    *,
    keep: int = 14,
    days: int = 0,
    day: float = 0,
    options: Options | None = None,
    topology: str = TOPOLOGY,
) -> NewBackup:
    """A backup on a `day`. Further ones on that day follow a second later."""
    new = backup_set.Backup(topology, RECEIVED_MS + int(day * DAY_MS))
    return backup_set.back_up(store, vault, new, Retention(keep, days), options or Options(), quiet).taken


def restored(vault: Vault, name: str = "", topology: str = TOPOLOGY) -> Store:
    """A new store with a backup, by default the newest."""
    store = Store()
    backup_set.restore(store, vault, backup_set.read(vault, topology, name), quiet)
    return store
