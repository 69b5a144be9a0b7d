"""The context of a plan's steps: ids of existing resources, names, tags, tokens, and the operators' keys."""

from __future__ import annotations

import hashlib
import time
from collections.abc import Callable, Iterator, Mapping
from functools import cached_property
from typing import Any, TypeVar

from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PrivateKey

from primetime.core.errors import NotAsDeclared
from primetime.core.messages.progress import Progress
from primetime.core.waiting import deadline, pause
from primetime.drivers.aws.ec2 import ec2_filters
from primetime.drivers.aws.errors import AwsError, NotFound, TokenSpent
from primetime.drivers.aws.tags import OWNER
from primetime.providers.ec2.hosts.ssh import private_key
from primetime.providers.ec2.resources.existing import ALIVE, Aws, ExistingResource, Key
from primetime.providers.ec2.resources.resource import owner_tags
from primetime.topology import Topology, cloud_of
from primetime.topology.ec2 import names as ec2_names

PROPAGATION_S = 120.0  # a change in IAM reaches other services within two minutes, a change in EC2 within seconds
FIRST_RETRY_S, LONGEST_RETRY_S = 1.0, 15.0
T = TypeVar("T")
UNSEEN_S = 20.0  # until lists show the resource whose name is taken
TOKENS = 100  # most creations of one name: each needs a new client token


class StepContext:
    """One topology while steps run. `ids` grows as resources are created."""

    def __init__(
        self,
        services: Aws,
        topology: Topology,
        existing: Mapping[Key, ExistingResource],
        progress: Progress = lambda _: None,
    ) -> None:
        self.progress = progress
        self.keeps_members = False  # the checkout is behind, so its calendar may lack tonight's show
        self._keys: dict[str, Ed25519PrivateKey] = {}
        self.aws, self.topology, self.cloud = services, topology, cloud_of(topology)
        self.found = dict(existing)
        self.ids = {key: thing.id for key, thing in existing.items()}
        if vpc := self.cloud.vpc:
            self.ids["network", topology.name] = vpc.id
            self.ids |= {
                ("subnet", zone): subnet_id for zone, subnet_id in zip(self.cloud.zones, vpc.private, strict=True)
            }

    def invoke(self, action: str, **values: Any) -> Any:
        """Call EC2's API."""
        return self.aws.ec2.connection.invoke(action, **values)

    def id_of(self, kind: str, name: str | None = None) -> str:
        """AWS's id of a resource. Resources that exist only once have the topology's name."""
        return self.ids[kind, name or self.topology.name]

    def tags(self, name: str) -> dict[str, str]:
        return owner_tags(self.topology, name)

    def resource_name(self, name: str) -> str:
        """The name of a group's resource in Auto Scaling and EC2."""
        return ec2_names.group(self.topology.name, name)

    def subnets(self) -> list[str]:
        return [self.id_of("subnet", zone) for zone in self.cloud.zones]

    @cached_property
    def bucket(self) -> str:
        """The name of the topology's bucket."""
        return ec2_names.bucket(self.topology.name, self.cloud.region, self.aws.account)

    def key(self, name: str) -> Ed25519PrivateKey:
        """An operators' key. Waits for a parameter that was created just now."""
        if name not in self._keys:
            path = ec2_names.parameters(self.topology.name) + name
            text = retry_until_visible(lambda: self._read(path), self.progress, f"parameter {name}")
            self._keys[name] = private_key(text)
        return self._keys[name]

    def _read(self, path: str) -> str:
        text = self.aws.parameters.get_parameter(path)
        if text is None:
            raise NotAsDeclared(f"parameter {path} has just disappeared", hint="run the command again")
        return text

    def token(self, *words: str) -> str:
        """A client token: the same for the same resource of this network, so that AWS recognises a repeated call."""
        network = self.id_of("network")
        if self.cloud.vpc:  # it outlives `down`, and with the same token AWS would return a deleted resource
            network = min(group_id for (kind, _), group_id in self.ids.items() if kind == "security-group")
        text = "/".join((self.topology.name, network, *words))
        return hashlib.sha256(text.encode()).hexdigest()[:48]

    def tokens(self, *words: str) -> Iterator[str]:
        """The client tokens of a resource and its successors, in an order that a repeated command follows again.

        AWS remembers a token for longer than its resource exists.
        """
        return (self.token(*words, *([str(number)] if number else [])) for number in range(TOKENS))

    def run_instance(self, tag: str, name: str, words: tuple[str, ...], **values: Any) -> str:
        """Launch the only machine whose `tag` is `name`; returns its id. Never launches two, never returns a terminated
        one.
        """
        for token in self.tokens(*words):
            try:
                [made] = self.invoke("RunInstances", MinCount=1, MaxCount=1, ClientToken=token, **values)["Instances"]
                if made["State"]["Name"] in ALIVE:
                    return str(made["InstanceId"])
            except TokenSpent:
                if existing := self.alive(tag, name):
                    return existing
        raise NotAsDeclared(
            f"{name} was launched {TOKENS} times within a day", hint="see its console log, then try again tomorrow"
        )

    def alive(self, tag: str, name: str) -> str:
        """Id of the running machine with this tag; empty if there is none."""
        marks: dict[str, str | list[str]] = {
            f"tag:{tag}": name,
            f"tag:{OWNER}": self.topology.name,
            "vpc-id": self.id_of("network"),
            "instance-state-name": ALIVE,
        }
        answer = self.invoke("DescribeInstances", Filters=ec2_filters(marks))
        instance_ids = [
            instance["InstanceId"] for one in answer.get("Reservations") or [] for instance in one["Instances"]
        ]
        return str(instance_ids[0]) if instance_ids else ""


def retry_until_visible(
    ask: Callable[[], T],
    progress: Progress,
    what: str,
    is_delay: Callable[[Exception], bool] = lambda error: isinstance(error, (NotFound, NotAsDeclared)),
    within_s: float | None = None,
) -> T:
    """Call `ask` with growing pauses until it succeeds or fails with an error other than a delay.

    AWS recommends this for its eventual consistency:
    https://docs.aws.amazon.com/ec2/latest/devguide/eventual-consistency.html
    """
    until, wait_s = deadline(PROPAGATION_S if within_s is None else within_s), FIRST_RETRY_S
    while True:
        try:
            return ask()
        except Exception as error:
            if not is_delay(error) or time.monotonic() + wait_s > until:
                raise
            progress(f"waiting: {what}: {_first_line(error)}")
        pause(wait_s)
        wait_s = min(2 * wait_s, LONGEST_RETRY_S)


def _first_line(error: Exception) -> str:
    """AWS's own message only: the next step of an AwsError would be to wait, which already happens."""
    text = error.refusal.message if isinstance(error, AwsError) else str(error)
    return (text.splitlines() or [type(error).__name__])[0]
