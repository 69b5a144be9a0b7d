"""Commands reach a host without a public address through a jump host's real sshd, or through Session Manager.

moto has the instance, and a local host with its address plays it. That host accepts the operators' key only from the
jump host and from itself. Session Manager is a stand-in (tests/support/aws/session_manager.py).
"""

import os
import subprocess
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from pathlib import Path

import pytest

from primetime.core import ssh
from primetime.core.errors import PrimetimeError
from primetime.core.ssh import proxy as ssh_proxy
from primetime.core.ssh.config import key_pair
from primetime.drivers.nspawn import machine
from primetime.drivers.nspawn.state import Network
from primetime.inventory.clients.redis import client_of
from primetime.inventory.live import live
from primetime.providers.ec2 import undeclared, up_down
from primetime.providers.ec2.boot import config_bundle
from primetime.providers.ec2.hosts.live import machines
from primetime.providers.ec2.hosts.ssh import private_key
from primetime.providers.ec2.resources import resize
from primetime.providers.ec2.resources.lookup import find
from primetime.topology import load, parse
from primetime.topology.ec2 import names as ec2_names
from tests.conftest import Cli
from tests.support.aws import session_manager
from tests.support.aws.company import ZONES, company
from tests.support.aws.moto_server import OWN, REGION, Moto
from tests.support.hosts.other_tools import assert_tools_reach_cache

pytestmark = pytest.mark.release

NETWORK, JUMP, CACHE = "10.47.93.0/24", "10.47.93.10", "10.47.93.20"
LOCAL = f"""name: test-jump-host
provider: nspawn
image: bookworm
network: {NETWORK}
shows: [quiz]
partial: true
groups:
  jump: {{roles: [redis], memory_mb: 256, count: 1, addresses: [{JUMP}]}}
  cache: {{roles: [redis], memory_mb: 512, count: 1, addresses: [{CACHE}]}}
"""
ON_EC2 = f"""name: test-private-hosts
provider: ec2
region: {REGION}
zones: [{", ".join(ZONES)}]
network: {NETWORK}
image: {OWN}
controllers: [{JUMP}/32]
shows: [quiz]
partial: true
groups:
  cache: {{roles: [redis], size: t3.nano, cores: 2, memory_mb: 512, count: 1, addresses: [{CACHE}]}}
"""
HOST_KEY = "cat /etc/ssh/ssh_host_ed25519_key.pub"


@dataclass(frozen=True)
class Site:
    """The same cluster with each kind of access."""

    jump: Cli
    ssm: Cli
    direct: Cli
    local: Cli
    folder: Path


def _operator_account(local: Cli, folder: Path) -> Path:
    """Give a user of the jump host a key and no shell. Returns the operator's ssh configuration."""
    subprocess.run(["ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", folder / "key"], check=True)
    add = "useradd -m -p '*' -s /usr/sbin/nologin ops && mkdir ~ops/.ssh"
    local.ssh("jump-1", f"{add} && echo '{(folder / 'key.pub').read_text()}' > ~ops/.ssh/authorized_keys")
    (folder / "known").write_text(f"{JUMP} {local.ssh('jump-1', HOST_KEY)}")
    lines = (f"HostName {JUMP}", f"IdentityFile {folder}/key", f"UserKnownHostsFile {folder}/known")
    (folder / "config").write_text("\n".join(("Host bastion", *lines, "")))
    return folder / "config"


def _become_instance(local: Cli, declared: Cli, folder: Path) -> str:
    """Create the instance in moto, and exchange keys with its host, as its first boot would. Returns its id."""
    topology = load(str(declared.topology))
    services = up_down.services(topology)
    up_down.up(services, topology, lambda _: None, wait=False)
    secret = services.parameters.get_parameter(ec2_names.parameters(topology.name) + ec2_names.SSH)
    allowed = f'from="{JUMP},127.0.0.1" {key_pair(private_key(secret), "operators")[1]}'
    (folder / "host.pub").write_text(local.ssh("cache-1", f"echo '{allowed}' >> .ssh/authorized_keys; {HOST_KEY}"))
    [instance] = machines(services, topology)
    services.keep(topology.name, ec2_names.host_key("cache", instance.id), folder / "host.pub")
    return instance.id


def _systemd_of(node: str) -> int:
    """The pid of a host's first process in its own network: the child of systemd-nspawn."""
    pid = machine.leader(Network("test-jump-host").node(node))
    while Path(f"/proc/{pid}/ns/net").readlink() == Path("/proc/self/ns/net").readlink():
        pid = int(subprocess.check_output(["pgrep", "--oldest", "--parent", str(pid)]))
    return pid


@pytest.fixture(scope="module")
def site(moto_server: Moto, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Site]:
    folder = tmp_path_factory.mktemp("site")
    moto_server.reset()

    def declare(name: str, text: str) -> Cli:
        (folder / f"{name}.yml").write_text(text)
        return Cli(folder / f"{name}.yml")

    local = declare("local", LOCAL)
    with pytest.MonkeyPatch.context() as patch:
        for name, value in moto_server.environment().items():
            patch.setenv(name, value)
        patch.setattr(config_bundle, "files", lambda *_: [])
        subnets = [f"10.47.93.{first}/26" for first in range(0, 256, 64)]
        text = ON_EC2 + company(moto_server.url, NETWORK, subnets[:2], subnets[2:]).keys()
        accesses = {"jump": "{jump: ops@bastion}", "ssm": "ssm", "direct": "direct"}
        site = Site(*(declare(name, f"{text}access: {each}\n") for name, each in accesses.items()), local, folder)
        try:
            local.run("up", "--yes")
            patch.setenv(ssh_proxy.JUMP_CONFIG, str(_operator_account(local, folder)))
            instance = _become_instance(local, site.jump, folder)
            programs = session_manager.install(folder / "bin", REGION, {instance: _systemd_of("cache-1")})
            patch.setenv("PATH", f"{programs}{os.pathsep}{os.environ['PATH']}")
            yield site
        finally:
            assert local.json("down", "--yes", "--purge")["left"] == []


def test_the_host_refuses_a_direct_login(site: Site) -> None:
    assert site.direct.run("ssh", "cache-1", "--", "true", check=False).returncode == 255


@pytest.mark.parametrize(("access", "source"), [("jump", JUMP), ("ssm", "127.0.0.1")])
def test_ssh_arrives_by_the_declared_access(site: Site, access: str, source: str) -> None:
    assert getattr(site, access).ssh("cache-1", "printenv SSH_CLIENT").split()[0] == source


@pytest.mark.parametrize("access", ["jump", "ssm"])
def test_ansible_scp_and_rsync_arrive_by_it_too(site: Site, access: str, tmp_path: Path) -> None:
    site.local.ssh("cache-1", "which rsync || { apt-get -qq update; apt-get -qq install rsync; }")
    assert_tools_reach_cache(getattr(site, access).topology, tmp_path)


def test_many_connections_at_once_share_one_login_at_the_jump_host(site: Site) -> None:
    config = live(load(str(site.jump.topology))).located["cache-1"].ssh_config
    banner = [*live(load(str(site.jump.topology))).located["cache-1"].proxy_command]
    proxies = [ssh_proxy.ProxyProcess(banner) for _ in range(8)]
    try:
        assert all(each.socket.recv(4) == b"SSH-" for each in proxies)
        assert len(site.local.ssh("jump-1", "ss -Htn state established sport = :22").splitlines()) == 2  # and this one
    finally:
        for each in proxies:
            each.close()
    with ThreadPoolExecutor(4) as pool:
        assert set(pool.map(lambda _: ssh.run(config, "cache-1", "echo here"), range(4))) == {"here"}


def test_a_jump_host_with_an_unknown_key_is_named_and_not_used(site: Site, monkeypatch: pytest.MonkeyPatch) -> None:
    stranger = site.folder / "stranger"
    stranger.write_text((site.folder / "config").read_text().replace("/known", "/unknown"))
    monkeypatch.setenv(ssh_proxy.JUMP_CONFIG, str(stranger))
    for words in (["ssh", "cache-1", "--", "true"], ["converge"]):
        done = site.jump.run(*words, check=False)
        assert done.returncode and "jump host ops@bastion: Host key verification failed" in done.stdout + done.stderr
    with pytest.raises(Exception, match="ssh to cache-1: jump host ops@bastion: Host key verification failed"):
        client_of(live(load(str(site.jump.topology)))).ping()


def test_converge_verify_and_clients_work_by_both(site: Site) -> None:
    assert site.jump.json("converge")["changed"] > 0
    assert site.ssm.json("converge")["changed"] == 0
    for each in (site.jump, site.ssm):
        each.run("verify")
        client = client_of(live(load(str(each.topology))))
        assert client.client_info()["addr"].startswith(f"{CACHE}:")  # forwarded by the host's own sshd
        client.close()
    rules = site.jump.ssh("cache-1", "nft list table inet primetime").splitlines()
    assert [line.split()[:2] for line in rules if '"packages"' in line] == [["tcp", "dport"]]  # also inside the network


def test_a_node_is_resized_or_removed_only_while_the_others_serve(site: Site, monkeypatch: pytest.MonkeyPatch) -> None:
    site.jump.run("converge")
    text = site.jump.topology.read_text()
    larger = parse(text.replace("t3.nano", "t3.micro"), "t.yml")
    services = up_down.services(larger)

    def sizes() -> dict[str, tuple[str, str]]:
        nodes = [each for each in find(services, larger.name).values() if each.kind == "node"]
        return {each.name: (each.values["size"], each.extra) for each in nodes}

    two = text.replace(f"count: 1, addresses: [{CACHE}]", "count: 2")
    up_down.up(services, parse(two, "t.yml"), lambda _: None, wait=False)  # no host plays the second instance
    site.jump.ssh("cache-1", "systemctl stop primetime-redis")
    with monkeypatch.context() as patch:
        patch.setattr(resize, "HEALTHY_S", 0.0)
        with pytest.raises(PrimetimeError, match=r"cache-2 was not removed, .* primetime-redis is inactive"):
            undeclared.remove(services, larger, ["cache-2"], lambda _: None)
    site.jump.ssh("cache-1", "systemctl start primetime-redis")
    undeclared.remove(services, larger, ["cache-2"], lambda _: None)

    site.jump.ssh("cache-1", "systemctl stop primetime-redis")
    with monkeypatch.context() as patch:
        patch.setattr(resize, "HEALTHY_S", 0.0)
        with pytest.raises(PrimetimeError, match=r"cache-1 was not resized, .* primetime-redis is inactive"):
            up_down.up(services, larger, lambda _: None, wait=False)
    assert sizes() == {"cache-1": ("t3.nano", "running")}
    site.jump.ssh("cache-1", "systemctl start primetime-redis")
    up_down.up(services, larger, lambda _: None, wait=False)
    assert sizes() == {"cache-1": ("t3.micro", "running")}
