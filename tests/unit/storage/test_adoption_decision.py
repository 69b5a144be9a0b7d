"""The volumes that a guard adopts."""

import pytest

from primetime.data.storage.spool.adoption import (
    EMPTY,
    MAX_ADOPTED,
    NO_TRACE,
    ORPHAN_S,
    AdoptionAction,
    VolumeState,
    decide,
)
from primetime.drivers.aws.ebs_volumes import Volume
from primetime.drivers.aws.tags import ADOPTED_DEVICES, KEPT, SHIPPED, SPOOL_DEVICE


def test_a_guard_leaves_its_root_disk_alone():
    """A launch template gives all volumes of an instance the same tags."""
    devices = ("/dev/xvda", SPOOL_DEVICE, ADOPTED_DEVICES[0])
    volumes = [Volume(f"vol-{device[-1]}", "a", "in-use", {}, "i-1", device, 1, "attached") for device in devices]
    assert decide(VolumeState("i-1", "a", volumes, {})) == [(AdoptionAction.ASK, volumes[2])]


def actions(*volumes, free_s=ORPHAN_S, **more):
    return " ".join(action.name for action, _ in decide(VolumeState("i-1", "a", volumes, {"vol-1": free_s}, **more)))


def adopted(attachment="attached", **more):
    return Volume("vol-2", "a", "in-use", {}, "i-1", ADOPTED_DEVICES[0], 1, attachment, **more)


def test_a_volume_is_adopted_when_it_has_been_free_for_long_enough_and_the_guard_has_room():
    free, busy = Volume("vol-1", "a", "available"), [adopted("attaching")] * MAX_ADOPTED
    assert actions(free) == actions(free, *busy[1:]) == "ATTACH"
    assert actions(free, free_s=ORPHAN_S - 1) == actions(free, *busy) == actions(free, is_terminating=True) == ""
    for other in (("b", "available"), ("a", "creating"), ("a", "deleting"), ("a", "available", {KEPT: ""})):
        assert actions(Volume("vol-1", *other)) == ""


def test_a_volume_is_deleted_when_it_is_shipped_and_free():
    free, *others = (Volume("vol-1", "a", state, {SHIPPED: ""}) for state in ("available", "in-use", "deleting"))
    assert actions(free) == actions(free, is_terminating=True, detached={"vol-1"}) == "DELETE"
    assert actions(*others) == actions(free, is_terminating=True) == ""


@pytest.mark.parametrize(
    ("volume", "results", "expected"),
    [
        (adopted(), {"vol-2.1": EMPTY}, "MARK DETACH"),
        (adopted(), {"vol-2.0": EMPTY}, "ASK"),  # of an earlier attachment
        (adopted(), {"vol-2.1": "2 segments are corrupt"}, "KEEP DETACH"),
        (adopted(snapshot="snap-1"), {"vol-2.1": NO_TRACE}, "KEEP DETACH"),
        (adopted("detaching"), {"vol-2.1": EMPTY}, ""),
    ],
)
def test_only_an_empty_volume_is_marked_as_shipped(volume, results, expected):
    assert actions(volume, results=results) == expected
