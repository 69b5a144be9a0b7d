"""Types the guide to EC2 on a laptop outside the simulated EC2, with exactly the permissions that it asks for."""

import json
import subprocess
import sys
import time
from collections.abc import Iterator
from datetime import UTC, datetime
from pathlib import Path
from typing import Any

import pytest
import yaml

from primetime.core.paths import REPO
from primetime.core.ssh import proxy as ssh_proxy
from tests.support.aws.company import ZONES, Company, boundary, company
from tests.support.aws.moto_server import IMAGE, REGION
from tests.support.simulated_ec2 import laptop
from tests.support.simulated_ec2.cluster import Cluster
from tests.support.simulated_ec2.sizes import VPC, with_less_memory, with_two_hosts
from tests.support.simulated_ec2.walk import Walk, walking

pytestmark = pytest.mark.release

OPEN = """primetime open {} --port 9999 >&2 & trap 'kill $!' EXIT
curl -fsS --retry 100 --retry-delay 1 --retry-connrefused http://127.0.0.1:9999{}"""
PAGES = {"prometheus": ("/-/ready", "Ready"), "alertmanager": ("/api/v2/status", "uptime"), "hbase": ("/jmx", "HBase")}
JUMP = "10.76.1.140"
ADD_OPERATOR = """#!/bin/sh -e
useradd -m -p '*' -s /usr/sbin/nologin ops && mkdir ~ops/.ssh && echo '{key}' > ~ops/.ssh/authorized_keys
"""


@pytest.fixture
def walk(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[Walk]:
    monkeypatch.setenv("PRIMETIME_HOME", str(tmp_path / "home"))
    with walking(tmp_path) as made:
        yield made


def test_the_trial_passes_with_a_new_address_a_member_lost_on_air_and_a_parking(walk: Walk, tmp_path: Path) -> None:
    aws = walk.aws
    walk.create_project(with_two_hosts)  # fills the cache
    command = [*aws.laptop.enter(REPO, outside=True), sys.executable, "-m", "tests.support.simulated_ec2.small_trial"]
    command += ["test", "--aws", REGION, "--controllers", laptop.ADDRESS, "--yes"]
    was_stopped = set()
    with subprocess.Popen(command, stdin=subprocess.DEVNULL) as trial:
        try:
            while trial.poll() is None:
                aws.hooks.time_is(datetime.now(UTC))
                was_stopped |= aws.stopped
                time.sleep(0.2)
        finally:
            trial.kill()
    [file] = tmp_path.glob("home/aws-tests/*/report.json")
    report = json.loads(file.read_text())
    others = {step["name"]: step["outcome"] for step in report["steps"] if step["outcome"] != "proved"}
    assert (others, report["allowances"]) == ({"crowd": "not_proved"}, {}), "containers have no ENA"
    assert [(run["acked"], run["missing"], run["unopened"]) for run in report["rehearsals"]] == [
        (200, 0, 0),
        (4000, 0, 0),
    ]
    assert (report["release"], len(report["launch_seconds"]), len(was_stopped)) == ("trixie", 3, 1)
    assert report["sync_ms"] is not None and report["own_endpoints"]
    assert (trial.returncode, aws.authority.refused, aws.client("iam").list_roles()["Roles"]) == (3, [], [])
    Cluster.wait_until(lambda: not aws.hosts, "hosts still run")


def test_a_redundant_store_configures_itself_and_survives_a_stop_and_a_parking(walk: Walk) -> None:
    aws, page = walk.aws, walk.page
    walk.create(with_less_memory)
    events = walk.rehearse(page.take("rehearse"))
    for service, (path, text) in PAGES.items():
        assert text in page.run(OPEN.format(service, path))

    stopped = walk.aws.node("store-2")
    old_address = stopped.public_ip
    aws.client("ec2").stop_instances(InstanceIds=[stopped.id])
    Cluster.wait_until(lambda: stopped.id in aws.stopped, "store-2 does not stop")
    page.run("primetime scale collector 3")
    assert len(aws.hosts) == 11
    page.run("primetime up --yes")
    assert (stopped.state, stopped.public_ip != old_address) == ("running", True)
    events += walk.rehearse("primetime rehearse --updates 1e4 --wait 10m")
    Cluster.wait_until(
        lambda: "failed" not in page.run("primetime verify --node store-2 >&2 || echo failed"), "store-2 does not start"
    )
    walk.park_and_wake(events)
    assert walk.result("primetime verify")["failed"] == []
    walk.delete()
    Cluster.wait_until(lambda: not aws.hosts, "hosts still run")


def start_jump_host(walk: Walk, theirs: Company, folder: Path) -> Path:
    """Start the company's own instance in a public subnet. Returns the operator's ssh configuration for it."""
    subprocess.run(["ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", folder / "key"], check=True)
    group = theirs.ec2.create_security_group(GroupName="jump", Description="ssh", VpcId=theirs.vpc)["GroupId"]
    theirs.ec2.authorize_security_group_ingress(
        GroupId=group, IpProtocol="tcp", FromPort=22, ToPort=22, CidrIp=f"{laptop.ADDRESS}/32"
    )
    theirs.ec2.modify_subnet_attribute(SubnetId=theirs.public[0], MapPublicIpOnLaunch={"Value": True})
    [instance] = theirs.ec2.run_instances(
        **{"ImageId": IMAGE, "MinCount": 1, "MaxCount": 1, "SecurityGroupIds": [group]},
        **{"SubnetId": theirs.public[0], "PrivateIpAddress": JUMP},
        UserData=ADD_OPERATOR.format(key=(folder / "key.pub").read_text().strip()),
    )["Instances"]
    Cluster.wait_until(lambda: walk.aws.booted.get(instance["InstanceId"]) == 0, "the jump host does not boot")
    address = instance["PublicIpAddress"]
    host_key = walk.aws.shell(instance["InstanceId"], "cat /etc/ssh/ssh_host_ed25519_key.pub")
    (folder / "known").write_text(f"{address} {host_key}")
    lines = ("Host bastion", f"HostName {address}", f"IdentityFile {folder}/key", f"UserKnownHostsFile {folder}/known")
    (folder / "config").write_text("\n".join(lines))
    return folder / "config"


def test_the_page_in_an_existing_vpc_behind_a_jump_host(
    walk: Walk, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    subnets = [f"10.76.1.{first}/26" for first in range(0, 256, 64)]
    theirs = company(walk.aws.url, VPC, subnets[:2], subnets[2:])
    monkeypatch.setenv(ssh_proxy.JUMP_CONFIG, str(start_jump_host(walk, theirs, tmp_path)))
    before = theirs.described()

    def in_their_network(topology: dict[str, Any]) -> None:
        with_two_hosts(topology)
        topology |= yaml.safe_load(theirs.keys())
        topology |= {"zones": list(ZONES), "controllers": [f"{JUMP}/32"], "access": {"jump": "ops@bastion"}}
        topology |= {"tags": {"cost-centre": "4711"}, "permissions_boundary": boundary(walk.aws.url)}

    walk.create(in_their_network)
    assert [each.private_ip for each in walk.aws.ec2.all_instances() if each.public_ip] == [JUMP]
    assert walk.rehearse("primetime rehearse --updates 1e4 --generators 2 --wait 10m") == 10_000
    walk.delete()
    assert theirs.described() == before
