"""Jobs on hosts of Debian 13, for an operator who reaches them only through ssh."""

import json
import signal
import subprocess
from contextlib import contextmanager

import pytest

from primetime.core import http_client
from primetime.data.storage.hbase import admin
from primetime.drivers.nspawn.driver import NspawnNodeDriver
from primetime.inventory import backup_keys
from primetime.inventory.clients.hbase import gateway_of
from primetime.inventory.clients.warehouse import warehouse_of
from primetime.inventory.live import live
from primetime.jobs.connection import LAUNCHER
from primetime.topology import load
from primetime.workflows.credentials.secrets import set_secret
from roles.hdfs.settings import HdfsNamenode
from roles.java.deploy import TOOL
from tests.conftest import Cli
from tests.support.aws.bucket_server import HOME, NAME, bucket_server
from tests.support.polls import ballot
from tests.support.shipping import SHOW
from tests.support.waiting import CLUSTER_S, wait_for

pytestmark = pytest.mark.release

S3 = "198.51.100.19"  # an address of this machine outside the cluster's network, as AWS has
USERS = ("anna", "alex", "ben")
FIRST, FALLBACK = "master-1", "the data travels through this machine"
TOPOLOGY = f"""\
name: test-jobs
provider: nspawn
image: trixie
shows: [{SHOW}]
polls: {{semi: [a, b], final: [a, b]}}
backup: {{to: "s3://{NAME}/nightly", every: 1d, endpoint: "URL", region: {HOME}}}
groups:
  collector: {{roles: [collector, shipper, redis, warehouse], count: 1, memory_mb: 1280}}
  master: {{roles: [hbase/master], count: 1, memory_mb: 1024}}
  store:
    roles: [zookeeper, hdfs/namenode, hdfs/datanode, hbase/master, hbase/regionserver, hbase/thrift]
    count: 1
    memory_mb: 3072
settings: {{hdfs_replication: 1, hbase_jobs_run_on: hosts}}
"""


@pytest.fixture(scope="module")
def cli(tmp_path_factory):
    cli = Cli(tmp_path_factory.mktemp("topology") / "test-jobs.yml")
    subprocess.run(["ip", "address", "replace", f"{S3}/32", "dev", "lo"], check=True)
    try:
        with bucket_server(address=S3) as bucket:
            cli.topology.write_text(TOPOLOGY.replace("URL", bucket.url))
            set_secret(load(str(cli.topology)), "backup_aws_keys", "cluster:password-of-the-bucket")
            cli.run("backup", "key")
            with cli.converged():
                yield cli
    finally:
        subprocess.run(["ip", "address", "del", f"{S3}/32", "dev", "lo"], check=True)


@pytest.fixture(scope="module")
def inventory(cli):
    return live(load(str(cli.topology)))


def as_job(cli, *words):
    result = cli.run(*words, "--json")
    assert FALLBACK not in result.stderr and "was lost" not in result.stderr, result.stderr
    return json.loads(result.stdout.splitlines()[-1])


def vote(cli, inventory, poll):
    cli.run("poll", "open", SHOW, poll)
    connection = http_client.Connection(*inventory.endpoint("collector", "http"))
    connection.request("POST", "/events", b"[%b]" % b",".join(ballot(user, user[0], poll=poll) for user in USERS))
    assert connection.getresponse().status == 204
    cli.run("poll", "close", SHOW, poll)


def units(inventory):
    return inventory.host(FIRST).run("ls /run | grep ^primetime-job- || true").split()


@contextmanager
def running_job(cli, inventory, *words):
    command = ["bin/primetime", *words, "-t", cli.topology]
    with subprocess.Popen(
        command, cwd=cli.repository, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True
    ) as process:
        try:
            script = "until ls /run/primetime-job-*/ 2>/dev/null | grep -q '^[0-9a-f]*$'; do sleep 0.02; done"
            inventory.host(FIRST).run(script, CLUSTER_S)
            yield process
        finally:
            process.kill()


def test_a_result_a_report_and_the_ledger_run_as_jobs(cli, inventory):
    vote(cli, inventory, "semi")
    assert as_job(cli, "poll", "result", SHOW, "semi", "--timeout", "2m")["votes"] == {"a": 2, "b": 1}
    as_job(cli, "show", "report", SHOW)
    assert as_job(cli, "ledger", "--every-id")["totals"]["stored"] == 3


def test_events_are_read_from_compressed_files(cli, inventory):
    admin.flush_table(*gateway_of(inventory), "events")
    store, files = inventory.host("store-1"), f"hdfs://store-1:{HdfsNamenode.rpc_port}/hbase/data/default/events/*/e/*"
    file = store.run(f"{TOOL} hdfs-namenode org.apache.hadoop.fs.FsShell -ls -C '{files}'", CLUSTER_S).split()[-1]
    printer = f"{TOOL} hbase-regionserver org.apache.hadoop.hbase.io.hfile.HFilePrettyPrinter"
    assert "compression=snappy" in store.run(f"{printer} -m -f {file}", CLUSTER_S)
    assert len(cli.run("events", SHOW).stdout.splitlines()) == len(USERS)


def test_the_warehouse_is_rebuilt(cli, inventory):
    with warehouse_of(inventory) as postgres:
        wait_for(lambda: postgres.execute("DELETE FROM events").rowcount, "the events arrive", CLUSTER_S)
        as_job(cli, "warehouse", "rebuild")
        assert postgres.execute("SELECT count(*) FROM events").fetchone() == (3,)


def test_a_backup_and_a_restore_leave_no_key(cli, inventory):
    assert as_job(cli, "backup")["events"] == as_job(cli, "restore")["events"] == 3
    [key] = backup_keys.read_own(inventory.topology)
    search = "grep -rlsF -D skip -f - /run /tmp /var/tmp /var/log /etc/primetime /root || true"
    assert inventory.host(FIRST).run(search, stdin=key) == "/etc/primetime/backup/key"  # of the scheduled backups


def test_a_job_has_limits_outlasts_its_command_and_is_continued(cli, inventory):
    with running_job(cli, inventory, "forget", "alex", "--yes"):
        pass
    [unit] = units(inventory)
    shown = inventory.host(FIRST).run(f"systemctl show -p MemoryMax,CPUWeight,User {unit}")
    assert sorted(shown.split()) == ["CPUWeight=20", f"MemoryMax={1 << 30}", "User=primetime-job"]
    result = cli.run("forget", "alex", "--yes", "--json")
    assert f"continuing the job that began on {FIRST}" in result.stderr and FALLBACK not in result.stderr
    assert json.loads(result.stdout.splitlines()[-1])["events"] == {SHOW: 1}


def test_ctrl_c_stops_the_job(cli, inventory):
    with running_job(cli, inventory, "forget", "nobody", "--yes") as process:
        process.send_signal(signal.SIGTERM)  # unlike Ctrl-C, this also ends ssh
        assert process.wait(CLUSTER_S) == 130
    wait_for(lambda: not units(inventory), "the unit ends")


def test_a_second_converge_changes_nothing(cli):
    assert cli.json("converge")["changed"] == 0


def test_the_other_host_takes_over_from_a_dead_one(cli, inventory):
    vote(cli, inventory, "final")
    driver = NspawnNodeDriver("test-jobs")
    [node] = [node for node in driver.list_nodes() if node.name == FIRST]
    with running_job(cli, inventory, "poll", "result", SHOW, "final", "--timeout", "3m") as process:
        process.send_signal(signal.SIGSTOP)  # the job cannot end without its command
        driver.ex_kill(node)
        process.send_signal(signal.SIGCONT)
        output = process.communicate(timeout=2 * CLUSTER_S)[0]
    assert f"the job on {FIRST} was lost" in output and FALLBACK not in output
    assert "final: a tie of a and b" in output  # alex is forgotten


def test_a_host_of_another_version_leaves_the_work_to_the_command(cli, inventory):
    for script in (f"sed -i 's/\" = /\" = 0/' {LAUNCHER}", f"rm {LAUNCHER}"):
        inventory.host("store-1").run(script)
        errors = cli.run("ledger").stderr
        assert FALLBACK in errors and "store-1: another version of primetime" in errors
        assert ("which it does not name" in errors) == script.startswith("rm")
