"""Receives messages and runs their jobs. A message stays invisible while it is in flight, and is deleted last."""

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
from primetime.drivers.aws.errors import NotFound
from primetime.drivers.aws.sqs import Message

log = logging.getLogger("worker")

POLL_S = 5  # SQS long-poll time; a shutdown may take this long even without jobs
RETRY_S = 5.0  # delay after a failed call
MAX_BACKOFF_S = 300  # the longest backoff before a failed job's message is redelivered
DONE = "done"
FAILED = "failed"
EXTENSIONS = 3  # extensions per visibility timeout


class Queues(Protocol):
    """The methods of QueuesDriver that the consumer uses."""

    def receive(self, url: str, wait_s: int, hidden_s: int) -> Message | None: ...

    def hide(self, url: str, receipt: str, for_s: int) -> None: ...

    def delete_message(self, url: str, receipt: str) -> None: ...


@dataclass(frozen=True)
class InFlight:
    """A received message and its job."""

    queue: Queue
    message: Message
    job: Job
    started: threading.Event = field(default_factory=threading.Event)
    done: threading.Event = field(default_factory=threading.Event)
    extension_stopped: threading.Event = field(default_factory=threading.Event)


class Consumer:
    """Consumes all configured queues and runs up to `at_once` jobs concurrently, until it is stopped.

    Each queue has a receiver thread, which holds at most one message whose job has not started. So an empty queue
    delays no other queue, and the queues are served in turn.
    """

    # It is called before a job whose message is the oldest in flight.
    on_work: Callable[[], None] = staticmethod(lambda: None)

    def __init__(self, config: Config, queues: Queues) -> None:
        self._config = config
        self._queues = queues
        self._todo: queue.SimpleQueue[InFlight] = queue.SimpleQueue()
        self._in_flight: list[InFlight] = []
        self._change = threading.Condition()
        self._stop = threading.Event()
        self._last_s = time.monotonic()
        self._counts = {(source.name, outcome): 0 for source in config.queues for outcome in (DONE, FAILED)}
        self._receivers = [
            threading.Thread(target=self._receive, args=(source,), daemon=True) for source in config.queues
        ]

    def run(self) -> None:
        """Start the worker and receiver threads."""
        for _ in range(self._config.at_once):
            threading.Thread(target=self._work, daemon=True).start()
        for thread in self._receivers:
            thread.start()

    def idle_s(self) -> float:
        """Return the seconds since the last message was finished, or 0 while one is in flight."""
        with self._change:
            return 0.0 if self._in_flight else time.monotonic() - self._last_s

    def metrics(self) -> str:
        """Return the metrics in Prometheus' text format."""
        with self._change:
            counts = dict(self._counts)
            queue_names = [delivery.queue.name for delivery in self._in_flight]
        lines = ["# TYPE app_jobs_total counter"]
        lines += [f'app_jobs_total{{queue="{name}",outcome="{outcome}"}} {n}' for (name, outcome), n in counts.items()]
        lines += ["# TYPE app_jobs_held gauge"]
        lines += [
            f'app_jobs_held{{queue="{source.name}"}} {queue_names.count(source.name)}' for source in self._config.queues
        ]
        return "\n".join([*lines, ""])

    def stop(self) -> None:
        """Stop receiving messages. Running jobs continue."""
        self._stop.set()

    def return_messages(self) -> None:
        """Abort all running jobs, so that their messages return to the queue."""
        with self._change:
            aborted = list(self._in_flight)
        for delivery in aborted:
            delivery.job.end()

    def end(self, within_s: float) -> bool:
        """Stop receiving, wait up to `within_s` for jobs, then abort the rest. Return whether all finished in time."""
        until = time.monotonic() + within_s
        self.stop()
        for thread in self._receivers:
            thread.join(2 * POLL_S)  # a message that still arrives is returned to the queue
        with self._change:
            have_finished = self._change.wait_for(lambda: not self._in_flight, max(0.0, until - time.monotonic()))
        self.return_messages()
        with self._change:
            self._change.wait_for(lambda: not self._in_flight, POLL_S)
        return have_finished

    def _receive(self, source: Queue) -> None:
        """Receive the messages of one queue, one at a time."""
        last_error = ""
        while not self._stop.is_set():
            try:
                if not is_ready(self._config, source):
                    self._stop.wait(1)
                    continue
                message = self._queues.receive(source.url, POLL_S, source.visible_after_s)
                last_error = ""
            except (PrimetimeError, OSError) as error:
                if str(error) != last_error:
                    log.error("%s: retrying: %s", source.name, error)
                last_error = str(error)
                self._stop.wait(RETRY_S)
                continue
            if message:
                self._dispatch(InFlight(source, message, self._job(source, message)))

    def _job(self, source: Queue, message: Message) -> Job:
        if source.process:
            return Process(self._config, source, message)
        return Request(self._config.app, source, message)

    def _dispatch(self, delivery: InFlight) -> None:
        """Queue a message for the worker threads, and block until its job starts or the consumer stops."""
        with self._change:
            self._in_flight.append(delivery)
        threading.Thread(target=self._extend_visibility, args=(delivery,), daemon=True).start()
        self._todo.put(delivery)
        while not delivery.started.wait(1):
            if self._stop.is_set():
                return

    def _extend_visibility(self, delivery: InFlight) -> None:
        """Extend the message's visibility timeout until its job is done."""
        source = delivery.queue
        message = delivery.message
        while not delivery.done.wait(source.visible_after_s / EXTENSIONS):
            try:
                self._queues.hide(source.url, message.receipt, source.visible_after_s)
            except (PrimetimeError, OSError) as error:
                log.error("%s: message %s may be processed twice: %s", source.name, message.id, error)
        delivery.extension_stopped.set()

    def _work(self) -> None:
        """Run jobs one after another, from any queue."""
        while True:
            delivery = self._todo.get()
            delivery.started.set()
            try:
                failure = "the worker is stopping" if self._stop.is_set() else self._run_job(delivery)
                delivery.done.set()
                delivery.extension_stopped.wait(RETRY_S)  # an extension in progress would hide the message again
                self._finish(delivery, failure)
            except (PrimetimeError, OSError) as error:
                log.error("%s: message %s will be redelivered: %s", delivery.queue.name, delivery.message.id, error)
            finally:
                delivery.done.set()
                with self._change:
                    self._in_flight.remove(delivery)
                    self._last_s = time.monotonic()
                    self._change.notify_all()

    def _run_job(self, delivery: InFlight) -> str:
        """Run the job. Return the reason for its failure, or an empty string on success."""
        with self._change:
            is_oldest = self._in_flight[0] is delivery
        if is_oldest:
            self.on_work()
        return delivery.job.run()

    def _finish(self, delivery: InFlight, failure: str) -> None:
        source = delivery.queue
        message = delivery.message
        if not failure:
            self._queues.delete_message(source.url, message.receipt)
        with self._change:
            self._counts[source.name, FAILED if failure else DONE] += 1
        if not failure:
            return
        log.warning("%s: message %s, try %s: %s", source.name, message.id, message.tries, failure)
        after_s = 0 if self._stop.is_set() else min(2**message.tries, MAX_BACKOFF_S)
        try:
            self._queues.hide(source.url, message.receipt, after_s)
        except NotFound:
            log.info("%s: message %s was already received by another worker", source.name, message.id)
