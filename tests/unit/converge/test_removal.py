"""What a converge removes and refuses, by the records of hosts."""

import json
import os
import re
import subprocess
import tarfile
from dataclasses import replace
from functools import partial
from pathlib import Path

import pytest

from primetime.converge.removal import drains, record
from primetime.converge.removal.declared import Declarations, declarations_of
from primetime.converge.removal.record import Record, Resources
from primetime.converge.removal.refusals import refusals
from primetime.converge.removal.steps import HostChange, host_change
from primetime.core import deletion
from primetime.core.errors import PrimetimeError
from primetime.drivers.ssh import commands, on_server
from primetime.inventory.model import Inventory
from primetime.topology import inventory_groups, load, parse
from tests.support.project_deploys import prepared, run
from tests.support.removal import apply, preview

pytestmark = pytest.mark.merge


def declaring(**roles: str) -> Inventory:
    groups = "".join(f"  {name}: {{roles: [{text}], count: 1, memory_mb: 2048}}\n" for name, text in roles.items())
    text = f"name: t\nprovider: nspawn\nimage: bookworm\nshows: [a]\npartial: true\ngroups:\n{groups}"
    return Inventory(parse(text, "t.yml"), {}, "10.0.0.0/24", ())


@pytest.mark.parametrize(
    ("before", "after", "says"),
    [
        (("redis", "base"), ("base", "redis"), ""),
        (("warehouse", "base"), ("base", "base"), ""),
        (("warehouse", "base"), ("base", "warehouse"), "it has the last copy of /var/lib/primetime-warehouse"),
        (("zookeeper", "zookeeper"), ("base", "zookeeper"), "declare it again, and converge first"),
        (("hdfs/namenode", "base"), ("base", "base"), "the stored events depend on it"),
        (("hdfs/datanode", "hdfs/datanode"), ("base", "hdfs/datanode"), "--node a-1"),
    ],
)
def test_a_role_leaves_unless_data_or_a_quorum_is_lost(before: list[str], after: list[str], says: str) -> None:
    records = {
        name: Record(dict.fromkeys(inventory_groups([role]), Resources()))
        for name, role in zip(("a-1", "b-1"), before, strict=True)
    }
    refused = list(refusals(declaring(a=after[0], b=after[1]), records, lambda host, command: ""))
    assert [says in reason for _, reason in refused] == ([True] if says else [])


@pytest.mark.parametrize(
    ("recorded", "state", "says"),
    [
        ({}, "active", ""),  # by an earlier version
        ({"zookeeper_client_port": 2181}, "active", ""),
        ({"zookeeper_client_port": 2182}, "inactive\nactivating", "-- systemctl stop 'primetime-zookeeper'"),
        ({"zookeeper_client_port": 2182}, "inactive\nfailed", ""),
        ({"hdfs_namenode_rpc_port": 8021}, "inactive", "declare 8021 again"),
    ],
)
def test_a_port_of_the_store_changes_only_while_it_is_stopped(recorded: dict[str, int], state: str, says: str) -> None:
    inventory = Inventory(load("ha"), {}, "10.0.0.0/24", ())
    records = {"store-1": record.parse(Record(ports=recorded).text(), "store-1", (), {}), "third-1": Record()}
    refused = list(refusals(inventory, records, lambda host, command: state if host == "third-1" else "inactive"))
    assert [says in reason for _, reason in refused] == ([True] if says else [])


def change(before: Record, now: dict[str, Resources], role: str, purge: bool = False, answer: str = "") -> HostChange:
    inventory, everything = declaring(a=role), Resources()
    for placed in now.values():
        everything |= placed
    wanted = Declarations(now, {group: group for group in now}, everything)
    return host_change(
        inventory,
        inventory.topology.nodes[0],
        before,
        wanted,
        lambda text: answer * ("dpkg" in text),
        as_if_all_exist,
        purge,
    )


def as_if_all_exist(paths: dict[str, str]) -> deletion.Outcome:
    return {"deleted": [path for path, kind in paths.items() if kind in (deletion.FILE, deletion.TREE)], "kept": {}}


def deleted_paths(found: HostChange) -> list[str]:
    of_steps = [command for step in found.steps for command in step.commands]
    return [path for command in of_steps for path in getattr(command, "expected", ())]


def test_the_folder_of_the_login_keeps_its_mode_if_all_of_our_folders_are_declared(tmp_path: Path) -> None:
    def query(command: str) -> str:
        return subprocess.check_output(["sh", "-c", command], cwd=tmp_path, text=True)

    tmp_path.chmod(0o700)
    inventory = declaring(a="base")
    declared = Declarations(everything=Resources(paths=("/etc/primetime/version",)), folders={"/etc/primetime"})
    planned = host_change(inventory, inventory.topology.nodes[0], Record(), declared, query, as_if_all_exist, False)
    assert planned.steps == ()


def test_what_another_role_or_a_package_has_is_not_deleted() -> None:
    shared, conffile = "/opt/primetime/bin/shared", "/etc/memcached.conf"
    own = Resources(paths=(conffile, "/opt/primetime/bin/own", shared), data=("/srv/own", "/var/lib/both"))
    now = {"redis": Resources(paths=(shared,), data=("/var/lib/both/redis",))}
    found = change(
        Record({"own": own}, folders=dict.fromkeys(own.data, deletion.TREE)),
        now,
        "redis",
        purge=True,
        answer=f"memcached: {conffile}",
    )
    assert deleted_paths(found) == ["/opt/primetime/bin/own", "/srv/own"]
    assert ("own" in found.during.roles, "own" in found.after.roles, found.after.left) == (True, False, {})


def test_a_role_that_stays_loses_configuration_that_it_no_longer_declares_but_no_program() -> None:
    before = Record({"redis": Resources(paths=("/etc/primetime/redis/follow", "/opt/primetime/redis-1"))})
    found = change(before, {"redis": Resources()}, "redis")
    assert deleted_paths(found) == ["/etc/primetime/redis/follow"]
    assert change(found.after, {"redis": Resources()}, "redis").steps == ()


def test_without_a_valid_record_each_unit_belongs_to_the_nearest_service() -> None:
    output = 'primetime-redis-sentinel.service\nprimetime-redis.service\nprimetime-unknown.service\n{"for'
    found = record.parse(output, "a-1", ["redis"], {})
    assert {group: placed.units for group, placed in found.roles.items()} == {
        "redis": (),
        "redis_sentinel": ("primetime-redis-sentinel.service",),
    }


def test_a_record_is_read_back_and_a_newer_one_is_refused() -> None:
    written = Record({"redis": Resources(("a.service",), ("/etc/a",))}, {"own": Resources(users=("own",))}, "/spool")
    assert record.parse(written.text(), "a-1", [], {}) == written
    with pytest.raises(PrimetimeError, match="from a newer primetime"):
        record.parse('{"format": 2}', "a-1", [], {})


@pytest.mark.parametrize("is_stored", [True, False])
def test_a_collector_is_stopped_only_when_its_spool_is_stored(
    is_stored: bool, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(drains, "DRAIN_FLAG_FILE", str(tmp_path / "draining"))
    (tmp_path / "1.sealed").touch()
    programs = {"systemctl": f'echo "$@" >>{tmp_path}/calls', "sleep": f"rm {tmp_path}/1.sealed" if is_stored else ":"}
    for name, text in programs.items():
        (tmp_path / name).write_text(f"#!/bin/sh\n{text}\n")
        (tmp_path / name).chmod(0o755)
    monkeypatch.setattr(drains, "STALL_TIMEOUT_S", 2)
    monkeypatch.setenv("PATH", f"{tmp_path}:{os.environ['PATH']}")
    done = subprocess.run(["sh", "-c", drains.drain_spool(str(tmp_path))], capture_output=True)
    outcome = (done.returncode == 0, (tmp_path / "calls").exists(), (tmp_path / "draining").exists())
    assert outcome == (is_stored,) * 3


def test_a_drain_waits_for_as_long_as_the_shipper_keeps_a_stored_segment(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(drains, "DRAIN_FLAG_FILE", str(tmp_path / "draining"))
    monkeypatch.setattr(drains, "STALL_TIMEOUT_S", 1)
    (tmp_path / "1.sealed").touch()
    fakes = f"systemctl() {{ :; }}; sleep() {{ [ $waited -lt 30 ] || rm {tmp_path}/1.sealed; }}"
    codes = [subprocess.run(["sh", "-c", fakes + drains.drain_spool(str(tmp_path), s)]).returncode for s in (0, 29.5)]
    assert codes == [1, 0]


def test_a_purge_spares_the_data_and_users_that_a_server_had_before(tmp_path: Path) -> None:
    new, empty, filled = folders = [tmp_path / name for name in ("new", "empty", "filled")]
    empty.mkdir()
    (filled / "theirs").mkdir(parents=True)
    nothing = {"paths": {}, "units": {}, "sysctls": {}} | {key: [] for key in ("packages", "clocks", "added", "groups")}
    before = json.dumps({"data": {str(path): on_server._keep_path(path) for path in folders}, "users": [], **nothing})
    for path in folders:
        (path / "ours").mkdir(parents=True)
    local = declaring(a="base")
    inventory = replace(local, topology=replace(local.topology, provider="ssh"))
    left = Record(left={"zookeeper": Resources(data=tuple(map(str, folders)), users=("their-own-user",))})
    left = replace(left, folders=dict.fromkeys(map(str, folders), deletion.TREE))
    purge = partial(
        host_change,
        inventory,
        inventory.topology.nodes[0],
        left,
        Declarations({}, {}, Resources()),
        preview=preview,
        purge=True,
    )

    found = purge(lambda line: before * ("cat " in line))
    assert "userdel" not in str(found.steps)
    apply(found)

    assert (new.exists(), list(empty.iterdir()), (filled / "theirs").exists()) == (False, [], True)
    with pytest.raises(PrimetimeError, match="unknown which data the server had before"):
        purge(lambda _: "")


@pytest.mark.parametrize("purge", [False, True])
def test_the_data_of_a_removed_role_stays_without_purge_and_a_spool_with_events_always(purge):
    before = Record({"own": Resources(data=("/srv/own",))}, {"old": Resources(data=("/srv/old",))}, spool="/srv/spool")
    before = replace(before, folders={"/srv/own": deletion.TREE, "/srv/old": deletion.TREE})
    found = change(before, {}, "redis", purge)
    assert (sorted(deleted_paths(found)), len(found.after.left)) == (
        (["/srv/old", "/srv/own"], 0) if purge else ([], 2)
    )
    refused = refusals(
        declaring(a="redis"), {"a-1": before}, lambda _, line: "1.sealed" * (before.spool in line), purge
    )
    assert ["not being stored" in reason for _, reason in refused] == [True] * purge


@pytest.mark.parametrize("others", [(), ("lib/notes", "local.db", "data/entries")])
@pytest.mark.parametrize("copy", ['files.sync("program", "%s", exclude="*.db"', 'unpack_tar("program.tar", "%s"'])
def test_a_removal_deletes_only_what_the_role_has_copied_into_a_folder(project, tmp_path, monkeypatch, copy, others):
    for module in ("declared", "ownership"):
        monkeypatch.setattr(f"primetime.converge.removal.{module}.SYSTEM_PATH", re.compile("/"))
    folder = tmp_path / "trial"
    for name in ("main", "lib/a b", "data/entries"):
        project.write(f"program/{name}", "")
    with tarfile.open(project.folder / "program.tar", "w") as tar:
        tar.add(project.folder / "program", ".")
    project.write("program/local.db", "")
    state = prepared(project, "from primetime.converge.operations import *", f"{copy % folder}, _run_once=True)")
    inventory = declaring(a="base")
    wanted = declarations_of(state, state.inventory.get_host("a"), Record(), subprocess.getoutput)
    wanted.roles["trial"] |= Resources(data=(f"{folder}/data",) if others else ())
    wanted.own_folders[f"{folder}/data"] = deletion.TREE
    assert run(state) == ([], [])
    for name in others:
        (folder / name).write_text("the only copy")

    def converge(before, now, purge=False):
        found = host_change(inventory, inventory.topology.nodes[0], before, now, lambda _: "", preview, purge)
        apply(found)
        return record.parse(found.after.text(), "a-1", (), {})

    after = converge(converge(Record(), wanted), Declarations())
    remaining = {path for path in folder.rglob("*") if path.is_file()}
    assert remaining == {folder / name for name in others}
    assert (folder.exists(), bool(after.left), after.contents) == (bool(others), bool(others), {})
    assert not converge(after, Declarations(), purge=True).left
    remaining = {path for path in folder.rglob("*") if path.is_file()}
    assert remaining == {folder / name for name in others[:2]}


def test_giving_a_server_back_spares_a_new_folder_with_data_in_it(tmp_path, monkeypatch):
    monkeypatch.setattr(commands, "try_run", lambda *words: "")
    originals = {str(tmp_path / name): on_server._keep_path(tmp_path / name) for name in ("trial", "trial/conf.d")}
    for name in ("conf.d", "data"):
        (tmp_path / "trial" / name).mkdir(parents=True)
    deletion.delete(on_server._new_paths(originals) | {str(tmp_path / "trial/data"): deletion.SPARED})
    assert [path.name for path in tmp_path.glob("trial/*")] == ["data"]


@pytest.mark.parametrize("was_there", [False, True])
def test_a_purge_spares_a_data_folder_of_the_system_that_was_there_before_the_role(project, was_there):
    state = prepared(project, "from primetime.converge.operations import *", 'data_folder("/etc/trial", "root", "755")')
    before = Record()
    for listing in ("/etc/trial" * was_there, "/etc/trial"):
        wanted = declarations_of(state, state.inventory.get_host("a"), before, lambda _, listing=listing: listing)
        assert wanted.roles["trial"].data == (() if was_there else ("/etc/trial",))
        before = replace(change(before, wanted.roles, "base").during, folders=wanted.own_folders)
    assert ("/etc/trial" in deleted_paths(change(before, {}, "base", purge=True))) != was_there


@pytest.mark.parametrize("was_in_services", [True, False])
def test_a_unit_that_has_left_the_services_of_a_role_is_stopped(was_in_services, project):
    old = Resources(("old.service",), ("/etc/systemd/system/old.service",))
    project.write("roles/feed/deploy.py", "")
    before, inventory = Record({"feed": old}, services=old.units * was_in_services), declaring(a="feed")
    wanted = Declarations(
        {"feed": Resources(("new.service",))}, {}, Resources(("new.service",)), services={"new.service"}
    )

    found = host_change(inventory, inventory.topology.nodes[0], before, wanted, lambda _: "", as_if_all_exist, False)
    assert ("systemctl stop old.service" in str(found.steps)) == was_in_services
    assert deleted_paths(found) == [*old.paths] * was_in_services
    assert found.after.services == ("new.service",)
