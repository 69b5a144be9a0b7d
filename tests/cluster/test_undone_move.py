"""A ZooKeeper, a JournalNode and a NameNode move to a host that fails, and the operator undoes the edit."""

import pytest

from primetime.converge.removal.members import TOOL
from roles.zookeeper.settings import Zookeeper
from tests.conftest import Cli

pytestmark = [pytest.mark.release, pytest.mark.random_order(disabled=True)]

MEMBERS = "zookeeper, hdfs/journalnode, hdfs/namenode"
TOPOLOGY = f"""\
name: test-undone-move
provider: nspawn
image: bookworm
partial: true
groups:
  first: {{roles: [{MEMBERS}, hdfs/datanode], count: 1, memory_mb: 1792}}
  second: {{roles: [zookeeper, hdfs/journalnode], count: 1, memory_mb: 768}}
"""
FAILING = "mkdir -p {0} && printf '[Service]\\nExecStartPre=\\nExecStartPre=/bin/false\\n' >{0}/fail.conf"


def declare(cluster, **roles):
    groups = [f"  {name}: {{roles: [{each}], count: 1, memory_mb: 1408}}\n" for name, each in roles.items()]
    cluster.topology.write_text(TOPOLOGY + "".join(groups))


def zkcli(cluster, command):
    server = f"old-1:{Zookeeper.client_port}"
    return cluster.ssh("old-1", f"{TOOL} zookeeper org.apache.zookeeper.ZooKeeperMain -server {server} {command}")


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    cli = Cli(tmp_path_factory.mktemp("topology") / "t.yml")
    declare(cli, old=MEMBERS)
    with cli.converged():
        zkcli(cli, "create /mark from-the-start")
        cli.ssh("first-1", "echo from-the-start | hdfs dfs -put - /mark")
        yield cli


def fail_move(cluster, daemon):
    """Leaves the step open, because this daemon cannot start on the new host."""
    declare(cluster, old="base", new=MEMBERS)
    cluster.run("up", "--yes")
    cluster.ssh("new-1", "rm -rf /etc/systemd/system/primetime-*.service.d/fail.conf")
    cluster.ssh("new-1", FAILING.format(f"/etc/systemd/system/primetime-{daemon}.service.d"))
    failed = cluster.run("converge", check=False)
    assert failed.returncode == 1 and "a step is open: zookeeper leaves old-1 and joins on new-1" in failed.stderr
    assert "--purge" not in failed.stdout
    assert "a step is open" in cluster.run("status").stdout
    assert cluster.ssh("first-1", "hdfs dfs -cat /mark") == "from-the-start\n"


def require_old_members(cluster):
    assert "open_steps" not in cluster.json("status")
    assert (
        cluster.ssh("old-1", "cat /var/lib/zookeeper/myid; find /var/lib/zookeeper /var/lib/hdfs -name '*.left'")
        == "3\n"
    )
    assert "from-the-start" in zkcli(cluster, "get /mark")
    assert cluster.ssh("old-1", "hdfs dfs -cat /mark") == "from-the-start\n"
    assert cluster.json("converge")["changes"] == cluster.json("verify")["failed"] == []


def test_the_old_members_return_with_their_data_after_the_last_start_has_failed(cluster):
    fail_move(cluster, "hdfs-zkfc")
    declare(cluster, old=MEMBERS, new="base")
    assert "zookeeper leaves new-1 and joins on old-1" in cluster.run("plan").stdout
    cluster.run("converge")
    require_old_members(cluster)


def test_a_new_host_is_given_up_after_the_first_start_has_failed(cluster):
    fail_move(cluster, "zookeeper")
    declare(cluster, old=MEMBERS)
    cluster.run("down", "--node", "new-1", "--yes")
    cluster.run("converge")
    require_old_members(cluster)
