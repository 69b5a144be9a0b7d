"""The limits of a host's memory and CPU, and its share beside others. Needs root."""

import os
import signal
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest
from libcloud.compute.base import Node

from tests.support.hosts.nspawn_hosts import create, driver_of, ssh

pytestmark = pytest.mark.release

PREFIX = f"test-nspawn-caps-{os.getpid()}"
# Spins for two seconds of wall time and prints the part of one CPU that it had.
SPIN = """python3 -c '
import time
began, used = time.monotonic(), time.process_time()
while time.monotonic() < began + 2: pass
print((time.process_time() - used) / (time.monotonic() - began))
'"""


@pytest.fixture(scope="module")
def driver() -> Iterator[Any]:
    made = driver_of(PREFIX)
    try:
        yield made
    finally:
        made.ex_destroy_network()


@pytest.fixture(scope="module")
def capped(driver: Any) -> Node:
    return create(driver, "capped", memory_mb=256, cpus=0.25)[0]


def test_a_host_cannot_use_more_memory_than_its_limit(capped: Node) -> None:
    allocate = "python3 -c 'bytearray({} << 20)'; echo $?"
    assert ssh(capped, allocate.format(100)).stdout == "0\n"
    assert ssh(capped, allocate.format(300)).stdout == "137\n"


def test_a_process_that_exceeds_the_memory_limit_dies_alone(capped: Node) -> None:
    ssh(capped, "systemd-run -q --unit=modest sleep infinity && systemd-run -q --unit=greedy tail /dev/zero")
    ssh(capped, "while systemctl is-active -q greedy; do sleep 0.05; done")
    assert ssh(capped, "systemctl show -P ExecMainStatus greedy").stdout == f"{signal.SIGKILL:d}\n"
    assert ssh(capped, "systemctl is-active modest ssh").stdout.split() == ["active", "active"]


def test_a_host_cannot_use_more_cpu_than_its_limit(capped: Node) -> None:
    assert 0 < float(ssh(capped, SPIN).stdout) < 0.25 * 1.4  # a period at either end may not be a whole one


def test_cpu_weights_are_passed_to_the_kernel(driver: Any) -> None:
    """What the kernel does with it is the kernel's; written where it looks."""
    create(driver, "heavy", cpu_weight=200)
    name = f"primetime/{PREFIX}/heavy"
    v1, v2 = Path("/sys/fs/cgroup/cpu", name, "cpu.shares"), Path("/sys/fs/cgroup", name, "cpu.weight")
    assert (v1.read_text() if v1.exists() else v2.read_text()).strip() in ("2048", "200")
