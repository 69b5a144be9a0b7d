"""Web pages of declared origins may send events; others cannot read any answer."""

from collections.abc import Iterator

import pytest

from tests.support.servers.collector_server import Server, collector, compact, event

ORIGIN, OTHER = "https://vote.example.org", "https://elsewhere.example.org"

ASKED = "Content-Type, Content-Encoding, Authorization"


@pytest.fixture(scope="module")
def server() -> Iterator[Server]:
    with collector(origins=(ORIGIN, "capacitor://localhost", "https://tv.example.org:443")) as running:
        yield running


@pytest.fixture(scope="module")
def closed() -> Iterator[Server]:
    with collector() as running:
        yield running


@pytest.mark.parametrize(("path", "method"), [("/events", "POST"), ("/e", "GET")])
def test_a_preflight_of_a_declared_origin_is_answered(server: Server, path: str, method: str) -> None:
    answer = server.request("OPTIONS", path, Origin=ORIGIN, **{"Access-Control-Request-Method": method})
    assert (answer.status, answer.headers["Access-Control-Allow-Origin"]) == (204, ORIGIN)
    assert answer.headers["Access-Control-Allow-Methods"] == method
    assert (answer.headers["Access-Control-Allow-Headers"], answer.headers["Vary"]) == (ASKED, "Origin")


@pytest.mark.parametrize("origin", [ORIGIN, "capacitor://localhost", "https://tv.example.org"])
@pytest.mark.parametrize("path", ["/events", "/e", "/live", "/ready"])
def test_a_declared_origin_may_send_its_own_headers_and_credentials(server: Server, origin: str, path: str) -> None:
    asked = "baggage,content-type,traceparent"
    answer = server.request("OPTIONS", path, Origin=origin, **{"Access-Control-Request-Headers": asked})
    assert (answer.status, answer.headers["Access-Control-Allow-Headers"]) == (204, asked)
    for headers in (answer.headers, server.request("GET", path, Origin=origin).headers):
        assert (headers["Access-Control-Allow-Origin"], headers["Access-Control-Allow-Credentials"]) == (origin, "true")


def test_any_page_may_read_polls_with_its_own_headers(closed: Server) -> None:
    asked = {"Origin": OTHER, "Access-Control-Request-Headers": "traceparent"}
    headers = closed.request("OPTIONS", "/polls/quiz/final", **asked).headers
    assert (headers["Access-Control-Allow-Origin"], headers["Access-Control-Allow-Headers"]) == ("*", "traceparent")


def test_a_preflight_of_another_origin_is_refused_in_a_sentence(server: Server) -> None:
    answer = server.request("OPTIONS", "/events", Origin=OTHER)
    assert (answer.status, answer.text) == (403, "this origin is not declared: add it to collector_origins\n")
    assert "Access-Control-Allow-Origin" not in answer.headers


def test_a_page_of_a_declared_origin_can_send_events_and_read_the_answer(server: Server) -> None:
    sent = event()
    answer = server.request("POST", "/events", compact([sent]), Origin=ORIGIN)
    assert (answer.status, answer.headers["Access-Control-Allow-Origin"]) == (204, ORIGIN)
    assert answer.headers["Vary"] == "Origin"
    assert (
        answer.headers["Access-Control-Expose-Headers"] == "Retry-After, Date, Primetime-Verified, Primetime-Received"
    )
    assert server.stored()[-1] == compact(sent)


@pytest.mark.parametrize("body", [b"nonsense", b"[" + b" " * (256 * 1024) + b"]"], ids=["400", "413"])
def test_the_page_can_also_read_a_refusal(server: Server, body: bytes) -> None:
    answer = server.request("POST", "/events", body, Origin=ORIGIN)
    assert answer.status in (400, 413)
    assert answer.headers["Access-Control-Allow-Origin"] == ORIGIN


@pytest.mark.parametrize("origin", [OTHER, "null", ORIGIN.upper(), f"{ORIGIN}.evil.example", "*", ""])
def test_a_page_of_another_origin_cannot_read_the_answer(server: Server, origin: str) -> None:
    answer = server.request("POST", "/events", compact([event(user="ann")]), Origin=origin)
    assert (answer.status, answer.headers["Vary"]) == (204, "Origin")
    assert "Access-Control-Allow-Origin" not in answer.headers


def test_by_default_no_origin_is_declared(closed: Server) -> None:
    assert closed.request("OPTIONS", "/events", Origin=ORIGIN).status == 405
    answer = closed.request("POST", "/events", compact([event()]), Origin=ORIGIN)
    assert answer.status == 204
    assert not {"Access-Control-Allow-Origin", "Vary"} & answer.headers.keys()


def test_any_origin_is_allowed_when_that_is_declared() -> None:
    with collector(origins=("*",)) as server:
        answer = server.request("POST", "/events", compact([event()]), Origin=OTHER)
    assert (answer.status, answer.headers["Access-Control-Allow-Origin"]) == (204, "*")


@pytest.mark.parametrize("path", ["/e?id=nonsense", "/e"])
@pytest.mark.parametrize("method", ["GET", "OPTIONS", "POST"])
def test_the_beacon_is_never_cached(server: Server, path: str, method: str) -> None:
    assert server.request(method, path, Origin=ORIGIN).headers["Cache-Control"] == "no-store"
