"""Runs the Jenkinsfile and the jobs' pipelines in Groovy, with a pipeline test library that records every step.

Jenkins itself is not used.
"""

import json
import re
import subprocess
from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest

from primetime.artifacts import jars
from primetime.core.paths import REPO
from primetime.project.scaffolds import pipelines
from primetime.topology import load

pytestmark = pytest.mark.release  # Maven brings the library the first time

# What Groovy of the library's time reaches into, by reflection, on Java 17.
OPENED = ("java.lang", "java.util", "java.util.stream")
SHARDS = ["services", "quick", "hosts"]
STAGES = ["checks", *SHARDS, "validate"]


@pytest.fixture(scope="module")
def library(tmp_path_factory: pytest.TempPathFactory) -> Path:
    folder = tmp_path_factory.mktemp("library")
    tar = jars.ensure(source=REPO / "tests" / "jenkins") / jars.TAR
    subprocess.run(["tar", "-xf", tar, "-C", folder], check=True)
    return folder


def run(library: Path, failing: str = "-", job: str | Path = "", **environment: str) -> dict[str, Any]:
    """`steps`, each with its name and arguments, and why the pipeline failed."""
    opens = [f"--add-opens=java.base/{package}=ALL-UNNAMED" for package in OPENED]
    command = ["java", *opens, "-XX:TieredStopAtLevel=1", "-cp", f"{library}/*", "groovy.ui.GroovyMain", "Run.groovy"]
    ours = REPO / ".ci" / "jenkins" / f"{job}.groovy" if job else REPO / "Jenkinsfile"
    command += [str(job if isinstance(job, Path) else ours)]
    command += [failing, *(f"{name}={value}" for name, value in environment.items())]
    done = subprocess.run(command, cwd=REPO / "tests" / "jenkins", capture_output=True, text=True)
    assert done.returncode == 0, done.stderr
    found = json.loads(done.stdout.splitlines()[-1])
    assert isinstance(found, dict)
    return found


def stages(found: dict[str, Any]) -> list[str]:
    return [arguments[0] for name, arguments in found["steps"] if name == "stage"]


def shells(found: dict[str, Any]) -> list[str]:
    return [arguments[0] for name, arguments in found["steps"] if name == "sh"]


def test_it_checks_runs_each_shard_and_validates(library: Path) -> None:
    found = run(library, BRANCH_NAME="main")
    assert (found["failed"], stages(found)) == (None, STAGES)
    assert shells(found) == [
        ".ci/run --lint",
        *(f".ci/run --shard {shard} --junit reports/{shard}" for shard in SHARDS),
        "bin/primetime validate --on bookworm,trixie --junit reports/validate.xml",
    ]


def test_a_branch_validates_the_affected_roles_also_without_a_change_request(library: Path) -> None:
    assert shells(run(library, BRANCH_NAME="new"))[-1].endswith(' --changed-since "origin/${CHANGE_TARGET:-main}"')


def test_a_stage_that_fails_ends_the_pipeline_and_reports_are_kept(library: Path) -> None:
    failing = ".ci/run --shard quick --junit reports/quick"
    found = run(library, failing)
    assert found["failed"] == f"exit code 3: {failing}"
    assert stages(found) == STAGES[:3]
    assert names(found)[-2:] == ["junit", "archiveArtifacts"]


def test_runs_keep_their_certificates_where_they_are_archived_from(library: Path) -> None:
    found = run(library, WORKSPACE="/w")
    assert [words for name, words in found["steps"] if name == "withEnv"] == [["[PRIMETIME_HOME=/w/home]"]]
    (archived,) = [words for name, words in found["steps"] if name == "archiveArtifacts"]
    assert "home/runs/**/certificate.*" in archived[0]


def names(found: dict[str, Any]) -> list[str]:
    return [name for name, _ in found["steps"]]


def test_every_night_each_role_is_validated_and_the_slow_tests_run(library: Path) -> None:
    found = run(library, job="nightly")
    assert (found["failed"], names(found)[-1]) == (None, "junit")
    assert shells(found) == [
        "bin/primetime validate --on bookworm,trixie --junit reports/validate.xml",
        ".ci/run",
        ".ci/run --release --junit reports",
    ]


def test_the_demo_is_removed_and_its_certificate_kept_even_if_it_fails(library: Path) -> None:
    demo = "bin/primetime demo --no-stage --json > demo.json"
    for failing in ("-", demo):
        found = run(library, failing, job="demo", WORKSPACE="/w")
        assert shells(found) == [demo, "bin/primetime down --yes"]
        assert names(found)[-1] == "archiveArtifacts"
        assert [words for name, words in found["steps"] if name == "withEnv"] == [["[PRIMETIME_HOME=/w/home]"]]
    assert found["failed"] == f"exit code 3: {demo}"


PLAN = ["rm -rf reports/plan && mkdir -p reports/plan", "bin/primetime plan -t production --save reports/plan/up.json"]
DRY_RUN = "bin/primetime converge -t production --dry-run --save reports/plan/converge.json"
UP = "bin/primetime up -t production --plan reports/plan/up.json"
CONVERGE = "bin/primetime converge -t production --plan reports/plan/converge.json --yes"
VERIFY = "bin/primetime verify -t production"
ARCHIVE = [
    "bin/primetime demo --no-stage",
    "bin/primetime down --yes",
    "tar --numeric-owner --xattrs -czf primetime-cache.tar.gz cache",
    "sha256sum primetime-cache.tar.gz > primetime-cache.tar.gz.sha256",
]


def course(found: dict[str, Any]) -> list[str]:
    """Commands, labels of agents, and the steps around an approval."""
    noted = ("archiveArtifacts", "stash", "input", "unstash")
    steps = [(name, words) for name, words in found["steps"] if name in ("sh", "node", *noted)]
    return [
        name if name in noted else re.sub(r"^.script[=:](.*), return(Status|Stdout).*", r"\1", words[0])
        for name, words in steps
    ]


def test_a_deploy_applies_the_approved_commit_and_plans_on_its_own_agent(library: Path) -> None:
    found = run(library, job="deploy", TOPOLOGY="production")
    assert found["failed"] is None
    assert course(found) == [
        *("primetime-deploy", *PLAN, DRY_RUN, "stash", "input", "primetime-deploy"),
        *("git checkout -q --detach commit1", "unstash", f"{UP} --yes", CONVERGE, VERIFY),
    ]
    (asked,) = [words for name, words in found["steps"] if name == "input"]
    assert "submitter=admin,ops" in asked[0] or "submitter:admin,ops" in asked[0]


def test_without_a_dry_run_no_converge_is_applied(library: Path) -> None:
    assert course(run(library, DRY_RUN, job="deploy", TOPOLOGY="production"))[-2:] == [f"{UP} --yes", VERIFY]


def test_images_are_baked_from_the_approved_commit_and_plan(library: Path) -> None:
    found = run(library, job="bake", WORKSPACE="/w", TOPOLOGY="production")
    assert found["failed"] is None
    assert course(found) == [
        *("primetime", *ARCHIVE, "archiveArtifacts", "primetime-deploy", *PLAN, "stash", "input", "primetime-deploy"),
        *("git checkout -q --detach commit2", "unstash", f"{UP} --bake --yes"),
    ]
    (asked,) = [words for name, words in found["steps"] if name == "input"]
    assert "submitter=admin,ops" in asked[0] or "submitter:admin,ops" in asked[0]


def test_without_an_approval_no_image_is_baked(library: Path) -> None:
    found = run(library, "input", job="bake", WORKSPACE="/w", TOPOLOGY="production")
    assert (found["failed"], shells(found)) == ("aborted", [*ARCHIVE, *PLAN])
    assert "archiveArtifacts" in names(found)


def test_without_an_approval_nothing_is_deployed(library: Path) -> None:
    found = run(library, "input", job="deploy", TOPOLOGY="production")
    assert (found["failed"], course(found)) == ("aborted", ["primetime-deploy", *PLAN, DRY_RUN, "stash", "input"])


def test_a_converge_that_fails_ends_a_deploy(library: Path) -> None:
    found = run(library, CONVERGE, job="deploy", TOPOLOGY="production")
    assert (found["failed"], shells(found)[-1]) == (f"exit code 3: {CONVERGE}", CONVERGE)


INSTALL = ("ci/run install", "ci/run packages")
CHECK = ("primetime", *INSTALL, "ci/run check", "ci/run due", "rm -f ci/out/*.xml")
OWNED = "ci/run validate --owned"


@pytest.fixture
def jenkinsfile(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Callable[..., Path]:
    def write(deploys: bool = True, branch: str = "main") -> Path:
        monkeypatch.setattr(pipelines, "main_branch", lambda _: branch)
        (tmp_path / "Jenkinsfile").write_text(pipelines.files("jenkins", load("production"), deploys)["Jenkinsfile"])
        return tmp_path / "Jenkinsfile"

    return write


@pytest.mark.parametrize(
    ("environment", "steps"),
    [
        (
            {"BRANCH_NAME": "new", "STDOUT": "false"},
            [
                *CHECK,
                OWNED,
                "primetime",
                *INSTALL,
                "ci/run upgrade",
                "archiveArtifacts",
            ],
        ),
        (
            {"BRANCH_NAME": "main", "TIMER": "yes", "STDOUT": "true"},
            ["primetime-deploy", *INSTALL, "ci/run drift", *CHECK, "ci/run full"],
        ),
        (
            {"BRANCH_NAME": "main", "STDOUT": "false"},
            [
                *(*CHECK, OWNED),
                *("primetime-deploy", *INSTALL, "ci/run plan", "archiveArtifacts", "stash"),
                *("input", "primetime-deploy", *INSTALL, "rm -rf ci/out/plan", "unstash", "ci/run apply"),
            ],
        ),
    ],
    ids=["branch", "night", "main"],
)
def test_a_project_s_pipeline_reaches_the_hosts_from_main_only(
    library: Path, jenkinsfile: Callable[..., Path], environment: dict[str, str], steps: list[str]
) -> None:
    found = run(library, job=jenkinsfile(), **environment)
    assert (found["failed"], course(found)) == (None, steps)


@pytest.mark.parametrize("job", ["deploy", "bake"])
@pytest.mark.parametrize("topology", ["production; reboot", "../x", "", "Production"])
def test_a_parameter_cannot_inject_a_command(library: Path, job: str, topology: str) -> None:
    found = run(library, job=job, TOPOLOGY=topology)
    assert (shells(found), found["failed"].startswith(f"TOPOLOGY is {topology}:")) == ([], True)


def arguments_of(step, found):
    return {words[0] for name, words in found["steps"] if name == step}


@pytest.mark.parametrize(
    ("main", "built", "target"),
    [("", "master", ""), ("live", "live", ""), ("live", "main", "live"), ("", "new", "main master")],
)
def test_a_local_project_needs_only_the_default_agent_and_compares_only_other_branches(
    library, jenkinsfile, main, built, target
):
    found = run(library, job=jenkinsfile(False, main), BRANCH_NAME=built)
    assert (found["failed"], arguments_of("node", found)) == (None, {"primetime"})
    assert arguments_of("withEnv", found) == {f"[TARGET_BRANCH={target}]"}
    assert not {"input", "usernamePassword"} & {*names(found)}
    assert ("cron" in names(found)) == (target == "")


def test_a_red_main_is_tested_in_full_although_this_agent_has_seen_it_pass(library, jenkinsfile):
    found = run(library, job=jenkinsfile(False), BRANCH_NAME="main", STDOUT="false", PREVIOUS="FAILURE")
    assert (found["failed"], shells(found)[-1]) == (None, "ci/run full")


def test_tests_that_reach_their_time_limit_fail_the_build_so_that_the_next_one_is_full(library, jenkinsfile):
    found = run(library, job=jenkinsfile(False), BRANCH_NAME="main", STDOUT="true", TIMED_OUT="yes")
    assert found["failed"] == "the tests did not end"


@pytest.mark.parametrize("url", ["https://git.example/show", "git@git.example:show"])
def test_the_steps_get_the_checkout_s_credential_unless_it_is_an_ssh_key(library, jenkinsfile, url):
    found = run(library, job=jenkinsfile(False), BRANCH_NAME="main", URL=url, CREDENTIAL="reader")
    [bound] = arguments_of("withCredentials", found)
    assert ("reader" in bound and "ORIGIN_TOKEN" in bound) == url.startswith("https")


@pytest.mark.parametrize("job", ["", "deploy", "bake"])
def test_no_change_starts_so_late_that_the_limit_of_its_wait_could_interrupt_it(library, jenkinsfile, job):
    found = run(library, job=job or jenkinsfile(), TOPOLOGY="production", QUEUED_HOURS="16" if job else "10")
    assert "was free for" in found["failed"] and "unstash" not in names(found)
