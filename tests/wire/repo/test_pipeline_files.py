"""Checks the workflows with actionlint from conda-forge, and GitLab's file with the schema in check-jsonschema."""

import os
import subprocess
import sys
from pathlib import Path

import pytest

from primetime.core.build_once import build_once
from primetime.core.paths import REPO, cache
from primetime.project.scaffolds import pipelines
from primetime.project.scaffolds.pipeline_location import Location
from primetime.topology import load
from tests.support import conda_forge

pytestmark = pytest.mark.release  # the first run installs both programs

ACTIONLINT, CHECK_JSONSCHEMA = "1.7.12", "0.40.0"
TOPOLOGIES = ("production", "demo", "ha")  # with and without credentials for AWS, and one that is not deployed


def actionlint(*files: Path) -> subprocess.CompletedProcess[str]:
    program = conda_forge.program("actionlint", ACTIONLINT)
    return subprocess.run([program, *files], cwd=REPO, capture_output=True, text=True)


def gitlab_schema(*files: Path) -> subprocess.CompletedProcess[str]:
    def install(scratch: Path) -> Path:
        words = ["install", "-q", "--target", str(scratch / "site"), f"check-jsonschema=={CHECK_JSONSCHEMA}"]
        subprocess.run([sys.executable, "-m", "pip", *words, "--no-compile"], check=True)
        return scratch / "site"

    site = build_once(cache() / "linters" / f"check-jsonschema-{CHECK_JSONSCHEMA}", install)
    command = [sys.executable, "-m", "check_jsonschema", "--builtin-schema", "vendor.gitlab-ci", *map(str, files)]
    return subprocess.run(command, env={**os.environ, "PYTHONPATH": str(site)}, capture_output=True, text=True)


def written(system: str, folder: Path, old: str, new: str) -> list[Path]:
    """The pipeline of each topology, then a copy with a mistake."""
    texts = {name: pipelines.files(system, load(name), name != "ha")[pipelines.SYSTEMS[system]] for name in TOPOLOGIES}
    assert ["aws" in text.lower() for text in texts.values()] == [True, False, False]
    for name, text in {**texts, "mistake": texts["demo"].replace(old, new)}.items():
        (folder / f"{name}.yml").write_text(text)
    return [folder / f"{name}.yml" for name in (*TOPOLOGIES, "mistake")]


def test_a_project_s_workflow_passes_actionlint(tmp_path: Path) -> None:
    *valid, mistake = written("github", tmp_path, "needs: plan", "needs: nothing")
    done = actionlint(*valid)
    assert (done.returncode, done.stdout) == (0, "")
    assert 'needs job "nothing"' in actionlint(mistake).stdout


def test_the_files_of_a_project_in_a_subfolder_are_valid(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(pipelines, "locate", lambda system: Location("tv/infra/", pipelines.SYSTEMS[system]))
    for system, validator in (("github", actionlint), ("gitlab", gitlab_schema)):
        *valid, _ = written(system, tmp_path, "", "")
        done = validator(*valid)
        assert done.returncode == 0, done.stdout + done.stderr


@pytest.mark.needs("shellcheck")
def test_ci_run_passes_shellcheck() -> None:
    script = pipelines.files("github", load("production"))[pipelines.SCRIPT]
    done = subprocess.run(["shellcheck", "--severity=warning", "-"], input=script, capture_output=True, text=True)
    assert (done.returncode, done.stdout) == (0, "")


def test_our_own_workflows_pass_actionlint() -> None:
    done = actionlint(*(REPO / ".github" / "workflows").iterdir())
    assert (done.returncode, done.stdout) == (0, "")


def test_a_project_s_gitlab_file_matches_the_schema(tmp_path: Path) -> None:
    done = gitlab_schema(*written("gitlab", tmp_path, "when: manual", "when: approved"))
    assert "mistake.yml" in done.stdout, done.stdout + done.stderr
    assert [name for name in TOPOLOGIES if f"{name}.yml" in done.stdout] == [], done.stdout
