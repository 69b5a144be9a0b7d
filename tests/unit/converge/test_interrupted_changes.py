"""A converge that is interrupted still prints what it has changed."""

import json
from contextlib import nullcontext
from io import StringIO
from types import SimpleNamespace

import gevent
import pytest

from primetime.converge.engine import run as engine
from primetime.converge.engine.change_stream import ChangeStream
from primetime.converge.engine.report import BEGINS, ConvergeReport
from primetime.inventory.records import history
from primetime.workflows.guards.changing import changing
from primetime.workflows.lifecycle import converge as workflow
from tests.support.guarded_cluster import GuardedCluster
from tests.support.project_deploys import prepared, run


def test_the_runner_tells_of_each_change_and_of_nothing_else(project):
    state = prepared(
        project,
        'files.directory(name="Keep", path="/")',
        'server.shell(name="Write", commands="true")',
        'server.shell(name="Fail", commands="false")',
    )
    messages = []
    state.callback_handlers.append(ChangeStream(messages.append, ["b"]))
    run(state)
    gevent.sleep(0)
    announced = sorted((each["change"].host, each["change"].step, each["is_new_host"]) for each in messages)
    assert announced == [("a", "Write", False), ("b", "Write", True)]


@pytest.fixture
def cluster(tmp_path, monkeypatch, capsys, no_local_hosts):
    cluster = GuardedCluster("nspawn", tmp_path, monkeypatch, capsys)
    monkeypatch.setattr(workflow, "changing", changing)
    return cluster


def interrupt(*_):
    raise KeyboardInterrupt


def converge_until_interrupt(cluster):
    printed = []
    reporter = SimpleNamespace(print=printed.append, progress=len, stage=lambda _: nullcontext())
    with pytest.raises(KeyboardInterrupt):
        workflow.converge(cluster.topology, reporter=reporter)
    return printed


def test_ctrl_c_among_the_operations(cluster, monkeypatch):
    def lines():
        yield json.dumps({BEGINS: True})
        for host, is_new in (("cache-1", False), ("cache-2", True)):
            yield json.dumps({"change": [host, "Redis | Write", "Redis", "redis"], "is_new_host": is_new})
        interrupt()

    runner = engine.Runner(SimpleNamespace(stdin=StringIO(), stdout=lines()), None)
    monkeypatch.setattr(engine, "start_runner", lambda: nullcontext(runner))
    assert converge_until_interrupt(cluster) == ["set up cache-2: 1 change", "changed cache-1: Redis | Write"]


def test_ctrl_c_in_the_wait_for_the_services(cluster, monkeypatch):
    def deploy(topology, **_):
        history.add_changes(topology.name, ["changed cache-1: Redis | Write"])
        return ConvergeReport(1, 1, (), ())

    monkeypatch.setattr(workflow, "run_deploy", deploy)
    monkeypatch.setattr(workflow, "_settle", interrupt)
    assert converge_until_interrupt(cluster) == ["changed cache-1: Redis | Write"]
