"""A reload applies shows, polls, certificates and the keys of tokens, and closes no connection."""

import http.client
import os
import signal
import ssl
from contextlib import ExitStack, closing

import pytest

from bench.ports import free_port
from primetime.certificates import own_authority, serving
from tests.support.servers.collector_server import SHOW, TIMEOUT_S, VIEWER, collector, compact, event
from tests.support.servers.tokens import by_python, post
from tests.support.waiting import wait_for

PHONES = 20  # so that both workers have some


def connect_phones(stack, server, context=None):
    """Open connections that fail, instead of connecting again, once the collector has closed them."""
    phones = []
    for _ in range(PHONES):
        if context:
            phone = http.client.HTTPSConnection("127.0.0.1", server.settings.https_port, context=context)
        else:
            phone = http.client.HTTPConnection("127.0.0.1", server.settings.port)
        phone.timeout = TIMEOUT_S
        phone.connect()
        phone.auto_open = False
        phones.append(stack.enter_context(closing(phone)))
    return phones


def send(phones, show=SHOW, **headers):
    statuses = set()
    for phone in phones:
        phone.request("POST", "/events", compact([event(show=show)]), headers)
        response = phone.getresponse()
        response.read()
        statuses.add(response.status)
    return statuses


def edit_shows(server, old, new):
    file = server.root / "shows.lua"
    assert old in file.read_text()
    file.write_text(file.read_text().replace(old, new))


def test_open_connections_can_send_to_a_new_show_and_not_to_a_removed_one():
    with collector(workers=2) as server, ExitStack() as stack:
        phones = connect_phones(stack, server)
        assert (send(phones, "gala"), send(phones)) == ({400}, {204})
        edit_shows(server, SHOW, "gala")
        assert server.reload() == ""
        assert (send(phones), send(phones, "gala")) == ({400}, {204})
        assert len(server.stored()) == 2 * PHONES and "[error]" not in server.log.read_text()


def test_open_connections_can_read_answers_on_a_page_of_a_new_origin_and_not_of_a_removed_one():
    def allowed(origin):
        [phone, *_] = phones
        phone.request("POST", "/events", compact([event()]), {"Origin": origin})
        with phone.getresponse() as response:
            return response.getheader("Access-Control-Allow-Origin")

    old, new = "https://old.example.test", "https://new.example.test"
    with collector(origins=(old,)) as server, ExitStack() as stack:
        phones = connect_phones(stack, server)
        assert (allowed(old), allowed(new)) == (old, None)
        edit_shows(server, old, f"{new}:443")
        assert server.reload() == ""
        assert (allowed(old), allowed(new)) == (None, new)


def test_a_worker_that_replaces_a_crashed_one_has_the_reloaded_shows():
    with collector() as server:
        edit_shows(server, SHOW, "gala")
        assert server.reload() == ""
        [crashed] = server.workers()
        os.kill(crashed, signal.SIGKILL)
        wait_for(lambda: server.workers() not in ([], [crashed]) and server.is_ready(), "a new worker")
        assert server.post([event(show="gala")]).status == 204


def test_a_poll_with_more_votes_raises_the_limit_of_a_viewer():
    with collector(tokens="required", token_events=1) as server:
        edit_shows(server, "votes_per_viewer = 1", "votes_per_viewer = 3")
        assert server.reload() == ""
        token = by_python("first", SHOW, VIEWER)
        assert [post(server, token, event()).status for _ in range(4)] == [204, 204, 204, 429]


def test_open_connections_need_tokens_of_the_new_keys():
    old, new = (f"Bearer {by_python(key, SHOW, VIEWER)}" for key in ("first", "third"))
    with collector(workers=2, tokens="required") as server, ExitStack() as stack:
        phones = connect_phones(stack, server)
        assert send(phones, Authorization=old) == {204}
        (server.root / "tls/tokens.keys").write_text("third\nsecond\n")
        assert server.reload() == ""
        assert (send(phones, Authorization=new), send(phones, Authorization=old)) == ({204}, {401})


@pytest.mark.parametrize("handshake_wait_ms", [0, 60_000])
def test_new_connections_get_a_new_certificate_with_its_chain_and_open_ones_stay(tmp_path, handshake_wait_ms):
    settings = {"certificate": "given", "https_port": free_port(), "handshake_wait_ms": handshake_wait_ms}
    with collector(workers=2, **settings) as server, ExitStack() as stack:
        old_trust = ssl.create_default_context(cafile=server.root / "authority/certificate.pem")
        phones = connect_phones(stack, server, old_trust)
        issued = own_authority.authority(tmp_path).issue(["127.0.0.1"], 2)
        (server.root / "tls/certificate.pem").write_text(issued + (tmp_path / "certificate.pem").read_text())
        assert server.reload() == ""
        new_trust = ssl.create_default_context(cafile=tmp_path / "certificate.pem")
        assert send([*phones, *connect_phones(stack, server, new_trust)]) == {204}
        assert len(serving.served_chain("127.0.0.1", server.settings.https_port)) == issued.count("BEGIN CERT") + 1


def test_a_file_that_cannot_be_used_is_named_and_its_earlier_content_stays(tmp_path):
    with collector(certificate="given", https_port=free_port()) as server, ExitStack() as stack:
        pem = server.root / "tls/certificate.pem"
        other = own_authority.authority(tmp_path).issue(["127.0.0.1"], 2)
        pem.write_text((tmp_path / "certificate.pem").read_text() + other)
        assert "certificate.pem is not that of its certificate" in server.reload()
        edit_shows(server, "return {", "return")
        assert "shows.lua" in server.reload()
        trust = ssl.create_default_context(cafile=server.root / "authority/certificate.pem")
        assert send(connect_phones(stack, server, trust)) == {204}
