"""Repairs the live counts that the publisher has found a gap in. Of all shippers, the first to notice does the work."""

from __future__ import annotations

import logging
import time
from collections.abc import Sequence

import redis

from primetime.storage.counts.repair import Overtaken, repair
from primetime.storage.hbase import Hbase
from primetime.storage.polls.records import Poll

log = logging.getLogger("shipper")

CATCH_UP_S = 30.0  # a burst puts one store ahead of the other
RETRY_S = 3.0  # lets another shipper try, which may reach HBase


class CountRepairer:
    """Works on one poll at a time, so that a poll that was just opened never waits for many old ones."""

    def __init__(self, hbase: Hbase, client: redis.Redis) -> None:
        self._hbase = hbase
        self._client = client
        self._due_s: dict[tuple[str, str], float] = {}
        self._last_error = ""

    def step(self, polls: Sequence[Poll]) -> None:
        """Repair the most urgent of these polls that no other process is repairing."""
        now = time.monotonic()
        self._due_s = {key: due_s for key, due_s in self._due_s.items() if due_s > now}
        for group in _in_order(polls):
            if (group[0].show, group[0].name) not in self._due_s and self._attempt(group):
                return

    def _attempt(self, polls: list[Poll]) -> bool:
        show, name = polls[0].show, polls[0].name
        try:
            is_repaired = repair(self._hbase, self._client, polls, CATCH_UP_S)
        except Overtaken:
            return True
        except Exception as error:  # whatever fails here, the publisher must go on
            self._due_s[show, name] = time.monotonic() + RETRY_S
            if str(error) != self._last_error:
                log.warning("%s: the live counts of poll %s are not repaired yet: %s", show, name, error)
            self._last_error = str(error)
            return False
        if is_repaired:
            log.info("%s: repaired the live counts of %s", show, ", ".join(poll.name for poll in polls))
            self._last_error = ""
        return is_repaired


def _in_order(polls: Sequence[Poll]) -> list[list[Poll]]:
    """The latest poll comes first. A show's polls without any mark come last, and share one scan."""
    marked = [poll for poll in polls if poll.marks]
    marked.sort(key=lambda poll: max(mark.given_ms for _, mark in poll.marks), reverse=True)
    by_show: dict[str, list[Poll]] = {}
    for poll in polls:
        if not poll.marks:
            by_show.setdefault(poll.show, []).append(poll)
    return [*([poll] for poll in marked), *by_show.values()]
