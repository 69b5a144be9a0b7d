"""Golden images: a machine of a scaling group converges, verifies, cleans itself up and stops. New members of the group
start from its image.

No local state: tags of the machine and the image record their topology and version. The next `up --bake` continues an
interrupted run, and `down` finds everything.
"""

from __future__ import annotations

import hashlib
import time
from collections.abc import Callable, Iterable, Mapping
from functools import partial

from primetime.core.errors import PrimetimeError
from primetime.core.messages.progress import Progress
from primetime.core.waiting import deadline, pause
from primetime.drivers.aws.ec2 import ec2_filters
from primetime.drivers.aws.errors import AlreadyExists, InUse
from primetime.drivers.aws.parameters import tags
from primetime.drivers.aws.tags import OWNER, SPOOL_DEVICE
from primetime.providers.ec2.boot import config_bundle
from primetime.providers.ec2.boot.base_images import RELEASES, choose_base_images
from primetime.providers.ec2.kinds.image import run_baking
from primetime.providers.ec2.resources.existing import BAKE, BASE, Aws, ExistingResource, Key
from primetime.providers.ec2.resources.lookup import find
from primetime.providers.ec2.resources.resource import owner_tags
from primetime.providers.ec2.resources.step_context import StepContext, retry_until_visible
from primetime.topology import Topology, cloud_of
from primetime.topology.ec2 import names as ec2_names
from primetime.topology.ec2.cluster import CloudGroup

BAKED_S = 3600.0  # for converging, cleaning up and the snapshot of the disk
POLL_S = 5.0
RETAINED_IMAGES = 2  # images of a group: the current one, and the previous one for `roll --back`
DONE = "launch: CONTINUE"  # in a machine's log when its roles are verified


def bake(services: Aws, topology: Topology, progress: Progress, renew: Callable[[], None] = lambda: None) -> list[str]:
    """Bake an image of the current declaration for each scaling group; returns the image ids. Existing images are
    reused.

    PrimetimeError if a machine fails its checks or misses the deadline. The next call continues.
    """
    groups = [group for group in cloud_of(topology).groups if group.scales]
    existing = find(services, topology.name) if topology.image in RELEASES else {}
    base_images = choose_base_images(services, topology, existing)
    return [_Baker(services, topology, group, base_images[group.name], progress, renew).bake() for group in groups]


def remove_snapshots(
    services: Aws, topology: str, images: Iterable[ExistingResource] = (), progress: Progress = lambda _: None
) -> None:
    """Delete the snapshots of removed images: all except those that `images` use."""
    used = {snapshot for each in images for snapshot in each.extra}
    for each in list_snapshots(services, topology):
        if each not in used:
            delete = partial(services.ec2.connection.invoke, "DeleteSnapshot", SnapshotId=each)
            what = f"snapshot {each}"  # a removed image blocks it for a moment
            retry_until_visible(delete, progress, what, lambda error: isinstance(error, InUse))


def list_snapshots(services: Aws, topology: str) -> list[str]:
    """Ids of the snapshots that belong to a topology's images."""
    answer = services.ec2.connection.invoke(
        "DescribeSnapshots", OwnerIds=["self"], Filters=ec2_filters({f"tag:{OWNER}": topology})
    )
    return [each["SnapshotId"] for each in answer.get("Snapshots") or []]


class _Baker:
    """Bakes the image of one group."""

    def __init__(
        self,
        services: Aws,
        topology: Topology,
        group: CloudGroup,
        base: str,
        progress: Progress,
        renew: Callable[[], None],
    ) -> None:
        self._aws = services
        self._topology = topology
        self._group = group
        self._renew = renew
        self._progress = progress
        self._base = base
        text = f"{config_bundle.version(topology)} {self._base} {' '.join(group.roles)}"
        self._version = hashlib.sha256(text.encode()).hexdigest()[:12]

    def bake(self) -> str:
        """Look at the current state, do the next step, and repeat until the image is available."""
        until = deadline(BAKED_S)
        reported = ""
        while True:
            existing = find(self._aws, self._topology.name)
            image = existing.get(("image", f"{self._group.name}/{self._version}"))
            if image and image.values["state"] == "available":
                self._terminate_builder_and_prune_images(existing)
                return image.id
            step = self._take_next_step(existing, image)
            if step != reported:
                self._progress(f"image of {self._group.name}: {step}")
                reported = step
            if time.monotonic() > until:
                raise PrimetimeError(
                    f"group {self._group.name} has no image after {BAKED_S:.0f} s ({step})",
                    hint="see the machine's console log, then run the command again, or remove everything with down",
                )
            pause(POLL_S)
            self._renew()

    def _take_next_step(self, existing: Mapping[Key, ExistingResource], image: ExistingResource | None) -> str:
        """Make the next call, if one is due; returns what to wait for."""
        if image and image.values["state"] == "pending":
            return f"waiting for {image.id}"
        if image:
            raise PrimetimeError(
                f"image {image.id} of group {self._group.name} is {image.values['state']}",
                hint="remove it in the AWS console, then run the command again",
            )
        machine = existing.get(("baking", self._group.name))
        if machine and machine.values["version"] != self._version:
            self._terminate(machine)
            return f"terminating {machine.id}, which was configured for an outdated declaration"
        if machine is None:
            return f"{self._launch(existing)} converges, verifies and cleans itself up"
        if machine.extra != "stopped":
            return f"{machine.id} converges, verifies and cleans itself up"
        self._require_verified(machine)
        return f"waiting for {self._create_image(machine)}"

    def _launch(self, existing: Mapping[Key, ExistingResource]) -> str:
        """Start a machine like the group's members, but without a spool and outside of the scaling group."""
        context = StepContext(self._aws, self._topology, existing, self._progress)
        owner_and_version = {**owner_tags(self._topology, self._group.name), BAKE: self._version}
        return run_baking(
            context, self._group, self._base, owner_and_version, {"DeviceName": SPOOL_DEVICE, "NoDevice": ""}
        )

    def _require_verified(self, machine: ExistingResource) -> None:
        key = ec2_names.log(self._group.name, machine.id)
        log = (self._aws.read(self._topology.name, key) or b"").decode(errors="replace")
        if DONE not in log:
            self._terminate(machine)
            last = (log.strip().splitlines() or ["it left no log"])[-1]
            raise PrimetimeError(
                f"{machine.id} failed the checks of group {self._group.name} ({last}), so no image was created: its "
                f"log is in the topology's bucket: {key}"
            )

    def _create_image(self, machine: ExistingResource) -> str:
        owner_and_version = {**owner_tags(self._topology, self._group.name), BAKE: self._version, BASE: self._base}
        specification = [{"ResourceType": kind, "Tags": tags(owner_and_version)} for kind in ("image", "snapshot")]
        try:
            answer = self._aws.ec2.connection.invoke(
                "CreateImage",
                InstanceId=machine.id,
                Name=f"{self._topology.name}-{self._group.name}-{self._version}",
                TagSpecifications=specification,
            )
        # an earlier call succeeded, but its answer was lost; the next look finds the image by its tags
        except AlreadyExists:
            return "the existing image"
        return str(answer["ImageId"])

    def _terminate_builder_and_prune_images(self, existing: Mapping[Key, ExistingResource]) -> None:
        """Terminate the machine and remove images that no rollback needs."""
        if machine := existing.get(("baking", self._group.name)):
            self._terminate(machine)
        all_images = [each for each in existing.values() if each.kind == "image"]
        of_group = [each for each in all_images if each.values["group"] == self._group.name]
        old = sorted(of_group, key=lambda each: str(each.values["made"]))[:-RETAINED_IMAGES]
        for each in old:
            self._progress(f"remove image {each.id}")
            self._aws.ec2.connection.invoke("DeregisterImage", ImageId=each.id)
        remove_snapshots(self._aws, self._topology.name, [each for each in all_images if each not in old])

    def _terminate(self, machine: ExistingResource) -> None:
        self._aws.ec2.connection.invoke("TerminateInstances", InstanceIds=[machine.id])
