"""Marks a restore in HBase. Shippers pass that on to Redis, so it also reaches one that is down at the time."""

from __future__ import annotations

import secrets
from collections.abc import Iterator
from contextlib import closing, contextmanager, suppress
from threading import Event, Thread

from primetime.data.storage.hbase import Hbase, HbaseUnavailable
from primetime.data.storage.polls import in_hbase
from primetime.data.storage.tables import arrivals

RUNNING = "running-"  # begins the state of a restore that has not ended
HEARTBEAT_S = 5.0


@contextmanager
def marked(hbase: Hbase) -> Iterator[None]:
    """Around a restore: polls have no live counts during the block, and are counted again after it, from `events`.

    If the process is killed, the state stops changing, which ends the wait too.
    """
    has_ended = Event()

    def write(prefix: str) -> None:
        if client.has_table(in_hbase.TABLE):
            in_hbase.set_restore_state(client, prefix + secrets.token_hex(8))

    def show_life() -> None:
        with suppress(HbaseUnavailable):  # a restore may be what brings the tables back
            write(RUNNING)

    def keep_showing_life() -> None:
        while not has_ended.wait(HEARTBEAT_S):
            show_life()

    with closing(hbase.another()) as client:
        show_life()
        heart = Thread(target=keep_showing_life, daemon=True)
        heart.start()
        try:
            yield
        finally:
            has_ended.set()
            heart.join()
            with suppress(HbaseUnavailable):  # the last heartbeat then expires
                write("")
                arrivals.clear(client)
