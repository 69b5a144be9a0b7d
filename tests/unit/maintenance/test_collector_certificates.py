"""A new certificate reaches each collector that is up, and every other one is named with its cause."""

from types import SimpleNamespace

import pytest

from primetime.certificates import serving
from primetime.core import ssh
from primetime.inventory.model import HostAccess, Inventory, NoHostUp
from primetime.maintenance import collector_certificates
from primetime.topology import parse
from tests.support.aws.answers import Answers

TOPOLOGY = parse(
    """\
name: tv
provider: nspawn
image: bookworm
partial: true
shows: [quiz]
groups: {edge: {roles: [collector], count: 3, memory_mb: 256}}
""",
    "tv.yml",
)
BUNDLE = SimpleNamespace(text="", certificates=["new"])


def ended(code, error=""):
    return SimpleNamespace(returncode=code, stderr=error.encode())


@pytest.fixture
def collectors(monkeypatch):
    """The first host does not exist."""
    located = {name: HostAccess(f"{name}.invalid", "", "", "") for name in ("edge-2", "edge-3")}
    monkeypatch.setattr(collector_certificates, "live", lambda _: Inventory(TOPOLOGY, located, "", ()))
    monkeypatch.setattr(serving, "served_chain", lambda address, port: [f"of {address}", "issuer"])
    monkeypatch.setattr(collector_certificates, "RELOAD_S", 0)
    return collector_certificates.collectors(TOPOLOGY)


def test_a_missing_host_is_listed_without_a_certificate(collectors):
    served = {collector.name: collector.served for collector in collectors}
    assert served == {"edge-1": None, "edge-2": "of edge-2.invalid", "edge-3": "of edge-3.invalid"}


def test_a_cluster_that_is_down_has_no_collectors(monkeypatch):
    monkeypatch.setattr(collector_certificates, "live", Answers(NoHostUp(TOPOLOGY)))
    assert collector_certificates.collectors(TOPOLOGY) == []


@pytest.mark.parametrize(
    ("copied", "served", "cause"),
    [
        (ended(1, "disk full"), "new", "disk full"),
        (ended(serving.NOT_CONVERGED), "new", "edge-2 did not converge"),
        (ended(0), "old", "it does not serve the certificate"),
    ],
)
def test_a_failure_is_named_and_does_not_stop_the_next_host(collectors, monkeypatch, copied, served, cause):
    monkeypatch.setattr(ssh.Host, "attempt", lambda host, *_: copied if host.name == "edge-2" else ended(0))
    monkeypatch.setattr(serving, "served", lambda address, port: served if address == "edge-2.invalid" else "new")
    failures = collector_certificates.install(collectors, BUNDLE, "{} did not converge".format, len)
    assert cause in failures.pop("edge-2")
    assert failures == {"edge-1": "the host does not exist"}
