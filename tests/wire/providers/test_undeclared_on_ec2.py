"""Nodes and groups that are no longer declared are named, and removed without the rest. Stopped nodes are resized."""

import pytest

from primetime.core.errors import NotAsDeclared, UsageError
from primetime.inventory.records import member_record
from primetime.providers.ec2 import undeclared, up_down
from primetime.providers.ec2.hosts import live
from primetime.providers.ec2.planning import preview
from primetime.providers.ec2.resources.lookup import find
from primetime.topology import membership, parse
from roles.zookeeper.settings import Zookeeper
from tests.support.aws.account import ADMINISTRATOR, OPERATOR, TEXT, StrictAccount
from tests.support.aws.show_day import quiet

pytestmark = pytest.mark.release

HEAD, _, GROUPS = TEXT.partition("groups:\n")
COLLECTOR, _, MASTER = GROUPS.partition("  master:")
MASTER = f"  master:{MASTER}"
FIXED = "  {}: {{roles: [{}], size: m6i.large, cores: 2, memory_mb: 8192, count: {}, disk_gb: 20}}\n"
WATCH, QUORUM = FIXED.format("watch", "monitoring", 1), FIXED.format("quorum", "zookeeper", 3)


def topology_text(*groups: str) -> str:
    return f"{HEAD}groups:\n{''.join(groups)}"


def test_groups_are_removed_one_by_one(account: StrictAccount, monkeypatch: pytest.MonkeyPatch) -> None:
    account.up(topology_text(COLLECTOR, MASTER, WATCH))
    services, smaller = account.as_user(OPERATOR), parse(topology_text(MASTER), "t.yml")
    before, command = find(services, "evening"), "down -t t.yml --node collector,watch"
    [line] = [each for each in preview.make_plan(services, smaller).text_lines() if each.startswith("drain and remove")]
    assert sorted(line.split()[-5:]) == sorted(command.split())
    with pytest.raises(NotAsDeclared, match=r"node watch-1 .* --node collector,watch"):
        up_down.up(services, smaller, quiet, wait=False)
    assert "master-1" in live.inventory(smaller, services).located

    with pytest.raises(UsageError, match=r"only copy of the data of monitoring on watch-1 .*: add --purge"):
        undeclared.remove(services, smaller, ["collector", "watch"], quiet)
    assert find(services, "evening").keys() == before.keys()
    undeclared.remove(services, smaller, ["watch"], quiet, purge=True)
    assert preview.make_plan(services, smaller).plan.removable == ("collector",)

    def finish_draining(text: str) -> None:
        """As the members' guards do."""
        if "is Terminating:Wait" in text:
            administrator = account.as_user(ADMINISTRATOR).scaling
            for member in administrator.list_auto_scale_group_members("evening-collector"):
                drained.append(member.state)
                hook = {"AutoScalingGroupName": "evening-collector", "LifecycleHookName": "drain"}
                administrator.connection.invoke(
                    "CompleteLifecycleAction", **hook, InstanceId=member.id, LifecycleActionResult="CONTINUE"
                )

    drained: list[str] = []
    monkeypatch.setattr(undeclared, "POLL_S", 0.01)
    monkeypatch.setattr(undeclared, "DRAINED_S", 60)
    undeclared.remove(services, smaller, ["collector"], finish_draining)
    assert drained == ["Terminating:Wait"] * 2
    up_down.up(services, smaller, quiet, wait=False)
    after = preview.make_plan(services, smaller)
    assert after.clear and all(
        after.found[kind, "master-1"].id == before[kind, "master-1"].id for kind in ("node", "disk")
    )
    assert [key for key in after.found if key[1].startswith(("collector", "watch")) and key[0] != "parameter"] == []
    assert account.authority.refused == []


def test_hosts_that_the_cluster_needs_stay(account: StrictAccount) -> None:
    account.up(topology_text(MASTER, QUORUM))
    services, smaller = account.as_user(OPERATOR), parse(topology_text(QUORUM.replace("count: 3", "count: 1")), "t.yml")
    before = find(services, "evening")
    for name, says in (
        ("quorum-1", "quorum-1 is not an undeclared node or group of evening: choose from master, quorum-2, quorum-3"),
        ("quorum", "quorum is not an undeclared node or group"),
        ("quorum-2,quorum-3", "zookeeper would have only 1 of its 3 hosts left"),
        ("master-1", "stored events depend on hdfs/namenode of master-1"),
    ):
        with pytest.raises(UsageError, match=says):
            undeclared.remove(services, smaller, name.split(","), quiet, purge=True)
    assert find(services, "evening").keys() == before.keys()


def test_a_moving_member_keeps_its_ports_until_a_converge(account: StrictAccount) -> None:
    account.up(topology_text(QUORUM))
    text = topology_text(QUORUM.replace("quorum", "other"), QUORUM.replace("zookeeper", "base"))
    services, moved, waiting = account.as_user(OPERATOR), parse(text, "t.yml"), []
    account.up(text)
    up_down.up(services, moved, quiet, on_unconverged=waiting.extend)
    assert waiting == ["other-1", "other-2", "other-3"]
    assert ("tcp", Zookeeper().peer_port, "other") in find(services, "evening")["rules", "quorum"].values["rules"]
    member_record.write(moved, membership.direct(member_record.read(moved), moved.nodes))
    assert {step.resource.kind for step in preview.make_plan(services, moved).plan.steps} == {"rules"}


def test_a_stopped_node_is_resized_and_started(account: StrictAccount) -> None:
    account.up(topology_text(MASTER))
    services, larger = (
        account.as_user(OPERATOR),
        parse(topology_text(MASTER).replace("m6i.large", "m6i.xlarge"), "t.yml"),
    )
    planned = preview.make_plan(services, larger)
    before = planned.found["node", "master-1"]
    assert str(planned.plan.steps[-1]).endswith('size "m6i.large", not "m6i.xlarge"; it will be stopped and started')
    assert (planned.costs.now.sizes, planned.costs.idle.sizes) == (("m6i.large",), ("m6i.xlarge",))
    services.ec2.connection.invoke("StopInstances", InstanceIds=[before.id])
    up_down.up(services, larger, quiet, wait=False)
    after = preview.make_plan(services, larger)
    node = after.found["node", "master-1"]
    assert after.clear and (node.id, node.values["size"], node.extra) == (before.id, "m6i.xlarge", "running")
    assert account.authority.refused == []
