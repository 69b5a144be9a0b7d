"""The simulated `test --aws`, ended by Ctrl-C in its step `member`."""

import json
import os
import signal
import subprocess
import sys
import time
from datetime import UTC, datetime

import pytest

from primetime.core.paths import REPO
from primetime.providers.ec2 import up_down
from primetime.providers.ec2.resources.existing import aws as services_of
from tests.support.aws.moto_server import REGION
from tests.support.simulated_ec2 import laptop
from tests.support.simulated_ec2.cluster import Cluster
from tests.support.simulated_ec2.sizes import with_two_hosts
from tests.support.simulated_ec2.walk import walking


@pytest.mark.release
def test_ctrl_c_while_a_member_is_lost_leaves_nothing(tmp_path, monkeypatch):
    monkeypatch.setenv("PRIMETIME_HOME", str(tmp_path / "home"))
    with walking(tmp_path) as walk:
        aws = walk.aws

        def running():
            return {each.id for each in aws.ec2.all_instances() if each.state == "running"}

        def is_in_member():
            return any("stop primetime-shipper" in log.read_text() for log in tmp_path.glob("home/aws-tests/*/*.log"))

        walk.create_project(with_two_hosts)  # fills the cache
        command = [*aws.laptop.enter(REPO, outside=True), sys.executable, "-m"]
        command += ["tests.support.simulated_ec2.small_trial", "test", "--aws", REGION]
        command += ["--controllers", laptop.ADDRESS, "--yes"]
        before, is_interrupted = set(), False
        with subprocess.Popen(command, stdin=subprocess.DEVNULL, process_group=0) as trial:
            try:
                while trial.poll() is None:
                    if not is_interrupted:
                        aws.hooks.time_is(datetime.now(UTC))
                        before = before or (running() if is_in_member() else set())
                        if before - running():  # the step has terminated its member, whose spool is unshipped
                            os.killpg(trial.pid, signal.SIGINT)
                            is_interrupted = True
                    time.sleep(0.2)
            finally:
                trial.kill()
        assert is_interrupted, "the trial ended before it had terminated a member"
        [file] = tmp_path.glob("home/aws-tests/*/report.json")
        outcomes = {step["name"]: step["outcome"] for step in json.loads(file.read_text())["steps"]}
        ec2 = aws.client("ec2")
        left = {
            "tagged": up_down.remaining(services_of(REGION), file.parent.name)[0],
            "instances": [each.id for each in aws.ec2.all_instances() if each.state != "terminated"],
            "volumes": ec2.describe_volumes(Filters=[{"Name": "tag:primetime:topology", "Values": [file.parent.name]}])[
                "Volumes"
            ],
            "templates": ec2.describe_launch_templates()["LaunchTemplates"],
            "groups": aws.client("autoscaling").describe_auto_scaling_groups()["AutoScalingGroups"],
            "balancers": aws.client("elbv2").describe_load_balancers()["LoadBalancers"],
            "roles": aws.client("iam").list_roles()["Roles"],
            "keys": list(file.parent.glob("work")),
            "refused calls": aws.authority.refused,
        }
        assert (trial.returncode, outcomes["show"], outcomes["member"]) == (130, "proved", "not_proved")
        assert not any(left.values()), left
        Cluster.wait_until(lambda: not aws.hosts, "hosts still run")
