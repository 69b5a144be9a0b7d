"""Gets a certificate from Pebble, renews it when Pebble asks, and shows the server's own message if it refuses."""

import json
from argparse import ArgumentParser
from collections.abc import Callable, Iterator
from datetime import UTC, datetime, timedelta
from pathlib import Path

import pytest

from bench.ports import free_port
from primetime.certificates import acme, pem, renewal
from primetime.certificates.dns import ByProgram
from primetime.cli import certificate
from primetime.core.errors import PrimetimeError, UsageError
from primetime.core.terminal.console import Console
from primetime.shows.ready.result import Warned
from primetime.topology import load
from primetime.topology.secrets import topology as secrets
from primetime.workflows.credentials.secrets import set_secret
from tests.support.servers.pebble import Issuer, acme_server
from tests.support.servers.tls_server import check_certificate

pytestmark = pytest.mark.release

NAMES = ["vote.internal", "*.vote.internal"]
BINDINGS = {"first": "-_" * 21 + "A", "second": "k" * 44}


@pytest.fixture
def server(request: pytest.FixtureRequest, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[Issuer]:
    with acme_server(tmp_path / "acme", bindings=getattr(request, "param", None)) as found:
        found.trust(monkeypatch)
        yield found


def silent(_: str) -> None:
    pass


def test_a_certificate_for_proved_names_fits_its_key_and_chain(server: Issuer, tmp_path: Path) -> None:
    mine = acme.Issuer(server.directory, tmp_path / "keys")
    first = mine.issue(NAMES, ByProgram(server.program), 0, silent)
    first.check()
    assert first.names == NAMES
    assert pem.key_type(first.certificates[0]) == "ECDSA P-256"
    assert list(server.records.iterdir()) == []
    second = mine.issue(NAMES, ByProgram(server.program), 0, silent)
    assert second.key != first.key
    assert server.accounts == 1


def test_a_name_without_its_record_is_refused_in_the_issuers_words(server: Issuer, tmp_path: Path) -> None:
    mine = acme.Issuer(server.directory, tmp_path / "keys")
    with pytest.raises(PrimetimeError, match=r"vote\.internal: No TXT records found"):
        mine.issue(NAMES, ByProgram("/bin/true"), 0, silent)
    assert server.issued == 0


def test_an_address_is_ordered_with_its_profile(server: Issuer, tmp_path: Path) -> None:
    with pytest.raises(PrimetimeError, match=r"profile.*shortlived"):
        acme.Issuer(server.directory, tmp_path).issue_for_address("127.0.0.1", None, silent)


TOPOLOGY = """\
name: test-nowhere-up
provider: nspawn
image: bookworm
partial: true
shows:
  - {{name: quiz, start: "{start}", time_zone: UTC, lasts: 90m, updates: 1e6, within: 5s}}
groups:
  way-in: {{roles: [collector], count: 1, memory_mb: 256}}
settings:
  collector_certificate: given
  collector_names: [vote.internal]
  collector_acme_directory: {directory}
  collector_acme_dns: {program}
  collector_acme_wait_s: 0
"""


@pytest.fixture
def renewed(server: Issuer, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Callable[..., int]:
    """`certificate renew` of a topology whose show begins so many minutes from now; its exit code."""
    monkeypatch.setenv("PRIMETIME_HOME", str(tmp_path / "home"))
    path, parser = tmp_path / "t.yml", ArgumentParser()
    certificate.add(parser)

    def renew(minutes: int, *words: str, settings: str = "") -> int:
        start = f"{datetime.now(UTC) + timedelta(minutes=minutes):%Y-%m-%d %H:%M}"
        path.write_text(TOPOLOGY.format(start=start, directory=server.directory, program=server.program) + settings)
        arguments = parser.parse_args(["renew", "-t", str(path), *words])
        return certificate.run(arguments, Console(as_json=False))

    return renew


def test_a_certificate_is_renewed_when_it_is_due_also_on_air(server: Issuer, renewed: Callable[..., int]) -> None:
    assert renewed(-10) == 0
    assert renewed(24 * 60) == 0
    assert server.issued == 1  # the second time it lasts
    assert renewed(-10, "--now") == 0
    assert server.issued == 2


def stored(folder: Path) -> pem.Bundle:
    return pem.read(secrets.value(load(str(folder / "t.yml")), renewal.SECRET).text)


def test_a_revoked_certificate_is_named_by_show_ready_and_renewed(server, renewed, tmp_path, monkeypatch, capsys):
    (tmp_path / "root.pem").write_text(server.root)
    monkeypatch.setenv("SSL_CERT_FILE", str(tmp_path / "root.pem"))
    assert renewed(24 * 60) == 0
    topology = load(str(tmp_path / "t.yml"))
    server.revoke(stored(tmp_path))
    with pytest.raises(Warned, match="may have revoked") as warning:
        check_certificate(topology, stored(tmp_path), tmp_path)
    assert "certificate renew" in warning.value.next_step
    assert renewed(-10) == 0
    assert renewal.REQUESTED in capsys.readouterr().out
    assert (renewed(24 * 60), renewed(24 * 60), server.issued) == (0, 0, 2)
    assert check_certificate(topology, stored(tmp_path), tmp_path).startswith("valid until")
    with pytest.raises(Warned, match="a revocation would not be noticed"):
        check_certificate(topology, pem.read(server.signer.issue(NAMES, 90)), tmp_path)


def window(first_hour: int, last_hour: int) -> str:
    start, end = (f"{datetime.now(UTC) + timedelta(hours=hours):%FT%TZ}" for hours in (first_hour, last_hour))
    return json.dumps({"suggestedWindow": {"start": start, "end": end}})


def test_the_issuers_window_brings_a_renewal_forward_and_a_useless_answer_is_a_warning(server, tmp_path):
    bundle = acme.Issuer(server.directory, tmp_path).issue(NAMES, ByProgram(server.program), 0, silent)

    def decide(answer: str, directory: str = server.directory) -> tuple[str | None, int]:
        server.set_renewal_info(bundle, answer)
        warnings = []
        return renewal.find_reason(bundle.line, NAMES, directory, warnings.append), len(warnings)

    assert decide(window(2, 20)) == (renewal.REQUESTED, 0)  # it closes before a daily run comes again
    assert decide(window(30, 50)) == (None, 0)
    for answer in ("<html>", "{}", "[]", '{"suggestedWindow": {}}', window(-1, -2), window(1, 2).replace("Z", "?")):
        assert decide(answer) == (None, 1), answer
    for directory in (f"https://127.0.0.1:{free_port()}/dir", f"{server.management}/roots/0"):
        assert decide(window(2, 20), directory) == (None, 1)


@pytest.mark.parametrize("server", [BINDINGS], indirect=True)
def test_an_external_account_is_bound_once_for_all_machines(server, renewed, tmp_path, monkeypatch):
    def renew_with(binding: str) -> int:
        set_secret(load(str(tmp_path / "t.yml")), "collector_acme_eab", binding)
        return renewed(24 * 60, "--now", settings="  collector_acme_eab: true")

    with pytest.raises(PrimetimeError, match=r"refused the account: .*: add collector_acme_eab: true"):
        renewed(24 * 60)
    with pytest.raises(UsageError, match="secret set collector_acme_eab"):
        renewed(24 * 60, settings="  collector_acme_eab: true")
    for malformed in (BINDINGS["first"], "first a", "first not base64", "first ?"):
        with pytest.raises(UsageError, match="key id, a space"):
            renew_with(malformed)
    with pytest.raises(PrimetimeError, match="check the key id and the HMAC key"):
        renew_with(f"first {BINDINGS['second']}")
    assert renew_with(f"first {BINDINGS['first']}") == 0
    monkeypatch.setenv("PRIMETIME_HOME", str(tmp_path / "colleague"))
    assert (renew_with(f"first  {'+/' * 21}A="), server.accounts) == (0, 1)
    assert (renew_with(f"second {BINDINGS['second']}"), server.accounts, server.issued) == (0, 2, 3)


def test_a_private_issuer_is_refused_as_such_until_the_systems_store_has_it(server, tmp_path, monkeypatch):
    monkeypatch.delenv("REQUESTS_CA_BUNDLE")
    mine = acme.Issuer(server.directory, tmp_path)
    with pytest.raises(PrimetimeError, match=r"certificate of https://\S+ was refused .*update-ca-certificates"):
        mine.issue(NAMES, ByProgram(server.program), 0, silent)
    monkeypatch.setattr("primetime.core.tls.SYSTEM_STORES", (server.signer_file,))
    assert mine.issue(NAMES, ByProgram(server.program), 0, silent).names == NAMES


def test_an_unreachable_issuer_is_named(tmp_path: Path) -> None:
    with pytest.raises(PrimetimeError, match=r"http://127\.0\.0\.1:9/directory does not answer"):
        acme.Issuer("http://127.0.0.1:9/directory", tmp_path).issue(NAMES, ByProgram("/bin/true"), 0, silent)
