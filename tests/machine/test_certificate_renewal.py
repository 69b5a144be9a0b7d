"""`certificate renew` installs the stored certificate wherever a collector serves another one."""

from collections.abc import Iterator

import pytest

from primetime.certificates import pem, serving
from primetime.certificates.renewal import SECRET
from primetime.maintenance.collector_certificates import collectors
from primetime.topology import load
from primetime.topology.secrets import topology as secrets
from tests.conftest import Cli
from tests.support.servers.pebble import Issuer, acme_server

pytestmark = pytest.mark.release

TOPOLOGY = """\
name: test-renewal
provider: nspawn
image: bookworm
shows: [quiz]
partial: true
groups:
  collector: {roles: [collector], count: 2, memory_mb: 256}
"""
HTTPS = """\
settings:
  collector_certificate: given
  collector_names: [vote.internal]
  collector_acme_directory: {0.directory}
  collector_acme_dns: {0.program}
  collector_acme_wait_s: 0
"""


@pytest.fixture(scope="module")
def issuer(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Issuer]:
    with acme_server(tmp_path_factory.mktemp("acme")) as issuer:
        yield issuer


@pytest.fixture(scope="module")
def cli(issuer: Issuer, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Cli]:
    """The collectors ran without HTTPS until the first `renew`."""
    path = tmp_path_factory.mktemp("topology") / "t.yml"
    path.write_text(TOPOLOGY)
    with pytest.MonkeyPatch.context() as patch:
        patch.setenv("PRIMETIME_HOME", str(tmp_path_factory.mktemp("home")))
        with Cli(path).converged() as cli:
            path.write_text(TOPOLOGY + HTTPS.format(issuer))
            cli.run("up", "--yes")  # generates the key of session tickets
            issuer.trust(patch)
            assert cli.json("certificate", "renew")["installed"] == ["collector-1", "collector-2"]
            yield cli


def up_to_date(cli: Cli) -> list[str]:
    topology = load(str(cli.topology))
    stored = pem.read(secrets.value(topology, SECRET).text).certificates[0]
    return [collector.name for collector in collectors(topology) if collector.served == stored]


def test_a_failed_installation_is_named_and_repeated_by_the_next_run(cli: Cli, issuer: Issuer) -> None:
    cli.ssh("collector-1", "systemctl", "stop", "primetime-collector")
    failed = cli.run("certificate", "renew", "--now", check=False)
    assert (failed.returncode, "not installed on collector-1" in failed.stderr) == (3, True)
    assert up_to_date(cli) == ["collector-2"]
    cli.ssh("collector-1", "systemctl", "start", "primetime-collector")
    issued = issuer.issued
    cli.run("certificate", "renew")
    assert (up_to_date(cli), issuer.issued) == (["collector-1", "collector-2"], issued)


def test_a_run_that_was_killed_after_storing_or_copying_is_finished(cli: Cli, issuer: Issuer) -> None:
    bundle = pem.read(issuer.signer.issue(["vote.internal"], 90))
    secrets.store(load(str(cli.topology))).set({SECRET: bundle.line})
    cli.ssh("collector-1", f"printf %s '{bundle.text}' >{serving.FOLDER}/certificate.pem")
    assert "collector-1 serves vote.internal" in cli.run("certificate", "show").stdout
    assert cli.json("certificate", "renew")["installed"] == ["collector-1", "collector-2"]
    assert cli.json("certificate", "renew")["installed"] == []
    assert cli.json("converge")["changes"] == []


def test_half_a_certificate_is_not_installed(cli: Cli, issuer: Issuer) -> None:
    half = issuer.signer.issue(["vote.internal"], 90)[:-100]
    cli.ssh("collector-1", f"cat >/run/install <<'END'\n{serving.install_script('collector')}\nEND")
    assert cli.run("ssh", "collector-1", "--", f"printf %s '{half}' | sh /run/install", check=False).returncode
    assert cli.json("converge")["changes"] == []
