"""The version is defined in one place, and the same everywhere."""

import re
from types import SimpleNamespace
from unittest.mock import create_autospec

import pytest

from primetime.converge import operations
from primetime.core import version
from primetime.core.errors import PrimetimeError
from primetime.core.paths import REPO
from primetime.core.project_folder import project_file
from primetime.inventory.records import converge_record
from primetime.topology import load
from primetime.workflows.ec2 import up_on_ec2
from tests.support.checkouts import RELEASES


def test_the_version_is_shown_with_its_revision() -> None:
    assert re.fullmatch(rf"primetime {re.escape(version.VERSION)} \(revision .+\)", version.text())


def test_changes_begin_with_this_version() -> None:
    headings = re.findall(r"^## (\S+)", (REPO / "CHANGELOG.md").read_text(), re.MULTILINE)
    assert headings[0] == version.VERSION


def test_the_changelog_has_every_release_in_order() -> None:
    headings = re.findall(r"^## (\d\S+)", (REPO / "CHANGELOG.md").read_text(), re.MULTILINE)
    assert headings[::-1] == list(dict.fromkeys([*RELEASES, version.VERSION]))


@pytest.mark.parametrize(
    ("own", "other", "is_newer"),
    [
        ("0.10.0", "0.9.0", False),
        ("0.10.0", "0.2.0", False),
        ("0.10.0", "0.10", False),
        ("0.10.0", "0.10.0", False),
        ("0.10.0", "", False),
        ("0.10.0", "0.10.1", True),
        ("0.10.0", "0.100.0", True),
        ("0.10.0", "1.0.0", True),
        ("0.9.0", "0.10.0", True),
    ],
)
def test_versions_are_ordered_by_their_numbers(own, other, is_newer, monkeypatch):
    monkeypatch.setattr(version, "VERSION", own)
    assert version.is_newer(other) == is_newer


def note_version_on_host_of(noted, monkeypatch, recorded=None, unit="", connector=None, name="redis-1"):
    def get_fact(_, command):
        return noted if "version" in command else unit

    host = SimpleNamespace(name=name, get_fact=get_fact, noop=lambda _: None, connector_cls=connector)
    record = {"redis-2": {"version primetime": "0.11.0"}, "collector": {"version primetime": "0.12.0"}}
    if recorded:
        record["redis-1"] = {"version primetime": recorded}
    monkeypatch.setattr(version, "VERSION", "0.13.0")
    monkeypatch.setattr(operations, "host", host)
    monkeypatch.setattr(operations.this_host, "declared_topology", lambda: load("production"))
    monkeypatch.setattr(converge_record, "read", lambda _: record)
    return [str(command) for command in operations.note_version._inner("/etc/primetime/version")]


@pytest.mark.parametrize(
    ("noted", "more"),
    [
        pytest.param("", {}, id="new"),
        pytest.param("", {"recorded": "0.11.0"}, id="replaced by a new one"),
        pytest.param("0.12.0", {"recorded": "0.12.0"}, id="at the stop"),
        pytest.param("0.12.0", {"name": "collector-i-0abc"}, id="upgraded member of a group"),
        pytest.param("0.12.0", {}, id="created by the stop, without a record"),
        pytest.param("0.9.0", {"connector": operations.NamedLocalConnector}, id="new instance from an old image"),
    ],
)
def test_a_host_gets_this_version(noted, more, monkeypatch):
    [command] = note_version_on_host_of(noted, monkeypatch, **more)
    assert "echo 0.13.0 >" in command


@pytest.mark.parametrize(
    ("noted", "more"),
    [
        pytest.param("0.9.0", {}, id="without a record"),
        pytest.param("0.11.0", {"recorded": "0.12.0"}, id="down during the converge with the stop"),
        pytest.param("0.12.0", {"recorded": "0.11.0"}, id="that converge was interrupted"),
        pytest.param("", {"unit": "primetime-firewall.service"}, id="from before the version file"),
    ],
)
def test_a_host_before_the_upgrade_stop_is_refused(noted, more, monkeypatch):
    with pytest.raises(PrimetimeError, match=f"redis-1 .* by primetime .*revision {RELEASES['0.12.0']}"):
        note_version_on_host_of(noted, monkeypatch, **more)


def test_up_on_ec2_refuses_a_recorded_host_before_the_stop_before_it_asks_aws(monkeypatch):
    topology = load("production")
    name = topology.nodes[0].name
    monkeypatch.setattr(converge_record, "read", lambda _: {name: {"version primetime": "0.11.0"}})
    provider = create_autospec(up_on_ec2.Ec2Provider, instance=True, topology=topology)
    with pytest.raises(PrimetimeError, match=f"{name} was last converged by primetime 0.11.0"):
        up_on_ec2.up(None, SimpleNamespace(provider=provider), None)
    assert provider.method_calls == []


def test_a_host_of_a_newer_version_is_refused(monkeypatch):
    with pytest.raises(PrimetimeError, match=r"converged by primetime 0\.100\.0, which is newer"):
        note_version_on_host_of("0.100.0", monkeypatch)


@pytest.mark.parametrize("release", RELEASES)
def test_a_project_of_each_release_opens(release, tmp_path, monkeypatch):
    monkeypatch.setenv("PRIMETIME_PROJECT", str(tmp_path))
    monkeypatch.delenv("PRIMETIME_TOPOLOGY", raising=False)
    (tmp_path / "primetime.toml").write_text(f'topology = "mine"\nversion = "{release}"\n')
    assert project_file.default_topology() == "mine"
