"""Messages and runbooks advise only what works on the cluster's provider, with its protections on."""

import json
import os
import re
import shlex
from dataclasses import asdict

import pytest

from primetime.cli import _parser, _run
from primetime.core.errors import PrimetimeError
from primetime.core.terminal.console import Console
from primetime.drivers.ssh.login import NO_LOGIN, Server
from primetime.drivers.ssh.site import FREE, OURS, SERVERS, UNREACHABLE, ReachedServer, Site
from primetime.inventory.live import live
from primetime.inventory.locator import locator_of
from primetime.inventory.model import STOPPED, HostsDown, NoHostUp
from primetime.inventory.records.maintenance import Window
from primetime.providers.base import provider_for
from primetime.providers.decommission import leave
from primetime.providers.local.changes import undeclared_sentence
from primetime.providers.servers import checks
from primetime.providers.servers.provider import ServersProvider
from primetime.topology import advice
from primetime.workflows.guards.changing import changing
from tests.support.docs.operations_page import OPERATIONS, RUNBOOKS, page
from tests.support.guarded_cluster import ADMITTED, GuardedCluster

PROTECTIONS = {"protect_data": True}
NO_ROUTE = f"{NO_LOGIN} (ssh: connect to host 10.40.0.6 port 22: No route to host)"
UNDECLARED = Server("cache-3", "10.40.0.7", "10.40.0.7")


def advised_command(message):
    """The words of the first command in a message, without its topology."""
    return shlex.split(re.sub(r" -t [^\s,]+", "", re.search(r"bin/primetime (.*?)(, |$)", str(message))[1]))


@pytest.fixture
def servers(tmp_path, monkeypatch, capsys, no_local_hosts):
    """Two declared servers and UNDECLARED. `states` has the state and problem of those that are not in order."""
    check_down = ServersProvider.check_down
    cluster = GuardedCluster("ssh", tmp_path, monkeypatch, capsys)
    monkeypatch.setattr(ServersProvider, "check_down", check_down)
    cluster.declare(**PROTECTIONS)
    cluster.states, cluster.claimed = {}, [*cluster.topology.servers.site.servers, UNDECLARED]

    def survey(site, chosen=None):
        records = {SERVERS: (1, json.dumps([asdict(server) for server in cluster.claimed]))}
        return [
            ReachedServer(s, "", *cluster.states.get(s.name, [OURS]), records=records) for s in chosen or site.servers
        ]

    monkeypatch.setattr(Site, "survey", survey)
    monkeypatch.setattr(Site, "record_servers", lambda _, servers: setattr(cluster, "claimed", list(servers)))
    monkeypatch.setattr("primetime.workflows.lifecycle.up.changing", changing)
    monkeypatch.setattr("primetime.workflows.lifecycle.down.changing", changing)
    return cluster


@pytest.mark.parametrize("on_air", [False, True])
@pytest.mark.parametrize("provider", ["nspawn", "ec2"])
def test_the_guard_admits_the_advised_start_of_hosts(tmp_path, monkeypatch, capsys, no_local_hosts, provider, on_air):
    cluster = GuardedCluster(provider, tmp_path, monkeypatch, capsys)
    cluster.declare(on_air, **PROTECTIONS)
    for error in (NoHostUp(cluster.topology), HostsDown(cluster.topology, {"cache-1": STOPPED})):
        assert cluster.run(advised_command(error)) == ADMITTED
        assert "--during-show" not in error.hint


@pytest.mark.parametrize(
    ("state", "step"),
    [
        ((UNREACHABLE, NO_ROUTE), "switch on or restart cache-2"),
        ((UNREACHABLE, f"{NO_LOGIN} (Host key verification failed.)"), "put it into your known_hosts"),
        ((FREE,), "primetime up"),
    ],
)
def test_each_message_about_a_server_names_the_step_for_its_cause(servers, state, step):
    topology, servers.states = servers.topology, {"cache-2": state}
    with pytest.raises(PrimetimeError) as login:
        locator_of(topology).ssh_config("cache-2")
    status = provider_for(topology).status(lambda _: None).lines[-1]
    messages = [login.value.hint, status, HostsDown(topology, live(topology).down).hint]
    messages += [finding.mend for finding in checks.of_servers(topology) if finding.check == "cache-2 login"]
    assert len(messages) == 3 + (state[0] == UNREACHABLE)
    assert all(step in text and ("primetime up" in text) == (state[0] == FREE) for text in messages), messages


@pytest.mark.parametrize("on_air", [False, True])
def test_the_advised_command_abandons_a_lost_server_of_a_protected_cluster(servers, on_air):
    servers.declare(on_air, **PROTECTIONS)
    servers.states["cache-3"] = (UNREACHABLE, NO_ROUTE)
    words = advised_command(undeclared_sentence(servers.topology, ["cache-3"]))
    assert servers.run(words).startswith("down gives up cache-3") and servers.exit_code == 2
    words.append("--yes")
    assert servers.run([word for word in words if word != "--purge"])["left"] and servers.exit_code == 3
    assert servers.run([*words, "--dry-run"])["would_remove"] == [] and servers.exit_code == 0
    assert UNDECLARED in servers.claimed and "refused" not in servers.stderr
    assert servers.run(words)["removed"] == ["cache-3"] and servers.exit_code == 0
    assert [server.name for server in servers.claimed] == ["cache-1", "cache-2"]


@pytest.mark.parametrize(("named", "lost"), [("cache-3", ""), ("cache-2", "cache-2"), ("cache-2,cache-3", "cache-3")])
def test_a_server_that_answers_or_is_declared_stays_protected(servers, named, lost):
    servers.states[lost] = (UNREACHABLE, NO_ROUTE)
    assert servers.run(["down", "--node", named, "--purge", "--yes"]) == "data_protected"
    assert len(servers.claimed) == 3


def test_a_lost_server_that_keeps_another_one_from_leaving_gets_the_same_advice(servers):
    servers.states["cache-3"] = (UNREACHABLE, NO_ROUTE)
    with pytest.raises(PrimetimeError, match="no host was removed") as refusal:
        leave(servers.topology, ["cache-2"], print)
    assert advised_command(refusal.value) == ["down", "--node", "cache-3", "--purge"]


def test_a_server_that_answers_is_drained_and_not_purged(servers):
    assert advised_command(undeclared_sentence(servers.topology, ["cache-3"])) == ["down", "--node", "cache-3"]


def test_a_host_in_maintenance_needs_no_start(servers):
    assert advised_command(HostsDown(servers.topology, {"cache-1": str(Window(0))})) == ["maintain", "cache-1", "--end"]


def test_advice_to_delete_begins_with_the_protection(servers):
    assert re.fullmatch("remove protect_data from .*, then purge", advice.deleting(servers.topology, "purge"))
    servers.declare()
    assert advice.deleting(servers.topology, "purge") == "purge"


@pytest.mark.parametrize("path", [*RUNBOOKS, OPERATIONS])
def test_a_runbook_works_on_ec2_and_on_servers(path):
    text = page(path)
    for words in map(shlex.split, re.findall(r"(?m)(?:^|`)primetime ((?:up|down)\b[^`\n]*)", text)):
        assert _parser(words).parse_args(words).yes and "--purge" not in words
    assert "\nprimetime up" not in text or "your own servers" in text
    assert all("On EC2" in part for part in text.split("\n\n") if "primetime scale" in part)


@pytest.mark.parametrize(("provider", "action"), [("nspawn", "converge"), ("processes", "up")])
def test_a_new_secret_names_a_command_that_the_provider_has(tmp_path, capsys, no_local_hosts, provider, action):
    topology = {"name": "advised", "provider": provider, "image": "bookworm", "shows": ["quiz"], "partial": True}
    topology["groups"] = {"cache": {"roles": ["redis"], "count": 1, "memory_mb": 256}}
    (file := tmp_path / "t.yml").write_text(json.dumps(topology))
    assert _run(["secret", "rotate", "redis_controller", "-t", str(file)], Console()) == 0
    printed = capsys.readouterr().out
    assert f"at the next {action}:" in printed and f"primetime {action} -t {file}\n" in printed


def test_a_policy_without_credentials_names_the_option_that_needs_none(tmp_path, monkeypatch, capsys):
    for name in [name for name in os.environ if name.startswith("AWS_")]:
        monkeypatch.delenv(name)
    monkeypatch.setenv("AWS_EC2_METADATA_DISABLED", "true")
    monkeypatch.setenv("AWS_REGION", "eu-west-1")
    monkeypatch.setenv("HOME", str(tmp_path))
    assert _run(["export", "iam-policy", "--demo"], Console()) == 1
    assert "--account" in capsys.readouterr().err
    assert _run(["export", "iam-policy", "--demo", "--account", "123456789012"], Console()) == 0
