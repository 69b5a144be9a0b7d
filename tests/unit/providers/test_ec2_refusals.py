"""Refusals of `up`, `down`, `scale` and `spool`: each comes before the call that it prevents."""

import contextlib
from dataclasses import replace
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest

from primetime.core.errors import NotAsDeclared, PrimetimeError, UsageError
from primetime.drivers.aws.autoscaling_types import AutoScaleGroup
from primetime.drivers.aws.ebs_volumes import Volume
from primetime.drivers.aws.errors import AlreadyExists
from primetime.drivers.aws.route53 import Alias, Record, Zone, text_record
from primetime.drivers.aws.tags import NAME
from primetime.inventory import group_architectures
from primetime.providers.ec2 import lock, up_down
from primetime.providers.ec2.billing.costs import estimate
from primetime.providers.ec2.hosts import live
from primetime.providers.ec2.kinds import dns_record
from primetime.providers.ec2.planning import preview
from primetime.providers.ec2.planning.plan import Plan
from primetime.providers.ec2.resources import apply
from primetime.providers.ec2.resources.existing import ExistingResource
from primetime.providers.ec2.resources.resource import Resource, Step
from primetime.providers.ec2.scaling import orphaned_spools
from tests.support.aws.answers import Answers, refusal, services
from tests.support.aws.topologies import NOW, topology, world

pytestmark = pytest.mark.usefixtures("pauses")

EVENING = topology()
DNS, ADDRESS = "vote.example.org", "evening.elb.example.org"
NAMED = topology("partial:", f"dns: {DNS}\npartial:")
ZONE = Zone("Z1", "example.org")
ALIAS = Record(DNS, "A", alias=Alias(ADDRESS, "Z0"))
MARKER = text_record(f"_primetime.{DNS}", f"primetime 1/eu-central-1/evening {ADDRESS}")


@pytest.fixture(autouse=True)
def no_lock(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(lock, "require_free", lambda *_: None)


@pytest.mark.parametrize(("cidr", "is_ours"), [("10.0.0.0/24", True), ("10.9.0.0/24", False), (None, False)])
def test_a_taken_name_is_used_only_if_its_resource_appears_as_declared(
    cidr: str | None, is_ours: bool, monkeypatch: pytest.MonkeyPatch
) -> None:
    later = ExistingResource("network", "evening", "vpc-1", {"cidr": cidr})
    monkeypatch.setattr(apply, "find", Answers({}, {later.key: later} if cidr else {}))
    monkeypatch.setattr(apply.kinds.named("network"), "apply", Answers(AlreadyExists(refusal("Duplicate"))))
    builder = apply.Builder(services(), EVENING, {})
    with contextlib.nullcontext() if is_ours else pytest.raises(NotAsDeclared, match="is not part of evening"):
        builder.take(Step("make", Resource("network", "evening", {"cidr": "10.0.0.0/24"})))
    assert builder.ids == ({later.key: "vpc-1"} if is_ours else {})


def route_53(zones: list[Zone], *records: Record) -> Any:
    dns = SimpleNamespace(
        zones_of=Answers(zones),
        records=lambda _, name: [record for record in records if record.name == name],
        change=Answers(None),
    )
    balancing = SimpleNamespace(
        ex_add_tags=Answers(None), ex_tags=lambda arns: {arn: {"primetime:dns": DNS} for arn in arns}
    )
    aws = services(dns=dns, account=SimpleNamespace(number="1"), balancing=balancing)
    aws.ec2.region_name = "eu-central-1"
    return aws


def balancer(tag: str) -> dict[Any, ExistingResource]:
    plain = SimpleNamespace(address=ADDRESS, hosted_zone="Z0")
    return {("balancer", "collector"): ExistingResource("balancer", "collector", "arn", {"dns": tag}, extra=plain)}


@pytest.mark.parametrize(
    ("zones", "problem"),
    [
        ([], "this account has no public zone for it"),
        ([ZONE, replace(ZONE, id="Z2")], r"several public zones example.org \(Z1, Z2\)"),
        ([ZONE], r"has records that are not of evening \(vote.example.org A 10.0.0.1\)"),
    ],
)
def test_up_creates_nothing_if_it_may_not_write_its_record(zones: list[Zone], problem: str, monkeypatch: Any) -> None:
    aws = route_53(zones, Record(DNS, "A", ("10.0.0.1",)))
    monkeypatch.setattr(preview, "find", lambda *_: {})
    assert not preview.make_plan(aws, NAMED).clear
    with pytest.raises(NotAsDeclared, match=f"^dns {DNS}: .*{problem}"):
        up_down.up(aws, NAMED, pytest.fail)


@pytest.mark.parametrize(
    ("records", "tag", "reasons"),
    [
        ((ALIAS, MARKER), DNS, []),
        ((ALIAS,), DNS, ["becomes this topology's alias of its load balancer"]),
        ((ALIAS, MARKER), "", ["the load balancer lacks the tag primetime:dns"]),
    ],
)
def test_a_record_without_its_marker_or_tag_is_completed(records: Any, tag: str, reasons: list[str]) -> None:
    assert [step.why for step in dns_record.steps(route_53([ZONE], *records), NAMED, balancer(tag))] == reasons


def test_a_record_that_is_no_longer_declared_is_deleted_and_not_written_again() -> None:
    aws = route_53([ZONE], ALIAS, MARKER)
    [step] = dns_record.steps(aws, EVENING, balancer(DNS))
    dns_record.DnsRecord().apply(apply.Builder(aws, EVENING, balancer(DNS)), step)
    assert aws.dns.change.calls == [(ZONE, {"delete": [ALIAS, MARKER]})]


def test_a_saved_plan_is_refused_after_a_change_of_the_declaration() -> None:
    planned = preview.PlanWithCost(Plan(()), world(), estimate(EVENING, {}, NOW))
    saved = {"world": preview.fingerprint(planned.found), "steps": []}
    preview.require_as_saved(planned, EVENING, saved, Path("plan"))
    assert planned.text_lines()[-1] == "no changes"
    changed = replace(planned, plan=Plan((Step("make", Resource("node", "cache-3")),)))
    with pytest.raises(NotAsDeclared, match="the declaration of evening changed after plan was saved"):
        preview.require_as_saved(changed, EVENING, saved, Path("plan"))


def test_sizes_of_two_architectures_stop_a_plan_before_any_call() -> None:
    with pytest.raises(UsageError, match="the sizes of group collector mix architectures"):
        preview.make_plan(services(), topology("size: c6i.large", "size: [c6i.large, c7g.large]"))


def test_a_release_for_x86_is_refused_only_on_arm64(monkeypatch: pytest.MonkeyPatch) -> None:
    def on(size: str) -> Any:
        group = replace(EVENING.cloud.groups[0], roles=("app",), sizes=(size,))
        return replace(EVENING, cloud=replace(EVENING.cloud, groups=(group,)))

    release: Any = SimpleNamespace(version="1", app="film", tar=None)
    monkeypatch.setattr(group_architectures.native_code, "x86_only", Answers(["bin/render"]))
    group_architectures.check_release(on("c6i.large"), release)
    with pytest.raises(UsageError, match=r"native code for x86-64 only \(bin/render\), but group collector is arm64"):
        group_architectures.check_release(on("c7g.large"), release)


@pytest.mark.parametrize(
    ("group", "members", "problem"),
    [
        ("cache", 3, "group cache of evening does not scale: choose a group with min and max: collector"),
        ("collector", 1, "1 is not between 2 and 12"),
        ("collector", 13, "13 is not between 2 and 12"),
        ("collector", 2, "evening is not up"),
        ("collector", 12, "evening is not up"),
    ],
)
def test_scale_checks_its_arguments_first(group: str, members: int, problem: str, monkeypatch: Any) -> None:
    monkeypatch.setattr(up_down, "find", lambda *_: {})
    with pytest.raises(PrimetimeError, match=problem):
        up_down.scale(services(), EVENING, group, members, len)


@pytest.mark.parametrize(
    ("is_protected", "problem"),
    [(True, r"not stored yet \(g i-1\)"), (False, r"not drained after 900 s \(i-1 is Terminating:Wait\)")],
)
def test_down_deletes_nothing_while_a_member_may_have_events(
    is_protected: bool, problem: str, monkeypatch: Any
) -> None:
    members = [SimpleNamespace(id="i-1", state="Terminating:Wait", protected=is_protected)]
    group = ExistingResource(
        "group", "collector", "g", extra=AutoScaleGroup("g", 1, 1, 1, members, tags={NAME: "collector"})
    )
    scaling = SimpleNamespace(update_auto_scale_group=Answers(None), list_auto_scale_group_members=Answers(members))
    scaling.list_auto_scale_groups = Answers([group.extra])
    aws = services(Answers({}), scaling=scaling)
    aws.ec2.region_name = "eu-central-1"
    monkeypatch.setattr(up_down, "find", lambda *_: {group.key: group})
    monkeypatch.setattr(orphaned_spools, "list_orphans", lambda *_: [])
    with pytest.raises(PrimetimeError, match=problem):
        up_down.down(aws, "evening", len, guarded=["collector"])
    assert len(scaling.update_auto_scale_group.calls) == (not is_protected)


def test_a_spool_that_is_being_shipped_is_not_deleted(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(orphaned_spools, "list_orphans", Answers([Volume("vol-1", "a", "in-use", instance="i-1")]))
    with pytest.raises(UsageError, match="vol-1 is not a free spool of evening"):
        orphaned_spools.delete(services(), "evening", "vol-1")


def test_a_spool_needs_a_member_in_its_zone(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(
        orphaned_spools, "list_orphans", Answers([Volume("vol-1", "a", "available", {NAME: "collector"})])
    )
    monkeypatch.setattr(live, "inventory", Answers(None))
    monkeypatch.setattr(live, "machines", Answers([SimpleNamespace(id="i-1", group="collector", zone="b")]))
    with pytest.raises(PrimetimeError, match="vol-1 is in a, where no member of group collector runs"):
        orphaned_spools.adopt(services(), EVENING, "vol-1", len)
