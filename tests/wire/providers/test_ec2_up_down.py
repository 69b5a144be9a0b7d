"""A topology on EC2 with moto as AWS: up, down, and everything in between."""

import contextlib
import json
import os
import subprocess
import time
from collections import Counter
from collections.abc import Iterator
from pathlib import Path
from typing import Any
from unittest.mock import Mock

import boto3
import pytest
import yaml

from primetime.core.errors import NotAsDeclared, PrimetimeError, UsageError
from primetime.core.guards.refusals import ShowOnAir
from primetime.core.waiting import wait_for
from primetime.drivers.aws import parameters
from primetime.drivers.aws.connection import AwsConnection
from primetime.drivers.aws.ebs_volumes import Volumes
from primetime.drivers.aws.ec2 import Ec2Driver
from primetime.drivers.aws.errors import Refusal, refused
from primetime.drivers.aws.tags import KEPT, SHIPPED
from primetime.providers.ec2 import lock, up_down
from primetime.providers.ec2.resources.existing import Aws
from primetime.providers.ec2.resources.lookup import find
from primetime.providers.ec2.resources.resource import owner_tags
from primetime.providers.ec2.scaling import change_freeze, orphaned_spools
from primetime.topology import Topology, load, parse
from primetime.workflows.ec2.scaling_groups import scale
from primetime.workflows.guards.changing import require_allowed
from primetime.workflows.guards.policy import Overrides
from tests.conftest import Cli
from tests.support.aws import guarded
from tests.support.aws.moto_server import REGION, Moto
from tests.support.aws.show_day import (
    EVENING,
    Crash,
    count_writes,
    crashing,
    die_after_write,
    each_write,
    on_air,
    quiet,
)
from tests.support.aws.topologies import QUIET
from tests.support.simulated_ec2.hooks import acting

WRITES = 80  # at most
SAMPLE = (10, 25, 40, 55)


@pytest.fixture
def services(moto: Moto, small_bundle: None) -> Aws:
    return up_down.services(EVENING)


def up(services: Aws, topology: Topology = EVENING) -> int:
    return guarded.up(services, topology)


def down(services: Aws) -> list[str]:
    guarded.down(services, EVENING)
    return up_down.remaining(services, EVENING.name)[0]


def test_up_creates_everything_a_second_up_changes_nothing_and_down_removes_everything(services: Aws) -> None:
    made = up(services)
    assert made == len(up_down.make_plan(services, EVENING).found)
    assert up(services) == 0
    assert down(services) == []


@pytest.mark.release
def test_a_plan_without_changes_needs_one_call_per_kind_of_resource(services: Aws) -> None:
    up(services)
    fresh = up_down.services(EVENING)
    assert up_down.make_plan(fresh, EVENING).text_lines()[-1] == "no changes"
    repeated = {call: count for call, count in Counter(fresh.calls).items() if count > 1}
    of_each = ("GetRolePolicy", "DescribeLaunchTemplateVersions", "DescribeInstanceAttribute")  # lists omit these
    assert repeated.pop("GET") == 2  # the list of bundles, and the schedule
    assert repeated == {**dict.fromkeys(of_each, 2), "DescribeImages": 3}  # and each template's root device
    assert len(set(fresh.calls)) == 26


@pytest.mark.release
@pytest.mark.parametrize("write", each_write(WRITES, SAMPLE))
def test_an_up_that_dies_at_any_call_is_completed_by_the_next(write: int, services: Aws) -> None:
    die_after_write(write, lambda: up(services))
    up(services)
    assert up_down.make_plan(services, EVENING).clear
    assert down(services) == []


@pytest.mark.release
def test_the_walk_over_crashes_covers_every_call_of_up(services: Aws) -> None:
    up(services)
    assert count_writes(services.calls) <= WRITES


@pytest.mark.release
@pytest.mark.parametrize("call", [20, 38])
def test_a_down_that_dies_is_completed_by_the_next(call: int, services: Aws, monkeypatch: pytest.MonkeyPatch) -> None:
    up(services)
    with monkeypatch.context() as patched:
        crashing(patched, call, True)
        with pytest.raises(Crash):
            down(services)
    assert down(services) == []


@pytest.mark.release
def test_after_a_lost_answer_up_creates_nothing_twice(services: Aws, monkeypatch: pytest.MonkeyPatch) -> None:
    import requests

    send, lost = requests.Session.send, list[Any]()

    def losing(self: Any, request: Any, **options: Any) -> Any:
        answer = send(self, request, **options)
        if "Action=CreateVpc&" in str(request.body) and not lost:
            lost.append(request)
            raise requests.ConnectionError("half-open")
        return answer

    monkeypatch.setattr(requests.Session, "send", losing)
    up(services)
    assert lost and services.calls.count("CreateVpc") == 1
    assert down(services) == []


@pytest.mark.release
def test_up_waits_for_a_role_that_ec2_does_not_know_yet(services: Aws, monkeypatch: pytest.MonkeyPatch) -> None:
    once = AwsConnection._perform
    unknown = {
        "CreateAutoScalingGroup": "Value (x) for parameter iamInstanceProfile.name is invalid. Invalid IAM Instance "
        "Profile name",
        "RunInstances": "Invalid IamInstanceProfile: x",
    }

    def late(self: Any, action: str, *more: Any, **options: Any) -> Any:
        if message := unknown.pop(action, None):
            raise refused(Refusal("ValidationError", message, action, 400))
        return once(self, action, *more, **options)

    monkeypatch.setattr(AwsConnection, "_perform", late)
    up(services)
    assert unknown == {} and up_down.make_plan(services, EVENING).clear


@pytest.mark.release
def test_resources_of_other_owners_are_neither_used_nor_removed(services: Aws) -> None:
    services.ec2.ex_create_launch_template("evening-cache", {"InstanceType": "t3.nano"}, {"owner": "somebody"})
    with pytest.raises(
        NotAsDeclared, match="template cache: this name belongs to a resource that is not part of evening"
    ):
        up(services)
    assert down(services) == []
    assert [each.name for each in services.ec2.ex_list_launch_templates()] == ["evening-cache"]


def orphan(services: Aws, zone_letter: str = "a") -> str:
    """A spool's volume whose instance is gone."""
    tags = parameters.tagged("volume", owner_tags(EVENING, "collector"))
    zone = {"AvailabilityZone": f"{REGION}{zone_letter}", "Size": 20}
    return str(services.ec2.connection.invoke("CreateVolume", **zone, **tags)["VolumeId"])


@pytest.mark.release
def test_a_spool_that_outlived_its_machine_is_named_and_not_deleted(services: Aws) -> None:
    up(services)
    spool = orphan(services)
    with pytest.raises(PrimetimeError, match=rf"spools with events that are not stored yet \({spool}\)"):
        down(services)
    up_down.down(services, EVENING.name, quiet, leave_spools=True)
    assert down(services) == [f"spool {spool} (20 GB): not deleted, because it may hold events"]


@pytest.mark.release
def test_plan_and_up_name_spools_of_terminated_instances(services: Aws) -> None:
    up(services)
    spool, progress_lines = orphan(services), list[str]()
    warning = f"spool {spool} of collector in {REGION}a: its instance is gone, and it may hold events"
    assert up_down.make_plan(services, EVENING).text_lines()[0].startswith(warning)
    up_down.up(services, EVENING, progress_lines.append)
    assert progress_lines[-1].startswith(warning)
    Volumes(services.ec2.connection).ex_mark_volume(spool, {KEPT: "cannot be shipped: x"})
    assert (
        "cannot be shipped: x: see bin/primetime help repair/ledger.md, then bin/primetime spool adopt"
        in up_down.make_plan(services, EVENING).text_lines()[0]
    )


@pytest.mark.release
def test_an_unshipped_spool_is_only_deleted_by_name(services: Aws) -> None:
    spool = orphan(services)
    with pytest.raises(UsageError, match="vol-1 is not a free spool of evening"):
        orphaned_spools.delete(services, EVENING.name, "vol-1")
    assert orphaned_spools.delete(services, EVENING.name, spool).gb == 20
    assert orphaned_spools.list_orphans(services, EVENING.name) == []


@pytest.mark.release
def test_down_deletes_spools_that_are_marked_as_shipped(services: Aws) -> None:
    up(services)
    Volumes(services.ec2.connection).ex_mark_volume(orphan(services), {SHIPPED: "now"})
    assert down(services) == []


@pytest.mark.release
def test_a_spool_can_only_be_adopted_in_its_own_zone(services: Aws) -> None:
    up(services)
    with pytest.raises(UsageError, match=r"vol-1 is not a spool of a terminated instance of evening. Those are: none"):
        orphaned_spools.adopt(services, EVENING, "vol-1", quiet)
    spool = orphan(services, "b")  # moto puts all members into one zone
    with pytest.raises(PrimetimeError, match=f"{spool} is in {REGION}b, where no member of group collector runs"):
        orphaned_spools.adopt(services, EVENING, spool, quiet)


@pytest.mark.release
def test_down_lets_members_with_guards_drain(services: Aws) -> None:
    progress_lines: list[str] = []
    with acting():
        up_down.up(services, EVENING, quiet, wait=False)

        def progress(text: str) -> None:
            """Their guards, in the end."""
            progress_lines.append(text)
            if text.startswith("waiting: "):
                for each in services.scaling.list_auto_scale_group_members("evening-collector"):
                    services.scaling.ex_complete_hook("evening-collector", "drain", each.id, proceed=True)

        up_down.down(services, EVENING.name, progress, guarded=["collector"])
    assert progress_lines[0] == "drain group collector" and "Terminating:Wait" in progress_lines[1]
    assert up_down.remaining(services, EVENING.name)[0] == []


@pytest.mark.release
def test_down_has_a_deadline_for_members_that_do_not_drain(services: Aws, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(up_down, "DRAINED_S", 0.0)
    with acting():
        up_down.up(services, EVENING, quiet, wait=False)
        with pytest.raises(PrimetimeError, match=r"members were not drained after 0 s \(i-\S+ is Terminating:Wait"):
            up_down.down(services, EVENING.name, quiet, guarded=["collector"])
        up_down.down(services, EVENING.name, quiet, leave_spools=True, guarded=["collector"])
    assert up_down.remaining(services, EVENING.name)[0] == []


@pytest.mark.release
def test_down_refuses_to_remove_unshipped_spools_without_an_option(services: Aws) -> None:
    up(services)
    first, *_ = services.scaling.list_auto_scale_group_members("evening-collector")
    services.scaling.ex_protect_members("evening-collector", [first.id], True)  # as its guard does
    before = up_down.remaining(services, EVENING.name)[0]
    waiting = rf"spools with events that are not stored yet \(evening-collector {first.id}\)"
    with pytest.raises(PrimetimeError, match=waiting):
        down(services)
    assert up_down.remaining(services, EVENING.name)[0] == before
    up_down.down(services, EVENING.name, quiet, leave_spools=True)
    assert up_down.remaining(services, EVENING.name)[0] == []


@pytest.mark.release
def test_a_protected_member_that_is_leaving_does_not_stop_down(services: Aws) -> None:
    scaling, group = services.scaling, "evening-collector"
    with acting():
        up_down.up(services, EVENING, quiet, wait=False)
        member = scaling.list_auto_scale_group_members(group)[0].id
        scaling.ex_complete_hook(group, "configure", member, proceed=True)
        scaling.ex_protect_members(group, [member], True)
        scaling.ex_terminate_member(member, shrink=False)
        up_down.down(services, EVENING.name, quiet, leave_spools=True)
    assert up_down.remaining(services, EVENING.name)[0] == []


@pytest.mark.release
def test_up_keeps_a_size_that_was_set_at_aws(services: Aws) -> None:
    up(services)
    services.scaling.update_auto_scale_group("evening-collector", DesiredCapacity=6)
    assert up_down.make_plan(services, EVENING).clear


@pytest.mark.release
def test_scale_sets_a_size_within_the_group_s_limits(services: Aws) -> None:
    up(services)
    up_down.scale(services, EVENING, "collector", 6, quiet)
    assert len(services.scaling.list_auto_scale_group_members("evening-collector")) == 6
    with pytest.raises(UsageError, match="13 is not between 2 and 12"):
        up_down.scale(services, EVENING, "collector", 13, quiet)
    with pytest.raises(UsageError, match="group cache of evening does not scale"):
        up_down.scale(services, EVENING, "cache", 3, quiet)


@pytest.mark.release
def test_scale_counts_the_protected_members_that_stay_beyond_the_size(services: Aws) -> None:
    up(services)
    assert up_down.scale(services, EVENING, "collector", 5, quiet) == 0
    members = [member.id for member in find(services, EVENING.name)["group", "collector"].extra.members]
    with acting():
        services.scaling.ex_protect_members("evening-collector", members[:3], True)
        staying = [up_down.scale(services, EVENING, "collector", size, quiet, wait=False) for size in (4, 3, 2)]
    assert staying == [0, 0, 1]


@pytest.mark.release
def test_up_stops_at_a_deadline_if_members_do_not_become_healthy(services: Aws) -> None:
    up(services)
    targets = find(services, EVENING.name)["target-group", "collector"].id
    [first, *_] = services.scaling.list_auto_scale_group_members("evening-collector")
    services.balancing.ex_deregister(targets, [first.id])
    with pytest.raises(PrimetimeError, match="not healthy after 0 s: group collector has 1 of 2 healthy members"):
        up_down.wait_until_healthy(services, EVENING, quiet, within_s=0)


@pytest.mark.release
def test_a_saved_plan_is_applied_or_refused(services: Aws, tmp_path: Path) -> None:
    saved = tmp_path / "plan.json"
    up_down.save(up_down.make_plan(services, EVENING), EVENING, saved)
    for writes in (10, 12):  # within a role, and within the network
        die_after_write(writes, lambda: up_down.up(services, EVENING, quiet, saved))
    with pytest.raises(KeyboardInterrupt):  # while it waits for the hosts
        up_down.up(services, EVENING, quiet, saved, after_steps=Mock(side_effect=KeyboardInterrupt))
    services.scaling.update_auto_scale_group("evening-collector", MaxSize=11)
    with pytest.raises(NotAsDeclared, match="the existing resources changed"):
        up_down.up(services, EVENING, quiet, saved)
    services.scaling.update_auto_scale_group("evening-collector", MaxSize=12)
    assert up_down.up(services, EVENING, quiet, saved) == 0
    with pytest.raises(NotAsDeclared, match="the existing resources changed"):
        up_down.up(services, EVENING, quiet, saved)
    up_down.save(up_down.make_plan(services, EVENING), EVENING, saved)
    with pytest.raises(NotAsDeclared, match="the declaration of evening changed"):
        up_down.up(services, parse(QUIET.replace("max: 12", "max: 9"), "t.yml"), quiet, saved)


@pytest.mark.release
def test_a_second_operator_has_to_wait_and_sees_for_whom(services: Aws, monkeypatch: pytest.MonkeyPatch) -> None:
    other = Ec2Driver()
    with lock.locked(other, EVENING.name, "up"):
        monkeypatch.setattr("socket.gethostname", lambda: "elsewhere")
        with pytest.raises(PrimetimeError, match=rf"down cannot start: `up` \(pid {os.getpid()}, since .* UTC, by "):
            down(services)
    assert down(services) == []


@pytest.mark.release
def test_a_lock_is_renewed_while_its_holder_works(services: Aws, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(lock, "RENEWED_S", 0.01)
    now = [time.time()]
    with acting(), lock.locked(services.ec2, EVENING.name, "up", lambda: now[0]):  # moto alone keeps the first tags
        now[0] += 2 * lock.LASTS_S
        assert wait_for(lambda: float(services.ec2.ex_list_launch_templates()[0].tags[lock.UNTIL]) > now[0], 60)


@pytest.mark.release
def test_an_abandoned_lock_is_taken_over(services: Aws) -> None:
    past = time.time() - lock.LASTS_S - 1
    lock._acquire(services.ec2, EVENING.name, "up", lambda: past)
    with lock.locked(services.ec2, EVENING.name, "down"):
        assert len(services.ec2.ex_list_launch_templates()) == 1
    assert services.ec2.ex_list_launch_templates() == []


@pytest.mark.release
@pytest.mark.parametrize("runs", [True, False], ids=["running", "killed"])
def test_a_lock_of_another_command_here_counts_while_that_runs(
    services: Aws, monkeypatch: pytest.MonkeyPatch, runs: bool
) -> None:
    with subprocess.Popen(["cat"], stdin=subprocess.PIPE) as other:
        with monkeypatch.context() as other_process:
            other_process.setattr("os.getpid", lambda: other.pid)
            lock._acquire(services.ec2, EVENING.name, "up", time.time)
        if not runs:
            other.communicate()
        with (
            pytest.raises(PrimetimeError, match="is running") if runs else contextlib.nullcontext(),
            lock.locked(services.ec2, EVENING.name, "down"),
        ):
            pass


def test_boto3_finds_the_declared_resources(services: Aws, moto: Moto) -> None:
    up(services)
    session = {"region_name": REGION, "endpoint_url": moto.url}
    ec2, scaling = boto3.client("ec2", **session), boto3.client("autoscaling", **session)
    [vpc] = ec2.describe_vpcs(Filters=[{"Name": "tag:primetime:topology", "Values": ["evening"]}])["Vpcs"]
    subnets = ec2.describe_subnets(Filters=[{"Name": "vpc-id", "Values": [vpc["VpcId"]]}])["Subnets"]
    [group] = scaling.describe_auto_scaling_groups()["AutoScalingGroups"]
    names = {"Name": "tag:primetime:node", "Values": ["*"]}
    nodes = [each for one in ec2.describe_instances(Filters=[names])["Reservations"] for each in one["Instances"]]
    actions = scaling.describe_scheduled_actions()["ScheduledUpdateGroupActions"]
    assert EVENING.cloud
    declared = EVENING.cloud.groups[0]
    assert vpc["CidrBlock"] == EVENING.cloud.network
    assert {each["AvailabilityZone"]: each["CidrBlock"] for each in subnets} == EVENING.cloud.subnets()
    assert (group["MinSize"], group["MaxSize"]) == (declared.least, declared.most)
    assert sorted(group["VPCZoneIdentifier"].split(",")) == sorted(each["SubnetId"] for each in subnets)
    assert {each["InstanceType"] for each in group["Instances"]} == set(declared.sizes)
    assert {each["InstanceType"] for each in nodes} == set(EVENING.cloud.groups[1].sizes)
    assert {each["MinSize"] for each in actions} == {
        EVENING.sizing.collectors(EVENING.cloud.shows[0]),
        declared.least,
    }
    [template] = [
        each
        for each in ec2.describe_launch_template_versions(
            LaunchTemplateId=group["LaunchTemplate"]["LaunchTemplateId"], Versions=["$Latest"]
        )["LaunchTemplateVersions"]
    ]
    data = template["LaunchTemplateData"]
    spool = {each["DeviceName"]: each["Ebs"] for each in data["BlockDeviceMappings"]}["/dev/sdf"]
    assert (data["ImageId"], data["MetadataOptions"]["HttpTokens"]) == (EVENING.image, "required")
    assert (spool["VolumeSize"], spool["DeleteOnTermination"]) == (declared.spool_gb, True)  # until it serves


@pytest.mark.release
def test_a_frozen_topology_is_not_interrupted(services: Aws) -> None:
    up(services)
    assert change_freeze.freeze(services, EVENING, True) == ["evening-collector"]
    assert change_freeze.freeze(services, EVENING, True) == []
    assert up_down.make_plan(services, EVENING).clear
    with pytest.raises(PrimetimeError, match=r"evening is frozen \(group evening-collector\), .* --during-show"):
        require_allowed(EVENING, "restore")
    assert guarded.up(services, EVENING) == 0
    assert change_freeze.freeze(services, EVENING, False) == ["evening-collector"]
    require_allowed(EVENING, "restore")
    assert up(services) == 0


@pytest.mark.release
def test_on_air_up_is_judged_by_its_steps(services: Aws) -> None:
    def edited(**group: object) -> Topology:
        data = yaml.safe_load(text)
        data["groups"]["collector"] |= group
        return parse(yaml.safe_dump(data), "t.yml")

    text = on_air()
    assert guarded.up(services, edited()) > 0
    assert guarded.up(services, edited()) == 0
    assert guarded.up(services, edited(min=3, max=400)) > 0
    with pytest.raises(ShowOnAir, match=r"quiz-\d+ is on air until .*, and up would take members from group collector"):
        guarded.up(services, edited(max=400))
    assert guarded.up(services, edited(max=400), during_show=True) > 0


@pytest.mark.release
def test_during_a_show_scale_only_adds_members(services: Aws) -> None:
    topology = parse(on_air(), "t.yml")
    guarded.up(services, topology, during_show=True)
    scale(guarded.provider(services, topology), "collector", 6)
    with pytest.raises(
        PrimetimeError, match=r"quiz-\d+ is on air until .*, and scale would take a host out of service"
    ):
        scale(guarded.provider(services, topology), "collector", 5)
    scale(guarded.provider(services, topology), "collector", 5, overrides=Overrides(during_show=True))
    assert len(services.scaling.list_auto_scale_group_members("evening-collector")) == 5


@pytest.mark.release
def test_down_is_refused_during_a_show_before_it_does_anything(
    moto: Moto,
    tmp_path: Path,
) -> None:
    inventory = tmp_path / "evening.yml"
    inventory.write_text(on_air())
    refused = Cli(inventory).run("down", "--yes", check=False)
    assert (refused.returncode, "is on air until" in refused.stderr) == (1, True)


@pytest.fixture
def production(moto: Moto) -> Iterator[Cli]:
    yield Cli(Path("production"))


@pytest.mark.release
def test_the_production_topology_can_be_created_and_removed(production: Cli) -> None:
    refused = production.run("up", check=False)
    assert (refused.returncode, "then add --yes" in refused.stderr) == (2, True)
    assert load("production").cloud
    assert production.json("up", "--yes", "--during-show", "--no-wait")["changed"] > 30
    lines = production.run("plan").stdout.splitlines()
    assert lines[-1] == "no changes"
    assert any(line.startswith("show quiz needs 42 collectors for 1,000,000 updates") for line in lines)
    down = production.run("down", "--yes", "--purge", "--json")
    assert json.loads(down.stdout.splitlines()[-1])["left"] == []
