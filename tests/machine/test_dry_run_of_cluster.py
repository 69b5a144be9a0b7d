"""The dry run of a whole cluster is right on new hosts, and after several manual changes on each host at once."""

import random
from collections import defaultdict
from collections.abc import Iterator
from dataclasses import dataclass
from typing import Any

import pytest
import yaml

from primetime.core.paths import REPO
from tests.conftest import Cli
from tests.support import seeds
from tests.support.hosts.predictions import mispredicted

pytestmark = pytest.mark.release

AT_ONCE = 4  # changes on each host; with more, few operations would be left without a change
OF_FILES = ("echo >> {}", "rm -f {}", "chmod 666 {}", "touch {}")
OF_CONFIGURATION = ("rm -rf $(dirname {})", "chown nobody {}")  # roles declare no modes of these folders
OF_UNITS = ("systemctl stop {}", "systemctl disable {}", "systemctl disable --now {}", "systemctl daemon-reload")


@dataclass(frozen=True)
class Cluster:
    hosts: Cli
    first: list[str]  # mispredictions of the first converge
    drifts: dict[str, list[str]]  # commands for each node


def drifts_of(plan: list[dict[str, Any]]) -> dict[str, list[str]]:
    """Commands that change the files and units of a first converge."""
    found = defaultdict(list)
    for planned in plan:
        for path in (each.removesuffix(": new file") for each in planned["files"] if each.endswith(": new file")):
            if not path.endswith(".tar"):  # removed after it is unpacked
                kinds = OF_FILES + (OF_CONFIGURATION if path.startswith("/etc/primetime/") else ())
                found[planned["node"]] += [kind.format(path) for kind in kinds]
        for unit in (each.removeprefix("start ") for each in planned["services"] if each.startswith("start primetime")):
            found[planned["node"]] += [kind.format(unit) for kind in OF_UNITS]
    return found


def demo() -> dict[str, Any]:
    declared = yaml.safe_load((REPO / "inventories/demo.yml").read_text())
    del declared["groups"]["warehouse"]["optional"]
    return declared


@pytest.fixture(scope="module")
def cluster(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Cluster]:
    hosts = Cli(tmp_path_factory.mktemp("topology") / "t.yml")
    hosts.topology.write_text(yaml.safe_dump(demo() | {"name": "test-dry-all"}))
    try:
        hosts.run("up", "--yes")
        plan = hosts.json("converge", "--dry")["plan"]
        yield Cluster(hosts, mispredicted(hosts, plan), drifts_of(plan))
    finally:
        assert hosts.json("down", "--yes", "--purge")["left"] == []


def test_the_changes_of_a_new_cluster_are_predicted(cluster: Cluster) -> None:
    assert cluster.first == []


def test_services_that_are_only_disabled_read_their_changed_files(cluster: Cluster) -> None:
    for node, drifts in cluster.drifts.items():
        chosen = [each for each in drifts if each.startswith(("systemctl disable primetime", "echo >> /etc/primetime"))]
        cluster.hosts.ssh(node, "sh", "-c", "; ".join(chosen))
    assert mispredicted(cluster.hosts) == []
    assert cluster.hosts.json("converge")["changes"] == []


def test_a_namenode_restarts_while_its_datanode_is_stopped(cluster: Cluster) -> None:
    script = "systemctl stop primetime-hdfs-datanode; echo >> /etc/primetime/hdfs/namenode/hdfs-site.xml"
    cluster.hosts.ssh("store-1", "sh", "-c", script)
    assert mispredicted(cluster.hosts) == []
    assert cluster.hosts.json("converge")["changes"] == []


def test_the_changes_after_several_drifts_are_predicted(cluster: Cluster) -> None:
    draw = random.Random(seeds.seed)
    for node, drifts in cluster.drifts.items():
        script = "; ".join(draw.sample(drifts, AT_ONCE))
        print(f"{node}: {script}")
        cluster.hosts.run("ssh", node, "--", "sh", "-c", script, check=False)  # one may remove the file of the next
    assert mispredicted(cluster.hosts) == []
    assert cluster.hosts.json("converge")["changes"] == []
