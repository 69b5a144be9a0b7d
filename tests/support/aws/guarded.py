"""EC2's functions behind the guard, with the services of a test."""

from contextlib import nullcontext
from unittest import mock

from primetime.providers.ec2 import up_down
from primetime.providers.ec2.provider import Ec2Provider
from primetime.workflows.guards.changing import changing
from primetime.workflows.guards.policy import Overrides


def without_history():
    """For tests that count or break the calls of AWS."""
    return mock.patch("primetime.workflows.guards.changing.recording", lambda *_: nullcontext())


def provider(services, topology):
    result = Ec2Provider(topology)
    result.services = services
    return result


@without_history()
def up(services, topology, **overrides):
    with changing(provider(services, topology), "up", Overrides(**overrides)):
        return up_down.up(services, topology, lambda _: None)


@without_history()
def down(services, topology):
    with changing(provider(services, topology), "down"):
        up_down.down(services, topology.name, lambda _: None)
