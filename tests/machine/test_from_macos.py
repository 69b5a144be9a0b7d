"""An operator works on EC2 from an imitation of macOS. moto has the instance, and a local host plays it."""

import json
from pathlib import Path

import pytest

from primetime.core.ssh.config import key_pair
from primetime.providers.ec2 import up_down
from primetime.providers.ec2.hosts.live import machines
from primetime.providers.ec2.hosts.ssh import private_key
from primetime.topology import load
from primetime.topology.ec2 import names as ec2_names
from tests.conftest import Cli
from tests.support.aws.company import ZONES, company
from tests.support.aws.moto_server import OWN, REGION, Moto
from tests.support.macos import Mac

pytestmark = pytest.mark.release

NETWORK, LAPTOP, CACHE = "10.47.94.0/24", "10.47.94.1", "10.47.94.20"
COMMON = f"network: {NETWORK}\nshows: [quiz]\npartial: true\n"
GROUP = f"roles: [redis], memory_mb: 512, count: 1, addresses: [{CACHE}]"
LOCAL = f"name: test-mac-host\nprovider: nspawn\nimage: bookworm\n{COMMON}groups:\n  cache: {{{GROUP}}}\n"
ON_EC2 = f"""name: test-from-mac
provider: ec2
region: {REGION}
zones: [{", ".join(ZONES)}]
image: {OWN}
controllers: [{LAPTOP}/32]
access: direct
{COMMON}groups:
  cache: {{{GROUP}, size: t3.nano, cores: 2}}
"""


def exchange_keys(local: Cli, declared: Path) -> None:
    """Do what the instance's first boot would do."""
    topology = load(str(declared))
    services, public = up_down.services(topology), declared.with_name("host.pub")
    secret = services.parameters.get_parameter(ec2_names.parameters(topology.name) + ec2_names.SSH)
    allow = f"echo '{key_pair(private_key(secret), 'operators')[1]}' >> .ssh/authorized_keys"
    public.write_text(local.ssh("cache-1", f"{allow}; cat /etc/ssh/ssh_host_ed25519_key.pub"))
    [instance] = machines(services, topology)
    services.keep(topology.name, ec2_names.host_key("cache", instance.id), public)


def test_a_cluster_is_created_converged_checked_and_deleted(
    moto_server: Moto, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    moto_server.reset()
    for name, value in moto_server.environment().items():
        monkeypatch.setenv(name, value)
    mac, local, declared = Mac(tmp_path), Cli(tmp_path / "local.yml"), tmp_path / "ec2.yml"
    subnets = [f"10.47.94.{first}/26" for first in range(0, 256, 64)]
    declared.write_text(ON_EC2 + company(moto_server.url, NETWORK, subnets[:2], subnets[2:]).keys())
    local.topology.write_text(LOCAL)

    def run(verb: str, *words: str) -> str:
        return mac.primetime(verb, "-t", str(declared), *words).stdout

    try:
        local.run("up", "--yes")
        run("up", "--yes", "--no-wait")
        exchange_keys(local, declared)
        assert json.loads(run("converge", "--json").splitlines()[-1])["changes"]
        assert json.loads(run("verify", "--role", "redis", "--json").splitlines()[-1])["checked"]
        assert run("ssh", "cache-1", "--", "printenv SSH_CLIENT").split()[0] == LAPTOP
        assert "active" in run("exec", "--", "systemctl is-active primetime-redis")
        assert "cache-1" in run("logs")
        assert json.loads(run("down", "--yes", "--purge", "--json").splitlines()[-1])["left"] == []
    finally:
        assert local.json("down", "--yes", "--purge")["left"] == []
