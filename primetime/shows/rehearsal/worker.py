"""A process of the load generator. worker_pool.py starts several and merges their results.

Each persistent connection has one request at a time. No more requests are sent than are due. After a 5xx (with
Retry-After, within limits), a timeout or a lost connection, the same bytes are sent again. A 204 acknowledges the
events, any other response refuses them. For speed, requests are prepared in advance, and a plain 204 is recognised
without parsing, so that a request takes two system calls.

In a fast burst over HTTPS, the connections also encrypt most requests before the start, each into its own queue. When a
request is due, the next idle connection sends the first of its queue, so the requests are only roughly in order. Other
connections take over the queue of one that is lost or slow. A retry needs a connection without a queue, and one is
reopened for it if there is none.

The process reads a WorkerAssignment (one line of JSON) from standard input, prints the number of open connections,
reads the start time (CLOCK_MONOTONIC seconds), then prints the number of answered requests each second, and finally its
tally. It ends when standard input is closed.
"""

from __future__ import annotations

import gc
import random
import resource
import signal
import sys
from collections import deque
from collections.abc import Callable
from dataclasses import replace
from time import monotonic, process_time

from primetime.core.waiting import stretch
from primetime.shows.rehearsal import idle_crowd
from primetime.shows.rehearsal.connection import IDLE, LATER, READABLE, WRITABLE, Connection, TlsConnection
from primetime.shows.rehearsal.http_response import Response, parse
from primetime.shows.rehearsal.polling import poller
from primetime.shows.rehearsal.request_log import RequestLog
from primetime.shows.rehearsal.worker_messages import Tally, WorkerAssignment

CONNECT_TIMEOUT_S = 3.0
HANDSHAKE_TIMEOUT_S = 15.0  # for HTTPS, where simultaneous handshakes wait for CPU time on the collectors
RETRY_LOST_S = 0.1  # reconnecting usually works at once
REOPEN_MAX_S = 1.0
MACOS_OPEN_MAX = 10_240
POLL_STEP_S = 0.001  # epoll rounds its timeout up to this
TOGETHER = 32  # requests or responses with one reading of the clock, which can only lengthen a response time
ANSWER_BYTES = 470  # read at once: enough for a 204, and small enough for Python's fast allocator
SWEEP_S = 0.05  # interval of checks for timeouts
QUEUES_FROM_PER_S = 2_000  # requests; in a slower burst, encryption takes about a hundredth of a core
QUEUED_SHARE = 0.95  # of the requests; the rest go to the connections that finish first
ENCRYPTING_S = 2.0  # at most, because a collector soon closes a connection without a request


class Generator:
    """Sends one share. This process ends when the file descriptor `lifeline` is closed."""

    def __init__(self, share: WorkerAssignment, lifeline: int | None = None) -> None:
        self.share = share
        self.book = RequestLog(share)
        self.epoll = poller()
        if lifeline is not None:
            self.epoll.register(lifeline, READABLE)
        addresses = [share.collectors[number % len(share.collectors)] for number in range(share.connections)]
        context, name = (share.trust.phone_context(), share.trust.name) if share.trust else (None, "")
        self.connections = [
            TlsConnection(address, self.epoll, context, name) if context else Connection(address, self.epoll)
            for address in addresses
        ]
        self.connect_timeout_s = stretch(HANDSHAKE_TIMEOUT_S if share.trust else CONNECT_TIMEOUT_S)
        self.by_fd: dict[int, Connection] = {}
        self.idle: deque[Connection] = deque()
        self._idle_with_queue: deque[Connection] = deque()
        self._with_queue: deque[Connection] = deque()  # may still have connections whose queue is empty by now
        self._freed: list[Connection] = []  # reopened for retries, and still in their handshakes
        self._unopened = set(self.connections)
        self._waited_s = 0.0  # with nothing to do
        self._last_204: bytes | None = None  # the next ones are equal until the second in their date changes

    def connect(self) -> int:
        """Open all connections before the start. Returns the number of those that are ready within the timeout."""
        if ahead_s := self.share.burst.plan.ahead_s:
            self.by_fd = idle_crowd.hold(self.connections, self.epoll, ahead_s, self.connect_timeout_s)
            self.connections = list(self.by_fd.values())  # the others have failed the test, and stay closed
            self._unopened.difference_update(self.connections)
            self.idle.extend(self.connections)
            return len(self.idle)
        deadline = monotonic() + self.connect_timeout_s
        for connection in self.connections:
            self._open(connection)
        while len(self.idle) < len(self.by_fd) and monotonic() < deadline:  # some are still connecting
            self._serve(SWEEP_S)
        ready = len(self.idle)
        if ready and self.share.trust and self.book.total >= QUEUES_FROM_PER_S * self.share.burst.plan.seconds:
            self._fill_queues()
        return ready

    def _fill_queues(self) -> None:
        deadline = monotonic() + ENCRYPTING_S
        for _ in range(int(self.book.total * QUEUED_SHARE) // len(self.idle)):
            if monotonic() > deadline or not (requests := self.book.reserve(len(self.idle))):
                break
            for connection, (request, data) in zip(self.idle, requests, strict=False):
                connection.queue.append((request, connection.encrypt(data)))
                connection.owed += 1
        while self.idle and self.idle[0].owed:
            self._idle_with_queue.append(self.idle.popleft())
        self._with_queue.extend(self._idle_with_queue)

    def send(self, start: float, report: Callable[[int], None] = lambda answered: None) -> Tally:
        """Send the share from `start` (CLOCK_MONOTONIC seconds) on, until all requests have an outcome.

        Gives up on all requests if none gets a response within the plan's deadline.
        """
        heard = 0
        heard_at = start
        began = monotonic()
        self._waited_s = 0.0
        cpu_before_s = process_time()
        sweep_at = start
        report_at = start + 1
        while not self.book.is_settled:
            now = monotonic()
            due = self.share.due_requests(now - start)
            self._release_queued(due)
            self._release(due)
            can_send = self.idle or self._idle_with_queue
            next_at = self.book.next_at(start, with_retries=bool(self.idle)) if can_send else now + SWEEP_S
            self._serve(max(0.0, min(next_at - now, SWEEP_S)))
            if now < sweep_at:
                continue
            sweep_at = now + SWEEP_S
            self._sweep(now)
            if self.book.answered > heard or not self.book.open_requests(due):
                heard = self.book.answered
                heard_at = now
            elif now > heard_at + self.share.burst.plan.deadline_s:
                break
            if now >= report_at:
                report_at = now + 1
                report(self.book.answered)
        busy_s = monotonic() - min(began, start) - self._waited_s
        cpu_s = process_time() - cpu_before_s
        self._finish_connecting()
        # A full server or NAT may complete the handshake and then drop a connection, so only an answer proves one.
        answered = sum(connection.answered for connection in self.connections)
        unopened = max(len(self._unopened), min(len(self.connections), self.book.total) - answered)
        return replace(self.book.tally(start), unopened=unopened, busy_s=round(busy_s, 3), cpu_s=cpu_s)

    def _finish_connecting(self) -> None:
        """Give attempts that are under way their time: on a busy machine, a short burst may end before them."""
        deadline = monotonic() + self.connect_timeout_s
        while any(connection.sock for connection in self._unopened) and monotonic() < deadline:
            self._serve(SWEEP_S)

    def close(self) -> None:
        for connection in self.connections:
            connection.close()
        self.epoll.close()

    def _release_queued(self, due: int) -> None:
        """Send due requests from the queues of idle connections."""
        idle = self._idle_with_queue
        book = self.book
        while (most := min(len(idle), TOGETHER, due - book.sent)) > 0:
            now = monotonic()
            sent = []
            lost = []
            for _ in range(most):
                if not idle[0].queue:  # others have taken it over, so the burst is about to end
                    connection = idle[0]
                    self._close(connection)
                    connection.since = now + REOPEN_MAX_S
                    continue
                connection = idle.popleft()
                request, data = connection.queue.popleft()
                connection.owed -= 1
                sent.append(request)
                try:
                    connection.write(request, data, now)
                except OSError:
                    lost.append(connection)
            book.mark_sent(sent, now)
            for connection in lost:
                self._lose(connection)

    def _take_over(self, most: int) -> None:
        """Take requests from the ends of the queues, for connections that have nothing else to send."""
        while most > 0 and self._with_queue:
            if (connection := self._with_queue.popleft()).queue:
                self.book.give_back(connection.queue.pop()[0])
                self._with_queue.append(connection)
                most -= 1

    def _release(self, due: int) -> None:
        """Send retries and due requests on idle connections without a queue."""
        idle = self.idle
        if not self.book.has_unreserved:
            self._take_over(min(len(idle), due - self.book.sent))
        while requests := self.book.take(due, now := monotonic(), min(len(idle), TOGETHER)):
            for request, data in requests:
                connection = idle.popleft()
                try:
                    connection.carry(request, data, now)
                except OSError:
                    self._lose(connection)

    def _serve(self, wait_s: float) -> None:
        """Handle events of the epoll, mostly responses."""
        began = monotonic()
        ready = self.epoll.poll(wait_s)
        self._waited_s += min(monotonic() - began, wait_s + POLL_STEP_S)  # any longer, and it waited for a CPU
        for first in range(0, len(ready), TOGETHER):
            self._handle(ready[first : first + TOGETHER])

    def _handle(self, ready: list[tuple[int, int]]) -> None:
        by_fd = self.by_fd
        idle = self.idle
        idle_with_queue = self._idle_with_queue
        acknowledged = []
        for fd, events in ready:
            connection = by_fd.get(fd)
            if connection is None:  # the lifeline: the parent process has ended
                raise SystemExit(1)
            try:
                if not connection.connected:
                    if connection.finish_connecting():
                        self._unopened.discard(connection)
                        (self.idle.append if connection.answered else self.idle.appendleft)(connection)
                    continue
                if events & WRITABLE:
                    connection.flush()
                    if events == WRITABLE:
                        continue
                data = connection.recv(ANSWER_BYTES)
                if connection.request == IDLE:  # without a request, this can only be the end of the connection
                    self._lose(connection)
                elif (data == self._last_204 or _is_plain_204(data)) and not (connection.received or connection.unsent):
                    self._last_204 = data
                    acknowledged.append(connection.request)
                    connection.request = IDLE
                    connection.failures = 0
                    connection.answered = True
                    (idle_with_queue if connection.owed else idle).append(connection)
                else:
                    self._receive(connection, data)
            except LATER:
                continue
            except (OSError, ValueError):  # lost, or not HTTP
                self._lose(connection)
        self.book.acknowledge(acknowledged, monotonic())

    def _receive(self, connection: Connection, data: bytes) -> None:
        connection.received += data
        if answer := parse(connection.received, closed=not data):
            self._understand(connection, connection.request, answer)
        elif not data:
            self._lose(connection)

    def _understand(self, connection: Connection, request: int, answer: Response) -> None:
        """Handle any response other than a plain 204 on a persistent connection."""
        connection.failures = 0
        connection.answered = True
        if answer.keep_alive and not connection.unsent:
            connection.received = b""
            connection.request = IDLE
            (self._idle_with_queue if connection.owed else self.idle).append(connection)
        else:
            self._close(connection)
            self._open(connection)
        now = monotonic()
        if answer.status == 204:
            self.book.acknowledge([request], now)
        elif answer.is_retryable:
            self.book.schedule_retry(request, now + answer.wait_s(random.random()))
        else:
            self.book.refuse(request, str(answer))

    def _open(self, connection: Connection) -> None:
        try:
            self.by_fd[connection.open(monotonic())] = connection
        except OSError:
            self._lose(connection)

    def _close(self, connection: Connection) -> None:
        if connection.connected and connection.request == IDLE:
            (self._idle_with_queue if connection.owed else self.idle).remove(connection)
        for request, _ in connection.queue:
            self.book.give_back(request)
        self.by_fd.pop(connection.close(), None)

    def _lose(self, connection: Connection) -> None:
        """Close a connection and schedule a retry of its request. It is reopened with a growing delay."""
        request = connection.request
        now = monotonic()
        self._close(connection)
        connection.failures += 1
        connection.since = now + min(SWEEP_S * 2 ** min(connection.failures, 10), REOPEN_MAX_S)
        if request != IDLE:
            self.book.schedule_retry(request, now + random.uniform(0, RETRY_LOST_S))

    def _sweep(self, now: float) -> None:
        """Close connections that timed out, reopen lost ones, and free some for retries that wait."""
        self._freed = [each for each in self._freed if each.sock and not each.connected]
        wanted = self.book.count_retries(now - SWEEP_S, TOGETHER) - len(self._freed)
        for _ in range(min(wanted, len(self._idle_with_queue))):
            self._freed.append(self._idle_with_queue[0])
            self._close(self._idle_with_queue[0])
        for connection in self.connections:
            if connection.sock is None:
                if now >= connection.since:
                    self._open(connection)
            elif not connection.connected:
                if now > connection.since + self.connect_timeout_s:
                    self._lose(connection)
            elif connection.request != IDLE and now > connection.since + self.share.attempt_timeout_s:
                self._lose(connection)


def _is_plain_204(data: bytes) -> bool:
    """A whole one, without `Connection: close` or `Close`."""
    return data.startswith(b"HTTP/1.1 204") and data.endswith(b"\r\n\r\n") and b"lose" not in data


def main(read_assignment: Callable[[str], WorkerAssignment] = WorkerAssignment.from_json) -> None:
    signal.signal(signal.SIGINT, signal.SIG_DFL)  # Ctrl-C is sent to the whole process group; end without a traceback
    most = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    try:  # one file per connection; the default limit is often 1,024
        resource.setrlimit(resource.RLIMIT_NOFILE, (most, most))
    except (OSError, ValueError):  # macOS reports no hard limit, but has one
        resource.setrlimit(resource.RLIMIT_NOFILE, (MACOS_OPEN_MAX, most))
    gc.disable()  # requests make no reference cycles, and collections would pause the burst
    generator = Generator(read_assignment(sys.stdin.readline()), lifeline=sys.stdin.fileno())
    print(generator.connect(), flush=True)
    start = float(sys.stdin.readline())
    tally = generator.send(start, report=lambda answered: print(answered, flush=True))
    print(tally.to_json(), flush=True)


if __name__ == "__main__":
    main()
