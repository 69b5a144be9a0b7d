"""The first steps of an EC2 machine with the real user-data of `up`: with moto, a metadata service, and a small bundle.

A small program replaces primetime in the bundle; tests/machine uses the real one on a real host.
"""

import ast
import base64
import io
import json
import tarfile
import time
import types
from collections.abc import Iterator, Mapping
from datetime import UTC, datetime
from pathlib import Path
from typing import Any

import boto3
import pytest

from primetime.drivers.aws.ec2 import USER_DATA_BYTES
from primetime.providers.ec2 import up_down
from primetime.providers.ec2.boot import config_bundle
from primetime.providers.ec2.boot.user_data import BOOT
from primetime.providers.ec2.resources.existing import Aws
from primetime.providers.ec2.scaling import launch_failures
from primetime.shows.ready import from_outside
from primetime.shows.ready.result import TITLES, Readiness, run_checks
from primetime.topology import Topology
from primetime.topology.ec2 import names as ec2_names
from primetime.topology.secrets import topology as secrets
from tests.support.aws.metadata_server import MetadataServer, metadata_server
from tests.support.aws.moto_server import REGION, Moto
from tests.support.aws.proxy import proxy_before
from tests.support.aws.show_day import EVENING, quiet

pytestmark = pytest.mark.release

KEY = ("AccessKeyId", "SecretAccessKey")
PROGRAM = """\
import json, os, pathlib, sys
said = {"arguments": sys.argv[1:], "region": os.environ["AWS_REGION"], "endpoint": os.environ["AWS_ENDPOINT_URL"]}
pathlib.Path(os.environ["PRIMETIME_CACHE"], "said.json").write_text(json.dumps(said))
print("what its program said")
sys.exit(int(pathlib.Path(os.environ["PRIMETIME_CACHE"], "code").read_text()))
"""


def tar_of(path: Path, **files: str) -> Path:
    with tarfile.open(path, "w") as archive:
        for name, text in files.items():
            member = tarfile.TarInfo(name)
            member.size = len(text)
            archive.addfile(member, io.BytesIO(text.encode()))
    return path


def files(topology: Topology, making: Path, progress: Any) -> list[config_bundle.File]:
    program = {
        "primetime/__init__.py": "",
        "primetime/providers/ec2/boot/__init__.py": "",
        "primetime/providers/ec2/boot/self_converge.py": PROGRAM,
    }
    (making / "jars.tar").write_text("jars")
    return [
        config_bundle.File("tree", tar_of(making / "tree.tar", **program)),
        config_bundle.File("bundles/shipper.tar", tar_of(making / "shipper.tar", a="b"), ("shipper",), cached=True),
        config_bundle.File("jars/1/jars.tar", making / "jars.tar", ("hbase",), cached=True),
    ]


def compile_bootstrap(user_data: str) -> types.CodeType:
    """With the file name and line numbers of its source, for tracebacks and coverage."""
    program, source = ast.parse(user_data), ast.parse(BOOT.read_text())
    for statement, original in zip(program.body, source.body, strict=True):
        ast.increment_lineno(statement, original.lineno - statement.lineno)
    return compile(program, BOOT, "exec")


class Machine:
    """A member of the group `collector`, with its own user-data and its role's credentials."""

    def __init__(self, services: Aws, folder: Path, metadata: MetadataServer, aws: Moto) -> None:
        self.services, self.folder, self.metadata, self.aws = services, folder, metadata, aws
        [self.id, *_] = [each.id for each in services.scaling.list_auto_scale_group_members("evening-collector")]
        [template] = [each for each in services.ec2.ex_list_launch_templates() if each.name == "evening-collector"]
        versions = self.client("ec2").describe_launch_template_versions(
            LaunchTemplateId=template.id, Versions=["$Latest"]
        )["LaunchTemplateVersions"]
        data = versions[0]["LaunchTemplateData"]
        self.profile = data["IamInstanceProfile"]["Name"]
        self.user_data = base64.b64decode(data["UserData"]).decode()
        self.cache = folder / "cache"
        self.cache.mkdir()
        (self.cache / "code").write_text("0")
        (folder / "key.pub").write_text("ssh-ed25519 AAAA host\n")

    def boot(self) -> int:
        """Run it, its places in a folder of the test."""
        module: Any = types.ModuleType("boot")
        exec(compile_bootstrap(self.user_data), module.__dict__)
        module.HOME, module.CACHE = self.folder / "opt", self.cache
        module.LOG, module.HOST_KEY = self.folder / "log", self.folder / "key.pub"
        module.LAUNCHING = self.folder / "launching"
        module.AUTHORIZED, module.WAIT_S = self.folder / "ssh" / "authorized_keys", 0.01
        return int(module.main())

    def credentials(self, key: Mapping[str, str]) -> None:
        """What its metadata service gives for its role."""
        at = "iam/security-credentials/"
        self.metadata.paths |= {"instance-id": self.id, at: self.profile, f"{at}{self.profile}": json.dumps(key)}

    def client(self, service: str) -> Any:
        """Another client, past the proxy."""
        return boto3.client(service, region_name=REGION, endpoint_url=self.aws.url)

    def object(self, key: str) -> bytes | None:
        return self.services.read("evening", key)

    @property
    def log(self) -> str:
        """As it is kept in the bucket."""
        return (self.object(ec2_names.log("collector", self.id)) or b"").decode()

    def overwrite(self, key: str, content: bytes) -> None:
        bucket = ec2_names.bucket("evening", REGION, self.services.account)
        self.client("s3").put_object(Bucket=bucket, Key=key, Body=content)


@pytest.fixture
def completed() -> list[dict[str, str]]:
    """What was said of launch hooks."""
    return []


@pytest.fixture
def machine(
    moto: Moto,
    completed: list[dict[str, str]],
    tmp_path: Path,
    monkeypatch: pytest.MonkeyPatch,
) -> Iterator[Machine]:
    def complete(asked: dict[str, str]) -> tuple[int, bytes]:
        completed.append(asked)
        return 200, b"<CompleteLifecycleActionResponse/>"

    monkeypatch.setattr(config_bundle, "files", files)
    with proxy_before(moto.url) as proxy, metadata_server() as metadata:
        proxy.answers["CompleteLifecycleAction"] = complete
        monkeypatch.setenv("AWS_ENDPOINT_URL", proxy.url)
        services = up_down.services(EVENING)
        up_down.up(services, EVENING, quiet)
        machine = Machine(services, tmp_path, metadata, moto)
        machine.credentials({"AccessKeyId": "test", "SecretAccessKey": "test", "Token": "test"})
        monkeypatch.setenv("AWS_EC2_METADATA_SERVICE_ENDPOINT", metadata.url)
        yield machine


def results(completed: list[dict[str, str]]) -> list[tuple[str, ...]]:
    words = ("AutoScalingGroupName", "LifecycleHookName", "InstanceId", "LifecycleActionResult")
    return [tuple(each[word] for word in words) for each in completed]


def test_user_data_fits_with_room_to_spare(machine: Machine) -> None:
    assert len(machine.user_data.encode()) < 0.8 * USER_DATA_BYTES
    assert machine.user_data.startswith("#!/usr/bin/python3\n")


def test_a_machine_that_passes_its_checks_completes_its_launch(
    machine: Machine, completed: list[dict[str, str]]
) -> None:
    assert machine.boot() == 0
    assert results(completed) == [("evening-collector", "configure", machine.id, "CONTINUE")]
    recorded_call = json.loads((machine.cache / "said.json").read_text())
    assert (recorded_call["arguments"][:2], recorded_call["region"]) == (["evening", machine.id], REGION)
    assert "what its program said" in machine.log and "launch: CONTINUE" in machine.log
    assert machine.object(ec2_names.host_key("collector", machine.id)) == b"ssh-ed25519 AAAA host\n"
    assert (machine.folder / "ssh" / "authorized_keys").read_text().startswith("ssh-ed25519 ")


def test_the_spool_of_a_serving_machine_outlives_it(machine: Machine) -> None:
    def goes_along() -> bool:
        [found] = machine.client("ec2").describe_instances(InstanceIds=[machine.id])["Reservations"][0]["Instances"]
        [spool] = [each["Ebs"] for each in found["BlockDeviceMappings"] if each["DeviceName"] == "/dev/sdf"]
        return bool(spool["DeleteOnTermination"])

    assert goes_along()
    (machine.cache / "code").write_text("1")
    machine.boot()
    assert goes_along()
    (machine.cache / "code").write_text("0")
    machine.boot()
    assert not goes_along()


def test_a_machine_fetches_what_its_own_roles_need(machine: Machine) -> None:
    machine.boot()
    assert (machine.cache / "bundles" / "shipper.tar").is_file()
    assert not (machine.cache / "jars").exists()


def test_a_machine_that_fails_is_abandoned_and_its_log_is_kept(
    machine: Machine, completed: list[dict[str, str]]
) -> None:
    (machine.cache / "code").write_text("1")
    assert machine.boot() == 1
    assert results(completed) == [("evening-collector", "configure", machine.id, "ABANDON")]
    assert "what its program said" in machine.log
    assert "its roles did not pass all checks within 1500 s" in machine.log


@pytest.mark.parametrize(
    ("what", "says"),
    [
        ("manifest", "is not signed with the key that this machine was given, so nothing was run"),
        ("signature", "is not signed with the key that this machine was given, so nothing was run"),
        ("file", "tree of the bundle does not match its signed checksum, so nothing was run"),
        ("another's", "is not signed with the key that this machine was given, so nothing was run"),
    ],
)
def test_a_changed_bundle_is_refused(what: str, says: str, machine: Machine, completed: list[dict[str, str]]) -> None:
    at = f"{ec2_names.BUNDLES}/{config_bundle.version(EVENING)}"
    manifest = machine.object(f"{at}/{ec2_names.MANIFEST}") or b""
    tree = json.loads(manifest)["files"][0]["sha256"]
    if what == "manifest":
        machine.overwrite(f"{at}/{ec2_names.MANIFEST}", manifest.replace(tree.encode(), b"0" * 64))
    elif what == "signature":
        machine.overwrite(f"{at}/{ec2_names.SIGNATURE}", bytes(64))
    elif what == "file":
        machine.overwrite(f"{ec2_names.FILES}/{tree}", b"another tree")
    else:
        from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PrivateKey

        machine.overwrite(f"{at}/{ec2_names.SIGNATURE}", Ed25519PrivateKey.generate().sign(manifest))
    assert machine.boot() == 1
    assert says in machine.log
    assert results(completed) == [("evening-collector", "configure", machine.id, "ABANDON")]
    assert not (machine.cache / "said.json").exists()


def test_a_machine_retries_while_aws_does_not_answer(machine: Machine, monkeypatch: pytest.MonkeyPatch) -> None:
    import urllib.request

    opened, failures = urllib.request.urlopen, [OSError("no route")] * 3

    def unreliable(*words: Any, **named: Any) -> Any:
        if failures:
            raise failures.pop()
        return opened(*words, **named)

    monkeypatch.setattr(urllib.request, "urlopen", unreliable)
    assert machine.boot() == 0


def test_an_older_bundle_is_not_accepted_as_the_new_one(machine: Machine) -> None:
    at = f"{ec2_names.BUNDLES}/{config_bundle.version(EVENING)}"
    older = (machine.object(f"{at}/{name}") or b"" for name in (ec2_names.MANIFEST, ec2_names.SIGNATURE))
    machine.user_data = machine.user_data.replace(config_bundle.version(EVENING), "0123456789ab")
    for name, content in zip((ec2_names.MANIFEST, ec2_names.SIGNATURE), older, strict=True):
        machine.overwrite(f"{ec2_names.BUNDLES}/0123456789ab/{name}", content)
    assert machine.boot() == 1
    assert f"bundle 0123456789ab contains version {config_bundle.version(EVENING)}, so nothing was run" in machine.log


def test_every_call_of_a_machine_has_a_valid_signature(machine: Machine, completed: list[dict[str, str]]) -> None:
    anything = {"Version": "2012-10-17", "Statement": [{"Effect": "Allow", "Action": "*", "Resource": "*"}]}
    iam = machine.client("iam")
    # moto does not know what a call is about: a policy that names resources allows nothing there
    iam.put_role_policy(RoleName=machine.profile, PolicyName="moto", PolicyDocument=json.dumps(anything))
    role = iam.get_role(RoleName=machine.profile)["Role"]["Arn"]
    key = machine.client("sts").assume_role(RoleArn=role, RoleSessionName=machine.id)["Credentials"]
    machine.credentials({**{name: key[name] for name in KEY}, "Token": key["SessionToken"]})
    machine.aws.check_signatures(after=0)
    try:
        assert machine.boot() == 0
        machine.credentials({**{name: key[name] for name in KEY}, "SecretAccessKey": "x", "Token": key["SessionToken"]})
        with pytest.raises(Exception, match="SignatureDoesNotMatch"):
            machine.boot()
    finally:
        machine.aws.check_signatures(after=1 << 30)
    assert [each["LifecycleActionResult"] for each in completed] == ["CONTINUE", "ABANDON"]


def test_show_ready_wants_a_launch_from_the_current_bundle_and_secrets(machine: Machine, monkeypatch) -> None:
    def ready():
        checks = dict.fromkeys(TITLES, str) | {"launch": from_outside._Run(EVENING, None, len, 0, "quiz")._launch}
        result = Readiness("evening", "quiz", None, datetime.now(UTC), tuple(run_checks(checks, "", len)))
        return f"{result.headline}: {next(line.text for line in result.lines if line.check == 'launch')}"

    def boot(code):
        (machine.folder / "log").unlink(missing_ok=True)
        (machine.cache / "code").write_text(code)
        machine.boot()
        return ready()

    def record(instance, message):
        launch = {"Description": f"Launching a new EC2 instance: {instance}", "StatusMessage": message}
        activities.insert(0, launch | {"StartTime": datetime.now(UTC)})
        return ready()

    activities, untried = [], "Go for quiz: warning: no member of group collector has started from bundle"
    started = f"Go for quiz: collector-{machine.id} has started from bundle {config_bundle.version(EVENING)}"
    monkeypatch.setattr(launch_failures, "list_activities", lambda *_: activities)
    monkeypatch.setattr(secrets, "readable", lambda *_: ["word"])
    members = len(machine.services.scaling.list_auto_scale_group_members("evening-collector"))
    assert (text := ready()).startswith(untried) and EVENING.command("scale", "collector", str(members + 1)) in text
    assert (text := boot("1")).startswith("No-go") and f"--log {machine.id}" in text and "did not pass" in text
    assert boot("0").startswith(started)
    assert record("i-0a", "Instance was terminated by a scale-in").startswith(started)
    assert record("i-0b", "Lifecycle Action was abandoned: Heartbeat Timeout").startswith("No-go")
    assert record(machine.id, "").startswith(started)
    time.sleep(1)  # logs have whole seconds
    secrets.store(EVENING).set({"word": "new"})
    assert ready().startswith(untried)
    activities.clear()
    assert ready().startswith(untried) and boot("0").startswith(started)
    other = machine.log.replace(config_bundle.version(EVENING), "0123456789ab")
    machine.overwrite(ec2_names.log("collector", machine.id), other.encode())
    assert ready().startswith(untried)
    monkeypatch.setattr(config_bundle, "version", lambda _: "not-uploaded")
    assert EVENING.command("up", "--yes") in ready()
