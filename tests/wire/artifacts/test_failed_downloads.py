"""The cause of a failed download is found in the output of the real programs. Each mirror is on loopback."""

import os
import socket
import ssl
import subprocess
import sys
import threading
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

import pytest

from primetime.certificates import own_authority
from primetime.core.downloads.download_errors import download_error, is_network_failure

pytestmark = pytest.mark.release

ADVICE = {"down": "connect this machine", "401": "the login", "403": "the login", "untrusted": "authority"}
POM = "<project><modelVersion>4.0.0</modelVersion><groupId>a</groupId><artifactId>b</artifactId><version>1</version>"


def apt(url, folder):
    (folder / "lists/partial").mkdir(parents=True)
    (folder / "sources.list").write_text(f"deb [trusted=yes] {url} stable main\n")
    options = {"Dir::Etc": folder, "Dir::State::lists": folder / "lists", "Dir::Cache": folder, "Acquire::Retries": 0}
    (folder / "apt.conf").write_text("".join(f'{name} "{value}";\n' for name, value in options.items()))
    return ["env", f"APT_CONFIG={folder}/apt.conf", "apt-get", "-qq", "--error-on=any", "update"]


def pip(url, folder):
    options = ["--quiet", "--disable-pip-version-check", "--retries=1", f"--index-url={url}"]
    return [sys.executable, "-m", "pip", "download", *options, "tally==1"]


def npm(url, folder):
    (folder / "package.json").write_text('{"dependencies": {"tally": "1.0.0"}}')
    return ["npm", "install", "--ignore-scripts", "--fetch-retries=0", "--no-update-notifier", f"--registry={url}"]


def maven(url, folder):
    mirror = f"<mirror><id>own</id><mirrorOf>*</mirrorOf><url>{url}</url></mirror>"
    (folder / "settings.xml").write_text(f"<settings><mirrors>{mirror}</mirrors></settings>")
    (folder / "pom.xml").write_text(f"{POM}</project>")
    return ["mvn", "-B", "-q", "-s", "settings.xml", "-gs", "settings.xml", f"-Dmaven.repo.local={folder}/m2", "clean"]


@pytest.fixture
def url(cause, tmp_path):
    class Refusal(BaseHTTPRequestHandler):
        def do_GET(self):
            self.send_error(int(cause))

    if cause == "down":
        with socket.socket() as closed:
            closed.bind(("127.0.0.1", 0))
            yield f"http://127.0.0.1:{closed.getsockname()[1]}/"
        return
    with ThreadingHTTPServer(("127.0.0.1", 0), Refusal) as server:
        if cause == "untrusted":
            (tmp_path / "server.pem").write_text(own_authority.authority(tmp_path / "ca").issue(["127.0.0.1"], 1))
            context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
            context.load_cert_chain(tmp_path / "server.pem")
            server.socket = context.wrap_socket(server.socket, server_side=True)
        threading.Thread(target=server.serve_forever, args=(0.02,)).start()
        yield f"{'https' if cause == 'untrusted' else 'http'}://127.0.0.1:{server.server_port}/"
        server.shutdown()


def output_of_failure(program, url, folder):
    variables = {"PATH": os.environ["PATH"], "HOME": str(folder), "PIP_CONFIG_FILE": os.devnull}
    done = subprocess.run(
        program(url, folder), cwd=folder, env=variables, stdin=subprocess.DEVNULL, capture_output=True, text=True
    )
    assert done.returncode
    return done.stdout + done.stderr


@pytest.mark.needs("mvn")
@pytest.mark.parametrize("cause", ADVICE)
@pytest.mark.parametrize("program", [apt, pip, maven])
def test_the_advice_fits_the_cause(program, cause, url, tmp_path):
    output = output_of_failure(program, url, tmp_path)
    error = download_error("no", output)
    assert ADVICE[cause] in error.hint and "Traceback" not in error.message, output


@pytest.mark.needs("npm")
@pytest.mark.parametrize("cause", ["down", "401"])
def test_only_a_registry_that_is_down_is_a_failure_of_the_network(cause, url, tmp_path):
    output = output_of_failure(npm, url, tmp_path)
    assert is_network_failure(output) == (cause == "down"), output
