"""The pipeline of a new project: its jobs, its main branch, and the address of primetime."""

import re
import shutil

import pytest
import yaml

from primetime.cli import _parser, init
from primetime.core import program, version
from primetime.core.errors import UsageError
from primetime.core.paths import PROJECT_VARIABLE
from primetime.core.terminal.console import Console
from primetime.project.scaffolds import pipelines
from tests.support.projects import INSTALLED_STEPS, SETTING_UP, SUDO_RS, Project

pytestmark = pytest.mark.merge

TOPOLOGY = """\
name: show
provider: nspawn
image: trixie
shows: [quiz]
groups: {a: {roles: [redis], count: 1, memory_mb: 256}}
"""


@pytest.fixture
def project(tmp_path, monkeypatch):
    """Its steps call a `primetime` that prints its arguments."""
    project = Project(tmp_path, tmp_path)
    project.write("primetime.toml", 'topology = "show"')
    project.write("inventories/show.yml", TOPOLOGY)
    project.write("primetime", '#!/bin/sh\necho "$@"')
    project.write("sudo", SUDO_RS)
    project.shell("chmod +x primetime sudo")
    monkeypatch.setenv(PROJECT_VARIABLE, str(tmp_path))
    monkeypatch.setenv("GIT_CONFIG_GLOBAL", str(tmp_path / "gitconfig"))
    monkeypatch.setattr(program, "_at_work_on", [])
    return project


def add_pipeline(project, system, *options):
    words = ["init", "--ci", system, *options]
    assert init.run(_parser(words).parse_args(words), Console()) == 0
    project.link_steps()
    return (project.folder / pipelines.SYSTEMS[system]).read_text()


@pytest.mark.parametrize("system", pipelines.SYSTEMS)
@pytest.mark.parametrize(
    ("provider", "options"), [("nspawn", ()), ("processes", ()), ("nspawn", ("--deploys", "show"))]
)
def test_a_local_topology_is_deployed_only_if_it_is_named(project, system, provider, options):
    project.edit("inventories/show.yml", "nspawn", provider)
    text = add_pipeline(project, system, *options)
    assert [step in text for step in ("plan", "apply", "drift")] == [bool(options)] * 3
    assert "ci/run validate" in text and not re.search(r"(?m)^@|@\w+@", text)


def test_init_says_when_existing_files_do_not_deploy_the_named_topology(project, capsys):
    add_pipeline(project, "gitlab")
    project.write("inventories/other.yml", TOPOLOGY.replace("name: show", "name: other"))
    add_pipeline(project, "gitlab", "--deploys", "other")
    add_pipeline(project, "jenkins", "--deploys", "other")
    output = "".join(capsys.readouterr())
    assert ".gitlab-ci.yml only validates" in output and "ci/run deploys another topology" in output
    assert "set jenkins_deploy_agents" in output


@pytest.mark.parametrize("is_set", [False, True])
def test_jenkins_gets_only_the_project_s_job_unless_the_project_has_chosen(project, is_set):
    project.write("group_data/all.py", "jenkins_jobs = ['demo']" if is_set else "# jenkins_jobs = ['demo']")
    add_pipeline(project, "jenkins")
    assert (project.folder / "group_data/jenkins.py").exists() != is_set


@pytest.mark.parametrize(
    ("commands", "expected"),
    [
        ("", ["main", "master"]),
        ("config --global init.defaultBranch live", ["live"]),
        ("init -b master; commit --allow-empty -m a; checkout -b add-ci", ["main", "master"]),
        ("init -b release/1.0", ["release/1.0"]),
        ("init -b c++", [r"c\+\+"]),
        ("init -b main; symbolic-ref refs/remotes/origin/HEAD refs/remotes/origin/on", ["on"]),
    ],
)
def test_the_main_branch_comes_from_git(project, commands, expected):
    for command in filter(None, commands.split(";")):
        project.git(*command.split())
    assert yaml.safe_load(add_pipeline(project, "github"))[True]["push"]["branches"] == expected


def test_a_branch_name_does_not_become_code(project):
    project.git("init", "-b", "it's-$now")
    with pytest.raises(UsageError, match="cannot name the branch"):
        add_pipeline(project, "jenkins")


def test_a_branch_is_compared_with_the_main_branch_that_exists(project):
    add_pipeline(project, "jenkins")
    project.git("init")
    project.commit()
    assert "no branch main or master" in project.shell("ci/run validate", 2, TARGET_BRANCH="main master").stderr
    project.git("update-ref", "refs/remotes/origin/master", "HEAD")
    assert "--changed-since origin/master" in project.shell("ci/run validate", TARGET_BRANCH="main master").stdout
    assert "--upgrade-from origin/master" in project.shell("ci/run upgrade").stdout


@pytest.mark.parametrize("system", ["gitlab", "jenkins"])
def test_the_main_branch_validates_all_owned_roles_whatever_was_built_before(project, system):
    add_pipeline(project, system)
    [step] = [step for step in project.steps(system, "validate").splitlines() if "ci/run validate" in step]
    done = project.shell(step, CI_COMMIT_BEFORE_SHA="a", GIT_PREVIOUS_COMMIT="a", TARGET_BRANCH="")
    assert done.stdout.splitlines()[-1] == "validate --on trixie --owned --junit ci/out/validate.xml"


def is_due(project, **variables):
    return {"true\n": True, "false\n": False}[project.shell("ci/run due", **variables).stdout]


@pytest.mark.parametrize("failing", ["validate", "drill"])
def test_all_roles_and_drills_are_due_until_they_pass(project, failing):
    add_pipeline(project, "github")
    project.write("drills/a.feature", "")
    assert is_due(project)
    output = project.shell("ci/run full", BASE="main").stdout
    assert "validate --on trixie --junit" in output and "drill drills" in output
    assert not is_due(project)
    project.write("primetime", f'#!/bin/sh\n[ "$1" != {failing} ] || exit 3')
    project.shell("ci/run full", 3)
    assert is_due(project)


@pytest.mark.parametrize(
    ("file", "expected"), [("ci/requirements.txt", True), ("drills/a.feature", True), ("roles/a/deploy.py", False)]
)
def test_a_new_primetime_or_drill_needs_a_full_build_on_any_branch(project, file, expected):
    add_pipeline(project, "github")
    project.git("init")
    project.commit()
    project.shell("ci/run full")
    project.write(file, "changed")
    project.commit()
    assert (is_due(project), is_due(project, BASE="HEAD~")) == (expected, expected)


def test_a_pass_counts_until_the_next_night(project):
    add_pipeline(project, "github")
    project.write("date", f'#!/bin/sh\nexec {shutil.which("date")} -d "$NOW UTC" "$@"')
    project.shell("chmod +x date; ci/run full", NOW="2030-01-01 03:23")
    assert [is_due(project, NOW=f"2030-01-02 {time}") for time in ("02:59", "03:00")] == [False, True]


def test_images_keep_their_modes_and_times_and_a_damaged_archive_is_dropped(project):
    add_pipeline(project, "github")
    project.write("id", "#!/bin/sh\necho 0")  # so that PRIMETIME_CACHE counts
    project.write("first/images/a/su", "")
    project.write("first/venv/left-out", "")
    project.shell("chmod +x id; chmod 4751 first/images/a/su; PRIMETIME_CACHE=$PWD/first ci/run pack")
    project.shell("PRIMETIME_CACHE=$PWD/second ci/run unpack")
    original, copy = ((project.folder / name / "images/a/su").stat() for name in ("first", "second"))
    assert (copy.st_mode, copy.st_mtime_ns) == (original.st_mode, original.st_mtime_ns)
    assert project.shell("ls second").stdout == "images\n"
    project.shell("truncate -s 700 ci/out/cache/images/*; PRIMETIME_CACHE=$PWD/third ci/run unpack")
    assert project.shell("find third ci/out/cache/images -mindepth 1").stdout == ""


def test_a_job_that_has_built_no_image_leaves_nothing_to_cache(project):
    add_pipeline(project, "github")
    project.write("id", "#!/bin/sh\necho 0")
    project.shell("chmod +x id; PRIMETIME_CACHE=$PWD/empty ci/run pack")
    assert not (project.folder / "ci/out/cache/images").exists()


@pytest.mark.parametrize(("listing", "is_tested"), [("true", False), ("echo show", True), ("exit 2", True)])
def test_an_upgrade_is_skipped_only_if_nothing_deployed_has_changed(project, listing, is_tested):
    add_pipeline(project, "jenkins")
    project.write("primetime", f'#!/bin/sh\ncase "$*" in *--list) {listing};; *) echo "$@"; esac')
    output = project.shell("ci/run upgrade", BASE="main").stdout
    assert ("--junit" in output, "Nothing that is deployed has changed" in output) == (is_tested, not is_tested)


def test_root_writes_no_bytecode_into_the_workspace_and_announces_no_deletion(project):
    add_pipeline(project, "jenkins")
    project.write("id", "#!/bin/sh\necho 1001")
    answers = 'down) echo "ci-drills deleted; nothing left behind (files)";; *) echo "$PYTHONPYCACHEPREFIX"'
    project.write("primetime", f"#!/bin/sh\ncase $1 in {answers}; esac")
    assert re.fullmatch(r"/.*/\.cache/primetime/pycache\n", project.shell("chmod +x id; ci/run validate 2>&1").stdout)


def test_github_has_at_most_four_jobs_for_a_push(project):
    jobs = yaml.safe_load(add_pipeline(project, "github", "--deploys", "show"))["jobs"]
    of_other_events = re.compile(r"event_name == '|&& inputs\.review")
    for_a_push = {name: job for name, job in jobs.items() if not of_other_events.search(job["if"])}
    assert list(for_a_push) == ["check", "validate", "full", "plan"]
    assert not any("strategy" in job for job in for_a_push.values())


def test_init_says_if_a_new_script_gets_an_earlier_primetime(project, capsys, monkeypatch):
    monkeypatch.setattr(version, "commit", lambda: "b" * 40)
    project.write(pipelines.REQUIREMENTS, f"primetime @ git+https://git.example/primetime@{'a' * 12}")
    add_pipeline(project, "github")
    assert "names another revision of primetime" in capsys.readouterr().out


def test_on_github_only_a_pull_request_has_a_base(project):
    assert set(re.findall(r"BASE: (.*)", add_pipeline(project, "github"))) == {
        "${{ github.event.pull_request.base.sha }}"
    }


def test_each_job_has_a_time_limit(project):
    github, gitlab = (yaml.safe_load(add_pipeline(project, name, "--deploys", "show")) for name in ("github", "gitlab"))
    assert {"timeout-minutes" in job for job in github["jobs"].values()} == {True}
    assert {"timeout" in job for job in gitlab.values() if "script" in job} == {True}


@pytest.mark.parametrize(
    ("remote", "url"),
    [
        ("ssh://git@git.example:2222/a", "ssh://git@git.example:2222/a"),
        ("ssh://git:password@git.example/a", "ssh://git@git.example/a"),
        ("git@git.example:tv/a.git", "ssh://git@git.example/tv/a.git"),
        ("https://user:to@ken@git.example:8443/a", "https://git.example:8443/a"),
        ("http://token@git.example/a", "http://git.example/a"),
    ],
)
def test_primetime_s_address_keeps_the_user_of_ssh_and_no_credential(project, monkeypatch, remote, url):
    project.git("init")
    project.git("remote", "add", "origin", remote)
    monkeypatch.setattr(version, "REPO", project.folder)
    assert pipelines.requirement() == f"primetime @ git+{url}"


def test_the_address_of_a_local_primetime_has_a_host_for_older_pips(project, monkeypatch):
    monkeypatch.setattr(version, "origin", lambda: "/srv/primetime")
    add_pipeline(project, "gitlab")
    assert "git+file://localhost/srv/primetime" in (project.folder / pipelines.REQUIREMENTS).read_text()


def test_the_pin_is_a_full_hash_so_that_pip_caches_the_wheel(project, monkeypatch):
    project.git("init")
    project.commit()
    monkeypatch.setattr(version, "REPO", project.folder)
    assert pipelines.requirement().endswith(f"@{project.git('rev-parse', 'HEAD')}")


def test_the_steps_are_those_of_the_installed_primetime(project):
    add_pipeline(project, "github")
    (project.folder / INSTALLED_STEPS).unlink()
    assert "run ci/run install" in project.shell("ci/run check", 2).stderr
    project.write(INSTALLED_STEPS, 'echo "a later $1 of $PRIMETIME_TOPOLOGY on $CI_RELEASES"')
    assert project.shell("ci/run check").stdout == "a later check of show on trixie\n"


def test_gitlab_s_checkout_is_not_writable_for_others_when_a_step_runs(project):
    before = yaml.safe_load(add_pipeline(project, "gitlab"))["default"]["before_script"]
    project.write("roles/tools/tidy", "")
    project.shell("chmod -R a+w roles")
    project.shell("\n".join(line for line in before if line not in SETTING_UP), CI_PROJECT_DIR=str(project.folder))
    assert project.shell("find roles -perm /022").stdout == ""
