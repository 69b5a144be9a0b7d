"""HTTPS of a collector: TLS 1.3 and 1.2, sessions that resume at any collector, and new certificates under load."""

import socket
import ssl
import threading
import time
from collections.abc import Iterator
from pathlib import Path

import pytest

from bench.ports import free_port
from primetime.certificates import own_authority
from primetime.certificates.trust import Trust
from primetime.core.errors import PrimetimeError
from primetime.shows.rehearsal import worker_pool
from primetime.shows.rehearsal.ids import new_run
from primetime.shows.rehearsal.plan import Burst, Plan
from primetime.shows.rehearsal.worker_messages import ACKED
from tests.support.servers.collector_server import SHOW, TIMEOUT_S, Server, collector, compact, event
from tests.support.waiting import wait_for


@pytest.fixture(scope="module")
def server() -> Iterator[Server]:
    with collector(certificate="given", https_port=free_port(), handshake_wait_ms=60_000) as found:
        yield found


def trusting(server: Server) -> ssl.SSLContext:
    return ssl.create_default_context(cafile=str(server.root / "authority" / "certificate.pem"))


def connect(server: Server, context: ssl.SSLContext, session: ssl.SSLSession | None = None) -> ssl.SSLSocket:
    plain = socket.create_connection(("127.0.0.1", server.settings.https_port), TIMEOUT_S)
    return context.wrap_socket(plain, server_hostname="127.0.0.1", session=session)


def post(connection: socket.socket, *events: dict[str, object]) -> bytes:
    body = compact(list(events))
    connection.sendall(b"POST /events HTTP/1.1\r\nHost: x\r\nContent-Length: %d\r\n\r\n%s" % (len(body), body))
    return connection.recv(4096)


def test_an_event_sent_over_https_is_stored(server: Server) -> None:
    sent = event()
    with connect(server, trusting(server)) as connection:
        assert connection.version() == "TLSv1.3"
        assert post(connection, sent).startswith(b"HTTP/1.1 204")
    assert compact(sent) in server.stored()


def old_phone(server: Server, ciphers: str = "DEFAULT") -> ssl.SSLContext:
    """A client whose newest version is TLS 1.2."""
    context = trusting(server)
    context.maximum_version = ssl.TLSVersion.TLSv1_2
    context.set_ciphers(ciphers)
    return context


@pytest.mark.parametrize("cipher", ["AES128-GCM-SHA256", "AES256-GCM-SHA384", "CHACHA20-POLY1305"])
def test_an_event_sent_over_tls_1_2_is_stored(server: Server, cipher: str) -> None:
    sent = event()
    with connect(server, old_phone(server, f"ECDHE-ECDSA-{cipher}")) as connection:
        assert connection.version() == "TLSv1.2"
        assert post(connection, sent).startswith(b"HTTP/1.1 204")
    assert compact(sent) in server.stored()


def test_tls_1_2_refuses_all_other_ciphers(server: Server) -> None:
    with pytest.raises(ssl.SSLError, match="HANDSHAKE_FAILURE"):
        connect(server, old_phone(server, "ALL:!ECDHE+AESGCM:!ECDHE+CHACHA20"))


@pytest.mark.filterwarnings("ignore:ssl.TLSVersion.TLSv1:DeprecationWarning")
def test_tls_below_1_2_is_refused(server: Server) -> None:
    context = old_phone(server, "ALL:@SECLEVEL=0")
    context.minimum_version, context.maximum_version = ssl.TLSVersion.TLSv1, ssl.TLSVersion.TLSv1_1
    with pytest.raises(ssl.SSLError, match="ALERT_PROTOCOL_VERSION"):
        connect(server, context)


def test_a_setting_turns_tls_1_2_off() -> None:
    with collector(certificate="own", https_port=free_port(), tls_1_2=False) as server:
        with pytest.raises(ssl.SSLError, match="ALERT_PROTOCOL_VERSION"):
            connect(server, old_phone(server))
        with connect(server, trusting(server)) as connection:
            assert connection.version() == "TLSv1.3"


def renew(server: Server, pem: str) -> None:
    """As a converge does."""
    (server.root / "tls" / "certificate.pem").write_text(pem)
    assert server.reload() == ""


def test_a_session_is_resumed_at_another_collector_with_the_same_certificate_and_key(server: Server) -> None:
    context = trusting(server)
    with collector(certificate="given", https_port=free_port()) as other:
        renew(other, (server.root / "tls" / "certificate.pem").read_text())
        assert _accepted(other, context)
        with connect(server, context) as first:
            assert post(first, event()).startswith(b"HTTP/1.1 204")  # its ticket came before the answer
            session = first.session
        assert _resumed(other, context, session)


def test_plain_http_on_the_https_port_gets_a_clear_answer(server: Server) -> None:
    with socket.create_connection(("127.0.0.1", server.settings.https_port), TIMEOUT_S) as plain:
        answer = post(plain, event())
    assert answer.startswith(b"HTTP/1.1 400")
    assert answer.endswith(b"this port speaks HTTPS: write https://\n")


def test_a_certificate_changed_under_load_loses_no_event() -> None:
    with collector(certificate="own", https_port=free_port()) as server:
        context, sent, over = trusting(server), list[bytes](), threading.Event()
        problems = list[BaseException]()

        def phone() -> None:
            """Sends until told to end; a closed connection is opened anew, and what was not answered is sent again."""
            try:
                connection = connect(server, context)
                while not over.is_set():
                    one = event()
                    while not _answered(connection, one):
                        connection = connect(server, context)
                    sent.append(compact(one))
            except BaseException as error:
                problems.append(error)

        phones = [threading.Thread(target=phone) for _ in range(4)]
        for each in phones:
            each.start()
        wait_for(lambda: len(sent) > 50 or problems, "the first events")
        signer = own_authority.authority(server.root / "authority")
        renew(server, signer.issue(["127.0.0.1", "renewed.test"], 2))
        wait_for(lambda: "renewed.test" in str(_shown(server, context)) or problems, "the new certificate")
        so_far = len(sent)
        wait_for(lambda: len(sent) > so_far + 50 or problems, "events after it")
        over.set()
        for each in phones:
            each.join(TIMEOUT_S)
        assert not problems
        assert set(sent) <= set(server.stored())


def test_a_rehearsal_sends_over_https_as_phones_do(server: Server) -> None:
    trust = Trust((server.root / "authority" / "certificate.pem").read_text())
    burst = Burst(new_run(time.time_ns() // 1_000_000), Plan(SHOW, 20_000, 0.5, batch=100, connections=20))
    tally = worker_pool.send(burst, [("127.0.0.1", server.settings.https_port)], lambda text: None, trust)
    assert set(tally.outcomes) == {ACKED}
    assert {burst.event(number) for number in range(20_000)} <= set(server.stored())


def test_a_rehearsal_sends_nothing_to_a_collector_that_it_does_not_trust(server: Server, tmp_path: Path) -> None:
    trust = Trust(own_authority.authority(tmp_path).pem)
    burst = Burst(new_run(time.time_ns() // 1_000_000), Plan(SHOW, 10, 0.1))
    with pytest.raises(PrimetimeError, match="no collector responds"):
        worker_pool.send(burst, [("127.0.0.1", server.settings.https_port)], lambda text: None, trust)


def _answered(connection: ssl.SSLSocket, one: dict[str, object]) -> bool:
    """Whether it was acknowledged; False when the connection was closed before an answer."""
    try:
        return post(connection, one).startswith(b"HTTP/1.1 204")
    except OSError:
        return False


def _shown(server: Server, context: ssl.SSLContext) -> object:
    with connect(server, context) as connection:
        return connection.getpeercert()


def _resumed(server: Server, context: ssl.SSLContext, session: ssl.SSLSession | None) -> bool:
    try:
        with connect(server, context, session) as connection:
            return bool(connection.session_reused)
    except ssl.SSLCertVerificationError:
        return False


def _accepted(server: Server, context: ssl.SSLContext) -> bool:
    try:
        return bool(_shown(server, context))
    except ssl.SSLCertVerificationError:
        return False
