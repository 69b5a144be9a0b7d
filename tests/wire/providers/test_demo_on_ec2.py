"""The resources and commands of a demo on EC2, with exactly the policy of `export iam-policy --demo`.

No instance boots here: tests/machine/test_cloud_demo.py does that.
"""

import json
import os
import subprocess
from datetime import UTC, datetime, timedelta
from pathlib import Path
from typing import Any

import pytest
from moto.core import DEFAULT_ACCOUNT_ID

from primetime.core.paths import REPO
from primetime.core.records import identity
from primetime.providers.ec2.demo import resources
from primetime.providers.ec2.demo.instance import Login
from primetime.providers.ec2.demo.resources import EXPIRES, GRACE, Launch
from primetime.providers.ec2.resources.existing import Aws
from tests.support.aws.account import OPERATOR, StrictAccount
from tests.support.aws.company import client
from tests.support.aws.moto_server import IMAGE, Moto
from tests.support.aws.show_day import Crash, crashing, quiet
from tests.support.simulated_ec2.hooks import Hooks

pytestmark = pytest.mark.release

END = (datetime.now(UTC) + timedelta(hours=4)).replace(microsecond=0)


def primetime(*words: str) -> subprocess.CompletedProcess[str]:
    environment = {**os.environ, "AWS_ACCESS_KEY_ID": OPERATOR}
    return subprocess.run([REPO / "bin" / "primetime", *words], capture_output=True, text=True, env=environment)


def result(*words: str) -> Any:
    done = primetime(*words, "--json")
    assert done.returncode == 0, done.stderr
    return json.loads(done.stdout.splitlines()[-1])


@pytest.fixture(scope="module")
def policy(moto_server: Moto) -> Any:
    with pytest.MonkeyPatch.context() as patch:
        for name, value in moto_server.environment().items():
            patch.setenv(name, value)
        return json.loads(primetime("export", "iam-policy", "--demo", "--account", DEFAULT_ACCOUNT_ID).stdout)


@pytest.fixture
def services(account: StrictAccount, policy: Any, tmp_path: Path) -> Aws:
    account.patch.setenv("PRIMETIME_HOME", str(tmp_path))
    account.authority.users[OPERATOR] = policy
    return account.as_user(OPERATOR)


def create(services: Aws, name: str = "demo-1a2b", by: str = "") -> tuple[str, str]:
    launch = Launch(name, by or identity.operator(), END, "m6i.xlarge", IMAGE, *resources.choose_network(services, ""))
    return resources.create(services, launch, Login.new(Path()).user_data(END), quiet)


def running(moto: Moto) -> list[Any]:
    wanted = [{"Name": "instance-state-name", "Values": ["running"]}]
    found = client(moto.url, "ec2").describe_instances(Filters=wanted)
    return [each for one in found["Reservations"] for each in one["Instances"]]


def left(moto: Moto) -> list[Any]:
    ec2 = client(moto.url, "ec2")
    groups = [each for each in ec2.describe_security_groups()["SecurityGroups"] if each["GroupName"] != "default"]
    scaling = client(moto.url, "autoscaling").describe_auto_scaling_groups()["AutoScalingGroups"]
    return [*running(moto), *groups, *scaling, *ec2.describe_launch_templates()["LaunchTemplates"]]


def test_a_demo_is_listed_with_its_link_and_ended(services: Aws, moto: Moto) -> None:
    group, address = create(services)
    resources.close_ssh(services, group)
    [rules] = client(moto.url, "ec2").describe_security_groups(GroupIds=[group])["SecurityGroups"]
    assert sorted(rule["FromPort"] for rule in rules["IpPermissions"]) == [80, 443]
    [listed] = result("demo", "list")["demos"]
    assert (listed["state"], listed["vote"], listed["expires"]) == (
        "running",
        f"https://{address}/vote",
        END.timestamp(),
    )
    assert result("demo", "end")["name"] == "demo-1a2b"
    assert left(moto) == []


def test_aws_ends_an_instance_that_has_not_ended_itself_at_the_extended_time(services: Aws, moto: Moto) -> None:
    create(services)
    later = datetime.fromtimestamp(result("demo", "extend", "--expires", "6h")["expires"], UTC)
    Hooks.time_is(END + GRACE)
    [instance] = running(moto)
    assert {"Key": EXPIRES, "Value": f"{later:%Y-%m-%dT%H:%M:%SZ}"} in instance["Tags"]
    Hooks.time_is(later + GRACE)
    assert running(moto) == []
    assert [demo.has_ended for demo in resources.find(services)] == [True]


def test_an_instance_that_has_ended_is_not_replaced(services: Aws, moto: Moto) -> None:
    create(services)
    client(moto.url, "ec2").terminate_instances(InstanceIds=[running(moto)[0]["InstanceId"]])
    Hooks.refill()
    assert running(moto) == []


def test_a_colleague_s_demo_must_be_named_and_no_demo_outlives_its_certificate(services: Aws, moto: Moto) -> None:
    create(services, by="ann@desk")
    for words, cause in [
        (["end"], "you have 0 demos"),
        (["extend", "demo-1a2b"], "needs the time"),
        (["extend", "demo-1a2b", "--expires", "144h"], "cannot run beyond"),
        (["--provider", "ec2", "--expires", "never"], "ends within 6 days"),
        (["--provider", "ec2", "--subnet", "subnet-0"], "has no subnet subnet-0"),
    ]:
        done = primetime("demo", *words)
        assert (done.returncode, cause in done.stderr) == (2, True), done.stderr
    assert len(running(moto)) == 1


@pytest.mark.parametrize("call", [pytest.param(n, marks=() if n == 7 else pytest.mark.release) for n in range(2, 11)])
def test_after_a_crash_at_any_call_the_instance_ends_and_the_rest_can_be_removed(
    services: Aws, moto: Moto, call: int
) -> None:
    with pytest.MonkeyPatch.context() as patch, pytest.raises(Crash):
        crashing(patch, call, sent=True)
        create(services)
    Hooks.time_is(END + GRACE)
    assert running(moto) == []
    [demo] = resources.find(services)
    resources.remove(services, demo.name, quiet)
    assert left(moto) == []
