"""Counts the viewers of a show in each minute, from the warehouse.

It counts again only after PostgreSQL's statistics show new rows. The longer a query takes, the longer the pause after
it.
"""

import time
from collections.abc import Callable, Sequence
from contextlib import AbstractContextManager
from dataclasses import replace
from typing import TYPE_CHECKING, Any

from primetime.core.errors import PrimetimeError
from primetime.workflows.control.page_state import Curve

if TYPE_CHECKING:
    import psycopg

SHARE = 1 / 300  # maximum share of a core for these queries
MIN_MINUTES = 5  # a shorter show has no curve, so the previous one is shown
CHANGES = (
    "SELECT coalesce(sum(n_tup_ins + n_tup_upd + n_tup_del), 0) FROM pg_stat_user_tables "
    "WHERE relname ~ '^(events_[0-9]+|rundown)$'"
)


class AudienceCurve:
    """The curve of the first show in `shows` that has one. `connected` opens a read-only connection."""

    def __init__(
        self, connected: Callable[[], AbstractContextManager[psycopg.Connection[Any]]], shows: Sequence[str]
    ) -> None:
        self._connected = connected
        self._shows = shows
        self._curve: Curve | None = None
        self._changes = -1
        self._rests_until_s = 0.0

    def read(self) -> Curve | None:
        """The curve, or None if no show has one. If PostgreSQL does not respond, the last curve with the error."""
        if time.monotonic() < self._rests_until_s:
            return self._curve
        try:
            self._observe()
        except PrimetimeError as error:
            self._curve = self._curve and replace(self._curve, trouble=str(error))
        return self._curve

    def _observe(self) -> None:
        with self._connected() as postgres:
            row = postgres.execute(CHANGES).fetchone()
            assert row
            if (changes := int(row[0])) != self._changes:
                began_s = time.monotonic()
                self._curve = self._count(postgres)
                self._changes = changes
                self._rests_until_s = time.monotonic() + (time.monotonic() - began_s) / SHARE
        self._curve = self._curve and replace(self._curve, trouble="")

    def _count(self, postgres: psycopg.Connection[Any]) -> Curve | None:
        from primetime.shows.audience import questions  # imported here, since it needs the client of PostgreSQL

        for show in self._shows:
            viewers = questions.by_minute(postgres, show)
            if len(viewers) >= MIN_MINUTES:
                parts = [(part.from_ms, part.to_ms, part.name) for part in questions.rundown_of(postgres, show)]
                return Curve(show, tuple(viewers), tuple(parts))
        return None
