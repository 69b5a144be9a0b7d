"""The usual commands of pyinfra and pytest, in a new project and in the checkout. No host is contacted."""

import re
import subprocess
import sys

import pytest

from primetime.core import paths
from primetime.core.paths import REPO, child_environment
from primetime.project.scaffolds import new_project
from primetime.rolespec import role_folders

pytestmark = pytest.mark.merge

APPEND = "from pyinfra.operations import files, server\nserver.shell('echo {} >>order')\n"
UPLOAD = "files.put(src='files/text', dest='{}/copy')\n"
WITHOUT_HOSTS = """
from dataclasses import make_dataclass
from primetime.verify.cluster_backend import Cluster

Node = make_dataclass("Node", ["name", "groups", "data", "variables"])

def node(cluster, name):
    return Node(name, next(each.groups for each in cluster.topology.nodes if each.name == name), {}, {})

Cluster.node = node
Cluster.network = lambda cluster: cluster.topology.name
Cluster.select = lambda cluster, word: [word]
"""


@pytest.fixture
def project(tmp_path):
    files = new_project.files_of("shop") | new_project.PARTS["pyinfra"].files()
    files["tests/test_own.py"] = "def test_own(host): pass"
    files["inventories/staging.yml"] = "extends: shop\nname: shop-staging\n"
    write(tmp_path / "my shop", files)
    write(tmp_path / "plugins", {"without_hosts.py": WITHOUT_HOSTS})
    return tmp_path / "my shop"


def write(folder, files):
    for name, text in files.items():
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        (folder / name).write_text(text)


def run(folder, *words, **variables):
    environment = {**child_environment(), **variables}
    environment.pop(paths.PROJECT_VARIABLE, None)
    return subprocess.run([sys.executable, "-m", *words], cwd=folder, env=environment, capture_output=True, text=True)


def run_pytest(folder, plugins, hosts, *more):
    own = ("-p", "testinfra.plugin", "-p", "primetime.pytest_plugin", "-p", "without_hosts")
    words = ("pytest", "--disable-plugin-autoload", *own, "-p", "no:cacheprovider", "-vv", *more)
    return run(folder, *words, f"--hosts={hosts}", PYTHONPATH=f"{REPO}:{plugins}")


def collected(folder, plugins, hosts):
    """The tree of the tests that a command without a path would run."""
    done = run_pytest(folder, plugins, hosts, "--collect-only")
    assert done.returncode == 0, done.stdout + done.stderr
    return done.stdout


def test_pyinfra_applies_deploy_py_and_then_the_roles_with_their_files(project):
    write(
        project,
        {
            "hosts.py": "first = second = ['@local']",
            "deploy.py": role_folders.PLAIN_DEPLOY + APPEND.format("deploy"),
            "roles/first/deploy.py": APPEND.format("first") + UPLOAD.format(project),
            "roles/first/files/text": "of the role",
            "roles/second/deploy.py": APPEND.format("second"),
            "roles/unused/deploy.py": APPEND.format("unused"),
        },
    )
    done = run(project, "pyinfra", "-y", "hosts.py", "deploy.py")
    assert done.returncode == 0, done.stderr
    assert (project / "order").read_text().split() == ["deploy", "first", "second"]
    assert (project / "copy").read_text() == "of the role"


def test_a_new_project_and_the_checkout_have_the_same_inventory(project):
    assert (project / "inventory.py").read_text() == (REPO / "inventory.py").read_text()
    done = run(project, "pyinfra", "inventory.py", "deploy.py", PRIMETIME_TOPOLOGY="staging")
    assert done.returncode == 1 and "shop-staging" in done.stderr and "Traceback" not in done.stderr


def test_a_converge_skips_the_new_deploy_py_until_it_has_operations(project, monkeypatch):
    monkeypatch.setenv(paths.PROJECT_VARIABLE, str(project))
    assert not role_folders.has_own_deploy()
    write(project, {"deploy.py": role_folders.PLAIN_DEPLOY + APPEND.format("deploy")})
    assert role_folders.has_own_deploy()


@pytest.mark.parametrize("hosts", ["primetime://redis-1", "ssh://root@redis-1.shop-staging"])
def test_pytest_runs_a_project_s_tests_and_the_checks_of_the_host_s_roles(project, hosts):
    output = collected(project, project.with_name("plugins"), hosts)
    roles = set(re.findall(r"<Package (\w+)>", output))
    assert "test_own" in output and {"base", "redis"} <= roles and "hbase" not in roles


def test_other_hosts_get_only_the_project_s_tests(project):
    assert "collected 1 item\n" in collected(project, project.with_name("plugins"), "ssh://elsewhere")


def test_in_the_checkout_pytest_runs_the_checks_and_not_its_own_suite(project):
    output = collected(REPO, project.with_name("plugins"), "ssh://redis-1")
    assert set(re.findall(r"<Module (\S+)>", output)) == {"verify.py"} and "<Package redis>" in output


def test_in_a_subfolder_pytest_runs_only_the_tests_of_that_folder(project):
    write(project, {"pytest.ini": "[pytest]"})
    assert "collected 1 item\n" in collected(project / "tests", project.with_name("plugins"), "primetime://redis-1")


def test_the_fixtures_of_checks_work_with_an_exported_name_and_refuse_other_hosts(project):
    claim = "assert (node.name, network, group) == ('redis-1', 'shop-staging', 'base')"
    write(project, {"tests/test_own.py": f"def test_own(node, network, group): {claim}"})
    hosts = "ssh://redis-1.shop-staging,ssh://elsewhere.invalid"
    output = run_pytest(project, project.with_name("plugins"), hosts, "tests").stdout
    assert "1 passed, 1 error" in output and "node, network and group need a host of primetime" in output
