"""The address of an app that `deploy` prints."""

from pathlib import Path

import boto3
import pytest

from primetime.inventory.live import live
from primetime.inventory.model import HostAccess, Inventory
from primetime.providers.ec2 import up_down
from primetime.topology import parse
from primetime.workflows.app.address import url
from tests.support.aws.moto_server import IMAGE, REGION, Moto
from tests.support.aws.show_day import quiet

HEAD = "name: shop\nshows: [quiz]\npartial: true\napp: {name: page, source: page, queues: {jobs: }}\n"


@pytest.mark.parametrize(
    ("roles", "expected"),
    [
        (["app/web", "balancer"], "http://10.0.0.11:8000/"),
        (["redis", "app/web"], "http://10.0.0.11:8100/"),
        (["app/worker", "balancer"], ""),
    ],
)
def test_on_local_hosts_it_is_the_balancer_or_the_first_host(roles: list[str], expected: str) -> None:
    groups = "".join(f"  g{n}: {{roles: [{role}], count: 1, memory_mb: 256}}\n" for n, role in enumerate(roles))
    topology = parse(f"{HEAD}provider: nspawn\nimage: bookworm\ngroups:\n{groups}", "shop.yml")
    located = {node.name: HostAccess(f"10.0.0.{10 + n}", "", "", "") for n, node in enumerate(topology.nodes)}
    assert url(Inventory(topology, located, "10.0.0.0/24", ())) == expected


@pytest.mark.release
def test_for_a_scaling_group_it_is_the_network_balancer(
    moto: Moto,
    small_bundle: None,
    tmp_path: Path,
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setenv("PRIMETIME_HOME", str(tmp_path / "home"))
    cloud = f"provider: ec2\nregion: {REGION}\nzones: [{REGION}a, {REGION}b]\nnetwork: 10.77.1.0/24\nimage: {IMAGE}\n"
    web = "web: {roles: [app/web], size: m6i.large, cores: 1, memory_mb: 512, min: 1, max: 4}"
    topology = parse(f"{HEAD}{cloud}settings: {{app_web_port: 80}}\ngroups:\n  {web}\n", "shop.yml")
    up_down.up(up_down.services(topology), topology, quiet)
    [balancer] = boto3.client("elbv2", region_name=REGION).describe_load_balancers()["LoadBalancers"]
    assert url(live(topology)) == f"http://{balancer['DNSName']}/"
