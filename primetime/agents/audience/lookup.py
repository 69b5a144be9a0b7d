"""Many viewers' answers by one query: whoever asks while a query is on its way is in the next one.

A query by key costs PostgreSQL 30 µs, most of it for the call. psycopg's own cursors took twice the CPU of its libpq.
"""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Callable

from psycopg import OperationalError, pq
from psycopg.pq.abc import PGconn

Told = Callable[[bytes | None], None]  # an answer, or None: PostgreSQL does not answer
NAME = b"lookup"
QUERY = b"SELECT viewer, answer FROM answers WHERE viewer = ANY($1::text[])"
AGAIN_S = 1.0
SLOW_S = 5.0  # a query that takes longer has its connection closed


class Lookup:
    """One connection to PostgreSQL, made again when it breaks. `missing` makes the answer for a viewer without one."""

    def __init__(self, database: str, missing: Callable[[bytes], bytes]) -> None:
        self._database, self._missing = database.encode(), missing
        self._loop = asyncio.get_running_loop()
        self._connection: PGconn | None = None
        self._socket = -1  # libpq does not name it any more when the connection is lost
        self._waiting: dict[bytes, list[Told]] = {}
        self._asked: dict[bytes, list[Told]] = {}
        self._sends = False
        self._deadline: asyncio.TimerHandle | None = None

    def connect(self) -> None:
        """Connect now, and again later where that fails: to a socket of this host, so nothing else waits long."""
        connection = pq.PGconn.connect(self._database)
        if connection.status != pq.ConnStatus.OK:
            logging.warning("PostgreSQL: %s", connection.error_message.decode(errors="replace").strip())
            connection.finish()
            self._loop.call_later(AGAIN_S, self.connect)
            return
        connection.prepare(NAME, QUERY)
        connection.nonblocking = 1
        self._connection, self._socket = connection, connection.socket
        self._loop.add_reader(self._socket, self._read)

    def ask(self, viewer: bytes, told: Told) -> None:
        """Have `told` called with a viewer's answer."""
        if self._connection is None:
            told(None)
            return
        self._waiting.setdefault(viewer, []).append(told)
        if not self._asked and not self._sends:
            self._sends = True
            self._loop.call_soon(self._send)  # with those whose requests have arrived by now

    def _send(self) -> None:
        self._sends = False
        if self._connection is None or not self._waiting:
            return
        self._asked, self._waiting = self._waiting, {}
        try:
            self._connection.send_query_prepared(NAME, [array(self._asked)])
            self._connection.flush()
        except OperationalError as error:
            self._lost(str(error))
            return
        self._deadline = self._loop.call_later(SLOW_S, self._lost, f"no answer in {SLOW_S:.0f} s")

    def _read(self) -> None:
        assert self._connection
        found = dict[bytes, bytes]()
        try:
            self._connection.flush()
            self._connection.consume_input()
            if self._connection.is_busy():
                return
            while result := self._connection.get_result():
                if result.status != pq.ExecStatus.TUPLES_OK:
                    raise OperationalError(result.error_message.decode(errors="replace"))
                for row in range(result.ntuples):
                    found[result.get_value(row, 0) or b""] = result.get_value(row, 1) or b""
        except OperationalError as error:
            self._lost(str(error))
            return
        if self._deadline:
            self._deadline.cancel()
        asked, self._asked = self._asked, {}
        for viewer, everyone in asked.items():
            answer = found.get(viewer) or self._missing(viewer)
            for told in everyone:
                told(answer)
        self._send()

    def _lost(self, why: str) -> None:
        """Tell everyone who waits that there is no answer, and connect anew."""
        logging.warning("PostgreSQL: %s", why.strip())
        if self._deadline:
            self._deadline.cancel()
        if self._connection:
            self._loop.remove_reader(self._socket)
            self._connection.finish()
            self._connection = None
        everyone = [told for asked in (self._asked, self._waiting) for some in asked.values() for told in some]
        self._asked, self._waiting = {}, {}
        for told in everyone:
            told(None)
        self._loop.call_later(AGAIN_S, self.connect)


def array(texts: dict[bytes, list[Told]]) -> bytes:
    """Texts as PostgreSQL reads an array of them."""
    return b'{"' + b'","'.join(text.replace(b"\\", b"\\\\").replace(b'"', b'\\"') for text in texts) + b'"}'
