"""vagrant/Vagrantfile with a virtual machine for each host, by vagrant-libvirt with software emulation."""

from pathlib import Path

import pytest

from primetime.core.paths import REPO, cache
from roles.balancer.settings import Balancer
from roles.base.settings import Base, Clock
from roles.collector.settings import Collector
from roles.redis.settings import Redis
from tests.support.hosts import small_demo
from tests.support.qemu import control_machine, image
from tests.support.qemu.libvirt import libvirt, login_script
from tests.support.servers import time_server

pytestmark = pytest.mark.release

GATEWAY = small_demo.NETWORK.replace("0/24", "1")
# The packages of the roles are installed beforehand, which emulation would make slow. Their services are off.
BOX = image.Contents(
    (
        *control_machine.SYSTEM,
        "python3",
        "iproute2",
        "ifupdown",
        *Collector.packages,
        *Redis.packages,
        *Balancer.packages,
    ),
    (*Base.packages, *Clock.packages),
    control_machine.FILES,
    f"{control_machine.ACCOUNT}; systemctl disable nginx redis-server haproxy systemd-networkd-wait-online",
)


def test_vagrant_up_ends_in_verified_machines_that_survive_a_halt_until_destroy(tmp_path: Path) -> None:
    (folder := tmp_path / "libvirt").mkdir()
    disk = image.changed(image.ensure(BOX), folder / "image", login_script())
    project = small_demo.project(tmp_path / "project", f"settings: {{base_time_servers: [{GATEWAY}]}}\n")
    variables = {"PRIMETIME_TOPOLOGY": str(project / "inventories" / "small.yml"), "PRIMETIME_BOX": "debian"}
    variables |= {"PRIMETIME_CACHE": str(cache()), "PRIMETIME_TIME_FACTOR": "10"}
    variables |= {"VAGRANT_DOTFILE_PATH": str(tmp_path / "dotfile")}
    with libvirt(folder, disk) as host:

        def primetime(*words: str) -> str:
            return host.run([str(REPO / "bin" / "primetime"), *words], project, **variables)

        host.run(["setsid", "--fork", "python3", time_server.__file__, "0.0.0.0"], folder)
        assert " checks passed" in host.run(["vagrant", "up"], REPO / "vagrant", **variables)
        host.run(["sh", "-c", small_demo.sending_an_event()], folder)

        host.run(["vagrant", "halt"], REPO / "vagrant", **variables)
        assert host.attempt(["pgrep", "qemu"], folder).returncode == 1
        primetime("up", "--yes")
        assert "policy drop" in primetime("ssh", "cache-1", "--", "nft list chain inet primetime input")
        assert '"changes": []' in primetime("converge", "--json")

        host.run(["vagrant", "destroy", "-f"], REPO / "vagrant", **variables)
        assert host.attempt(["pgrep", "qemu"], folder).returncode == 1
        assert host.run(["ls", "/var/lib/libvirt/images"], folder).count(".img") == 1  # the box
