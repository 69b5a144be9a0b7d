"""The secrets and the operators' keys, as parameters of Systems Manager. CloudFormation cannot create them."""

from __future__ import annotations

from collections.abc import Iterator
from types import MappingProxyType

from primetime.core.errors import PrimetimeError
from primetime.drivers.aws.parameters import tags, untagged
from primetime.drivers.aws.ssm_parameters import SECURE
from primetime.providers.ec2.kinds.kind import Kind, Lookup, Tagged, Wanted
from primetime.providers.ec2.policies.grant import Grant, Statement, allow, of_service
from primetime.providers.ec2.resources.existing import Aws, ExistingResource
from primetime.providers.ec2.resources.resource import Properties, Resource, Step
from primetime.providers.ec2.resources.step_context import StepContext
from primetime.rolespec.secret import Secret
from primetime.topology import Topology
from primetime.topology.ec2 import names as ec2_names
from primetime.topology.secrets import topology as secrets

OPERATORS = {
    ec2_names.SIGNING: (
        "up",
        Secret(ec2_names.SIGNING, "signs bundles", "machines created later verify bundles with the new key"),
    ),
    ec2_names.SSH: ("up", Secret(ec2_names.SSH, "logs in to machines", "machines created later accept the new key")),
}


class Parameter(Kind):
    name = "parameter"
    deleted_after = "app-bucket"  # early: AWS blocks a deleted parameter's name for half a minute
    belongs_to = "cluster"
    lane = "parameters"
    is_only_reported = True
    if_undeclared = "keep"
    reads = ("ssm:DescribeParameters",)
    retags = MappingProxyType({"ssm:AddTagsToResource": ("ssm:ListTagsForResource", "ssm:RemoveTagsFromResource")})

    def declared(self, wanted: Wanted) -> list[Resource]:
        return [Resource(self.name, name) for name in (*OPERATORS, *secrets.declared(wanted.topology))]

    def properties(self, topology: Topology, resource: Resource) -> Properties:
        return {"Type": SECURE}

    def found(self, lookup: Lookup) -> Iterator[ExistingResource]:
        path = ec2_names.parameters(lookup.topology)
        for each in lookup.aws.parameters.list_parameters(path):
            yield ExistingResource(self.name, each.name.removeprefix(path), each.name, properties={"Type": each.kind})

    def apply(self, context: StepContext, step: Step) -> None:
        name = step.resource.name
        declared = {**secrets.declared(context.topology), **OPERATORS}
        secret = declared[name][1]
        if not secret.random_bytes:
            raise PrimetimeError(
                f"Secret {name} of {context.topology.name} is not set",
                hint=f"set it with {context.topology.command('secret', 'set', name)}, then run the command again",
            )
        path = ec2_names.parameters(context.topology.name)
        context.aws.parameters.put_parameter(path + name, secret.make(), context.tags(name))

    def delete(self, services: Aws, thing: ExistingResource) -> None:
        services.parameters.delete_parameters([thing.id])

    def statements(self, grant: Grant) -> Iterator[Statement]:
        actions = of_service("ssm", "GetParameter", "PutParameter", "DeleteParameters", "AddTagsToResource")
        yield allow("Secrets", actions, [grant.arn("ssm", f"parameter{ec2_names.parameters(grant.topology.name)}*")])

    def read_tags(self, services: Aws, thing: ExistingResource) -> Iterator[Tagged]:
        which, driver = {"ResourceType": "Parameter", "ResourceId": thing.id}, services.parameters
        yield Tagged(
            thing.id,
            untagged(driver.connection.invoke("ListTagsForResource", **which).get("TagList")),
            lambda new: driver.connection.invoke("AddTagsToResource", **which, Tags=tags(new)),
            lambda keys: driver.connection.invoke("RemoveTagsFromResource", **which, TagKeys=list(keys)),
        )
