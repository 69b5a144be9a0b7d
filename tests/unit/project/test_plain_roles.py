"""Roles without a settings.py or without services, and the packages that they import."""

import subprocess
import sys

import pyinfra
import pytest
from pyinfra.api import Config, Inventory
from pyinfra.api.connect import connect_all
from pyinfra.api.operations import run_ops
from pyinfra.api.state import StateStage
from pyinfra.connectors.sshuserclient.client import SSHClient
from pyinfra.context import ctx_config, ctx_host, ctx_inventory, ctx_state

import roles
from primetime.artifacts import role_packages
from primetime.converge.dry_run import saved_plan
from primetime.converge.project_code.loading import remaining_roles
from primetime.converge.project_code.state import ProjectState
from primetime.converge.removal import replaced
from primetime.converge.removal.declared import declarations_of
from primetime.converge.removal.record import Record
from primetime.core import paths
from primetime.core.errors import NotAsDeclared, UsageError
from primetime.core.ssh import config as ssh_config
from primetime.inventory.plain_pyinfra import with_proxy
from primetime.project.project_checks import declarations, templates
from primetime.project.role_matrix.hosts import BUILT_IN_ROLES, host_of
from primetime.project.role_matrix.validation import choose
from primetime.rolespec import role_folders
from primetime.topology import parse
from tests.support.hosts.noted_hosts import Recorded, RecordingConnector
from tests.support.plain_roles import FILES, write_package
from tests.support.projects import Project

TOPOLOGY = (
    "name: t\nprovider: nspawn\nimage: bookworm\nshows: [a]\ngroups: {a: {roles: [%s], count: 1, memory_mb: 128}}\n"
)
SETTINGS = """from dataclasses import dataclass
from primetime.rolespec import RoleSettings
@dataclass(frozen=True)
class Function(RoleSettings):
    group = "function"
    needs = ("script",)
SETTINGS = (Function,)
"""


@pytest.fixture
def project(tmp_path, monkeypatch):
    project = Project(tmp_path / "show", tmp_path)
    for name, text in FILES.items():
        project.write(name, text)
    monkeypatch.setenv(paths.PROJECT_VARIABLE, str(project.folder))
    monkeypatch.setenv("PRIMETIME_CACHE", str(tmp_path / "cache"))
    monkeypatch.setattr(roles, "__path__", paths.role_folders())
    monkeypatch.setattr(sys, "path", list(sys.path))
    yield project
    own = tuple(
        f"roles.{folder.name}" for folder in project.folder.glob("roles/*") if folder.name not in BUILT_IN_ROLES
    )
    for name in [name for name in sys.modules if name.startswith(own)]:
        del sys.modules[name]


def test_they_pass_the_check_with_any_data(project):
    project.write("group_data/script.py", "script_anything = [1]")
    project.write("inventories/t.yml", TOPOLOGY % "script, function" + "settings: {script_port: any}")
    findings = declarations.read()
    assert (findings.problems, list(templates.problems())) == ([], [])
    assert findings.roles == ["function", "included", "script"]


def test_a_folder_without_deploy_py_is_not_taken_for_a_misspelt_role(project):
    project.write("roles/banner/main.py", "")
    with pytest.raises(UsageError, match=r"write roles/banner/deploy\.py"):
        parse(TOPOLOGY % "banner", "t.yml")


def test_a_name_that_no_role_can_have_is_explained(project):
    project.write("roles/ssh_keys/deploy.py", "")
    project.write("roles/base/deploy.py", "")
    with pytest.raises(UsageError, match="rename roles/ssh_keys, since the name of a role is one word"):
        parse(TOPOLOGY % "ssh_keys", "t.yml")
    assert "there is a built-in role base" in "".join(declarations.read().problems)


def test_a_folder_of_shared_code_is_not_validated_by_itself(project):
    project.write("roles/shared/deploy.py", "def helper(argument): pass")
    project.edit("roles/script/deploy.py", "from io", "from roles.shared.deploy import helper\nfrom io")
    cases = choose([], "bookworm", None, "own", "test")
    assert [case.role for case in cases if case.role not in BUILT_IN_ROLES] == ["function", "included", "script"]
    assert declarations.read().problems == []


@pytest.mark.parametrize(
    ("text", "expected"),
    [
        ("def script(): pass", "script"),
        ("def script(): pass\nscript()", ""),
        ("def script(): pass\nif __name__ == '__main__': script()", "script"),
        ("@deploy()\ndef a(): b()\n@deploy()\ndef b(): pass\nHERE = Path()", "a"),
        ("@deploy()\ndef a(): pass\n@deploy()\ndef b(): pass\nb()", ""),
        ("def text(): pass\nfiles.put(text())", ""),
    ],
)
def test_a_function_is_called_unless_the_file_does_that(project, text, expected):
    project.write("roles/script/deploy.py", text)
    assert role_folders.entry_point("script") == expected


def test_each_role_has_its_own_files_and_comes_after_those_that_it_needs(project, monkeypatch):
    project.write("roles/function/settings.py", SETTINGS)
    # local.include would let gevent patch this process
    project.edit("roles/script/deploy.py", 'local.include("tasks/page.py")', FILES["roles/script/tasks/page.py"])
    assert host_of("function").roles == ("function", "script")
    monkeypatch.setattr(pyinfra, "is_cli", True)
    monkeypatch.setattr(RecordingConnector, "recorded", Recorded())
    state, hosts = ProjectState(), Inventory((["a"], {}), script=(["a"], {}), function=(["a"], {}))
    [host] = hosts
    host.connector_cls = RecordingConnector
    state.init(hosts, Config())
    with (
        ctx_state.use(state),
        ctx_config.use(state.config),
        ctx_inventory.use(hosts),
        ctx_host.use(host),
        state.plain(),
    ):
        connect_all(state)
        state.set_stage(StateStage.Prepare)
        for apply in remaining_roles(state):
            apply()
        state.set_stage(StateStage.Execute)
        run_ops(state)
    written = [("/etc/plain-script", "a\n"), ("/srv/plain-page", "page\n"), ("/etc/plain-function", "default\n")]
    assert list(RecordingConnector.recorded.files.items()) == written
    assert state.origins.roles_on(host) == {"script", "function"}
    placed = declarations_of(state, host, Record(), lambda command: "/etc/plain-function")
    assert placed.roles["script"].paths == ("/etc/plain-script", "/srv/plain-page")
    assert (placed.roles["function"].paths, placed.replaced) == ((), {"/etc/plain-function"})


def test_the_first_version_of_a_replaced_file_comes_back_when_no_role_needs_it(tmp_path, monkeypatch):
    def run(*commands):
        return subprocess.check_output(["sh", "-ec", "\n".join(commands)], text=True)

    monkeypatch.setattr(replaced, "FOLDER", str(tmp_path / "kept"))
    file = tmp_path / "it's here"
    for text in ("original", "of the role"):
        file.write_text(text)
        run(*replaced.backup_commands([str(file), str(tmp_path)], run))
    assert (tmp_path / "kept").stat().st_mode & 0o777 == 0o700
    assert replaced.restore_commands([str(file)], run) == ()
    run(*replaced.restore_commands([], run))
    assert (file.read_text(), (tmp_path / "kept").exists()) == ("original", False)


def test_plain_pyinfra_reaches_a_host_through_its_proxy_command(tmp_path):
    host = ssh_config.Host("a-1", "127.0.0.1", "", ("true", "proxy"))
    ssh_config.write_config(tmp_path / "config", tmp_path / "known", tmp_path / "key", [host])
    data = with_proxy(host.name, {"ssh_config": str(tmp_path / "config"), "ssh_proxy_command": host.proxy_command})
    address, options, *_ = SSHClient().parse_config(data["ssh_hostname"], {}, data["ssh_config_file"], "yes")
    options["sock"].process.communicate()
    assert (address, options["sock"].cmd) == (host.address, ["true", "proxy"])


@pytest.mark.release
def test_packages_are_installed_here_and_for_hosts_without_another_pyinfra(project, tmp_path):
    write_package(project)
    assert declarations.read().problems == []
    project.write("own/pyinfra/api.py", "")
    merged = role_packages.added_to(project.folder / "own", tmp_path, "3.13", "arm64")
    modules = sorted(str(file.relative_to(merged)) for file in merged.glob("*/*.py"))
    assert modules == ["banner_words/__init__.py", "pyinfra/api.py", "pyinfra_banner/__init__.py"]


def test_a_saved_plan_notices_a_change_of_any_operation_without_a_name(tmp_path, monkeypatch):
    monkeypatch.setattr(saved_plan, "source_digest", lambda topology: "same")
    first, second = ({"node": "a-1", "operation": "Script | files.put", "commands": [path]} for path in ("/a", "/b"))
    saved_plan.save(tmp_path / "plan", "t", [second])
    with pytest.raises(NotAsDeclared, match="out of date"):
        saved_plan.require_same(tmp_path / "plan", "t", [first, second])


def test_a_new_state_has_its_working_folder_before_it_has_hosts():
    state = ProjectState()
    state.cwd = "/folder"
    assert state.cwd == "/folder"
