"""Running machines of a topology on EC2, and its secrets there, with moto."""

import base64
import json
import subprocess
from pathlib import Path

import boto3
import pytest

from primetime.core import connections
from primetime.core.errors import PrimetimeError, UsageError
from primetime.inventory import phones
from primetime.inventory.host_data import groups_of
from primetime.inventory.live import live
from primetime.inventory.model import MISSING, STOPPED, HostsDown
from primetime.providers.ec2 import up_down
from primetime.providers.ec2.hosts import live as ec2_live
from primetime.providers.ec2.resources.existing import Aws
from primetime.topology.ec2 import names as ec2_names
from primetime.topology.secrets import topology as secrets
from tests.conftest import Cli
from tests.support.aws.moto_server import REGION, Moto
from tests.support.aws.show_day import EVENING, lose, quiet
from tests.support.aws.topologies import QUIET

pytestmark = pytest.mark.release


@pytest.fixture
def services(
    moto: Moto,
    small_bundle: None,
    tmp_path: Path,
    monkeypatch: pytest.MonkeyPatch,
) -> Aws:
    monkeypatch.setenv("PRIMETIME_HOME", str(tmp_path / "home"))
    return up_down.services(EVENING)


def test_the_inventory_has_all_running_machines_including_scaling_members(services: Aws) -> None:
    up_down.up(services, EVENING, quiet)
    up_down.scale(services, EVENING, "collector", 3, quiet)
    inventory = live(EVENING)
    members = [f"collector-{each.id}" for each in services.scaling.list_auto_scale_group_members("evening-collector")]
    assert [node.name for node in inventory.topology.nodes] == ["cache-1", "cache-2", *sorted(members)]
    assert len(inventory.cluster["shipper"]) == 3
    assert {len(set(inventory.topology.in_group(group))) for group in ("collector", "shipper")} == {3}
    groups = groups_of(inventory)
    assert [len(groups[name]) for name in ("all", "redis", "collector")] == [5, 2, 3]


def test_a_store_s_firewall_admits_future_collectors(services: Aws) -> None:
    up_down.up(services, EVENING, quiet)
    inventory = live(EVENING)
    cache = inventory.located["cache-1"].address
    [redis] = [flow for flow in inventory.flows if flow.address == cache and flow.name == "redis redis"]
    assert redis.open_to("10.40.1.200") and not redis.open_to("10.41.0.1")


def test_the_hosts_firewalls_give_a_public_controller_only_ssh(services: Aws) -> None:
    up_down.up(services, EVENING, quiet)
    assert {flow.name for flow in live(EVENING).flows if "203.0.113.7/32" in flow.sources} == {"base ssh"}


def test_a_machine_that_configures_itself_knows_its_peers_without_reading_secrets(services: Aws) -> None:
    up_down.up(services, EVENING, quiet)
    here = ec2_live.inventory(EVENING, services, here=True)
    before = len(services.calls)
    groups = groups_of(here, "cache-1")
    assert [name for name, _ in groups["all"]] == ["cache-1"]
    assert [peer["name"] for peer in groups["all"][0][1]["cluster"]["redis"]] == ["cache-1", "cache-2"]
    assert len(services.calls) == before


def test_a_public_controller_forwards_its_connections_and_a_member_does_not(services: Aws) -> None:
    up_down.up(services, EVENING, quiet)
    address, _ = live(EVENING).endpoint("redis", "redis")
    assert connections.is_forwarded(address)
    ec2_live.inventory(EVENING, services, here=True)
    assert not connections.is_forwarded(address)


def test_phones_connect_to_the_load_balancer_and_not_to_members(services: Aws) -> None:
    up_down.up(services, EVENING, quiet)
    up_down.scale(services, EVENING, "collector", 3, quiet)
    inventory = live(EVENING)
    assert phones.way_in(inventory) == ([(up_down.addresses(services, EVENING.name)["collector"], 80)], None)


def test_missing_machines_are_named(services: Aws) -> None:
    with pytest.raises(UsageError, match="evening: no host is up: start them with bin/primetime up -t"):
        live(EVENING)
    up_down.up(services, EVENING, quiet)
    cache = next(each for each in ec2_live.machines(services, EVENING) if each.name == "cache-2")
    lose(services, cache.id)
    inventory = live(EVENING)
    assert inventory.down == {"cache-2": MISSING}
    assert [node.name for node in inventory.running("redis")] == ["cache-1"]
    assert inventory.entrance()
    with pytest.raises(HostsDown, match="evening: cache-2 does not exist: run bin/primetime up -t"):
        groups_of(inventory)  # without its address, the others would be configured without it


def test_a_stopped_node_is_down_and_changes_no_other_configuration(services: Aws) -> None:
    up_down.up(services, EVENING, quiet)
    before = live(EVENING)
    cache = next(each for each in ec2_live.machines(services, EVENING) if each.name == "cache-1")
    services.ec2.connection.invoke("StopInstances", InstanceIds=[cache.id])
    inventory = live(EVENING)
    assert inventory.down == {"cache-1": STOPPED}
    assert (inventory.cluster, inventory.flows) == (before.cluster, before.flows)
    assert inventory.endpoint("redis", "redis") == before.every_endpoint("redis", "redis")[1]


def test_ssh_uses_the_topology_s_key_and_the_host_keys_that_machines_uploaded(
    services: Aws,
    moto: Moto,
) -> None:
    up_down.up(services, EVENING, quiet)
    cache = next(each for each in ec2_live.machines(services, EVENING) if each.name == "cache-1")
    bucket = ec2_names.bucket("evening", REGION, services.account)
    host_key = ec2_names.host_key("cache", cache.id)
    client = boto3.client("s3", region_name=REGION, endpoint_url=moto.url)
    client.put_object(Bucket=bucket, Key=host_key, Body=b"ssh-ed25519 AAAA root@x\n")
    way = live(EVENING).located["cache-1"]
    known = Path(way.known_hosts).read_text().splitlines()
    assert known == [f"cache-1,{cache.public} ssh-ed25519 AAAA"]
    public = subprocess.run(["ssh-keygen", "-y", "-f", way.ssh_key], capture_output=True, text=True, check=True).stdout
    [template] = [each for each in services.ec2.ex_list_launch_templates() if each.name == "evening-cache"]
    user_data = base64.b64decode(services.ec2.ex_get_launch_template_data(template)["UserData"]).decode()
    assert public.split()[1] in user_data
    config = Path(way.ssh_config).read_text()
    assert f"Host cache-1\n  HostName {cache.public}\n" in config and "StrictHostKeyChecking yes" in config


def test_secrets_are_generated_by_up_stored_by_aws_and_changed_with_secret_set(
    services: Aws,
    moto: Moto,
    tmp_path: Path,
) -> None:
    path = tmp_path / "evening.yml"
    path.write_text(QUIET)
    cli = Cli(path)
    with pytest.raises(PrimetimeError, match=r"Secret redis_shipper of evening .* is missing in AWS Systems Manager"):
        secrets.check(EVENING)
    up_down.up(services, EVENING, quiet)
    listed = cli.json("secret", "list")
    assert listed["missing"] == []
    assert {each["name"] for each in listed["secrets"]} == {"redis_shipper", "redis_monitoring", "redis_controller"}
    before = secrets.value(EVENING, "redis_shipper").text
    cli.run("secret", "rotate", "redis_shipper")
    assert secrets.value(EVENING, "redis_shipper").text != before
    refused = cli.run("secret", "rotate", "--key", check=False)
    assert (refused.returncode, "AWS encrypts the secrets of evening" in refused.stderr) == (2, True)
    up_down.down(services, EVENING.name, quiet)
    parameters = boto3.client("ssm", region_name=REGION, endpoint_url=moto.url).describe_parameters()["Parameters"]
    assert json.dumps(parameters) == "[]"
