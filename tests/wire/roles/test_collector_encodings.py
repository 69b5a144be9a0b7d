"""Compressed bodies are accepted, and an unreadable body is refused with the right reason."""

import gzip
import zlib
from collections.abc import Iterator

import pytest

from tests.support.servers.collector_server import Server, collector, compact, event

MOST = 256 * 1024


@pytest.fixture(scope="module")
def server() -> Iterator[Server]:
    with collector() as found:
        yield found


def packed(size: int) -> bytes:
    """A valid batch of so many bytes, compressed."""
    body = compact([event(data={"x": ""})])
    return gzip.compress(body.replace(b'"x":""', b'"x":"%s"' % (b"a" * (size - len(body)))))


def test_a_gzip_body_stores_what_is_inside(server: Server) -> None:
    sent = [event(), event()]
    body = gzip.compress(compact(sent))
    assert server.request("POST", "/events", body, **{"Content-Encoding": "gzip"}).status == 204
    assert {compact(each) for each in sent} <= set(server.stored())


def test_a_byte_order_mark_before_the_array_means_nothing(server: Server) -> None:
    sent = event()
    assert server.post(b"\xef\xbb\xbf" + compact([sent])).status == 204
    assert compact(sent) in server.stored()


def test_the_limit_of_a_body_holds_inside_too(server: Server) -> None:
    assert server.post(packed(MOST)).status == 204
    refused = server.post(packed(MOST + 1))
    assert (refused.status, refused.text) == (413, "the body is larger than 256 KiB when it is unpacked\n")
    assert server.post(gzip.compress(bytes(100 * MOST))).status == 413


@pytest.mark.parametrize(
    ("body", "encoding", "status", "sentence"),
    [
        (gzip.compress(compact([event()]))[:-9], "gzip", 400, "the body begins as gzip and is cut short or damaged"),
        (gzip.compress(b"[]") + b"x", "gzip", 400, "something follows the end of the body's gzip data"),
        (b"{}", "gzip", 400, "the body is not gzip, and its Content-Encoding says so"),
        (zlib.compress(b"[]"), "deflate", 415, "a body may be compressed by gzip, and by nothing else"),
        (b"\x0b\x02\x80[]\x03", "br", 415, "a body may be compressed by gzip, and by nothing else"),
        ("[]".encode("utf-16"), "identity", 400, "the body is not UTF-8: it looks like UTF-16 or UTF-32"),
        (b"{}", "identity", 400, "the body is not a JSON array of events"),
    ],
    ids=["cut short", "something follows", "not gzip", "deflate", "brotli", "UTF-16", "no array"],
)
def test_each_refusal_names_its_real_cause(
    server: Server, body: bytes, encoding: str, status: int, sentence: str
) -> None:
    answer = server.request("POST", "/events", body, **{"Content-Encoding": encoding})
    assert (answer.status, answer.text) == (status, f"{sentence}\n")


def test_a_too_long_header_is_distinguished_from_too_many_headers(server: Server) -> None:
    answer = server.request("POST", "/events", compact([event()]), Cookie="a" * 9000)
    assert (answer.status, answer.text) == (
        431,
        "a header is longer than 8 KiB, or all of them are longer than 32 KiB\n",
    )
