"""The role's own packages, Java and unit on Debian 13, and the manual's commands for an agent.

Only the sources of the package and the plugins differ from the defaults. The package's war is StandIn.java.
"""

import subprocess

import pytest
import yaml

from primetime.core.paths import REPO
from primetime.inventory.live import live
from primetime.inventory.providers import driver_for
from primetime.topology import load
from primetime.topology.secrets import topology as secrets
from tests.conftest import Cli
from tests.support.docs.documented import block_with, texts
from tests.support.projects import Project
from tests.support.servers import hudson, jenkins_package
from tests.support.waiting import wait_for

pytestmark = [pytest.mark.release, pytest.mark.random_order(disabled=True)]

PAGE = "docs/test/jenkins.md"
PASSWORD, SECRET = "a password with $paces", "5ec2e7" * 10  # those of StandIn.java


def build_war(folder):
    subprocess.run(
        ["java", "-m", "jdk.compiler/com.sun.tools.javac.Main", "-d", folder, jenkins_package.STAND_IN], check=True
    )
    jar = ["java", "-m", "jdk.jartool/sun.tools.jar.Main", "cfe", "stand-in.war", "StandIn", "StandIn.class"]
    subprocess.run(jar, cwd=folder, check=True)
    return folder / "stand-in.war"


@pytest.fixture(scope="module")
def cli(tmp_path_factory):
    folder = tmp_path_factory.mktemp("jenkins")
    war, cli = build_war(folder), Cli(folder / "test-jenkins-start.yml")
    declared = {"name": cli.topology.stem, "provider": "nspawn", "shows": ["rehearsal"]}
    declared |= yaml.safe_load(texts(PAGE, "yaml")[0])
    declared["groups"]["agent"] = {"roles": ["base"], "count": 1, "memory_mb": 1024}
    cli.topology.write_text(yaml.safe_dump(declared))
    try:
        cli.run("up", "--yes")
        topology = load(str(cli.topology))
        secrets.store(topology).set({"jenkins_admin": PASSWORD})
        declared["settings"] = jenkins_package.publish(cli, war, folder) | {
            "jenkins_plugins": str(hudson.plugins()),
            "jenkins_plugins_from": hudson.plugins().parent.as_uri(),
            "jenkins_agent_networks": [live(topology).located["agent-1"].address],
        }
        cli.topology.write_text(yaml.safe_dump(declared))
        yield cli
    finally:
        assert cli.json("down", "--yes", "--purge")["left"] == []


def set_up_agent(cli, password=PASSWORD, arguments="primetime-1", code=0):
    """Type the page's commands, and return their output. The agent's login is root."""
    commands = "\n".join(block_with(PAGE, "bin/jenkins-agent")).replace("primetime-1", arguments)
    commands = commands.replace("ssh AGENT sudo", "primetime ssh agent-1 --")
    done = Project(cli.topology.parent, REPO / "bin").shell(
        f'set -o pipefail; exec <<<"$TYPED"\n{commands}', code, TYPED=password, PRIMETIME_TOPOLOGY=str(cli.topology)
    )
    return done.stdout + done.stderr


def connections(cli):
    return cli.ssh("jenkins-1", "journalctl -u primetime-jenkins").count("agent connected")


def test_the_first_converge_starts_the_package_s_war_and_a_second_changes_nothing(cli):
    cli.run("converge")
    command = cli.ssh("jenkins-1", "ps -ww -o args= -u jenkins")
    assert command.startswith("/usr/bin/java ") and " /usr/share/java/jenkins.war " in command
    assert cli.json("converge")["changes"] == []


def test_an_agent_connects_and_its_secret_is_in_one_private_file(cli):
    output = set_up_agent(cli)
    wait_for(lambda: connections(cli) == 1, "the agent", 60)
    assert SECRET not in output + cli.ssh("agent-1", "journalctl; ps -eww -o args")
    holding = cli.ssh("agent-1", "grep", "-rlF", "-e", SECRET, "-e", PASSWORD, "/etc", "/root", "/tmp", "/var/log")
    assert holding.split() == ["/etc/jenkins-agent/secret"]
    assert cli.ssh("agent-1", "stat -c %a /etc/jenkins-agent") == "700\n"


def test_a_mistake_is_named_and_leaves_the_agent_as_it_is(cli):
    state = "cat /etc/jenkins-agent/*; systemctl show -P MainPID jenkins-agent"
    before = cli.ssh("agent-1", state)
    assert "Jenkins refuses the password" in set_up_agent(cli, password="wrong", code=1)
    assert "add it to jenkins_agents" in set_up_agent(cli, arguments="primetime-2", code=1)
    assert "jenkins_agent_networks" in set_up_agent(cli, arguments="primetime-1 https://127.0.0.1:9", code=1)
    assert cli.ssh("agent-1", state) == before


def test_after_a_reboot_the_agent_waits_for_jenkins_and_connects(cli):
    cli.ssh("jenkins-1", "systemctl stop primetime-jenkins")
    driver = driver_for(load(str(cli.topology)))
    driver.reboot_node(next(node for node in driver.list_nodes() if node.name == "agent-1"))
    cli.run("up", "--yes")  # waits for ssh
    wait_for(lambda: "error: 502" in cli.ssh("agent-1", "journalctl -u jenkins-agent"), "a failed attempt", 60)
    cli.ssh("jenkins-1", "systemctl start primetime-jenkins")
    wait_for(lambda: connections(cli) == 2, "the agent", 60)
