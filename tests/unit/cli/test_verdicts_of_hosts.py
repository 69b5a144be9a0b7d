"""The verdicts of `doctor`, `down` and `verify` follow from the state that they find."""

from types import SimpleNamespace

import pytest

from primetime.cli import doctor as command
from primetime.core.terminal.console import Console
from primetime.drivers.nspawn import leftovers
from primetime.providers import decommission, doctor
from primetime.providers.base import Deleted, DownOptions, provider_for
from primetime.providers.local import hosts
from primetime.topology import load
from primetime.verify.run import group_sizes, summarise


@pytest.mark.parametrize(
    ("status", "sentence", "code"),
    [
        (doctor.OK, "all checks passed", 0),
        (doctor.WARNING, "1 check passed, 1 warning: overlayfs", 0),
        (doctor.BROKEN, "1 of 2 checks failed", 3),
    ],
)
def test_a_check_of_doctor_that_could_not_run_has_not_passed(monkeypatch, capsys, status, sentence, code):
    findings = [doctor.Finding("disk", "enough"), doctor.Finding("overlayfs", "only root can check this", status)]
    monkeypatch.setattr(doctor, "findings", lambda *_, **__: findings)
    assert command.run(SimpleNamespace(topology="ha", provider=None), Console(False)) == code
    assert capsys.readouterr().out.splitlines()[-1] == sentence


def test_down_names_what_has_survived_its_deletion(monkeypatch, tmp_path):
    monkeypatch.setenv("PRIMETIME_HOME", str(tmp_path))
    monkeypatch.setattr(leftovers, "find", lambda _: ["network link pt-1 exists"])
    monkeypatch.setattr(decommission, "leave", lambda *_: None)
    monkeypatch.setattr(hosts, "existing_states", lambda _: {"store-1": "running", "store-2": "running"})
    provider = provider_for(load("ha"))
    assert provider.confirm_deleted(Deleted()).lines == ["left behind: network link pt-1 exists"]
    assert provider.remove_nodes(["store-2"], DownOptions(), Console(False)).left == ["store-2"]


@pytest.mark.parametrize(("provider", "outcome"), [("nspawn", "deleted"), ("", "had no hosts to delete")])
def test_down_says_deleted_only_of_a_cluster_that_existed(monkeypatch, no_local_hosts, provider, outcome):
    monkeypatch.setattr("primetime.providers.driver_provider.remembered", lambda _: provider)
    monkeypatch.setattr(hosts, "down", lambda *_: None)
    monkeypatch.setattr(hosts, "remaining", lambda _: [])
    local = provider_for(load("ha"))
    [line] = local.confirm_deleted(local.down(DownOptions(), Console(False))).lines
    assert line.startswith(f"ha {outcome}; nothing left behind")


def test_down_names_the_folder_in_which_secrets_and_logs_stay(monkeypatch, no_local_hosts, tmp_path):
    monkeypatch.setenv("PRIMETIME_HOME", str(tmp_path))
    monkeypatch.setattr(hosts, "remaining", lambda _: [])
    [line] = provider_for(load("ha")).confirm_deleted(Deleted()).lines
    assert f"outside of {tmp_path}, which keeps its secrets, logs" in line


@pytest.mark.parametrize("members", [0, 1, 2])
def test_verify_fails_for_a_group_below_its_minimum(members):
    inventory = SimpleNamespace(topology=load("production"), members={f"collector-i-{n}" for n in range(members)})
    assert summarise(group_sizes(inventory, lambda _: True)).verdict.is_proved == (members == 2)
