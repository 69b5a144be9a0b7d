"""Each role passes `verify` after a reboot, without a converge, on a host where cloud-init runs at each boot."""

import pytest
import yaml

from primetime import api
from primetime.inventory.providers import driver_for
from primetime.project.role_matrix.hosts import BUILT_IN_ROLES, host_of, topology
from primetime.topology.secrets import topology as secrets
from tests.conftest import Cli
from tests.support.simulated_ec2 import cloud_image, hypervisor
from tests.support.simulated_ec2.cluster import Cluster

pytestmark = pytest.mark.release

RELEASE = "trixie"
# The cached packages of local hosts leave out what their own image has, and the cloud image lacks.
AS_LOCAL_IMAGE = "apt-get update -qq; apt-get install -qq --no-install-recommends nftables"
BESIDE_OTHERS = {
    other for role in BUILT_IN_ROLES for other in {name.partition("/")[0] for name in host_of(role).roles} - {role}
}
ROLES = sorted({*BUILT_IN_ROLES} - BESIDE_OTHERS - {"base", "jenkins"})


def test_these_hosts_have_every_role_that_can_be_installed_here():
    present = {name.partition("/")[0] for role in ROLES for name in (role, "base", *host_of(role).roles)}
    assert set(BUILT_IN_ROLES) - present == {"jenkins"}


@pytest.mark.parametrize("role", ROLES)
def test_a_role_passes_after_a_reboot(role, tmp_path, monkeypatch):
    monkeypatch.setenv("PRIMETIME_HOME", str(tmp_path))
    data, cli = topology(role, RELEASE, "test-reboot"), Cli(tmp_path / "test-reboot.yml")
    data["groups"][role]["memory_mb"] += 256  # for cloud-init and apt
    cli.topology.write_text(yaml.safe_dump(data))
    declared = api.load(str(cli.topology))
    if given := dict(host_of(role).secrets):
        secrets.store(declared).set(given)
    driver = driver_for(declared)
    monkeypatch.setattr(type(driver), "ex_prepare", lambda *_: cloud_image.layers(RELEASE, has_dhcp=False))
    try:
        api.up(declared)
        [node] = driver.list_nodes()
        hypervisor.output(node, cloud_image.RUN_USER_DATA.format(instance=node.name), "#!/bin/sh\n", 600)
        hypervisor.output(node, AS_LOCAL_IMAGE, "", 600)
        cli.run("converge")
        if host_of(role).has_app:
            cli.run("app", "deploy")
        names = hypervisor.output(node, "cat /etc/hosts; echo '# before the reboot' >> /etc/hosts")
        driver.reboot_node(node)
        hypervisor.wait_for_boot(node)
        assert hypervisor.output(node, "cat /etc/hosts") == names, "cloud-init writes the file again"
        Cluster.wait_until(
            lambda: cli.run("verify", check=False).returncode == 0, lambda: cli.run("verify", check=False).stdout
        )
    finally:
        assert cli.json("down", "--yes", "--purge")["left"] == []
