"""Input for branches of the collector that ordinary events do not take."""

import http.client
from collections.abc import Iterator

import pytest

from tests.support.servers.collector_server import SHOW, VIEWER, Server, collector, compact, event
from tests.support.servers.tokens import by_python, post


@pytest.fixture(scope="module")
def server() -> Iterator[Server]:
    with collector() as running:
        yield running


@pytest.mark.parametrize(("word", "status"), [(b"true", 204), (b"false", 204), (b"tru", 400), (b"falsy", 400)])
def test_only_whole_words_of_json_are_accepted(server: Server, word: bytes, status: int) -> None:
    sent = compact(event(data=0)).replace(b'"data":0', b'"data":' + word)
    assert server.post(b"[%b]" % sent).status == status
    assert (sent in server.stored()) == (status == 204)


def test_a_body_that_ends_inside_the_show_is_refused(server: Server) -> None:
    answer = server.post(b'[{"show":"qui')
    assert answer.status == 400 and "event 0" in answer.text


def test_metrics_are_only_read(server: Server) -> None:
    connection = http.client.HTTPConnection("127.0.0.1", server.settings.metrics_port, timeout=60)
    connection.request("POST", "/metrics")
    answer = connection.getresponse()
    connection.close()
    assert (answer.status, answer.getheader("Allow")) == (405, "GET, HEAD")


def test_the_beginning_of_a_signature_is_not_enough() -> None:
    token = by_python("first", SHOW, VIEWER)
    with collector(tokens="required") as server:
        assert [post(server, each, event()).status for each in (token, token[:-4], f"{token}AAAA")] == [204, 401, 401]
