"""`doctor` turns facts into findings: each problem is named with the command that fixes it."""

import errno
import platform
from dataclasses import replace
from ipaddress import IPv4Network
from pathlib import Path
from typing import Any

import pytest

from primetime.artifacts import jars
from primetime.core.errors import PrimetimeError
from primetime.core.filesystem import disk_space
from primetime.drivers.nspawn import network
from primetime.providers.doctor import BROKEN, OK, WARNING, all_of, blocking, host, prerequisites
from primetime.providers.doctor.facts import DiskNeed, Facts, _find_subnet
from primetime.providers.doctor.host import memory_available_mb
from primetime.topology import parse
from tests.support.hosts import small_demo

WELL = Facts(
    topology="demo",
    topology_file="inventories/demo.yml",
    architecture="x86_64",
    missing_packages=[],
    cut_short=False,
    memory_available_mb=4000,
    memory_mb=3072,
    places=[
        DiskNeed(Path("/home/ops/.cache/primetime"), device=1, free_mb=5000, needed_mb=900, variable="PRIMETIME_CACHE"),
        DiskNeed(Path("/var/lib/primetime"), device=1, free_mb=5000, needed_mb=1000),
        DiskNeed(Path("/home/ops/.primetime"), device=2, free_mb=100, needed_mb=20, variable="PRIMETIME_HOME"),
    ],
    subnet="10.154.234.0/24",
    subnet_problem="",
    subnet_is_made=False,
    ip_forward=False,
    sysctls_writable=True,
    blocked="",
    firewall_fix="",
    has_resolver=True,
    inotify_instances=128,
    inotify_watches=8192,
    needed_instances=50,
    needed_watches=1300,
    now_s=2_000_000_000,
    built_s=1_800_000_000,
    synchronised=True,
    controllers=frozenset({"cpu", "memory", "pids"}),
    overlay_known=True,
    overlay_problem="",
    namespace_problem="",
    at_work=None,
)
READ_ONLY = {"sysctls_writable": False, "ip_forward": True}
# what is wrong → (the fact, check that says so, part of the command that mends it)
WRONG: dict[str, tuple[dict[str, Any], str, str]] = {
    "a container": ({"container_problems": [("machine id", "none", "id-setup")]}, "machine id", "id-setup"),
    "a RISC-V machine": ({"architecture": "riscv64"}, "architecture", ""),
    "a package": ({"missing_packages": ["maven"]}, "packages", "apt-get install -y maven"),
    "an apt that was killed": ({"cut_short": True}, "packages", "dpkg --configure -a"),
    "memory": ({"memory_available_mb": 3071}, "memory", "memory_mb in inventories/demo.yml"),
    "a subnet": ({"subnet_problem": "No free /24"}, "subnet", "ip route"),
    "a container's sysctls": ({"sysctls_writable": False}, "forwarding", "sysctl -w net.ipv4.ip_forward=1"),
    "a firewall": ({"blocked": "between hosts", "firewall_fix": "nft insert rule"}, "forwarding", "nft insert rule"),
    "inotify instances": (
        {**READ_ONLY, "inotify_instances": 49},
        "inotify",
        "sysctl -w fs.inotify.max_user_instances=8192",
    ),
    "inotify watches": (
        {**READ_ONLY, "inotify_watches": 1299},
        "inotify",
        "sysctl -w fs.inotify.max_user_watches=65536",
    ),
    "the clock": ({"now_s": 1_700_000_000}, "clock", "timedatectl set-ntp true"),
    "a memory controller": ({"controllers": frozenset({"cpu"})}, "control groups", "cgroup_enable=memory"),
    "overlayfs": ({"overlay_known": False, "overlay_problem": "no"}, "overlayfs", "modprobe overlay"),
    "namespaces": ({"namespace_problem": "no"}, "namespaces", "--privileged"),
    "a dead run": ({"leftovers": [("half a node", "bin/primetime down -t demo")]}, "leftovers", "down -t demo"),
}


def test_a_machine_that_lacks_nothing_is_well() -> None:
    assert {finding.verdict for finding in all_of(WELL)} == {OK}


@pytest.mark.parametrize("wrong", WRONG)
def test_only_the_problem_is_reported_with_the_command_that_fixes_it(wrong: str) -> None:
    facts, check, mend = WRONG[wrong]
    broken = [finding for finding in all_of(replace(WELL, **facts)) if finding.verdict == BROKEN]
    assert [finding.check for finding in broken] == [check]
    assert mend in broken[0].mend


@pytest.mark.parametrize(
    "fact",
    [
        {"synchronised": False},
        {"has_resolver": False},
        {"blocked": None},
        {"needs_downloads": True},
        {"at_work": "`demo` (pid 7, since 20:15:00)"},
    ],
)
def test_possibly_intended_settings_are_only_warnings(fact: dict[str, Any]) -> None:
    assert [f.verdict for f in all_of(replace(WELL, **fact)) if f.verdict != OK] == [WARNING]


def test_folders_on_one_file_system_need_the_sum_of_their_space() -> None:
    cache, state, home = WELL.places
    short = replace(WELL, places=[replace(cache, free_mb=1899), replace(state, free_mb=1899), home])
    found = [finding for finding in all_of(short) if finding.check == "disk"]
    assert [finding.verdict for finding in found] == [BROKEN, OK]
    assert "1,899 MB free at /home/ops/.cache/primetime, /var/lib/primetime, 1,900 needed" in str(found[0])
    assert "PRIMETIME_CACHE" in found[0].mend


def test_commands_stop_only_for_problems_that_they_cannot_fix() -> None:
    wrong = replace(WELL, memory_available_mb=1, missing_packages=["maven"], inotify_instances=1)
    assert [finding.check for finding in blocking(wrong)] == ["memory"]


def test_the_available_memory_is_the_kernel_s_own_estimate() -> None:
    assert memory_available_mb("MemTotal: 8000000 kB\nMemFree: 10 kB\nMemAvailable: 4096000 kB\n") == 4000


def test_inotify_limits_that_up_raises_are_no_problem() -> None:
    assert {finding.verdict for finding in all_of(replace(WELL, needed_instances=134))} == {OK}
    assert BROKEN in {finding.verdict for finding in all_of(replace(WELL, needed_instances=9000))}


@pytest.mark.parametrize(("state", "expected"), [("yes", True), ("no", False)])
def test_the_clock_is_read_with_the_options_of_debian_12(
    state: str, expected: bool, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    program = tmp_path / "timedatectl"
    program.write_text(f'#!/bin/sh\n[ "$*" = "show -p NTPSynchronized --value" ] && echo {state}\n')
    program.chmod(0o755)
    monkeypatch.setenv("PATH", str(tmp_path))
    assert host.synchronised() is expected


def test_maven_is_only_needed_for_jars_that_are_not_cached(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("PRIMETIME_CACHE", str(tmp_path))
    monkeypatch.setattr(prerequisites.shutil, "which", lambda command, path: command != "mvn")
    monkeypatch.setattr(prerequisites.programs, "obstacle", lambda: "")
    assert "maven" not in prerequisites.missing_for("nspawn", ["base", "hbase"])
    monkeypatch.setattr(prerequisites.programs, "obstacle", lambda: "this is Fedora")
    assert "maven" not in prerequisites.missing_for("nspawn", ["base", "redis"])
    assert "maven" in prerequisites.missing_for("nspawn", ["base", "hbase"])
    (tmp_path / "jars" / jars.version(jars.SOURCE)).mkdir(parents=True)
    assert "maven" not in prerequisites.missing_for("nspawn", ["base", "hbase"])


def test_apt_installs_packages_on_ubuntu_but_not_on_fedora(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(platform, "freedesktop_os_release", lambda: {"ID": "ubuntu", "ID_LIKE": "debian"})
    assert prerequisites.install_command(["nftables"]).endswith("apt-get install -y nftables")
    monkeypatch.setattr(platform, "freedesktop_os_release", lambda: {"ID": "fedora"})
    monkeypatch.setenv("PATH", "")  # so that this machine's apt cannot run
    with pytest.raises(PrimetimeError, match="equivalents of the Debian packages nftables"):
        prerequisites.install(["nftables"], print)


@pytest.mark.parametrize(
    "error",
    [
        OSError(errno.ENOSPC, "No space left on device"),
        ValueError("tar: a: Cannot write: No space left on device"),
        ValueError("OSError('cat: write error: Disk quota exceeded',)"),
    ],
)
def test_a_full_disk_is_recognised_in_messages_of_all_tools(error: Exception) -> None:
    assert disk_space.is_meant(error)


def test_another_error_is_not_taken_for_a_full_disk() -> None:
    assert not disk_space.is_meant(OSError(errno.EACCES, "Permission denied"))


OWN_LINK = (small_demo.NETWORK, "10.47.190.1/32", "10.47.190.255/32")


@pytest.mark.parametrize(
    ("provider", "in_use", "conflicts"),
    [
        ("nspawn", OWN_LINK, True),
        ("vagrant:lxc", OWN_LINK, True),
        ("vagrant:libvirt", OWN_LINK, False),
        ("vagrant:libvirt", (*OWN_LINK, "10.47.0.0/16"), True),
        ("vagrant:libvirt", ("10.47.190.128/25",), True),
    ],
)
def test_only_a_hypervisor_s_own_link_is_no_conflict(
    provider: str, in_use: tuple[str, ...], conflicts: bool, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(network, "_in_use", lambda without: [*map(IPv4Network, in_use)])
    text = small_demo.TOPOLOGY.replace("nspawn", provider).replace("name: small", "name: test-subnet")
    assert ("overlap" in _find_subnet(parse(text, "small.yml"))[1]) == conflicts
