"""From a clone to the live page with plain `vagrant up`. Debian's podman-docker takes the place of Docker."""

import json
import os
import re
import shlex
import subprocess

import pytest

from bench.ports import free_port
from primetime.core.files import write_text
from primetime.core.paths import cache
from primetime.project.scaffolds.new_project import BRAND_AND_POLL, files_of
from primetime.providers.doctor import prerequisites
from tests.support.browser import chromium
from tests.support.checkouts import checkout, git
from tests.support.podman import as_docker, with_base
from tests.support.qemu import own_boxes
from tests.support.stage_page import press, text
from tests.support.waiting import CLUSTER_S, wait_for

pytestmark = pytest.mark.release

FEW = "--updates 2000"


@pytest.fixture
def podman():
    with with_base("vagrant") as made:
        made.run("tag", "localhost/base", "docker.io/library/debian:12")
        volumes = set(made.run("volume", "ls", "--quiet").split())
        for left in volumes - {"primetime-cache"}:
            made.run("volume", "rm", "--force", left)
        if "primetime-cache" not in volumes:  # it is this machine's cache, so it is never removed
            made.run("volume", "create", "-otype=none", "-oo=bind", f"-odevice={cache()}", "primetime-cache")
        yield made


@pytest.fixture
def vagrant(podman, tmp_path):
    prerequisites.install(prerequisites.missing_for("vagrant:lxc"), print)
    environment = os.environ | as_docker(podman, tmp_path / "docker") | {"PRIMETIME_PORT": str(free_port())}
    environment |= {"VAGRANT_HOME": str(tmp_path / "home"), "VAGRANT_CHECKPOINT_DISABLE": "1"}

    def run(folder, words, code=0, **variables):
        pipes = {"stdin": subprocess.DEVNULL, "stdout": subprocess.PIPE, "stderr": subprocess.STDOUT, "text": True}
        done = subprocess.run(["vagrant", *shlex.split(words)], cwd=folder, env=environment | variables, **pipes)
        print(f"$ vagrant {words}\n{done.stdout[-5000:]}")
        assert done.returncode == code
        return done.stdout

    return run


@pytest.fixture
def browser(tmp_path):
    with chromium(tmp_path / "profile") as driver:
        yield driver


def open_page(browser, output):
    """Open the address with which `vagrant up` has ended, and return the number of stored events."""
    [address] = re.findall(r"live page: (http://127\.0\.0\.1:\S+)", "\n".join(output.splitlines()[-4:]))
    browser.get("about:blank")
    browser.get(address)
    wait_for(lambda: text(browser, "stored")[:1].isdigit(), "the totals", CLUSTER_S)
    return int(text(browser, "stored").replace(",", ""))


def published(podman):
    [container] = json.loads(podman.run("ps", "--format", "json"))
    return {port["host_ip"] or "0.0.0.0" for port in container["Ports"]}


def require_nothing_left(podman):
    assert podman.run("ps", "--all", "--quiet") == podman.run("images", "--quiet", "--filter", "dangling=true") == ""
    assert podman.run("volume", "ls", "--quiet").split() == ["primetime-cache"]


def test_a_clone_gives_a_burst_on_the_page_and_keeps_it_until_destroy(vagrant, podman, browser, tmp_path):
    clone = checkout(tmp_path / "Zoë's clone")
    output = vagrant(clone, "up")
    assert "so the demo runs in Docker" in output and "acknowledged updates are stored" in " ".join(output.split())
    before = open_page(browser, output)
    assert published(podman) == {"127.0.0.1"}
    press(browser, "b")
    wait_for(lambda: " 0 missing" in text(browser, "told"), "the burst is stored", CLUSTER_S)
    assert vagrant(clone, "up").splitlines()[-4:] == output.splitlines()[-4:]
    assert output.endswith(" PRIMETIME_SHARE=1 vagrant reload\n") and "vagrant destroy -f  " in output
    assert "as root" not in output and "Setting up" not in output
    [status] = re.findall(r'(?m)^vagrant (ssh -c "sudo primetime status.*")', output)
    assert "collector" in vagrant(clone, status)
    vagrant(clone, "ssh -- exit 7", 7)

    vagrant(clone, "halt")
    assert podman.run("ps", "--quiet") == ""
    assert open_page(browser, vagrant(clone, "up")) > before + 100_000  # the burst, and a second rehearsal
    vagrant(clone, "ssh -c 'sudo primetime ledger'")
    layers = podman.run("image", "inspect", "--format", "{{.RootFS.Layers}}", "primetime-packages")
    image = podman.run("ps", "--format", "{{.ImageID}}").strip()
    assert podman.run("image", "inspect", "--format", "{{.RootFS.Layers}}", image).startswith(layers.rstrip("]\n"))
    vagrant(clone, "destroy -f")
    require_nothing_left(podman)
    assert podman.run("image", "inspect", "--format", "{{.RootFS.Layers}}", "primetime-packages") == layers


def test_a_project_shows_its_error_then_its_brand_and_poll(vagrant, podman, browser, tmp_path):
    project, source = tmp_path / "my show", f"file://{checkout(tmp_path / 'source')}@{git('rev-parse', 'HEAD')}"
    for name, content in files_of("show", demo=True).items():
        (project / name).parent.mkdir(parents=True, exist_ok=True)
        (project / name).write_text(content, newline="\r\n")
    variables = {"PRIMETIME_SOURCE": source, "PRIMETIME_DEMO_OPTIONS": FEW}
    failed = vagrant(project, "up", 1, PRIMETIME_TOPOLOGY="shov", **variables)
    assert "shov: no such topology" in failed and "the demo has not started" in failed
    before = open_page(browser, vagrant(project, "up", **variables))

    with (project / "inventories/show.yml").open("a") as file:
        file.writelines(line[2:] for line in BRAND_AND_POLL.splitlines(keepends=True)[1:])
    assert open_page(browser, vagrant(project, "provision", **variables)) >= before + 2000
    assert "The Big Quiz" in browser.title and "Who should win tonight?" in text(browser, "poll-name")
    assert "voting page: http://127.0.0.2:" in vagrant(project, "reload", PRIMETIME_SHARE="127.0.0.2", **variables)
    assert published(podman) == {"0.0.0.0"}
    vagrant(project, "destroy -f")
    require_nothing_left(podman)


def test_the_option_for_hosts_gives_hosts(vagrant, podman, tmp_path):
    clone = checkout(tmp_path / "clone")
    output = vagrant(clone, "up", PRIMETIME_DEMO_OPTIONS=f"--provider nspawn {FEW}")
    assert "is privileged" in output and "checks passed" in output
    vagrant(clone, "destroy -f")
    require_nothing_left(podman)


def test_a_box_a_machine_or_a_chosen_provider_outranks_docker(vagrant, tmp_path):
    clone = own_boxes.clone(tmp_path / "clone")

    def takes_docker(**variables):
        return "(docker)" in vagrant(clone, "status", **variables)

    assert takes_docker() and takes_docker(PRIMETIME_BOX="mine", VAGRANT_DEFAULT_PROVIDER="docker")
    assert not takes_docker(PRIMETIME_BOX="mine") and not takes_docker(VAGRANT_DEFAULT_PROVIDER="lxc")
    for name, content in {
        "clone/box-catalog.txt": "catalog.json",
        "clone/.vagrant/machines/default/lxc/id": "test-vagrant-gone",
        "home/boxes/bento-VAGRANTSLASH-debian-12/0/virtualbox/metadata.json": '{"provider": "virtualbox"}',
    }.items():
        (file := tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        file.write_text(content)
        assert not takes_docker(), name
        file.unlink(missing_ok=True)
    file.parent.rmdir()
    write_text(tmp_path / "docker/usr/bin/docker", "#!/bin/sh\nexit 1\n", mode=0o755)
    assert not takes_docker()
