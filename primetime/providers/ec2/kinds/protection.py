"""A node's protection from accidental termination. `down` removes it."""

from __future__ import annotations

from collections.abc import Iterator

from primetime.drivers.aws.parameters import tags
from primetime.providers.ec2.kinds.kind import Kind, Lookup, Wanted
from primetime.providers.ec2.kinds.node import list_instances
from primetime.providers.ec2.resources.existing import NODE, ExistingResource
from primetime.providers.ec2.resources.resource import Resource, Step
from primetime.providers.ec2.resources.step_context import StepContext

PROTECTED = "primetime:protected"  # on a node: EC2 refuses to terminate it


class Protection(Kind):
    name = "protection"
    needs = ("node",)
    belongs_to = "node"
    is_counted = False

    def declared(self, wanted: Wanted) -> list[Resource]:
        return [Resource(self.name, node.name, {"from": "termination"}) for node in wanted.topology.nodes]

    def found(self, lookup: Lookup) -> Iterator[ExistingResource]:
        for instance, marks in lookup.once(list_instances):
            if NODE in marks and PROTECTED in marks:
                yield ExistingResource(self.name, marks[NODE], instance["InstanceId"], {"from": "termination"})

    def apply(self, context: StepContext, step: Step) -> None:
        instance = context.id_of("node", step.resource.name)
        context.invoke("ModifyInstanceAttribute", InstanceId=instance, DisableApiTermination={"Value": True})
        context.invoke("CreateTags", Resources=[instance], Tags=tags({PROTECTED: "yes"}))
