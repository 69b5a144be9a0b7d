"""OpenSSH reads the generated configurations as they are meant. It only prints its options, and connects nowhere."""

import json
import subprocess

import pytest
from paramiko import SSHConfig

from primetime.core.ssh import proxy as ssh_proxy
from primetime.core.ssh.config import Host, write_config
from primetime.inventory.model import HostAccess, Inventory
from primetime.topology import parse
from primetime.workflows.hosts import host_access
from tests.support.guarded_cluster import declaration

pytestmark = pytest.mark.needs("ssh")


def options(config, name):
    lines = subprocess.run(["ssh", "-G", "-F", config, name], capture_output=True, text=True, check=True).stdout
    return dict(line.split(" ", 1) for line in lines.splitlines())


def exported(monkeypatch, folder, name, address, proxy=()):
    """Returns primetime's own file, and the exported one."""
    folder.mkdir()
    write_config(folder / "own", folder / "known", folder / "key", [Host("cache-1", address, "", proxy)])
    topology = parse(json.dumps(declaration("nspawn") | {"name": name}), "t.yml")
    inventory = Inventory(topology, {"cache-1": HostAccess(address, "", "", str(folder / "own"))}, "", ())
    monkeypatch.setattr(host_access, "live", lambda _: inventory)
    (folder / "exported").write_text(host_access.ssh_config(topology))
    return folder / "own", folder / "exported"


@pytest.mark.parametrize("name", ["Ada Lovelace", "it's", "100% #1"])
def test_a_home_folder_may_have_any_name(monkeypatch, tmp_path, name):
    configs = exported(monkeypatch, tmp_path / name, "live", "127.0.0.1")
    for config, host in zip(configs, ("cache-1", "cache-1.live"), strict=True):
        read = options(config, host)
        assert read["userknownhostsfile"] == f"{tmp_path}/{name}/known"
        assert read["identityfile"].replace("%%", "%") == f"{tmp_path}/{name}/key"


def test_the_hosts_of_two_clusters_stay_apart(monkeypatch, tmp_path):
    _, live = exported(monkeypatch, tmp_path / "live", "live", "127.0.0.1")
    _, staging = exported(monkeypatch, tmp_path / "staging", "staging", "127.0.0.2", ("false",))
    both = tmp_path / "both"
    both.write_text(f"Include {live} {staging}\nHost *\n  ControlPath {tmp_path}/%C\n")
    ways = {}
    for name in ("cache-1.live", "cache-1.staging"):
        read = options(both, name)
        ways[name] = (read["hostname"], read.get("proxycommand"))
    assert ways == {"cache-1.live": ("127.0.0.1", None), "cache-1.staging": ("127.0.0.2", "false")}
    assert options(both, "cache-1")["hostname"] == "cache-1"  # a short name leads to neither
    assert "controlpath" not in options(both, "cache-1.staging")


def test_paramiko_finds_no_proxy_for_a_direct_host(monkeypatch, tmp_path):
    """testinfra and pyinfra would run even `ProxyCommand none`."""
    _, config = exported(monkeypatch, tmp_path / "a b", "live", "127.0.0.1")
    read = SSHConfig.from_path(config).lookup("cache-1.live")
    assert read["identityfile"] == [f"{tmp_path}/a b/key"] and not {"proxycommand", "proxyjump"} & read.keys()


@pytest.mark.parametrize("key", ["", "AKIAEXAMPLE"])
def test_session_manager_gets_the_profile_unless_keys_override_it(monkeypatch, key):
    monkeypatch.setenv("AWS_PROFILE", "ops")
    monkeypatch.setenv("AWS_ACCESS_KEY_ID", key)
    assert ("--profile ops" in " ".join(ssh_proxy.through_session_manager("eu-west-1", "i-1", 22))) == (not key)
