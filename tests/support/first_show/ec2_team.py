"""The team that runs the topology for EC2 of docs/run/first-show.md, on machines outside the simulated EC2."""

import json
import secrets
import shutil
import ssl
from collections.abc import Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor, wait
from contextlib import contextmanager
from dataclasses import dataclass, field
from datetime import timedelta
from pathlib import Path
from typing import Any

import yaml

from primetime.drivers.aws import tags
from tests.support.aws.moto_server import REGION
from tests.support.docs import ec2_page
from tests.support.docs import first_show_page as page
from tests.support.first_show import steps
from tests.support.monitoring import channels as stand_in
from tests.support.simulated_ec2 import network, sizes
from tests.support.simulated_ec2.account import simulated_account
from tests.support.simulated_ec2.instances import SimulatedEc2
from tests.support.team import new_key
from tests.support.viewers import viewer
from tests.support.workstation import Workstation

DOMAIN, BUCKET, CALLER = "show.test", "company-backups", "team"
AUDIENCE = 2000
_ENDPOINT = {"AWS_ENDPOINT_URL": f"http://{network.AWS}"}
_LOGIN = {"AWS_ACCESS_KEY_ID": CALLER, "AWS_SECRET_ACCESS_KEY": "test"}
_PACKAGES = "ci/run packages"
_NEED_A_MIRROR = (_PACKAGES, "ci/run install")
# The runner's own disk, so that apt does not change this machine.
_OWN_DISK = """for folder in etc usr var; do
    own=~/.disk/$folder; mkdir -p $own/upper $own/work
    mount -t overlay -o lowerdir=/$folder,upperdir=$own/upper,workdir=$own/work disk /$folder
done"""


@dataclass
class Team:
    """`untyped`: the manual's commands for EC2 that are still to come. `votes`: all that were acknowledged.

    `ids`: of the events that the store must have.
    """

    aws: SimulatedEc2
    channels: stand_in.Channels
    folder: Path
    untyped: list[str] = field(default_factory=ec2_page.commands)
    votes: list[dict[str, Any]] = field(default_factory=list)
    ids: set[str] = field(default_factory=set)

    def __post_init__(self) -> None:
        self.first = self.workstation("first")
        self.first.exported |= _LOGIN
        self.pipeline_key = new_key(self.folder / "pipeline-key")
        self.alerts_url = f"http://{network.AWS}:{self.channels.http_port}"
        self._export_policy = self.line("export iam-policy")

    def workstation(self, name: str) -> Workstation:
        """A machine with the address in `controllers`, and without credentials."""
        enter = self.aws.laptop.enter(Path("/"), outside=True)
        return Workstation(self.folder / name, steps.PROJECT, dict(_ENDPOINT), enter)

    def line(self, beginning: str) -> str:
        """Take the first untyped command that begins with these words."""
        line = next(line for line in self.untyped if line.removeprefix("primetime ").startswith(beginning))
        self.untyped.remove(line)
        return line

    def type(self, beginning: str) -> str:
        return self.first.run(self.line(beginning))

    def result(self, beginning: str) -> dict[str, Any]:
        return self.first.json(self.line(beginning))

    def type_with_secrets(self, lines: Sequence[str]) -> str:
        return steps.type_with_secrets(self.first, lines, steps.given_secrets(self.alerts_url), self.folder)

    def grant_policy(self) -> None:
        """Replace the team's permissions by those that its topology needs now."""
        self.first.run(self._export_policy)
        self.aws.authority.users[CALLER] = json.loads((file := self.first.project / "policy.json").read_text())
        file.unlink()

    def topology(self) -> dict[str, Any]:
        """The page's topology with this team's addresses, names, time and sizes."""
        data = page.filled_in(page.EC2, {"example.org": DOMAIN, page.KEY: self.first.key})
        data["operators"]["ci"] = self.pipeline_key
        data["notify"]["pagerduty"] = {"url": f"{self.alerts_url}/v2/enqueue"}
        shrink(data)
        return data | steps.DECLARED_POLLS

    def publish_site(self) -> None:
        """Let machines outside resolve the site, which Route 53 must have as an alias of the balancer."""
        [zone] = (dns := self.aws.client("route53")).list_hosted_zones()["HostedZones"]
        records = dns.list_resource_record_sets(HostedZoneId=zone["Id"])["ResourceRecordSets"]
        [alias] = [record["AliasTarget"]["DNSName"] for record in records if record["Name"] == f"{steps.SITE}."]
        [balancer] = self.aws.client("elbv2").describe_load_balancers()["LoadBalancers"]
        assert alias.rstrip(".") == balancer["DNSName"].lower()
        self.aws.laptop.resolve({steps.SITE: network.BALANCER})

    def run_github_job(self, name: str) -> str:
        """Run a job of the generated workflow on a new runner. Only artifacts pass from one job to the next.

        Each `run` step is typed as it stands. The runner installs primetime's last commit, so a checkout with edits
        has another bundle than the one that the job applies.

        Each `uses` step gets only its effect, because an action's code is on github.com and needs GitHub's services.
        """
        [workflow] = self.first.project.glob(".github/workflows/*.yml")
        runner, output = self.workstation(f"runner{len(list(self.folder.glob('runner*')))}"), ""
        shutil.rmtree(runner.home / ".ssh")
        values = {"${{ secrets.CI_SSH_KEY }}": (self.folder / "pipeline-key").read_text()}
        given = runner.exported | {"GITHUB_STEP_SUMMARY": str(runner.home / "summary"), "GITHUB_RUN_ID": "1"}
        for step in yaml.safe_load(workflow.read_text())["jobs"][name]["steps"]:
            action, inputs = step.get("uses", "").partition("@")[0], step.get("with", {})
            if step.get("if") == "failure()":  # GitHub skips it too, since no step has failed
                continue
            artifact = self.folder / "artifacts" / inputs.get("name", "")
            if action == "actions/checkout":
                depth = inputs.get("fetch-depth", 1)  # the default in its action.yml
                runner.run(f"git clone --quiet {f'--depth {depth}' if depth else ''} file://{self.first.project}")
            elif action == "actions/upload-artifact":
                shutil.rmtree(artifact, ignore_errors=True)
                shutil.copytree(runner.project / inputs["path"], artifact)
            elif action == "actions/download-artifact":
                shutil.copytree(artifact, runner.project / inputs["path"])
            elif action == "aws-actions/configure-aws-credentials":
                # Only GitHub issues the OpenID Connect token for the role, so the job gets a key with the same policy.
                given |= {**_LOGIN, "AWS_REGION": inputs["aws-region"], "AWS_DEFAULT_REGION": inputs["aws-region"]}
            else:
                runner.exported = given | {variable: values[text] for variable, text in step.get("env", {}).items()}
                output += run_step(runner, step["run"])
        return output

    def vote(self, count: int) -> None:
        steps.vote(self.first, self.folder, self.votes, count)

    def send(self, count: int = 20) -> bool:
        """Post one batch to the site, without a retry. If it is acknowledged, its ids join `ids`."""
        ids = [f"0{secrets.token_hex(13)[1:].upper()}" for _ in range(count)]
        batch = json.dumps([{"id": name, "show": steps.SHOW, "pos_ms": 0, "user": viewer(1)} for name in ids])
        curl = f"curl -s -m 20 --noproxy '*' -o /dev/null -w '%{{http_code}}' --cacert {self.folder / 'root.pem'}"
        status, _ = self.first.start(f"{curl} --json @- https://{steps.SITE}/events").communicate(batch)
        self.ids.update(ids if status == "204" else ())
        return status == "204"

    def run_under_traffic(self, line: str) -> tuple[str, list[bool]]:
        """The output of a command, and for each batch that was sent meanwhile whether it was acknowledged."""
        with ThreadPoolExecutor(1) as pool:
            running, answers = pool.submit(self.first.run, line), [self.send()]
            while wait([running], timeout=1).not_done:
                answers.append(self.send())
        return running.result(), answers

    def stored_ids(self) -> set[str]:
        lines = self.first.run(f"primetime events {steps.SHOW} 2>/dev/null").splitlines()
        return {json.loads(line)["id"] for line in lines}

    def group(self) -> dict[str, Any]:
        [group] = self.aws.client("autoscaling").describe_auto_scaling_groups()["AutoScalingGroups"]
        return group

    def count_spools(self) -> int:
        """The collectors' volumes that AWS has."""
        of_collectors = [{"Name": f"tag:{tags.NAME}", "Values": ["collector"]}]
        volumes = self.aws.client("ec2").describe_volumes(Filters=of_collectors)["Volumes"]
        return sum(volume["VolumeId"] in self.aws.volumes.devices for volume in volumes)

    def lift_protection(self, member: str) -> None:
        """Let the group scale in by this member, as the account's administrator."""
        self.aws.client("autoscaling").set_instance_protection(
            AutoScalingGroupName=self.group()["AutoScalingGroupName"], InstanceIds=[member], ProtectedFromScaleIn=False
        )


def run_with_mirrors(machine: Workstation, *lines: str) -> str:
    """Run commands in this machine's network: the simulated internet has no package mirrors."""
    outside, machine.enter = machine.enter, ()
    try:
        return machine.run(*lines)
    finally:
        machine.enter = outside


def run_step(runner: Workstation, line: str) -> str:
    if line == _PACKAGES:
        return run_with_mirrors(runner, _OWN_DISK, line)
    return run_with_mirrors(runner, line) if line in _NEED_A_MIRROR else runner.run(line)


def shrink(topology: dict[str, Any]) -> None:
    """One collector, one host for the store and Redis, and the monitoring host, for a small show in three days."""
    watch = topology["groups"]["watch"]
    sizes.with_two_hosts(topology)
    topology["groups"]["watch"] = watch | {"roles": ["monitoring"]}
    steps.remove_log_settings(topology)
    topology["shows"][0] |= {"updates": AUDIENCE, "phones": AUDIENCE}
    steps.move_show(topology, timedelta(days=3))


@contextmanager
def ec2_team(folder: Path) -> Iterator[Team]:
    """An account that has the company's zone and its bucket for backups."""
    steps.issue_certificate(folder)
    with (
        simulated_account() as aws,
        stand_in.channels(ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER), network.AWS) as channels,
    ):
        aws.client("route53").create_hosted_zone(Name=DOMAIN, CallerReference="company")
        aws.client("s3").create_bucket(Bucket=BUCKET, CreateBucketConfiguration={"LocationConstraint": REGION})
        yield Team(aws, channels, folder)
