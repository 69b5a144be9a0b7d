"""Ways to try a value against a limit. A probe returns the refusal, or an empty string if the value is accepted."""

import gzip
import json
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path
from typing import Any
from unittest.mock import Mock

from primetime.agents.audience import serve
from primetime.core.errors import PrimetimeError
from primetime.data.storage.counts.encoding import encode
from primetime.data.storage.spool.segment_stream import Move
from tests.support import shipping
from tests.support.edited_topologies import EC2, LOCAL, problems, with_value
from tests.support.servers.collector_server import SHOW, Response, Server, compact, event, new_id
from tests.support.servers.tokens import by_python
from tests.support.servers.tokens import post as post_with_token


@dataclass(frozen=True)
class Place:
    """A collector, one that requires tokens, and an empty project folder."""

    collectors: Callable[[], tuple[Server, Server]]  # starts them on first use
    folder: Path

    @property
    def server(self) -> Server:
        return self.collectors()[0]

    @property
    def guarded(self) -> Server:
        return self.collectors()[1]


Probe = Callable[[Any, Place], str]


def letters(count: int) -> str:
    return "a" * count


def _same(value: Any) -> Any:
    return value


# The collector


def _refusal(answer: Response) -> str:
    return "" if answer.status == 204 else f"{answer.status} {answer.text}"


def field(name: str, build: Callable[[Any], Any] = _same) -> Probe:
    """Posts an event with this field. An accepted event must be in the spool, unchanged."""

    def probe(value: Any, place: Place) -> str:
        sent = json.dumps(event(**{name: build(value)}), ensure_ascii=False).encode()
        refusal = _refusal(place.server.post(b"[%b]" % sent))
        assert (sent in place.server.stored()) == (not refusal)
        return refusal

    return probe


def nested(levels: int) -> Any:
    """Data that gives an event this many levels."""
    return json.loads("[" * (levels - 1) + "]" * (levels - 1))


def batch(events: int, place: Place) -> str:
    return _refusal(place.server.post([event() for _ in range(events)]))


def _body(size: int) -> bytes:
    return compact([event()]).ljust(size)


def body(size: int, place: Place) -> str:
    head = b"POST /events HTTP/1.1\r\nHost: c\r\nContent-Length: %d\r\n\r\n" % size
    return _exchange(head + _body(size), place)


def unpacked_body(size: int, place: Place) -> str:
    return _refusal(place.server.post(gzip.compress(_body(size))))


def beacon_user(length: int, place: Place) -> str:
    return _refusal(place.server.get(f"/e?id={new_id()}&show={SHOW}&pos_ms=1&user={letters(length)}"))


def request_line(size: int, place: Place) -> str:
    """`size` includes the end of the line."""
    start, end = f"GET /e?id={new_id()}&show={SHOW}&pos_ms=1".encode(), b" HTTP/1.1\r\n"
    return _exchange(start.ljust(size - len(end), b"&") + end + b"Host: c\r\n\r\n", place)


def header_line(size: int, place: Place) -> str:
    start = f"GET /e?id={new_id()}&show={SHOW}&pos_ms=1 HTTP/1.1\r\nHost: c\r\n".encode()
    return _exchange(start + b"X: ".ljust(size - 2, b"x") + b"\r\n\r\n", place)


def _exchange(request: bytes, place: Place) -> str:
    status = place.server.exchange(request)[9:12].decode()
    return "" if status == "204" else status or "no answer"


def events_of_a_viewer(events: int, place: Place) -> str:
    viewer = new_id()
    token = by_python("first", SHOW, viewer)
    return _refusal(post_with_token(place.guarded, token, *(event(user=viewer) for _ in range(events))))


# The shipper


def counted(name: str, beside: bytes = b"") -> Probe:
    """Counts a vote with a `user`, `poll` or `choice` of some length. Bad JSON `beside` it forces the slow path."""

    def probe(length: int, place: Place) -> str:
        vote = shipping.vote(1, **{"user": "ann", "choice": "a", "poll": "final", name: letters(length)}, pos_ms=1)
        move = Move("", "1:0", [vote, beside] if beside else [vote])
        encode(move, "source", 1)  # the fast path is for shows that were seen before
        return "" if json.loads(encode(move, "source", 1))["polls"] else "is not counted"

    return probe


def counted_type(length: int, place: Place) -> str:
    move = Move("", "1:0", [shipping.event(0, letters(length))])
    ((_, name, _),) = json.loads(encode(move, "source", 1))["fields"]
    return "" if name == f"0:{letters(length)}" else name


# The viewers' HTTP server


def viewer_request(size: int, place: Place) -> str:
    """Sends a request in one piece. Nothing that follows a refusal may be handled."""
    transport, lookup = Mock(), Mock()
    transport.is_closing.return_value, transport.get_write_buffer_size.return_value = False, 0
    connection = serve.Connection(lookup, b"t")
    connection.connection_made(transport)
    end = b" HTTP/1.1\r\nAuthorization: Bearer t\r\n\r\n"
    connection.data_received(b"GET /viewers/".ljust(size - len(end), b"a") + end)
    connection.data_received(b"GET /viewers/b" + end)
    connection.connection_lost(None)
    assert lookup.fetch.call_count + transport.write.call_count == 1
    return "" if lookup.fetch.called else transport.write.call_args.args[0].decode()


# Topologies and other input


def local(path: str, build: Callable[[Any], Any] = _same, base: dict[str, Any] = LOCAL) -> Probe:
    return lambda value, place: problems(with_value(base, path, build(value)))


def ec2(path: str, build: Callable[[Any], Any] = _same) -> Probe:
    return local(path, build, EC2)


def query_file(size: int, place: Place) -> str:
    (place.folder / "audiences").mkdir(exist_ok=True)
    (place.folder / "audiences" / "some.sql").write_text("SELECT viewer FROM events".ljust(size))
    return problems(with_value(LOCAL, "audiences.loyal", "some.sql"))


def call(function: Callable[[Any], Any]) -> Probe:
    """Calls a function that refuses by an exception."""
    return lambda value, place: _raised(lambda: function(value))


def file(name: str, content: Callable[[Any], str | int], read: Callable[[Path], Any]) -> Probe:
    """Writes a file with a text, or with a number of zeros, and calls `read` with its path."""

    def probe(value: Any, place: Place) -> str:
        with (place.folder / name).open("w") as written:
            made = content(value)
            written.write(made) if isinstance(made, str) else written.truncate(made)
        return _raised(lambda: read(place.folder / name))

    return probe


def _raised(function: Callable[[], Any]) -> str:
    try:
        function()
    except (PrimetimeError, ValueError) as error:
        return str(error)
    return ""
