"""Gets a certificate from an ACME server, and shows the server's own message if it refuses."""

from __future__ import annotations

from argparse import ArgumentParser
from collections.abc import Callable, Iterator
from datetime import UTC, datetime, timedelta
from pathlib import Path

import pytest

from primetime.certificates import acme
from primetime.certificates.dns import ByProgram
from primetime.cli import certificate
from primetime.core.console import Console
from primetime.core.errors import PrimetimeError
from tests.support.servers.acme_server import Issuer, acme_server

NAMES = ["vote.internal", "*.vote.internal"]


@pytest.fixture
def server(tmp_path: Path) -> Iterator[Issuer]:
    with acme_server(tmp_path / "acme") as found:
        yield found


def silent(_: str) -> None:
    pass


def test_a_certificate_for_proved_names_fits_its_key_and_chain(server: Issuer, tmp_path: Path) -> None:
    mine = acme.Issuer(server.directory, tmp_path / "keys")
    first = mine.issue(NAMES, ByProgram(server.program), 0, silent)
    first.check()
    assert first.names == NAMES
    assert first.is_ecdsa
    assert list(server.records.iterdir()) == []
    second = mine.issue(NAMES, ByProgram(server.program), 0, silent)
    assert second.key != first.key
    assert len(server.accounts) == 1


def test_a_name_without_its_record_is_refused_in_the_issuers_words(server: Issuer, tmp_path: Path) -> None:
    mine = acme.Issuer(server.directory, tmp_path / "keys")
    with pytest.raises(PrimetimeError, match=r"vote\.internal: no TXT record at _acme-challenge\.vote\.internal"):
        mine.issue(NAMES, ByProgram("/bin/true"), 0, silent)
    assert server.issued == 0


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

    def renew(minutes: int, *words: str) -> int:
        start = f"{datetime.now(UTC) + timedelta(minutes=minutes):%Y-%m-%d %H:%M}"
        path.write_text(TOPOLOGY.format(start=start, directory=server.directory, program=server.program))
        arguments = parser.parse_args(["renew", "-t", str(path), *words])
        return certificate.run(arguments, Console(as_json=False))

    return renew


def test_a_certificate_is_renewed_when_it_is_due_and_no_show_is_on(server: Issuer, renewed: Callable[..., int]) -> None:
    with pytest.raises(PrimetimeError, match=r"quiz is on air until .*, or add --during-show"):
        renewed(-10)
    assert server.issued == 0
    assert renewed(24 * 60) == 0
    assert renewed(24 * 60) == 0
    assert server.issued == 1  # the second time it lasts
    assert renewed(-10, "--now", "--during-show") == 0
    assert server.issued == 2


def test_an_unreachable_issuer_is_named(tmp_path: Path) -> None:
    with pytest.raises(PrimetimeError, match=r"http://127\.0\.0\.1:9/directory does not answer"):
        acme.Issuer("http://127.0.0.1:9/directory", tmp_path).issue(NAMES, ByProgram("/bin/true"), 0, silent)
