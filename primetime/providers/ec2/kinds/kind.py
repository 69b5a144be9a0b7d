"""The base class of the kinds. Each default suits a resource that belongs to one group, and that nothing else uses."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from datetime import datetime
from functools import cached_property
from typing import Any, ClassVar, Literal, TypeVar, cast

from primetime.drivers.aws.ec2 import ec2_filters
from primetime.drivers.aws.parameters import untagged
from primetime.drivers.aws.tags import NAME, OWNER
from primetime.providers.ec2.policies.grant import Grant, Statement
from primetime.providers.ec2.resources.cloudformation_values import Json
from primetime.providers.ec2.resources.existing import Aws, ExistingResource
from primetime.providers.ec2.resources.resource import Properties, Resource, Step, group_named
from primetime.providers.ec2.resources.step_context import StepContext
from primetime.providers.ec2.resources.traffic import Opened, Target, exposed_endpoints, list_targets
from primetime.topology import NodeSpec, Topology, cloud_of
from primetime.topology.ec2.cluster import Cloud, CloudGroup
from primetime.topology.ec2.zones import place_nodes

T = TypeVar("T")
# Kinds of one lane are looked up in turn, and lanes side by side. The last one waits for the others.
Lane = Literal["ec2", "volumes", "balancing", "scaling", "parameters", "iam", "storage", "last"]


class Kind:
    """All that primetime knows of one kind of resource."""

    name: ClassVar[str]
    needs: tuple[str, ...] = ()  # kinds to which it refers: they come first, and if they fail, its step is skipped
    deleted_after = ""  # a kind after which it goes at once, instead of in the reverse order of creation
    belongs_to: Literal["cluster", "group", "node"] = "group"
    lane: Lane = "ec2"

    is_changeable = False  # `apply` can correct an existing one
    is_only_reported = False  # a plan warns of changed properties: a correction could disturb a running host
    is_made_in_parts = False  # an interrupted creation continues as a change
    carries_traffic = False  # its removal can cut the way to a host
    is_counted = True  # in the sentence with which `down` begins
    if_undeclared: Literal["refuse", "keep", "remove"] = "refuse"

    # The operator's permissions, which policies/operator_policy.py confines to the topology.
    reads: tuple[str, ...] = ()
    creates: tuple[str, ...] = ()  # only actions of EC2, which cannot be confined by a tag or a name
    changes: tuple[str, ...] = ()
    is_of_own_network = False  # with `vpc`, the operator may only read it
    retags: ClassVar[Mapping[str, tuple[str, ...]]] = {}  # with `tags`: an action → more on the same resources
    ec2_lists: tuple[tuple[str, str, str], ...] = ()  # for its tags: a call of EC2, its list, and the key of the id

    def declared(self, wanted: Wanted) -> Iterable[Resource]:
        """The resources that a topology declares. They refer to others by name."""
        return ()

    def properties(self, topology: Topology, resource: Resource) -> Properties:
        """The properties that a plan compares, in AWS's own terms."""
        return {}

    def created_with(self, resource: Resource) -> str:
        """The kind in whose turn a resource is created."""
        return self.name

    def found(self, lookup: Lookup) -> Iterable[ExistingResource]:
        """The existing resources, with values in the format of the declared ones."""
        return ()

    def can_change(self, resource: Resource, existing: ExistingResource) -> bool:
        return self.is_changeable

    def describe_harm(self, step: Step, existing: ExistingResource) -> str:
        """How the change of an existing resource can stop a host, or cut the way to it. Empty if it cannot."""
        return ""

    def apply(self, context: StepContext, step: Step) -> str | None:
        """Carry out a step, and return the id by which later ones refer to it. It may be interrupted and repeated."""
        raise NotImplementedError(f"no step applies a {self.name}")

    def delete(self, services: Aws, thing: ExistingResource) -> None:
        """Delete a resource. A kind without this method goes with another one, or stays."""
        raise NotImplementedError(f"no call deletes a {self.name}")

    @property
    def is_deletable(self) -> bool:
        return type(self).delete is not Kind.delete

    def export(self, topology: Topology, resource: Resource) -> dict[str, Json]:
        """Its entries in a CloudFormation template. It has none if it is a property of another, or cannot be one."""
        return {}

    def statements(self, grant: Grant) -> Iterable[Statement]:
        """The permissions that need their own resources or conditions. Statements of the same name are joined."""
        return ()

    def read_tags(self, services: Aws, thing: ExistingResource) -> Iterable[Tagged]:
        """The tags of a resource that `ec2_lists` do not show."""
        return ()


@dataclass(frozen=True)
class Wanted:
    """A topology, and the choices that its file leaves open."""

    topology: Topology
    now: datetime
    images: Mapping[str, str]  # group → an image that was baked from its base
    bases: Mapping[str, str]  # group → its base image
    zones: Mapping[str, str]  # node → the zone in which it or its disk exists
    is_stack: bool

    @property
    def cloud(self) -> Cloud:
        return cloud_of(self.topology)

    @property
    def has_own_network(self) -> bool:
        return not self.cloud.vpc

    def base_of(self, group: CloudGroup) -> str:
        return self.bases.get(group.name, self.topology.image.rpartition("/")[2])

    def image_of(self, group: CloudGroup) -> str:
        return self.images.get(group.name, self.base_of(group))

    @cached_property
    def opened(self) -> dict[str, Opened]:
        return {group.name: exposed_endpoints(self.topology, group) for group in self.cloud.groups}

    @cached_property
    def targets(self) -> list[Target]:
        targets: list[Target] = []
        for group in self.topology.scaling_groups:
            targets += list_targets(self.topology, group, self.opened[group.name])
        return targets

    def placed_nodes(self) -> Iterator[tuple[NodeSpec, CloudGroup, str]]:
        """Each fixed node, with its group and its zone."""
        zones = place_nodes(self.topology, self.zones, self.is_stack)
        for node in self.topology.nodes:
            yield node, group_named(self.topology, node.name.rpartition("-")[0]), zones[node.name]


@dataclass
class Lookup:
    """The search for a topology's resources in one lane. `found` has those of the earlier kinds."""

    aws: Aws
    topology: str
    found: list[ExistingResource] = field(default_factory=list)
    _answers: dict[object, Any] = field(default_factory=dict)

    def of_kind(self, kind: str) -> list[ExistingResource]:
        return [thing for thing in self.found if thing.kind == kind]

    def once(self, ask: Callable[[Lookup], T]) -> T:
        """The answer of calls that several kinds need."""
        if ask not in self._answers:
            self._answers[ask] = ask(self)
        return cast("T", self._answers[ask])

    def describe(self, action: str, into: str) -> Iterator[tuple[Any, str]]:
        """(description, primetime:name) of each resource of EC2 with the topology's tag."""
        answer = self.aws.ec2.connection.invoke(action, Filters=ec2_filters({f"tag:{OWNER}": self.topology}))
        for each in answer.get(into) or []:
            yield each, untagged(each.get("Tags")).get(NAME, "")


@dataclass(frozen=True)
class Tagged:
    """A resource with its current tags. `add` and `remove` leave its other tags alone."""

    id: str
    tags: Mapping[str, str]
    add: Callable[[Mapping[str, str]], object]
    remove: Callable[[Sequence[str]], object]
