"""After a change of `image`, `up` replaces the fixed nodes, with moto and only the operator's permissions.

No instance runs. A stand-in for ssh records each script and prints nothing, unless a test gives it an answer.
tests/cluster/test_new_image.py runs these scripts on real hosts.
"""

import os
from collections.abc import Callable

import pytest

from primetime.converge.removal.record import Record, Resources
from primetime.core.errors import NotAsDeclared, PrimetimeError
from primetime.drivers.aws.tags import NAME, OWNER, SPOOL_DEVICE
from primetime.drivers.nspawn.ssh import new_key
from primetime.maintenance import replacement as turns
from primetime.providers.ec2 import up_down
from primetime.providers.ec2.hosts import health, live, node_checks, outdated_nodes, replacement
from primetime.providers.ec2.planning import preview
from primetime.providers.ec2.resources.lookup import find
from primetime.topology import parse
from primetime.topology.ec2 import names as ec2_names
from tests.support.aws.account import ADMINISTRATOR, OPERATOR, TEXT, StrictAccount
from tests.support.aws.behaviours import Behaviours, Rule
from tests.support.aws.moto_server import IMAGE, TRIXIE

HEAD = TEXT.partition("groups:\n")[0].replace(IMAGE, "bookworm")
CACHE = HEAD + "groups:\n  cache: {roles: [redis], size: m6i.large, cores: 2, memory_mb: 8192, count: 2, disk_gb: 20}\n"
NODES = ("cache-1", "cache-2")


class Cluster:
    """A cluster of Debian 12 whose topology now declares Debian 13."""

    def __init__(self, account: StrictAccount, text: str = CACHE) -> None:
        self.account, self.scripts = account, account.folder / "scripts"
        self.answer("")
        account.patch.setenv("PATH", f"{account.folder}:{os.environ['PATH']}")
        account.patch.setenv("PRIMETIME_HOME", str(account.folder / "home"))
        account.patch.setattr(health, "_POLL_S", 0.01)
        account.up(text)
        self._console = account.as_user(ADMINISTRATOR)
        self.topology, self.services = parse(text.replace("bookworm", "trixie"), "t.yml"), account.as_user(OPERATOR)
        self.before, self._booted = find(self.services, "evening"), set[str]()
        self.boot(node_checks.PASSED)
        account.proxy.seen.clear()

    def answer(self, cases: str) -> None:
        ssh = self.account.folder / "ssh"
        ssh.write_text(f'#!/bin/sh\necho "$*" >>{self.scripts}\ncase "$*" in {cases} *"def judge("*) echo [];; esac\n')
        ssh.chmod(0o755)

    def boot(self, result: str) -> None:
        """Do what the user-data of new instances would."""
        file = self.account.folder / "upload"
        for machine in live.machines(self.services, self.topology):
            for key, text in ((ec2_names.log, result), (ec2_names.host_key, new_key("host")[1])):
                if machine.id not in self._booted:
                    file.write_text(text)
                    self.services.keep("evening", key(machine.group, machine.id), file)
            if machine.spool:  # moto ignores a launch template's tags for volumes
                self._console.volumes.ex_mark_volume(machine.spool, {OWNER: "evening", NAME: machine.group})
                kept = [{"DeviceName": SPOOL_DEVICE, "Ebs": {"DeleteOnTermination": False}}]
                invoke = self._console.ec2.connection.invoke
                invoke("ModifyInstanceAttribute", InstanceId=machine.id, BlockDeviceMappings=kept)
            self._booted.add(machine.id)

    def up(self, result: str = node_checks.PASSED, guard: Callable[[], None] = lambda: None) -> None:
        def progress(text: str) -> None:
            if "has not uploaded its host key" in text:
                self.boot(result)

        up_down.up(self.services, self.topology, progress, wait=False, before_replacing=guard)

    def behind(self) -> list[str]:
        releases = outdated_nodes.read_releases(self.services, self.topology)
        return sorted(machine.name for machine, release in releases.items() if release == "bookworm")

    def assert_replaced(self) -> None:
        after = preview.make_plan(self.services, self.topology)
        assert after.clear and self.behind() == [] and self.account.authority.refused == []
        for name in NODES:
            node, disk = after.found["node", name], after.found["disk", name]
            assert (node.origin.image, node.values) == (TRIXIE, self.before["node", name].values)
            assert (disk.id, disk.extra.instance) == (self.before["disk", name].id, node.id)


def test_nodes_are_replaced_in_turn_and_keep_address_and_disk(account: StrictAccount) -> None:
    cluster = Cluster(account)
    steps = preview.make_plan(cluster.services, cluster.topology).plan.steps
    assert [str(step).partition(";")[0] for step in steps[-2:]] == [
        f"~ release {name}: bookworm → trixie" for name in NODES
    ]
    cluster.up()
    turn = ["TerminateInstances", "RunInstances", "AttachVolume"]
    assert [action for action, _ in account.proxy.seen if action in turn] == turn * 2
    assert cluster.scripts.read_text().count("systemctl stop primetime-redis") == 2
    cluster.assert_replaced()


@pytest.mark.release
@pytest.mark.parametrize("action", ["TerminateInstances", "RunInstances", "AttachVolume", "DeleteTags"])
def test_an_interrupted_replacement_is_completed(account: StrictAccount, action: str) -> None:
    cluster = Cluster(account)
    account.proxy.behaviours = Behaviours([Rule("logged out", (action,), "Blocked", "refused")])
    with pytest.raises(PrimetimeError, match="Blocked"):
        cluster.up()
    assert "cache-2" in cluster.behind()
    assert ("systemctl start" in cluster.scripts.read_text()) == (action == "TerminateInstances")
    cluster.up()
    cluster.assert_replaced()


@pytest.mark.release
def test_no_node_is_deleted_while_that_is_unsafe(account: StrictAccount) -> None:
    def show_begins() -> None:
        raise PrimetimeError("on air")

    cluster = Cluster(account)
    account.patch.setattr(turns, "HEALTHY_S", 0)
    removed = Record(left={"tally": Resources(data=("/var/lib/tally",))}).text()
    with pytest.raises(PrimetimeError, match="on air"):
        cluster.up(guard=show_begins)
    for answer, says in {
        """*cache-2*"def judge("*) echo '[["redis", "down", "failed"]]';;""": "the cluster is degraded: cache-2",
        "*mountpoint*) echo /var/lib/primetime-redis;;": "has /var/lib/primetime-redis on its root disk",
        f"*-xdev*) echo /var/lib/tally;; *primetime-roles*) echo '{removed}';;": "only copy of .* \\(/var/lib/tally",
        "*primetime-roles*) echo primetime-warehouse.service;;": "still has the role warehouse",
    }.items():
        cluster.answer(answer)
        with pytest.raises(PrimetimeError, match=says):
            cluster.up()
    assert cluster.behind() == [*NODES] and "systemctl stop" not in cluster.scripts.read_text()
    cluster.answer("")
    for _ in range(2):
        with pytest.raises(PrimetimeError, match="node cache-1 failed its checks"):
            cluster.up(node_checks.FAILED)
    assert cluster.behind() == ["cache-2"]


@pytest.mark.release
def test_a_node_whose_address_was_taken_gets_another(account: StrictAccount) -> None:
    cluster = Cluster(account)
    account.patch.setattr(replacement, "RELEASED_S", 0)
    account.proxy.behaviours = Behaviours([Rule("taken", ("RunInstances",), "InvalidIPAddress.InUse", "in use")])
    with pytest.raises(PrimetimeError, match=r"the new cache-1 has another address.*converge"):
        cluster.up()
    cluster.up()
    assert cluster.behind() == []


@pytest.mark.release
def test_data_without_a_disk_is_refused_before_any_change(account: StrictAccount) -> None:
    cluster = Cluster(account, CACHE.replace(", disk_gb: 20", ""))
    with pytest.raises(NotAsDeclared, match="would lack the data on the root disk of cache-1"):
        cluster.up()
    assert find(cluster.services, "evening") == cluster.before


@pytest.mark.release
def test_members_are_behind_until_they_are_replaced(account: StrictAccount) -> None:
    cluster = Cluster(account, TEXT.partition("  master:")[0].replace(IMAGE, "bookworm"))
    old = cluster.behind()
    cluster.up()
    up_down.scale(cluster.services, cluster.topology, "collector", 3, print, wait=False)
    assert (len(old), cluster.behind(), len(live.machines(cluster.services, cluster.topology))) == (2, old, 3)


@pytest.mark.release
def test_the_spool_of_a_fixed_collector_is_deleted_only_when_it_is_empty(account: StrictAccount) -> None:
    cluster = Cluster(account, CACHE.replace("[redis]", "[collector, shipper], spool_gb: 20"))
    spools = {machine.spool for machine in live.machines(cluster.services, cluster.topology)}

    def existing() -> set[str]:
        return spools & {volume.id for volume in cluster.services.volumes.list_volumes({})}

    cluster.answer("*.sealed*) echo a.sealed;;")
    with pytest.raises(PrimetimeError, match="cache-1 still has events"):
        cluster.up()
    assert (cluster.behind(), len(existing())) == ([*NODES], 2)
    cluster.answer("")
    cluster.up()
    cluster.assert_replaced()
    assert not existing()
