"""The collector spools client reports of one exact form, apart from events, their counts and their limits."""

from collections.abc import Iterator
from contextlib import contextmanager
from typing import Any

import pytest

from primetime.data.storage.spool.client_report import DEVICES, parse
from primetime.data.storage.spool.directory import Spool
from primetime.verify.prometheus_text import samples
from tests.support.client_reports import line, report
from tests.support.servers.collector_server import Server, collector, compact, event
from tests.support.servers.tokens import by_python, post
from tests.support.waiting import wait_for

GOOD = [
    *({"device": device} for device in DEVICES),
    {"version": "a" * 32, "device": "computer", "acked": [999] * 8, "retries": 999, "refusals": 999, "errors": 999},
    {"version": "2.4.1-rc_1+b7"},
]
BAD = [
    *({"version": version} for version in ("a" * 33, "", "1 0", "(other)", "-1", 'a"b', "é", "a,b", "a/b")),
    *({"errors": errors} for errors in (1000, -1, 1.5, "a text", None)),
    *({"acked": [0] * length} for length in (7, 9)),
    {"device": "watch"},
    {"user": "ann"},
]


@contextmanager
def with_shipper(**settings: Any) -> Iterator[Server]:
    """A collector that has noticed a shipper. It has one report in its spool."""
    with collector(**settings) as server:
        Spool(server.spool).declare_format()
        token = by_python("first", "news", "first-viewer")
        wait_for(lambda: signed(server, token) == 204, "the collector accepts reports")
        yield server


def signed(server: Server, token: str) -> int:
    return server.request("POST", f"/events?t={token}", report()).status


@pytest.fixture(scope="module")
def server() -> Iterator[Server]:
    with with_shipper() as found:
        yield found


@pytest.mark.parametrize("changes", GOOD + BAD, ids=str)
def test_collector_and_shipper_accept_the_same_reports(server: Server, changes: dict[str, Any]) -> None:
    is_good = changes in GOOD
    assert server.post(report(**changes)).status == (204 if is_good else 400)
    assert (line(**changes) in server.stored()) == is_good == (parse(line(**changes)) is not None)


def test_a_report_beside_an_event_is_refused(server: Server) -> None:
    parts = report()[1:-1], compact(event())
    assert [server.post(b"[%b,%b]" % order).status for order in (parts, parts[::-1])] == [400, 400]
    assert parts[1] not in server.stored()


def test_an_event_cannot_pass_for_a_report(server: Server) -> None:
    disguised = compact({"report": 1, "version": "1.0", **event()})
    assert server.post(b"[\t%b]" % disguised).status == server.post(b"[%b]" % disguised).status == 204
    assert server.stored().count(disguised) == 2


def test_a_report_is_refused_while_the_shipper_would_take_it_for_a_dead_letter() -> None:
    with collector() as server:
        (server.spool / "spool.P2").touch()  # as version 0.2.0 does
        wait_for(lambda: "primetime_collector_spool_bytes" in samples("127.0.0.1", server.settings.metrics_port))
        answer = server.post(report())
        assert (answer.status, "too old" in answer.text, server.stored()) == (503, True, [])


def test_reports_are_not_counted_as_accepted_events() -> None:
    with with_shipper() as server:
        sent = event()
        assert server.post([sent]).status == 204
        name = "primetime_collector_event_bytes_total"

        def after_both() -> dict[str, float] | None:
            found = samples("127.0.0.1", server.settings.metrics_port)
            return found if found['primetime_collector_requests_total{route="events",code="204"}'] == 2 else None

        found = wait_for(
            lambda: (now := after_both()) and now[name] and now["primetime_collector_events_total"] and now
        )
        assert (found["primetime_collector_events_total"], found[name]) == (1, len(compact(sent)) + 1)


def test_with_tokens_a_report_needs_one_and_has_a_limit_of_its_own() -> None:
    with with_shipper(tokens="required", token_events=1) as server:
        ann = by_python("first", "quiz-20261121", "ann")
        assert server.post(report()).status == 401
        assert signed(server, ann) == 204
        wait_for(lambda: signed(server, ann) == 429, "the limit of reports")
        assert post(server, ann, event(user="ann")).status == 204
        assert not any(b"ann" in stored for stored in server.stored()[:-1])


def test_with_marked_tokens_a_report_is_never_an_unverified_event() -> None:
    with with_shipper(tokens="marked") as server:
        assert server.post(report()).status == 204
        assert server.stored() == [line(), line()]
        assert not any(segment.unverified for segment in server.segments())
