"""Hints name the commands of the way in which a demo was started."""

import pytest

from primetime.core.messages import launcher
from primetime.topology import as_processes, load, processes

PROVISION = "sh /opt/primetime-demo/primetime/vm/provision.sh"
CACHE = "-v primetime-cache:/root/.cache/primetime"


@pytest.fixture
def started_by(monkeypatch):
    def start(way, **variables):
        for name in ("TOPOLOGY", "DEMO_OPTIONS", "PORT", "SHARE", "PUBLIC"):
            monkeypatch.delenv(f"PRIMETIME_{name}", raising=False)
        for name, value in {"LAUNCHER": way, "CALLED": "bin/primetime", **variables}.items():
            monkeypatch.setenv(f"PRIMETIME_{name}", value)
        monkeypatch.setattr(launcher, "_is_privileged", lambda: False)
        return launcher.current("demo")

    return start


@pytest.mark.parametrize("url", ["http://192.168.1.7:8300/vote", "https://203.0.113.9/vote", "http://laptop.lan/vote"])
def test_a_phone_can_open_an_address_of_the_network(url):
    assert launcher.phones_can_open(url)


@pytest.mark.parametrize("host", ["", "127.0.0.1", "127.0.1.1", "0.0.0.0", "[::1]", "localhost", "demo.localhost."])
def test_no_phone_can_open_an_address_of_this_machine_only(host):
    assert not launcher.phones_can_open(host and f"http://{host}:8300/vote")


@pytest.mark.parametrize(
    ("way", "command"),
    [
        ("", "bin/primetime stage -t demo --share"),
        ("vagrant", "PRIMETIME_SHARE=1 vagrant reload"),
        ("vagrant:powershell", "$env:PRIMETIME_SHARE='1'; vagrant reload"),
        ("podman:ab12", f"podman run --rm -it -p 8300:8300 -e PRIMETIME_PUBLIC=http://ADDRESS:8300 {CACHE} primetime"),
        ("lima:show", f"limactl shell show sudo {PROVISION} --share 0.0.0.0 --public http://ADDRESS:8300"),
        ("wsl:Debian", f"wsl -d Debian -u root {PROVISION} --share 0.0.0.0 --public http://ADDRESS:8300"),
    ],
)
def test_each_way_has_its_command_that_lets_phones_in(way, command, started_by):
    assert started_by(way).let_phones_in() == command


@pytest.mark.parametrize(
    ("way", "status", "delete"),
    [
        ("", "bin/primetime status -t demo", "bin/primetime down -t demo"),
        ("vagrant", 'vagrant ssh -c "sudo primetime status -t demo"', "vagrant destroy -f"),
        ("docker:ab12", "docker exec -it ab12 primetime status -t demo", "docker rm -fv ab12"),
        ("lima:show", "limactl shell show sudo primetime status -t demo", "limactl delete --force show"),
        ("ec2", "sudo primetime status -t demo", "primetime demo end"),
    ],
)
def test_commands_are_those_for_the_laptop(way, status, delete, started_by):
    assert (started_by(way).command("status"), started_by(way).delete()) == (status, delete)


def test_a_hint_for_vagrant_repeats_the_variables_of_the_start(started_by):
    vagrant = started_by("vagrant", DEMO_OPTIONS="--seed 7", PORT="9000", SHARE="0")
    assert vagrant.use_hosts() == (
        "vagrant destroy -f && PRIMETIME_DEMO_OPTIONS='--seed 7 --provider nspawn' PRIMETIME_PORT=9000 vagrant up"
    )


def test_a_container_with_hosts_is_privileged_and_stays_unshared(started_by):
    assert started_by("docker:ab12", DEMO_OPTIONS="--seed 7").use_hosts() == (
        "docker run --rm -it --privileged --cgroupns private --pids-limit -1 -p 127.0.0.1:8300:8300 "
        f"{CACHE} primetime --seed 7"
    )


def test_hosts_replace_the_processes_of_a_user_without_root(started_by):
    assert started_by("").use_hosts() == (
        "bin/primetime down -t demo && sudo bin/primetime demo -t demo --provider nspawn"
    )


def test_a_topology_s_hints_are_for_vagrant_after_vagrant_up(started_by):
    started_by("vagrant")
    demo = as_processes(load("demo"))
    assert (demo.command("down"), demo.command("demo")) == ("vagrant destroy -f", "vagrant up")
    assert demo.command("demo", "reset") == 'vagrant ssh -c "sudo primetime demo reset -t demo"'
    assert demo.needs_hosts("--with", "--with", "warehouse").hint == (
        "run vagrant destroy -f && PRIMETIME_DEMO_OPTIONS='--provider nspawn --with warehouse' vagrant up"
    )
    assert "as root" not in " ".join(processes.limits())


@pytest.mark.parametrize(("way", "needs_address"), [("", False), ("vagrant", False), ("docker:ab12", True)])
def test_the_terminal_explains_a_placeholder(way, needs_address, started_by):
    advice = launcher.advice_for_phones(started_by(way))
    assert ("ADDRESS is your laptop's address" in advice[-1]) == needs_address
    assert ("Ctrl-C" in advice[0]) == (way != "vagrant")
