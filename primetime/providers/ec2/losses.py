"""What `down` deletes for good: stored events first, then all other resources, with their number or size."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator, Mapping
from dataclasses import dataclass

from primetime.core.plurals import plural
from primetime.drivers.aws.tags import SHIPPED
from primetime.inventory.only_copies import OnlyCopy
from primetime.inventory.records import kept_secrets
from primetime.providers.ec2 import kinds
from primetime.providers.ec2.kinds import queue
from primetime.providers.ec2.resources.existing import Aws, ExistingResource, Key
from primetime.rolespec.settings import data_dirs
from primetime.topology import Topology, cloud_of, inventory_groups
from primetime.topology.ec2 import names as ec2_names

# The kinds that `up` creates again, or whose data is found elsewhere: on the hosts, and in the store of secrets.
REPLACEABLE = (
    *("network", "subnet", "gateway", "routes", "security-group", "rules", "role", "alarm"),
    *("balancer", "listener", "target-group", "certificate", "template", "image", "baking"),
    *("group", "node", "disk", "parameter"),
)


@dataclass(frozen=True)
class Losses:
    """`stored`: a sentence for each disk with irreplaceable data. `others`: kinds of resources, with their number."""

    stored: tuple[str, ...]
    others: tuple[str, ...]

    def text_lines(self) -> list[str]:
        lines = [f"destroys {data}" for data in self.stored]
        if self.others:
            lines.append(f"removes {', '.join(self.others)}")
        return lines


def find_losses(topology: Topology, existing: Mapping[Key, ExistingResource]) -> Losses:
    """Describe what removing the existing resources would delete."""
    counts = Counter(resource.kind for resource in existing.values() if kinds.named(resource.kind).is_counted)
    others = [plural(number, kind.replace("routes", "route-table")) for kind, number in counts.items()]
    members = sum(len(resource.sizes) for resource in existing.values() if resource.kind == "group")
    if members:
        others.append(plural(members, "member"))
    for resource in existing.values():
        if resource.kind == "balancer":
            others += [f"dns {name}" for name in resource.values.get("dns", "").split()]
    return Losses(tuple(_stored(topology, existing)), tuple(others))


def list_only_copies(services: Aws, topology: Topology, existing: Mapping[Key, ExistingResource]) -> list[OnlyCopy]:
    """The contents of buckets and queues, and the secrets that a person has set."""
    copies: list[OnlyCopy] = []
    for resource in existing.values():
        if kinds.named(resource.kind).is_deletable and resource.kind not in REPLACEABLE:
            list_contents = _CONTENTS.get(resource.kind, _list_unknown)
            copies += map(OnlyCopy, list_contents(services, resource))
    if names := kept_secrets.list_only_copies(topology):
        remedy = f"to keep secrets, first run {topology.command('secret', 'keep', '--to', 'FOLDER')}"
        copies += [OnlyCopy(f"the secret {name}", remedy) for name in names]
    return copies


def _list_objects(services: Aws, bucket: ExistingResource) -> list[str]:
    objects = services.storage.iterate_container_objects(services.storage.get_container(bucket.id))
    return [] if next(objects, None) is None else [f"the objects in the bucket {bucket.id}"]


def _list_other_folders(services: Aws, bucket: ExistingResource) -> list[str]:
    """Whatever else people have put into the topology's own bucket, such as an archive."""
    objects = services.storage.iterate_container_objects(services.storage.get_container(bucket.id))
    folders = {stored.name.partition("/")[0] for stored in objects}
    return [f"s3://{bucket.id}/{folder}" for folder in sorted(folders - ec2_names.FOLDERS)]


def _list_messages(services: Aws, resource: ExistingResource) -> list[str]:
    name = resource.id.rpartition("/")[2]
    counts = {each: queue.count_all(services, each) for each in (name, ec2_names.dead_letters(name))}
    return [f"{plural(count, 'message')} in the queue {each}" for each, count in counts.items() if count]


def _list_unknown(_: Aws, resource: ExistingResource) -> list[str]:
    return [f"whatever is in the {resource.kind} {resource.name}"]


_CONTENTS = {"app-bucket": _list_objects, "bucket": _list_other_folders, "queue": _list_messages}


def _stored(topology: Topology, existing: Mapping[Key, ExistingResource]) -> Iterator[str]:
    stores = {
        group.name: ", ".join(group.roles)
        for group in cloud_of(topology).groups
        if not group.scales and data_dirs(inventory_groups(list(group.roles)))
    }
    for resource in existing.values():
        if resource.kind == "app-bucket":
            yield f"bucket {resource.id}: everything that the app stored in {resource.name}"
        roles = stores.get(resource.name.rpartition("-")[0], "")
        if resource.kind == "disk":
            contents = f"everything that {roles or 'it'} stored"
            yield f"disk {resource.id} of {resource.name} ({resource.values['gb']} GB): {contents}"
        elif resource.kind == "node" and roles and ("disk", resource.name) not in existing:
            yield f"node {resource.name} ({resource.id}): everything that {roles} stored on its root disk"
        elif resource.kind == "spool" and SHIPPED not in resource.extra.tags:
            contents = "events that are not stored yet (keep it with --leave-spools)"
            yield f"spool {resource.id} ({resource.extra.gb} GB): {contents}"
