"""After any edit and on every provider, the last copy of a role's data goes only with `--purge`."""

import json
import sys
from contextlib import nullcontext
from dataclasses import replace
from subprocess import CompletedProcess
from types import SimpleNamespace

import pytest

import roles
from primetime.converge.removal import record
from primetime.converge.removal.record import Record, Resources
from primetime.converge.removal.refusals import RECOMPUTED, REPLICATED
from primetime.core import notices, paths, ssh
from primetime.core.errors import UsageError
from primetime.core.guards.refusals import DataProtected
from primetime.core.messages.progress import SILENT
from primetime.drivers.ssh.site import OURS, ReachedServer, Site
from primetime.inventory.model import HostAccess, Inventory
from primetime.inventory.providers import ExistingHost
from primetime.inventory.records import cluster_record, guard_record, member_record
from primetime.providers import decommission
from primetime.providers.base import DownOptions, provider_for
from primetime.providers.ec2 import provider as ec2_provider
from primetime.providers.ec2 import undeclared
from primetime.providers.ec2.boot import user_data
from primetime.providers.ec2.hosts import live, moving_members
from primetime.providers.ec2.resources.existing import ExistingResource
from primetime.providers.local import changes, hosts
from primetime.providers.servers import claims
from primetime.rolespec.dependencies import label
from primetime.rolespec.settings import data_dirs, settings_classes
from primetime.topology import parse
from primetime.topology.membership import Membership
from tests.support.aws.answers import Answers, services
from tests.support.guarded_cluster import declaration
from tests.support.hosts import searched_folder

UPLOADS = """\
from dataclasses import dataclass
from primetime.rolespec import RoleSettings

@dataclass(frozen=True)
class Uploads(RoleSettings):
    group = "uploads"
    data_dirs = ("/srv/uploads",)

SETTINGS = (Uploads,)
"""
PROVIDERS = ("nspawn", "vagrant:lxc", "ssh", "ec2")
WITH_DATA = [group for group, cls in settings_classes().items() if cls.data_dirs]
ONLY_COPIES = [group for group in (*WITH_DATA, "uploads") if group not in (*REPLICATED, RECOMPUTED)]
EDITS = ("rename", "move", "lower")


class Cluster:
    """Hosts that have only a record of their roles. `destroyed` names those whose disks were deleted."""

    def __init__(self, monkeypatch, provider):
        self.provider = provider
        self.records = {}
        self.destroyed = []
        self.notices = []
        self.has_files = True  # which no role has written
        self.patch = monkeypatch.setattr
        self.patch(notices, "send", self.notices.append)
        self.patch(ssh.Host, "attempt", lambda host, *words: self._answer(host.name, *words))
        self.patch(cluster_record, "read", lambda *_: "")
        self.patch(guard_record, "read", lambda *_: None)
        self.patch(member_record, "present", lambda _: Membership())
        driver = SimpleNamespace(list_nodes=self._list_nodes)
        self.patch(decommission, "driver_for", lambda _: driver)
        for module in (changes, hosts):
            self.patch(module, "existing_hosts", lambda _: dict.fromkeys(self.records, ExistingHost("running", "")))
        for module in (changes, decommission):
            self.patch(module, "live", self._inventory)
        self.patch(decommission, "_remove", lambda _, __, node, *___: self._delete(node.name, provider != "ssh"))
        for survey in ("survey", "survey_all"):
            self.patch(Site, survey, lambda *_: list(map(self._reach, self.records)))
        self.patch(claims, "release", self._release)
        aws = services()
        aws.ec2.ex_get_launch_template_data = Answers({})
        self.patch(ec2_provider.Ec2Provider, "services", aws)
        for module in (ec2_provider, undeclared):
            self.patch(module, "find", self._find)
        self.patch(live, "inventory", self._inventory)
        self.patch(moving_members, "present", lambda *_: Membership())
        self.patch(user_data, "parse_settings", lambda _: {"groups": self.records[self.leaving].roles})
        self.patch(undeclared, "_remove_node", lambda _, __, ___, node, *____: self._delete(node.name, True))
        self.patch(undeclared, "_remove_groups", lambda *_: None)

    def edit(self, kind, group, folders=()):
        """The state after an edit and its converge, in which `leaving` is undeclared and has the data of a role."""
        name = "old" if kind == "lower" else "new"
        self.leaving = "old-2" if kind == "lower" else "old-1"
        document = declaration(self.provider)
        shape = document["groups"]["cache"] | {"roles": [_declared_as(group)], "memory_mb": 4096}
        shape |= {"hosts": shape["hosts"][:1]} if "hosts" in shape else {"count": 1}
        self.topology = parse(json.dumps(document | {"groups": {name: shape}}), "t.yml")
        base = {"base": Resources()}
        own = {group: Resources(data=(*data_dirs([group]), *folders))}
        self.records[f"{name}-1"] = Record(base | own)
        self.records[self.leaving] = Record(base, left=own) if kind == "move" else Record(base | own)

    def down(self, purge=False):
        provider_for(self.topology).remove_nodes([self.leaving], DownOptions(yes=True, purge=purge), SILENT)

    def plan(self):
        if self.provider == "ec2":
            lost = undeclared.find_lost_data(
                provider_for(self.topology).services, self.topology, self._find(), [self.leaving]
            )
            return "\n".join(lost.plan_lines())
        return changes.undeclared_sentence(self.topology, [self.leaving])

    def _answer(self, name, script, _=0, stdin=""):
        output = self.records[name].text() if record.READ_COMMAND in script else ""
        if searched_folder.is_search(stdin):
            folders = searched_folder.arguments_of(stdin)["folders"]
            output = json.dumps({group: paths for group, paths in folders.items() if paths and self.has_files})
        return CompletedProcess(script, 0, output.encode(), b"")

    def _list_nodes(self):
        return [SimpleNamespace(name=name, state="running", extra={"ssh_config": ""}) for name in self.records]

    def _inventory(self, topology, *_):
        located = {node.name: HostAccess("127.0.0.1", "", "", "") for node in topology.nodes}
        return Inventory(topology, located, "127.0.0.0/24", ())

    def _find(self, *_):
        things = [ExistingResource("node", name, name, extra="running") for name in self.records]
        things.append(ExistingResource("template", "old", "lt-1"))
        return {thing.key: thing for thing in things}

    def _reach(self, name):
        return ReachedServer(SimpleNamespace(name=name), "", OURS)

    def _release(self, _, servers, purge, __):
        self.destroyed += [each.server.name for each in servers if purge]
        return {}, []

    def _delete(self, name, with_disk):
        del self.records[name]
        self.destroyed += [name] * with_disk


def _declared_as(group):
    """The role in a topology that gives a host this group."""
    return label(settings_classes()[group].watches or group)


@pytest.fixture(scope="module")
def project(tmp_path_factory):
    folder = tmp_path_factory.mktemp("project")
    for name, text in {"uploads/settings.py": UPLOADS, "uploads/deploy.py": "", "site/deploy.py": ""}.items():
        (folder / "roles" / name).parent.mkdir(parents=True, exist_ok=True)
        (folder / "roles" / name).write_text(text)
    yield folder
    for name in ("roles.uploads", "roles.uploads.settings"):
        sys.modules.pop(name, None)


@pytest.fixture
def cluster(request, project, monkeypatch):
    monkeypatch.setenv(paths.PROJECT_VARIABLE, str(project))
    monkeypatch.setattr(roles, "__path__", paths.role_folders())
    monkeypatch.setattr(sys, "path", list(sys.path))
    return Cluster(monkeypatch, getattr(request, "param", "nspawn"))


@pytest.mark.parametrize("cluster", PROVIDERS, indirect=True)
def test_the_last_copy_goes_only_with_purge(cluster):
    for group in ONLY_COPIES:
        for edit in EDITS:
            cluster.records.clear()
            cluster.destroyed.clear()
            cluster.edit(edit, group)
            plan = cluster.plan()
            assert f" {label(group)} on {cluster.leaving} (" in plan and "--purge" in plan
            assert data_dirs([group])[0] in plan
            if cluster.provider == "ssh":
                cluster.down()
                cluster.edit(edit, group)
            else:
                with pytest.raises(
                    UsageError, match=f"only copy of .*{label(group)} on {cluster.leaving} .*: add --purge"
                ):
                    cluster.down()
            assert cluster.destroyed == [], (group, edit)
            cluster.down(purge=True)
            assert cluster.destroyed == [cluster.leaving], (group, edit)


@pytest.mark.parametrize("cluster", PROVIDERS, indirect=True)
@pytest.mark.parametrize("group", [group for group in REPLICATED if group != "zookeeper"])
def test_even_purge_keeps_stored_events_that_no_other_host_has(cluster, group):
    cluster.edit("rename", "uploads")
    cluster.records["old-1"] = Record({"base": Resources(), group: Resources()})
    with pytest.raises(UsageError, match="stored events"):
        cluster.down(purge=True)
    assert cluster.destroyed == []


@pytest.mark.parametrize("cluster", PROVIDERS, indirect=True)
@pytest.mark.parametrize("edit", EDITS)
def test_only_a_renamed_group_gets_the_advice_to_keep_its_name(cluster, edit):
    cluster.edit(edit, "uploads")
    advice = "nothing copies that data to new-1: a new host starts empty\nif you have renamed the group old, restore"
    assert (advice in cluster.plan()) == (edit == "rename")


@pytest.mark.parametrize("cluster", ["nspawn", "ec2"], indirect=True)
def test_a_dry_run_and_the_deletion_name_the_data(cluster, monkeypatch):
    monkeypatch.setattr("primetime.providers.local.ownership.require_no_mounts", lambda _: None)
    cluster.edit("lower", "uploads")
    planned = provider_for(cluster.topology).plan_down(["old-2"], DownOptions(purge=True))
    assert planned.lines[-1] == "would destroy the data of uploads on old-2 (/srv/uploads)"
    assert planned.details["destroys"] == [{"node": "old-2", "role": "uploads", "paths": ["/srv/uploads"]}]
    cluster.down(purge=True)
    assert cluster.notices == ["destroyed the data of uploads on old-2 (/srv/uploads)"]


@pytest.mark.parametrize("cluster", ["nspawn", "ec2"], indirect=True)
@pytest.mark.parametrize("edit", EDITS)
@pytest.mark.parametrize("has_files", [False, True])
def test_an_undeclared_folder_of_a_project_needs_purge_if_it_has_other_files_than_the_role_s(cluster, edit, has_files):
    cluster.has_files = has_files
    cluster.edit(edit, "site", ["/var/www/site"])
    assert (" site on old-" in cluster.plan()) == has_files
    with pytest.raises(UsageError, match="add --purge") if has_files else nullcontext():
        cluster.down()
    assert cluster.destroyed == [cluster.leaving] * (not has_files)


@pytest.mark.parametrize("cluster", PROVIDERS, indirect=True)
@pytest.mark.parametrize("group", ["monitoring", "logs_store", "uploads"])
def test_protect_data_takes_purge_away_except_for_metrics_and_logs(cluster, group):
    cluster.edit("rename", group)
    cluster.topology = replace(cluster.topology, protect_data=True)
    is_protected = group == "uploads"
    with pytest.raises(DataProtected, match="only copy of the data of uploads") if is_protected else nullcontext():
        cluster.down(purge=True)
    assert cluster.destroyed == ["old-1"] * (not is_protected)


def test_redis_needs_no_purge_and_names_the_recount(cluster):
    cluster.edit("rename", "redis")
    groups = {"new": ["redis"], "store": ["hbase/regionserver"]}
    groups = {name: {"roles": roles, "count": 1, "memory_mb": 2048} for name, roles in groups.items()}
    cluster.topology = parse(json.dumps(declaration("nspawn") | {"groups": groups}), "t.yml")
    assert "shippers compute them" in cluster.plan() and "--purge" not in cluster.plan()
    cluster.down()
    assert cluster.destroyed == ["old-1"] and "shippers compute them" in cluster.notices[0]


@pytest.mark.parametrize("group", ["redis", "logs_store"])
def test_a_plan_says_that_a_moved_role_starts_empty(cluster, group):
    groups = {"old": ["base"], "new": [label(group)]}
    groups = {name: {"roles": roles, "count": 1, "memory_mb": 2048} for name, roles in groups.items()}
    topology = parse(json.dumps(declaration("nspawn") | {"groups": groups}), "t.yml")
    cluster.records["old-1"] = Record({"base": Resources(), group: Resources()})
    planned = changes.role_changes(topology, {"old-1": "running"})
    assert planned.empty_starts == [f"warning: the data of {label(group)} stays on old-1, so new-1 will start empty"]
    assert planned.refused == []
