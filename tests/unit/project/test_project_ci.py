"""`init --role`, `init --ci`, `check` and the selection of `validate`, in a user's project."""

import importlib
import json
import os
import re
import shutil
import socket
import subprocess
import sys
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

import pytest
import yaml

import roles
from primetime.cli import _parser
from primetime.converge.removal.record import Resources
from primetime.core import program
from primetime.core.errors import PrimetimeError, UsageError
from primetime.core.paths import PROJECT_VARIABLE, REPO, role_folders
from primetime.core.records.steps import FAILED, OK, RecordedStep
from primetime.core.terminal.console import Console
from primetime.drivers.nspawn.state import NETWORK_NAME
from primetime.logs.query import STORE_FOLDER
from primetime.project.project_checks import templates
from primetime.project.role_matrix import case as case_steps
from primetime.project.role_matrix import junit, remains
from primetime.project.role_matrix.case import Case, Outcome
from primetime.project.role_matrix.hosts import BUILT_IN_ROLES, WHEN_NAMED, host_of, topology, topology_without
from primetime.project.role_matrix.steps import describe_failed_checks
from primetime.project.scaffolds.new_project import files_of
from primetime.project.scaffolds.pipelines import SYSTEMS
from primetime.rolespec import project_packages, settings
from primetime.topology import parse
from primetime.topology.parsing import schema
from tests.support import counter_role
from tests.support.docs.documented import texts
from tests.support.projects import Project

pytestmark = pytest.mark.release

EVERY = [*(role for role in BUILT_IN_ROLES if role not in WHEN_NAMED), "counter", "second"]
EC2 = ("--ec2", "--region", "eu-west-1", "--controllers", "203.0.113.7/32")
UNIT = "templates/counter/primetime-counter.service.j2"
Run = Callable[..., dict[str, Any]]


def forget_own_roles() -> None:
    """As at the start of a command."""
    for name in [name for name in sys.modules if name.startswith(("roles.counter", "roles.second", "roles.idle"))]:
        del sys.modules[name]
    importlib.invalidate_caches()
    settings._load_classes.cache_clear()


def command(*words: str, as_json: bool = False) -> int:
    forget_own_roles()
    arguments = _parser([*words]).parse_args([*words])
    return int(importlib.import_module(f"primetime.cli.{words[0]}").run(arguments, Console(as_json=as_json)))


def enter(folder: Path, patch: pytest.MonkeyPatch) -> Project:
    patch.setenv(PROJECT_VARIABLE, str(folder))
    patch.setattr(roles, "__path__", role_folders())
    patch.setattr(sys, "dont_write_bytecode", True)  # an edit in the same second would not be seen
    patch.setattr(program, "_at_work_on", [])
    return Project(folder, REPO / "bin")


@pytest.fixture(scope="module")
def original(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """A repository whose folder `show` is a project with the roles counter and second."""
    root = tmp_path_factory.mktemp("repository")
    command("init", str(root / "show"), "--drills", *EC2)
    counter_role.add(root / "show")
    counter_role.add(root / "show", "second", 1)
    repository = Project(root, REPO / "bin")
    repository.git("init", "-qb", "main")
    repository.commit()
    repository.git("checkout", "-qb", "change")
    return root


@pytest.fixture
def project(original: Path, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[Project]:
    yield enter(shutil.copytree(original, tmp_path / "repository") / "show", monkeypatch)
    forget_own_roles()


@pytest.fixture
def run(project: Project, capsys: pytest.CaptureFixture[str]) -> Run:
    """Runs a command, and returns its JSON with its exit code."""

    def running(*words: str) -> dict[str, Any]:
        code = command(*words, as_json=True)
        return {"exit": code, **json.loads(capsys.readouterr().out.splitlines()[-1])}

    return running


def selected(run: Run, *words: str) -> list[str]:
    return [case["role"] for case in run("validate", "--list", "--on", "bookworm", *words)["include"]]


def test_own_roles_are_listed_after_the_built_in_ones(run: Run) -> None:
    assert selected(run) == EVERY
    cases = [{"role": "counter", "on": release} for release in ("bookworm", "trixie")]
    assert run("validate", "counter", "--list") == {"exit": 0, "include": cases}


@pytest.mark.parametrize(
    ("file", "text", "expected"),
    [
        ("group_data/redis.py", "# redis_maxmemory_mb = 64", []),
        ("group_data/show.py", "redis_maxmemory_mb = 64", []),
        ("group_data/hdfs_namenode.py", "hdfs_namenode_handlers = 60", ["hdfs"]),
        ("group_data/all.py", "redis_maxmemory_mb = 64", ["redis"]),
        ("templates/redis/redis.conf.j2", "", ["redis"]),
        ("roles/redis/tests/test_more.py", "", ["redis"]),
        ("roles/idle/alerts.py", "ALERTS = ()", ["monitoring"]),
    ],
)
def test_a_team_owns_its_roles_and_the_built_in_ones_that_it_changes(project, run, file, text, expected):
    project.write(file, text)
    assert selected(run, "--owned") == [*expected, "counter", "second"]
    assert selected(run, "--owned", "--changed-since", "main") in (expected, [*expected, "counter", "second"])


@pytest.mark.parametrize("file", ["templates/base/hardened.j2", "templates/java/log4j.properties.j2"])
def test_a_shared_template_counts_for_the_roles_that_use_it(project, run, file):
    project.write(file, "")
    assert {"hbase", "zookeeper"} < {*selected(run, "--owned")}


@pytest.mark.parametrize(
    ("file", "text", "expected"),
    [
        ("roles/counter/verify.py", "", ["counter"]),
        (UNIT, "", ["counter"]),
        ("templates/nagios/users.j2", "", ["nagios"]),
        ("group_data/second.py", "second_udp_port = 1", ["second"]),
        ("group_data/all.py", "base_journal_max_mb = 256", EVERY),
        ("primetime.toml", 'version = "0.1.0"', EVERY),
        ("ci/requirements.txt", "primetime @ git+https://git.example/primetime@abc", EVERY),
        ("app/requirements.txt", "primetime-client", []),
        ("inventories/other.yml", "", []),
        ("README.md", "", []),
        ("../other/README.md", "", []),
        ("config.py", "SUDO = True", EVERY),
        ("pytest.ini", "", ["counter", "second"]),
        ("data/users.csv", "", ["counter", "second"]),
    ],
)
def test_a_changed_file_selects_its_roles(
    project: Project, run: Run, file: str, text: str, expected: list[str]
) -> None:
    project.write(file, text)
    assert selected(run, "--changed-since", "main") == expected


@pytest.mark.parametrize(
    ("old", "new", "expected"),
    [
        ("    second()", "    second()\n    print()", ["second"]),
        ("start order.", "order.", []),
        ("    second()", "    second()\nprint()", EVERY),
        ("    second()", "    second()\nelse:\n    print()", EVERY),
    ],
)
def test_a_change_of_deploy_py_selects_the_roles_of_its_lines(
    project: Project, run: Run, old: str, new: str, expected: list[str]
) -> None:
    project.edit("deploy.py", old, new)
    assert selected(run, "--changed-since", "main") == expected


def test_a_role_is_selected_for_other_files_and_roles_that_it_names(project: Project, run: Run) -> None:
    project.edit("roles/second/deploy.py", "PROGRAM = ", 'LIST = "files/list.txt"\nPROGRAM = ')
    project.edit("roles/counter/settings.py", "...]] = ()", '...]] = ("second",)')
    project.commit()
    project.write("files/list.txt", "new")
    assert selected(run, "--changed-since", "HEAD") == ["counter", "second"]


@pytest.mark.parametrize(
    ("file", "code", "changed", "expected"),
    [
        ("roles/second/more.py", "from ..counter import settings", UNIT, ["counter", "second"]),
        ("roles/second/more.py", "from roles import counter", UNIT, ["counter", "second"]),
        ("roles/second/more.py", "files.put(src=f'templates/{name}')", UNIT, ["counter", "second"]),
        ("roles/second/more.py", "files.put('templates/my_site/a')", "templates/my_site/a", ["second"]),
        ("roles/second/more.py", "files.sync('../site', '/srv')", "../site/a", ["second"]),
        ("roles/second/more.py", "import lib", "docs/a.md", ["second"]),
        ("templates/second/a.j2", "{% include name %}", "docs/a.md", ["second"]),
        ("group_data/second.py", "_text = open(__file__[:-3]).read()", "docs/a.md", ["second"]),
        ("roles/second/more.py", "files.put('docs/a.md', '/etc/motd')", "docs/a.md", ["second"]),
        ("roles/second/more.py", "files.put('docs/a.md', '/etc/motd')", "docs/b.md", []),
        ("roles/second/more.py", "from pyinfra import local", "docs/a.md", ["second"]),
        ("deploy.py", "files.put(src='docs/a.md')", "docs/a.md", EVERY),
        ("deploy.py", "from roles.counter import x\nif 'second' in host.groups: x()", UNIT, ["counter", "second"]),
    ],
)
def test_a_role_is_selected_for_each_file_that_it_may_read(project, run, file, code, changed, expected):
    project.write(file, code)
    project.commit()
    project.write(changed, "new")
    assert selected(run, "--changed-since", "HEAD") == expected


def test_packages_are_installed_again_when_an_included_list_changes(project, monkeypatch):
    monkeypatch.setattr(project_packages, "build_once", lambda folder, _: folder)
    project.write(project_packages.FILE, "-r ../common.txt")
    project.write("common.txt", "a==1")
    before = project_packages.ensure()
    project.write("common.txt", "a==2")
    assert project_packages.ensure() != before


def test_later_commits_of_main_select_nothing(project: Project, run: Run) -> None:
    project.git("checkout", "-q", "main")
    project.write("roles/second/verify.py", "")
    project.commit()
    project.git("checkout", "-q", "change")
    project.write("roles/counter/verify.py", "")
    project.commit()
    assert selected(run, "--changed-since", "main") == ["counter"]


APP = "app: {source: ../../shop, run: {web: shop}}"


@pytest.mark.parametrize(
    ("given", "file", "expected"),
    [
        *((("", ""), file, False) for file in ("README.md", "docs/a.md", "drills/a.feature", "ci/run", "../web/a.js")),
        *((("", ""), file, True) for file in ("inventories/base.yml", "group_data/show.py", UNIT, "../base.yml")),
        (("", ""), "ci/requirements.txt", True),
        (("roles/second/more.py", "files.put(src='docs/a.md')"), "docs/a.md", True),
        (("group_data/show.py", "second_page = 'docs/a.md'"), "docs/a.md", True),
        (("inventories/show.yml", APP), "../shop/README.md", True),
        (("inventories/show.yml", APP), "../library/a.py", True),
        (("inventories/show.yml", APP), "../.github/workflows/primetime.yml", False),
    ],
)
def test_an_upgrade_is_listed_if_the_change_can_reach_the_hosts(project, run, given, file, expected):
    if given[0]:
        project.shell('mkdir -p "${FILE%/*}"; echo "$TEXT" >>"$FILE"', FILE=given[0], TEXT=given[1])
    project.commit()
    project.write(file, "# changed")
    listed = run("validate", "--upgrade-from", "HEAD", "-t", "show", "--list")
    assert listed == {"exit": 0, "include": [{"topology": "show"}] if expected else []}


def test_what_cannot_be_compared_is_an_error(project: Project, run: Run) -> None:
    with pytest.raises(UsageError, match="unknown git revision"):
        selected(run, "--changed-since", "")
    project.git("checkout", "-q", "--orphan", "unrelated")
    project.git("commit", "-qm", "unrelated")  # with main's message and second, it would be the same commit
    with pytest.raises(PrimetimeError, match="shares no commit with HEAD in this clone: fetch the whole history"):
        selected(run, "--changed-since", "main")
    project.git("rm", "-rq", "--cached", ".")
    project.write("../.gitignore", "show/")
    with pytest.raises(PrimetimeError, match="needs a git clone"):
        selected(run, "--changed-since", "HEAD")


def test_a_role_s_host_has_what_it_declares_and_needs(project: Project) -> None:
    more = 'needs = ("redis_sentinel",)\n    validate_settings = {"counter_udp_port": 1}\n    #'
    project.edit("roles/counter/settings.py", "# Settings.", more)
    project.edit("roles/counter/settings.py", "...]] = ()", '...]] = ("logs",)')
    project.edit("roles/counter/settings.py", "= 256", "= 0")
    forget_own_roles()
    host = host_of("counter")
    assert (set(host.roles), host.memory_mb) == ({"counter", "redis/sentinel", "redis", "logs/store"}, 640)
    assert parse(yaml.safe_dump(topology("counter", "bookworm", "a")), "t.yml").settings["counter_udp_port"] == 1
    without = parse(yaml.safe_dump(topology_without("counter", "bookworm", "a")), "t.yml")
    assert [node.groups for node in without.nodes] == [("base",), ("base",)]


def test_long_names_of_roles_get_different_valid_networks() -> None:
    names = {Case(f"{'a' * 19}{last}", "bookworm").network for last in "bc"}
    assert len(names) == 2 and all(map(NETWORK_NAME.fullmatch, names))


def test_a_new_project_passes_its_check_without_root_and_network(run: Run, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(os, "geteuid", lambda: 1000)
    monkeypatch.setattr(socket.socket, "connect", lambda *_: pytest.fail("it connects"))
    topologies = {"show": "nspawn", "show-production": "ec2"}
    assert run("check") == {"exit": 0, "problems": [], "topologies": topologies, "roles": ["counter", "second"]}


MISTAKES = [
    ("inventories/show-production.yml", "count: 1", "cuont: 1", "did you mean count"),
    (UNIT, "settings.udp_port", "settings.udp_prot", ":11: Counter has no setting udp_prot: did you mean udp_port?"),
    (UNIT, "{{ address }}", "{{ adress }}", ":11: adress is undefined: did you mean address?"),
    (UNIT, "base/hardened", "base/hard", "it imports templates/base/hard.j2, which does not exist"),
    ("templates/second/primetime-second.service.j2", "{{ program }}", "{{ program }", ":11: syntax error"),
    ("templates/second/second.py", "while True:", "while True", "second.py:18: syntax error"),
    ("roles/counter/deploy.py", "counter/counter.py", "counter/count.py", "templates/counter/count.py does not exist"),
    ("roles/counter/verify.py", "import LiveNode", "import Node", "verify.py:4: ImportError: cannot import name"),
    ("roles/counter/alerts.py", "$threshold", "$limit", "alerts.py: KeyError: 'limit'"),
    ("roles/second/settings.py", "...]] = ()", '...]] = ("reddis",)', "has reddis, which is no role: did you mean"),
    ("deploy.py", '"second" in', '"secnod" in', "no role secnod: did you mean second?"),
    ("drills/burst.feature", "every event is", "each event is", 'burst.feature:6: unknown step "each event is'),
    ("primetime.toml", '"show"', '"shwo"', "no topology shwo: did you mean show?"),
]


def test_check_names_each_mistake_with_its_place(project: Project, run: Run) -> None:
    for file, old, new, _ in MISTAKES:
        project.edit(file, old, new)
    project.write("group_data/reddis.py", "")
    project.write("roles/idle/deploy.py", "def install(): pass")
    project.write("templates/redis/redis.cnf.j2", "")
    project.write("templates/redis/redis.conf.j2", "{{ nothing }}")
    project.write("inventories/show.exceptions.yml", "- node: a")
    expected = [
        *(message for *_, message in MISTAKES),
        "deploy.py: the role idle is never applied",
        "reddis.py: no role, topology, group or host has this name, so no host reads it: did you mean redis?",
        "redis.cnf.j2: it replaces no built-in template, so no host gets it: did you mean redis.conf.j2?",
        "redis.conf.j2:1: nothing is undefined",
        "show.exceptions.yml:1",
    ]
    found = run("check")
    assert [text for text in expected if text not in "\n".join(found["problems"])] == [], found["problems"]
    assert found["exit"] == 3


def test_check_accepts_what_pyinfra_accepts(project, run):
    files = {
        "site_values/ports.py": "from pyinfra import host\nPORT = host.data.port",
        "site_values/kind.py": "from pyinfra import host\nKIND = host.get_fact(object)",
        "site_values/steps.py": "from pyinfra.operations import server\nserver.shell('true')",
        "roles/idle/values.py": "from site_values import ports",
        "roles/idle/agent.py": "import only_on_hosts",
        "roles/idle/templates/a.j2": "{% include 'templates/b.j2' %}",
        "roles/idle/templates/b.j2": "",
        "roles/idle/templates/own.j2": "{{ [[ x ]]",
        "roles/idle/deploy.py": """import site_values.kind
import site_values.steps
sys.path.append("vendor")
import vendored
files.put(src="agent.py", dest="/opt/agent")
files.template("templates/own.j2", "/a", jinja_env_kwargs=BRACKETS)
""",
    }
    for name, text in files.items():
        project.write(name, text)
    assert run("check")["problems"] == []
    project.write("config.py", "from pyinfra import config\nconfig.SUDO = ")
    assert "config.py:2: syntax error" in run("check")["problems"][0]


def test_this_repository_passes_its_check():
    done = subprocess.run([sys.executable, "-m", "primetime", "check"], cwd=REPO, capture_output=True, text=True)
    assert (done.returncode, done.stdout.startswith("no problems")) == (0, True), done.stdout + done.stderr


@pytest.mark.parametrize(
    ("text", "count"),
    [
        ("{% if a is defined and b %}{{ c }}{% endif %}{{ 1 if a is not defined else c }}", 0),
        ("{% for x in a | default([]) %}{{ c }}{% endfor %}{% include 'x' ignore missing %}", 0),
        ("{% if a is defined %}{% else %}{{ b }}{% endif %}{% if address is defined %}{{ c }}{% endif %}", 2),
    ],
)
def test_a_template_needs_only_the_values_of_branches_that_can_run(project, text, count):
    project.write(UNIT, text)
    assert len(list(templates.problems())) == count


def test_a_wrong_setting_fails_the_hook(project: Project) -> None:
    [hook] = yaml.safe_load(texts("docs/test/ci.md", "yaml")[0])["repos"][0]["hooks"]
    [offered] = yaml.safe_load((REPO / ".pre-commit-hooks.yaml").read_text())
    assert offered["entry"] == hook["entry"]
    project.write("group_data/redis.py", "redis_maxmemoy_mb = 1")
    words = [sys.executable, "-m", *hook["entry"].split()]
    done = subprocess.run(words, cwd=REPO, capture_output=True, text=True)
    assert (done.returncode, done.stdout.startswith("group_data/redis.py: redis_maxmemoy_mb")) == (3, True)


@pytest.mark.parametrize("name", ["", "My-role", "../x", "redis", "java", "firewall", "class", "host"])
def test_a_name_that_no_new_role_can_have_is_refused(project: Project, name: str) -> None:
    with pytest.raises(UsageError):
        command("init", "--role", name)
    assert project.git("status", "--porcelain") == ""


def test_an_existing_role_gets_no_file(project: Project, run: Run) -> None:
    (project.folder / "roles/counter/alerts.py").unlink()
    assert run("init", "--role", "counter")["made"] == []


def test_the_role_of_init_passes_the_check_and_is_validated_with_a_value_for_its_secret(project, run):
    assert len(run("init", "--role", "idle")["made"]) == 3
    assert run("check")["problems"] == []
    assert list(host_of("idle").secrets) == ["idle_key"]


def test_check_keeps_an_ignored_schema_up_to_date_and_leaves_a_committed_one(project, run):
    file = project.folder / schema.FILE
    assert schema.FILE not in project.git("ls-files") and "counter_udp_port" not in file.read_text()
    run("check")
    assert "counter_udp_port" in file.read_text() and project.git("status", "--porcelain") == ""
    project.write(".gitignore", "")
    file.write_text("{}")
    run("check")
    assert file.read_text() == "{}"


def test_a_pipeline_deploys_the_remote_topology_with_short_lived_credentials(project: Project, run: Run) -> None:
    assert run("init", "--ci", "github")["made"][:2] == ["../.github/workflows/primetime.yml", "ci/run"]
    assert run("init", "--ci", "gitlab")["made"] == ["../.gitlab-ci.yml"]
    assert "PRIMETIME_TOPOLOGY=show-production " in (project.folder / "ci" / "run").read_text()
    assert "\nprimetime @ git+" in (project.folder / "ci" / "requirements.txt").read_text()
    jobs = yaml.safe_load((project.folder / "../.github/workflows/primetime.yml").read_text())["jobs"]
    with_token = [name for name, job in jobs.items() if "id-token" in job.get("permissions", ())]
    assert with_token == ["plan", "apply", "drift"]
    assert "AWS_WEB_IDENTITY_TOKEN_FILE" in Project(project.folder.parent, project.programs).steps("gitlab", "apply")
    project.link_steps()
    assert "usage: ci/run" in project.shell("ci/run nothing", 2).stderr


@pytest.mark.parametrize("system", SYSTEMS)
def test_a_project_in_a_subfolder_has_its_pipeline_at_the_top(project, run, system):
    run("init", "--ci", system)
    text = (project.folder.parent / SYSTEMS[system]).read_text()
    assert set(re.findall(r"([\w/]*)(?:ci/|drills/|inventories/)", text)) == {"show/"}
    assert run("init", "--ci", system)["made"] == []


def test_a_pipeline_of_other_work_at_the_top_stays(project, capsys):
    for system, name in SYSTEMS.items():
        project.write(f"../{name}", "other/show/ci/run show/ci/run-tests.sh")
        command("init", "--ci", system)
    output = capsys.readouterr().out
    assert (project.folder / "../.github/workflows/primetime-show.yml").exists()
    assert "merge show/.gitlab-ci.yml into it" in output and 'jenkins_jobs_script = "show/Jenkinsfile"' in output


def test_github_gets_each_failed_check_once_with_its_line_and_difference(project, tmp_path):
    check = RecordedStep("it, 100%", FAILED, said=("assert 1 == 2", "- 2", "+ 1"), place="roles/counter/verify.py:7")
    suites = (("counter-1: counter", "counter", [check]),)
    step = RecordedStep("verify", FAILED, said=("it fails",), evidence=describe_failed_checks(suites))
    assert step.evidence == ("roles/counter/verify.py:7: counter-1: counter: it, 100%", "  - 2", "  + 1")
    command("init", "--ci", "github")
    project.write("ci/out/validate.xml", junit.report([Outcome(Case("counter", "trixie"), (step,), checks=suites)]))
    project.write("ci/out/drill.xml", "")
    project.link_steps()
    project.write("ci/venv/bin/python3", f'#!/bin/sh\nPYTHONPATH="{REPO}" exec "{sys.executable}" "$@"')
    variables = {"GITHUB_WORKSPACE": str(project.folder.parent), "GITHUB_STEP_SUMMARY": str(tmp_path / "summary")}
    assert project.shell("chmod +x ci/venv/bin/*; ci/run report", **variables).stdout == (
        "::error title=counter on trixie%3A counter-1%3A counter%3A it%2C 100%25,"
        "file=show/roles/counter/verify.py,line=7::assert 1 == 2%0A- 2%0A+ 1\n"
    )
    assert "verify.py:7</code></h3>\n\n```text\nassert 1 == 2\n- 2\n+ 1\n```" in (tmp_path / "summary").read_text()


def test_the_hook_finds_a_project_in_a_subfolder(project):
    project.write("group_data/redis.py", "redis_maxmemoy_mb = 1")
    environment = os.environ | {"PRE_COMMIT": "1", "PYTHONPATH": str(REPO), PROJECT_VARIABLE: ""}
    words = [sys.executable, "-m", "primetime", "check"]
    done = subprocess.run(words, cwd=project.folder.parent, env=environment, capture_output=True, text=True)
    assert (done.returncode, "group_data/redis.py: redis_maxmemoy_mb" in done.stdout) == (3, True)


def test_init_warns_that_gitlab_s_default_runner_is_too_small(project, capsys):
    command("init", "--ci", "gitlab")
    assert "more than GitLab.com's default runner has" in capsys.readouterr().out


def test_a_note_is_not_shown_as_a_failure_of_its_step(project, monkeypatch):
    forget_own_roles()
    monkeypatch.setattr(case_steps.alert_rules, "check", lambda _: (OK, ["a note"]))
    for verdict, shown in ((FAILED, ["a check"]), (OK, ["a note", "a check"])):
        monkeypatch.setattr(case_steps, "_verify_host", lambda _, verdict=verdict: (verdict, ["a check"]))
        assert case_steps._verify(Case("counter", "trixie")) == (verdict, shown)


def test_init_warns_of_what_github_s_runners_lack(project, capsys):
    command("init", "--ci", "github")
    output = "".join(capsys.readouterr())
    assert "outside controllers: set PRIMETIME_RUNNER" in output and "set PRIMETIME_UPGRADE_RUNNER" in output
    assert (command("check"), "warning" in "".join(capsys.readouterr())) == (0, False)
    assert command("drill", str(project.folder / "drills"), "-t", "ci-drills", "--dry-run") == 0


@pytest.mark.parametrize(
    ("name", "severity", "channel", "warning"),
    [
        ("Dropped", "page", "video", ""),
        ("Dropped", "critical", "", "Dropped has the severity critical"),
        ("TargetDown", "page", "", "TargetDown has the name of a built-in alert"),
        ("Dropped", "page", "vidoe", "Dropped goes by its severity, because no topology has the channel vidoe"),
    ],
)
def test_check_warns_of_an_alert_that_would_go_astray(project, capsys, name, severity, channel, warning):
    alert = f"Alert({name!r}, 'up == 0', 0, 'a reason', 60, {severity!r}, 'Frames are lost.', channel={channel!r})"
    project.write("roles/idle/alerts.py", f"from primetime.rolespec.alerts import Alert\nALERTS = ({alert},)")
    project.write("group_data/monitoring.py", "monitoring_own_channels = {'video': 'slack'}")
    assert command("check") == 0
    output = "".join(capsys.readouterr())
    assert (f"warning: roles/idle/alerts.py: {warning}" in output) == bool(warning)


def test_check_warns_of_a_drill_that_fits_no_topology(project, capsys):
    project.edit("drills/burst.feature", "Then every", "When reddis-1 dies\nThen every")
    assert command("check") == 0
    assert "warning: drills/burst.feature fits no topology" in "".join(capsys.readouterr())


def test_a_pipeline_needs_one_topology_of_the_project(project: Project) -> None:
    with pytest.raises(UsageError, match="production is not in this project"):
        command("init", "--ci", "github", "--deploys", "production")
    shutil.copy(project.folder / "inventories/show-production.yml", project.folder / "inventories/staging.yml")
    with pytest.raises(UsageError, match="add --deploys with one of show-production, staging"):
        command("init", "--ci", "github")


def test_files_that_no_package_and_no_other_host_has_are_left_by_a_role(tmp_path: Path) -> None:
    disk, reference = Project(tmp_path / "disk", tmp_path), Project(tmp_path / "reference", tmp_path)
    disk.write("etc/by-a-script-of-a-package", "")
    disk.write("var/lib/dpkg/info/a.list", "/etc/of-a-package\n")
    disk.write("var/lib/dpkg/status", "")
    installed = (disk.folder / "var/lib/dpkg/status").stat().st_ctime_ns
    while not (disk.folder / "later").exists() or (disk.folder / "later").stat().st_ctime_ns <= installed:
        disk.write("later", "until the clock of the file system has moved")
    for name in ("etc/of-a-package", "etc/of-base", "etc/passwd-", "etc/accepted", "etc/left", "usr/local/bin/left"):
        disk.write(name, "")
    disk.write("etc/rc2.d/K01redis-server", "")
    reference.write("etc/of-base", "")
    (disk.folder / "etc/masked.service").symlink_to("/dev/null")
    found = remains.files(disk.folder, reference.folder, ["/etc/acc*"])
    assert found == ["/etc/left is left", "/usr/local/bin/left is left"]


def test_an_edited_file_of_the_image_is_called_changed(tmp_path: Path) -> None:
    files = Project(tmp_path, tmp_path)
    for name, text in {"disk/etc/a": "edited", "image/etc/a": "", "disk/etc/b": "same", "layer/etc/b": "same"}.items():
        files.write(name, text)
    [left] = remains.files(tmp_path / "disk", tmp_path / "reference", (), [tmp_path / "layer", tmp_path / "image"])
    assert left == "/etc/a is changed" and remains.remedy(left, "a").startswith("to have it restored")


def test_only_declared_things_have_to_go_with_a_role():
    placed = Resources(units=("a@.service",), paths=("/etc/a",))
    declared = ["/etc/a/b is left", "the service a@1.service is left", 'the firewall rule "a" is left']
    others = ["/etc/ab is left", "/etc/b is deleted", "the service b.service is left", "a listener on port 80 is left"]
    assert [left for left in declared + others if remains.had_to_go(left, placed)] == declared


def test_the_log_store_declares_its_folder_for_the_data_volume() -> None:
    assert settings.data_dirs(["logs_store"]) == (STORE_FOLDER,)


def test_a_new_project_gets_debian_13() -> None:
    assert parse(files_of("tv", None)["inventories/tv.yml"], "tv.yml").image == "trixie"
