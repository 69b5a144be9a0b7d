"""A project's variables, modules and packages are its own."""

import re
import sys
import zipfile
from pathlib import Path

import pytest
from pyinfra.api import Inventory
from pyinfra.context import ctx_host

from primetime.converge import pyinfra_patches, this_host
from primetime.converge.project_code import mistakes
from primetime.core.errors import UsageError
from primetime.core.paths import PROJECT_VARIABLE, REPO
from primetime.inventory.host_data import check_host_data
from primetime.project.project_checks import declarations
from primetime.rolespec import (
    group_data,
    local_packages,
    project_packages,
    project_variables,
    settings,
    unread_settings,
)
from tests.support.projects import Project

pytestmark = pytest.mark.merge

WHEEL = "vendor/house-1-py3-none-any.whl"


@pytest.fixture
def project(tmp_path, monkeypatch):
    project = Project(tmp_path / "show [1]", Path(sys.executable).parent)
    project.write("primetime.toml", "")
    monkeypatch.setenv(PROJECT_VARIABLE, str(project.folder))
    monkeypatch.setenv("PRIMETIME_CACHE", str(tmp_path / "cache"))
    return project


def test_a_project_s_code_gets_its_values_and_primetime_keeps_its_own():
    ours = {"release": "bookworm", "address": "10.0.0.2", "network": "10.0.0.0/24", "ssh_user": "root"}
    variables = {"release": "2.7.1", "ssh_user": "ops"}
    host = Inventory(([("a", project_variables.for_project(ours, variables))], variables)).get_host("a")
    pyinfra_patches.merge_data(host, variables)
    assert {name: host.data.get(name) for name in ours} == ours
    defaults = {"release": "1.0", "network": "backstage"}
    with pyinfra_patches.suspended([host]), ctx_host.use(host), host.deploy("Web", None, defaults):
        assert [host.data.get(name) for name in ours] == ["2.7.1", "10.0.0.2", "backstage", "root"]
        assert this_host.release() == "bookworm"


def test_built_in_code_does_not_read_host_data_that_a_project_can_replace():
    direct = re.compile(rf"""host\.data\.(get\(")?({"|".join(project_variables.SHARED)})\b""")
    files = [*REPO.glob("roles/*/*.py"), *REPO.glob("primetime/converge/**/*.py")]
    assert not [file for file in files if direct.search(file.read_text())], "use project_variables.own"


def test_a_variable_with_a_role_s_prefix_is_the_project_s_if_its_code_reads_it(project):
    project.write("tasks/save.py", "host.data.get('backup_enabled')")
    project.write("templates/save", "{{ host.data.redis_version }}")
    [problem] = settings.problems({"backup_enabled": True, "redis_version": 7, "redis_maxmemoy_mb": 1}, "all.py")
    assert "did you mean redis_maxmemory_mb" in str(problem)


def test_an_unknown_name_in_the_variables_of_an_own_role_is_the_project_s(project):
    project.write("roles/trial/deploy.py", "print(host.data.backup_enabled, host.data.monitoring_enabled)")
    project.write("group_data/trial.py", "backup_enabled = monitoring_enabled = True\nredis_maxmemoy_mb = 1")
    check_host_data(variables := group_data.overrides(["trial"], {}), "a", ["trial"])
    [warning] = declarations.warnings()
    assert variables["backup_enabled"] and "redis_maxmemoy_mb is no setting" in warning and "maxmemory_mb?" in warning


@pytest.mark.parametrize(("group", "line"), [("trial", "redis_port = 'high'"), ("redis", "redis_maxmemoy_mb = 1")])
def test_a_wrong_setting_is_still_refused(project, group, line):
    project.write("roles/trial/deploy.py", "")
    project.write(f"group_data/{group}.py", line)
    with pytest.raises(UsageError, match=line.split()[0]):
        group_data.group_data()


def test_an_import_from_the_role_s_own_folder_gets_its_correction(project):
    project.write("roles/trial/our_utils.py", "")
    with pytest.raises(ImportError) as raised:
        exec(compile("import our_utils", project.folder / "roles/trial/deploy.py", "exec"))
    assert mistakes.describe(raised.value).endswith("start at the project's folder, so write roles.trial.our_utils")


@pytest.mark.parametrize(
    "code",
    [
        "from primetime.machines.processes.setup import NodeSetup",
        "from primetime.rolespec import NoSuchName",
        "from primetime import no_such_name",
        "from primetime import rolespec; rolespec.no_such_name",
        "from primetime import rolespec; rolespec.Endpoint.no_such_name",
        "from primetime.topology import load; load('demo').is_strict",
        "from primetime import rolespec; rolespec.Endpoint('http', 80, strict_users=())",
    ],
)
def test_a_name_that_primetime_lacks_leads_to_the_upgrade_steps(project, code):
    with pytest.raises((ImportError, AttributeError, TypeError)) as raised:
        exec(compile(code, project.folder / "roles/trial/deploy.py", "exec"))
    assert "help upgrade.md" in mistakes.describe(raised.value)


def test_a_missing_name_in_a_role_s_settings_leads_to_the_upgrade_steps(project):
    project.write("roles/trial/deploy.py", "")
    project.write("roles/trial/settings.py", "from primetime.machines.processes.setup import NodeSetup")
    assert "help upgrade.md" in project.shell("python -m primetime check 2>&1", 3, PYTHONPATH=str(REPO)).stdout


def test_a_host_without_an_own_role_gets_sudo_if_the_project_s_deploy_needs_it(project):
    project.write("deploy.py", "")
    assert local_packages.ordinary(["redis"]) == ()
    project.write("config.py", "from pyinfra import config\nconfig.SUDO = True")
    assert local_packages.ordinary(["redis"]) == ("sudo",)


def test_both_sides_of_a_collision_are_named(project):
    project.write(project_packages.FILE, "\ufeffJinja2==2.11 \\\r\n  --hash=sha256:0\r\npyinfra>=3  # fits\r\n")
    [package] = project_packages.conflicts()
    assert "Jinja2==2.11, but your code gets primetime's Jinja2 3." in package
    shared, reserved = project_variables.collisions({"release": 1, "ssh_user": "ops", "colour": "red"})
    assert shared.startswith("release is also host data of primetime") and reserved.startswith("ssh_user has no effect")


@pytest.mark.parametrize(
    ("line", "source"),
    [
        (f"# in-house\r./{WHEEL}  # ours", WHEEL),
        (f"{WHEEL}[fast]; python_version > '3'", WHEEL),
        (f"house @ {{uri}}/{WHEEL}", WHEEL),
        (f"{{folder}}/{WHEEL}", WHEEL),
        ("--find-links=../vendor\r\nhouse==1", WHEEL),
        ("-e ./house", "house/src/house.py"),
    ],
)
@pytest.mark.parametrize("encoding", ["utf-8", "utf-16"])
def test_a_package_that_is_listed_by_its_path_is_built_again_after_a_change(project, line, source, encoding):
    project.write(project_packages.FILE, line.format(uri=project.folder.as_uri(), folder=project.folder))
    file = project.folder / project_packages.FILE
    file.write_bytes(file.read_bytes().decode().encode(encoding))
    project.write("house/pyproject.toml", "")
    folders = []
    for name, text in ((source, "old"), ("house/build/lib/house.py", "by pip"), (source, "new")):
        project.write(name, text)
        folders.append(project_packages.install_folder())
    assert folders[0] == folders[1] != folders[2]


@pytest.mark.parametrize("file", ["group_data/all.py", "roles/trial/settings.py"])
def test_declarations_import_the_project_s_packages_and_modules(project, file):
    project.write(WHEEL, "")
    with zipfile.ZipFile(project.folder / WHEEL, "w") as wheel:
        wheel.writestr("house.py", "WORD = 'quiet'")
        wheel.writestr("house-1.dist-info/METADATA", "Metadata-Version: 2.1\nName: house\nVersion: 1\n")
        wheel.writestr("house-1.dist-info/WHEEL", "Wheel-Version: 1.0\nRoot-Is-Purelib: true\nTag: py3-none-any\n")
        wheel.writestr("house-1.dist-info/RECORD", "")
    project.write(project_packages.FILE, f"--no-index\n./{WHEEL}")
    project.write("deploy/words.py", "from house import WORD")  # primetime has a deploy.py
    project.write(file, "from deploy.words import WORD\nprint(WORD)\nSETTINGS = ()")
    line = "cd roles; python -Pc 'from primetime.rolespec.group_data import *; group_data()'"
    variables = {PROJECT_VARIABLE: str(project.folder), "PYTHONPYCACHEPREFIX": sys.pycache_prefix or ""}
    assert project.shell(line, PYTHONPATH=str(REPO), **variables).stdout == "quiet\n"


@pytest.mark.parametrize(
    ("file", "text", "advice"),
    [
        ("group_data/redis.yml", "maxmemory_mb: 64", "group_data/redis.py"),
        ("group_data/redis", "redis_maxmemory_mb: 64", "group_data/redis.py"),
        ("group_data/all/redis.py", "redis_maxmemory_mb = 64", "group_data/all.py"),
        ("group_vars/cache.yml", "---\nredis_maxmemory_mb: 64", "role"),
        ("group_data/redis.py", "maxmemory_mb = 64", "redis_maxmemory_mb?"),
        ("group_data/redis.py", "port = 6380", "redis_port?"),
        ("group_data/redis.py", "REDIS_MAXMEMORY_MB = 64", "redis_maxmemory_mb?"),
        ("group_data/all.py", "rediss_maxmemory_mb = 64", "redis_maxmemory_mb?"),
        ("group_data/all.py", "redis = {'maxmemory_mb': 64}", "redis_maxmemory_mb?"),
        ("group_data/redis.py", "PORT = 6380\nredis_port = PORT", ""),
        ("group_data/all.py", "port = 1\ncolour = 'red'", "settings.md settings.md"),
        ("group_data/README.md", "redis_maxmemory_mb = 64", ""),
        ("group_vars/all.yml", "ansible_user: ops", ""),
    ],
)
def test_a_setting_that_nothing_reads_causes_a_warning(project, file, text, advice):
    project.write(file, text)
    warnings = [*map(str, unread_settings.in_other_files({"all", "redis"})), *declarations.warnings()]
    assert [warning.split()[-1] for warning in warnings] == advice.split()


def test_a_variable_or_file_that_the_project_reads_causes_no_warning(project):
    project.write("group_data/redis.yml", "redis_port: 6380")
    project.write("group_data/redis.py", "maxmemory_mb = 64\nsource = 'redis.yml'")
    project.write("deploy.py", "print(host.data.maxmemory_mb, host.data.source)")
    assert [*unread_settings.in_other_files({"redis"}), *declarations.warnings()] == []


def test_a_declaration_outside_of_the_role_s_class_gets_a_warning(project):
    project.write("group_data/all.py", "needed_for_votes = False")
    [warning] = declarations.warnings()
    assert "all.py: needed_for_votes" in warning and "into the class" in warning
    project.write("roles/right/settings.py", "class Right:\n    needed_for_votes = False")
    project.write("roles/wrong/settings.py", "class Wrong: ...\nneeded_for_votes = False")
    [problem] = unread_settings.outside_of_classes()
    assert "wrong/settings.py: needed_for_votes has no effect" in problem.message


@pytest.mark.parametrize(
    ("image", "settings", "text"),
    [
        ("trixie", "", ""),
        ("bookworm", "", "needs Java 21"),
        ("trixie", "jenkins_deploy_agents: [primetime-1]", "also in jenkins_agents"),
        ("trixie", "jenkins_version: 2.580.1", "can run code"),
    ],
)
def test_check_warns_of_jenkins_settings_before_there_is_a_host(project, image, settings, text):
    project.write(
        "inventories/ci.yml",
        f"name: ci\nprovider: nspawn\nimage: {image}\nsettings: {{{settings}}}\n"
        "groups: {ci: {roles: [jenkins], count: 1, memory_mb: 2048}}",
    )
    found = declarations.read()
    assert not found.problems and [text in line for line in found.warnings] == [True] * bool(text)
