"""The commands of docs/start/demo.md with Debian's Docker, in QEMU. Like Docker Desktop's VM, it has only cgroup v2.

The guest has no network. So the base image already has most packages, and the volume has all downloads.
The demo is a project without HBase, which emulation would make too slow.
"""

import json
import re
import shlex
import subprocess
from contextlib import contextmanager

import pytest

from primetime.artifacts import loops, programs
from primetime.core.paths import REPO, cache
from tests.support.docs.documented import block_with
from tests.support.hosts import small_demo
from tests.support.qemu import control_machine, guest, image

pytestmark = pytest.mark.release

PAGE = "docs/start/demo.md"
BUILD, RUN = block_with(PAGE, "docker build")
[RUN_PRIVILEGED] = block_with(PAGE, "--privileged")
*PACKAGES, LAST_PACKAGE = re.search(r"ca-certificates[^\\]*", (REPO / "Containerfile").read_text())[0].split()
VOLUME = "/var/lib/docker/volumes/primetime-cache"
GET = "import sys, urllib.request as u; print(u.urlopen(sys.argv[1]).read().decode())"


@pytest.fixture(scope="module")
def laptop(tmp_path_factory):
    """A guest on which the page's command has built the image."""
    folder, base = tmp_path_factory.mktemp("guest"), image.ensure_tar(image.Contents((*PACKAGES,), (LAST_PACKAGE,)))
    downloads = [base, programs.SERVERS.ensure(), loops.ensure()]
    fill_volume = f"mkdir -p {VOLUME} && mv {small_demo.CACHE} {VOLUME}/_data"
    disk = control_machine.disk("bookworm", folder, fill_volume, downloads)
    with guest.running(folder, disk, guest.Network(), guest.Hardware(memory_mb=4096)) as running:
        (disk.folder / "disk.raw").unlink()
        running.wait_for_ssh()
        control_machine.copy_clone_and_project(running, folder)
        running.run("until systemctl start docker; do systemctl reset-failed; done")
        running.run(f"docker import {VOLUME}/_data/{base.relative_to(cache())} debian:12")
        print(running.run(f"docker --version && cd /srv/primetime && {BUILD}"))
        yield running


def with_project(line):
    return line.replace(" run ", " run -e PRIMETIME_TIME_FACTOR=10 -v /srv/project:/project ")


@contextmanager
def demo(laptop, line):
    """Type the line on a terminal, and yield its output once the live page answers. Ctrl-C removes the container."""
    command = laptop.ssh(with_project(line), options=["-tt"])
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as terminal:
        try:
            output = ""
            while "press Ctrl-C to stop" not in output and (printed := terminal.stdout.readline()):
                print(printed, end="", flush=True)
                output += printed
            [token] = set(re.findall(r"http://127.0.0.1:8300/#([\w-]+)", output))
            request = ["python3", "-c", GET, f"http://127.0.0.1:8300/snapshot?token={token}"]
            assert json.loads(laptop.run(shlex.join(request)))["topology"] == small_demo.NAME
            yield output
        finally:
            terminal.communicate("\x03", timeout=600)
    assert laptop.run("docker ps --all --quiet; docker volume ls --quiet") == "primetime-cache\n"


def inside(laptop, command):
    return laptop.run(f"docker exec primetime sh -ec {shlex.quote(command)}")


def test_hosts_in_a_privileged_container_get_their_memory_limits_and_take_an_event(laptop):
    with demo(laptop, RUN_PRIVILEGED) as output:
        assert " checks passed" in output
        assert inside(laptop, "stat -fc %T /sys/fs/cgroup") == "cgroup2fs\n"
        assert inside(laptop, "cat $(find /sys/fs/cgroup -name edge-1)/memory.max") == f"{384 << 20}\n"
        inside(laptop, small_demo.sending_an_event())


def test_down_leaves_nothing_in_a_privileged_container(laptop):
    line = with_project(RUN_PRIVILEGED).replace(" -it ", " ")
    assert '"left": []' in laptop.run(f"{line} sh -ec 'primetime up --yes; primetime down --yes --json'")


def test_the_demo_runs_as_processes(laptop):
    with demo(laptop, RUN):
        assert "1 ready collector" in inside(laptop, "primetime status")
