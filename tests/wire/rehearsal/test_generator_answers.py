"""The load generator with a small HTTP server that answers, delays, closes and refuses as each test declares."""

import os
import shlex
import signal
import socket
import subprocess
import sys
import time

import pytest

from primetime.core.errors import PrimetimeError
from primetime.core.waiting import stretch
from primetime.shows.rehearsal import worker_pool
from primetime.shows.rehearsal.plan import Burst, Plan
from primetime.shows.rehearsal.record import Record
from primetime.shows.rehearsal.worker_messages import ACKED, REFUSED, UNANSWERED, WorkerAssignment
from primetime.workflows.demo.local import patient_plan
from tests.support.rehearsal.scripted_collector import (
    BUSY,
    HANG_UP,
    REFUSAL,
    SILENCE,
    STORED,
    STORED_AND_CLOSED,
    Collector,
    body_of,
    burst_of,
    by_request,
    collector,
    ids_of,
    send,
)
from tests.support.waiting import TIMEOUT_S, wait_for

pytestmark = pytest.mark.release


def test_connections_that_are_accepted_and_then_dropped_count_as_unopened() -> None:
    burst = Burst("01M7YFS0TCSDYY42QP", Plan("quiz", 400, 0.2, connections=8))
    with collector(lambda body, times: STORED) as serving, collector(lambda body, times: HANG_UP) as full:
        tally = worker_pool.send(burst, [serving.address, full.address], lambda _: None)
    assert (set(tally.outcomes), tally.unopened) == ({ACKED}, 4)


@pytest.mark.parametrize(("factor", "unopened"), [("1", 1), ("100", 0)])
def test_the_time_factor_lets_a_connection_wait_for_a_slow_answer(factor, unopened, monkeypatch) -> None:
    def slowly(body: bytes, times: int) -> bytes:
        time.sleep(2)
        return STORED

    monkeypatch.setenv("PRIMETIME_TIME_FACTOR", factor)
    monkeypatch.setattr(worker_pool, "ATTEMPT_TIMEOUT_S", 0.1)
    with collector(slowly) as server:
        burst = burst_of(10, connections=1, deadline_s=int(factor))
        assert worker_pool.send(burst, [server.address], lambda _: None).unopened == unopened


def test_the_demo_waits_for_slow_answers_without_a_time_factor(monkeypatch) -> None:
    def slowly(body: bytes, times: int) -> bytes:
        time.sleep(1.2 * worker_pool.ATTEMPT_TIMEOUT_S if times == 1 else 0)
        return STORED

    monkeypatch.delenv("PRIMETIME_TIME_FACTOR", raising=False)
    monkeypatch.setattr(worker_pool, "ATTEMPT_TIMEOUT_S", 2)
    with collector(slowly) as server, patient_plan("quiz", 10) as plan:
        tally = worker_pool.send(Burst("01M7YFS0TCSDYY42QP", plan), [server.address], lambda _: None)
    assert (set(tally.outcomes), tally.resends, tally.unopened) == ({ACKED}, 0, 0)
    assert stretch(1) == 1


@pytest.mark.parametrize(("updates", "connections"), [(1, 1), (1000, 4), (100_000, 100)])
def test_a_small_demo_has_few_connections_and_keeps_a_larger_time_factor(updates, connections, monkeypatch) -> None:
    monkeypatch.setenv("PRIMETIME_TIME_FACTOR", "20")
    with patient_plan("quiz", updates) as plan:
        assert (plan.connections, plan.deadline_s, plan.stored_deadline_s) == (connections, 1200, 2400)
    assert stretch(1) == 20


def test_slow_answers_make_the_cluster_the_limit() -> None:
    def slowly(body: bytes, times: int) -> bytes:
        time.sleep(1.5)
        return STORED

    burst = Burst("01M7YFS0TCSDYY42QP", Plan("quiz", 100, 1))
    with collector(slowly) as server:
        record = Record.of(burst, worker_pool.send(burst, [server.address], lambda _: None))
    assert (record.in_time, record.limit) == (False, "cluster")


def test_every_update_is_sent_once_to_a_collector_that_stores_it() -> None:
    burst = burst_of(1005)
    with collector(lambda body, times: STORED) as server:
        tally = send(burst, server.address)
    assert ids_of(burst, tally, ACKED) == server.acknowledged
    assert len(server.acknowledged) == 1005
    assert set(server.came.values()) == {1}
    assert sum(tally.per_second) == 1005
    assert (tally.resends, server.connections) == (0, 4)


def test_the_generator_records_which_ids_were_acknowledged() -> None:
    burst = burst_of(500)
    answers = {request: (STORED, REFUSAL, STORED_AND_CLOSED)[request % 3] for request in range(50)}
    with collector(by_request(burst, answers)) as server:
        tally = send(burst, server.address)
    refused = ids_of(burst, tally, REFUSED)
    assert ids_of(burst, tally, ACKED) == server.acknowledged
    assert len(refused) == 170
    assert not refused & server.acknowledged


@pytest.mark.parametrize("answer", [BUSY, HANG_UP, b"HTTP/1.1 502 Bad Gateway\r\n\r\n", b"SSH-2.0-hello\r\n\r\n"])
def test_updates_without_a_204_are_sent_again_with_the_same_bytes(answer: bytes) -> None:
    burst = burst_of(200)
    with collector(by_request(burst, {3: answer, 7: answer})) as server:
        tally = send(burst, server.address)
    assert server.came == {body_of(burst, request): 2 if request in (3, 7) else 1 for request in range(20)}
    assert ids_of(burst, tally, ACKED) == server.acknowledged
    assert tally.resends == 2


def test_a_request_without_an_answer_is_sent_again_with_the_same_bytes() -> None:
    burst = burst_of(200)
    with collector(by_request(burst, {3: SILENCE})) as server:
        tally = send(burst, server.address, attempt_timeout_s=2)  # longer than a busy machine takes to answer
    assert server.came[body_of(burst, 3)] == 2
    assert len(ids_of(burst, tally, ACKED)) == 200


def test_a_refusal_is_final_and_its_message_is_kept() -> None:
    burst = burst_of(200)
    with collector(by_request(burst, {5: REFUSAL})) as server:
        tally = send(burst, server.address)
    assert tally.outcomes.count(REFUSED) == 1
    assert server.came[body_of(burst, 5)] == 1
    assert tally.refusals == {"400 event 0: the show is over": 1}


@pytest.mark.parametrize("piece", [1, 20, 65])
def test_answers_may_arrive_in_pieces(piece: int) -> None:
    burst = burst_of(200)
    with collector(by_request(burst, {5: REFUSAL, 6: BUSY})) as server:
        server.piece = piece
        tally = send(burst, server.address)
    assert ids_of(burst, tally, ACKED) == server.acknowledged
    assert tally.refusals == {"400 event 0: the show is over": 1}
    assert (tally.resends, server.connections) == (1, 4)


def test_a_collector_that_closes_after_each_answer_still_gets_everything() -> None:
    burst = burst_of(200)
    with collector(lambda body, times: STORED_AND_CLOSED) as server:
        tally = send(burst, server.address)
    assert ids_of(burst, tally, ACKED) == server.acknowledged
    assert (len(server.acknowledged), tally.resends) == (200, 0)


def test_a_collector_that_hangs_up_on_idle_connections_still_gets_everything() -> None:
    burst = burst_of(200)
    with collector(lambda body, times: b"HTTP/1.1 204 No Content\r\n\r\n") as server:
        tally = send(burst, server.address)
    assert ids_of(burst, tally, ACKED) == server.acknowledged
    assert len(server.acknowledged) == 200


def test_data_without_a_request_before_a_close_is_no_answer() -> None:
    burst = burst_of(200)
    first = b"HTTP/1.1 204 No Content\r\n\r\n"
    with collector(lambda body, times: first + b"HTTP/1.1 408 Request Timeout\r\n\r\n") as server:
        server.piece = len(first)
        tally = send(burst, server.address)
    assert tally.outcomes == bytes([ACKED] * 20)
    assert len(server.acknowledged) == 200


@pytest.mark.parametrize("answer", [BUSY, HANG_UP, SILENCE], ids=["busy", "hangs up", "silent"])
def test_a_collector_that_never_stores_leaves_everything_unanswered(answer: bytes | None) -> None:
    burst = burst_of(50, deadline_s=2)
    with collector(lambda body, times: answer) as server:
        tally = send(burst, server.address, attempt_timeout_s=0.1)
    assert tally.outcomes == bytes([UNANSWERED] * 5)
    assert (tally.accept_seconds, tally.per_second) == (None, [])
    assert max(server.came.values()) > 1


def test_the_generator_gives_up_if_no_collector_answers() -> None:
    burst = burst_of(600, deadline_s=0.5)
    with collector(lambda body, times: SILENCE) as server:
        tally = send(burst, server.address, attempt_timeout_s=0.1)
    assert tally.outcomes == bytes([UNANSWERED] * 60)
    assert len(server.came) < 60  # it did not try each for its half second


def test_updates_that_one_collector_does_not_answer_are_sent_to_another() -> None:
    burst = burst_of(300)
    with collector(lambda body, times: HANG_UP) as dead, collector(lambda body, times: STORED) as alive:
        tally = send(burst, dead.address, alive.address)
    assert dead.came
    assert len(alive.acknowledged) == len(ids_of(burst, tally, ACKED)) == 300


def test_connections_are_spread_over_all_collectors() -> None:
    burst = burst_of(300, connections=6)
    with collector(lambda body, times: STORED) as one, collector(lambda body, times: STORED) as other:
        send(burst, one.address, other.address)
    assert (one.connections, other.connections) == (3, 3)


def nobody() -> tuple[str, int]:
    """An address at which nothing listens."""
    with socket.create_server(("127.0.0.1", 0)) as server:
        return "127.0.0.1", server.getsockname()[1]


def test_an_unreachable_collector_is_skipped() -> None:
    burst = burst_of(300)
    with collector(lambda body, times: STORED) as alive:
        tally = send(burst, nobody(), alive.address)
    assert len(ids_of(burst, tally, ACKED)) == 300


def test_without_any_collector_the_error_has_the_tried_addresses() -> None:
    address = nobody()
    with pytest.raises(PrimetimeError, match=f"no collector responds at 127.0.0.1:{address[1]}"):
        worker_pool.send(burst_of(100), [address], lambda text: None)


def test_several_processes_send_each_update_once(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(worker_pool, "processes", lambda plan, cpus: 2)
    burst = burst_of(1005)
    with collector(by_request(burst, {9: REFUSAL, 10: BUSY})) as server:
        tally = worker_pool.send(burst, [server.address], lambda text: None)
    assert ids_of(burst, tally, ACKED) == server.acknowledged
    assert len(server.acknowledged) == 995
    assert tally.outcomes[9] == REFUSED
    assert (sum(tally.per_second), sum(tally.latencies.values()), tally.resends) == (995, 100, 1)
    assert all(tally.outcomes[request] == ACKED for _, request in tally.latest)


PROGRAM = """
import sys
from primetime.shows.rehearsal import worker_pool
from primetime.shows.rehearsal.plan import Burst, Plan

port, connections = map(int, sys.argv[1:])
burst = Burst("01M7YFS0TCSDYY42QP", Plan("quiz", 2000, 0.1, connections=connections))
worker_pool.send(burst, [("127.0.0.1", port)], lambda text: None)
"""


def wait_for_a_request(server: Collector) -> None:
    wait_for(lambda: bool(server.came), "a request")


def unanswered_process(server: Collector) -> subprocess.Popen[str]:
    """A generator process whose requests are never answered."""
    process = worker_pool._Process(worker_pool.this_machine())
    process.send_line(WorkerAssignment(burst_of(100), [server.address], 4).to_json())
    assert process.read_line() == "4\n"
    process.send_line(repr(time.monotonic()))
    wait_for_a_request(server)
    return process.child


def test_a_generator_ends_with_the_process_that_started_it() -> None:
    with collector(lambda body, times: SILENCE) as server, unanswered_process(server) as process:
        assert process.stdin
        process.stdin.close()
        assert process.wait(timeout=TIMEOUT_S) == 1


def test_a_shell_s_limit_of_open_files_does_not_limit_the_connections() -> None:
    with collector(lambda body, times: STORED) as server:
        command = f"ulimit -Sn 64; exec {sys.executable} -c {shlex.quote(PROGRAM)} {server.address[1]} 100"
        subprocess.run(["bash", "-c", command], check=True, timeout=TIMEOUT_S)
    assert server.connections == 100


def test_ctrl_c_ends_all_processes() -> None:
    with collector(lambda body, times: SILENCE) as server:
        command = [sys.executable, "-c", PROGRAM, str(server.address[1]), "4"]
        process = subprocess.Popen(command, stderr=subprocess.PIPE, start_new_session=True)
        wait_for_a_request(server)
        process.send_signal(signal.SIGINT)  # to the starter alone, as a service manager would
        process.communicate(timeout=TIMEOUT_S)
        with pytest.raises(ProcessLookupError):
            os.killpg(process.pid, 0)
