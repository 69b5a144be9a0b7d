"""The ports of AWS's load balancer, and the URLs that commands print for them."""

import json
from pathlib import Path
from typing import Any

import boto3
import pytest

from primetime.providers.ec2 import entrances, up_down
from primetime.providers.ec2.resources.lookup import find_balancers
from primetime.providers.ec2.resources.traffic import ingress
from primetime.topology import Topology, cloud_of, load
from tests.conftest import Cli
from tests.support.aws.moto_server import REGION, Moto
from tests.support.simulated_ec2.balancer import configuration, listeners
from tests.support.small_cluster import TEXT, topology, up

pytestmark = pytest.mark.release

HTTPS = "settings: {collector_certificate: given, collector_plain: on, collector_names: [vote.example.test, 10.1.2.3]}"


@pytest.fixture
def elbv2(moto: Moto, monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> Any:
    monkeypatch.setenv("PRIMETIME_HOME", str(tmp_path / "home"))
    return boto3.client("elbv2", region_name=REGION, endpoint_url=moto.url)


def ports() -> dict[int, int]:
    return {each.port: each.to_port for each in listeners()}


def preserved(elbv2: Any) -> list[str]:
    groups = [each["TargetGroupArn"] for each in elbv2.describe_target_groups()["TargetGroups"]]
    every = [
        one for each in groups for one in elbv2.describe_target_group_attributes(TargetGroupArn=each)["Attributes"]
    ]
    return [each["Value"] for each in every if each["Key"] == "preserve_client_ip.enabled"]


def entrance(declared: Topology) -> entrances.Entrance:
    [found] = entrances.entrances(declared, find_balancers(up_down.services(declared), declared.name))
    return found


def test_the_balancer_listens_on_the_standard_ports_and_hides_client_addresses(elbv2: Any) -> None:
    declared = topology(HTTPS)
    up(declared)
    assert ports() == {80: 8080, 8080: 8080, 443: 8443, 8443: 8443}
    assert preserved(elbv2) == ["false", "false"]
    assert {("tcp", port, "0.0.0.0/0") for port in (8080, 8443)} <= set(
        ingress(declared, cloud_of(declared))["collector"]
    )
    assert up(declared) == 0


def test_up_adds_them_to_a_cluster_that_has_only_the_collectors_ports(elbv2: Any) -> None:
    declared = topology(HTTPS)
    up(declared)
    found = up_down.make_plan(up_down.services(declared), declared).found
    for name in ("collector:80", "collector/https:443"):
        elbv2.delete_listener(ListenerArn=found["listener", name].id)
    for name in ("collector", "collector/https"):
        default = [{"Key": "preserve_client_ip.enabled", "Value": "true"}]
        elbv2.modify_target_group_attributes(TargetGroupArn=found["target-group", name].id, Attributes=default)
    before = entrance(declared)
    assert before.urls == ("https://vote.example.test:8443", f"http://{before.address}:8080")
    assert up(declared) == 4
    after = up_down.make_plan(up_down.services(declared), declared)
    assert after.clear and preserved(elbv2) == ["false", "false"]
    assert all(
        after.found["listener", name].id == found["listener", name].id for name in ("collector", "collector/https")
    )
    assert entrance(declared).urls == ("https://vote.example.test", f"http://{before.address}")


@pytest.mark.parametrize(
    ("settings", "listening"),
    [
        ("collector_certificate: given", {443: 8443, 8443: 8443}),
        ("collector_port: 80", {80: 80}),
        ("collector_certificate: given, collector_plain: on, collector_https_port: 80", {8080: 8080, 80: 80, 443: 80}),
    ],
)
def test_a_port_has_one_listener_and_only_if_it_is_public(elbv2: Any, settings: str, listening: dict[int, int]) -> None:
    declared = topology(f"settings: {{{settings}}}")
    up(declared)
    assert ports() == listening
    assert up(declared) == 0


def test_the_simulated_balancer_has_only_the_declared_listeners(elbv2: Any) -> None:
    up(topology("settings: {collector_certificate: given}"))
    text = configuration("192.0.2.1", {each: {"i-1": "10.40.0.9"} for each in listeners()})
    bound = {line.split()[1] for line in text.splitlines() if line.strip().startswith("bind ")}
    assert bound == {"192.0.2.1:443", "192.0.2.1:8443", "192.0.2.1:8405"}  # the last is for HAProxy's metrics
    assert "server i-1 10.40.0.9:8443" in text and "check port 8080" in text


def test_up_prints_the_urls_and_the_record_to_create(elbv2: Any, tmp_path: Path) -> None:
    path = tmp_path / "evening.yml"
    path.write_text(f"{TEXT}{HTTPS}\n")
    up(load(str(path)))
    address = elbv2.describe_load_balancers()["LoadBalancers"][0]["DNSName"]
    output = Cli(path).run("up", "--yes", "--no-wait").stdout
    assert f"collector: phones connect to https://vote.example.test or http://{address}\n" in output
    assert output.count("create this DNS record") == 1 and f"vote.example.test. 60 IN CNAME {address}.\n" in output
    result = json.loads(Cli(path).run("up", "--yes", "--no-wait", "--json").stdout.splitlines()[-1])
    assert result["balancers"] == {"collector": address}
    assert result["urls"] == {"collector": ["https://vote.example.test", f"http://{address}"]}
    assert result["records"] == [{"name": "vote.example.test", "type": "CNAME", "value": address}]
