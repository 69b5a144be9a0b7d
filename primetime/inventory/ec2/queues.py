"""AWS resources of a topology's app in addition to machines: queues, buckets, and policies that scale by a queue.

Queried only if the topology has them. A tag of the launch templates records this; templates are created before these
resources and removed after them.
"""

from __future__ import annotations

import contextlib
import json
from collections.abc import Iterable, Iterator
from typing import TYPE_CHECKING

from libcloud.storage.types import ContainerDoesNotExistError

from primetime.drivers.aws.errors import NotThere
from primetime.drivers.aws.tags import APP, OWNER, QUEUE
from primetime.inventory.ec2 import queue_policies as policies
from primetime.topology import Topology, ec2_names

if TYPE_CHECKING:
    from primetime.drivers.aws.autoscaling import AutoScaleGroup
    from primetime.inventory.ec2.resources import Aws, Thing

NONE = "-"  # tag value for an app without buckets, and for a group of workers that scales by no queue


def of_app(topology: Topology) -> dict[str, str]:
    """The tag of launch templates that tells `find` that queues and buckets exist."""
    app = topology.app
    return {APP: " ".join(app.buckets) or NONE} if app and (app.queues or app.buckets) else {}


def find(services: Aws, topology: str, things: Iterable[Thing]) -> Iterator[tuple[str, str, str, dict[str, object]]]:
    """(kind, name, id, values) of queues and buckets, if the tags in `things` say that there are any."""
    marks = [thing.extra.tags[APP] for thing in things if thing.kind == "template" and APP in thing.extra.tags]
    if not marks:
        return
    prefix = ec2_names.group(topology, "")
    for url in services.queues.list_queues(prefix):
        called = url.rpartition("/")[2]
        with contextlib.suppress(NotThere):  # lists include deleted queues for a minute
            if not ec2_names.is_dead_letters(called) and services.queues.tags(url).get(OWNER) == topology:
                yield "queue", called.removeprefix(prefix), url, _queue_values(services, url)
    for name in dict.fromkeys(word for mark in marks for word in mark.split() if word != NONE):
        called = ec2_names.app_bucket(topology, name, services.ec2.region_name, services.account)
        if _exists(services, called):
            yield "app-bucket", name, called, {}


def status(services: Aws, topology: Topology) -> dict[str, dict[str, int]]:
    """Queue → number of waiting messages, messages in progress, and dead letters; SQS's counts are approximate."""
    found = {}
    for queue in topology.app.queues if topology.app else ():
        called = ec2_names.group(topology.name, queue.name)
        waiting, worked_on = _counted(services, called)
        found[queue.name] = {
            "waiting": waiting,
            "worked_on": worked_on,
            "dead_letters": _counted(services, ec2_names.dead_letters(called))[0],
        }
    return found


def _counted(services: Aws, called: str) -> tuple[int, int]:
    url = services.queues.find_queue(called)
    attributes = services.queues.attributes(url) if url else {}
    waiting, in_progress = "ApproximateNumberOfMessages", "ApproximateNumberOfMessagesNotVisible"
    return int(attributes.get(waiting, 0)), int(attributes.get(in_progress, 0))


def _queue_values(services: Aws, url: str) -> dict[str, object]:
    found = services.queues.attributes(url)
    tries = json.loads(found.get("RedrivePolicy") or "{}").get("maxReceiveCount", 0)
    return {"visible_after_s": int(found["VisibilityTimeout"]), "tries": int(tries)}


def _exists(services: Aws, bucket: str) -> bool:
    try:
        services.storage.get_container(bucket)
        return True
    except ContainerDoesNotExistError:
        return False


def following(services: Aws, group: AutoScaleGroup, name: str) -> Iterator[tuple[str, str, str, dict[str, object]]]:
    """(kind, name, id, values) of a group's policies for scaling by a queue, if its tags say that it has any."""
    if group.tags.get(QUEUE, NONE) == NONE:
        return
    enabled = {each["Metric"] for each in group.extra.get("EnabledMetrics") or []}
    if set(policies.TOLD) <= enabled:
        yield "metrics", name, group.name, {"each": "minute"}
    for policy in services.scaling.list_auto_scale_policies(group.name):
        yield "policy", f"{name}/{policy.name}", policy.name, policies.values(policy.kind, policy.extra)
    called = ec2_names.alarm(group.name, policies.BEGIN)
    if found := services.alarms.find_alarm(called):
        yield "alarm", f"{name}/{policies.BEGIN}", called, {"queue": policies.queue_of(found.get("Metrics") or [])}
