"""What hosts with untested distributions would get: pyinfra runs for real, on hosts that only record it."""

import hashlib
from collections.abc import Iterator
from dataclasses import replace
from pathlib import Path

import pyinfra
import pytest
import yaml
from pyinfra.api.operations import run_ops
from pyinfra.api.state import StateStage
from pyinfra.context import ctx_config, ctx_inventory, ctx_state

from primetime import artifacts
from primetime.core.distributions import DISTRIBUTIONS
from primetime.inventory.model import HostAccess, Inventory
from primetime.topology import load
from primetime.topology.secrets import topology as secrets
from tests.support.hosts.noted_hosts import Recorded, RecordingConnector, prepare

pytestmark = pytest.mark.merge

UNPROVED = [release for release, each in DISTRIBUTIONS.items() if not each.proved]
ROLES = ["redis", "zookeeper", "collector", "shipper", "jenkins", "nagios", "collectd/receiver"]


@pytest.fixture
def recorded(request: pytest.FixtureRequest, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[Recorded]:
    """All roles that differ between distributions, converged onto one host of a release."""
    monkeypatch.setenv("PRIMETIME_HOME", str(tmp_path / "home"))
    monkeypatch.setattr(pyinfra, "is_cli", True)
    jars, bundle = tmp_path / "jars", tmp_path / "shipper-1.tar"
    jars.mkdir()
    (tmp_path / "jenkins.war").write_bytes(b"war")
    digest = hashlib.sha256(b"war").hexdigest()
    settings = {"jenkins_war": f"{tmp_path}/jenkins.war", "jenkins_war_sha256": digest, "jenkins_plugins": ""}
    (jars / "jars.tar").touch()
    bundle.touch()
    built = {"jars": str(jars), "shipper": str(bundle), "collector": str(bundle)}
    monkeypatch.setattr(artifacts, "ensure", lambda *_, **__: built)
    groups = {"all": {"roles": ROLES, "count": 1, "memory_mb": 1280}}
    content = {"name": "noted", "provider": "nspawn", "image": "bookworm", "shows": ["a"], "partial": True}
    content["polls"] = {"semi": ["a", "b"], "final": {"choices": ["a", "b"], "votes_per_viewer": 20}}
    (tmp_path / "noted.yml").write_text(yaml.safe_dump({**content, "groups": groups, "settings": settings}))
    topology = load(str(tmp_path / "noted.yml"))
    secrets.make_missing(topology)
    inventory = Inventory(
        replace(topology, image=request.param),
        {"all-1": HostAccess("127.0.0.10", "", "", "")},
        "127.0.0.0/24",
        ("127.0.0.1",),
    )
    RecordingConnector.recorded = Recorded()
    state = prepare(inventory)
    state.set_stage(StateStage.Execute)
    run_ops(state)
    yield RecordingConnector.recorded
    for context in (ctx_state, ctx_config, ctx_inventory):
        context.reset()


def installed(recorded: Recorded) -> set[str]:
    installations = [command for command in recorded.commands if "apt-get" in command and "install" in command]
    return {word for command in installations for word in command.split()}


@pytest.mark.parametrize("recorded", UNPROVED, indirect=True, ids=UNPROVED)
def test_every_package_and_unit_is_installed(recorded: Recorded, request: pytest.FixtureRequest) -> None:
    release = request.node.callspec.params["recorded"]
    java = {"jammy": "openjdk-17", "noble": "default", "resolute": "openjdk-21"}[release] + "-jre-headless"
    assert {name for name in installed(recorded) if name.endswith("-jre-headless")} == {java}
    assert installed(recorded) >= {"redis-server", "nginx", "libnginx-mod-http-lua"}
    assert installed(recorded) >= {"fontconfig", "openssl"}
    assert installed(recorded) >= {"nagios4-core", "lighttpd", "collectd-core"}
    assert any("votes_per_viewer = 20," in text for text in recorded.files.values())
    proxy = next(text for text in recorded.files.values() if "Description=TLS proxy for Jenkins" in text)
    assert "ExecStart=/usr/sbin/nginx -c /etc/primetime/jenkins-proxy/nginx.conf" in proxy
    unit = next(text for text in recorded.files.values() if "Description=Shipper" in text)
    assert f"ExecStart=/usr/bin/python{DISTRIBUTIONS[release].python} -m primetime.agents.shipper" in unit
