"""The live page behind a forwarded port, and with a certificate for its address."""

import http.client
import ssl
from collections.abc import Iterator
from contextlib import closing
from pathlib import Path
from types import SimpleNamespace

import pytest

from bench.ports import free_port
from primetime.certificates import public_address
from primetime.core.errors import PrimetimeError
from primetime.shows.stage.phone_votes import Audience
from primetime.shows.stage.server import LOOPBACK, PublicAddress
from primetime.shows.stage.session import presenter_url
from tests.support.servers.pebble import Issuer, acme_server
from tests.support.servers.stage import stage
from tests.support.waiting import TIMEOUT_S


@pytest.fixture
def issuer(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[Issuer]:
    monkeypatch.setenv("PRIMETIME_HOME", str(tmp_path / "home"))
    monkeypatch.setattr(public_address, "PORT", free_port())
    with acme_server(tmp_path, http_port=public_address.PORT) as made:
        made.trust(monkeypatch)
        yield made


def status(connection: http.client.HTTPConnection, path: str, host: str) -> int:
    with closing(connection):
        connection.request("GET", path, headers={"Host": host})
        return connection.getresponse().status


def test_the_page_answers_under_its_public_address_and_no_other(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("PRIMETIME_HOME", str(tmp_path))
    with stage(audience=Audience("quiz", []), public=PublicAddress("http://192.168.1.5:9000")) as running:
        connection = http.client.HTTPConnection(LOOPBACK, running.port, timeout=TIMEOUT_S)
        assert [status(connection, "/vote", host) for host in ("192.168.1.5:9000", "192.168.1.6:9000")] == [200, 421]
        assert status(connection, "/snapshot", "192.168.1.5:9000") == 401


def test_a_certificate_for_the_address_is_issued_once_and_served(issuer: Issuer) -> None:
    files = [public_address.certificate(LOOPBACK, issuer.directory, "", print) for _ in range(2)]
    assert (issuer.issued, files[0].stat().st_mode & 0o777) == (1, 0o600)
    with stage(audience=Audience("quiz", []), public=PublicAddress(f"https://{LOOPBACK}", files[1])) as running:
        context = ssl.create_default_context(cadata=issuer.root)
        connection = http.client.HTTPSConnection(LOOPBACK, running.port, timeout=TIMEOUT_S, context=context)
        assert status(connection, "/vote", LOOPBACK) == 200


def test_an_issuer_that_cannot_reach_the_address_is_named_with_its_reason(
    issuer: Issuer, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(public_address, "PORT", free_port())
    with pytest.raises(PrimetimeError, match=f"refused the certificate: {LOOPBACK}: .* connection refused"):
        public_address.certificate(LOOPBACK, issuer.directory, "", print)


@pytest.mark.parametrize(
    ("public", "printed"), [("127.0.0.1:9000", "127.0.0.1:9000"), ("192.168.1.5:8300", "127.0.0.1:8300")]
)
def test_the_presenter_gets_the_published_port(public, printed):
    listens = [SimpleNamespace(getsockname=lambda: ("0.0.0.0", 8300))]
    assert presenter_url(listens, PublicAddress(f"http://{public}")) == f"http://{printed}/"
