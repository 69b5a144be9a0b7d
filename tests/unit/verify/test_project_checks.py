"""A project's checks run in real pytest. This machine's shell stands in for the hosts."""

from pathlib import Path
from types import ModuleType

import pytest

import roles
from primetime.core import notices
from primetime.core.errors import UsageError
from primetime.core.paths import PROJECT_VARIABLE, role_folders
from primetime.inventory.model import Inventory
from primetime.project.project_checks import role_checks
from primetime.project.role_matrix import junit
from primetime.topology import load
from primetime.verify import LiveNode, collect, pytest_runner
from primetime.verify.port_matrix import Network
from tests.support.compared_checks import cases_in, expected, write_samples
from tests.support.projects import Project

pytestmark = pytest.mark.release

NODES = [
    LiveNode("a-1", "", ("base", "trial", "hdfs", "hdfs_namenode", "hdfs_datanode"), {}, ""),
    LiveNode("a-10", "", ("base", "trial", "hdfs", "hdfs_datanode"), {}, ""),
]
VERIFY = "roles/trial/verify.py"
STUBBORN = """import pytest, signal
@pytest.mark.timeout(1)
def test():
    while True:
        try: signal.pause()
        except: pass
"""
ONLY_IN_MOLECULE = """import pytest
def pytest_runtest_setup(item): pytest.skip("Test should run only from inside molecule.", allow_module_level=True)
"""


@pytest.fixture
def project(tmp_path, monkeypatch):
    project = Project(tmp_path / "show [2027]", tmp_path)
    project.write("roles/trial/deploy.py", "")
    monkeypatch.setenv(PROJECT_VARIABLE, str(project.folder))
    monkeypatch.setenv("PYTEST_DISABLE_PLUGIN_AUTOLOAD", "1")  # those of this suite are slow to load
    monkeypatch.setenv("PYTEST_ADDOPTS", "-k nothing")
    monkeypatch.setattr(roles, "__path__", role_folders())
    return project


def run(nodes=NODES[:1], wanted=lambda _: True, **options):
    network = Network({node.name: () for node in nodes}, None)
    return pytest_runner.run_roles(Inventory(load("demo"), {}, "", ()), nodes, network, wanted, **options)


def test_each_sample_has_the_outcome_in_its_name(project):
    write_samples(project)
    (project.folder / "roles/trial/tests/test_on_hosts.py").unlink()
    project.write("roles/trial/files/test_for_the_host.py", "1 / 0")
    project.write("report.xml", junit.of_checks(run()))
    outcomes = {name: outcome for _, name, outcome in cases_in(project.folder / "report.xml")}
    assert outcomes == {name: expected(name) for name in outcomes} and len(outcomes) == 22
    assert {"failed parameter [adm]", "TestConfig: failed in a class", "passed fixtures"} < outcomes.keys()
    assert (project.folder / "state/a-1/log").read_text() == "teardown\n"


def test_checks_beside_a_built_in_role_run_for_their_selected_groups(project):
    text = """import pytest
GROUP = "hdfs_namenode"
def test_first(host): pass
@pytest.mark.daemon("hdfs_namenode", "hdfs_datanode")
def test_both(node, group): assert group in node.groups
@pytest.mark.daemon("hdfs")
def test_not_selected(host): pass
"""
    project.write("roles/hdfs/verify.py", text)
    results = run(NODES, lambda role: role.startswith("hdfs/"))
    assert sorted((result.node, result.role, result.check, result.passed) for result in results) == [
        ("a-1", "hdfs/datanode", "both", True),
        ("a-1", "hdfs/namenode", "both", True),
        ("a-1", "hdfs/namenode", "first", True),
        ("a-10", "hdfs/datanode", "both", True),
    ]


def test_a_check_that_times_out_or_never_runs_is_an_error(project):
    text = """import os, pytest
@pytest.mark.xfail
@pytest.mark.timeout(1)
def test_scan(host): assert host.run("sleep 60").stdout == ""
def test_next(host): pass
def test_exit(host): os._exit(0)
def test_last(host): pass
"""
    project.write(VERIFY, text)
    results = run()
    assert [(result.passed, result.is_error) for result in results] == [(0, 1), (1, 0), (0, 1), (0, 1)]
    assert "did not end within" in results[0].why


def test_a_released_file_runs_although_the_configuration_of_other_tests_is_broken(project, monkeypatch):
    project.write("conftest.py", "import not_installed")
    project.write("roles/trial/__init__.py", "from .. import redis")
    project.write(VERIFY, "from . import redis\ndef test_it_runs(node): pass")
    project.write("roles/trial/tests/test_more.py", "1 / 0")
    monkeypatch.setattr(notices, "send", (warnings := []).append)
    assert [(result.check, result.passed) for result in run(only_verify_py=True)] == [("it runs", True)]
    assert "conftest.py:1: ModuleNotFoundError" in warnings[0]


@pytest.mark.parametrize("only_verify_py", [False, True])
def test_a_released_file_runs_although_options_for_other_tests_deselect_it(project, monkeypatch, only_verify_py):
    project.write("pytest.ini", "[pytest]\naddopts = -m unit")
    project.write(VERIFY, "def test_a(node): pass\ndef test_b(node): assert 0")
    monkeypatch.setattr(notices, "send", (warnings := []).append)
    results = run(only_verify_py=only_verify_py)
    assert [(result.passed, result.is_error) for result in results] == [(True, False), (False, False)]
    assert "is read without the project's configuration" in warnings[-1]


MARKED = "import pytest\n@pytest.mark.disruptive\ndef test_restart(node): open('disturbed', 'w')\n"
MARKING = """import pytest
def pytest_itemcollected(item):
    if "restart" in item.name: item.add_marker("disruptive")
"""


@pytest.mark.parametrize(
    ("text", "options", "conftest", "only_verify_py"),
    [
        (MARKED, "-m 'not disruptive'", "", False),
        (MARKED + "def test_b(node): pass", "-m 'not disruptive'", "import absent", False),
        (MARKED.replace("@", "#") + "def test_b(node): pass", "-m 'unit and not disruptive'", MARKING, False),
        (MARKED + "def test_b(node): pass", "", "", True),  # an instance on EC2 does not get pytest.ini
    ],
    ids=["alone", "broken conftest", "marked by conftest", "member"],
)
def test_a_check_that_a_mark_switches_off_never_runs(project, text, options, conftest, only_verify_py):
    project.write("pytest.ini", f"[pytest]\naddopts = {options}")
    project.write("conftest.py", conftest)
    project.write(VERIFY, text)
    marked, *others = run(only_verify_py=only_verify_py)
    assert marked.skipped and not (project.folder / "disturbed").exists()
    assert [result.passed for result in others] == [True] * ("test_b" in text)


def test_a_project_may_be_a_package_and_have_dots_in_its_path(project, monkeypatch):
    monkeypatch.setenv(PROJECT_VARIABLE, f"{project.folder}/roles/..")  # as with -t ../show/inventories/a.yml
    for name in ("conftest.py", "roles/__init__.py", "roles/trial/words.py"):
        project.write(name, "")
    project.write(VERIFY, "from . import words\ndef test_it_runs(node): pass")
    project.write("roles/trial/files/test_for_the_host.py", "1 / 0")
    project.write("roles/trial/test_a.py", "1 / 0")
    [error, passed] = run()
    assert (error.why.partition(": ")[0], passed.check, passed.passed) == ("roles/trial/test_a.py:1", "it runs", True)


@pytest.mark.parametrize("extra", ["conftest.py", "__init__.py"])
def test_scenarios_of_molecule_may_use_the_same_file_names(project, extra):
    for folder in ("molecule/default/tests", "molecule/other/tests", "tests"):
        project.write(f"roles/trial/{folder}/{extra}", "")
        project.write(f"roles/trial/{folder}/test_default.py", "def test_a(host): pass")
    assert [result.passed for result in run()] == [True] * 3


def test_a_check_that_gets_another_host_has_a_warning(project, monkeypatch):
    project.write("conftest.py", "import pytest\n@pytest.fixture\ndef host(): return 'a container'")
    text = "import pytest\ndef test_a(host): pass\n@pytest.mark.parametrize('host', ['a'])\ndef test_b(host): pass"
    project.write(VERIFY, text)
    monkeypatch.setattr(notices, "send", (warnings := []).append)
    run()
    assert warnings == ["warning: roles/trial/verify.py::test_a gets the project's own fixture host, not the cluster's"]


def test_check_names_what_would_not_run(project):
    mistakes = {
        "header": ("import os\nos.environ['MOLECULE_INVENTORY_FILE']", "header.py:2: KeyError"),
        "syntax": ("def test(:", "syntax.py:1: syntax error"),
        "fixture": ("def test(hots): pass", "fixture.py:1: fixture 'hots' not found"),
        "class": ("class TestA:\n def __init__(s): pass\n def test(s): pass", "a class with a constructor"),
        "generator": ("def test(): yield", "yield"),
    }
    for name, (text, _) in mistakes.items():
        project.write(f"roles/trial/tests/test_{name}.py", text)
    project.write(VERIFY, "import pytest\npytest.importorskip('not_installed')")
    project.write("roles/trial/test_good.py", "def test(host, tmp_path): assert False")
    project.write("roles/base/verify.py", "GROUP = 'www-data'\ndef test(host): pass")
    project.write("roles/base/alerts.py", "")
    project.write("roles/reddis/verify.py", "")
    wanted = [*(message for _, message in mistakes.values()), "GROUP names www-data", "did you mean redis?"]
    problems = list(role_checks.problems())
    assert ([text for text in wanted if text not in "\n".join(problems)], len(problems)) == ([], len(wanted)), problems
    project.write("roles/trial/integration/test_a.py", "")
    project.write("roles/trial/files/test_for_the_host.py", "")
    project.write("roles/bas/tests/test_a.py", "")
    warned = [Path(text.partition(": ")[0]).relative_to(project.folder / "roles") for text in role_checks.warnings()]
    assert sorted(map(str, warned)) == ["bas", "base/alerts.py", "reddis", "trial/integration"]
    assert "the built-in role base does not read it" in "".join(role_checks.warnings())


@pytest.mark.parametrize(
    "files",
    [
        {VERIFY: "import os; os._exit(0)"},
        {VERIFY: "import sys; sys.exit(0)"},
        {VERIFY: "import pytest; pytest.skip()"},
        {VERIFY: "import pytest\ndef test(): pytest.exit('enough', 0)"},
        {VERIFY: "import pytest\n@pytest.mark.daemon('trail')\ndef test(): pass"},
        {VERIFY: "def test(subtests):\n with subtests.test(): assert False"},
        {VERIFY: STUBBORN},
        {VERIFY: "def test(): pass", "roles/trial/conftest.py": "1 / 0"},
        {"roles/trial/tests/test_a.py": "def test(): pass", "conftest.py": "1 / 0"},
        {VERIFY: "def test(): pass", "pytest.ini": "[pytest]\naddopts = --collect-only"},
        {VERIFY: "def test(): pass", "pytest.ini": "[pytest]\naddopts = --setup-only"},
        {"roles/trial/tests/test_a.py": "def test(): pass", "pytest.ini": "[pytest]\naddopts = -m unit"},
        {VERIFY: "def test(): pass", "roles/trial/conftest.py": ONLY_IN_MOLECULE},
        {
            VERIFY: "def test_a(): assert 0",
            "pytest.ini": "[pytest]\naddopts = --ignore=roles -n2\npython_functions = x",
        },
    ],
)
def test_nothing_passes_without_having_run(project, monkeypatch, files):
    monkeypatch.delenv("PYTEST_DISABLE_PLUGIN_AUTOLOAD")
    monkeypatch.setattr(pytest_runner, "TEARDOWN_S", 0.1)
    for name, text in files.items():
        project.write(name, text)
    assert {(result.passed, result.skipped) for result in run()} == {(False, False)}


@pytest.mark.parametrize(
    "text",
    [
        *("class TestA: pass", "class A(unittest.TestCase): pass", "def testName(): pass", "def test_a(): yield"),
        *("async def test_a(): pass", "def test_a(tmp_path): pass", "def setup_module(): pass", "pytestmark = []"),
        *("@pytest.mark.skip\ndef test_a(): pass", "@pytest.fixture(autouse=True)\ndef a(): pass"),
        "GROUP = 'www-data'\ndef test_a(): pass",
    ],
)
def test_the_runner_of_built_in_checks_refuses_what_it_does_not_implement(text, tmp_path):
    module = ModuleType("roles.redis.verify")
    module.__file__ = str(tmp_path / "verify.py")
    exec(f"import pytest, unittest\n{text}", vars(module))
    with pytest.raises(UsageError):
        collect.plain_checks(module)


def test_a_failure_has_its_last_line_in_the_project_s_files(project):
    project.write(VERIFY, "import json\ndef test_equal(host):\n    assert 1 == 2\ndef test_read(host): json.loads('')")
    assert [result.place for result in run()] == [f"{VERIFY}:3", f"{VERIFY}:4"]
