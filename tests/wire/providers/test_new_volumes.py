"""Which volumes AWS knows as new, with moto."""

from pathlib import Path

import pytest

from primetime.drivers.aws.errors import NotFound
from primetime.drivers.aws.parameters import tagged
from primetime.drivers.aws.tags import NEW
from primetime.providers.ec2 import up_down
from primetime.providers.ec2.resources.existing import aws
from primetime.providers.ec2.resources.lookup import find
from primetime.topology import parse
from tests.support import evening
from tests.support.aws.moto_server import REGION

pytestmark = pytest.mark.usefixtures("moto")


def test_a_disk_is_new_from_its_creation_and_up_never_tags_it_again(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    services, _ = evening.create(tmp_path, monkeypatch)
    disk = find(services, "evening")["disk", "cache-1"].id
    assert services.volumes.get_volume(disk).is_new
    services.volumes.ex_unmark_volume(disk, [NEW])
    grown = parse(evening.TEXT.replace("disk_gb: 20", "disk_gb: 30"), "evening.yml")
    up_down.up(services, grown, print, wait=False)
    after = services.volumes.get_volume(disk)
    assert (after.gb, after.is_new) == (30, False)


def test_a_volume_without_the_tag_or_from_a_snapshot_is_not_new() -> None:
    services = aws(REGION)
    ask, zone = services.ec2.connection.invoke, f"{REGION}a"
    untagged = ask("CreateVolume", AvailabilityZone=zone, Size=1)["VolumeId"]
    snapshot = ask("CreateSnapshot", VolumeId=untagged)["SnapshotId"]
    restored = ask("CreateVolume", AvailabilityZone=zone, SnapshotId=snapshot, **tagged("volume", {NEW: "yes"}))
    assert [services.volumes.get_volume(each).is_new for each in (untagged, restored["VolumeId"])] == [False, False]


def test_a_volume_that_aws_does_not_know_is_an_error() -> None:
    with pytest.raises(NotFound):
        aws(REGION).volumes.get_volume("vol-0123456789abcdef0")


def test_only_templates_with_a_spool_tag_their_volumes_as_new(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    services, _ = evening.create(tmp_path, monkeypatch)
    templates = services.ec2.ex_list_launch_templates()
    tagging = [each.name for each in templates if NEW in str(services.ec2.ex_get_launch_template_data(each))]
    assert tagging == ["evening-collector"]
