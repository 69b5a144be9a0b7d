"""Batches viewer lookups: requests that arrive while a query is in flight share the next query.

A query by key costs PostgreSQL 30 µs, mostly call overhead. This module uses libpq directly, because psycopg's cursors
take twice the CPU.
"""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Callable

from psycopg import OperationalError, pq
from psycopg.pq.abc import PGconn

Callback = Callable[[bytes | None], None]  # gets the viewer's JSON, or None if PostgreSQL is unavailable
NAME = b"lookup"
QUERY = b"SELECT viewer, answer FROM answers WHERE viewer = ANY($1::text[])"
RECONNECT_S = 1.0
QUERY_TIMEOUT_S = 5.0  # a slower query has its connection closed


class Lookup:
    """One PostgreSQL connection that reconnects after errors. `missing` builds the JSON for an unknown viewer."""

    def __init__(self, database: str, missing: Callable[[bytes], bytes]) -> None:
        self._database = database.encode()
        self._missing = missing
        self._loop = asyncio.get_running_loop()
        self._connection: PGconn | None = None
        self._socket = -1  # saved, because libpq no longer returns it once the connection is lost
        self._waiting: dict[bytes, list[Callback]] = {}
        self._in_flight: dict[bytes, list[Callback]] = {}
        self._is_send_scheduled = False
        self._deadline: asyncio.TimerHandle | None = None

    def connect(self) -> None:
        """Connect, and schedule a retry on failure. Blocking is acceptable, because the socket is local."""
        connection = pq.PGconn.connect(self._database)
        # A new warehouse accepts logins before it has its tables.
        if connection.status != pq.ConnStatus.OK or connection.prepare(NAME, QUERY).status != pq.ExecStatus.COMMAND_OK:
            logging.warning("PostgreSQL: %s", connection.error_message.decode(errors="replace").strip())
            connection.finish()
            self._loop.call_later(RECONNECT_S, self.connect)
            return
        connection.nonblocking = 1
        self._connection = connection
        self._socket = connection.socket
        self._loop.add_reader(self._socket, self._read)

    def fetch(self, viewer: bytes, callback: Callback) -> None:
        """Call `callback` with the viewer's JSON once it is available."""
        if self._connection is None:
            callback(None)
            return
        self._waiting.setdefault(viewer, []).append(callback)
        if not self._in_flight and not self._is_send_scheduled:
            self._is_send_scheduled = True
            self._loop.call_soon(self._send)  # deferred, to include other requests that have arrived

    def _send(self) -> None:
        self._is_send_scheduled = False
        if self._connection is None or not self._waiting:
            return
        self._in_flight = self._waiting
        self._waiting = {}
        try:
            self._connection.send_query_prepared(NAME, [array(self._in_flight)])
            self._connection.flush()
        except OperationalError as error:
            self._disconnect(str(error))
            return
        self._deadline = self._loop.call_later(
            QUERY_TIMEOUT_S, self._disconnect, f"no answer in {QUERY_TIMEOUT_S:.0f} s"
        )

    def _read(self) -> None:
        assert self._connection
        answers = dict[bytes, bytes]()
        try:
            self._connection.flush()
            self._connection.consume_input()
            if self._connection.is_busy():
                return
            while result := self._connection.get_result():
                if result.status != pq.ExecStatus.TUPLES_OK:
                    raise OperationalError(result.error_message.decode(errors="replace"))
                for row in range(result.ntuples):
                    answers[result.get_value(row, 0) or b""] = result.get_value(row, 1) or b""
        except OperationalError as error:
            self._disconnect(str(error))
            return
        if self._deadline:
            self._deadline.cancel()
        batch = self._in_flight
        self._in_flight = {}
        for viewer, callbacks in batch.items():
            answer = answers.get(viewer) or self._missing(viewer)
            for callback in callbacks:
                callback(answer)
        self._send()

    def _disconnect(self, reason: str) -> None:
        """Fail all pending lookups, and schedule a reconnect."""
        logging.warning("PostgreSQL: %s", reason.strip())
        if self._deadline:
            self._deadline.cancel()
        if self._connection:
            self._loop.remove_reader(self._socket)
            self._connection.finish()
            self._connection = None
        callbacks = []
        for batch in (self._in_flight, self._waiting):
            for viewer_callbacks in batch.values():
                callbacks += viewer_callbacks
        self._in_flight = {}
        self._waiting = {}
        for callback in callbacks:
            callback(None)
        self._loop.call_later(RECONNECT_S, self.connect)


def array(texts: dict[bytes, list[Callback]]) -> bytes:
    """Encode the keys as a PostgreSQL array literal."""
    escaped = (text.replace(b"\\", b"\\\\").replace(b'"', b'\\"') for text in texts)
    return b'{"' + b'","'.join(escaped) + b'"}'
