"""Follows docs/develop/add-a-role.md to the letter, with an installed primetime in a folder created by `init`."""

import os
import re
import subprocess
from collections.abc import Iterator
from pathlib import Path

import pytest

from primetime.core.paths import REPO
from tests.conftest import Cli
from tests.support import counter_role, installed
from tests.support.docs.documented import texts, typed
from tests.support.docs.shown_output import assert_shown
from tests.support.projects import Project

pytestmark = pytest.mark.release

PAGE = REPO / "docs" / "develop/add-a-role.md"
BLOCK = re.compile(r"^### `(?P<file>[^`]+)`$(?P<words>.*?)^```\w+\n(?P<text>.*?)^```$", re.MULTILINE | re.DOTALL)
TOPOLOGY = """\
name: test-counter
provider: nspawn
image: bookworm
shows: [rehearsal]
groups:
  counter: {roles: [counter], count: 1, memory_mb: 128}
  guest: {roles: [sessions], count: 1, memory_mb: 128}
"""


@pytest.fixture(scope="module")
def environment(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Path]:
    """The installation; the tests are in an empty folder."""
    made = installed.install(tmp_path_factory.mktemp("installed"))
    with installed.outside(tmp_path_factory.mktemp("empty")):
        yield made


@pytest.fixture(scope="module")
def counter(environment: Path) -> Iterator[Cli]:
    """After a `demo`, a host with the page's service, and one with a role that has metrics and a UDP port."""
    subprocess.run([str(environment / "bin" / "primetime"), "init", "my-show"], check=True, capture_output=True)
    counter_role.add(Path("my-show"))
    for block in BLOCK.finditer(PAGE.read_text()):
        file = Path("my-show", block["file"])
        file.parent.mkdir(parents=True, exist_ok=True)
        file.write_text(block["text"])
    topology = Path("my-show", "inventories", "counter.yml").absolute()  # the command runs beside its own program
    topology.write_text(TOPOLOGY)
    cli = Cli(topology, environment)
    try:
        cli.run("demo")
        yield cli
    finally:
        assert cli.json("down", "--purge")["left"] == []


def test_an_installed_primetime_plans_the_demo_from_an_empty_folder(environment: Path) -> None:
    [demo] = environment.glob("lib/python3*/site-packages/primetime/_share/inventories/demo.yml")
    Path("plan.yml").write_text(demo.read_text().replace("name: demo", "name: test-plan"))  # a demo may be up here
    command = [str(environment / "bin" / "primetime"), "plan"]
    subprocess.run(command, check=True, capture_output=True)
    done = subprocess.run([*command, "-t", "plan.yml"], capture_output=True, text=True)
    assert done.stdout.count("create ") == 4, done.stdout + done.stderr


def test_an_installed_primetime_shows_where_its_tests_are(environment: Path) -> None:
    command = [str(environment / "bin" / "primetime"), "test"]
    done = subprocess.run(command, capture_output=True, text=True)
    assert done.returncode == 2
    assert "needs a checkout" in done.stderr


def address(counter: Cli, node: str) -> str:
    nodes = {found["name"]: found["address"] for found in counter.json("status")["nodes"]}
    return str(nodes[node])


def test_the_new_role_passes_its_checks_and_a_second_converge_changes_nothing(counter: Cli) -> None:
    assert counter.json("verify")["failed"] == []
    assert counter.json("converge")["changes"] == []


def test_the_page_s_plain_role_gets_its_secret_and_passes_validate(environment: Path, tmp_path: Path) -> None:
    page, project = "docs/develop/add-a-role.md", Project(tmp_path / "my-show", environment / "bin")
    first, *later, last = ["\n".join(block.commands) for block in typed(page) if "-t office" not in block.commands[0]]
    home = {"PRIMETIME_HOME": str(tmp_path / "home")}
    output = Project(tmp_path, project.programs).shell(first).stdout
    project.write("inventories/lab.yml", texts(page, "yaml")[0].replace("name: lab", "name: test-lab"))
    try:
        output += project.shell("\n".join(later), **home).stdout
        assert "no changes" in project.shell("primetime converge -t lab", **home).stdout
        config = project.shell("primetime ssh studio-1 -t lab -- cat /etc/playout.conf", **home).stdout
    finally:
        project.shell(last, **home)
    assert config.endswith("url = https://playout.lab.example.org\nkey = key-from-the-vendor\n")
    assert_shown(page, output.replace("test-lab", "lab"))


def test_the_commands_of_the_installation_work_as_written(counter: Cli, environment: Path) -> None:
    """By the installed program; the topology that is meant without `-t` is this one."""
    text = "\n".join(command for block in typed("docs/start/install.md") for command in block.commands)
    own = {"PATH": f"{environment / 'bin'}:{os.environ['PATH']}", "PRIMETIME_TOPOLOGY": str(counter.topology)}
    done = subprocess.run(["bash", "-ec", text], env={**os.environ, **own}, capture_output=True, text=True)
    assert done.returncode == 0, done.stdout[-3000:] + done.stderr[-3000:]


def test_the_page_s_role_passes_check_and_its_own_check_notices_another_password(
    counter: Cli, environment: Path
) -> None:
    subprocess.run([environment / "bin" / "primetime", "check"], cwd="my-show", check=True)
    counter.ssh("guest-1", "sed", "-i", "s/:.*/:other/", "/etc/primetime/sessions/users")
    counter.ssh("guest-1", "systemctl", "restart", "primetime-sessions")
    try:
        failed = counter.json("verify", "--role", "sessions", check=False)["failed"]
    finally:
        counter.run("converge")
    assert {"node": "guest-1", "role": "sessions", "promise": "the password is accepted"} in failed


def test_its_firewall_rules_follow(counter: Cli) -> None:
    rules = counter.ssh("counter-1", "nft", "list", "table", "inet", "primetime")
    assert 'udp dport 8125 accept comment "counter datagrams"' in rules
    assert "dport 9102" not in rules  # no host has the monitoring, and operators come through ssh


def test_its_scrape_job_follows(counter: Cli) -> None:
    assert counter.json("status")["scrape"] == [
        {
            "targets": [f"{address(counter, 'counter-1')}:9102"],
            "labels": {"job": "counter", "node": "counter-1", "__metrics_path__": "/metrics"},
        }
    ]


def test_its_listening_check_follows(counter: Cli) -> None:
    counter.ssh("counter-1", "ss", "-K", "-ltn", "sport", "=", ":9102")
    try:
        failed = counter.json("verify", check=False)["failed"]
    finally:
        counter.ssh("counter-1", "systemctl", "restart", "primetime-counter")
    assert failed == [{"node": "counter-1", "role": "counter", "promise": "http listens on port 9102"}]


def test_verify_reports_datagrams_that_are_lost_and_those_that_should_be_blocked(counter: Cli) -> None:
    guest = address(counter, "guest-1")
    table = "add table inet stranger; add chain inet stranger in { type filter hook input priority -10; }; "
    counter.ssh("counter-1", "nft", f"{table} add rule inet stranger in ip saddr {guest} udp dport 8125 drop")
    counter.ssh("guest-1", "nft", "insert rule inet primetime input udp dport 8125 accept")
    try:
        failed = counter.json("verify", check=False)["failed"]
    finally:
        counter.ssh("counter-1", "nft", "delete table inet stranger")
        counter.ssh("guest-1", "systemctl", "reload", "primetime-firewall")
    assert {(broken["node"], broken["promise"]) for broken in failed} == {
        ("counter-1", "ports open to other hosts match the declaration"),
        ("guest-1", "the active firewall rules match the file"),
        ("guest-1", "matches the declaration: Restore the firewall's rules in the kernel"),
        ("guest-1", "ports open to the control machine match the declaration"),
    }
    assert counter.json("verify")["failed"] == []


def test_an_older_primetime_refuses_to_change_hosts(counter: Cli) -> None:
    noted = counter.ssh("counter-1", "cat", "/etc/primetime/version").strip()
    counter.ssh("counter-1", "sed", "-i", "s/.*/99.0/", "/etc/primetime/version")
    try:
        refused = counter.run("converge", check=False)
    finally:
        counter.ssh("counter-1", "sed", "-i", f"s/.*/{noted}/", "/etc/primetime/version")
    assert refused.returncode == 1
    assert f"converged by primetime 99.0, which is newer than this version, {noted}" in refused.stderr


def test_another_file_with_the_same_name_does_not_remove_the_machines(counter: Cli, tmp_path: Path) -> None:
    other = tmp_path / "other.yml"
    other.write_text(re.sub(r"\[(counter|sessions)]", "[redis]", counter.topology.read_text()))
    refused = Cli(other, counter.repository).run("down", check=False)
    assert refused.returncode == 1
    assert f"were created from {counter.topology.absolute()}" in refused.stderr
