"""`demo --provider ec2` in the simulated EC2, from outside and with the demo's policy.

The instance is a container, in which the small demo's hosts are nested. Its image has the cache, and mounts for them.
"""

import json
import os
import shlex
import subprocess
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import pytest
from moto.core import DEFAULT_ACCOUNT_ID

from primetime.core.paths import REPO
from tests.support.aws.company import company
from tests.support.aws.moto_server import IMAGE
from tests.support.docs.documented import blocks
from tests.support.hosts import small_demo
from tests.support.servers.collector_server import new_id
from tests.support.servers.pebble import Issuer, acme_server
from tests.support.simulated_ec2.instances import SimulatedEc2, simulated_ec2
from tests.support.simulated_ec2.network import AWS
from tests.support.simulated_ec2.operator import OPERATOR
from tests.support.waiting import CLUSTER_S, wait_for

pytestmark = pytest.mark.release

TYPED = [line for block in blocks(REPO / "docs" / "start/demo.md") for line in block.commands]
SUBNETS = [f"10.79.5.{first}/26" for first in (0, 64, 128, 192)]
NESTING = f"""set -e
for folder in /var/lib/primetime {small_demo.CACHE}; do mkdir -p $folder; mount -t tmpfs -o mode=755 tmpfs $folder; done
for folder in /sys/fs/cgroup/* /proc/sys; do mount -o remount,bind,rw $folder 2>/dev/null || true; done
tar -C / --numeric-owner --xattrs --xattrs-include='*' -xpf /opt/cache.tar
apt-get -qq update && apt-get -qq install --no-install-recommends python3-venv >/dev/null
{small_demo.MAKE_ENVIRONMENT}"""
REQUEST = """import ssl, sys, urllib.request as u
authority, url, body = sys.argv[1:]
headers = {"Origin": url.rpartition("/")[0], "Content-Type": "application/json"}
request = u.Request(url, body.encode() or None, headers)
print(u.urlopen(request, timeout=120, context=ssl.create_default_context(cadata=authority)).read().decode())"""


@dataclass
class Presenter:
    """A laptop with a project folder. `started` is the output of the command that started the running demo."""

    aws: SimulatedEc2
    issuer: Issuer
    project: Path
    subnet: str
    started: str = ""

    def attempt(self, *words: str) -> subprocess.CompletedProcess[str]:
        environment = {**os.environ, "AWS_ACCESS_KEY_ID": OPERATOR, "PRIMETIME_HOME": str(self.project.parent / "home")}
        environment["NO_PROXY"] = environment["no_proxy"] = "*"
        command = [*self.aws.laptop.enter(self.project, outside=True), *words]
        return subprocess.run(command, capture_output=True, text=True, stdin=subprocess.DEVNULL, env=environment)

    def type(self, line: str, *more: str) -> str:
        assert line in TYPED
        done = self.attempt(str(REPO / "bin" / "primetime"), *shlex.split(line)[1:], *more)
        assert done.returncode == 0, done.stdout + done.stderr
        return done.stdout

    def listed(self) -> list[dict[str, Any]]:
        return list(json.loads(self.type("primetime demo list", "--json"))["demos"])

    def open(self, url: str, body: str = "") -> str:
        """Request a page, and trust only the issuer."""
        done = self.attempt("python3", "-c", REQUEST, self.issuer.root, url, body)
        assert done.returncode == 0, done.stderr
        return done.stdout


@pytest.fixture(scope="module")
def presenter(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Presenter]:
    folder = tmp_path_factory.mktemp("presenter")
    (folder / "layer" / "root" / "opt").mkdir(parents=True)
    tar = small_demo.pack_cache(folder / "layer" / "root" / "opt" / "cache.tar")
    with (
        simulated_ec2("test-cloud-demo", "10.79.4.0/23", lambda name: 4096) as aws,
        acme_server(folder, AWS, http_port=80) as issuer,
    ):
        aws.layers.append(str(folder / "layer" / "root"))
        [subnet, _] = company(aws.url, "10.79.5.0/24", SUBNETS[:2], SUBNETS[2:]).public
        project = small_demo.project(folder / "project", f"settings:\n  collector_acme_directory: {issuer.directory}\n")
        made = Presenter(aws, issuer, project, subnet)
        export = [str(REPO / "bin" / "primetime"), "export", "iam-policy", "--demo", "--account", DEFAULT_ACCOUNT_ID]
        aws.authority.users[OPERATOR] = json.loads(made.attempt(*export).stdout)
        yield made
    tar.unlink()


@pytest.fixture(autouse=True)
def running_demo(presenter: Presenter) -> None:
    if not presenter.aws.hosts:
        presenter.aws.put_in[IMAGE] = f"{presenter.issuer.trusting_command}\n{NESTING}"
        presenter.started = presenter.type("primetime demo --provider ec2 --expires 4h", "--subnet", presenter.subnet)


def test_the_cost_comes_first_and_both_links_work_with_https(presenter: Presenter) -> None:
    output = presenter.started
    assert output.startswith("one m6i.xlarge in eu-central-1 costs $") and " for 4 h " in output.splitlines()[0]
    [demo] = presenter.listed()
    assert f"presenter: {demo['stage']}\nviewers:   {demo['vote']}\n" in output
    page, token = demo["stage"].split("#")
    assert json.loads(presenter.open(f"{page}snapshot?token={token}"))["topology"] == small_demo.NAME
    with pytest.raises(AssertionError, match="401"):
        presenter.open(f"{page}snapshot")
    assert "<html" in presenter.open(demo["vote"])
    poll = json.loads(presenter.open(f"{page}poll"))
    data = {"poll": poll["poll"], "choice": poll["choices"][0]["choice"]}
    vote = {"id": new_id(), "user": "phone-0123456789", "pos_ms": poll["pos_ms"], "data": data}
    presenter.open(f"{page}events", json.dumps([vote]))
    assert presenter.aws.authority.refused == []


def test_ssh_is_closed_afterwards(presenter: Presenter) -> None:
    address = presenter.listed()[0]["vote"].split("/")[2]

    def connects(port: int) -> bool:
        return not presenter.attempt("timeout", "10", "bash", "-c", f"</dev/tcp/{address}/{port}").returncode

    wait_for(lambda: connects(443) and not connects(22), "only ssh is closed", CLUSTER_S)
    [instance] = presenter.aws.hosts
    assert presenter.aws.shell(instance, "ss -Htn state established sport = :22") == "", "a login is still open"


def test_the_instance_ends_itself_as_extended_and_a_failed_start_leaves_nothing_of_either(presenter: Presenter) -> None:
    [instance] = presenter.aws.hosts
    known = "cat /var/lib/primetime-demo-expiry/end"
    before = presenter.aws.shell(instance, known)
    presenter.type("primetime demo extend --expires 2h")
    wait_for(lambda: presenter.aws.shell(instance, known) < before, "the instance knows the new time", CLUSTER_S)
    presenter.type("primetime demo extend --expires 2h", "--expires", "20s")
    wait_for(lambda: not presenter.aws.hosts, "the instance is terminated", CLUSTER_S)  # no scheduled action runs
    wait_for(lambda: presenter.listed()[0]["state"] == "ended", "its group has noticed", CLUSTER_S)

    presenter.aws.put_in[IMAGE] = "touch /root/.local"  # so that it cannot install Python
    words = ["demo", "--provider", "ec2", "--subnet", presenter.subnet]
    done = presenter.attempt(str(REPO / "bin" / "primetime"), *words)
    assert (done.returncode, "python cannot be written to" in done.stderr) == (1, True), done.stderr
    assert presenter.listed() == []
    assert presenter.aws.client("ec2").describe_launch_templates()["LaunchTemplates"] == []
    wait_for(lambda: not presenter.aws.hosts, "no instance runs", CLUSTER_S)
