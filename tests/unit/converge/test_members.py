"""The order of hosts, and the steps in which the store's members join and leave. Hosts answer at the level of ssh."""

import json
import random
from dataclasses import replace
from itertools import combinations, pairwise
from subprocess import CompletedProcess

import pytest
import yaml

from primetime import artifacts
from primetime.converge.engine.member_step import MemberStep
from primetime.converge.removal import members
from primetime.converge.removal.record import Record, Resources
from primetime.converge.removal.refusals import refusals
from primetime.core import ssh
from primetime.core.errors import NotAsDeclared, UsageError
from primetime.core.paths import REPO
from primetime.inventory.clients.redis import counting_host
from primetime.inventory.host_data import host_data
from primetime.inventory.model import HostAccess, Inventory
from primetime.inventory.records import cluster_record, member_record, open_steps
from primetime.maintenance import leaving_members
from primetime.topology import NodeSpec, membership, parse
from primetime.topology.membership import JOURNALNODE, NAMENODE, ZOOKEEPER, Membership

QUORUM = "zookeeper hdfs/journalnode hdfs/datanode"
SMALL = {"store": "1 zookeeper hdfs/namenode hdfs/datanode", "cache": "1 redis"}
GROWN = {"master": "2 hdfs/namenode redis", "store": f"3 {QUORUM}", "cache": "1 redis"}
SPLIT = {"master": "2 hdfs/namenode", "first": f"1 {QUORUM}", "store": f"2 {QUORUM}"}
MOVED = SPLIT | {"first": "1 hdfs/datanode", "store": f"3 {QUORUM}"}


class Cluster:
    def __init__(self, monkeypatch):
        self.records = {}
        self.addresses = {}
        self.scripts = []
        self.answer = lambda name, script: ""
        monkeypatch.setattr(cluster_record, "read", lambda _, name: self.records.get(name, ""))
        monkeypatch.setattr(cluster_record, "write", lambda _, name, text: self.records.update({name: text}))
        monkeypatch.setattr(ssh.Host, "attempt", lambda host, script, *_: self._run(host.name, script))
        monkeypatch.setattr(artifacts, "ensure", lambda *_, **__: {})
        monkeypatch.setattr(members, "CAUGHT_UP_S", 0)

    def _run(self, name, script):
        self.scripts.append(script)
        output = self.answer(name, script)
        return CompletedProcess(script, int(output is None), (output or "").encode(), b"")

    def inventory(self, groups):
        """A group is a topology's, or its count and roles."""
        short = {name: text.split() for name, text in groups.items() if isinstance(text, str)}
        groups = groups | {
            name: {"count": int(n), "roles": rest, "memory_mb": 2048} for name, (n, *rest) in short.items()
        }
        head = {"name": "t", "provider": "nspawn", "image": "bookworm", "shows": ["a"], "partial": True}
        topology = parse(yaml.safe_dump(head | {"groups": groups}, sort_keys=False), "t.yml")
        for node in topology.nodes:
            self.addresses.setdefault(node.name, f"10.0.0.{len(self.addresses) + 10}")
        located = {node.name: HostAccess(self.addresses[node.name], "", "", "") for node in topology.nodes}
        return Inventory(topology, located, "10.0.0.0/24", ())

    def step(self, groups, *limit):
        return MemberStep(self.inventory(groups), limit)

    def converge(self, groups):
        step = self.step(groups)
        step.begin(len)
        step.end()
        return self.converge(groups) if step.remaining else step.inventory

    @property
    def present(self):
        return member_record.decode(self.records["members"])


@pytest.fixture
def cluster(monkeypatch):
    return Cluster(monkeypatch)


def names(inventory, group):
    return [peer["name"] for peer in inventory.cluster.get(group, ())]


def survey_without_record(inventory, name):
    """The lines that count of the files which 0.8.0 wrote, all in the order of the topology."""
    lines = ["host 127.0.0.1 localhost", *(f"host {at.address} {host}" for host, at in inventory.located.items())]
    if name in (ensemble := names(inventory, ZOOKEEPER)):
        lines += [f"server.{number}={host}:2888:3888" for number, host in enumerate(ensemble, 1)]
    if name in (pair := names(inventory, NAMENODE)):
        for host in pair:
            key = "dfs.namenode.rpc-address" + f".primetime.{host}" * (len(pair) - 1)
            lines.append(f"<name>{key}</name><value>{host}:8020</value>")
        if journal := names(inventory, JOURNALNODE):
            lines.append(f"<value>qjournal://{';'.join(f'{host}:8485' for host in journal)}/primetime</value>")
    return "\n".join(lines + ["has redis"] * (name in names(inventory, "redis")))


@pytest.mark.parametrize("has_record", [True, False])
@pytest.mark.parametrize("topology", ["demo", "ha", GROWN], ids=["demo", "ha", "grown"])
def test_shuffled_groups_change_nothing(cluster, topology, has_record):
    groups = (
        GROWN if topology is GROWN else yaml.safe_load((REPO / f"inventories/{topology}.yml").read_text())["groups"]
    )
    groups = {name: group for name, group in groups.items() if "optional" not in group}

    def given_to_roles(inventory):
        return json.dumps([host_data(inventory, node) for node in inventory.topology.nodes])

    running = cluster.converge(groups)
    assert running.topology.nodes == cluster.inventory(groups).topology.nodes
    if not has_record:
        cluster.records.clear()
        cluster.answer = lambda name, _: survey_without_record(running, name)
    for order in (reversed(groups), *(random.Random(seed).sample(list(groups), len(groups)) for seed in range(3))):
        step = cluster.step({name: groups[name] for name in order})
        assert (given_to_roles(step.inventory), step.remaining) == (given_to_roles(running), [])


@pytest.mark.parametrize("groups", [GROWN, SMALL | {"store": f"{SMALL['store']} redis"}])
def test_the_redis_with_the_data_stays_the_first(cluster, groups):
    cluster.converge(SMALL)
    assert names(cluster.converge(groups), "redis")[0] == counting_host(cluster.inventory(groups)).name == "cache-1"


def test_the_order_is_not_recorded_while_a_host_that_may_know_it_is_silent(cluster):
    cluster.answer = lambda name, _: None if name == "store-1" else ""
    cluster.converge(SMALL)
    assert cluster.records == {}


@pytest.mark.parametrize("group", [ZOOKEEPER, JOURNALNODE])
@pytest.mark.parametrize("size", [1, 3, 5])
def test_every_quorum_is_reached_without_a_majority_that_lacks_the_data(group, size):
    def nodes(having):
        return [NodeSpec(name, (group,) * (name in having), 0) for name in "abcdefgh"]

    present = membership.direct(Membership(), nodes("abcde"[:size]))
    for wanted in (each for count in (1, 3, 5, 7) for each in combinations("abcdefgh", count)):
        steps = membership.route(present, nodes(wanted))
        assert set(steps[-1].members[group]) == set(wanted)
        for before, after in pairwise((present, *steps)):
            old, new = set(before.members[group]), set(after.members[group])
            assert old & new and len(old - new) <= 1
            assert len(new - old) <= (1 if old - new else max(len(new) // 2, 2 * (group == ZOOKEEPER)))
            ids = {*before.ids.items(), *after.ids.items()}
            assert len(ids) == len(dict(ids)) == len({number for _, number in ids})


def test_the_only_namenode_gets_a_partner_before_it_leaves(cluster):
    cluster.converge(SMALL)
    step = cluster.step(GROWN)
    assert names(step.inventory, NAMENODE) == names(step.inventory, "hdfs_zkfc") == ["store-1", "master-1"]
    assert "master-2" not in names(step.inventory, "hdfs")
    assert names(member_record.on_instance(cluster.inventory(GROWN)), NAMENODE) == ["store-1"]
    assert "\n".join(membership.describe(step.steps)) in (REPO / "docs/run/store-changes.md").read_text()
    assert names(cluster.converge(GROWN), NAMENODE) == ["master-1", "master-2"]
    assert "-failover store-1 master-1" in cluster.scripts[-1]


@pytest.mark.parametrize(
    ("before", "after"),
    [
        (SMALL, {"store": f"2 {QUORUM} hdfs/namenode", "third": f"1 {QUORUM}"}),
        (GROWN, GROWN | {"store": f"5 {QUORUM}"}),
        (SPLIT, {"master": SPLIT["master"], "store": f"3 {QUORUM}"}),
    ],
)
def test_growth_and_the_successor_of_a_lost_host_still_work_host_by_host(cluster, before, after):
    cluster.converge(before)
    step = cluster.step(after, "store-1")
    step.require_hosts([])
    assert set(step.inventory.topology.nodes) == set(cluster.inventory(after).topology.nodes)


BEFORE_MOVE = SPLIT | {"new": "1 base"}
AFTER_MOVE = SPLIT | {"first": "1 hdfs/datanode", "new": "1 zookeeper hdfs/journalnode"}


@pytest.fixture
def interrupted(cluster):
    """The step that moves a ZooKeeper and a JournalNode from first-1 to new-1, which is open."""
    cluster.converge(BEFORE_MOVE)
    step = cluster.step(AFTER_MOVE)
    step.begin(len)
    return step.steps[0]


def with_a_broken_member(state_of_leaving="inactive", unstarted=""):
    def answer(name, script):
        if "wait-for" in script:
            return None
        if "unstarted" in script:
            return unstarted
        return state_of_leaving

    return answer


def test_a_step_whose_member_has_stopped_ends_although_no_check_could_pass(cluster, interrupted):
    cluster.answer = with_a_broken_member()
    step = cluster.step(AFTER_MOVE)
    step.begin(len)
    assert step.steps == [interrupted]


@pytest.mark.parametrize("state", ["active", "activating"])
def test_a_continued_step_checks_again_while_its_member_runs(cluster, interrupted, state):
    cluster.answer = with_a_broken_member(state)
    with pytest.raises(NotAsDeclared, match="zookeeper keeps its hosts"):
        cluster.step(AFTER_MOVE).begin(len)


def test_an_undone_step_returns_to_the_old_members_with_their_ids(cluster):
    cluster.converge(BEFORE_MOVE)
    original = cluster.present
    cluster.step(AFTER_MOVE).begin(len)
    [back] = cluster.step(BEFORE_MOVE).steps
    assert str(back).startswith("zookeeper leaves new-1 and joins on first-1")
    cluster.converge(BEFORE_MOVE)
    assert cluster.present == original


def test_the_way_back_is_checked_only_if_the_new_member_has_worked(cluster, interrupted):
    cluster.answer = with_a_broken_member()
    with pytest.raises(NotAsDeclared, match="zookeeper keeps its hosts"):
        cluster.step(BEFORE_MOVE).begin(len)
    cluster.answer = with_a_broken_member(unstarted="zookeeper hdfs_journalnode")
    cluster.converge(BEFORE_MOVE)
    assert "first-1" in cluster.present.members[ZOOKEEPER]


def test_the_member_of_an_open_step_still_leaves_if_its_successor_is_replaced(cluster, interrupted):
    other = {name: group for name, group in AFTER_MOVE.items() if name != "new"} | {"other": AFTER_MOVE["new"]}
    [step] = cluster.step(other).steps
    assert (step.leaving(ZOOKEEPER), step.joining(ZOOKEEPER)) == (["first-1", "new-1"], ["other-1"])


def test_an_open_step_is_named_with_the_command_that_ends_it(cluster, interrupted):
    topology = cluster.inventory(AFTER_MOVE).topology
    [sentence] = open_steps.describe(topology)
    assert sentence.startswith(f"a step is open: {interrupted}: end it with {topology.command('converge')}")
    cluster.converge(AFTER_MOVE)
    assert open_steps.describe(topology) == []


def test_ctrl_c_names_the_open_step(cluster, interrupted, monkeypatch):
    sent = []
    monkeypatch.setattr(open_steps.notices, "send", sent.append)
    with pytest.raises(KeyboardInterrupt), open_steps.announced_on_interrupt(cluster.inventory(AFTER_MOVE).topology):
        raise KeyboardInterrupt
    assert len(sent) == 1 and "zookeeper leaves first-1" in sent[0]


@pytest.mark.parametrize(
    ("answer", "says"),
    [
        (lambda _, script: None if "zookeeper:store-2" in script else "", "zookeeper keeps its hosts"),
        (lambda _, script: None if "journal:store-2" in script else "", "journalnode keeps its hosts"),
        (lambda name, _: "edits_3-4" + " edits_1-2" * (name != "store-2"), "store-2 lacks edits_1-2"),
    ],
)
def test_a_member_stays_unless_the_others_have_its_data(cluster, answer, says):
    cluster.converge(SPLIT)
    cluster.answer, before = answer, cluster.present
    with pytest.raises(NotAsDeclared, match=says):
        cluster.converge(MOVED)
    assert cluster.present == before


def test_a_step_needs_the_whole_store_and_other_hosts_converge_without_it(cluster):
    cluster.converge(SMALL)
    for limit, down in ((["store-1"], []), ([], ["store-2"])):
        with pytest.raises(NotAsDeclared, match="this step needs all hosts"):
            cluster.step(GROWN, *limit).require_hosts(down)
    (step := cluster.step(GROWN, "cache-1")).require_hosts([])
    step.begin(len)
    step.end()
    assert (cluster.present.members[NAMENODE], step.remaining) == (["store-1"], [])


@pytest.mark.parametrize(
    ("before", "after", "says"),
    [
        (SPLIT, MOVED, ""),
        (SMALL, GROWN, ""),
        (SMALL, {"store": "1 zookeeper hdfs/datanode", "master": "1 hdfs/namenode"}, "declare two NameNodes"),
        (GROWN, {"master": "2 redis", **SMALL}, "two cannot become one"),
    ],
)
def test_only_a_namenode_without_a_partner_cannot_leave(cluster, before, after, says):
    nodes = cluster.converge(before).topology.nodes
    records = {node.name: Record(dict.fromkeys(node.groups, Resources())) for node in nodes}
    refused = list(refusals(cluster.step(after).inventory, records, lambda *_: ""))
    assert bool(refused) == bool(says) and says in str(refused)


def test_a_host_is_deleted_only_while_a_majority_of_the_known_members_exists(cluster):
    cluster.converge(GROWN | {"store": f"5 {QUORUM}"})
    declared, present = cluster.inventory(GROWN).topology, cluster.present
    leaving_members.require_spare(declared, present, ["store-4", "store-5", "master-1"], present.hosts)
    with pytest.raises(UsageError, match="zookeeper would have only 2 of its 5 hosts left"):
        leaving_members.require_spare(declared, present, ["store-4", "store-5"], {*present.hosts} - {"store-1"})


def test_plan_advises_no_move_of_the_only_namenode(cluster):
    cluster.converge(SMALL)
    declared, present = cluster.inventory({"renamed": SMALL["store"]}).topology, cluster.present
    [line] = leaving_members.plan_lines(declared, present, present.hosts)
    assert "or declare two NameNodes" in line


def test_a_successor_that_is_not_converged_does_not_count(cluster):
    [first] = [node for node in cluster.converge(SPLIT).topology.nodes if node.name == "first-1"]
    declared, present = cluster.inventory({"master": SPLIT["master"], "store": f"3 {QUORUM}"}).topology, cluster.present
    serving = leaving_members.as_serving(replace(declared, nodes=(*declared.nodes, first)), present, ["first-1"])
    assert [node.name for node in serving.in_group(ZOOKEEPER)] == ["first-1", "store-1", "store-2"]
    assert leaving_members.plan_lines(declared, present, present.hosts)[0].startswith("edit 1 of 2: keep first-1 ")
