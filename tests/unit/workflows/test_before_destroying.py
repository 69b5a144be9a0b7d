"""The refusals, and the order of steps, that stand before the deletion of hosts, demos and backups."""

import sys
from contextlib import nullcontext
from dataclasses import replace
from types import SimpleNamespace
from unittest.mock import Mock

import pytest

from primetime.cli.from_vagrant import parse
from primetime.core.errors import PrimetimeError, UsageError
from primetime.core.messages.progress import SILENT
from primetime.drivers.vagrant import containers
from primetime.inventory import backup_places
from primetime.inventory.records import guard_record
from primetime.providers.local import hosts, ownership
from primetime.topology import load
from primetime.workflows.control import cluster_control
from primetime.workflows.data import backup, backup_retention
from primetime.workflows.demo import local
from primetime.workflows.ec2 import demo as on_ec2
from primetime.workflows.guards import cluster_data
from primetime.workflows.lifecycle import converge, down, vagrant
from tests.support.steps import Refused, Steps

TOPOLOGY = load("demo")


@pytest.fixture
def steps(monkeypatch: pytest.MonkeyPatch) -> Steps:
    return Steps(monkeypatch)


def run_vagrant(steps: Steps, line: str, *, code: int = 0, vms: tuple = (), lxc: tuple = (), is_new: bool = False):
    """Vagrant exits with `code`, and leaves these VMs and containers."""
    driver = Mock(ex_destroy_network=steps.function("destroy network"), ex_start_with=lambda *_: code)
    steps.replace(vagrant, "changing", nullcontext(Mock()))
    steps.replace(vagrant.project, "recorded", Mock())
    steps.replace(vagrant, "remembered", "" if is_new else "vagrant:lxc")
    steps.replace(vagrant, "_driver", driver)
    steps.replace(vagrant, "_project", Mock(ids=lambda: vms, global_id=lambda _: ""))
    steps.replace(vagrant, "_run_vagrant", code)
    steps.replace(vagrant, "record_addresses")
    steps.replace(cluster_data, "confirm_deletion")
    steps.replace(containers, "named", lxc)
    steps.replace(ownership, "require")
    steps.replace(ownership, "conflict", True)
    steps.replace(hosts, "existing_states", {node.name: "running" for node in TOPOLOGY.nodes})
    steps.replace(vagrant, "down", Mock(lines=[], left=[]))
    vagrant.run(TOPOLOGY, parse(line.split())[0], SILENT)


@pytest.mark.parametrize(
    ("outcome", "is_deleted"),
    [({}, True), ({"vms": ("store-1",)}, False), ({"lxc": ("store-1",)}, False), ({"code": 1}, False)],
)
def test_vagrant_destroy_deletes_the_cluster_only_with_its_last_machine(steps: Steps, outcome, is_deleted) -> None:
    run_vagrant(steps, "destroy -f redis-1", **outcome)
    assert ("down" in steps.begun) == is_deleted


@pytest.mark.parametrize("step", ["require", "confirm_deletion"])
def test_vagrant_destroys_no_machine_of_another_owner_or_with_an_only_copy(steps: Steps, step: str) -> None:
    steps.refused = step
    with pytest.raises(Refused):
        run_vagrant(steps, "destroy -f")
    assert "_run_vagrant" not in steps.begun


@pytest.mark.parametrize(
    ("outcome", "is_deleted"), [({"is_new": True}, True), ({}, False), ({"is_new": True, "vms": ("store-1",)}, False)]
)
def test_a_failed_vagrant_up_deletes_only_a_new_and_empty_network(steps: Steps, outcome, is_deleted) -> None:
    run_vagrant(steps, "up", code=1, **outcome)
    assert ("destroy network" in steps.begun) == is_deleted


def test_a_timer_spares_a_cluster_that_took_the_name_while_it_waited_for_the_lock(steps: Steps) -> None:
    def require(_: object) -> None:
        if "changing" in steps.begun:
            raise Refused("another cluster")

    steps.replace(down, "provider_for", Mock(down=steps.function("down")))
    steps.replace(down, "require_allowed")
    steps.replace(down.page_process, "discard")
    steps.replace(down, "changing", nullcontext())
    with pytest.raises(Refused):
        down.delete_identified(TOPOLOGY, Mock(require=require))
    assert "down" not in steps.begun


def test_the_live_page_keeps_a_collector_that_cannot_be_drained(steps: Steps) -> None:
    control = Mock(_drain=steps.function("drain"))
    control._fault_driver().destroy_node = steps.function("destroy")
    steps.replace(cluster_control, "changing", nullcontext())
    steps.refused = "drain"
    with pytest.raises(Refused):
        cluster_control.ClusterControl.remove(control, "collector-2", print)
    assert "destroy" not in steps.begun


def test_the_live_page_deletes_no_collector_of_another_cluster(steps: Steps) -> None:
    control = Mock(require_same=steps.function("require"))
    steps.replace(cluster_control, "changing", nullcontext())
    steps.refused = "require"
    with pytest.raises(Refused):
        cluster_control.ClusterControl.remove(control, "collector-2", print)
    control._fault_driver().destroy_node.assert_not_called()


@pytest.mark.parametrize(
    ("provider", "states", "refused", "refusal"),
    [
        ("ec2", {"store-1": "running"}, "", "local hosts only"),
        ("nspawn", {}, "", "is not running"),
        ("nspawn", {"store-1": "running"}, "require", "require"),
    ],
)
def test_a_reset_takes_only_the_running_local_cluster_of_its_file(steps, provider, states, refused, refusal) -> None:
    steps.replace(local, "recipe_for", Mock(needs_root=False))
    steps.replace(ownership, "require")
    steps.replace(hosts, "existing_states", states)
    steps.monkeypatch.setattr(local, "changing", lambda *_, **__: pytest.fail("the reset has begun"))
    steps.refused = refused
    with pytest.raises(PrimetimeError, match=refusal):
        local.reset(replace(TOPOLOGY, provider=provider), Mock(seed=1))


@pytest.mark.parametrize(
    ("owners", "name", "refusal"),
    [(["ben"], None, "you have 0"), (["anna", "anna"], None, "you have 2"), (["anna"], "demo-9", "no demo demo-9")],
)
def test_a_demo_on_ec2_ends_only_if_it_is_clear_which_one_is_meant(steps: Steps, owners, name, refusal) -> None:
    demos = [SimpleNamespace(name=f"demo-{number}", by=owner) for number, owner in enumerate(owners)]
    steps.replace(on_ec2, "_services", Mock(ec2=Mock(region_name="eu-west-1")))
    steps.replace(on_ec2.identity, "operator", "anna")
    steps.replace(on_ec2.resources, "find", demos)
    steps.replace(on_ec2, "_remove")
    with pytest.raises(UsageError, match=refusal):
        on_ec2.end(None, name)
    assert on_ec2.end(None, "demo-0", dry=True) == "demo-0"
    assert "_remove" not in steps.begun


def test_a_new_demo_on_ec2_removes_only_those_that_have_ended(steps: Steps) -> None:
    demos = [SimpleNamespace(name="ended", has_ended=True), SimpleNamespace(name="running", has_ended=False)]
    remove = Mock()
    steps.monkeypatch.setattr(on_ec2, "_remove", remove)
    steps.replace(on_ec2, "_services", Mock())
    steps.replace(on_ec2, "_cost", "")
    steps.replace(on_ec2, "_start", "link")
    steps.replace(on_ec2.instance, "pack")
    steps.replace(on_ec2.base_images, "newest")
    steps.replace(on_ec2.resources, "choose_network", ("vpc-1", []))
    steps.replace(on_ec2.resources, "find", demos)
    on_ec2.start(TOPOLOGY, None, Mock(lifetime_s=3600, size="", subnet="", demo_words=[]))
    assert [call.args[1] for call in remove.call_args_list] == ["ended"]


def test_no_backup_expires_by_a_checkout_that_lacks_a_change_of_its_settings(steps: Steps) -> None:
    steps.replace(guard_record, "as_applied", TOPOLOGY)
    steps.replace(guard_record, "read")
    steps.replace(backup_places, "scheduled_place", {"/backups": ""})
    review = Mock(lacking={})
    steps.monkeypatch.setattr(backup_retention, "Review", lambda *_: review)
    assert backup_retention.find_retention(TOPOLOGY, "/backups", None, None).count == backup_retention.KEEP
    review.lacking = {f"{backup_retention.FILE}group_data/backup.py": ""}
    assert backup_retention.find_retention(TOPOLOGY, "/backups", None, None).count == sys.maxsize


def test_only_a_known_place_of_backups_is_retired(steps: Steps) -> None:
    steps.replace(backup, "changing", nullcontext())
    steps.replace(backup, "live")
    steps.replace(backup, "hbase_of", Mock())
    steps.replace(backup_places, "known_locations", {})
    steps.replace(backup.erasures, "places", {"/backups": None})
    steps.replace(backup.locations, "remove")
    with pytest.raises(UsageError, match="not a known place"):
        backup.retire(TOPOLOGY, "/backup")
    assert "remove" not in steps.begun


@pytest.mark.parametrize("step", ["check_purge", "require_drained"])
@pytest.mark.usefixtures("no_local_hosts")
def test_a_converge_purges_nothing_after_a_refusal(steps: Steps, step: str) -> None:
    steps.replace(converge, "provider_for", Mock(topology=TOPOLOGY, check_purge=steps.function("check_purge")))
    steps.replace(converge, "to_apply", TOPOLOGY)
    steps.replace(
        converge,
        "changing",
        nullcontext(Mock(topology=TOPOLOGY, is_during_show=False, applying=lambda **_: nullcontext())),
    )
    steps.replace(converge.changes, "require_drained")
    steps.monkeypatch.setattr(converge, "run_deploy", lambda *_, **__: pytest.fail("the converge has begun"))
    steps.refused = step
    with pytest.raises(Refused):
        converge.converge(TOPOLOGY, purge=True)
