"""Each key of docs/run/first-show.md is switched alone. tests/wire/providers/test_switched_keys.py applies them all."""

from functools import cache

import pytest
import yaml
from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PrivateKey

from primetime.core.ssh.config import key_pair
from primetime.providers.ec2.kinds.security_group import Rules
from primetime.providers.ec2.planning.plan import plan
from primetime.providers.ec2.resources.apply import Builder
from primetime.providers.ec2.resources.desired_state import desired_resources
from primetime.providers.ec2.resources.existing import ExistingResource
from primetime.providers.ec2.resources.resource import Resource, Step
from primetime.topology import parse
from tests.support.aws.answers import Answers, services
from tests.support.aws.topologies import NOW, topology, world
from tests.support.docs.first_show_page import EC2, KEY, OPTIONAL_KEYS, filled_in, without

pytestmark = pytest.mark.merge

NEEDED_BY = {"collector_certificate": ["hardened"]}
OF_ENTRANCES = ("listener", "target-group", "rules")


@cache
def wanted_without(*keys):
    page = filled_in(EC2, {KEY: key_pair(Ed25519PrivateKey.from_private_bytes(bytes(32)), "")[1]})
    return desired_resources(parse(yaml.safe_dump(without(page, *keys), sort_keys=False), "t.yml"), NOW)


def existing(resource):
    return ExistingResource(*resource.key, "id", resource.values, resource.sizes, extra=resource.details.get("target"))


@pytest.mark.parametrize("key", OPTIONAL_KEYS)
def test_a_key_goes_and_returns_without_a_lost_machine_or_a_port_that_stays_open(key, monkeypatch):
    monkeypatch.setattr("primetime.providers.ec2.boot.config_bundle.version", lambda _: "1")
    complete, lacking = wanted_without(), wanted_without(key, *NEEDED_BY.get(key, ()))
    for before, after in ((complete, lacking), (lacking, complete)):
        planned = plan(after, {resource.key: existing(resource) for resource in before}, NOW)
        planned.require_clear("t.yml")
        removed = {step.resource.key for step in planned.steps if step.verb == "remove"}
        surplus = {resource.key for resource in before} - {resource.key for resource in after}
        assert removed <= surplus
        assert {(kind, name) for kind, name in surplus if kind in OF_ENTRANCES} <= removed
        earlier = {resource.key: resource.values for resource in before}
        differing = {resource.key for resource in after if earlier.get(resource.key) != resource.values}
        applied = {step.resource.key for step in planned.steps if step.verb != "remove"}
        assert {(kind, name) for kind, name in differing if kind in OF_ENTRANCES} <= applied


def test_a_port_that_is_no_longer_declared_is_closed_after_the_new_one_is_open():
    found, ask = world(), Answers({})
    old, new = ("tcp", 8080, "0.0.0.0/0"), ("tcp", 8443, "0.0.0.0/0")
    found["rules", "collector"] = ExistingResource("rules", "collector", "sg-1", {"rules": (old,)}, extra={})
    step = Step("change", Resource("rules", "collector", {"rules": (new,)}))
    Rules().apply(Builder(services(ask), topology(), found), step)
    calls = [(action, [rule["FromPort"] for rule in values["IpPermissions"]]) for action, values in ask.calls]
    assert calls == [("AuthorizeSecurityGroupIngress", [8443]), ("RevokeSecurityGroupIngress", [8080])]
