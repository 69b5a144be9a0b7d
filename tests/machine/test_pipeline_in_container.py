"""GitLab's jobs as its Docker executor runs them: Debian's image, privileged, with only the build folder on a volume.

The cache is this machine's, so that the hosts' image is not built again.
"""

import subprocess
import sys

import pytest
import yaml

from primetime.core.paths import REPO, cache
from tests.support.podman import LIMITS, with_base
from tests.support.projects import Project

pytestmark = pytest.mark.release

FOLDER = "/builds/show"


@pytest.mark.parametrize("job", ["validate", "drill"])
def test_a_job_creates_hosts(tmp_path, job):
    subprocess.run([sys.executable, "-m", "pip", "wheel", "-q", "--no-deps", "-w", tmp_path, REPO], check=True)
    Project(tmp_path, REPO / "bin").shell("primetime init show --drills")
    project = Project(tmp_path / "show", REPO / "bin")
    project.shell("primetime init --ci gitlab; rm drills/burst.feature drills/store-unplugged.feature")
    project.write("ci/requirements.txt", f"/builds/{next(tmp_path.glob('primetime-*.whl')).name}\n")
    project.git("init", "-qb", "main")
    project.commit()
    project.shell("primetime init --role tally")
    project.commit()
    before = yaml.safe_load((project.folder / ".gitlab-ci.yml").read_text())["default"]["before_script"]
    options = ["--rm", "--privileged", *LIMITS, "--network", "slirp4netns", "-w", FOLDER]
    options += ["-v", f"{tmp_path}:/builds", "-v", f"{cache()}:/root/.cache/primetime"]
    options += [
        "-e",
        f"CI_PROJECT_DIR={FOLDER}",
        "-e",
        f"CI_MERGE_REQUEST_DIFF_BASE_SHA={project.git('rev-parse', 'HEAD~')}",
    ]
    steps = project.steps("gitlab", "full" if job == "drill" else job).replace("ci/run full", "ci/run drill")
    script = "\n".join([*before, steps, "true"])  # the shell stays the first process
    with with_base("runner") as podman:
        podman.run("run", *options, "localhost/base", "bash", "-ec", script)
    report = (project.folder / f"ci/out/{job}.xml").read_text()
    assert "<testcase" in report and 'failures="0" errors="0" skipped="0"' in report
