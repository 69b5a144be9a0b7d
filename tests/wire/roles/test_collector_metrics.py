"""The collector's metrics agree with the requests, summed over all workers. The public port serves no metrics."""

import http.client
import os
import signal
import time
from contextlib import closing
from dataclasses import replace

from primetime.agents.shipper.poll_publisher import answer_line
from primetime.core.poll_spec import PollSpec
from primetime.core.shows.viewer_tokens import sign_token
from primetime.data.storage.polls.records import Mark, Poll
from primetime.data.storage.spool.directory import ANSWERS_FILE
from primetime.data.storage.tables import probe
from primetime.shows.flow import poll_gains
from primetime.shows.rehearsal.show_names import CHECK
from primetime.verify.prometheus_text import read
from tests.support.servers.collector_server import TIMEOUT_S, Server, collector, compact, event, new_id
from tests.support.shipping import Writer
from tests.support.shipping import event as shipped
from tests.support.waiting import wait_for


def read_samples(server: Server, within_s: float = TIMEOUT_S, path: str = "/metrics") -> dict[str, float]:
    """Every sample, by its name without the common beginning."""
    connection = http.client.HTTPConnection("127.0.0.1", server.settings.metrics_port, timeout=within_s)
    connection.request("GET", path)
    answer = connection.getresponse()
    found = read(answer.read().decode())
    connection.close()
    assert (answer.status, answer.getheader("Content-Type")) == (200, "text/plain; version=0.0.4")
    return {name.removeprefix("primetime_collector_"): value for name, value in found.items()}


def wait_until_told(server: Server, expected: dict[str, float]) -> dict[str, float]:
    """What is told, once it has these samples: a worker tells what it has counted a few times a second."""
    found: dict[str, float] = {}

    def as_expected() -> bool:
        found.update(read_samples(server))
        return expected.items() <= found.items()

    wait_for(as_expected, f"{expected} among what is told")
    return found


def requests(route: str, code: int) -> str:
    return f'requests_total{{route="{route}",code="{code}"}}'


def test_events_and_requests_are_counted_over_all_workers() -> None:
    with collector(workers=2) as server:
        for _ in range(30):  # each on a connection of its own, which either worker takes
            assert server.post([event(), event(), event()]).status == 204
        expected = {requests("events", 204): 30, "events_total": 90, "commit_events_count": 30, "commit_events_sum": 90}
        found = wait_until_told(server, expected)
        assert found["event_bytes_total"] == sum(len(stored) + 1 for stored in server.stored())
        assert found["commit_seconds_count"] == 30
        assert found['commit_events_bucket{le="1"}'] == 0
        assert found['commit_events_bucket{le="3"}'] == found['commit_events_bucket{le="+Inf"}'] == 30
        assert {segment.worker for segment in server.segments()} == {0, 1}


def test_what_is_refused_is_counted_by_route_and_status() -> None:
    with collector() as server:
        refused = server.post(b"[{}]"), server.get("/e?id=1"), server.get("/nothing"), server.get("/events")
        assert [answer.status for answer in refused] == [400, 400, 404, 405]
        assert server.post(b"[" + b" " * 300_000 + b"]").status == 413
        assert server.exchange(b"nonsense\r\n\r\n").startswith(b"HTTP/1.1 400 ")
        assert server.exchange(b"GET /e?" + b"x" * 9000 + b" HTTP/1.1\r\nHost: c\r\n\r\n").startswith(b"HTTP/1.1 414 ")
        expected = {
            requests("events", 400): 1,
            requests("events", 405): 1,
            requests("events", 413): 1,
            requests("beacon", 400): 1,
            requests("other", 404): 1,
            requests("other", 400): 1,
            requests("other", 414): 1,
            "events_total": 0,
        }
        wait_until_told(server, expected)


def test_a_preflight_is_counted_and_a_body_that_never_came_is_not() -> None:
    asks = {"Origin": "https://vote.example.org", "Access-Control-Request-Method": "POST"}
    with collector(origins=("*",), client_timeout_s=1) as server:
        assert server.request("OPTIONS", "/events", **asks).status == 204
        assert server.exchange(b"POST /events HTTP/1.1\r\nHost: c\r\nContent-Length: 9\r\n\r\n[") == b""
        assert server.request("OPTIONS", "/e", **asks).status == 204
        found = wait_until_told(server, {requests("beacon", 204): 1})
        assert found[requests("events", 204)] == 1
        assert sum(value for name, value in found.items() if name.startswith('requests_total{route="events"')) == 1


def test_a_beacon_is_one_event() -> None:
    with collector() as server:
        answer = server.get("/e?id=01ARZ3NDEKTSV4RRFFQ69G5FAV&show=news&pos_ms=0")
        assert answer.status == 204
        wait_until_told(server, {requests("beacon", 204): 1, "events_total": 1})


def test_a_restart_resets_the_counters_and_a_reload_does_not() -> None:
    with collector() as server:
        assert server.post([event()]).status == 204
        began = wait_until_told(server, {"events_total": 1})["start_time_seconds"]
        before = server.workers()
        assert server.process
        server.process.send_signal(signal.SIGHUP)
        wait_for(lambda: not set(before) & set(server.workers()), "workers of the new configuration")
        assert server.post([event()]).status == 204
        assert wait_until_told(server, {"events_total": 2, "ready": 1})["start_time_seconds"] == began
        server.stop()
        server.start()
        assert wait_until_told(server, {"events_total": 0, "ready": 1})["start_time_seconds"] > began


def test_counts_of_a_stopping_worker_are_included() -> None:
    with collector(workers=1, shutdown_timeout_s=60, client_timeout_s=60) as server:
        body = compact([event()])
        with server.connect() as connection:
            connection.sendall(b"POST /events HTTP/1.1\r\nHost: c\r\nContent-Length: %d\r\n\r\n" % len(body))
            wait_for(lambda: read_samples(server)['connections{state="writing"}'] == 2, "it and who asks")
            before = server.workers()
            assert server.process
            server.process.send_signal(signal.SIGHUP)
            wait_for(lambda: set(server.workers()) - set(before), "a new worker beside the old one")
            wait_for(server.is_ready, "the new worker to be ready")
            connection.sendall(body)
            status = int(connection.recv(65536).split()[1])
        wait_until_told(server, {requests("events", status): 1})


def is_missed(server: Server) -> bool:
    """Whether one of its workers is; that very one may be given the question, and never answer."""
    try:
        return read_samples(server, within_s=1)["ready"] == 0
    except TimeoutError:
        return False


def test_a_blocked_worker_is_not_ready() -> None:
    with collector(workers=2) as server:
        wait_until_told(server, {"ready": 1})
        stuck = server.workers()[1]
        os.kill(stuck, signal.SIGSTOP)
        try:
            wait_for(lambda: is_missed(server), "the stuck worker to be missed")
        finally:
            os.kill(stuck, signal.SIGCONT)
        wait_until_told(server, {"ready": 1})


def test_a_collector_that_drains_is_not_ready() -> None:
    with collector() as server:
        wait_until_told(server, {"ready": 1})
        (server.root / "run" / "draining").touch()
        wait_until_told(server, {"ready": 0})
        assert server.post([event()]).status == 503
        assert server.get("/e?id=01ARZ3NDEKTSV4RRFFQ69G5FAV&show=news&pos_ms=0").status == 503
        wait_until_told(server, {requests("events", 503): 1, requests("beacon", 503): 1})


def test_the_metrics_of_the_spool_s_size_and_age_are_right() -> None:
    with collector() as server:
        found = wait_until_told(server, {"spool_segments": 0, "spool_oldest_seconds": 0})
        assert found["spool_budget_bytes"] == server.settings.spool_budget_mb * 2**20
        sent = time.time()
        assert server.post([event()]).status == 204
        first = wait_until_told(server, {"spool_segments": 1})
        assert 0 <= first["spool_oldest_seconds"] <= time.time() - sent + 0.001
        later = wait_for(lambda: (now := read_samples(server))["spool_oldest_seconds"] > 1 and now, "it to grow older")
        assert later["spool_oldest_seconds"] <= time.time() - sent + 0.001
        # the open segment and the next one, each with its reserved space
        assert 2 * 2**20 <= later["spool_bytes"] < 3 * 2**20
        assert later["spool_looked_timestamp_seconds"] > sent
        (segment,) = server.spool.glob("*.open")
        segment.unlink()  # as the shipper would
        wait_until_told(server, {"spool_segments": 0, "spool_oldest_seconds": 0})


def test_the_oldest_event_is_found_among_all_writers_and_behind_a_segment_without_any() -> None:
    with collector() as server:
        now_ms = time.time_ns() // 1_000_000
        for worker, number, age_s in ((10, 1, None), (10, 2, 900), (10, 3, 10), (11, 7, 100)):
            writer = Writer(server.spool, number, worker)
            if age_s is not None:
                writer.write(shipped(number), received_ms=now_ms - age_s * 1000)
            writer.seal().chmod(0o644)
        found = wait_until_told(server, {"spool_segments": 4})
        assert 900 <= found["spool_oldest_seconds"] <= 900 + time.time() - now_ms / 1000 + 0.001


def test_connections_are_counted() -> None:
    with collector() as server:
        before = read_samples(server)["connections_accepted_total"]
        with server.connect(), server.connect():
            found = wait_for(
                lambda: (now := read_samples(server))["connections_accepted_total"] >= before + 3 and now, "two more"
            )
        assert found['connections{state="reading"}'] + found['connections{state="waiting"}'] >= 2
        assert (found["connections_dropped_total"], found["connections_limit"]) == (0, 512)


def test_the_public_port_serves_no_metrics() -> None:
    with collector() as server:
        assert [server.get(path).status for path in ("/metrics", "/metrics/", "/-/metrics")] == [404] * 3


def test_invalid_requests_are_counted_by_reason_and_open_polls_have_their_votes() -> None:
    mark = Mark(at_ms=1, spec=PollSpec({'a":7,': "", "b": ""}, '"votes":{"c":9}'), by="a test")
    opened = Poll("quiz", 'Größe "a\\b" 5%41+\n\u2028', mark.spec, mark)
    lines = [answer_line(poll, {'a":7,': 2, "b": 3}, 1, 9) for poll in (opened, replace(opened, name="x", closed=mark))]
    with collector() as server:
        (server.spool / ANSWERS_FILE).write_text("".join(lines))
        for body in ([event(show="undeclared")], [event(show="undeclared")], b"[{}]"):
            assert server.post(body).status == 400
        expected = {'invalid_requests_total{reason="show"}': 2, 'invalid_requests_total{reason="format"}': 1}
        label = r"Größe \"a\\b\" 5%41+\n" + "\u2028"
        found = wait_until_told(server, expected | {f'open_poll_votes{{show="quiz",poll="{label}"}}': 5})
        assert sum(name.startswith("open_poll_votes") for name in found) == 1


def test_status_marks_an_open_rehearsal() -> None:
    spec = PollSpec({"a": ""})
    openings = {"final": Mark(1, spec, rehearsal=True), "semi": Mark(1, spec)}
    polls = [Poll("quiz", name, spec, mark, marks=(("opened", mark),)) for name, mark in openings.items()]
    with collector() as server:
        (server.spool / ANSWERS_FILE).write_text("".join(answer_line(poll, {"a": 2}, 1, 9) for poll in polls))
        found = wait_until_told(server, {'open_poll_rehearsal{show="quiz",poll="final"}': 1})
    page = {f"primetime_collector_{name}": value for name, value in found.items()}
    names = [poll.name for poll in poll_gains.read([(page, page)])]
    assert names == ["poll final of quiz (a rehearsal)", "poll semi of quiz"]


def test_refusals_are_counted_for_declared_shows_and_open_polls_without_the_own_checks() -> None:
    def send(events, signed_for="news", key=b"first"):
        token = sign_token(key, signed_for.encode(), b"*", int(time.time()) + 600).decode()
        return server.request("POST", f"/events?t={token}", events if type(events) is bytes else compact(events)).status

    def vote(show, poll="Größe", **more):
        return [event(show=show, type="vote", data={"poll": poll, "choice": "a"}, **more)]

    mark = Mark(at_ms=1, spec=PollSpec({"a": ""}))
    with collector(tokens="required") as server:
        (server.spool / ANSWERS_FILE).write_text(answer_line(Poll("news", "Größe", mark.spec, mark), {"a": 0}, 1, 9))
        wait_for(lambda: server.get("/polls/news/Gr%C3%B6%C3%9Fe").status == 200, "the poll is open")
        assert send(f"{CHECK}}}]".encode()) == send([event(show="news", pos_ms=-1)]) == 400
        assert send(vote("news", pos_ms=-1)) == send(vote("nwes"), "nwes") == send(vote("odd", "odd"), "odd") == 400
        assert send(vote("news"), key=b"other") == send(vote("odd"), "odd", b"other") == 401
        assert send(vote("news")) == send(vote("news") * 2) == send(b"[%b]" % probe.event(new_id())) == 204
        found = wait_until_told(server, {requests("events", 400): 4, requests("other", 400): 1, "events_total": 4})
        assert {name: value for name, value in found.items() if "show=" in name and value} == {
            'show_events_total{show="news"}': 3,
            'show_refusals_total{show="news",reason="format"}': 2,
            'show_refusals_total{show="news",reason="wrong"}': 1,
            'refused_votes_total{show="news",poll="Größe",reason="format"}': 1,
            'refused_votes_total{show="news",poll="Größe",reason="show"}': 1,
        }
        wait_for(lambda: read_samples(server).get("spool_bytes", 0) >= 2 << 20, "two segments are reserved")
        assert read_samples(server)["spool_sealed_bytes"] < 100_000


def test_the_earlier_page_is_far_enough_behind_for_a_rate() -> None:
    def read_both():
        pages = [read_samples(server, path=path) for path in ("/metrics?earlier", "/metrics")]
        return tuple({f"primetime_collector_{name}": value for name, value in page.items()} for page in pages)

    def has_earlier_page():
        connection = http.client.HTTPConnection("127.0.0.1", server.settings.metrics_port, timeout=TIMEOUT_S)
        with closing(connection):
            connection.request("GET", "/metrics?earlier")
            return connection.getresponse().status == 200

    with collector(workers=1) as server:
        wait_for(has_earlier_page, "an earlier page")
        assert server.post([event()]).status == 204
        assert poll_gains.are_apart(read_both())
        wait_for(lambda: read_both()[0]["primetime_collector_events_total"] == 1, "the event on the earlier page")
