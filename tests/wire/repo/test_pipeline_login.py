"""`ci/run` with a git server that needs a login. The runner is not root, and its git stores all credentials."""

import base64
import zipfile
from functools import partial
from http.server import SimpleHTTPRequestHandler, ThreadingHTTPServer
from threading import Thread

import pytest

from primetime.project.scaffolds import pipelines
from primetime.topology import load
from tests.support.projects import SUDO_RS, Project

TOKEN, WHEEL = r"""s3cr3t $x"'%s\n@:""", "primetime-1-py3-none-any.whl"


class Private(SimpleHTTPRequestHandler):
    def do_GET(self):
        login = base64.b64decode(self.headers.get("Authorization", "").removeprefix("Basic ")).decode()
        user, _, password = login.partition(":")
        if password == TOKEN:
            self.server.users.add(user)
            return super().do_GET()
        self.send_response(401)
        self.send_header("WWW-Authenticate", "Basic realm=git")
        return self.end_headers()


@pytest.fixture
def server(tmp_path):
    """Serves the repository of a package that builds without an index."""
    source = Project(tmp_path / "source", tmp_path)
    source.write("pyproject.toml", '[build-system]\nrequires = []\nbuild-backend = "backend"\nbackend-path = ["."]')
    source.write(
        "backend.py", f"import shutil\ndef build_wheel(to, *_): return shutil.copy({WHEEL!r}, to) and {WHEEL!r}"
    )
    metadata = "Metadata-Version: 2.1\nName: primetime\nVersion: 1\n"
    with zipfile.ZipFile(source.folder / WHEEL, "w") as wheel:
        for name, text in {"METADATA": metadata, "WHEEL": "Wheel-Version: 1.0\n", "RECORD": ""}.items():
            wheel.writestr(f"primetime-1.dist-info/{name}", text)
        wheel.writestr("primetime/core/paths.py", "import pathlib; REPO = pathlib.Path(__file__).parent")
        wheel.writestr("primetime/core/requirements/run.lock", "")
        wheel.writestr("primetime/project/pipeline_steps.sh", pipelines.STEPS.read_text())
        wheel.writestr("primetime/_share/bin/get-python", "echo ci/venv/bin/python")
    source.git("init")
    source.commit()
    source.git("update-server-info")
    with ThreadingHTTPServer(("127.0.0.1", 0), partial(Private, directory=tmp_path)) as server:
        server.users, server.url = set(), f"http://127.0.0.1:{server.server_port}/source/.git"
        Thread(target=server.serve_forever, args=(0.01,), daemon=True).start()
        yield server
        server.shutdown()


@pytest.fixture
def runner(tmp_path, server):
    """Its `primetime` reads the repository, as the test of an upgrade does for the earlier version."""
    runner = Project(tmp_path / "runner", tmp_path / "runner")
    runner.write("ci/run", pipelines.files("github", load("demo"))[pipelines.SCRIPT])
    runner.link_steps()
    runner.write("ci/requirements.txt", f"primetime @ git+{server.url}\n")
    runner.write(
        "primetime",
        "#!/bin/sh\nHOME=$PWD GIT_TERMINAL_PROMPT=0 GIT_SSH=false git ls-remote $(cut -d+ -f2 ci/requirements.txt)",
    )
    runner.write(".gitconfig", "[credential]\nhelper = store")
    runner.write("sudo", SUDO_RS)
    runner.write("id", "#!/bin/sh\necho 1001")
    runner.shell(f"chmod +x ci/run primetime sudo id; git init; git remote add origin {server.url}")
    return runner


def run_step(runner, step, code, **variables):
    """The step's output. Neither it nor any file may have the token."""
    local = "HOME=$PWD no_proxy=127.0.0.1 PIP_NO_INDEX=1 GIT_TERMINAL_PROMPT=0 GIT_TRACE=1"
    output = runner.shell(f"{local} BASE=main ci/run {step} 2>&1", code, **variables).stdout
    assert TOKEN[:6] not in output
    runner.shell(f"grep -rl {TOKEN[:6]} .", 1)
    return output


@pytest.mark.parametrize(
    ("variables", "user"),
    [
        ({"CI_GIT_TOKEN": TOKEN}, "x-access-token"),
        ({"CI_JOB_TOKEN": TOKEN}, "gitlab-ci-token"),
        ({"ORIGIN_USER": "reader", "ORIGIN_TOKEN": TOKEN}, "reader"),
        ({"CI_JOB_TOKEN": "another", "CI_GIT_USER": "given", "CI_GIT_TOKEN": TOKEN}, "given"),
    ],
    ids=["github", "gitlab", "jenkins", "both"],
)
def test_a_step_logs_in_also_through_sudo(runner, server, variables, user):
    run_step(runner, "upgrade", 0, **variables)
    assert server.users == {user}


def test_the_project_s_token_goes_to_no_other_server(runner, server):
    runner.git("remote", "set-url", "origin", "https://git.example/show")
    assert "could not read Username" in run_step(runner, "upgrade", 128, CI_JOB_TOKEN=TOKEN)
    assert server.users == set()


def test_a_token_replaces_the_key_for_an_ssh_address(runner):
    runner.write("ci/requirements.txt", "primetime @ git+ssh://git@127.0.0.1:2222/source/.git\n")
    assert "HEAD" in run_step(runner, "upgrade", 0, CI_JOB_TOKEN=TOKEN)


@pytest.mark.release
def test_pip_installs_with_a_token_and_the_step_names_a_missing_one(runner):
    assert "set CI_GIT_TOKEN" in run_step(runner, "install", 1, CI_GIT_TOKEN="")
    run_step(runner, "install", 0, CI_GIT_TOKEN=TOKEN)
    assert list(runner.folder.glob("ci/venv/lib/*/site-packages/primetime-1.dist-info"))
