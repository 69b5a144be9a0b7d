"""An app's queues, each with a queue for its dead letters."""

from __future__ import annotations

import contextlib
import json
from collections.abc import Iterator
from contextlib import suppress
from types import MappingProxyType
from typing import Any

from primetime.drivers.aws.errors import NotFound
from primetime.drivers.aws.sqs import RETENTION_S
from primetime.drivers.aws.tags import APP, OWNER
from primetime.providers.ec2.kinds.kind import Kind, Lookup, Tagged, Wanted
from primetime.providers.ec2.policies.grant import Grant, Statement, allow, of_service
from primetime.providers.ec2.resources.cloudformation_values import Json, entry, logical_id, tag_list
from primetime.providers.ec2.resources.existing import Aws, ExistingResource
from primetime.providers.ec2.resources.resource import Properties, Resource, Step
from primetime.providers.ec2.resources.step_context import StepContext
from primetime.topology import Topology
from primetime.topology.ec2 import names as ec2_names

NONE = "-"  # tag value for an app without buckets, and for a group of workers that scales by no queue
DEAD_S = 60  # how long a reader of dead letters has a message to itself
_WAITING = "ApproximateNumberOfMessages"
_MANAGE = ("CreateQueue", "DeleteQueue", "SetQueueAttributes", "GetQueueAttributes", "GetQueueUrl")


class Queue(Kind):
    name = "queue"
    deleted_after = "node"  # before the templates, whose tags record that it exists
    belongs_to = "cluster"
    lane = "last"
    is_changeable = True
    if_undeclared = "keep"
    retags = MappingProxyType({"sqs:TagQueue": ("sqs:UntagQueue",)})

    def declared(self, wanted: Wanted) -> Iterator[Resource]:
        app = wanted.topology.app
        for queue in app.queues if app else ():
            values = {"visible_after_s": round(queue.visible_after_s), "tries": queue.tries}
            yield Resource(self.name, queue.name, values)

    def properties(self, topology: Topology, resource: Resource) -> Properties:
        return {
            "MessageRetentionPeriod": RETENTION_S,
            "deadLetterTarget": ec2_names.dead_letters(ec2_names.group(topology.name, resource.name)),
            "DeadLetterQueue": {"MessageRetentionPeriod": RETENTION_S, "VisibilityTimeout": DEAD_S},
        }

    def found(self, lookup: Lookup) -> Iterator[ExistingResource]:
        if not list_app_tags(lookup):
            return
        prefix = ec2_names.group(lookup.topology, "")
        for url in lookup.aws.queues.list_queues(prefix):
            called = url.rpartition("/")[2]
            with suppress(NotFound):  # lists include deleted queues for a minute
                if not ec2_names.is_dead_letters(called) and lookup.aws.queues.tags(url).get(OWNER) == lookup.topology:
                    values, properties = _read_queue(lookup.aws, url)
                    yield ExistingResource(self.name, called.removeprefix(prefix), url, values, properties=properties)

    def apply(self, context: StepContext, step: Step) -> str:
        """Create or change a queue and its dead-letter queue. Their messages are kept."""
        name, values = context.resource_name(step.resource.name), step.resource.values
        dead = _create_queue(context, step.resource.name, ec2_names.dead_letters(name), DEAD_S)
        letters = context.aws.queues.attributes(dead)["QueueArn"]
        return _create_queue(context, step.resource.name, name, values["visible_after_s"], values["tries"], letters)

    def delete(self, services: Aws, thing: ExistingResource) -> None:
        """Delete the dead-letter queue first: the main queue is how both are found."""
        with suppress(NotFound):
            services.queues.delete_queue(ec2_names.dead_letters(thing.id))
        services.queues.delete_queue(thing.id)

    def export(self, topology: Topology, resource: Resource) -> dict[str, Json]:
        """The queue and its dead-letter queue."""
        called, dead = ec2_names.group(topology.name, resource.name), logical_id("dead-letters", resource.name)
        own = {"MessageRetentionPeriod": RETENTION_S, "Tags": tag_list(topology, resource.name)}
        redrive = {"deadLetterTargetArn": {"Fn::GetAtt": [dead, "Arn"]}, "maxReceiveCount": resource.values["tries"]}
        properties = {"VisibilityTimeout": resource.values["visible_after_s"], "RedrivePolicy": redrive}
        of_dead = {"QueueName": ec2_names.dead_letters(called), **resource.properties["DeadLetterQueue"], **own}
        return {
            dead: {"Type": "AWS::SQS::Queue", "Properties": of_dead},
            **entry(resource, "SQS::Queue", {"QueueName": called, **properties, **own}),
        }

    def statements(self, grant: Grant) -> Iterator[Statement]:
        app = grant.topology.app
        if app and app.uses_aws:  # one tag says that queues or buckets exist, so plans look for both
            yield allow("FindQueues", ["sqs:ListQueues"], ["*"], grant.in_region)
        if app and app.queues:
            queues = grant.arn("sqs", ec2_names.group(grant.topology.name, "*"))
            yield allow("Queues", of_service("sqs", *_MANAGE, "TagQueue", "ListQueueTags"), [queues])

    def read_tags(self, services: Aws, thing: ExistingResource) -> Iterator[Tagged]:
        def part(url: str) -> Tagged:
            return Tagged(
                url,
                services.queues.tags(url),
                lambda new: services.queues.connection.invoke("TagQueue", QueueUrl=url, Tags=dict(new)),
                lambda keys: services.queues.connection.invoke("UntagQueue", QueueUrl=url, TagKeys=list(keys)),
            )

        yield from map(part, (thing.id, ec2_names.dead_letters(thing.id)))


def of_app(topology: Topology) -> dict[str, str]:
    """The tag of launch templates that says that queues or buckets exist. Without it, AWS is asked for neither."""
    app = topology.app
    return {APP: " ".join(app.buckets) or NONE} if app and (app.queues or app.buckets) else {}


def list_app_tags(lookup: Lookup) -> list[str]:
    """The values of that tag."""
    return [template.extra.tags[APP] for template in lookup.of_kind("template") if APP in template.extra.tags]


def _create_queue(
    context: StepContext, name: str, called: str, visible_after_s: int, tries: int = 0, letters: str = ""
) -> str:
    if url := context.aws.queues.find_queue(called):
        context.aws.queues.change_queue(url, visible_after_s, tries, letters)
        return url
    return context.aws.queues.create_queue(called, visible_after_s, context.tags(name), tries, letters)


def _read_queue(services: Aws, url: str) -> tuple[dict[str, Any], dict[str, Any]]:
    """(values, properties), with those of its dead-letter queue."""
    properties: dict[str, Any] = services.queues.attributes(url)
    redrive = json.loads(properties.get("RedrivePolicy") or "{}")
    properties["deadLetterTarget"] = redrive.get("deadLetterTargetArn", "").rpartition(":")[2] or None
    with contextlib.suppress(NotFound):
        properties["DeadLetterQueue"] = services.queues.attributes(ec2_names.dead_letters(url))
    tries = int(redrive.get("maxReceiveCount", 0))
    return {"visible_after_s": int(properties["VisibilityTimeout"]), "tries": tries}, properties


def status(services: Aws, topology: Topology) -> dict[str, dict[str, int]]:
    """Queue → number of waiting messages, messages in progress, and dead letters; SQS's counts are approximate."""
    statuses = {}
    for queue in topology.app.queues if topology.app else ():
        aws_name = ec2_names.group(topology.name, queue.name)
        waiting, worked_on = _count_messages(services, aws_name)
        statuses[queue.name] = {
            "waiting": waiting,
            "worked_on": worked_on,
            "dead_letters": _count_messages(services, ec2_names.dead_letters(aws_name))[0],
        }
    return statuses


def count_all(services: Aws, aws_name: str) -> int:
    """The messages of a queue, also those that are delayed or in progress."""
    attributes = _read_attributes(services, aws_name)
    return sum(int(value) for name, value in attributes.items() if name.startswith(_WAITING))


def _count_messages(services: Aws, aws_name: str) -> tuple[int, int]:
    attributes = _read_attributes(services, aws_name)
    return int(attributes.get(_WAITING, 0)), int(attributes.get(f"{_WAITING}NotVisible", 0))


def _read_attributes(services: Aws, aws_name: str) -> dict[str, str]:
    url = services.queues.find_queue(aws_name)
    return services.queues.attributes(url) if url else {}
