"""The order of requests and their results, with simulated times."""

import pytest

from primetime.shows.rehearsal import request_log as book_module
from primetime.shows.rehearsal.plan import Burst, Plan
from primetime.shows.rehearsal.request_log import RequestLog
from primetime.shows.rehearsal.worker_messages import ACKED, REFUSED, UNANSWERED, WorkerAssignment

START = 1000.0


def book_of(updates: int = 50, part: int = 0, parts: int = 1) -> RequestLog:
    plan = Plan("quiz-20261121", updates, 5, batch=10, deadline_s=60)
    return RequestLog(WorkerAssignment(Burst("01M7YFS0TCSDYY42QP", plan), [("127.0.0.1", 1)], 1, part, parts))


def take(book: RequestLog, due: int, now: float) -> int | None:
    return next((request for request, _ in book.take(due, now, 1)), None)


@pytest.mark.parametrize("prepared_bytes", [0, 1 << 20])
def test_several_requests_are_taken_with_their_own_bytes(monkeypatch: pytest.MonkeyPatch, prepared_bytes: int) -> None:
    monkeypatch.setattr(book_module, "PREPARED_BYTES", prepared_bytes)
    book = book_of(updates=75, part=1, parts=2)
    book.take(2, START, 9)
    book.schedule_retry(1, START)
    assert book.take(4, START, 3) == [(request, book.share.burst.http(2 * request + 1)) for request in (1, 2, 3)]


def test_only_due_requests_are_taken() -> None:
    book = book_of()
    assert [take(book, 2, START) for _ in range(3)] == [0, 1, None]


def test_a_retry_waits_and_then_has_priority() -> None:
    book = book_of()
    take(book, 1, START)
    book.schedule_retry(0, START + 2)
    assert take(book, 2, START + 1.9) == 1
    assert take(book, 3, START + 2) == 0
    assert take(book, 3, START + 2) == 2


def test_a_request_past_its_deadline_is_given_up() -> None:
    book = book_of(updates=10)
    take(book, 1, START)
    book.schedule_retry(0, START + 60)
    assert not book.is_settled
    book.schedule_retry(take(book, 1, START + 60), START + 60.1)
    assert book.is_settled
    assert book.tally(START).outcomes == bytes([UNANSWERED])


def test_an_answer_time_counts_from_the_first_attempt() -> None:
    book = book_of(updates=10)
    take(book, 1, START)
    book.schedule_retry(0, START + 1)
    take(book, 1, START + 1)
    book.acknowledge([0], START + 1.5)
    tally = book.tally(START)
    assert tally.latencies == {15_000: 1}
    assert (tally.first_sent, tally.last_acked, tally.accept_seconds) == (START, START + 1.5, 1.5)


def test_each_second_counts_the_updates_acknowledged_in_it() -> None:
    book = book_of(updates=35)
    for request, when in enumerate((0.1, 0.9, 2.0, 2.5)):
        take(book, 4, START)
        book.acknowledge([request], START + when)
    assert book.tally(START).per_second == [20, 0, 15]
    assert sum(book.tally(START).per_tenth) == 35


def test_a_part_names_its_requests_as_the_burst_does() -> None:
    book = book_of(updates=50, part=1, parts=2)
    for request in (0, 1):
        take(book, 2, START)
        book.acknowledge([request], START + request)
    assert book.tally(START).latest == [(START + 1, 3), (START, 1)]
    assert book.http(1) == book.share.burst.http(3)


def test_refused_and_acknowledged_requests_are_finished() -> None:
    book = book_of(updates=20)
    take(book, 2, START)
    take(book, 2, START)
    book.acknowledge([0], START + 1)
    assert (book.open_requests(2), book.is_settled) == (1, False)
    book.refuse(1, "400 no")
    assert (book.open_requests(2), book.is_settled) == (0, True)
    assert book.tally(START).outcomes == bytes([ACKED, REFUSED])


def test_the_next_request_is_due_by_the_schedule_or_when_it_may_be_sent_again() -> None:
    book = book_of(updates=50)
    assert book.next_at(START) == START
    take(book, 1, START)
    assert book.next_at(START) == START + book.share.burst.due_s(1) > START
    book.schedule_retry(0, START + 0.25)
    assert book.next_at(START) == START + 0.25


def test_requests_that_are_not_in_memory_are_created_when_due(monkeypatch: pytest.MonkeyPatch) -> None:
    whole = book_of(updates=1000)
    monkeypatch.setattr(book_module, "PREPARED_BYTES", 5000)
    part = book_of(updates=1000)
    assert sum(len(request) for request in part._prepared) < 10_000
    assert [part.http(request) for request in range(100)] == [whole.http(request) for request in range(100)]
