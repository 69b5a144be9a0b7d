"""Instances do their work with the policies of their roles, and can do nothing to others' resources."""

import json
from dataclasses import replace
from types import SimpleNamespace

import pytest

from primetime.agents.guard.member import Member
from primetime.converge import this_host
from primetime.drivers.aws.errors import NotInService, PermissionMissing
from primetime.drivers.aws.iam import POLICY
from primetime.drivers.aws.metadata import Metadata
from primetime.drivers.aws.parameters import tagged
from primetime.drivers.aws.tags import ADOPTED_DEVICES, NAME, OWNER, SHIPPED, SPOOL_DEVICE
from primetime.drivers.ssh.revoked_keys import fingerprints
from primetime.inventory.records import app_release, cluster_record, guard_record
from primetime.inventory.records.cluster_state import state_of
from primetime.inventory.records.guard_record import GuardRecord
from primetime.providers.ec2.boot import bootstrap
from primetime.providers.ec2.hosts import live
from primetime.topology import Topology
from primetime.topology.ec2 import names as ec2_names
from primetime.topology.ec2 import show_risks
from roles.java.deploy import WAIT_FOR
from roles.zookeeper import deploy as zookeeper
from roles.zookeeper import ensemble_record
from tests.support.aws.account import ADMINISTRATOR, TEXT, StrictAccount
from tests.support.aws.answers import Answers
from tests.support.aws.metadata_server import metadata_server
from tests.support.aws.moto_server import IMAGE, OWN, REGION
from tests.support.guarded_cluster import KEY
from tests.support.simulated_ec2.hooks import CONFIGURE

pytestmark = pytest.mark.release

WEB = "  web: {roles: [app/web], size: m6i.large, cores: 1, memory_mb: 512, count: 1}\n"
WITH_APP = f"{TEXT}{WEB}app: {{name: page, source: page}}\n"
ENSEMBLE = "  quorum: {roles: [zookeeper], size: m6i.large, cores: 2, memory_mb: 8192, count: 3, disk_gb: 20}\n"
WATCHED = (
    TEXT.replace("[quiz]", "[{name: quiz, start: 2099-01-01T20:00, time_zone: UTC, lasts: 1h, updates: 9, within: 5s}]")
    + "  watch: {roles: [monitoring], size: m6i.large, cores: 2, memory_mb: 8192, count: 1, disk_gb: 20}\n"
    + "notify: {page: mail, mail: {server: 'mail.test:25', from: a@mail.test, to: b@mail.test}}\n"
)
HTTPS = "settings: {collector_certificate: given, collector_plain: on}\n"  # two target groups


def revoke(account: StrictAccount, topology: Topology, group: str, action: str) -> None:
    iam, role = account.as_user(ADMINISTRATOR).iam, ec2_names.role(REGION, topology.name, group)
    policy = iam.machine_role_policy(role)
    policy["Statement"].append({"Effect": "Deny", "Action": action, "Resource": "*"})
    iam.connection.invoke("PutRolePolicy", RoleName=role, PolicyName=POLICY, PolicyDocument=json.dumps(policy))


def test_a_namenode_reads_and_writes_the_records_of_its_cluster(account: StrictAccount) -> None:
    topology = account.up()
    account.as_instance(topology, "master")
    account.proxy.seen.clear()
    assert cluster_record.read(topology, "hdfs") == cluster_record.NEW
    assert [action for action, _ in account.proxy.seen] == ["GetCallerIdentity", "GET"]
    assert cluster_record.read(topology, "hdfs-journal") == ""
    cluster_record.write(topology, "hdfs-journal", "an id")
    assert cluster_record.read(topology, "hdfs-journal") == "an id"
    assert account.authority.refused == []


def test_the_monitoring_host_finds_a_withdrawn_image_but_reads_no_template(account: StrictAccount) -> None:
    account.up(WATCHED)
    topology = account.up(WATCHED.replace(IMAGE, OWN))
    account.as_user(ADMINISTRATOR).ec2.connection.invoke("DeregisterImage", ImageId=OWN)
    services, _ = account.as_instance(topology, "watch")
    groups = services.scaling.list_auto_scale_groups(["evening-collector"])
    [risk] = show_risks.check_images(services.ec2, groups, topology.command, is_on_host=True)
    assert f"its image {OWN} has been withdrawn" in risk.message
    assert account.authority.refused == []
    with pytest.raises(PermissionMissing, match="ec2:DescribeLaunchTemplateVersions"):
        services.ec2.connection.invoke("DescribeLaunchTemplateVersions", LaunchTemplateName="evening-collector")


def test_an_empty_zookeeper_votes_only_until_its_ensemble_has_served(account: StrictAccount, monkeypatch) -> None:
    topology, outputs = account.up(TEXT + ENSEMBLE), {}
    account.as_instance(topology, "quorum")
    instance = SimpleNamespace(get_fact=lambda _, command: outputs.get(command.split()[0]))
    for module in (zookeeper, ensemble_record):
        monkeypatch.setattr(module, "host", instance)
    monkeypatch.setattr(this_host, "declared_topology", lambda: topology)
    monkeypatch.setattr(this_host, "peers", topology.in_group)
    monkeypatch.setattr(this_host, "asked", Answers(KeyError("quorum-2")))
    for outputs[WAIT_FOR] in (None, "serves"):
        assert zookeeper._is_new_ensemble()
        [command] = ensemble_record.write._inner("zookeeper:quorum-1:2181")
        command.function(*command.args)
    assert not zookeeper._is_new_ensemble()
    assert account.authority.refused == []


def test_instances_read_the_revoked_keys_but_cannot_change_them(account: StrictAccount) -> None:
    topology = account.up(f"{TEXT}operators: {{first: {KEY}}}\n")
    revoked = fingerprints(topology.operators)
    guard_record.write(state_of(topology), replace(GuardRecord.declared_by(topology), operators={}, revoked=revoked))
    for group in ("collector", "master"):
        services, _ = account.as_instance(topology, group)
        assert live.inventory(topology, services, here=True).operator_keys == ({"first": ()}, revoked)
        with pytest.raises(PermissionMissing):
            cluster_record.write(topology, guard_record.NAME, "")


def test_a_host_of_the_app_sees_that_there_is_no_release_yet(account: StrictAccount) -> None:
    topology = account.up(WITH_APP)
    account.as_instance(topology, "web")
    assert app_release.recorded(topology) == {}
    assert account.authority.refused == []


@pytest.mark.parametrize("action", ["s3:GetObject", "s3:ListBucket"])
def test_a_refusal_never_counts_as_a_missing_object(action: str, account: StrictAccount) -> None:
    topology = account.up(WITH_APP)
    for group in ("master", "web"):
        revoke(account, topology, group, action)
    account.as_instance(topology, "master")
    with pytest.raises(PermissionMissing):
        cluster_record.read(topology, "hdfs-journal")
    account.as_instance(topology, "web")
    with pytest.raises(PermissionMissing):
        app_release.recorded(topology)


@pytest.mark.parametrize("name", ["evening", "the-saturday-evening-quiz"])
def test_a_guard_leaves_every_target_group_of_its_group(name: str, account: StrictAccount) -> None:
    topology = account.up(TEXT.replace("evening", name) + HTTPS)
    services, instance = account.as_instance(topology, "collector")
    with metadata_server() as metadata:
        metadata.paths["instance-id"] = instance
        own = Metadata({"AWS_EC2_METADATA_SERVICE_ENDPOINT": metadata.url})
        member = Member(own, services.scaling, services.balancing)
        assert member.find_membership()
    member.heartbeat()
    with pytest.raises(NotInService):
        member.protect(True)
    services.scaling.ex_complete_hook(services.scaling.ex_member(instance)[0], CONFIGURE, instance, proceed=True)
    member.protect(True)
    assert member.is_balanced()
    member.leave()
    assert not member.is_balanced()
    assert [action for action, _ in account.proxy.seen].count("DeregisterTargets") >= 2

    balancing = account.as_user(ADMINISTRATOR).balancing
    network = services.ec2.connection.invoke("DescribeInstances", InstanceIds=[instance])["Reservations"][0]
    for number, marks in enumerate(({OWNER: "other", NAME: "collector"}, {OWNER: name, NAME: "collector-b"})):
        other = balancing.ex_create_target_group(f"other-{number}", network["Instances"][0]["VpcId"], 80, "/", marks)
        with pytest.raises(PermissionMissing):
            services.balancing.ex_deregister(other.id, [instance])


def test_a_member_may_keep_only_its_own_spool(account: StrictAccount, monkeypatch: pytest.MonkeyPatch) -> None:
    topology = account.up()
    services, instance = account.as_instance(topology, "collector")
    other = next(e.id for e in live.machines(services, topology) if e.group == "collector" and e.id != instance)
    settings = {"region": REGION, "endpoints": {"ec2": account.proxy.url}, "spool_device": SPOOL_DEVICE}
    monkeypatch.setattr(bootstrap, "SETTINGS", settings)
    monkeypatch.setattr(bootstrap, "TRIES", 1)
    monkeypatch.setattr(bootstrap, "role_key", lambda: {"AccessKeyId": instance, "SecretAccessKey": "s", "Token": "t"})
    bootstrap.keep_spool(instance)
    with pytest.raises(bootstrap.Failed, match="UnauthorizedOperation"):
        bootstrap.keep_spool(other)


def test_a_guard_takes_over_a_spool_and_deletes_it_only_when_shipped(account: StrictAccount) -> None:
    topology = account.up()
    services, instance = account.as_instance(topology, "collector")
    [zone] = [each.zone for each in live.machines(services, topology) if each.id == instance]
    ask = account.as_user(ADMINISTRATOR).ec2.connection.invoke
    spool, disk = (
        ask("CreateVolume", AvailabilityZone=zone, Size=1, **tagged("volume", {OWNER: "evening", NAME: name}))[
            "VolumeId"
        ]
        for name in ("collector", "master-1")
    )
    with pytest.raises(PermissionMissing):
        services.volumes.attach_volume(disk, instance, ADOPTED_DEVICES[0])
    services.volumes.attach_volume(spool, instance, ADOPTED_DEVICES[0])
    services.volumes.detach_volume(spool, instance)
    with pytest.raises(PermissionMissing):
        services.volumes.destroy_volume(spool)
    services.volumes.ex_mark_volume(spool, {SHIPPED: "now"})
    services.volumes.destroy_volume(spool)
    assert [each.action for each in account.authority.refused] == ["ec2:AttachVolume", "ec2:DeleteVolume"]
