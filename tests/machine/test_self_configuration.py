"""A topology on EC2 starts with `up` alone: its simulated instances are real hosts that configure themselves.

Each one configures itself from its user-data and verifies its own roles. Only the AWS endpoint is different from
production. These cases need no store. test_first_show_on_ec2.py has those with one.
"""

import json
import re
import urllib.error
import urllib.request
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager

import pytest

from primetime.drivers.aws.tags import NAME as MARK
from primetime.drivers.aws.tags import NEW, OWNER
from primetime.providers.ec2 import up_down
from primetime.providers.ec2.boot import config_bundle
from primetime.providers.ec2.hosts import live
from primetime.topology import load
from primetime.topology.ec2 import names as ec2_names
from tests.support.aws.moto_server import REGION
from tests.support.hosts.nspawn_hosts import ssh
from tests.support.hosts.predictions import mispredicted
from tests.support.simulated_ec2.cluster import Cluster
from tests.support.simulated_ec2.hooks import ENDING, SERVING
from tests.support.simulated_ec2.instances import simulated_ec2
from tests.support.waiting import stretch

pytestmark = pytest.mark.release

NAME = "test-simec2"
GROUP = f"{NAME}-collector"
IMAGE, OPEN = "ami-0123456789abcdef0", "ami-0000000000000dead"
IDENTITY = ("/etc/machine-id", "/etc/ssh/ssh_host_ed25519_key.pub")
SERVER = "systemd-run --unit others-server python3 -m http.server 9999"  # what an image has, and should not
EVENT = {"id": "01JDFG0000000000000000000A", "show": "rehearsal", "pos_ms": 1, "user": "u", "type": "vote"}
TOPOLOGY = f"""\
name: {NAME}
provider: ec2
region: {REGION}
zones: [{REGION}a, {REGION}b]
network: 10.77.1.0/24
image: {IMAGE}
controllers: [10.77.0.1/32]
shows: [rehearsal]
partial: true
settings:
  guard_balancer_lag_s: 5  # the balancer here stops at once
groups:
  cache: {{roles: [redis], size: m6i.large, cores: 1, memory_mb: 512, count: 1}}
  collector:
    roles: [collector, shipper, guard]
    size: c6i.large
    cores: 1
    memory_mb: 512
    min: 1
    max: 4
    spool_gb: 20
"""


def posted(address: str, port: int) -> int:
    """What a collector answers to an event."""
    asked = urllib.request.Request(f"http://{address}:{port}/events", json.dumps([EVENT]).encode())
    try:
        with urllib.request.urlopen(asked, timeout=stretch(10)) as answer:
            return int(answer.status)
    except urllib.error.HTTPError as refused:
        return refused.code


@pytest.fixture(scope="module")
def cluster(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Cluster]:
    path = tmp_path_factory.mktemp("topology") / "t.yml"
    path.write_text(TOPOLOGY)
    # the hosts' network is wider than EC2's: its first addresses, which moto gives away, are for fixtures there
    with pytest.MonkeyPatch.context() as patch, simulated_ec2(NAME, "10.77.0.0/23", lambda name: 768) as aws:
        patch.setenv("PRIMETIME_HOME", str(tmp_path_factory.mktemp("home")))
        cli, topology = aws.operator(path), load(str(path))
        cluster = Cluster(cli, aws, up_down.services(topology), topology)
        cli.run("up", "--yes")
        cluster.wait_for("cache-1")
        yield cluster
        # nothing stores here, so events wait in spools
        left = cli.json("down", "--yes", "--purge", "--leave-spools", check=False)["left"]
        assert left and [each for each in left if not each.startswith("spool vol-")] == []


@pytest.fixture(autouse=True)
def settled(cluster: Cluster) -> Iterator[None]:
    """Each test finds a member in service, and leaves none that is in any other state."""
    if not cluster.serving():
        cluster.cli.run("scale", "collector", "1")
    yield
    for instance, state in cluster.members().items():
        if state == ENDING:
            cluster.time_is_over(instance)
    cluster.wait_until(lambda: set(cluster.members().values()) <= {SERVING}, "a member is neither in service nor gone")


def test_only_members_that_passed_their_checks_are_in_service(cluster: Cluster) -> None:
    assert cluster.members()
    for instance, state in cluster.members().items():
        assert (state, (instance, "configure", "CONTINUE") in cluster.aws.hooks.completed) == ("InService", True)
        assert "all checks passed" in cluster.log("collector", instance)
        assert ssh(cluster.aws.hosts[instance], "systemctl is-active primetime-collector").stdout.strip() == "active"


def test_a_member_s_spool_is_on_a_volume_that_outlives_it(cluster: Cluster) -> None:
    for each in live.machines(cluster.services, cluster.topology):
        found = ssh(cluster.aws.hosts[each.id], "findmnt -n -o SOURCE,FSTYPE /var/spool/primetime; true").stdout.split()
        assert found == ([cluster.aws.volumes.devices[each.spool], "ext4"] if each.group == "collector" else [])
        assert not each.spool or NEW not in cluster.services.volumes.get_volume(each.spool).tags


def test_a_machine_of_a_fixed_group_configures_itself_too(cluster: Cluster) -> None:
    cache = cluster.machine("cache-1")
    assert cluster.aws.booted[cache] == 0, cluster.log("cache", cache)
    assert ssh(cluster.aws.hosts[cache], "systemctl is-active primetime-redis").stdout.strip() == "active"


def test_a_host_renews_its_dhcp_lease_through_its_firewall(cluster: Cluster) -> None:
    cache, renewals = cluster.machine("cache-1"), cluster.aws.dhcp.renewals
    before = renewals[cache]
    # a client asks a second time only if the first answer has reached it
    cluster.wait_until(lambda: renewals[cache] >= before + 2, "the lease is not renewed")


def test_the_daily_upgrade_does_not_run(cluster: Cluster) -> None:
    daily = "/usr/lib/apt/apt.systemd.daily install; ls /var/lib/apt/periodic /var/log/unattended-upgrades"
    written = cluster.aws.shell(cluster.machine("cache-1"), daily).split()
    assert not {"upgrade-stamp", "unattended-upgrades.log"} & set(written)


def test_old_package_lists_are_refreshed_for_a_missing_package_only(cluster: Cluster) -> None:
    cache = cluster.machine("cache-1")
    # as in an old image: the lists name files that the mirror no longer has, and are older than the mirror's
    lists = "/var/lib/apt/lists"
    outdate = f"sed -i 's/^Filename: .*/&.gone/' {lists}/*_Packages && rm {lists}/*Release /var/cache/apt/*.bin"
    cluster.aws.shell(cache, outdate)
    assert cluster.cli.json("converge", "--limit", "cache-1")["changes"] == []
    cluster.aws.shell(cache, "dpkg --purge nftables")
    assert mispredicted(cluster.cli) == []
    assert cluster.aws.shell(cache, "dpkg-query -W -f '${db:Status-Status}' nftables") == "installed"


def test_a_member_with_waiting_events_is_protected_and_down_refuses(cluster: Cluster) -> None:
    for address, port in live.inventory(cluster.topology, cluster.services).every_endpoint("collector", "http"):
        assert posted(address, port) == 204
    cluster.wait_until(
        lambda: all(each.protected for each in cluster.services.scaling.list_auto_scale_group_members(GROUP)),
        "members are not protected",
    )
    refused = cluster.cli.run("down", "--yes", check=False)
    assert (refused.returncode, "has spools with events that are not stored yet" in refused.stderr) == (1, True)


def test_a_spool_can_be_adopted_by_hand(cluster: Cluster) -> None:
    member = next(each for each in live.machines(cluster.services, cluster.topology) if each.group == "collector")
    marks = [{"Key": OWNER, "Value": NAME}, {"Key": MARK, "Value": "collector"}, {"Key": NEW, "Value": "yes"}]
    tagged = [{"ResourceType": "volume", "Tags": marks}]
    made = cluster.aws.client("ec2").create_volume(AvailabilityZone=member.zone, Size=1, TagSpecifications=tagged)
    ssh(cluster.aws.hosts[member.id], "systemctl stop primetime-guard")
    try:
        outcome = cluster.cli.json("spool", "adopt", made["VolumeId"])["told"]
    finally:
        ssh(cluster.aws.hosts[member.id], "systemctl start primetime-guard")
    assert outcome == f"{made['VolumeId']}: all its events are stored, and the volume is deleted"
    assert made["VolumeId"] not in cluster.spools()


def of_image(image: str) -> str:
    """The topology with another image, whose machines are given up early."""
    return TOPOLOGY.replace(IMAGE, image).replace("spool_gb: 20", "spool_gb: 20\n    configured_within: 1m")


@contextmanager
def untouched(cluster: Cluster) -> Iterator[list[str]]:
    """The members in service now, which serve on in the block, by the same process, and after it."""
    show_process = "systemctl show -P MainPID,InvocationID primetime-collector"
    before = {each: cluster.aws.shell(each, show_process) for each in cluster.serving()}
    yield list(before)
    assert {each: cluster.aws.shell(each, show_process) for each in before} == before
    found = {each.id: each.address for each in live.machines(cluster.services, cluster.topology)}
    assert {posted(found[each], 8080) for each in before} == {204}
    assert before.keys() <= set(cluster.serving())


def abandoned(cluster: Cluster) -> list[str]:
    """Instances whose launch was abandoned, in that order."""
    completed = cluster.aws.hooks.completed
    return [instance for instance, hook, result in completed if (hook, result) == ("configure", "ABANDON")]


def test_a_new_member_that_fails_its_checks_never_serves(cluster: Cluster) -> None:
    cluster.aws.put_in[OPEN] = SERVER
    with untouched(cluster) as before:
        earlier = abandoned(cluster)
        cluster.declare(of_image(OPEN))
        try:
            cluster.cli.run("scale", "collector", str(len(before) + 1), "--no-wait")
            cluster.wait_until(lambda: len(abandoned(cluster)) > len(earlier), "nobody is given up")
            [message] = cluster.cli.json("status", check=False)["lacking"]
            newcomer = abandoned(cluster)[len(earlier)]
            log = cluster.cli.run("status", "--log", newcomer).stdout
        finally:
            cluster.declare(TOPOLOGY)
        assert all("a process listens on 9999 (tcp)" in text for text in (message, log)) and "launch: ABANDON" in log
        assert (newcomer, "configure", "CONTINUE") not in cluster.aws.hooks.completed
        assert len(cluster.serving()) == len(before) + 1
    terminate_newcomers(cluster, before)


def terminate_newcomers(cluster: Cluster, before: list[str]) -> None:
    for each in set(cluster.serving()) - set(before):
        cluster.services.scaling.ex_terminate_member(each, shrink=True)


def changes(log: str) -> int:
    """The number of changes that its first converge made."""
    found = re.search(r"converge: (\d+) changes? made", log)
    assert found, log
    return int(found[1])


def test_members_from_a_baked_image_start_fast_and_without_its_identity(cluster: Cluster) -> None:
    with untouched(cluster) as before:
        with ThreadPoolExecutor(1) as pool:
            baked = pool.submit(cluster.cli.json, "up", "--yes", "--bake")
            cluster.wait_until(lambda: bool(cluster.aws.baking & cluster.aws.reached), "nothing is baked")
            [builder] = cluster.aws.baking
            identity = cluster.aws.shell(builder, f"cat {' '.join(IDENTITY)}").splitlines()
            [image] = baked.result()["images"]
        assert cluster.aws.images[image].node == builder
        cluster.wait_until(lambda: builder not in cluster.aws.hosts, f"{builder} still runs")
        parameters = cluster.aws.client("ssm").get_parameters_by_path(
            Path=ec2_names.parameters(NAME), Recursive=True, WithDecryption=True
        )["Parameters"]
        secrets = [line for each in parameters for line in each["Value"].splitlines() if len(line) > 20]
        private = [each.encode() for each in (*secrets, *identity) if "PRIVATE KEY" not in each]
        disk = cluster.aws.disk(image)
        holding = [(path, each) for path in disk for each in private if each in bytes(path) + b"\n" + path.read_bytes()]
        assert holding == []
        assert [path for path in disk if path.name in ("ssh_host_ed25519_key", "spool.ulid")] == []
        # After the user-data, cloud-init's ssh-authkey-fingerprints creates an empty file.
        assert [path for path in disk if path.name == "authorized_keys" and path.read_bytes()] == []
        assert any(path.name == "nginx.conf" for path in disk)  # it looked where something is

        cluster.cli.run("scale", "collector", str(len(before) + 1))
        [newcomer] = set(cluster.serving()) - set(before)
        assert cluster.aws.image_of[newcomer] == image
        assert not set(identity) & set(cluster.aws.shell(newcomer, f"cat {' '.join(IDENTITY)}").splitlines())
        few, all_of_it = (changes(cluster.log("collector", each)) for each in (newcomer, before[0]))
        assert 2 * few < all_of_it
    terminate_newcomers(cluster, before)


def test_a_changed_bundle_is_refused_and_the_launch_abandoned(cluster: Cluster) -> None:
    key = f"{ec2_names.BUNDLES}/{config_bundle.version(cluster.topology)}/{ec2_names.MANIFEST}"
    storage, bucket = cluster.aws.client("s3"), ec2_names.bucket(NAME, REGION, cluster.services.account)
    manifest = storage.get_object(Bucket=bucket, Key=key)["Body"].read()
    storage.put_object(Bucket=bucket, Key=key, Body=manifest.replace(b'"cached": false', b'"cached": true'))
    before = cluster.members()
    try:
        cluster.services.scaling.ex_terminate_member(cluster.serving()[0], shrink=False)
        [instance] = cluster.members().keys() - before.keys()
        cluster.wait_until(lambda: instance not in cluster.members(), f"{instance} is neither in service nor gone")
    finally:
        storage.put_object(Bucket=bucket, Key=key, Body=manifest)
    assert cluster.aws.hooks.completed[-1] == (instance, "configure", "ABANDON")
    assert "is not signed with the key that this machine was given, so nothing was run" in cluster.log(
        "collector", instance
    )
