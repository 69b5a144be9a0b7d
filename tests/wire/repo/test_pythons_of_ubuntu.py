"""The bundles under the Pythons of Ubuntu 24.04 and 26.04, with nothing but their own wheels."""

import subprocess
import tarfile

import pytest

from primetime import artifacts
from primetime.artifacts import bundle
from primetime.core.distributions import DISTRIBUTIONS
from tests.support.hosts.like_ubuntu import python_of

pytestmark = pytest.mark.release  # downloads two Pythons, and wheels for each

AGENTS = {
    "shipper": (bundle.STREAMING_SHIPPER, "primetime.agents.shipper"),
    "guard": (bundle.GUARD, "primetime.agents.guard"),
    "stream": (bundle.STREAM, "primetime.agents.stream_reader"),
    "worker": (bundle.WORKER, "primetime.agents.worker"),
    "warehouse": (bundle.WAREHOUSE, "primetime.agents.audience"),
    "moto": (bundle.MOTO, "moto.server"),
}
JOBS = ("primetime.logs.archive_job", "primetime.data.backup", "primetime.certificates", "primetime.shows.ready")


def run_in(made, release, folder, *words):
    python = python_of(release) / "bin/python3"
    with tarfile.open(made.ensure(python=DISTRIBUTIONS[release].python)) as tar:
        tar.extractall(folder)
    done = subprocess.run([python, "-S", "-B", *words], cwd=folder, env={}, capture_output=True, text=True)
    assert (done.returncode, done.stderr) == (0, "")
    return done.stdout


@pytest.mark.parametrize("name", AGENTS)
@pytest.mark.parametrize("release", ["noble", "resolute"])
def test_an_agent_starts_without_a_warning(release, name, tmp_path):
    made, module = AGENTS[name]
    assert "usage:" in run_in(made, release, tmp_path, "-m", module, "--help")


@pytest.mark.parametrize("release", ["noble", "resolute"])
def test_the_jobs_can_be_imported(release, tmp_path):
    assert run_in(artifacts.JOBS, release, tmp_path, "-c", f"import {', '.join(JOBS)}; print('done')") == "done\n"
