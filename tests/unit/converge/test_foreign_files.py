"""No removal deletes what others have put where a role has been, and its dry run says the same."""

import json
import re
import subprocess
import sys
from contextlib import ExitStack
from functools import partial
from pathlib import Path

import pytest

from primetime.converge import guest
from primetime.converge.removal import ownership
from primetime.converge.removal.declared import Declarations, declarations_of
from primetime.converge.removal.record import Record, Resources
from primetime.converge.removal.steps import extended_record, host_change
from primetime.core import deletion
from primetime.core.errors import PrimetimeError
from primetime.core.messages.progress import SILENT
from primetime.core.paths import REPO, process_folder
from primetime.drivers.ssh import on_server
from primetime.drivers.ssh.site import source_of_call
from primetime.inventory.model import Inventory
from primetime.providers.base import DownOptions, provider_for
from primetime.rolespec.settings import data_dirs, settings_classes
from primetime.topology import as_processes, load
from tests.support.project_deploys import prepared, run
from tests.support.removal import apply, confine_server, preview

pytestmark = pytest.mark.merge

ROLE = """
for folder in ("home/editor", "var/lib/rundowns", "var/lib/new", "mnt/media"):
    files.directory(f"{root}/{folder}", mode="700")
files.sync("program", f"{root}/opt/trial", _run_once=True)
files.put("program/lib/main.py", f"{root}/etc/trial/trial.conf", _run_once=True)
for name in ("tool", "their tool", "their other tool"):
    files.link(f"{root}/etc/trial/{name}", target="/bin/sh", _run_once=True)
"""


def plant(folder):
    (folder / "theirs").mkdir(parents=True)
    (folder / "their key").write_text("the only copy")
    (folder / "their link").symlink_to("theirs")


@pytest.mark.parametrize("purges", [(True,), (False, True)])
@pytest.mark.parametrize("command", ["converge", "down"])
def test_a_removal_deletes_only_the_roles_own(project, tmp_path, monkeypatch, command, purges):
    root = tmp_path / "host"
    confine_server(tmp_path, monkeypatch)
    for module in ("declared", "ownership"):
        monkeypatch.setattr(f"primetime.converge.removal.{module}.SYSTEM_PATH", re.compile(f"{root}/(etc|opt)"))
    for module in ("converge.removal.declared", "core.deletion"):
        monkeypatch.setattr(f"primetime.{module}.DATA_PLACES", (f"{root}/var/",))
    for name in ("home/editor", "var/lib/rundowns"):
        plant(root / name)
    project.write("program/lib/main.py", "")
    state = prepared(project, f"root = '{root}'", ROLE)
    host, inventory = state.inventory.get_host("a"), Inventory(load("demo"), {}, "10.0.0.0/24", ())
    node = inventory.topology.in_group("redis")[0]
    record = extended_record(inventory, node, Record(), declarations_of(state, host, Record(), subprocess.getoutput))
    Path(on_server.ROLES).write_text(record.text())
    on_server.claim("racks", "a")
    on_server.keep(guest._declared_resources(state, host))
    assert run(state) == ([], [])
    for name in ("mnt/media", "opt/trial", "opt/trial/lib", "etc/trial"):
        plant(root / name)
    (root / "var/lib/new/data").touch()
    (root / "var/lib/new/link").symlink_to(root / "home/editor")
    for link in root.glob("etc/trial/their*tool"):
        link.unlink()
    (root / "etc/trial/their tool").touch()
    (root / "etc/trial/their other tool").symlink_to("their tool")
    foreign, named = set(root.rglob("their*")), set()

    for purge in purges:
        if command == "down":
            expected = on_server.release("racks", "a", purge, dry=True)
            assert on_server.release("racks", "a", purge) == expected
            named.update(expected["kept"])
        else:
            change = host_change(inventory, node, record, Declarations(), lambda _: "", preview, purge)
            apply(change)
            record = change.after
            named.update(change.kept)
            assert purge or f"{root}/opt/trial" in record.left["trial"].data
        assert set(root.rglob("their*")) == foreign
        assert (root / "var/lib/new/data").exists() != purge
    assert {path for path in root.rglob("*") if path.is_file()} <= foreign
    assert {f"{root}/home/editor", f"{root}/mnt/media/their key", f"{root}/opt/trial/lib/theirs"} <= named


@pytest.mark.parametrize("purges", [(True,), (False, True)])
def test_a_name_like_ours_is_no_reason_to_purge_a_folder_on_a_server(tmp_path, monkeypatch, purges):
    confine_server(tmp_path, monkeypatch)
    monkeypatch.setattr(on_server, "OUR_DATA", (f"{tmp_path.relative_to('/')}/var/primetime-*",))
    on_server.claim("racks", "a")
    on_server._write("before", on_server._read("before") | {"users": ["primetime-trial-job"]})
    Path(on_server.ROLES).write_text(Record({"own": Resources(units=("primetime-own.service",))}).text())
    theirs = {"primetime-backups", "primetime-redis-saved", "primetime-redis.tar", "primetime-notes.log"}
    for name in (*theirs, "primetime-guard", "primetime-patch.log", "primetime-own", "primetime-trial-job"):
        plant(tmp_path / "var" / name)
    for purge in purges:
        expected = on_server.release("racks", "a", purge, dry=True)
        assert on_server.release("racks", "a", purge) == expected
    assert {path.name for path in (tmp_path / "var").iterdir()} == theirs
    assert {Path(path).name for path in expected["kept"]} == theirs


def test_a_purge_of_a_server_knows_each_name_that_built_in_roles_use_in_var():
    pattern = re.compile(r"(?:var/(?:lib|cache|log)/|(?:State|Cache|Logs)Directory=)(primetime-[a-z][\w.-]*)")
    files = [*REPO.glob("primetime/**/*.py"), *REPO.glob("roles/**/*.py"), *REPO.glob("templates/*/*.*")]
    files += REPO.glob("primetime/agents/standalone/*/*.*")
    names = {name for file in files for name in pattern.findall(file.read_text(errors="replace"))}
    records = {Path(path).name for path in (on_server.STATE, on_server.REPLACED, on_server.KEPT, on_server.DECLARED)}
    declared = {Path(folder).name for folder in data_dirs(settings_classes())}  # the record of roles has these
    assert {name for name in names - declared if not on_server._OUR_NAME.fullmatch(name)} == records, (
        "add it to data_dirs"
    )


@pytest.mark.parametrize("folder", ["backup", "ready", "nagios-web", "warehouse/server"])
def test_a_folder_of_configuration_is_not_deleted_whole_by_a_record_without_folders(folder):
    paths = (f"/etc/primetime/{folder}", "/etc/primetime/collector/lua")
    kinds = deletion.written_paths(paths, contents={}, folders=(), is_built_in=True)
    assert list(kinds.values()) == [deletion.FOLDER, deletion.TREE]


def test_a_purge_spares_an_existing_folder_into_which_jenkins_has_put_its_backups():
    kinds = ownership.data("jenkins", ["/var/lib/archives", "/var/lib/primetime-jenkins"], Record(), None)
    assert list(kinds.values()) == [deletion.FOREIGN, deletion.TREE]


@pytest.mark.needs("mount")
@pytest.mark.parametrize("point", ["srv", "srv/data", "srv/data/a share"])
@pytest.mark.parametrize("kind", [deletion.TREE, deletion.CONTENT, deletion.FOLDER, deletion.SPARED])
def test_a_mount_above_at_or_in_a_roles_folder_is_named_and_not_entered(tmp_path, point, kind):
    for name in ("nas/data", "srv/data/a share"):
        (tmp_path / name).mkdir(parents=True)
    (tmp_path / "nas/data/film").touch()
    paths = {f"{tmp_path}/srv/data": kind, f"{tmp_path}/{point}/data/film": deletion.FILE}
    command = ["unshare", "--mount", "sh", "-c", 'mount --bind nas "$0" && exec "$1" -IS -', point, sys.executable]
    source = source_of_call(on_server, "deletion.delete", paths=paths)
    outcome = json.loads(subprocess.check_output(command, input=source, text=True, cwd=tmp_path))
    assert outcome == {"deleted": [], "kept": {f"{tmp_path}/{point}": deletion.IS_MOUNT}}
    assert (tmp_path / "nas/data/film").exists()


@pytest.mark.parametrize("kind", [deletion.TREE, deletion.CONTENT])
def test_a_system_folder_is_not_emptied_although_a_role_declares_it(kind):
    assert deletion.delete({"/var/spool": kind}, dry=True) == {
        "deleted": [],
        "kept": {"/var/spool": deletion.IS_FOREIGN},
    }


@pytest.mark.parametrize("kind", [deletion.TREE, deletion.CONTENT, deletion.FOLDER])
def test_a_link_in_the_place_of_a_folder_is_not_followed(tmp_path, kind):
    plant(tmp_path / "elsewhere")
    (tmp_path / "data").symlink_to("elsewhere")
    outcome = deletion.delete({f"{tmp_path}/data": kind, f"{tmp_path}/data/their key": deletion.FILE})
    assert outcome == {"deleted": [], "kept": {f"{tmp_path}/data": deletion.IS_FOREIGN}}


@pytest.fixture
def mount():
    with ExitStack() as stack:

        def at(folder):
            folder.mkdir(parents=True)
            subprocess.run(["mount", "-t", "tmpfs", "tmpfs", folder], check=True)
            stack.callback(subprocess.run, ["umount", folder], check=True)

        yield at


@pytest.mark.needs("mount")
def test_only_earlier_versions_without_a_mount_are_removed(project, tmp_path, mount):
    current, earlier, mounted = (tmp_path / f"jars-{digit * 12}" for digit in "abc")
    mount(mounted / "share")
    staying = {current, mounted / "share", tmp_path / "jars-extra", earlier.with_suffix(".bak")}
    for folder in (earlier, *staying):
        plant(folder)
    state = prepared(project, "from primetime.converge.operations import *", f"remove_other_versions('{current}')")
    assert run(state) == ([], [])
    assert {path.parent for path in tmp_path.rglob("their key")} == staying


@pytest.mark.needs("mount")
def test_down_refuses_a_cluster_on_this_machine_whose_folder_has_a_mount(tmp_path, monkeypatch, mount):
    monkeypatch.setenv("PRIMETIME_HOME", str(tmp_path))
    provider = provider_for(as_processes(load("demo")))
    mount(process_folder("demo") / "share")
    for step in (provider.plan_down, partial(provider.check_down, reporter=SILENT)):
        with pytest.raises(PrimetimeError, match=r"run umount \S+/share first"):
            step(None, DownOptions())
