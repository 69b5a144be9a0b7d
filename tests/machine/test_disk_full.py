"""A full disk of this machine or of a host is reported, leaves nothing incomplete, and everything works with space."""

import json
import re
import subprocess
from collections.abc import Iterator
from pathlib import Path

import pytest
import yaml

from primetime.core.paths import REPO, STATE
from tests.conftest import Cli

pytestmark = pytest.mark.release

PRIMETIME = REPO / "bin" / "primetime"
TOPOLOGY = {
    "provider": "nspawn",
    "image": "bookworm",
    "shows": ["rehearsal"],
    "groups": {"redis": {"roles": ["redis"], "count": 1, "memory_mb": 256}},
}


def alone(script: str) -> subprocess.CompletedProcess[str]:
    """A shell script whose mounts nobody else sees."""
    return subprocess.run(["unshare", "--mount", "sh", "-c", script], capture_output=True, text=True)


def written(folder: Path, name: str) -> Path:
    path = folder / f"{name}.yml"
    path.write_text(yaml.safe_dump({**TOPOLOGY, "name": name}))
    return path


def test_the_command_shows_the_size_of_its_environment(tmp_path: Path) -> None:
    mount = f"mount -t tmpfs -o size=20m tmpfs {tmp_path}"
    done = alone(f"{mount}; PRIMETIME_CACHE={tmp_path} {PRIMETIME} status; ls {tmp_path}/venv")
    assert re.search(f"{tmp_path} has (19|20) MB left and the Python environment takes", done.stderr), done.stderr
    assert done.stdout.split() == ["lock"]


@pytest.mark.parametrize("verb", ["up", "demo"])
def test_a_disk_too_small_for_the_hosts_is_reported_before_any_is_created(verb: str, tmp_path: Path) -> None:
    path = written(tmp_path, "test-full")
    mount = f"mkdir -p {STATE}; mount -t tmpfs -o size=100m tmpfs {STATE}"
    done = alone(f"{mount}; {PRIMETIME} {verb} -t {path}; echo $?; ls -A {STATE}")
    assert done.stdout.split() == ["1"], done.stderr
    assert f"disk: 104 MB free at {STATE}, 300 needed: free 246 MB there" in done.stderr


def test_a_full_disk_is_reported_and_the_command_succeeds_once_there_is_space(tmp_path: Path) -> None:
    path = written(tmp_path, "test-filling")
    steps = (
        f"mkdir -p {STATE}; mount -t tmpfs -o size=600m tmpfs {STATE}",
        f"{PRIMETIME} up -t {path} >&2; echo up $?",
        f"cat /dev/zero >{STATE}/fill",
        f"{PRIMETIME} converge -t {path} >&2; echo converge $?",
        f"rm {STATE}/fill",
        f"{PRIMETIME} demo -t {path} >&2; echo demo $?",
        f"{PRIMETIME} down -t {path} --json --yes",
    )
    done = alone("\n".join(steps))
    *exit_codes, down = done.stdout.splitlines()
    assert exit_codes == ["up 0", "converge 1", "demo 0"], done.stderr[-6000:]
    assert f"the disk is full at {STATE} (0 MB left)" in done.stderr
    assert json.loads(down)["left"] == []


@pytest.fixture(scope="module")
def host(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Cli]:
    with Cli(written(tmp_path_factory.mktemp("topology"), "test-host-full")).converged() as cli:
        yield cli


def test_converge_and_verify_report_a_host_s_full_disk(host: Cli) -> None:
    folder = "/etc/primetime/redis"
    fill = f"mount -t tmpfs -o size=64k tmpfs {folder} && ! cat /dev/zero >{folder}/fill 2>/dev/null"
    host.ssh("redis-1", "sh", "-c", fill)
    try:
        converged = host.run("converge", "--json", check=False)
        verified = json.loads(host.run("verify", "--json", check=False).stdout.splitlines()[-1])
    finally:
        host.ssh("redis-1", "umount", folder)
    (failure, *_) = json.loads(converged.stdout.splitlines()[-1])["failed"]
    assert (converged.returncode, failure["host"]) == (1, "redis-1")
    assert failure["operation"] == "Redis | Write redis.conf"
    assert failure["said"]
    assert {"node": "redis-1", "role": "base", "promise": "disks have free space"} in verified["failed"]
    assert host.json("converge")["changes"] == []  # the failed write was put back, so no restart is due
    assert host.json("verify")["failed"] == []
