"""CI servers run the parts of .ci/run. The Jenkinsfile is executed in tests/wire/repo/test_jenkinsfile.py."""

import os
import re
import subprocess
from pathlib import Path
from typing import Any

import pytest
import yaml

from primetime.cli import _parser
from primetime.cli.test import SHARDS
from primetime.core.paths import REPO
from primetime.drivers.nspawn.images import RELEASES
from tests.support.runner.selection import selected_shards
from tests.support.suite.shards import BEFORE_A_MERGE

WORKFLOW = yaml.safe_load((REPO / ".github" / "workflows" / "ci.yml").read_text())
NIGHTLY = yaml.safe_load((REPO / ".github" / "workflows" / "nightly.yml").read_text())
WORKFLOW_JOBS = WORKFLOW["jobs"] | NIGHTLY["jobs"]
JENKINSFILE = (REPO / "Jenkinsfile").read_text()
JOBS = [path.read_text() for path in sorted((REPO / ".ci" / "jenkins").glob("*.groovy"))]
HOOKS = yaml.safe_load((REPO / ".pre-commit-config.yaml").read_text())["repos"]


def commands(job: str) -> list[str]:
    """The calls of this repository's programs."""
    text = "\n".join(step["run"] for step in WORKFLOW_JOBS[job]["steps"] if "run" in step)
    return re.findall(r"(?:\.ci/run|bin/primetime)\b.*", text)


def test_the_workflow_has_a_stage_for_every_shard_that_a_merge_needs() -> None:
    assert set(WORKFLOW_JOBS["suite"]["strategy"]["matrix"]["shard"]) == {*BEFORE_A_MERGE}


def test_a_tag_runs_the_release_gate() -> None:
    assert WORKFLOW[True]["push"]["tags"] and WORKFLOW_JOBS["release"]["if"] == "github.ref_type == 'tag'"
    assert commands("release") == [".ci/run", ".ci/run --release --junit reports"]


def test_a_tag_that_passes_the_gate_gets_boxes_of_every_release(tmp_path: Path) -> None:
    job = WORKFLOW_JOBS["boxes"]
    assert job["needs"] == "release" and ".ci/boxes " in job["steps"][-2]["run"]
    (tmp_path / "sh").symlink_to("/bin/echo")
    path = {"PATH": f"{tmp_path}:{os.environ['PATH']}"}
    assert subprocess.check_output([REPO / ".ci/boxes", "URL"], env=path, text=True).splitlines() == [
        f"vagrant/build-box.sh --install --arch amd64,arm64 --release {release} --url URL" for release in RELEASES
    ]


def test_a_scheduled_workflow_runs_every_shard_with_its_slow_tests() -> None:
    assert NIGHTLY[True]["schedule"]  # YAML reads the key `on` as true
    [words] = (command.split()[1:] for command in commands("all"))
    arguments = _parser(["test"]).parse_args(["test", *words])
    assert arguments.all and selected_shards(arguments) == list(SHARDS)
    assert arguments.minutes < WORKFLOW_JOBS["all"]["timeout-minutes"]


def test_the_jenkinsfile_has_a_stage_for_every_shard_that_a_merge_needs() -> None:
    [shards] = re.findall(r"for \(shard in \[(.*)\]\)", JENKINSFILE)
    assert set(re.findall(r"'(\w+)'", shards)) == {*BEFORE_A_MERGE}


def test_both_validate_roles_on_every_tested_distribution() -> None:
    on = f"validate --on {','.join(RELEASES)} "
    assert [on in text for text in (commands("checks")[-1], JENKINSFILE)] == [True, True]
    assert WORKFLOW_JOBS["validate"]["strategy"]["matrix"] == "${{ fromJSON(needs.checks.outputs.cases) }}"


@pytest.mark.parametrize(
    "command",
    [
        *commands("checks"),
        *commands("quick"),
        *commands("suite"),
        *commands("all"),
        *commands("jenkins"),
        *commands("validate"),
        *re.findall(r"sh ['\"](.*)['\"]", JENKINSFILE),
        *(word for text in JOBS for word in re.findall(r"(?:sh|=) ['\"]([.b].*)['\"]", text)),
        *(hook["entry"] for repo in HOOKS for hook in repo["hooks"]),
    ],
)
def test_the_commands_that_they_call_exist_in_this_repository(command: str) -> None:
    text = re.sub(r"\$\{(BASE:.*|since)\}.*", "", re.sub(r"\$\{\{? ?(matrix\.)?shard ?\}?\}", "quick", command))
    text = text.replace("${{ matrix.role }}", "redis").replace("${{ matrix.on }}", "trixie")
    script, *words = text.replace("${topology}", "production").partition(" > ")[0].split()
    assert os.access(REPO / script, os.X_OK)
    words = ["test", *words] if script == ".ci/run" else words
    assert _parser(words).parse_args(words).verb == words[0]


@pytest.mark.parametrize("job", [job for job in WORKFLOW_JOBS if job not in ("checks", "boxes")])  # these write none
def test_the_workflow_keeps_reports_whatever_happens(job: str) -> None:
    kept: list[dict[str, Any]] = [s for s in WORKFLOW_JOBS[job]["steps"] if "upload-artifact" in s.get("uses", "")]
    assert [(step["if"], step["with"]["path"].endswith(".xml")) for step in kept] == [("always()", True)]


def test_hooks_download_nothing() -> None:
    assert {(repo["repo"], hook["language"]) for repo in HOOKS for hook in repo["hooks"]} == {("local", "system")}


@pytest.mark.parametrize(
    "path", ["reports/unit.xml", "home/keys/demo.key", "cache/images/x", "demo.json", "boxes/a.json"]
)
def test_files_written_by_pipelines_are_ignored_by_git(path: str, tmp_path: Path) -> None:
    """`validate --changed-since` would take it for one that reaches all roles."""
    subprocess.run(["git", "init", "-q", tmp_path], check=True)
    (tmp_path / ".gitignore").write_text((REPO / ".gitignore").read_text())
    assert subprocess.run(["git", "-C", tmp_path, "check-ignore", "-q", path]).returncode == 0
