"""The commands of docs/start/demo.md with Debian's Docker, in QEMU.

The guest has no network. So the base image already has most packages, and the volume has all downloads.
"""

import json
import re
import shlex
import subprocess
from contextlib import contextmanager

import pytest

from primetime.artifacts import jars, jvm_class_archive, loops, programs
from primetime.core.paths import REPO, cache
from tests.support.docs.documented import block_with
from tests.support.hosts import small_demo
from tests.support.qemu import control_machine, guest, image

pytestmark = pytest.mark.long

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
    jvm_class_archive.ensure_local()
    downloads = [base, programs.SERVERS.ensure(), programs.JAVA.folder, jars.ensure(), jars.unpacked(), loops.ensure()]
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


@contextmanager
def demo(laptop, line):
    """Type the line on a terminal, and yield its output and the live page's data. Ctrl-C must remove the container."""
    command = laptop.ssh(line.replace(" run ", " run -e PRIMETIME_TIME_FACTOR=10 "), options=["-tt"])
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as terminal:
        try:
            output = ""
            while "press Ctrl-C to stop" not in output and (printed := terminal.stdout.readline()):
                print(printed, end="", flush=True)
                output += printed
            [token] = set(re.findall(r"http://127.0.0.1:8300/#([\w-]+)", output))
            request = ["python3", "-c", GET, f"http://127.0.0.1:8300/snapshot?token={token}"]
            yield output, json.loads(laptop.run(shlex.join(request)))
        finally:
            terminal.communicate("\x03", timeout=600)
    assert laptop.run("docker ps --all --quiet; docker volume ls --quiet") == "primetime-cache\n"


def test_a_project_runs_on_hosts_in_a_privileged_container(laptop):
    with demo(laptop, RUN_PRIVILEGED.replace(" -v ", " -v /srv/project:/project -v ")) as (output, page):
        assert " checks passed" in output and page["topology"] == small_demo.NAME
        laptop.run(f"docker exec primetime {small_demo.sending_an_event()}")


def test_the_demo_runs_as_processes(laptop):
    with demo(laptop, f"{RUN} --updates 1000") as (output, page):
        assert "all 1,000 acknowledged updates are stored" in output and page["topology"] == "demo"
        assert "collector-1" in laptop.run("docker exec primetime primetime status")
