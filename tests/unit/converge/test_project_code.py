"""A project's deploys on two hosts that are this machine. tests/machine/test_beside_pyinfra.py compares real runs."""

import ast
import json
import subprocess
import sys

import pytest
from pyinfra.api.arguments import all_global_arguments

from primetime.converge import guest, systemd_unit
from primetime.converge.project_code import loading
from primetime.converge.removal.declared import declarations_of
from primetime.converge.removal.record import Record
from primetime.core import paths
from primetime.core.errors import PrimetimeError
from primetime.core.project_folder import project_modules
from primetime.providers.ec2.boot import config_bundle
from primetime.rolespec import role_folders
from primetime.topology import load
from tests.support.project_deploys import HEAD, outcomes, prepared, run

pytestmark = pytest.mark.merge

TOPOLOGY = (
    "name: t\nprovider: nspawn\nimage: bookworm\nshows: [a]\ngroups: {a: {roles: [%s], count: 1, memory_mb: 128}}"
)
SERVICE = """from dataclasses import dataclass
from primetime.rolespec import RoleSettings
@dataclass(frozen=True)
class Trial(RoleSettings):
    group = "trial"
    services = ("primetime-trial",)
SETTINGS = (Trial,)
"""


def test_each_global_argument_of_pyinfra_is_in_a_compared_deploy():
    modules = [ast.parse(file.read_text()) for file in (paths.REPO / "tests/deploys").glob("*.py")]
    nodes = [node for module in modules for node in ast.walk(module)]
    used = {node.arg for node in nodes if isinstance(node, ast.keyword)}
    assert [name for name, _ in all_global_arguments() if name not in used] == []


def test_hosts_wait_for_each_other_and_go_on_after_an_ignored_error(project):
    state = prepared(
        project,
        'if host.name == "a": server.shell("sleep 0.1; echo slow >>log; false", _ignore_errors=True)',
        'else: server.shell("echo quick >>log")',
        'server.shell([f"echo {host.name} >>log"] * 2, _parallel=1)',
    )
    assert run(state) == ([], [])
    assert (project.folder / "log").read_text().split() == ["slow", "quick", "a", "a", "b", "b"]


@pytest.mark.parametrize("has_service", [False, True])
def test_only_a_role_with_services_stops_a_serial_operation_at_a_failure(project, has_service):
    if has_service:
        project.write("roles/trial/settings.py", SERVICE)
    run(prepared(project, 'server.shell(f"test {host.name} = b && touch reached", _serial=True)'))
    assert (project.folder / "reached").exists() != has_service


@pytest.mark.parametrize(("second", "expected"), [("hbase_master", "aabb"), ("redis", "abab")])
def test_roles_of_one_file_alternate_unless_one_needs_the_other(project, second, expected):
    start = f"""from pyinfra import state; from primetime.converge.origins import Origin
with state.origins.giving(host, Origin.of_group("zookeeper" if host.name == "a" else "{second}")):"""
    steps = [f'    if host.name == "{name}": server.shell("printf {name} >>log")' for name in "aabb"]
    project.write("deploy.py", "\n".join([HEAD + start, *steps]))
    run(prepared(project, 'files.directory("roles")'))
    assert (project.folder / "log").read_text() == expected


def test_fail_percent_counts_a_host_that_has_failed_before(project):
    state = prepared(project, 'server.shell("touch reached")')
    project.write("config.py", "raise SystemExit('of another program')")
    loading.load_config(state)
    project.write("config.py", "\ufefffrom pyinfra import config\r\nconfig.FAIL_PERCENT = 0")
    loading.load_config(state)
    state.fail_hosts({state.inventory.get_host("a")})
    assert run(state)[1] == ["skipped trial on b, because over 0% of the hosts failed (FAIL_PERCENT in config.py)"]
    assert not (project.folder / "reached").exists()


def test_each_file_is_found_in_the_role_then_in_the_project_then_in_primetime(project):
    for name in ("roles/trial/files/a", "files/a", "files/b"):
        project.write(name, name)
    sources = ["files/a", "files/b", "templates/redis/redis.conf.j2"]
    lines = [f'files.put("{name}", "{project.folder}/{n}", _run_once=True)' for n, name in enumerate(sources)]
    assert run(prepared(project, *lines, f'files.get("{project.folder}/1", "files/a", _run_once=True)')) == ([], [])
    found = [(project.folder / name).read_text() for name in ("0", "1", "2", "files/a")]
    assert found == ["roles/trial/files/a", "files/b", (paths.REPO / sources[2]).read_text(), "files/b"]


@pytest.mark.parametrize(
    "line",
    [
        'files.put("built", "copy")',
        'files.file("inner", _chdir="built")',
        'files.file("built", present=False)',
        'server.shell("true", _if=lambda: "x" in first.stdout)',
        'server.shell("true", _if=first.did_error)',
    ],
)
def test_a_dry_run_leaves_open_what_a_script_may_decide(project, line):
    state = prepared(project, 'first = server.shell("./build")', line)
    assert (outcomes(state), state.failed_hosts) == (["changes", "depends"], set())


def test_a_dry_run_without_changes_is_certain(project):
    lines = 'first = files.directory("roles")', 'server.shell("true", _if=lambda: "x" in first.stdout)'
    assert outcomes(prepared(project, *lines)) == ["same", "same"]


@pytest.mark.parametrize(
    "line",
    [
        "dict()[1]",
        "raise SystemExit('no')",
        "files.file(wrong=1)",
        'import io; files.file("new"); files.template(io.StringIO("{{ typo }}"), "text")',
        'files.put("absent", "copy")',
        'server.shell("true", _if=lambda: 1 / 0)',
        'for is_a in (host.name == "a", host.name == "b"): server.shell("a") if is_a else (\nserver.shell("b"))',
    ],
)
def test_a_dry_run_names_the_line_of_a_mistake(project, line):
    with pytest.raises(PrimetimeError, match=r"roles/trial/deploy\.py:2\b"):
        outcomes(prepared(project, line))


@pytest.mark.parametrize(
    "line",
    ['files.put("absent", "copy")', "python.call(lambda: 1 / 0)", "import sys; python.call(lambda: sys.exit(4))"],
)
def test_a_converge_names_the_line_of_a_mistake_for_each_host(project, line):
    failures, _ = run(prepared(project, line))
    assert sorted(each["host"] for each in failures if "roles/trial/deploy.py:2: " in each["said"]) == ["a", "b"]


@pytest.mark.parametrize("name", ["system_user", "kernel_settings", "packages"])
def test_an_own_operation_may_have_the_name_of_a_known_one(project, name):
    own = "from pyinfra.api import operation", "@operation()", f"def {name}(packages): yield 'true'"
    state = prepared(project, *own, f"{name}([dict(a=1)])")
    host = state.inventory.get_host("a")
    assert not declarations_of(state, host, Record(), lambda command: "").everything
    assert guest._declared_resources(state, host)["sysctls"] == []


@pytest.mark.parametrize(
    ("line", "is_applied"),
    [
        ("PACKAGES = ['trial']", False),
        ("if 'trial' in host.groups: server.shell('true')", False),
        ("if 'trial' in host.groups: from roles.trial.deploy import trial", False),
        ("if 'trial' in host.groups: from roles.trial.deploy import trial; trial()", True),
        ("", True),
    ],
)
def test_a_role_of_which_no_code_runs_gets_a_warning(project, line, is_applied):
    project.write("deploy.py", HEAD + line)
    state = prepared(project, "NAMES = [name for name in 'ab']", "def trial(): pass  # nothing to do on these hosts")
    assert ["the role trial is not applied" in warning for warning in state.warnings] == [True] * (not is_applied)


def test_any_output_becomes_messages_without_secrets():
    program = """import os
from primetime.converge.engine.messages import Messages
from primetime.core.messages.masking import conceal
messages = Messages()
conceal("key", "hunter22")
print("x" * 200_000, "hunter22")
os.system(r"printf '\\377 no end'")
messages.send({"changes": []})"""
    *output, result = map(json.loads, subprocess.check_output([sys.executable, "-c", program]).splitlines())
    assert "\n".join(each["output"] for each in output) == "x" * 200_000 + " <secret key>\n\ufffd no end"
    assert result == {"changes": []}


def test_a_role_or_deploy_of_the_project_is_not_built_in(project):
    def is_built_in(role):
        project.write("t.yml", TOPOLOGY % role)
        return role_folders.are_built_in(load(str(project.folder / "t.yml")).all_groups())

    project.write("roles/trial/deploy.py", "")
    assert (is_built_in("base"), is_built_in("trial")) == (True, False)
    project.write("deploy.py", "")
    assert not is_built_in("base")


def test_instances_get_the_modules_that_roles_import(project):
    texts = {"roles/trial/deploy.py": "from lib.a import b", "lib/a.py": "import names, json", "names.py": ""}
    for name, text in (texts | {"config.py": "import pyinfra", "private.py": ""}).items():
        project.write(name, text)
    assert project_modules.imported_names() == ["config.py", "lib", "names.py"]
    assert "lib/a.py" in config_bundle.ProjectFiles(load("production")).listing.files


def test_a_unit_s_values_may_have_the_names_of_options(project):
    project.write("roles/trial/unit.j2", "{{ user }} {{ name }} {{ new }}\n")
    unit = 'systemd_unit._arguments(systemd_unit.template("unit.j2", user="a", name="b", new="c"), {})'
    line = f'files.template(dest="{project.folder}/unit", _run_once=True, **{unit})'
    assert run(prepared(project, "from primetime.converge import systemd_unit", line)) == ([], [])
    assert (project.folder / "unit").read_text() == "a b c\n"
    with pytest.raises(TypeError, match="has no option port"):
        systemd_unit.keep("a", "a", src=systemd_unit.template("unit.j2"), port=1)
