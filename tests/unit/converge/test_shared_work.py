"""Work that hosts share gives each of them what pyinfra alone would. Each host is a shell in a folder of its own."""

import inspect
from unittest.mock import Mock

import pytest
from pyinfra.api import arguments, facts
from pyinfra.api.config import Config
from pyinfra.api.connect import connect_all, disconnect_all
from pyinfra.api.exceptions import ArgumentTypeError
from pyinfra.api.inventory import Inventory
from pyinfra.api.state import State
from pyinfra.context import ctx_host, ctx_state
from pyinfra.facts.files import Directory, File, Link, Sha1File
from pyinfra.facts.server import Command, Hostname

from primetime.converge import pyinfra_patches, shared_work
from primetime.converge.facts.fast_ssh import FastSSH
from primetime.converge.project_code import asking
from primetime.core import ssh

NAMES = ("a", "b", "c")


@pytest.fixture
def hosts(monkeypatch, tmp_path):
    def command(config, node, line, options=()):
        return ["env", "-C", str(tmp_path / node), "sh", "-c", line]

    monkeypatch.setattr(ssh, "start_login", Mock())
    monkeypatch.setattr(ssh, "command", command)
    monkeypatch.setattr(ssh, "plain_command", command)
    monkeypatch.setattr(shared_work, "_questions", {})
    state, inventory = State(), Inventory((list(NAMES), {"ssh_config": "config"}))
    for host in inventory:
        (tmp_path / host.name).mkdir()
        host.connector_cls = FastSSH
        pyinfra_patches.merge_data(host)
    (tmp_path / "a/x").write_text("of a")
    (tmp_path / "b/x").write_text("of the host b")
    (tmp_path / "c/x").symlink_to("../a")
    state.init(inventory, Config())
    connect_all(state)
    with ctx_state.use(state):
        yield [inventory.get_host(name) for name in NAMES]
    disconnect_all(state)


@pytest.fixture
def original():
    """pyinfra's own function, also in a process that has been patched."""
    get_fact = facts._get_fact
    while get_fact.__module__ != facts.__name__:
        get_fact = inspect.getclosurevars(get_fact).nonlocals["get_fact"]
    return Mock(wraps=asking.reading(get_fact))


@pytest.mark.parametrize(
    ("fact", "given"),
    [
        *((fact, {"path": path}) for fact in (File, Directory, Link, Sha1File) for path in ("x", "it's missing")),
        (Command, {"command": "basename $PWD"}),
        (Hostname, {}),
    ],
)
def test_each_host_gives_its_own_answer_to_a_command_that_is_built_once(hosts, original, fact, given):
    shared = shared_work.sharing_commands(original)
    answers = [shared(host.state, host, fact, (), dict(given)) for host in hosts]
    assert original.call_count == 1
    assert answers == [original(host.state, host, fact, (), dict(given)) for host in hosts]
    for host in hosts:  # a dry run learns from these what an operation has read
        shared_line, original_line = host.connector.facts_by_operation[None]
        assert shared_line == original_line


def test_a_fact_that_fails_on_a_later_host_fails_that_host(hosts, original):
    shared = shared_work.sharing_commands(original)
    answers = [shared(host.state, host, Command, ("cat x",), {}) for host in hosts]
    assert answers == ["of a", "of the host b", None]
    assert hosts[0].state.failed_hosts == {hosts[2]}


def test_a_fact_is_read_again_after_a_change(hosts, original):
    shared, host = shared_work.sharing_commands(original), hosts[0]
    assert shared(host.state, host, Command, ("cat x",), {}) == "of a"
    host.run_shell_command("echo new >x")
    assert shared(host.state, host, Command, ("cat x",), {}) == "new"


def test_a_global_argument_of_the_fact_or_its_deploy_is_never_lost(hosts, original):
    shared, host = shared_work.sharing_commands(original), hosts[0]

    def ask(**given):
        return shared(host.state, host, Command, ("echo =$X",), given)

    assert [ask(), ask(_env={"X": "1"})] == ["=", "=1"]
    of_deploy, _ = arguments.pop_global_arguments(host.state, host, {"_env": {"X": "2"}})
    with host.deploy("Trial", of_deploy, None):
        assert ask() == "=2"
    assert ask() == "="


def test_a_project_s_fact_is_left_to_pyinfra(hosts, original):
    shared, host = shared_work.sharing_commands(original), hosts[0]
    shared(host.state, host, Hostname, (), {})
    with host.connector.plain():
        shared(host.state, host, Hostname, (), {})
    assert original.call_count == 2


@pytest.mark.parametrize(
    "given", [{}, {"name": "A"}, {"name": "A", "_serial": True}, {"name": "A", "_env": {"X": "1"}}]
)
def test_an_operation_gets_pyinfra_s_arguments_with_the_condition_of_its_own_host(hosts, given):
    for host, of_deploy in zip(hosts, ({}, {}, {"_sudo": True}), strict=True):
        defaults, _ = arguments.pop_global_arguments(host.state, host, dict(of_deploy))
        ours = {**given, "path": "x", "_if": lambda host=host: host.name == "a"}
        theirs = dict(ours)
        with ctx_host.use(host), host.deploy("Trial", defaults, None):
            result = shared_work.arguments_of_operation(host.state, host, ours)
            assert result == arguments.pop_global_arguments(host.state, host, theirs)
        assert ours == theirs == {"path": "x"}
        result[0].clear()  # pyinfra takes some of them out


@pytest.mark.parametrize("wrong", [{"_if": True}, {"_if": lambda needed: True}, {"_serial": "yes"}])
def test_a_wrong_type_is_refused_after_a_right_one(hosts, wrong):
    host = hosts[0]
    with ctx_host.use(host):
        shared_work.arguments_of_operation(host.state, host, {"name": "A", "_if": lambda: True, "_serial": True})
        with pytest.raises(ArgumentTypeError):
            given = {"name": "A", "_if": lambda: True, "_serial": True, **wrong}
            shared_work.arguments_of_operation(host.state, host, given)
