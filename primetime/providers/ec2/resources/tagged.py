"""Every resource of a topology that can have tags, with its tags and the calls that change them."""

from __future__ import annotations

import contextlib
from collections.abc import Iterator, Mapping
from concurrent.futures import ThreadPoolExecutor
from typing import Any

from primetime.drivers.aws.ec2 import ec2_filters
from primetime.drivers.aws.errors import NotFound
from primetime.drivers.aws.parameters import tags, untagged
from primetime.drivers.aws.tags import OWNER
from primetime.providers.ec2 import kinds
from primetime.providers.ec2.kinds.kind import Tagged
from primetime.providers.ec2.resources.existing import ALIVE, Aws, ExistingResource, Key, original

_OF_ACCOUNT = {"DescribeImages": "Owners", "DescribeSnapshots": "OwnerIds"}  # these also list public ones


def find_tagged(services: Aws, topology: str, resources: Mapping[Key, ExistingResource]) -> list[Tagged]:
    """The resources in `resources`, and those that EC2 creates with them: members, volumes, interfaces, snapshots."""

    def read(thing: ExistingResource) -> list[Tagged]:
        every: list[Tagged] = []
        with contextlib.suppress(NotFound):  # a part that an interrupted `up` did not create
            every.extend(kinds.named(thing.kind).read_tags(services, thing))
        return every

    lists = [each for kind in kinds.in_creation_order() for each in kind.ec2_lists]
    with ThreadPoolExecutor(8) as pool:
        ec2 = pool.map(lambda each: list(_read_tags_of_ec2(services, topology, *each)), lists)
        others = pool.map(read, [thing for thing in resources.values() if thing.kind == original(thing.kind)])
        return [each for part in (*ec2, *others) for each in part]


def _read_tags_of_ec2(services: Aws, topology: str, action: str, into: str, key: str) -> Iterator[Tagged]:
    def resource(plain: Mapping[str, Any]) -> Tagged:
        which = {"Resources": [plain[key]]}
        return Tagged(
            plain[key],
            untagged(plain.get("Tags") or plain.get("TagSet")),  # as an interface calls them
            lambda new: services.ec2.connection.invoke("CreateTags", **which, Tags=tags(new)),
            lambda keys: services.ec2.connection.invoke("DeleteTags", **which, Tags=[{"Key": each} for each in keys]),
        )

    filters: dict[str, str | list[str]] = {f"tag:{OWNER}": topology}
    filters |= {"instance-state-name": ALIVE} if action == "DescribeInstances" else {}
    owner = {_OF_ACCOUNT[action]: ["self"]} if action in _OF_ACCOUNT else {}
    for each in services.ec2.connection.invoke(action, Filters=ec2_filters(filters), **owner).get(into) or []:
        yield from map(resource, each.get("Instances") or [each])
