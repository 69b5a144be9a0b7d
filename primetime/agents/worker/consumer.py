"""Messages, from the queue to the end of their jobs: hidden while they are here, deleted last."""

from __future__ import annotations

import logging
import queue
import threading
import time
from collections.abc import Callable
from dataclasses import dataclass, field
from typing import Protocol

from primetime.agents.worker.config import Config, Queue
from primetime.agents.worker.job import Job, Process, Request, is_ready
from primetime.core.errors import PrimetimeError
from primetime.drivers.aws.errors import NotThere
from primetime.drivers.aws.sqs import Message

log = logging.getLogger("worker")

POLL_S = 5  # that SQS waits for a message; so long an end may take beside the jobs
AGAIN_S = 5.0  # after a call that failed
LONGEST_AGAIN_S = 300  # until a message whose job failed is tried again
DONE, FAILED = "done", "failed"
BEATS = 3  # in the time for which a message is hidden


class Queues(Protocol):
    """The calls that this makes, as QueuesDriver has them."""

    def receive(self, url: str, wait_s: int, hidden_s: int) -> Message | None: ...

    def hide(self, url: str, receipt: str, for_s: int) -> None: ...

    def delete_message(self, url: str, receipt: str) -> None: ...


@dataclass(frozen=True)
class Held:
    """A message that is here."""

    queue: Queue
    message: Message
    job: Job
    begun: threading.Event = field(default_factory=threading.Event)
    done: threading.Event = field(default_factory=threading.Event)
    left_alone: threading.Event = field(default_factory=threading.Event)  # nobody hides it any more


class Taker:
    """Takes messages of all queues and has so many done at once as the host does, until it is told to end.

    A thread for each queue waits for its messages, and holds one at most that nobody works on yet: so no queue has to
    wait while others are empty, and none is served before its turn.
    """

    on_work: Callable[[], None] = staticmethod(lambda: None)  # before the first of some jobs begins

    def __init__(self, config: Config, queues: Queues) -> None:
        self._config, self._queues = config, queues
        self._todo: queue.SimpleQueue[Held] = queue.SimpleQueue()
        self._held: list[Held] = []
        self._change = threading.Condition()
        self._stop = threading.Event()
        self._last_s = time.monotonic()
        self._counted = {(each.name, how): 0 for each in config.queues for how in (DONE, FAILED)}
        self._takers = [threading.Thread(target=self._take, args=(each,), daemon=True) for each in config.queues]

    def run(self) -> None:
        """Begin."""
        for _ in range(self._config.at_once):
            threading.Thread(target=self._work, daemon=True).start()
        for thread in self._takers:
            thread.start()

    def idle_s(self) -> float:
        """For how long there has been no message; 0 while there is one."""
        with self._change:
            return 0.0 if self._held else time.monotonic() - self._last_s

    def metrics(self) -> str:
        """In Prometheus' text format."""
        with self._change:
            counted, held = dict(self._counted), [each.queue.name for each in self._held]
        lines = ["# TYPE app_jobs_total counter"]
        lines += [f'app_jobs_total{{queue="{name}",outcome="{how}"}} {n}' for (name, how), n in counted.items()]
        lines += ["# TYPE app_jobs_held gauge"]
        lines += [f'app_jobs_held{{queue="{each.name}"}} {held.count(each.name)}' for each in self._config.queues]
        return "\n".join([*lines, ""])

    def stop(self) -> None:
        """Take no more messages; jobs go on."""
        self._stop.set()

    def give_back(self) -> None:
        """Cut all jobs: their messages are for others."""
        with self._change:
            cut = list(self._held)
        for held in cut:
            held.job.end()

    def end(self, within_s: float) -> bool:
        """Take no more; jobs may end for so long, then they are cut and their messages given back. Whether none was."""
        until = time.monotonic() + within_s
        self.stop()
        for thread in self._takers:
            thread.join(2 * POLL_S)  # what SQS gives it now is given back
        with self._change:
            whole = self._change.wait_for(lambda: not self._held, max(0.0, until - time.monotonic()))
        self.give_back()
        with self._change:
            self._change.wait_for(lambda: not self._held, POLL_S)
        return whole

    def _take(self, source: Queue) -> None:
        """Messages of one queue, one after another."""
        trouble = ""
        while not self._stop.is_set():
            try:
                if not is_ready(self._config, source):
                    self._stop.wait(1)
                    continue
                message = self._queues.receive(source.url, POLL_S, source.visible_after_s)
                trouble = ""
            except (PrimetimeError, OSError) as error:
                if str(error) != trouble:
                    log.error("%s: trying again: %s", source.name, error)
                trouble = str(error)
                self._stop.wait(AGAIN_S)
                continue
            if message:
                self._hold(Held(source, message, self._job(source, message)))

    def _job(self, source: Queue, message: Message) -> Job:
        if source.process:
            return Process(self._config, source, message)
        return Request(self._config.app, source, message)

    def _hold(self, held: Held) -> None:
        """Until somebody works on it."""
        with self._change:
            self._held.append(held)
        threading.Thread(target=self._hide, args=(held,), daemon=True).start()
        self._todo.put(held)
        while not held.begun.wait(1):
            if self._stop.is_set():
                return

    def _hide(self, held: Held) -> None:
        """Nobody else gets the message while it is here."""
        source, message = held.queue, held.message
        while not held.done.wait(source.visible_after_s / BEATS):
            try:
                self._queues.hide(source.url, message.receipt, source.visible_after_s)
            except (PrimetimeError, OSError) as error:
                log.error("%s: message %s may be done twice: %s", source.name, message.id, error)
        held.left_alone.set()

    def _work(self) -> None:
        """One message after another, of whatever queue."""
        while True:
            held = self._todo.get()
            held.begun.set()
            try:
                why = "the worker ends" if self._stop.is_set() else self._done(held)
                held.done.set()
                held.left_alone.wait(AGAIN_S)  # a call that is on its way would hide it again
                self._finish(held, why)
            except (PrimetimeError, OSError) as error:
                log.error("%s: message %s will come again: %s", held.queue.name, held.message.id, error)
            finally:
                held.done.set()
                with self._change:
                    self._held.remove(held)
                    self._last_s = time.monotonic()
                    self._change.notify_all()

    def _done(self, held: Held) -> str:
        """Why it is not; empty when it is."""
        with self._change:
            first = self._held[0] is held
        if first:
            self.on_work()
        return held.job.run()

    def _finish(self, held: Held, why: str) -> None:
        source, message = held.queue, held.message
        if not why:
            self._queues.delete_message(source.url, message.receipt)
        with self._change:
            self._counted[source.name, FAILED if why else DONE] += 1
        if not why:
            return
        log.warning("%s: message %s, try %s: %s", source.name, message.id, message.tries, why)
        after_s = 0 if self._stop.is_set() else min(2**message.tries, LONGEST_AGAIN_S)
        try:
            self._queues.hide(source.url, message.receipt, after_s)
        except NotThere:
            log.info("%s: message %s is with another worker already", source.name, message.id)
