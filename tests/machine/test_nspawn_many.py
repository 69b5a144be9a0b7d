"""Fifty hosts of Debian 13 at once. test_nspawn_driver.py has those of Debian 12."""

import os
from concurrent.futures import ThreadPoolExecutor

import pytest

from primetime.drivers.nspawn import leftovers
from tests.support.hosts.nspawn_hosts import create, driver_of, ssh

pytestmark = pytest.mark.release


def test_fifty_hosts_start_at_once_and_are_removed_completely() -> None:
    name = f"test-nspawn-fifty-{os.getpid()}"
    driver = driver_of(name)
    names = [f"host-{number}" for number in range(50)]
    try:
        nodes = create(driver, *names, image="trixie")
        with ThreadPoolExecutor(8) as pool:
            assert list(pool.map(lambda node: ssh(node, "hostname").stdout.strip(), nodes)) == names
        assert ssh(nodes[0], "systemctl is-system-running --wait", check=False).stdout.strip() == "running"
        assert ssh(nodes[0], ". /etc/os-release && echo $VERSION_CODENAME").stdout == "trixie\n"
    finally:
        driver.ex_destroy_network()
    assert leftovers.find(name) == []
