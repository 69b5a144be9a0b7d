"""The path does not matter on `ha` with the warehouse and an app: edits while phones send, then a new cluster.

The tests edit one cluster in turn, and the last one compares it with a new one.
"""

import json
import shlex
from collections.abc import Iterator
from contextlib import contextmanager
from functools import reduce
from pathlib import Path

import pytest

from primetime.core.paths import REPO
from primetime.rolespec.dependencies import role
from primetime.rolespec.settings import settings_classes
from tests.support import seeds
from tests.support.docs.documented import blocks
from tests.support.hosts.complete_cluster import declare
from tests.support.hosts.edited_cluster import Edited
from tests.support.hosts.edits import Document, Edit, draw, parsed, setting_edits
from tests.support.hosts.host_states import differences, states
from tests.support.hosts.steady_phones import sending
from tests.support.servers.collector_server import SHOW
from tests.support.waiting import CLUSTER_S, LostEvent, wait_for

pytestmark = pytest.mark.release

MOVABLE = ["monitoring", "logs/store", "warehouse", "balancer", "hbase/thrift", "hbase/regionserver"]
STORE = ("zookeeper", "hdfs", "hbase")
NAMENODE_PORT = "hdfs_namenode_rpc_port"  # is always refused
MORE_ROLES = [
    *(Edit("add", "collector", "guard"), Edit("add", "watch", "moto"), Edit("memory_mb", "watch", 640)),
    *(Edit("add", "web", "balancer"), Edit("add", "web", "app/worker"), Edit("memory_mb", "web", 384)),
]
NOT_ON_THIS_CLUSTER = {
    "app_process": "tests/machine/test_app_processes.py has it",
    "jenkins": "it downloads packages from third parties",
    **dict.fromkeys(("collectd_receiver", "collectd_agent"), "tests/machine/test_edits.py has it"),
    "monitoring_ready": "it needs channels outside of the cluster",
    "hbase_jobs": "tests/cluster/test_jobs.py has it",
    "monitoring_ages": "tests/cluster/test_keep_days.py has it",
    **dict.fromkeys(("logs_archive", "logs_hdfs"), "tests/machine/test_logs_hdfs.py has it"),
    "nagios": "tests/machine/test_nagios.py has it",
    **dict.fromkeys(("stream", "shipper_kinesis"), "tests/machine/test_flows.py has it"),
    **dict.fromkeys(
        ("backup", "collector_renewer", "collector_installer"), "tests/machine/test_scheduled_jobs_on_ec2.py has it"
    ),
}


@pytest.fixture(scope="module")
def cluster(tmp_path_factory: pytest.TempPathFactory, request: pytest.FixtureRequest) -> Iterator[Edited]:
    if running := request.config.getoption("--on"):
        yield Edited(Path(running))
        return
    with declare(tmp_path_factory.mktemp("topology"), "test-edits-ha").converged() as cli:
        cli.run("app", "deploy")
        yield Edited(cli.topology)


@contextmanager
def under_traffic(cluster: Edited) -> Iterator[None]:
    """Phones send in the block. After it, all checks pass and every acknowledged event is stored."""

    def stored() -> set[str]:
        return {json.loads(line)["id"] for line in cluster.run("events", SHOW).stdout.splitlines()}

    with sending(cluster) as acknowledged:
        yield
        cluster.require_checks()
    wait_for(lambda: acknowledged <= stored(), "every acknowledged event is stored", CLUSTER_S, LostEvent)


@contextmanager
def unnoticed_by_phones(cluster: Edited) -> Iterator[None]:
    """No collector and no balancer restarts in the block."""
    ask = ("exec", "--", "systemctl show -P MainPID primetime-collector primetime-balancer")
    before = cluster.json(*ask)["results"]
    yield
    assert cluster.json(*ask)["results"] == before


def settings_of(document: Document, *, store: bool) -> list[Edit]:
    groups = [group for group in parsed(document).all_groups() if (role(group) in STORE) == store]
    return [edit for group in groups for edit in setting_edits(group)]


def test_roles_are_added_and_every_setting_outside_of_the_store_is_applied(cluster: Edited) -> None:
    document = reduce(lambda edited, edit: edit.applied(edited), MORE_ROLES, cluster.document)
    document["app"]["queues"] = {"jobs": None}
    absent = settings_classes().keys() - set(parsed(document).all_groups()) - NOT_ON_THIS_CLUSTER.keys()
    assert [group for group in absent if list(setting_edits(group))] == []
    with under_traffic(cluster):
        cluster.declare(document)
        assert cluster.apply(settings_of(document, store=False))


def test_every_setting_of_the_store_is_applied_once_it_is_stopped_for_its_ports(cluster: Edited) -> None:
    edits = [edit for edit in settings_of(cluster.document, store=True) if edit.name != NAMENODE_PORT]
    with under_traffic(cluster), unnoticed_by_phones(cluster):
        assert not cluster.apply(edits)
        for line in (line for block in blocks(REPO / "docs" / "run/store-changes.md") for line in block.commands):
            if line.startswith("primetime exec"):
                cluster.run(*shlex.split(line)[1:])
        assert cluster.apply(edits)


def test_drawn_edits_are_applied(cluster: Edited) -> None:
    [edits] = draw(cluster.document, MOVABLE, 1, 10, seeds.seed)
    print(edits, flush=True)
    with under_traffic(cluster):
        assert cluster.apply_accepted(edits)


def test_the_edited_cluster_equals_a_new_one(cluster: Edited, tmp_path: Path) -> None:
    edited = states(cluster)
    cluster.run("down", "--yes", "--purge")  # to make room
    assert not (found := differences(edited, cluster.states_of_fresh(tmp_path))), found
