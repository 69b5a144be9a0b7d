"""Counts each closed round whose record asks for it.

The request is in the cluster, so a desk that starts again goes on with it. Two desks may count the same round, and
HBase takes one result.
"""

import threading
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from dataclasses import dataclass, field

from primetime.core import error_text, notices
from primetime.core.messages.masking import masked
from primetime.core.records import identity
from primetime.data.storage.polls.records import Poll
from primetime.shows.polls.actions import requested_counts
from primetime.shows.polls.actions.poll_results import NotRequested
from primetime.shows.polls.actions.poll_target import PollTarget
from primetime.shows.polls.results import Standing
from primetime.shows.stage.desk.readings import Readings
from primetime.workflows.guards.history_entry import adding_entry

LOOK_S = 0.02  # at the readings, which costs no request
RETRY_S = 5.0  # after an error
END_S = 5.0


@dataclass
class Count:
    """One run for a round. Only a reading that began after `next_s` can start another."""

    poll: Poll
    person: str
    progress: str = ""
    outcome: str = ""
    exit_code: int = 0
    next_s: float = float("inf")
    has_ended: threading.Event = field(default_factory=threading.Event)

    @property
    def command(self) -> str:
        return f"poll result {self.poll.show} {self.poll.name}  # round {self.poll.round} {self.outcome}"


class Counts:
    """The counts of a desk. `report` gets a line for each one that has ended, and its warnings."""

    def __init__(self, readings: Readings, report: Callable[[str], None]) -> None:
        self._readings = readings
        self._report = report
        self._counts: dict[tuple[str, int], Count] = {}
        self._is_ending = threading.Event()

    def progress_of(self, poll: Poll) -> str:
        """The last message of a round's count."""
        count = self._counts.get((poll.name, poll.round))
        return count.progress if count else ""

    @contextmanager
    def running(self) -> Iterator[None]:
        watcher = threading.Thread(target=self._watch, daemon=True)
        watcher.start()
        try:
            yield
        finally:
            self._is_ending.set()
            watcher.join()
            until_s = time.monotonic() + END_S
            for count in self._counts.values():
                count.has_ended.wait(max(0.0, until_s - time.monotonic()))

    def _watch(self) -> None:
        while not self._is_ending.wait(LOOK_S):
            read = self._readings.polls.current
            if not read:
                continue
            for poll, note in read.notes.values():
                last = self._counts.get((poll.name, poll.round))
                is_due = note.is_pending and poll.window.closed_ms <= self._readings.now_ms()
                if is_due and (not last or last.next_s < read.began_s):
                    count = Count(poll, identity.guest_in(note.by))
                    self._counts[poll.name, poll.round] = count
                    threading.Thread(target=self._run, args=(count,), daemon=True).start()

    def _run(self, count: Count) -> None:
        pause_s = 0.0
        with (
            identity.acting_for(count.person),
            notices.diverted_to(lambda text: self._report(masked(text))),
            adding_entry(self._readings.topology, lambda: count.command, lambda: count.exit_code),
        ):
            try:
                self._count(count)
            except NotRequested as error:
                count.outcome = f"was not counted: {error.message}"
            except Exception as error:
                count.progress = masked(error_text.describe(error))
                count.outcome = f"was not counted: {count.progress}"
                count.exit_code = getattr(error, "exit_code", 1)
                pause_s = RETRY_S
        self._report(f"{count.person or identity.operator()}: {count.command}")
        count.next_s = time.monotonic() + pause_s
        count.has_ended.set()

    def _count(self, count: Count) -> None:
        readings = self._readings

        def note_progress(text: str) -> None:
            if self._is_ending.is_set():
                raise NotRequested("the desk has stopped, and goes on with the count at its next start")
            count.progress = masked(text)

        target = PollTarget(lambda: readings.inventory, readings.show, count.poll.name, None, count.poll.round)
        standing = requested_counts.carry_out(target, note_progress, lambda _: readings.hurry())
        count.outcome = _describe(standing)
        count.exit_code = standing.verdict.exit_code()


def _describe(standing: Standing) -> str:
    result = standing.poll.result
    if not result:
        return masked(f"is held: {'; '.join(standing.verdict.reasons)}")
    return f"{'is final' if standing.is_final else 'was a rehearsal'}; ballots {result.ballots_sha256}"
