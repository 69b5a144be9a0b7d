"""The operations that format a new volume, with pyinfra on this machine, a loop device, and moto."""

import os
import subprocess
import sys
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path

import pytest

from primetime.core.paths import REPO
from primetime.drivers.aws.parameters import tagged
from primetime.drivers.aws.tags import NEW
from primetime.providers.ec2.resources.existing import aws
from tests.support import evening
from tests.support.aws.moto_server import REGION, Moto
from tests.support.volumes import new_volume

# All paths of the program are moved into the test's folder.
DEPLOY = """\
from pathlib import Path
from roles.base import new_volume

for template, copy in (("format_volume.py", "source"), ("ebs_device.py", "ebs_device.py")):
    text = Path("primetime/agents/standalone/base", template).read_text()
    Path("{folder}", copy).write_text(text.replace("/dev/disk/by-id/", "{folder}/").replace("/var/lib/", "{folder}/"))
new_volume.SOURCE, new_volume.PROGRAM = "{folder}/source", "{folder}/format-volume"
new_volume.format_if_new("{volume}", "primetime-test")
"""


@dataclass(frozen=True)
class Attached:
    """A volume with the tag, whose bytes are on `device`."""

    id: str
    device: Path
    folder: Path

    def converge(self, *options: str) -> int:
        (self.folder / "evening.yml").write_text(evening.TEXT)
        (self.folder / "deploy.py").write_text(DEPLOY.format(folder=self.folder, volume=self.id))
        command = [sys.executable, "-m", "pyinfra", "-y", *options, "--data", f"topology={self.folder}/evening.yml"]
        environment = {**os.environ, "PYTHONPATH": str(REPO)}
        return subprocess.run([*command, "@local", self.folder / "deploy.py"], cwd=REPO, env=environment).returncode

    def state(self) -> tuple[bool, str]:
        """Whether it has the tag, and its signature."""
        done = subprocess.run(["blkid", "-p", "-o", "value", "-s", "TYPE", self.device], capture_output=True, text=True)
        return aws(REGION).volumes.get_volume(self.id).is_new, done.stdout.strip()


@pytest.fixture
def volume(moto: Moto, tmp_path: Path) -> Iterator[Attached]:
    marks = tagged("volume", {NEW: "yes"})
    name = aws(REGION).ec2.connection.invoke("CreateVolume", AvailabilityZone=f"{REGION}a", Size=1, **marks)["VolumeId"]
    with new_volume(tmp_path / "volume") as device:
        (tmp_path / f"nvme-Amazon_Elastic_Block_Store_{name.replace('-', '')}").symlink_to(device)
        yield Attached(name, device, tmp_path)


def test_a_new_volume_is_formatted_and_loses_its_tag_but_not_in_a_dry_run(volume: Attached) -> None:
    assert (volume.converge("--dry"), volume.state()) == (0, (True, ""))
    assert (volume.converge(), volume.state()) == (0, (False, "ext4"))


def test_a_volume_without_the_tag_is_not_formatted(volume: Attached) -> None:
    aws(REGION).volumes.ex_unmark_volume(volume.id, [NEW])
    assert (volume.converge(), volume.state()) == (0, (False, ""))


def test_the_tag_stays_if_formatting_fails(volume: Attached) -> None:
    subprocess.run(["mkswap", volume.device], check=True, capture_output=True)
    assert (volume.converge(), volume.state()) == (1, (True, "swap"))
