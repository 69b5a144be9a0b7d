"""The container of docs/start/demo.md, with Podman."""

import json
import re
import shlex
import subprocess
from urllib.request import ProxyHandler, build_opener

import pytest

from bench.ports import free_port
from primetime.core.paths import REPO, cache
from tests.support.docs.documented import blocks
from tests.support.podman import LIMITS, with_image

pytestmark = pytest.mark.release

NAME = "primetime"


@pytest.fixture
def podman():
    with with_image() as built:
        yield built


def documented_options(is_privileged, port):
    """The words after `docker run`, with a free port, this machine's cache, and no terminal.

    The cache's Python environments are hidden, so that this is a first start.
    """
    lines = [line for block in blocks(REPO / "docs" / "start/demo.md") for line in block.commands]
    line = next(line for line in lines if line.startswith("docker run") and ("--privileged" in line) == is_privileged)
    line = line.replace(":8300:", f":{port}:").replace("primetime-cache:", f"{cache()}:").replace(" -it ", " ")
    return ["-v", "/root/.cache/primetime/venv", *shlex.split(line)[2:]]


@pytest.mark.parametrize("is_privileged", [False, True], ids=["processes", "hosts"])
def test_the_demo_passes_and_its_page_answers_on_the_published_port(podman, is_privileged):
    page = f"http://127.0.0.1:{(port := free_port())}"
    options = [*LIMITS, "--network", "slirp4netns:port_handler=slirp4netns", "-e", f"PRIMETIME_PUBLIC={page}"]
    command = podman.command("run", *options, *documented_options(is_privileged, port))
    container, output = subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True), ""
    while "press Ctrl-C to stop" not in output and (line := container.stdout.readline()):
        output += line
    print(output)
    [token] = set(re.findall(rf"live page: {page}/#([\w-]+)", output))
    assert ("checks passed" in output) == is_privileged
    [share] = re.findall(r"(?m)^  podman run .*PRIMETIME_PUBLIC=http://ADDRESS:8300.*", output)
    assert ("--privileged" in share) == is_privileged
    [status] = re.findall(r"(?m)^podman exec -it (\w+ primetime status -t demo)", output)
    podman.run("exec", *status.split())
    with build_opener(ProxyHandler({})).open(f"{page}/snapshot?token={token}", timeout=600) as answer:
        assert json.load(answer)["topology"] == "demo"
    podman.run("exec", NAME, "primetime", "rehearse", "--updates", "1000", "--in", "1s")
    if is_privileged:
        podman.run("exec", NAME, "primetime", "verify", "--role", "redis")
    podman.run("kill", "--signal", "INT", NAME)
    container.communicate(timeout=600)
    assert podman.run("ps", "--all", "--quiet") == ""
