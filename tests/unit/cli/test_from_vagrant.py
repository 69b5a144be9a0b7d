"""Command lines of Vagrant, and the refusals that come before Vagrant runs."""

import shlex

import pytest

from primetime.cli.from_vagrant import parse
from primetime.core.errors import UsageError
from primetime.core.guards.refusals import DataProtected
from primetime.core.messages.progress import SILENT
from primetime.drivers.nspawn import state
from primetime.drivers.vagrant import commands, containers
from primetime.inventory import providers
from primetime.inventory.providers import driver_for
from primetime.topology import load
from primetime.workflows.lifecycle import vagrant

TOPOLOGY = """name: test-own
provider: vagrant:libvirt
image: bookworm
shows: [quiz]
partial: true
protect_data: true
groups:
  one: {roles: [base], count: 1, memory_mb: 128}
  extra: {roles: [base], count: 1, memory_mb: 128, optional: true}
"""


@pytest.fixture
def topology(tmp_path, monkeypatch):
    monkeypatch.setattr(state, "STATE", tmp_path / "state")
    monkeypatch.setattr(state, "RUN", tmp_path / "run")
    monkeypatch.setattr(providers, "STATE", tmp_path / "state")
    monkeypatch.setattr(containers, "folder", lambda: tmp_path / "lxc")
    monkeypatch.setattr(commands, "require", lambda: pytest.fail("vagrant was called"))
    (tmp_path / "t.yml").write_text(TOPOLOGY)
    return load(str(tmp_path / "t.yml"))


def run(topology, line):
    return vagrant.run(topology, parse(line.split())[0], SILENT)


@pytest.mark.parametrize(
    ("line", "expected"),
    [
        ("--debug up a --provider lxc b --no-provision", ("up", ["a", "b"], False, "lxc")),
        ("up --provider=lxc --no-parallel --color", ("up", [], None, "lxc")),
        ("reload --provision --provision-with x a", ("reload", ["a"], True, None)),
        ("ssh -p -c 'ls -l' a -- --provider b", ("ssh", ["a"], None, None)),
        ("destroy -f -- a", ("destroy", ["a"], None, None)),
        ("snapshot restore a clean", ("snapshot restore", ["a"], None, None)),
        ("upload -c from to a", ("upload", [], None, None)),
        ("upload from to a -c", ("upload", [], None, None)),
    ],
)
def test_a_command_line_is_read_as_by_vagrant(line, expected):
    command, provider = parse(shlex.split(line))
    assert (command.verb, command.targets, command.provision, provider) == expected


@pytest.mark.parametrize("line", ["destroy -f", "destroy one-1", "snapshot restore clean", "snapshot pop"])
def test_protected_data_is_not_deleted(topology, line):
    driver_for(topology).ex_create_network()
    with pytest.raises(DataProtected):
        run(topology, line)


@pytest.mark.parametrize(("target", "hint"), [("extra-1", "--with extra"), ("1a2b3c4", "one-1"), ("/(/", "pattern")])
def test_only_the_cluster_s_machines_can_be_named(topology, target, hint):
    with pytest.raises(UsageError, match=hint):
        run(topology, f"destroy -f {target}")


def test_the_hosts_of_other_providers_are_refused(topology):
    state.Network(topology.name).add(state.NodeRecord("one-1", "10.1.1.10", 128, None, "bookworm", "/nowhere"), {})
    for other, provider in ((topology, "nspawn"), (load("production"), "ec2")):
        with pytest.raises(UsageError, match=f"uses the provider {provider}"):
            vagrant.with_provider(other, "lxc", "lxc")
