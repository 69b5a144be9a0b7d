"""Golden images, with moto as AWS: bakes that succeed, fail or are interrupted, and the files that are removed."""

import base64
from collections.abc import Iterator
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

import boto3
import pytest
from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PrivateKey

from primetime.converge.removal import record
from primetime.core.errors import PrimetimeError
from primetime.core.ssh.config import key_pair
from primetime.drivers.aws.ec2 import USER_DATA_BYTES
from primetime.providers import image_cleanup
from primetime.providers.ec2 import up_down
from primetime.providers.ec2.boot import config_bundle, golden_images
from primetime.providers.ec2.resources.existing import BAKE, Aws
from primetime.topology.ec2 import names as ec2_names
from tests.conftest import Cli
from tests.support.aws.moto_server import REGION, Moto
from tests.support.aws.show_day import (
    EVENING,
    count_writes,
    die_after_write,
    each_write,
    quiet,
)
from tests.support.simulated_ec2.hooks import acting, imaging
from tests.support.waiting import sleep_of_this_test

pytestmark = pytest.mark.release

WRITES = 9  # at most
SAMPLE = (4,)  # its image is made


@dataclass
class World:
    """What a machine does that is baked."""

    services: Aws
    moto: Moto
    proves: bool = True
    progress_lines: list[str] = field(default_factory=list)
    asked: int = 0

    def client(self, service: str) -> Any:
        return boto3.client(service, region_name=REGION, endpoint_url=self.moto.url)

    def baking(self) -> list[str]:
        """Machines that bake, and have not ended."""
        states = ["pending", "running", "stopping", "stopped"]
        filters = [{"Name": "tag-key", "Values": [BAKE]}, {"Name": "instance-state-name", "Values": states}]
        found = self.client("ec2").describe_instances(Filters=filters)["Reservations"]
        return [each["InstanceId"] for one in found for each in one["Instances"]]

    def turn(self, seconds: float = 0) -> None:
        self.asked += 1
        assert self.asked < 50, "it waits for what will not come"
        for instance in self.baking():
            last_line = "launch: CONTINUE" if self.proves else "its roles did not pass all checks"
            bucket = ec2_names.bucket("evening", REGION, self.services.account)
            key = ec2_names.log("collector", instance)
            self.client("s3").put_object(Bucket=bucket, Key=key, Body=f"a log\n{last_line}\n".encode())
            self.client("ec2").stop_instances(InstanceIds=[instance])

    def bake(self, **how: Any) -> list[str]:
        self.asked = 0
        return golden_images.bake(self.services, EVENING, self.progress_lines.append, **how)

    def images(self) -> list[str]:
        return [each["ImageId"] for each in self.client("ec2").describe_images(Owners=["self"])["Images"]]


@pytest.fixture
def world(moto: Moto, small_bundle: None, monkeypatch: pytest.MonkeyPatch) -> Iterator[World]:
    with acting(), imaging():
        world = World(up_down.services(EVENING), moto)
        monkeypatch.setattr("time.sleep", sleep_of_this_test(world.turn))
        up_down.up(world.services, EVENING, quiet, wait=False)
        yield world


def test_new_machines_use_the_baked_image(world: World) -> None:
    [image] = world.bake()
    assert (world.images(), world.baking()) == ([image], [])
    up_down.up(world.services, EVENING, quiet, wait=False)
    templates = {each.name: each for each in world.services.ec2.ex_list_launch_templates()}
    boots = {name: world.services.ec2.ex_get_launch_template_data(each)["ImageId"] for name, each in templates.items()}
    assert boots == {"evening-collector": image, "evening-cache": EVENING.image}
    assert up_down.make_plan(world.services, EVENING).clear


def test_a_repeated_bake_changes_nothing(world: World) -> None:
    first, before = world.bake(), len(world.services.calls)
    assert world.bake() == first
    assert {"RunInstances", "CreateImage"}.isdisjoint(world.services.calls[before:])


def test_the_machine_is_told_to_become_an_image_and_has_no_spool_of_its_own(world: World) -> None:
    with pytest.MonkeyPatch.context() as patched:
        patched.setattr(golden_images, "BAKED_S", -1.0)
        with pytest.raises(PrimetimeError, match=r"group collector has no image after .*i-\S+ converges"):
            world.bake()
    [machine] = world.baking()
    attribute = world.client("ec2").describe_instance_attribute(InstanceId=machine, Attribute="userData")
    user_data = base64.b64decode(attribute["UserData"]["Value"])
    assert b"'bake': True" in user_data and b"'hook': ''" in user_data and len(user_data) <= USER_DATA_BYTES


def test_a_machine_that_fails_its_checks_becomes_no_image(world: World) -> None:
    world.proves = False
    with pytest.raises(PrimetimeError, match=r"i-\S+ failed the checks of group collector \(its roles did not"):
        world.bake()
    assert (world.images(), world.baking()) == ([], [])
    world.proves = True
    assert len(world.bake()) == 1


def test_a_bake_with_an_outdated_declaration_is_ended_by_the_next_one(
    world: World, monkeypatch: pytest.MonkeyPatch
) -> None:
    with monkeypatch.context() as patched:
        patched.setattr(golden_images, "BAKED_S", -1.0)
        with pytest.raises(PrimetimeError, match="no image"):
            world.bake()
    [old] = world.baking()
    monkeypatch.setattr(config_bundle, "version", lambda topology: "0123456789ab")
    up_down.up(world.services, EVENING, quiet, wait=False)
    world.bake()
    assert any(f"terminating {old}" in each for each in world.progress_lines) and world.baking() == []


def test_old_images_are_removed(world: World, monkeypatch: pytest.MonkeyPatch) -> None:
    made = []
    for version in ("1", "2", "3"):
        monkeypatch.setattr(config_bundle, "version", lambda topology, version=version: version)
        up_down.up(world.services, EVENING, quiet, wait=False)
        made += world.bake()
    assert sorted(world.images()) == sorted(made[-golden_images.RETAINED_IMAGES :])
    assert len(golden_images.list_snapshots(world.services, "evening")) == golden_images.RETAINED_IMAGES


def test_down_removes_images_and_what_is_half_done(world: World, monkeypatch: pytest.MonkeyPatch) -> None:
    world.bake()
    monkeypatch.setattr(config_bundle, "version", lambda topology: "0123456789ab")
    with monkeypatch.context() as patched:
        patched.setattr(golden_images, "BAKED_S", -1.0)
        with pytest.raises(PrimetimeError, match="no image"):
            world.bake()
    assert len(world.baking()) == len(world.images()) == 1
    up_down.down(world.services, "evening", quiet)
    assert up_down.remaining(world.services, "evening")[0] == []
    assert (world.images(), world.baking(), golden_images.list_snapshots(world.services, "evening")) == ([], [], [])


@pytest.mark.parametrize("write", each_write(WRITES, SAMPLE))
def test_a_bake_that_dies_at_any_call_is_finished_by_the_next(write: int, world: World) -> None:
    die_after_write(write, world.bake)
    world.bake()
    assert (len(world.images()), world.baking()) == (1, [])
    up_down.down(world.services, "evening", quiet)
    assert up_down.remaining(world.services, "evening")[0] == []


def test_the_walk_over_crashes_covers_every_call_of_a_bake(world: World) -> None:
    fresh = up_down.services(EVENING)
    golden_images.bake(fresh, EVENING, quiet)
    assert count_writes(fresh.calls) <= WRITES  # how many depends on the day: on the shows that are to come


SECRET = b"a-secret-of-thirty-two-characters"


@pytest.fixture
def root(tmp_path: Path) -> Path:
    """A machine's disk."""
    for name, content in {
        "etc/machine-id": b"0123\n",
        "etc/ssh/ssh_host_ed25519_key": b"a key",
        "etc/ssh/sshd_config": b"Port 22\n",
        "root/.ssh/authorized_keys": b"ssh-ed25519 AAAA",
        "etc/primetime/shipper/redis.password": SECRET + b"\n",
        "etc/primetime/shipper/shipper.toml": b"spool = 1\n",
        "opt/primetime/jars/large": bytes(image_cleanup.CHUNK - 7) + SECRET + bytes(9),
        "var/cache/primetime/jars/1/jars.tar": b"jars",
        "var/spool/primetime/spool.ulid": b"01J\n",
        "home/admin/.ssh/authorized_keys": b"the key pair of the launch",
        "var/lib/cloud/instance/user-data.txt": b"user data",
        "var/log/journal/1/system.journal": b"a log with " + SECRET,
    }.items():
        (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / name).write_bytes(content)
    (tmp_path / "link").symlink_to("/etc/hostname")
    return tmp_path


def test_an_image_has_neither_secrets_nor_its_machine_s_identity(root: Path) -> None:
    removed = image_cleanup.clean(root, [SECRET])
    left = {str(path.relative_to(root)) for path in root.rglob("*") if path.is_file() and not path.is_symlink()}
    assert left == {
        *("etc/machine-id", "etc/ssh/sshd_config", "etc/primetime/shipper/shipper.toml"),
        "var/cache/primetime/jars/1/jars.tar",
    }
    assert (root / "etc/machine-id").read_bytes() == b""
    assert {path.name for path in removed} == {"redis.password", "large"}
    assert list(image_cleanup.holding(root, [SECRET])) == []


def test_files_that_were_written_as_secrets_go_in_any_form_and_with_their_copies(root: Path) -> None:
    key = key_pair(Ed25519PrivateKey.generate(), "")[0]
    files = {
        "etc/site.pem": f"a chain\n{key}",
        "etc/site.pem.new": "cut",
        "etc/copy.key": key,
        "etc/primetime/own": "1",
    }
    for name, content in files.items():
        (root / name).write_text(content)
    (root / "etc/primetime/own").chmod(0o400)
    (root / record.PATH.lstrip("/")).write_text(record.Record(secrets=("/etc/site.pem", "/etc/gone")).text())
    assert set(image_cleanup.clean(root, [])) == {root / name for name in files}
    assert not any((root / name).exists() for name in files)


def test_files_with_secrets_are_overwritten_before_their_removal(root: Path) -> None:
    with (root / "etc/primetime/shipper/redis.password").open("rb") as file:  # its blocks, whatever its name
        image_cleanup.clean(root, [SECRET])
        assert file.read() == bytes(len(SECRET) + 1)


def test_bake_needs_machines_that_serve(world: World) -> None:
    refused = Cli(Path("production")).run("up", "--yes", "--bake", "--no-wait", "--during-show", check=False)
    assert (refused.returncode, "--bake needs hosts that are ready" in refused.stderr) == (2, True)
