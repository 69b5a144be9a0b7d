"""Bursts that follow one another while a test changes their cluster."""

import itertools
import threading
from dataclasses import dataclass, field, replace
from pathlib import Path

from primetime.inventory.live import live
from primetime.shows.rehearsal.record import runs
from primetime.shows.rehearsal.rehearsal_report import RehearsalReport
from primetime.shows.rehearsal.run import Plan, rehearse
from primetime.topology import load
from tests.support.waiting import stretch, wait_for

PLAN = Plan("quiz-20261121", updates=6000, seconds=60.0, batch=10, stored_deadline_s=600.0)
MEANWHILE_S = 1800.0
STARTS_MS = itertools.count(600_000, PLAN.duration_ms)  # or each burst would read all earlier ones back too


@dataclass
class Bursts:
    """Bursts in a thread of their own, one after the other, until `end_whole`."""

    topology: Path
    certificates: list[RehearsalReport] = field(default_factory=list)
    progress: list[str] = field(default_factory=list)
    may_end: threading.Event = field(default_factory=threading.Event)

    def __post_init__(self) -> None:
        self.thread = threading.Thread(target=self._send, daemon=True)
        self.thread.start()
        wait_for(lambda: bool(self.progress), "the first burst is sent", 60)

    def _send(self) -> None:
        inventory = live(load(str(self.topology)))
        thrift = inventory.endpoint("hbase_thrift", "thrift")
        records = runs(inventory.topology)
        while not self.may_end.is_set():
            plan = replace(PLAN, start_pos_ms=next(STARTS_MS))
            self.certificates.append(rehearse(plan, inventory.entrance(), thrift, records, self.progress.append))

    def end_whole(self) -> None:
        """Wait for the last burst; AssertionError unless each event of every burst is stored."""
        self.may_end.set()
        self.thread.join(stretch(MEANWHILE_S))
        assert self.certificates, self.progress[-5:]
        assert [each.text_lines() for each in self.certificates if not each.passed] == []
