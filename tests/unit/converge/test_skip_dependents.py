"""After a failure, other hosts finish, and roles that depend on the failed one are skipped. pyinfra is real, its
connector a fake.

Each part of the test site starts its daemon and then restarts it host by host. The fake records the commands.
"""

from collections.abc import Callable, Iterator
from contextlib import suppress
from dataclasses import dataclass, field
from typing import Any

import pyinfra
import pytest
from pyinfra import host
from pyinfra.api.config import Config
from pyinfra.api.connect import connect_all
from pyinfra.api.deploy import deploy
from pyinfra.api.exceptions import ConnectError, PyinfraError
from pyinfra.api.inventory import Inventory
from pyinfra.api.state import StateStage
from pyinfra.connectors.base import BaseConnector
from pyinfra.connectors.util import CommandOutput, OutputLine
from pyinfra.context import ctx_config, ctx_host, ctx_inventory, ctx_state
from pyinfra.operations import server

from primetime.converge.engine.operation_order import OrderedState
from primetime.converge.engine.progress import ProgressTracker
from primetime.converge.engine.scheduler import run_ops
from primetime.converge.engine.skip_dependents import Dependants
from primetime.converge.origins import Origin

pytestmark = pytest.mark.release

GROUPS = {
    "redis": ["cache-1", "cache-2", "store-1"],
    "zookeeper": ["store-1", "store-2", "store-3"],
    "hdfs_namenode": ["store-1"],
    "hdfs_datanode": ["store-2"],
    "hbase_master": ["store-2"],
    "collector": ["cache-1"],
}


def daemon(name: str) -> None:
    server.shell(name="Start it", commands=[f"start {name}"])
    restart = server.shell(name="Restart it", commands=[f"restart {name}"], _serial=True)
    server.shell(name="Ask for the result, also of a skipped restart", commands=[], _if=restart.did_change)


def part(name: str, title: str, add: Callable[[], object]) -> None:
    with ctx_state.get().origins.giving(host, Origin.of_group(name)):
        deploy(title)(add)()


def site() -> None:
    if "redis" in host.groups:
        part("redis", "Redis", lambda: daemon("redis"))
    if "zookeeper" in host.groups:
        part("zookeeper", "ZooKeeper", lambda: daemon("zookeeper"))
    if "hdfs_namenode" in host.groups:
        part("hdfs_namenode", "HDFS NameNode", lambda: daemon("namenode"))
    if "hdfs_datanode" in host.groups:
        part("hdfs_datanode", "HDFS DataNode", lambda: daemon("datanode"))
    if "hbase_master" in host.groups:
        part("hbase_master", "HBase master", lambda: daemon("master"))
    if "hbase_master" in host.groups:
        part("hbase_tables", "HBase tables", lambda: server.shell(name="Make them", commands=["make tables"]))
    if "collector" in host.groups:
        part("collector", "Collector", lambda: daemon("collector"))


@dataclass
class World:
    """What is broken in it, and what the hosts were told to do."""

    broken: set[tuple[str, str]] = field(default_factory=set)
    commands: list[tuple[str, str]] = field(default_factory=list)


class Fake(BaseConnector):
    handles_execution = True
    world = World()

    def connect(self) -> None:
        if (self.host.name, "connect") in self.world.broken:
            raise ConnectError("Could not connect (nobody is there)")

    @staticmethod
    def make_names_data(name: str) -> Iterator[Any]:
        yield f"@fake/{name}", {}, []

    def put_file(self, *args: Any, **kwargs: Any) -> bool:
        raise NotImplementedError

    get_file = put_file

    def run_shell_command(self, command: Any, *args: Any, **arguments: Any) -> tuple[bool, CommandOutput]:
        word = command.get_raw_value()
        self.world.commands.append((self.host.name, word))
        failing = (self.host.name, word) in self.world.broken
        return not failing, CommandOutput([OutputLine("stderr", f"{word}: no luck")] if failing else [])


@dataclass
class Run:
    commands: list[tuple[str, str]]
    failures: list[dict[str, str]]
    not_tried: list[str]

    def was_told(self, name: str) -> set[str]:
        return {word for host, word in self.commands if host == name}


@pytest.fixture(autouse=True)
def in_order_of_lines(monkeypatch: pytest.MonkeyPatch) -> Iterator[None]:
    monkeypatch.setattr(pyinfra, "is_cli", True)
    yield
    for context in (ctx_state, ctx_config, ctx_inventory):
        context.reset()


def converge(*broken: tuple[str, str]) -> Run:
    Fake.world = world = World(set(broken))
    names = sorted({name for hosts in GROUPS.values() for name in hosts})
    state, config = OrderedState(), Config()
    hosts = Inventory((names, {}), **{group: (members, {}) for group, members in GROUPS.items()})
    for one in hosts:
        one.connector_cls = Fake
    ctx_state.set(state)
    ctx_config.set(config)
    ctx_inventory.set(hosts)
    config.lock_current_state()
    state.init(hosts, config)
    state.cwd = "."
    state.current_deploy_filename = __file__
    watch, dependants = ProgressTracker(lambda message: None), Dependants()
    state.add_callback_handler(watch)
    state.add_callback_handler(dependants)
    state.set_stage(StateStage.Connect)
    connect_all(state)
    watch.failures.note_unreachable(state, "connect")
    state.set_stage(StateStage.Prepare)
    for one in state.inventory.get_active_hosts():
        with ctx_host.use(one):
            site()
    state.set_stage(StateStage.Execute)
    dependants.begin(state)
    with suppress(PyinfraError):
        run_ops(state, dependants.parts)
    watch.failures.collect(state)
    return Run(world.commands, watch.failures.found, [str(left_out) for left_out in dependants.not_tried])


def test_nothing_is_left_out_when_nothing_fails() -> None:
    run = converge()
    assert (run.failures, run.not_tried, len(run.commands)) == ([], [], 21)


def test_a_failure_names_host_operation_and_what_was_said() -> None:
    assert converge(("cache-2", "start redis")).failures == [
        {"host": "cache-2", "operation": "Redis | Start it", "said": "start redis: no luck"}
    ]


def test_other_hosts_finish_what_does_not_need_it() -> None:
    run = converge(("store-2", "start zookeeper"))
    assert run.was_told("cache-1") == {"start redis", "restart redis", "start collector", "restart collector"}
    assert run.was_told("store-1") >= {"start zookeeper", "start namenode", "restart namenode"}


def test_dependent_roles_are_skipped_on_every_host_also_indirect_ones() -> None:
    run = converge(("store-1", "start namenode"))
    assert run.was_told("store-2") == {"start zookeeper", "restart zookeeper"}
    assert run.not_tried == [
        "skipped hbase/master on store-2, because hdfs/namenode failed on store-1",
        "skipped hbase/tables on store-2, because hdfs/namenode failed on store-1",
        "skipped hdfs/datanode on store-2, because hdfs/namenode failed on store-1",
    ]


def test_roles_that_a_failed_host_did_not_reach_block_their_dependants() -> None:
    run = converge(("store-1", "start redis"))
    assert "skipped zookeeper on store-1, because redis failed on store-1" in run.not_tried
    assert "skipped hbase/master on store-2, because redis failed on store-1" in run.not_tried
    assert run.was_told("store-3") == {"start zookeeper"}


def test_after_a_member_s_restart_failed_the_next_ones_are_not_restarted() -> None:
    run = converge(("store-1", "restart zookeeper"))
    restarted = [name for name, word in run.commands if word == "restart zookeeper"]
    assert restarted[-1] == "store-1"


def test_members_restarted_before_the_failure_are_not_reported_as_skipped() -> None:
    run = converge(("store-2", "restart zookeeper"))
    restarted = [name for name, word in run.commands if word == "restart zookeeper"]
    untried = [line.split(" on ")[1].split(",")[0] for line in run.not_tried if "zookeeper: Restart it" in line]
    assert sorted([*restarted, *untried]) == ["store-1", "store-2", "store-3"]


def test_an_unreachable_host_counts_as_a_failure_of_its_roles() -> None:
    run = converge(("store-3", "connect"))
    assert run.failures[0] == {
        "host": "store-3",
        "operation": "connect",
        "said": "Could not connect (nobody is there)",
    }
    assert "skipped hbase/master on store-2, because store-3 is unreachable" in run.not_tried
    assert run.was_told("store-1") >= {"start zookeeper", "start namenode", "restart namenode"}
    assert "restart zookeeper" not in run.was_told("store-1")


def test_the_last_host_s_failure_is_reported_too() -> None:
    names = sorted({name for hosts in GROUPS.values() for name in hosts})
    everywhere = [(name, word) for name in names for word in ("start redis", "start zookeeper")]
    assert {failure["host"] for failure in converge(*everywhere).failures} == set(names)
