"""Vagrant's own commands on released clusters, for a user with sudo, and after edits of the topology."""

import os
import re
import subprocess

import pytest

from primetime.core.paths import cache
from primetime.providers.doctor import prerequisites
from tests.support import installed
from tests.support.checkouts import RELEASES, checkout
from tests.support.hosts.vagrant_cli import VagrantCli, gone

pytestmark = pytest.mark.release

NAME = f"test-vagrant-own-{os.getpid()}"
TOPOLOGY = f"""name: {NAME}
provider: vagrant:lxc
image: bookworm
shows: [quiz]
partial: true
groups:
  one: {{roles: [base], count: 1, memory_mb: 128}}
  extra: {{roles: [base], count: 1, memory_mb: 128, optional: true}}
"""
# The user nobody may use sudo, in a copy of /etc that only this process sees.
AS_A_USER = """
mount -t tmpfs tmpfs /mnt; mkdir /mnt/upper /mnt/work /mnt/home /mnt/clone; chown nobody /mnt/home
mount -t overlay overlay -o lowerdir=/etc,upperdir=/mnt/upper,workdir=/mnt/work /etc
echo "nobody ALL=(ALL) NOPASSWD: ALL" >/etc/sudoers.d/test
mount --bind . /mnt/clone; cd /mnt/clone/vagrant
export HOME=/mnt/home VAGRANT_DOTFILE_PATH=/mnt/home/.vagrant TMPDIR=/tmp
setpriv --reuid nobody --regid nogroup --clear-groups vagrant ssh one-1 -- hostname
find /mnt/home -uid 0
"""


@pytest.fixture
def cli(tmp_path, monkeypatch):
    prerequisites.install(prerequisites.missing_for("vagrant:lxc"), print)
    monkeypatch.setenv("PRIMETIME_CACHE", str(cache()))
    with VagrantCli.of(tmp_path / f"{NAME}.yml", TOPOLOGY) as made:
        yield made


def test_both_tools_find_a_released_cluster(cli, tmp_path):
    VagrantCli(cli.topology, checkout(tmp_path / "old", RELEASES["0.12.0"])).run("up")
    assert cli.on("one-1", "touch", "/root/data") == 0
    assert cli.states() == {"one-1": "running"}
    cli.vagrant("reload")
    cli.vagrant("ssh one-1 -c 'sudo test -f /root/data'")
    cli.ssh("one-1", "test", "-f", "/root/data")
    cli.vagrant("destroy -f")
    assert gone(NAME) == []


def test_edits_options_and_a_user_with_sudo(cli):
    assert (cli.states(), gone(NAME)) == ({"one-1": "not_created"}, [])
    assert "converge" not in cli.vagrant("up --no-provision")
    assert cli.shell(f"unshare --mount sh -ec '{AS_A_USER}'").splitlines()[-1] == "one-1"

    cli.topology.with_name("parent.yml").write_text(TOPOLOGY.replace(NAME, "parent").replace("128", "160"))
    cli.topology.write_text(f"extends: parent\nname: {NAME}\n")
    cli.vagrant("reload /^one/")
    assert cli.json("plan")["steps"] == []
    read = f"lxc-cgroup -n primetime_{NAME}_one-1 memory"
    assert str(160 << 20) in cli.shell(f"{read}.limit_in_bytes || {read}.max")

    cli.run("up", "--with", "extra")
    cli.vagrant("halt")
    cli.vagrant("destroy -f one-1")
    assert "`vagrant provision one-1`" in cli.vagrant("up one-1")
    cli.vagrant("provision one-1")
    assert cli.on("one-1", "nft", "list", "table", "inet", "primetime") == 0
    assert cli.states() == {"one-1": "running", "extra-1": "stopped"}
    history = cli.run("history").stdout
    assert "vagrant halt" in history and "vagrant destroy one-1" in history
    assert cli.json("down")["left"] == []


def test_the_hosts_of_nspawn_are_left_alone(cli):
    cli.run("up", "--provider", "nspawn")
    for words in ("destroy -f", "up --provider lxc"):
        assert "uses the provider nspawn" in cli.vagrant(words, 2)
    assert cli.on("one-1", "true") == 0


def test_vagrant_works_alone_on_windows(cli, tmp_path, monkeypatch):
    """Only our Vagrantfile sees another system."""
    pretence = 'def (Vagrant::Util::Platform).windows?() = caller.first.include?("vagrant/Vagrantfile")'
    (tmp_path / "Vagrantfile").write_text(pretence)
    monkeypatch.setenv("VAGRANT_HOME", str(tmp_path))
    monkeypatch.setenv("VAGRANT_DOTFILE_PATH", str(tmp_path / "state"))
    cli.topology.write_text(f"{TOPOLOGY}protect_data: true\n")
    assert cli.states() == {"one-1": "not_created"}
    assert "on a Debian machine" in cli.vagrant("provision", 1)
    assert "has protect_data" in cli.vagrant("destroy -f", 1)


def test_a_project_s_vagrant_acts_on_its_machines_with_an_installed_package(cli, tmp_path):
    programs = installed.install(tmp_path) / "bin"
    with installed.outside(tmp_path):
        subprocess.run([programs / "primetime", "init", NAME, "--vagrant"], check=True)
        (tmp_path / NAME / "inventories" / cli.topology.name).write_text(TOPOLOGY)

        def in_project(line, code=0):
            variables = f"unset PRIMETIME_TOPOLOGY; PATH={programs}:$PATH"
            return cli.shell(f"{variables}; cd {tmp_path}/{NAME}/inventories; {line}", code)

        in_project("primetime up")
        assert re.search(r"one-1 +running \(lxc\)", in_project("vagrant status"))
        in_project("vagrant halt")
        assert cli.states() == {"one-1": "stopped"}
        in_project("vagrant up one-1")
        assert in_project("vagrant ssh one-1 -- hostname").splitlines()[-1] == "one-1"
        assert "needs the command primetime" in in_project("PATH=/usr/bin:/bin PRIMETIME_SOURCE=/ vagrant halt", 1)
        in_project("vagrant destroy -f")
    assert gone(NAME) == []
