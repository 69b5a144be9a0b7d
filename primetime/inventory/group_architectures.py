"""The processor architecture of each group, and the refusal of declarations that cannot work on it."""

from __future__ import annotations

from primetime.artifacts.release import Release, native_code
from primetime.artifacts.release import read as read_release
from primetime.core.architectures import ARM64, of_size
from primetime.core.errors import UsageError
from primetime.inventory.records import app_release
from primetime.topology import Topology, app, cloud_of, inventory_groups
from primetime.topology.ec2.cluster import CloudGroup

_NAMED_FILES = 3


def of_group(group: CloudGroup) -> str:
    """The architecture of a group's machines. UsageError if its sizes differ in it."""
    sizes = {of_size(size): size for size in reversed(group.sizes)}
    if len(sizes) > 1:
        examples = " and ".join(f"{size} is {architecture}" for architecture, size in sorted(sizes.items()))
        raise UsageError(
            f"the sizes of group {group.name} mix architectures ({examples}), but its machines all boot one image",
            hint="list sizes of one architecture, or declare a group for each",
        )
    return next(iter(sizes))


def check_sizes(topology: Topology) -> None:
    """UsageError if the sizes of any group mix architectures."""
    for group in cloud_of(topology).groups:
        of_group(group)


def check_release(topology: Topology, release: Release) -> None:
    """UsageError if the app runs on arm64 and the release has native code for x86-64 only."""
    groups = _arm64_app_groups(topology)
    if groups and (files := native_code.x86_only(release.tar)):
        more = f" and {len(files) - _NAMED_FILES} more" if files[_NAMED_FILES:] else ""
        raise UsageError(
            f"release {release.version} of {release.app} has native code for x86-64 only "
            f"({', '.join(files[:_NAMED_FILES])}{more}), but group {groups[0].name} is arm64 ({groups[0].sizes[0]})",
            hint="give the app's groups x86-64 sizes, or deploy a release without native code",
        )


def check_deployed_release(topology: Topology) -> None:
    """The same for the release that new machines would install. Calls AWS only if the app runs on arm64."""
    if _arm64_app_groups(topology) and (current := app_release.history(topology).current):
        check_release(topology, read_release(app_release.tar(topology, current)))


def runs_app_only_on_arm64(topology: Topology) -> bool:
    groups = [group for group in topology.instance_groups if app.ROLE in inventory_groups(list(group.roles))]
    return bool(groups) and groups == _arm64_app_groups(topology)


def _arm64_app_groups(topology: Topology) -> list[CloudGroup]:
    groups = topology.instance_groups
    return [group for group in groups if app.ROLE in inventory_groups(list(group.roles)) and of_group(group) == ARM64]
