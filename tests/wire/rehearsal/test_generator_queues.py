"""The load generator over HTTPS, where each connection has encrypted a queue of requests before the start."""

import ssl
import time
from contextlib import closing

import pytest

from primetime.certificates import own_authority
from primetime.certificates.trust import Trust
from primetime.shows.rehearsal import request_log, worker
from primetime.shows.rehearsal.worker_messages import ACKED, REFUSED, UNANSWERED, WorkerAssignment
from tests.support.rehearsal.scripted_collector import (
    BUSY,
    HANG_UP,
    REFUSAL,
    SILENCE,
    STORED,
    STORED_AND_CLOSED,
    body_of,
    burst_of,
    by_request,
    collector,
    ids_of,
    send,
)
from tests.support.waiting import TIMEOUT_S, wait_for


@pytest.fixture
def authority(tmp_path, monkeypatch):
    monkeypatch.setattr(worker, "QUEUES_FROM_PER_S", 0)
    monkeypatch.setattr(worker, "ENCRYPTING_S", TIMEOUT_S)
    return own_authority.authority(tmp_path / "authority")


@pytest.fixture
def trust(authority):
    return Trust(authority.pem)


@pytest.fixture
def tls(authority, tmp_path):
    (tmp_path / "server.pem").write_text(authority.issue(["127.0.0.1"], 2))
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(tmp_path / "server.pem")
    return context


@pytest.mark.parametrize(("limit", "queued"), [(1 << 20, 380), (400_000, 200)])
def test_requests_are_encrypted_ahead_within_the_limit_of_memory(tls, trust, monkeypatch, limit, queued):
    monkeypatch.setattr(request_log, "PREPARED_BYTES", limit)
    burst = burst_of(4000)
    with (
        collector(lambda body, times: STORED, tls) as server,
        closing(
            worker.Generator(WorkerAssignment(burst, [server.address], 4, attempt_timeout_s=60, trust=trust))
        ) as sender,
    ):
        assert sender.connect() == 4
        encrypted = [data for connection in sender.connections for _, data in connection.queue]
        assert len(encrypted) == queued
        assert sum(map(len, encrypted + sender.book._prepared)) < limit
        tally = sender.send(time.monotonic())
    assert server.came == {body_of(burst, request): 1 for request in range(400)}
    assert (set(tally.outcomes), tally.resends, tally.unopened) == ({ACKED}, 0, 0)


def test_no_more_requests_are_sent_than_are_due(tls, trust):
    burst, arrivals = burst_of(500, seconds=0.5), []
    with collector(lambda body, times: arrivals.append(time.monotonic()) or STORED, tls) as server:
        began = time.monotonic()
        send(burst, server.address, trust=trust)
    assert [when - began >= burst.due_s(number) for number, when in enumerate(sorted(arrivals))] == [True] * 50


@pytest.mark.parametrize("piece", [7, 1000])
def test_each_request_gets_its_own_outcome_whatever_happens_to_the_queues(tls, trust, piece):
    burst = burst_of(1000)
    answers = {2: REFUSAL, 5: BUSY, 11: HANG_UP, 20: STORED_AND_CLOSED, 61: BUSY, 90: HANG_UP}
    with collector(by_request(burst, answers), tls) as server:
        server.piece = piece
        tally = send(burst, server.address, trust=trust)
    assert server.came == {body_of(burst, request): 2 if request in (5, 11, 61, 90) else 1 for request in range(100)}
    assert ids_of(burst, tally, ACKED) == server.acknowledged
    assert (tally.outcomes[2], tally.outcomes.count(ACKED), tally.resends) == (REFUSED, 99, 4)


def test_a_retry_does_not_wait_until_a_queue_is_empty(tls, trust):
    burst, before_retry = burst_of(2000, connections=2), []

    def script(body, times):
        if body == body_of(burst, 0):
            if times == 1:
                return BUSY
            before_retry.append(len(server.came))
        time.sleep(0 if before_retry else 0.1)
        return STORED

    with collector(script, tls) as server:
        send(burst, server.address, trust=trust)
    assert before_retry[0] < 95  # the length of a queue


def test_a_retry_reopens_one_connection_however_long_that_takes(tls, trust):
    with (
        collector(lambda body, times: STORED, tls) as server,
        closing(worker.Generator(WorkerAssignment(burst_of(1000), [server.address], 4, trust=trust))) as sender,
    ):
        sender.connect()
        sender.book.schedule_retry(0, 0)
        for _ in range(3):
            sender._sweep(time.monotonic())
        assert sum(connection.connected for connection in sender.connections) == 3


def test_the_queues_for_a_stalled_collector_go_to_another(tls, trust):
    def stall(body, times):
        wait_for(lambda: len(quick.came) == 98)
        return STORED

    with collector(lambda body, times: STORED, tls) as quick, collector(stall, tls) as stalled:
        tally = send(burst_of(1000), stalled.address, quick.address, trust=trust)
    assert (len(stalled.came), set(tally.outcomes), tally.resends) == (2, {ACKED}, 0)


def test_queued_requests_time_out(tls, trust):
    with collector(lambda body, times: SILENCE, tls) as server:
        tally = send(burst_of(200, deadline_s=2), server.address, attempt_timeout_s=0.1, trust=trust)
    assert set(tally.outcomes) == {UNANSWERED}
    assert tally.resends


def test_a_certificate_of_another_authority_opens_no_connection(tls, tmp_path):
    other = Trust(own_authority.authority(tmp_path / "other").pem)
    with (
        collector(lambda body, times: STORED, tls) as server,
        closing(worker.Generator(WorkerAssignment(burst_of(10), [server.address], 2, trust=other))) as sender,
    ):
        assert sender.connect() == 0
