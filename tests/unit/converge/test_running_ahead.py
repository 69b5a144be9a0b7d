"""A host passes others between operations that only prepare it. pyinfra is real, its connector a fake."""

from contextlib import suppress

import gevent
import pyinfra
import pytest
from pyinfra.api.config import Config
from pyinfra.api.connect import connect_all
from pyinfra.api.exceptions import PyinfraError
from pyinfra.api.inventory import Inventory
from pyinfra.api.state import StateStage
from pyinfra.connectors.local import LocalConnector
from pyinfra.connectors.util import CommandOutput
from pyinfra.context import ctx_config, ctx_host, ctx_inventory, ctx_state
from pyinfra.operations import server

from primetime.converge.engine.operation_order import OrderedState
from primetime.converge.engine.progress import ProgressTracker
from primetime.converge.engine.scheduler import run_ops
from primetime.converge.operations import system_group

pytestmark = pytest.mark.merge

SWITCHES = 200  # of greenlets during each command of the slow host; the fast one needs a few for an operation


@pytest.fixture(autouse=True)
def in_order_of_lines(monkeypatch):
    monkeypatch.setattr(pyinfra, "is_cli", True)
    yield
    for context in (ctx_state, ctx_config, ctx_inventory):
        context.reset()


def converge(broken=(), parts="rrrr", **of_second):
    """Returns each command as `host word` in the order of their ends, and the failures as (host, operation)."""
    ended = []

    class Fake(LocalConnector):
        def run_shell_command(self, command, *args, **arguments):
            text = str(command)
            if text.startswith("getent"):
                return True, CommandOutput([])
            for _ in range(SWITCHES if self.host.name == "slow" else 0):
                gevent.sleep(0)
            ended.append(f"{self.host.name} {text.split()[-1]}")
            return ended[-1] not in broken, CommandOutput([])

    state, hosts, config = OrderedState(), Inventory((["slow", "fast"], {})), Config()
    for host in hosts:
        host.connector_cls = Fake
    ctx_state.set(state)
    ctx_config.set(config)
    ctx_inventory.set(hosts)
    state.init(hosts, config)
    tracker = ProgressTracker(lambda message: None)
    state.add_callback_handler(tracker)
    connect_all(state)
    state.set_stage(StateStage.Prepare)
    for host in hosts:
        with ctx_host.use(host):
            system_group(name="A", group="a")
            system_group(name="B", group="b", **of_second)
            system_group(name="C", group="c")
            server.shell(name="Start", commands="start")
    state.set_stage(StateStage.Execute)
    with suppress(PyinfraError):  # no host remains
        run_ops(state, dict(zip(state.get_op_order(), parts, strict=True)))
    tracker.failures.collect(state)
    return ended, [(failure["host"], failure["operation"]) for failure in tracker.failures.found]


def test_a_fast_host_prepares_itself_ahead_and_waits_before_a_start():
    ended, failures = converge()
    assert ended == ["fast a", "fast b", "fast c", "slow a", "slow b", "slow c", "fast start", "slow start"]
    assert failures == []


@pytest.mark.parametrize("given", [{"_serial": True}, {"_parallel": 1}, {"parts": "rsss"}], ids=str)
def test_no_host_runs_ahead_into_a_limited_operation_or_another_part(given):
    ended, _ = converge(**given)
    assert ended[:2] == ["fast a", "slow a"]


@pytest.mark.parametrize(("failing", "other"), [("fast", "slow"), ("slow", "fast")])
def test_a_host_stops_at_its_own_failure_while_the_other_finishes(failing, other):
    ended, failures = converge(broken=[f"{failing} b"])
    assert [each.split()[1] for each in ended if each.startswith(failing)] == ["a", "b"]
    assert [each.split()[1] for each in ended if each.startswith(other)] == ["a", "b", "c", "start"]
    assert failures == [(failing, "B")]


def test_each_host_is_named_with_the_operation_that_it_had_reached():
    ended, failures = converge(broken=["fast c", "slow a"])
    assert ended == ["fast a", "fast b", "fast c", "slow a"]
    assert sorted(failures) == [("fast", "C"), ("slow", "A")]
