"""A disk goes away under running services, or comes late. It holds up only them, and they start with it.

A container has no device units. So the-disk.service stands for the device of two bind mounts: systemd passes its stop
on to them in the same way, and its start waits until the test attaches it.
"""

from collections.abc import Iterator
from dataclasses import dataclass

import jinja2
import pytest

from primetime.core.paths import REPO
from primetime.inventory.providers import driver_for
from primetime.topology import load
from roles.base.disk import units_after_disk
from tests.conftest import Cli
from tests.support.waiting import CLUSTER_S, wait_for

pytestmark = pytest.mark.release

TOPOLOGY = """\
name: test-disks
provider: nspawn
image: bookworm
shows: [quiz]
partial: true
settings: {logs_archive_to: /srv/archive}
groups:
  one: {roles: [redis, logs/store], count: 1, memory_mb: 512}
"""
REDIS = "primetime-redis"
STORE = "primetime-logs-store"
TRIGGER = "primetime-logs-archive.path"
DATA = f"/var/lib/{REDIS}"
MOVE = f"""set -e
systemctl stop {REDIS} {STORE}
cat >/etc/systemd/system/the-disk.service <<'END'
[Unit]
DefaultDependencies=no
[Service]
Type=oneshot
RemainAfterExit=yes
ExecStart=sh -c 'until test -e /run/the-disk; do sleep 0.2; done'
END
for name in {REDIS} {STORE}; do
    cp -a /var/lib/$name /srv/$name
    find /var/lib/$name -mindepth 1 -delete
    echo "/srv/$name /var/lib/$name none bind,nofail,x-systemd.requires=the-disk.service 0 0" >>/etc/fstab
done
systemctl daemon-reload
"""
ATTACH = "touch /run/the-disk"
VANISH = "rm /run/the-disk; systemctl stop the-disk"


@dataclass
class Host:
    cli: Cli

    def run(self, script: str) -> str:
        return self.cli.ssh("one-1", "sh", "-c", script)

    def states(self, *units: str) -> set[str]:
        return set(self.run(f"systemctl is-active {' '.join(units)} || true").split())

    def await_active(self, *units: str) -> None:
        wait_for(lambda: self.states(*units) == {"active"}, f"{', '.join(units)} to run", CLUSTER_S)

    def status(self) -> str:
        return str(self.cli.json("status")["services"]["one-1"])

    def reboot(self) -> None:
        driver = driver_for(load(str(self.cli.topology)))
        [node] = driver.list_nodes()
        driver.reboot_node(node)
        driver.ex_wait_for_ssh([node])


@pytest.fixture(scope="module")
def converged(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Host]:
    path = tmp_path_factory.mktemp("disks") / "t.yml"
    path.write_text(TOPOLOGY)
    with Cli(path).converged() as cli:
        host = Host(cli)
        host.run(MOVE)
        yield host


@pytest.fixture
def host(converged: Host) -> Host:
    converged.run(f"{ATTACH}; systemctl start {REDIS} {STORE}")
    return converged


def test_services_start_when_their_vanished_disk_returns(host: Host) -> None:
    for _ in range(2):
        host.run(VANISH)
        assert f"{REDIS} is waiting for the disk /srv/{REDIS} at {DATA}" in host.status()
        host.run(ATTACH)
        host.await_active(REDIS, STORE, TRIGGER)


@pytest.mark.parametrize("steps", [f"systemctl stop {REDIS}; {VANISH}", f"{VANISH}; systemctl stop {REDIS}"])
def test_a_stopped_service_stays_stopped(host: Host, steps: str) -> None:
    host.run(steps)
    assert f"{REDIS} is inactive without the disk" in host.status()
    host.run(f"{ATTACH}; systemctl start {DATA}")
    host.await_active(STORE)
    assert host.states(REDIS, f"primetime-retry@{REDIS}") == {"inactive"}


def test_a_disk_that_was_unmounted_on_purpose_is_awaited_but_not_mounted(host: Host) -> None:
    def count_looks() -> int:
        return host.run(f"journalctl -q -u primetime-retry@{REDIS}").count("waits for")

    before = count_looks()
    host.run(f"systemctl stop {DATA}")
    wait_for(lambda: count_looks() >= before + 2, "a second look at the disk", CLUSTER_S)
    assert host.states(REDIS, DATA) == {"inactive"}
    host.run(f"mount {DATA}")
    host.await_active(REDIS)


def test_a_late_disk_holds_up_neither_the_boot_nor_sshd(host: Host) -> None:
    host.reboot()
    assert host.states("basic.target", "ssh") == {"active"}
    assert f"{STORE} is waiting for the disk" in host.status()
    host.run(ATTACH)
    host.await_active(REDIS, STORE, TRIGGER)


def test_a_late_volume_of_ec2_holds_up_only_the_services_with_data(host: Host) -> None:
    program = "sh -c 'until test -e /run/the-volume; do sleep 0.2; done'"
    before = units_after_disk(["base", "redis", "logs_store"])
    templates = jinja2.Environment(loader=jinja2.FileSystemLoader(REPO), undefined=jinja2.StrictUndefined)
    template = templates.get_template("templates/base/primetime-disk.service.j2")
    unit = template.render(program=program, volume="vol-0a", gb=1, folders=[], before=before)
    host.run(f"cat >/etc/systemd/system/primetime-disk.service <<'END'\n{unit}\nEND\nsystemctl enable primetime-disk")
    host.reboot()
    host.run(f"{ATTACH}; systemctl start {DATA}")
    assert host.states("basic.target", "ssh") == {"active"}
    assert host.states(REDIS, STORE) == {"inactive"}
    host.run("touch /run/the-volume; systemctl disable primetime-disk")
    host.await_active(REDIS, STORE)
