"""Debian 13 as the control machine, in QEMU with systemd and cgroup v2. The tests depend on their order."""

import shlex
import socketserver
import threading
from collections.abc import Iterator
from contextlib import suppress

import pytest

from tests.support.hosts import small_demo
from tests.support.qemu import control_machine
from tests.support.qemu.control_machine import USER
from tests.support.qemu.guest import Guest, Hardware, Network, running

pytestmark = [pytest.mark.release, pytest.mark.random_order(disabled=True)]

OUTSIDE = ("10.0.2.100", 80)
SLOW = "PRIMETIME_TIME_FACTOR=10"
PRIMETIME = "/srv/primetime/bin/primetime"
ROUTE = (
    "mkdir /etc/systemd/network/10-eth0.network.d\n"
    "printf '[Route]\\nGateway=10.0.2.2\\n' >/etc/systemd/network/10-eth0.network.d/route.conf"
)
CLOUD_SOURCES = """mkdir -p /etc/apt/mirrors; echo http://10.0.2.101/debian >/etc/apt/mirrors/debian.list
. /etc/os-release; rm /etc/apt/sources.list
printf 'Types: deb\\nURIs: mirror+file:///etc/apt/mirrors/debian.list\\nSuites: %s\\nComponents: main\\n' \\
    $VERSION_CODENAME >/etc/apt/sources.list.d/debian.sources"""
RULES = "iptables -S; nft list tables; ip -br link; find /sys/fs/cgroup /var/lib /etc/systemd -name 'primetime*'"


class Outside(socketserver.StreamRequestHandler):
    def handle(self) -> None:
        with suppress(ConnectionError):
            self.rfile.readline()
            self.wfile.write(b"outside\n")


@pytest.fixture(scope="module")
def guest(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Guest]:
    """A guest with a clone and a project folder. The only address outside that it reaches is OUTSIDE."""
    folder = tmp_path_factory.mktemp("guest")
    disk = control_machine.disk("trixie", folder, ROUTE)
    with socketserver.ThreadingTCPServer(("127.0.0.1", 0), Outside) as outside:
        threading.Thread(target=outside.serve_forever, daemon=True).start()
        network = Network(services={OUTSIDE: outside.server_address[1]})
        try:
            with running(folder, disk, network, Hardware(memory_mb=3072)) as made:
                (disk.folder / "disk.raw").unlink()
                made.wait_for_ssh()
                control_machine.copy_clone_and_project(made, folder)
                assert made.run("stat -fc %T /sys/fs/cgroup") == "cgroup2fs\n"
                yield made
        finally:
            outside.shutdown()


def primetime(guest: Guest, *words: str) -> str:
    return guest.run(f"cd /srv/project && {SLOW} {shlex.join([PRIMETIME, *words])}")


def require_traffic(guest: Guest) -> None:
    """An event passes from one host to the other, and a host reaches the outside."""
    guest.wait_until(lambda: guest.attempt(small_demo.sending_an_event()).returncode == 0, "an event is acknowledged")
    assert primetime(guest, *small_demo.connecting(*OUTSIDE)) == "outside\n"


def reboot(guest: Guest) -> None:
    boot = "cat /proc/sys/kernel/random/boot_id"
    before = guest.run(f"{boot}; systemd-run -q --on-active=1 systemctl reboot")
    guest.wait_until(lambda: guest.attempt(boot).stdout not in ("", before), "it has booted again")


def test_the_demo_runs_by_sudo_with_a_strict_umask_and_a_cloud_image_s_sources(guest: Guest) -> None:
    guest.run(CLOUD_SOURCES)
    as_user = f"umask 027; cd /srv/project; sudo {SLOW} {PRIMETIME} demo --expires 48h"
    assert " checks passed" in guest.run(f"runuser -l {USER} -c {shlex.quote(as_user)}")
    require_traffic(guest)
    assert "session-" not in guest.run("cat /proc/$(pgrep -f 'local.expir[y]')/cgroup")


def test_root_without_sbin_in_its_path_finds_no_problem(guest: Guest) -> None:
    checks = guest.run(f"cd /srv/project && PATH=/usr/bin:/bin {SLOW} {PRIMETIME} doctor")
    assert "test packets pass" in checks


def test_after_a_reboot_the_hosts_start_again_behind_docker_s_rules(guest: Guest) -> None:
    reboot(guest)
    guest.run("until systemctl start docker; do systemctl reset-failed; done")
    assert "-P FORWARD DROP" in guest.run("iptables -S")
    guest.wait_until(lambda: guest.attempt("test -s /run/primetime/small/expires").returncode == 0, "its timer runs")
    assert "2 created or started" in primetime(guest, "up")
    require_traffic(guest)


def test_up_opens_the_way_through_ufw(guest: Guest) -> None:
    guest.run("systemctl stop docker.socket docker; iptables -F; iptables -X; ufw allow 22/tcp; ufw --force enable")
    assert guest.attempt(f"cd /srv/project && {SLOW} {PRIMETIME} doctor").returncode == 3
    primetime(guest, "up")
    require_traffic(guest)


def test_down_leaves_nothing(guest: Guest) -> None:
    assert "pt-" in guest.run(RULES)
    primetime(guest, "down", "--yes", "--purge")
    left = guest.run(RULES)
    assert "pt-" not in left and "primetime" not in left and "ufw" in left
