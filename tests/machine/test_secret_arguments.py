"""No secret is an argument of a program, where every account could read it. strace sees each program that starts."""

import os
import re
import socket
import subprocess
import sys
from pathlib import Path

import pytest

from primetime.core.paths import REPO, home
from primetime.project.role_matrix import secret_leaks
from tests.support.projects import Project

pytestmark = pytest.mark.needs("strace")

SECRET = "Tr0ub4dor-and-3"
STRACE = "strace --follow-forks --seccomp-bpf --trace=execve,execveat --signal=none -qq --string-limit=200000 --output"


def find_leaks(trace: Path, secrets: list[str], started: list[str]) -> list[str]:
    """The traced calls with a secret. The `started` programs show that the trace has seen the work."""
    calls = trace.read_text(errors="replace")
    assert [name for name in started if not re.search(rf'execve\("[^"]*/{name}[^/"]*"', calls)] == []
    return [call[:2000] for call in calls.splitlines() if any(secret in call for secret in secrets)]


INSTALL = """
from primetime.artifacts.release import build
Path("app").mkdir()
Path("app/Procfile").write_text("web: ./serve")
Path("app/requirements.txt").write_text(f"tally-{os.getpid()}")
from primetime.artifacts import uv
uv.ensure()
os.environ |= dict.fromkeys(("PIP_INDEX_URL", "PIP_EXTRA_INDEX_URL", "PIP_FIND_LINKS", "PIP_PROXY"), ADDRESS)
os.environ["UV_HTTP_RETRIES"] = "0"
with suppress(PrimetimeError):
    build("secret-arguments", Path("app"), "python", "bookworm", None)
"""
MAVEN = """
from primetime.artifacts import maven
os.environ["MAVEN_OPTS"] = f'-Dhttps.proxyPassword={SECRET} -Duser.language=xh -Duser.country="ZA"'
assert "xh_ZA" in subprocess.check_output([*maven.command(Path.cwd()), "--version"], text=True)
"""
MIRROR = """
from primetime.drivers.nspawn import apt_sources
apt_sources.is_mirror_reachable([f"deb [trusted=no] {ADDRESS} bookworm main"])
"""
IMAGE = """
from primetime.drivers.nspawn import images
from primetime.drivers.nspawn.image_recipe import Recipe
options = [f'Acquire::http::Proxy "{ADDRESS}";', 'Acquire::Retries "0";']
recipe = Recipe("bookworm", [f"deb {ADDRESS} bookworm main"], options, {})
with suppress(PrimetimeError):
    images._debootstrap("bookworm", recipe, Path.cwd(), print, 0)
assert options[0] in Path("root/etc/apt/apt.conf.d/99mmdebstrap").read_text()
"""
INSTANCE = """
from pyinfra.api import Config, Inventory, State, StringCommand
from primetime.converge.facts.fast_ssh import NamedLocalConnector
state = State(Inventory((["@local"], {})), Config())
connector = NamedLocalConnector(state, state.inventory.get_host("@local"))
_, output = connector.run_shell_command(StringCommand("printenv KEY; cat"), _env={"KEY": SECRET}, _stdin="input")
assert output.stdout_lines == [SECRET, "input"]

host = connector.host
host.state, host.connector, host.connected = state, connector, True
Path("sudo").write_text('#!/bin/sh\\n"$SUDO_ASKPASS"; echo $1 $2 $3; shift 3; exec "$@"')
Path("sudo").chmod(0o755)
os.environ["PATH"] = f"{Path.cwd()}:{os.environ['PATH']}"
given = {"_sudo": True, "_sudo_password": SECRET, "_temp_dir": str(Path.cwd()), "_stdin": "input"}
assert connector.run_shell_command(StringCommand("cat"), **given)[1].stdout_lines == [SECRET, "-H -A -k", "input"]
if os.getuid() == 0:
    given = {"_su_user": "root", "_su_password": SECRET}
    assert connector.run_shell_command(StringCommand("cat"), **given)[1].stdout_lines == [SECRET]
"""


@pytest.mark.parametrize(
    ("code", "program"),
    [
        pytest.param(INSTALL, "uv", id="an index's password"),
        pytest.param(MAVEN, "java", id="Maven's proxy"),
        pytest.param(MIRROR, "apt-helper", id="a mirror's password"),
        pytest.param(IMAGE, "apt-get", id="apt's proxy", marks=pytest.mark.needs("mount", "mmdebstrap")),
        pytest.param(INSTANCE, "printenv", id="an instance that converges itself"),
    ],
)
def test_the_programs_of_this_machine_get_none(tmp_path, code, program):
    with socket.socket() as closed:
        closed.bind(("127.0.0.1", 0))
        head = f"""
import os, subprocess
from contextlib import suppress
from pathlib import Path
from primetime.core.errors import PrimetimeError
SECRET, ADDRESS = "{SECRET}", "http://ann:{SECRET}@127.0.0.1:{closed.getsockname()[1]}"
"""
        command = [*STRACE.split(), tmp_path / "trace", sys.executable, "-"]
        variables = os.environ | {"PYTHONPATH": str(REPO)}
        subprocess.run(command, input=head + code, text=True, cwd=tmp_path, env=variables, check=True)
    assert find_leaks(tmp_path / "trace", [SECRET], [program]) == []


NAME = "test-arguments"
TOPOLOGY = f"""name: {NAME}
provider: nspawn
image: bookworm
shows: [rehearsal]
partial: true
groups:
  box: {{roles: [collector, redis, warehouse, monitoring, nagios, vendor], count: 1, memory_mb: 3072}}
"""
ROLE = """
from pyinfra.operations import files, server
from primetime.converge import this_host

key = this_host.secret("vendor_key").text
server.user(name="Add the user", user="vendor", shell="/bin/bash")
files.directory(name="Create the folder", path="/srv/vendor", mode="777")
WAYS = {
    "plain": {},
    "bash": {"_shell_executable": "bash"},
    "sudo": {"_sudo": True, "_sudo_user": "vendor", "_sudo_password": key},
    "sudo-login": {"_sudo": True, "_sudo_user": "vendor", "_use_sudo_login": True},
    "su": {"_su_user": "vendor", "_su_password": key},
    "su-login": {"_su_user": "vendor", "_use_su_login": True},
    "terminal": {"_get_pty": True},
    "sudo-terminal": {"_get_pty": True, "_sudo": True, "_sudo_user": "vendor"},
}
for way, arguments in WAYS.items():
    command = f'test "$KEY" = {key} && id -un >/srv/vendor/{way}'
    server.shell(name=f"Register by {way}", commands=command, _env={"KEY": key}, **arguments)
"""
CHECK = f"""
def test_each_way_has_run_as_its_user(host):
    users = dict(line.split(":") for line in host.check_output("cd /srv/vendor && grep . *").splitlines())
    assert len(users) == 8
    assert users == {{way: "vendor" if way.startswith("su") else "root" for way in users}}
    assert host.check_output("ls /dev/shm | grep primetime- || true") == ""

def test_a_check_can_use_the_key(host):
    assert host.check_output("echo %s", "{SECRET}") == "{SECRET}"
    with host.sudo("vendor"):
        assert host.check_output("echo %s; id -un", "{SECRET}") == "{SECRET}\\nvendor"
"""
STEPS = """
trap 'python -P -m primetime down --yes --purge' EXIT
python -P -m primetime secret set vendor_key <../key
python -P -m primetime up --yes
python -P -m primetime converge
cp -r "$PRIMETIME_HOME" ../first
python -P -m primetime secret rotate --all
python -P -m primetime converge
python -P -m primetime verify
cp -r "$PRIMETIME_HOME" ../second
"""


@pytest.mark.release
def test_the_programs_of_a_converge_and_its_checks_get_none_on_this_machine_or_on_the_host(tmp_path):
    """A local host's programs are descendants of `up`, so one trace has both sides."""
    project = Project(tmp_path / "show", Path(sys.executable).parent)
    project.write("primetime.toml", 'topology = "box"')
    project.write("inventories/box.yml", TOPOLOGY)
    project.write("roles/vendor/deploy.py", ROLE)
    project.write("roles/vendor/tests/test_vendor.py", CHECK)
    (tmp_path / "key").write_text(SECRET)
    (tmp_path / "steps").write_text(STEPS)
    variables = {
        "PYTHONPATH": str(REPO),
        "PYTHONPYCACHEPREFIX": sys.pycache_prefix or "",
        "PRIMETIME_HOME": str(home()),
    }
    project.shell(f"{STRACE} ../trace bash -e ../steps", **variables)

    stored = secret_leaks.values(tmp_path / "first", NAME) | secret_leaks.values(tmp_path / "second", NAME)
    assert {"vendor_key", "redis_controller", "warehouse_controller", "nagios_viewer"} <= {*stored.values()}
    secrets = [value.decode() for value, name in stored.items() if not name.endswith(".earlier")]  # those are lists
    assert find_leaks(tmp_path / "trace", secrets, ["ssh", "sshd", "sudo", "su", "redis-cli", "psql", "nginx"]) == []
