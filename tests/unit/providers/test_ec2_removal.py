"""Removing and resizing single nodes, and removing generators: their order, waits and refusals."""

import contextlib
from collections.abc import Callable
from dataclasses import dataclass, replace
from types import SimpleNamespace
from typing import Any

import pytest

from primetime.core import notices
from primetime.core.errors import PrimetimeError, UsageError
from primetime.drivers.aws.autoscaling_types import AutoScaleGroup
from primetime.drivers.aws.errors import InUse, NoCapacity, NotFound, refused
from primetime.inventory.model import Inventory
from primetime.inventory.records import cluster_record, datanode_removal
from primetime.maintenance import datanodes, handover, health, leaving_members, retirement
from primetime.providers.ec2 import generators, undeclared, up_down
from primetime.providers.ec2.boot import golden_images, user_data
from primetime.providers.ec2.hosts import live, moving_members
from primetime.providers.ec2.kinds import dns_record
from primetime.providers.ec2.resources import resize
from primetime.providers.ec2.resources.destroy import Remover
from primetime.providers.ec2.resources.existing import ExistingResource
from primetime.providers.ec2.resources.step_context import StepContext
from primetime.topology import NodeSpec, Topology
from primetime.topology.ec2.prices import Bill
from primetime.topology.membership import Membership
from tests.support.aws.answers import Answers, refusal, services
from tests.support.aws.topologies import topology, world

pytestmark = pytest.mark.usefixtures("pauses")

FIXED = "  {}: {{roles: [{}], size: m6i.large, cores: 2, memory_mb: 8192, count: {}, disk_gb: 20}}\n"
EVENING = topology()
INVENTORY = Inventory(EVENING, {}, "", ())
CLUSTER = topology(
    "partial: true",
    FIXED.format("quorum", "zookeeper", 1)
    + FIXED.format("master", "hdfs/namenode", 1)
    + FIXED.format("data", "hdfs/datanode", 2)
    + "partial: true\nsettings: {hdfs_replication: 2}",
)


@dataclass
class PartialInventory:
    """The part of an inventory that is used here. A real one would register routes for the whole process."""

    topology: Topology
    located: dict[str, Any]

    def host(self, name: str) -> SimpleNamespace:
        return SimpleNamespace(run=lambda *_: "", attempt=lambda *_: None)

    def settings(self, node: object) -> dict[str, Any]:
        return {}


class Cluster:
    """Has one undeclared node. `calls` lists what was done with it, and each look at the cluster's health."""

    def __init__(self, monkeypatch: pytest.MonkeyPatch) -> None:
        self.calls, self.patch, self.node = list[str](), monkeypatch, "cache-1"
        self.troubles, self.drained = Answers([]), Answers("")
        monkeypatch.setattr(live, "inventory", self._inventory)
        monkeypatch.setattr(health, "find_problems", self._recording_call("health", lambda: iter(self.troubles())))
        monkeypatch.setattr(retirement, "drain", self._recording_call("drain", lambda: self.drained()))
        monkeypatch.setattr(undeclared, "_remove_groups", lambda *_: None)
        monkeypatch.setattr(Remover, "all", lambda _, found: self.calls.extend(f"delete {kind}" for kind, _ in found))
        monkeypatch.setattr(handover, "hand_over", self._recording_call("hand over"))
        monkeypatch.setattr(handover, "return_regions", self._recording_call("return regions"))
        for step in ("resume", "require_lists", "decommission", "strike_off"):
            monkeypatch.setattr(datanodes, step, self._recording_call(step))
        monkeypatch.setattr(datanode_removal, "begin", self._recording_call("open the step"))
        monkeypatch.setattr(datanode_removal, "end", self._recording_call("end the step"))

    def _recording_call(self, name: str, result: Callable[[], Any] = lambda: None) -> Callable[..., Any]:
        def call(*arguments: Any, **_: Any) -> Any:
            assert all(node.name == self.node for node in arguments if isinstance(node, NodeSpec)), name
            self.calls.append(name)
            return result()

        return call

    def _inventory(self, declared: Topology, *_: Any, **__: Any) -> PartialInventory:
        located = {node.name: SimpleNamespace(ssh_config="") for node in declared.nodes}
        return PartialInventory(declared, located)

    def remove(self, name: str, *groups: str, declared: Topology = CLUSTER, purge: bool = False) -> None:
        """`groups` are those in the user-data of its launch template."""
        self.node = name
        things = [ExistingResource(kind, name, f"{kind}-1", extra="running") for kind in ("node", "disk")]
        things.append(ExistingResource("template", name.rpartition("-")[0], "lt-1"))
        things += [ExistingResource(kind, "data-1", "staying", extra="running") for kind in ("node", "disk")]
        self.patch.setattr(undeclared, "find", lambda *_: {thing.key: thing for thing in things})
        self.patch.setattr(user_data, "parse_settings", lambda _: {"groups": groups})
        aws = services()
        aws.ec2.ex_get_launch_template_data = Answers({})
        undeclared.remove(aws, declared, [name], len, purge=purge)


@pytest.fixture
def cluster(monkeypatch: pytest.MonkeyPatch) -> Cluster:
    return Cluster(monkeypatch)


@pytest.mark.parametrize(
    ("name", "groups", "problem"),
    [
        ("data-2", ["hdfs_datanode"], "data-2 is not an undeclared node or group of evening"),
        ("old-1", [], "the roles of old-1 are unknown, so nothing was removed"),
        ("quorum-2", ["zookeeper"], "quorum-2 is part of the quorum of zookeeper"),
        ("master-2", ["hdfs_namenode"], "stored events depend on hdfs/namenode of master-2"),
        ("watch-1", ["monitoring"], "only copy of the data of monitoring on watch-1 .*: add --purge"),
    ],
)
def test_a_node_that_the_cluster_may_need_is_not_touched(
    cluster: Cluster, name: str, groups: list[str], problem: str
) -> None:
    with pytest.raises(PrimetimeError, match=problem):
        cluster.remove(name, *groups)
    assert cluster.calls == []


@pytest.mark.parametrize(("group", "purge"), [("monitoring", True), ("redis", False), ("base", False)])
def test_a_node_without_needed_data_is_deleted(cluster: Cluster, group: str, purge: bool) -> None:
    cluster.remove("old-1", group, purge=purge)
    assert [call for call in cluster.calls if "delete" in call] == ["delete node", "delete disk"]


def test_a_datanode_leaves_a_healthy_cluster_and_stays_until_its_blocks_are_copied(cluster: Cluster) -> None:
    cluster.troubles = Answers([health.FewCopies("9 blocks have too few copies")])  # as after an interruption
    cluster.remove("data-3", "hdfs_datanode")
    assert cluster.calls == [
        *("resume", "health", "require_lists", "hand over"),
        *("drain", "open the step", "decommission", "strike_off", "delete node", "delete disk", "end the step"),
    ]


def test_a_datanode_that_has_never_started_leaves_the_cluster_that_it_degrades(cluster: Cluster, monkeypatch) -> None:
    cluster.troubles = Answers(["data-3: primetime-hdfs-datanode is inactive"])
    monkeypatch.setattr(PartialInventory, "host", lambda *_: SimpleNamespace(run=lambda *_: "hdfs_datanode"))
    cluster.remove("data-3", "hdfs", "hdfs_datanode")
    assert cluster.calls == ["delete node", "delete disk"]


@pytest.mark.parametrize(("broken", "is_removed"), [("quorum-2", True), ("quorum-1", False)])
def test_only_the_member_that_leaves_may_be_broken(
    cluster: Cluster, monkeypatch, broken: str, is_removed: bool
) -> None:
    def find_problems(inventory: Inventory) -> list[str]:
        return [f"{node.name} is down" for node in inventory.topology.in_group("zookeeper") if node.name == broken]

    monkeypatch.setattr(health, "find_problems", find_problems)
    monkeypatch.setattr(moving_members, "present", lambda *_: Membership(["quorum-1", "quorum-2"]))
    monkeypatch.setattr(leaving_members, "hand_over", lambda *_: cluster.calls.append("check the others' data"))
    with contextlib.nullcontext() if is_removed else pytest.raises(PrimetimeError, match="quorum-1 is down"):
        cluster.remove("quorum-2", "zookeeper", purge=True)
    assert cluster.calls == ["check the others' data", "hand over", "delete node", "delete disk"] * is_removed


def test_no_node_is_removed_from_a_degraded_cluster(cluster: Cluster) -> None:
    cluster.troubles = Answers(["2 blocks are missing"])
    with pytest.raises(PrimetimeError, match="data-3 was not removed, and the cluster is degraded: 2 blocks"):
        cluster.remove("data-3", "hdfs_datanode")
    assert set(cluster.calls) <= {"resume", "health"}


def test_a_collector_whose_spool_does_not_drain_stays(cluster: Cluster) -> None:
    cluster.drained = Answers(PrimetimeError("3 segments wait"))
    with pytest.raises(PrimetimeError, match="3 segments wait"):
        cluster.remove("edge-1", "collector", "shipper", purge=True)
    assert cluster.calls[-1] == "drain"


@pytest.mark.parametrize("do_leave", [True, False])
def test_a_group_s_members_are_waited_for_until_a_deadline(do_leave: bool, pauses: list[float]) -> None:
    first, last = (SimpleNamespace(id=name, state="Terminating:Wait") for name in ("i-1", "i-2"))
    members = Answers([first, last], [last], [] if do_leave else [last])
    scaling = SimpleNamespace(
        ex_list_scheduled_actions=Answers([]),
        update_auto_scale_group=Answers(None),
        list_auto_scale_group_members=members,
    )
    late = pytest.raises(PrimetimeError, match=r"not drained after 900 s \(i-2 is Terminating:Wait\)")
    with contextlib.nullcontext() if do_leave else late:
        undeclared._drain_group(
            services(scaling=scaling),
            ExistingResource("group", "old", "evening-old", extra=AutoScaleGroup("evening-old", 2, 4, 2)),
            len,
        )
    assert len(pauses) == 2 if do_leave else len(pauses) > 2


def resize_running_node(cluster: Cluster, *answers: Any) -> None:
    """Resize a running node. `answers` are those of EC2."""

    def ask(action: str, **values: Any) -> Any:
        cluster.calls.append(action)
        return scripted()

    scripted = Answers(*answers, {})
    resize.resize(StepContext(services(ask), EVENING, world()), "cache-1", "m6i.xlarge")


def test_a_running_node_is_resized_when_it_has_stopped_and_only_between_two_healthy_states(cluster: Cluster) -> None:
    cluster.troubles = Answers(["redis is loading"], [], UsageError("cache-1 does not run"), [])
    resize_running_node(cluster, {}, InUse(refusal("IncorrectInstanceState")))
    assert cluster.calls == [
        *("health", "health", "hand over", "StopInstances"),
        *("ModifyInstanceAttribute", "ModifyInstanceAttribute", "StartInstances"),
        *("health", "health", "return regions"),
    ]


def test_a_resized_node_is_started_again_until_ec2_knows_its_new_type(cluster: Cluster) -> None:
    too_early = refusal("InvalidParameterValue", "LaunchPlan instance type does not match attribute value m6i.xlarge")
    resize_running_node(cluster, {}, {}, refused(too_early))
    assert cluster.calls[-4:] == ["StartInstances", "StartInstances", "health", "return regions"]


def test_a_failed_resize_says_that_the_node_is_stopped(cluster: Cluster) -> None:
    sent: list[str] = []
    notices.listen(sent.append)
    with pytest.raises(NoCapacity):
        resize_running_node(cluster, {}, {}, refused(refusal("InsufficientInstanceCapacity")))
    assert sent == [f"cache-1 is stopped: {EVENING.command('up', '--yes')} starts it"]


def stopped(*names: str) -> dict[Any, ExistingResource]:
    found = world()
    return found | {("node", name): replace(found["node", name], extra="stopped") for name in names}


@pytest.mark.parametrize("has_new_type", [False, True])
@pytest.mark.parametrize(
    ("names", "trouble", "calls"),
    [
        (["cache-1"], [], {"health", "return regions"}),
        (["cache-1"], ["redis is down"], {"health"}),
        (["cache-1", "cache-2"], [], set()),
    ],
)
def test_the_start_after_a_failed_resize_returns_the_regions_once_if_it_can(
    cluster: Cluster, monkeypatch, has_new_type: bool, names: list[str], trouble: list[str], calls: set[str]
) -> None:
    def start_again() -> set[str]:
        cluster.calls.clear()
        context = StepContext(services(Answers({})), EVENING, stopped(*names))
        resize.start(context, "cache-1") if has_new_type else resize.resize(context, "cache-1", "m6i.xlarge")
        return set(cluster.calls)

    stored: dict[str, str] = {}
    monkeypatch.setattr(cluster_record, "read", lambda _, name: stored.get(name, ""))
    monkeypatch.setattr(cluster_record, "write", lambda _, name, text: stored.update({name: text}))
    monkeypatch.setattr(handover, "can_move_regions", lambda *_: True)
    resize_running_node(cluster)
    assert start_again() == set()
    with pytest.raises(NoCapacity):
        resize_running_node(cluster, {}, {}, refused(refusal("InsufficientInstanceCapacity")))
    cluster.troubles = Answers(trouble)
    assert start_again() == calls
    assert start_again() == set()


@pytest.mark.parametrize(("healthy_looks", "state"), [(0, "was not resized"), (1, "is now m6i.xlarge")])
def test_a_resize_ends_at_a_degraded_cluster(cluster: Cluster, healthy_looks: int, state: str) -> None:
    cluster.troubles = Answers(*[[]] * healthy_looks, ["redis is down"])
    with pytest.raises(PrimetimeError, match=f"cache-1 {state}, and the cluster is degraded: redis is down"):
        resize_running_node(cluster)
    assert cluster.calls.count("StopInstances") == healthy_looks and "return regions" not in cluster.calls


def generator_description(state: str) -> dict[str, Any]:
    """A generator in the answer to DescribeInstances."""
    plain = {"InstanceId": "i-1", "InstanceType": "c6i.large", "State": {"Name": state}}
    plain |= {"PrivateIpAddress": "10.40.0.9", "StateReason": {"Message": "no capacity"}}
    return {"Reservations": [{"Instances": [plain]}]}


def test_generators_need_the_collectors_template(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(generators, "find", lambda *_: {})
    launching = generators.running(services(ask := Answers({})), INVENTORY, 1, len)
    with pytest.raises(PrimetimeError, match="group collector has no launch template for generators"), launching:
        pass
    assert ask.calls == []


@pytest.mark.parametrize(
    ("state", "host_key", "problem"),
    [
        ("running", b"key", ""),
        ("running", None, "generator i-1 has not started within 600 s"),
        ("terminated", None, "generator i-1 was terminated: no capacity"),
    ],
)
def test_a_generator_is_used_when_it_has_its_host_key_and_always_terminated(
    state: str, host_key: bytes | None, problem: str, monkeypatch: pytest.MonkeyPatch, pauses: list[float]
) -> None:
    monkeypatch.setattr(generators, "find", lambda *_: world())
    monkeypatch.setattr(generators, "_build_request", lambda *_: {})
    monkeypatch.setattr(generators, "_write_ssh_config", lambda *_: "")
    ask = Answers(generator_description("pending")["Reservations"][0], {}, generator_description(state))
    launching = generators.running(services(ask, read=Answers(host_key)), INVENTORY, 1, len)
    with pytest.raises(PrimetimeError, match=problem) if problem else contextlib.nullcontext(), launching as found:
        assert found.names == ("generator-i-1",)
    assert pauses and ask.calls[-1] == ("TerminateInstances", {"InstanceIds": ["i-1"]})


def test_a_generator_that_ec2_does_not_know_yet_is_terminated_later() -> None:
    ask = Answers({}, NotFound(refusal("InvalidInstanceID.NotFound")), {})
    assert generators.terminate(services(ask), "evening", len, ["i-1"]) == ["i-1"]
    assert ask.calls[1:] == [("TerminateInstances", {"InstanceIds": ["i-1"]})] * 2


def test_terminated_generators_are_waited_for_until_a_deadline(pauses: list[float]) -> None:
    going = (generator_description("running"), {}, generator_description("shutting-down"))
    generators.remove(services(Answers(*going, generator_description("terminated"))), "evening", len)
    assert len(pauses) == 1
    with pytest.raises(PrimetimeError, match="generators i-1 still exist after 600 s"):
        generators.remove(services(Answers(*going)), "evening", len)


@pytest.mark.parametrize(("state", "is_billed"), [("running", True), ("terminated", False)])
def test_generators_snapshots_and_names_remain_after_all_other_resources(
    state: str, is_billed: bool, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(up_down, "find", lambda *_: {})
    monkeypatch.setattr(dns_record, "names", lambda *_: ["vote.example"])
    monkeypatch.setattr(golden_images, "list_snapshots", lambda *_: ["snap-1"])
    aws = services(Answers(generator_description(state)))
    aws.ec2.region_name = "eu-central-1"
    remaining, cost = up_down.remaining(aws, "evening")
    assert remaining == ["dns vote.example", "snapshot snap-1", *["generator i-1"] * is_billed]
    assert cost == Bill(("c6i.large",) * is_billed).cost("eu-central-1")


def test_a_removed_group_takes_its_requested_certificate_with_it() -> None:
    things = [ExistingResource("balancer", "web", "b"), ExistingResource("certificate", "web/play.example.org", "c")]
    of_web = {thing.key: thing for thing in things}
    assert undeclared.list_resources(EVENING, world() | of_web, ["web"]) == of_web
