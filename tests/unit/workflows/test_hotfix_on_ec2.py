"""A hotfix leaves a cluster parked or awake, and reachable, as it was last applied."""

from dataclasses import replace

import pytest
import yaml

from primetime.core.guards.refusals import CheckoutBehind
from primetime.core.project_folder.git_checkout import contains, head
from primetime.inventory.records import guard_record
from primetime.inventory.records.cluster_state import state_of
from primetime.topology.guarded_keys import GUARDED
from primetime.topology.parsing import keys
from primetime.workflows.guards.changing import to_apply
from primetime.workflows.guards.policy import Overrides
from tests.support.clones import Clone
from tests.support.guarded_cluster import GuardedCluster, declaration
from tests.support.team import commit, git

PARKED = {"parked": True}
# A hotfix applies these as its file has them. A key for the present state of one cluster belongs in GUARDED instead.
CONFIGURATION = {
    *("name", "provider", "extends", "region", "zones", "network", "vpc", "subnets", "ssh"),
    *("tags", "ebs_key", "permissions_boundary", "dns", "acm_certificate", "reservation", "hardened", "partial"),
    *("image", "groups", "roles", "settings", "app", "flows", "notify", "audiences", "suggestions", "brand"),
}


@pytest.fixture
def own(tmp_path, monkeypatch, capsys, no_local_hosts):
    GuardedCluster("ec2", tmp_path, monkeypatch, capsys)
    for function in (head, contains):
        monkeypatch.setattr(f"primetime.core.project_folder.git_checkout.{function.__name__}", function)
    monkeypatch.setattr("primetime.workflows.guards.history_entry.SEND_TIMEOUT_S", 600)
    git(tmp_path, "init", "-b", "main", "own")
    return Clone(tmp_path / "own")


def apply_and_go_back(clone, *versions):
    """Commit and apply the topology with each set of further keys, then check out the last but one."""
    for further in versions:
        clone.file.write_text(yaml.safe_dump(declaration("ec2") | further))
        commit(clone.folder)
        clone.apply()
    git(clone.folder, "checkout", "-b", "hotfix", "HEAD~")


def as_hotfix(clone):
    return to_apply(clone.topology, Overrides(hotfix=True))


@pytest.mark.parametrize(("versions", "effect"), [(({}, PARKED, {}), "park"), (({}, PARKED), "wake")])
def test_a_hotfix_neither_parks_nor_wakes(own, versions, effect):
    apply_and_go_back(own, *versions)
    with pytest.raises(CheckoutBehind, match=f"would {effect} the cluster: .*--hotfix.*neither parks nor wakes"):
        own.apply()
    assert "keeps the applied parked" in own.apply(hotfix=True)
    assert as_hotfix(own).is_parked == (versions[-1] == PARKED)


def test_a_hotfix_is_refused_if_a_record_of_0_9_does_not_say_that_the_cluster_is_parked(own):
    apply_and_go_back(own, {}, PARKED)
    record = own.record
    guard_record.write(state_of(own.topology), replace(record, text=record.text.replace("parked: true\n", "")))
    with pytest.raises(CheckoutBehind, match="copy the applied parked into"):
        own.apply(hotfix=True)


def test_a_hotfix_opens_no_ports_that_were_closed_to_the_controllers(own):
    apply_and_go_back(own, {"public_controllers": "all"}, {"public_controllers": "ssh"})
    assert as_hotfix(own).cloud.ssh_only == ("203.0.113.7/32",)


def test_each_key_is_either_kept_or_applied_by_a_hotfix():
    assert {key.name for key in keys.KEYS} - GUARDED.keys() == CONFIGURATION
