"""Repairs the live counts of polls at once, and the totals of events when it is quiet.

Of all shippers, the first to notice does the work.
"""

from __future__ import annotations

import logging
import time
from collections.abc import Sequence
from dataclasses import replace

import redis

from primetime.data.storage.counts import totals
from primetime.data.storage.counts.keys import lease_key
from primetime.data.storage.counts.lease import Lease
from primetime.data.storage.counts.repair import Overtaken, repair
from primetime.data.storage.hbase import Hbase
from primetime.data.storage.polls.records import Poll

log = logging.getLogger("shipper")

CATCH_UP_S = 30.0  # a burst puts one store ahead of the other
RETRY_S = 3.0  # lets another shipper try, which may reach HBase
LOOK_S = 10.0  # at the totals
QUIET_S = 60.0  # without any new event; a repair of totals reads whole shows, which must not slow one on air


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


class TotalsRepairer:
    """Waits until a repair of the totals is due, and they have not changed for a while."""

    def __init__(self, hbase: Hbase, client: redis.Redis) -> None:
        self._work = totals.TotalsRepair(hbase, client, "")
        self._client = client
        self._totals: dict[str, str] | None = None
        self._changed_s = 0.0
        self._due_s = 0.0
        self._last_error = ""

    def step(self) -> None:
        if time.monotonic() < self._due_s:
            return
        try:
            self._look()
        except Overtaken as reason:
            log.debug("the repair of the totals waits: %s", reason)
        except Exception as error:  # whatever fails here, the publisher must go on
            if self._totals is not None and str(error) != self._last_error:  # the lanes report an outage of Redis
                log.warning("the totals of events are not repaired yet: %s", error)
                self._last_error = str(error)
            self._totals = None
        self._due_s = time.monotonic() + LOOK_S

    def _look(self) -> None:
        state = totals.read_due_state(self._client)
        if not state:
            self._totals = None
            return
        present = totals.read_totals(self._client)
        if present != self._totals:
            self._totals = present
            self._changed_s = time.monotonic()
        if time.monotonic() < self._changed_s + QUIET_S:
            return
        if state != self._work.state:
            self._work = replace(self._work, state=state, done=set())
        lease = Lease(self._client, lease_key("", "totals"))
        with lease.held() as is_own:
            if is_own:
                self._work.run(present, lease.renew)


def _in_order(polls: Sequence[Poll]) -> list[list[Poll]]:
    """The latest poll comes first. A show's polls without any mark come last, and share one scan."""
    marked = [poll for poll in polls if poll.marks]
    marked.sort(key=lambda poll: max(mark.given_ms for _, mark in poll.marks), reverse=True)
    by_show: dict[str, list[Poll]] = {}
    for poll in polls:
        if not poll.marks:
            by_show.setdefault(poll.show, []).append(poll)
    return [*([poll] for poll in marked), *by_show.values()]
