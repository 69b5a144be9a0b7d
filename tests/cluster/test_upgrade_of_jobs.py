"""A warehouse, a log archive and scheduled backups of the last release go on after an upgrade under traffic."""

import json
import subprocess

import pytest

from tests.conftest import Cli
from tests.support.aws.bucket_server import HOME, NAME, bucket_server
from tests.support.checkouts import LAST_RELEASE, RELEASES, checkout
from tests.support.hosts.steady_phones import sending
from tests.support.servers.collector_server import SHOW
from tests.support.waiting import CLUSTER_S, LostEvent, wait_for

pytestmark = [pytest.mark.release, pytest.mark.needs("history")]

S3 = "198.51.100.23"  # an address of this machine outside the cluster's network
ARCHIVE = "hdfs:///archive"
MAKE_A_BACKUP_DUE = """sed -i 's/"every_s": .*/"every_s": 1,/' /etc/primetime/backup/config.json"""
TOPOLOGY = f"""\
name: test-old-jobs
provider: nspawn
image: bookworm
shows: [{SHOW}]
backup: {{to: "s3://{NAME}/nightly", every: 1d, endpoint: "URL", region: {HOME}}}
groups:
  collector: {{roles: [collector, shipper], count: 1, memory_mb: 384}}
  store:
    roles: [zookeeper, hdfs/namenode, hdfs/datanode, hbase/master, hbase/regionserver, hbase/thrift]
    count: 1
    memory_mb: 3072
  data: {{roles: [redis, warehouse], count: 1, memory_mb: 896}}
  watch: {{roles: [monitoring, logs/store], count: 1, memory_mb: 768}}
settings:
  logs_sender_files: {{shop: {{path: /var/log/shop/*.log}}}}
  logs_archive_to: {ARCHIVE}
"""


@pytest.fixture
def bucket():
    subprocess.run(["ip", "address", "replace", f"{S3}/32", "dev", "lo"], check=True)
    try:
        with bucket_server(address=S3) as server:
            yield server
    finally:
        subprocess.run(["ip", "address", "del", f"{S3}/32", "dev", "lo"], check=True)


def give_keys_for_backups(cli):
    command = ["bin/primetime", "secret", "set", "backup_aws_keys", "-t", cli.topology]
    subprocess.run(command, cwd=cli.repository, input=b"cluster:password-of-the-bucket", check=True)
    cli.run("backup", "key")


def log(cli, line):
    cli.ssh("collector-1", f"mkdir -p /var/log/shop; echo {line} >>/var/log/shop/a.log")
    wait_for(lambda: line in cli.run("logs", "--unit", "shop").stdout, "the log store has the line", CLUSTER_S)


def run_jobs(cli):
    """As their timers do."""
    for node, unit in (("watch-1", "primetime-logs-archive"), ("store-1", "primetime-backup")):
        assert cli.ssh(node, f"systemctl start {unit} || journalctl -u {unit} -n 20") == ""


def wait_until_stored(cli, acknowledged):
    def in_hbase():
        return {json.loads(line)["id"] for line in cli.run("events", SHOW).stdout.splitlines()}

    def in_warehouse():
        return set(cli.run("warehouse", "sql", "--csv", "SELECT id FROM events").stdout.split())

    wait_for(lambda: acknowledged <= in_hbase(), "HBase has every acknowledged event", CLUSTER_S, LostEvent)
    wait_for(lambda: acknowledged <= in_warehouse(), "the warehouse has every acknowledged event", CLUSTER_S, LostEvent)


def archived_lines(cli):
    records = map(json.loads, cli.run("archive", "read", "logs", "--from", ARCHIVE).stdout.splitlines())
    return [record["MESSAGE"] for record in records if "PRIMETIME_FILE" in record]


def commands(cli):
    return [entry["command"] for entry in cli.json("history")["history"]]


def test_up_and_converge_lose_no_event_log_line_or_backup(tmp_path, monkeypatch, bucket):
    monkeypatch.setenv("PRIMETIME_HOME", str(tmp_path / "home"))
    now = Cli(tmp_path / "test-old-jobs.yml")
    then = Cli(now.topology, checkout(tmp_path / "release", RELEASES[LAST_RELEASE]))
    now.topology.write_text(TOPOLOGY.replace("URL", bucket.url))
    give_keys_for_backups(then)
    try:
        then.run("up", "--yes")
        then.run("converge")
        with sending(now) as earlier:
            log(then, "archived-before")
        wait_until_stored(then, earlier)
        run_jobs(then)
        log(then, "only-in-the-log-store")
        history = commands(then)

        with sending(now) as later:
            now.run("up")
            assert now.json("converge")["changes"]
        wait_until_stored(now, earlier | later)
        assert now.json("converge")["changes"] == []
        assert now.json("verify")["failed"] == []

        log(now, "sent-afterwards")
        now.ssh("store-1", MAKE_A_BACKUP_DUE)
        run_jobs(now)
        assert archived_lines(now) == ["archived-before", "only-in-the-log-store", "sent-afterwards"]
        now.run("backup", "check")
        first, second = sorted(backup["events"] for backup in now.json("backup", "list")["backups"])
        assert len(earlier) <= first < len(earlier | later) <= second
        assert history
        assert commands(now)[: len(history)] == history
    finally:
        assert now.json("down", "--yes", "--purge")["left"] == []
