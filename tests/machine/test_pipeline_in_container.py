"""Jobs of the generated pipelines, with each of their shell steps, in a bare Debian without primetime's Python.

GitLab's run as its Docker executor runs them: as root, privileged, with only the build folder on a volume.
GitHub's run as a user with sudo, on a machine with real disks. Its Ubuntu is not tested.
"""

import shutil
import subprocess
import sys

import pytest
import yaml

from primetime.core.paths import REPO, cache
from tests.support.podman import LIMITS, with_base
from tests.support.projects import Project

pytestmark = pytest.mark.release

FOLDER = "/builds/show"
# What GitHub's runner has before a job begins.
RUNNER = """\
apt-get -qq update && apt-get -qq install --no-install-recommends ca-certificates git python3-venv sudo >/dev/null
useradd --create-home runner && echo 'runner ALL=(ALL) NOPASSWD:ALL' >/etc/sudoers.d/runner
chown -R runner /builds
sh /builds/container.sh runuser --user runner -- env HOME=/home/runner bash -ec "$0"
"""


@pytest.fixture(scope="module")
def project(tmp_path_factory):
    """A project whose last commit adds a role."""
    top = tmp_path_factory.mktemp("builds")
    subprocess.run([sys.executable, "-m", "pip", "wheel", "-q", "--no-deps", "-w", top, REPO], check=True)
    shutil.copy(REPO / "vm/container.sh", top)
    Project(top, REPO / "bin").shell("primetime init show --drills")
    project = Project(top / "show", REPO / "bin")
    project.shell("primetime init --ci gitlab; primetime init --ci github")
    project.shell("rm drills/burst.feature drills/store-unplugged.feature")
    project.write("ci/requirements.txt", f"/builds/{next(top.glob('primetime-*.whl')).name}\n")
    project.git("init", "-qb", "main")
    project.commit()
    project.shell("primetime init --role tally")
    project.commit()
    return project


def run(project, options, *script):
    base = project.git("-c", "safe.directory=*", "rev-parse", "HEAD~")
    options = [*options, "--rm", "--privileged", *LIMITS, "--network", "slirp4netns", "-w", FOLDER]
    options += ["-v", f"{project.folder.parent}:/builds", "-e", f"CI_PROJECT_DIR={FOLDER}"]
    options += ["-e", f"CI_MERGE_REQUEST_DIFF_BASE_SHA={base}", "-e", f"BASE={base}"]
    with with_base("runner") as podman:
        return podman.run("run", *options, "localhost/base", "bash", "-ec", *script)


def run_on_gitlab(project, steps, options=()):
    before = read_gitlab(project)["default"]["before_script"]
    run(project, options, "\n".join([*before, *steps, "true"]))  # the shell stays the first process


def read_gitlab(project):
    return yaml.safe_load((project.folder / ".gitlab-ci.yml").read_text())


def take_passed_report(project, name):
    report = project.folder / f"ci/out/{name}.xml"
    assert "<testcase" in report.read_text() and 'failures="0" errors="0" skipped="0"' in report.read_text()
    report.unlink()


def test_gitlab_validates_a_role_without_any_cache(project):
    pipeline = read_gitlab(project)
    run_on_gitlab(project, [*pipeline["check"]["script"], *pipeline["validate"]["script"]])
    take_passed_report(project, "validate")
    assert list(project.folder.glob("ci/out/cache/images/*.tar"))


def test_github_validates_a_role(project):
    """After the test above, it unpacks that job's images, as from the cache."""
    shutil.rmtree(project.folder / "ci/out/volume", ignore_errors=True)
    [workflow] = project.folder.glob(".github/workflows/*")
    steps = yaml.safe_load(workflow.read_text())["jobs"]["validate"]["steps"]
    script = "\n".join(step["run"] for step in steps if "run" in step and step.get("if") != "failure()")
    run(project, ["-v", "/var/lib/primetime", "-v", "/root/.cache/primetime"], f"{RUNNER}true", script)
    take_passed_report(project, "validate")


def test_the_drills_of_the_job_full_run_in_gitlab_s_container(project):
    """With this machine's images. The job's other half validates every built-in role, as tests/machine does."""
    run_on_gitlab(project, ["ci/run container", "ci/run drill"], ["-v", f"{cache()}:/root/.cache/primetime"])
    take_passed_report(project, "drill")
