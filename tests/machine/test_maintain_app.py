"""`maintain` on one of an app's two hosts: the other one serves all visitors, and a deploy leaves the first one out."""

from pathlib import Path

import pytest

from primetime.core.paths import REPO
from primetime.inventory.live import live
from primetime.topology import load
from tests.support.crowd import Visitors
from tests.support.hosts.edited_cluster import Edited

pytestmark = pytest.mark.release

TOPOLOGY = {
    **{"name": "test-maintain-app", "provider": "nspawn", "image": "bookworm", "shows": ["quiz"], "partial": True},
    "app": {"name": "sample", "source": str(REPO / "primetime/agents/standalone/app/sample"), "watch": "1s"},
    "groups": {
        "front": {"roles": ["balancer", "app/web"], "count": 1, "memory_mb": 256},
        "web": {"roles": ["app/web"], "count": 1, "memory_mb": 192},
    },
}


def test_visitors_are_served_by_the_other_host(tmp_path: Path) -> None:
    with Edited.of(tmp_path, TOPOLOGY).converged() as cluster:
        cluster.run("app", "deploy")
        [entrance] = live(load(str(cluster.topology))).every_endpoint("balancer", "app")
        [window] = cluster.json("maintain", "web-1", "--for", "1h")["maintenance"]
        assert window["paused"] == ["primetime-app-web"]
        with Visitors(*entrance, visitors=2) as visitors:
            visitors.more(100)
        assert not visitors.failed
        assert cluster.json("app", "deploy", check=False)["down"] == ["web-1"]
        cluster.run("maintain", "web-1", "--end")
        processes = cluster.json("app", "status")["processes"]
        assert [process["node"] for process in processes] == ["front-1", "web-1"]
        cluster.run("verify", "--node", "web-1")
