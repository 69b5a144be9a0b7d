"""Commands import only what they use, and log in to the hosts before they validate the topology."""

import json
import os
import subprocess
import sys
from dataclasses import asdict, dataclass
from pathlib import Path

import pytest

from primetime.core.paths import child_environment
from primetime.drivers.nspawn.state import NodeRecord
from primetime.drivers.ssh.login import folder_of

pytestmark = [pytest.mark.merge, pytest.mark.skipif(sys.platform != "linux", reason="local hosts need Linux")]

TOPOLOGY = """\
name: swift
provider: nspawn
image: bookworm
shows: [quiz-20261121]
groups:
  redis: {roles: [redis], count: 2, memory_mb: 384}
"""
# Runs a command with the local hosts in the current folder, and writes down what it has done.
PROGRAM = """
import atexit, json, os, pathlib, sys
os.environ["COMMAND"] = str(os.getpid())
from primetime.core import paths
paths.STATE, paths.RUN = pathlib.Path("state").absolute(), pathlib.Path("run").absolute()
early = []

def note_login(event, details):
    if event == "subprocess.Popen" and "-oControlMaster=yes" in details[1] and "primetime.topology" not in sys.modules:
        early.append(details[1][-1])

sys.addaudithook(note_login)
atexit.register(lambda: pathlib.Path("seen.json").write_text(json.dumps([early, list(sys.modules)])))
from primetime.cli import main
main()
"""
# A master creates its socket and stays as long as the command. Any other call succeeds without output.
SSH = """#!/bin/sh
case $* in
    *ControlMaster=yes*) echo login >>calls ;;
    *) echo "$*" | sed 's/.* -- //' >>calls; exit ;;
esac
for word; do
    case $word in -oControlPath=*) : >"${word#*=}" ;; esac
done
exec tail --pid=$COMMAND --sleep-interval=0.1 -f /dev/null
"""
SERVERS = """\
name: racks
provider: ssh
network: 192.0.2.0/24
controllers: [192.0.2.1/32]
shows: [quiz-20261121]
groups:
  redis: {roles: [redis], memory_mb: 384, hosts: [{address: 192.0.2.11}, {address: 192.0.2.12}]}
"""
# The same for servers. Each command there prints what a survey finds: only redis-1 is claimed.
SERVERS_SSH = SSH.replace(
    "case $* in\n",
    """case $* in
    -G*) echo "user root"; for word; do :; done; echo "hostname $word"; exit ;;
    *" redis-1 -- "*) echo --primetime-output--
        echo 'claim {"format": 1, "topology": "racks", "node": "redis-1", "is_released": false}'; exit ;;
""",
)


@dataclass
class Seen:
    code: int
    output: str
    early_logins: list[str]
    modules: set[str]
    calls: list[str]


def run(folder: Path, *words: str, stdin: str = "") -> Seen:
    environment = {**child_environment(), "PATH": f"{folder / 'bin'}:{os.environ['PATH']}"}
    environment.pop("PRIMETIME_PROJECT", None)
    command = [sys.executable, "-c", PROGRAM, *words]
    done = subprocess.run(command, cwd=folder, env=environment, input=stdin, capture_output=True, text=True)
    early, modules = json.loads((folder / "seen.json").read_text())
    calls = (folder / "calls").read_text().splitlines() if (folder / "calls").exists() else []
    return Seen(done.returncode, done.stdout + done.stderr, early, set(modules), calls)


@pytest.fixture
def cluster(tmp_path: Path) -> Path:
    """A folder with a topology, whose redis-1 runs and whose redis-2 is stopped. No ssh leaves this machine."""
    (tmp_path / "swift.yml").write_text(TOPOLOGY)
    (tmp_path / "bin").mkdir()
    (tmp_path / "bin/ssh").write_text(SSH)
    (tmp_path / "bin/ssh").chmod(0o755)
    network = tmp_path / "state/swift"
    for name, address in (("redis-1", "127.0.0.11"), ("redis-2", "127.0.0.12")):
        (network / "nodes" / name).mkdir(parents=True)
        record = NodeRecord(name, address, 384, None, "bookworm", "/nowhere")
        (network / "nodes" / name / "node.json").write_text(json.dumps(asdict(record)))
    (network / "network.json").write_text(json.dumps({"name": "swift", "cidr": "127.0.0.0/24"}))
    boot = Path("/proc/sys/kernel/random/boot_id").read_text().strip()
    (network / "nodes/redis-1/leader").write_text(f"{boot} {Path('/proc/self/stat').read_text()}")
    return tmp_path


def test_ssh_logs_in_once_and_first_and_imports_no_driver_or_guard(cluster: Path) -> None:
    seen = run(cluster, "ssh", "redis-1", "-t", "swift.yml", "--", "true")
    assert (seen.code, seen.early_logins, seen.calls) == (0, ["redis-1"], ["login", "true"]), seen.output
    unused = {"libcloud", "primetime.artifacts", "primetime.inventory.records.checkout", "primetime.machines"}
    unused.add("primetime.providers.base")
    assert unused & seen.modules == set()


def test_ssh_runs_nothing_on_a_host_of_an_invalid_topology(cluster: Path) -> None:
    (cluster / "swift.yml").write_text(f"{TOPOLOGY}shws: []\n")
    seen = run(cluster, "ssh", "-t", "swift.yml", "redis-1", "--", "true")
    assert (seen.code, "shws" in seen.output, "true" in seen.calls) == (2, True, False)


def test_ssh_tries_no_login_to_a_stopped_host(cluster: Path) -> None:
    seen = run(cluster, "ssh", "-t", "swift.yml", "redis-2", "--", "true")
    assert (seen.code, "redis-2 is not running" in seen.output, seen.calls) == (2, True, [])


def test_an_early_login_does_not_consume_a_topology_from_a_pipe(cluster: Path) -> None:
    seen = run(cluster, "plan", "-t", "/dev/stdin", stdin=TOPOLOGY)
    assert "start redis-2" in seen.output


def test_plan_logs_in_first_to_the_running_hosts_and_imports_no_driver(cluster: Path) -> None:
    seen = run(cluster, "plan", "-t", "swift.yml")
    assert "start redis-2" in seen.output
    assert (seen.early_logins, seen.calls.count("login")) == (["redis-1"], 1)
    assert {"libcloud", "http.client", "pyinfra"} & seen.modules == set()


@pytest.mark.parametrize("words", [("status",), ("poll", "close", "quiz-20261121", "q1")])
def test_the_commands_of_a_show_log_in_first(cluster: Path, words: tuple[str, ...]) -> None:
    seen = run(cluster, *words, "-t", "swift.yml")
    assert (seen.early_logins, seen.calls.count("login")) == (["redis-1"], 1), seen.output


@pytest.fixture
def servers(cluster: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """The folder, with a topology of two servers that one command has asked."""
    monkeypatch.setenv("PRIMETIME_HOME", str(cluster / "home"))
    (cluster / "racks.yml").write_text(SERVERS)
    (cluster / "bin/ssh").write_text(SERVERS_SSH)
    seen = run(cluster, "status", "-t", "racks.yml")
    assert (seen.early_logins, seen.calls.count("login")) == ([], 2), seen.output
    (cluster / "calls").unlink()
    return cluster


def test_the_next_command_logs_in_first_to_the_claimed_servers_and_to_none_twice(servers: Path) -> None:
    seen = run(servers, "status", "-t", "racks.yml")
    assert (seen.early_logins, seen.calls.count("login")) == (["redis-1"], 2)


def test_no_server_of_an_earlier_file_gets_a_login(servers: Path) -> None:
    (servers / "racks.yml").write_text((servers / "racks.yml").read_text().replace(".11", ".13"))
    seen = run(servers, "status", "-t", "racks.yml")
    assert (seen.early_logins, seen.calls.count("login")) == ([], 2)


def test_a_damaged_list_of_logins_only_costs_time(servers: Path) -> None:
    (folder_of("racks") / "logins.json").write_text("[")
    assert run(servers, "status", "-t", "racks.yml").early_logins == []
    assert run(servers, "status", "-t", "racks.yml").early_logins == ["redis-1"]


def test_help_imports_nothing_for_errors_and_logs(tmp_path: Path) -> None:
    seen = run(tmp_path, "--help")
    assert {"tempfile", "logging", "traceback", "primetime.topology"} & seen.modules == set()


def test_a_comparison_of_two_files_logs_in_nowhere(cluster: Path) -> None:
    seen = run(cluster, "plan", "-t", "swift.yml", "--against", "swift.yml")
    assert (seen.output, seen.calls) == ("no differences\n", [])


def test_check_reads_the_drills_of_a_new_project_without_the_code_that_runs_them(tmp_path: Path) -> None:
    assert run(tmp_path, "init", "show", "--drills").code == 0
    seen = run(tmp_path / "show", "check")
    assert (seen.code, "primetime.shows.drills.feature" in seen.modules) == (0, True), seen.output
    unused = {
        "libcloud",
        "pyinfra",
        "redis",
        "primetime.shows.polls.actions.orders",
        "primetime.workflows.shows.rehearse",
    }
    assert unused & seen.modules == set()


def test_check_imports_the_built_in_roles_without_the_clients_that_they_rarely_use(tmp_path: Path) -> None:
    seen = run(tmp_path, "check")
    assert (seen.code, "roles.warehouse.verify" in seen.modules) == (0, True), seen.output
    assert {"gherkin", "libcloud", "psycopg", "requests", "primetime.agents.shipper.sink_kinds"} & seen.modules == set()
