"""An app and a replicated Redis on servers, of which one is reinstalled with Debian 13."""

import shutil
from collections.abc import Iterator

import pytest

from primetime.core.paths import REPO
from tests.support.hosts.company_servers import FIRST, PORT, SECOND, Company, company
from tests.support.hosts.edited_cluster import Edited

pytestmark = [pytest.mark.release, pytest.mark.random_order(disabled=True)]

NAME, PREFIX = "test-two-releases", "10.47.172"
PAUSED = "systemctl is-active primetime-redis primetime-app-web || true"


@pytest.fixture(scope="module")
def servers(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Company]:
    with company(f"{NAME}-racks", PREFIX, tmp_path_factory.mktemp("t"), count=3) as made:
        yield made


@pytest.fixture(scope="module")
def cluster(servers: Company) -> Iterator[Edited]:
    *web, third = ({"address": address} for address in servers.servers.values())
    topology = {
        **{"name": NAME, "provider": "ssh", "shows": ["quiz"], "partial": True},
        **{"network": f"{PREFIX}.0/24", "controllers": [f"{PREFIX}.10/32"]},
        "ssh": {"user": "ops", "port": PORT, "jump": "gate.example.org", "config": str(servers.ssh_config)},
        "app": {"name": "sample", "source": "app", "watch": "1s"},
        "groups": {
            "web": {"roles": ["app/web", "redis", "redis/sentinel"], "memory_mb": 512, "hosts": web},
            "third": {"roles": ["balancer", "redis", "redis/sentinel"], "memory_mb": 512, "hosts": [third]},
        },
    }
    shutil.copytree(REPO / "primetime/agents/standalone/app/sample", servers.folder / "app")
    with pytest.MonkeyPatch.context() as patch:
        patch.setenv("PRIMETIME_HOME", str(servers.folder / "home"))
        made = Edited.of(servers.folder, topology)
        for words in (["up", "--accept", "disturbed-services"], ["converge"], ["app", "deploy"]):
            made.run(*words)
        yield made


def versions(cluster: Edited) -> list[str]:
    return [process["version"] for process in cluster.json("app", "status")["processes"]]


def test_a_reinstalled_server_gets_its_own_build_and_stays_paused(servers: Company, cluster: Edited) -> None:
    [old] = set(versions(cluster))
    cluster.declare(cluster.document | {"image": "trixie"})
    assert "the app has no build for trixie" in cluster.run("plan").stdout
    new = cluster.json("app", "deploy")["version"]
    assert versions(cluster) == [old, old]

    cluster.run("maintain", "web-2", "--for", "1h")
    servers.reinstall(SECOND, "trixie")
    cluster.run("up", "--accept", "disturbed-services")
    cluster.run("converge", "--node", "web-2")
    assert "active" not in servers.console(SECOND, PAUSED).split()
    cluster.run("maintain", "web-2", "--end")
    assert versions(cluster) == [old, new] != [old, old]
    assert "3.13" in cluster.run("ssh", "web-2", "--", f"/srv/app/releases/{new}/with python -V").stdout
    cluster.require_checks()


def test_a_deploy_and_a_rollback_reach_both_releases(servers: Company, cluster: Edited) -> None:
    before = versions(cluster)
    (servers.folder / "app" / "new.txt").touch()
    refused = cluster.run("app", "deploy", cluster.json("app", "build")["tar"], check=False)
    assert "was built for trixie, but web-1 runs bookworm" in refused.stderr
    cluster.run("app", "deploy")
    assert len({*before, *versions(cluster)}) == 4
    cluster.run("app", "rollback")
    assert versions(cluster) == before
    assert cluster.json("converge", "--node", "web-2")["changes"] == []


def test_a_server_without_a_package_stays_in_maintenance(servers: Company, cluster: Edited) -> None:
    assert "different versions of Redis" in cluster.run("maintain", "web-1", "--for", "1h").stderr
    servers.console(FIRST, "apt-get -qq remove haproxy")
    refused = cluster.run("maintain", "web-1", "--end", check=False)
    assert (refused.returncode, "lacks packages of its roles: haproxy" in refused.stderr) == (3, True)
    assert "active" not in servers.console(FIRST, PAUSED).split()


def test_a_release_that_is_not_supported_is_refused_before_any_change(servers: Company, cluster: Edited) -> None:
    servers.console(SECOND, "sed -i s/trixie/forky/ /usr/lib/os-release")
    before = servers.state(FIRST)
    refused = cluster.run("converge", "--node", "web-1,web-2", check=False)
    assert (refused.returncode, "web-2 runs forky, which is not supported" in refused.stderr) == (3, True)
    assert servers.state(FIRST) == before
