"""Failures that neither input nor strace can cause at one place. They are added to the collector's copy of its Lua."""

import gzip
import socket
import ssl
import time
from collections.abc import Iterator
from pathlib import Path

import pytest

from bench.ports import free_port
from primetime.verify.prometheus_text import samples
from tests.support.servers.collector_server import TIMEOUT_S, Server, collector, compact, event
from tests.support.system_calls import traced
from tests.support.waiting import wait_for

FAILS, RAISES = 'return nil, "injected", 5', 'error("injected")'
BLOCKS = 'while is_on() do os.execute("sleep 0.05") end'
# Follows `local LIBRARY = require ...`, so it affects the calls of one module only.
WRAPPER = """
local REAL, SWITCH = {library}, "{switch}"
local function is_on() local file = io.open(SWITCH) return file and file:close() end
{library} = setmetatable({{ {function} = function(first, ...)
    if is_on() and tostring(first):find("{argument}") then {effect} end
    return REAL.{function}(first, ...)
end }}, {{ __index = REAL }})
"""


@pytest.fixture
def server() -> Iterator[Server]:
    with collector(segment_filled_mb=0) as running:
        yield running


def edit(server: Server, module: str, old: str, new: str) -> None:
    """Stop the collector, and change one of its modules."""
    server.stop()
    file = server.root / "lua" / "collector" / f"{module}.lua"
    assert file.read_text().count(old) == 1
    file.write_text(file.read_text().replace(old, new))


def inject(server: Server, module: str, call: str, effect: str = FAILS, argument: str = "") -> Path:
    """Give a module's calls an `effect` while the returned file exists. `argument` is a pattern for their first one."""
    (library, function), switch = call.split("."), server.root / "switch"
    line = f'local {library} = require "collector.{library}"'
    wrapper = WRAPPER.format(library=library, function=function, switch=switch, effect=effect, argument=argument)
    edit(server, module, line, line + wrapper)
    return switch


def metrics(server: Server) -> dict[str, float]:
    found = samples("127.0.0.1", server.settings.metrics_port)
    return {name.removeprefix("primetime_collector_"): value for name, value in found.items()}


def is_refused(server: Server, cause: str) -> bool:
    try:
        answer = server.post([event()])
    except ConnectionError:  # it is still starting
        return False
    assert answer.status == 503
    return cause in answer.text


def assert_recovers(server: Server, switch: Path) -> None:
    switch.unlink()
    last = event()
    wait_for(lambda: server.post([last]).status == 204, "the disk to be used again")
    assert [(segment.number, segment.events) for segment in server.segments()] == [(1, [compact(last)])]


@pytest.mark.parametrize(
    ("module", "call", "effect", "argument"),
    [
        pytest.param("slot", "posix.link", FAILS, "", id="publishing the spool's identity"),
        pytest.param("slot", "posix.open", FAILS, "spool.ulid$", id="opening the lock"),
        pytest.param("slot", "posix.open", FAILS, "spool.places$", id="marking the slot as used"),
        pytest.param("slot", "posix.random", RAISES, "", id="an error in a thread"),
        pytest.param("keeper", "disk.call", RAISES, "", id="an error in the keeper"),
        pytest.param("survey", "posix.names", FAILS, "", id="measuring the spool"),
    ],
)
def test_a_new_spool_takes_no_events_until_a_failure_has_passed(
    server: Server, module: str, call: str, effect: str, argument: str
) -> None:
    switch = inject(server, module, call, effect, argument)
    for path in server.spool.iterdir():
        path.unlink()
    switch.touch()
    server.launch()
    wait_for(lambda: is_refused(server, "injected"), "a refusal with its cause")
    assert not server.segments()
    assert_recovers(server, switch)


def test_a_number_that_cannot_be_taken_back_after_a_crash_leaves_no_gap(server: Server) -> None:
    switch = inject(server, "slot", "posix.rename")
    server.start()
    server.kill()
    (server.spool / "w00.number.new").rename(server.spool / "w00.number")  # the last step before the segment appears
    switch.touch()
    server.launch()
    wait_for(lambda: "spool: injected" in server.log.read_text(), "the failure")
    assert server.post([event()]).status == 503
    assert_recovers(server, switch)


def test_a_spool_that_was_never_measured_is_not_reported_as_empty(server: Server) -> None:
    switch = inject(server, "lookout", "disk.look")
    switch.touch()
    server.start()
    assert "spool_budget_bytes" in metrics(server) and "spool_segments" not in metrics(server)
    switch.unlink()
    wait_for(lambda: "spool_segments" in metrics(server), "the first measurement")


@pytest.mark.parametrize("wait_s", ["config.deadline_s", pytest.param("0.0005", id="less than a timer can wait")])
def test_events_do_not_wait_for_a_segment_beyond_their_deadline(wait_s: str) -> None:
    with collector(segment_filled_mb=0, commit_deadline_ms=200) as server:
        edit(server, "committer", "busy_since + config.deadline_s", f"busy_since + {wait_s}")
        server.start()
        switch = inject(server, "segment", "posix.lock", BLOCKS)
        switch.touch()
        server.launch()
        try:
            wait_for(
                lambda: is_refused(server, "the disk is slow") and metrics(server)["commit_failures_total"] > 0,
                "the committer to give up",
            )
        finally:
            switch.unlink()
        wait_for(lambda: server.post([event()]).status == 204, "the disk to be used again")


def test_a_body_that_zlib_cannot_start_to_unpack_may_be_sent_again(server: Server) -> None:
    edit(server, "encoding", "GZIP_ONLY, FINISH, STREAM_END = 31,", "GZIP_ONLY, FINISH, STREAM_END = 99,")
    server.start()
    answer = server.post(gzip.compress(compact([event()])))
    assert (answer.status, answer.text) == (503, "no memory to unpack the body: send the same bytes again\n")
    assert server.stored() == []


def test_a_connection_beyond_the_declared_open_files_is_served_without_a_deadline() -> None:
    body = compact([event()])
    with collector(segment_filled_mb=0, open_files=3, body_deadline_s=0) as server, server.connect() as phone:
        phone.sendall(b"POST /events HTTP/1.1\r\nHost: x\r\nContent-Length: %d\r\n\r\n[" % len(body))
        time.sleep(1.2)  # overdue bodies are looked for once a second
        phone.sendall(body[1:])
        assert phone.recv(100).startswith(b"HTTP/1.1 204")


def test_a_phone_whose_waiting_time_is_unknown_is_admitted() -> None:
    def handshake() -> str | None:
        context = ssl.create_default_context(cafile=str(server.root / "authority" / "certificate.pem"))
        plain = socket.create_connection(("127.0.0.1", server.settings.https_port), TIMEOUT_S)
        with context.wrap_socket(plain, server_hostname="127.0.0.1") as phone:
            return phone.version()

    with collector(segment_filled_mb=0, certificate="own", https_port=free_port()) as server:
        with traced(server.spool, pid=server.workers()[0], fail="getsockopt"):
            assert handshake() == "TLSv1.3"
        edit(server, "admission", "C.ssl_of_request(base.get_request(), problem)", "nil")
        server.start()
        assert handshake() == "TLSv1.3"
