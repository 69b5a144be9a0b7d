"""A host takes backups into a real S3 server. Then all is lost, and docs/repair/total-loss.md is typed."""

from __future__ import annotations

import json
import subprocess
import time
import urllib.request
from collections.abc import Iterator
from pathlib import Path

import pytest

from primetime.core.event import ulid
from primetime.core.paths import home
from primetime.inventory.live import live
from primetime.inventory.warehouse_client import warehouse_of
from primetime.topology import load
from tests.conftest import Cli
from tests.support.docs.documented import Shell, typed
from tests.support.servers import seaweedfs
from tests.support.waiting import CLUSTER_S, wait_for

pytestmark = [pytest.mark.gate, pytest.mark.long]

S3 = "198.51.100.8"  # an address of this machine outside the cluster's network, as AWS has
SHOW, ANNA = "quiz-20261121", "anna-karenina"
TOPOLOGY = f"""\
name: test-total-loss
provider: nspawn
image: bookworm
shows: [{SHOW}, news]
backup: {{to: "s3://{seaweedfs.BUCKET}/nightly", every: 1d, endpoint: "http://{S3}:9000", region: {seaweedfs.REGION}}}
groups:
  collector: {{roles: [collector, shipper, redis], count: 1, memory_mb: 640}}
  store:
    roles: [zookeeper, hdfs/namenode, hdfs/datanode, hbase/master, hbase/regionserver, hbase/thrift]
    count: 1
    memory_mb: 3072
  warehouse: {{roles: [warehouse], count: 1, memory_mb: 512}}
settings:
  hdfs_replication: 1
"""


@pytest.fixture
def shell(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[Shell]:
    for name in ("s3", "safe", "project"):
        (tmp_path / name).mkdir()
    (tmp_path / "safe" / "aws.keys").write_text(f"{seaweedfs.KEY_ID}:{seaweedfs.SECRET}\n")
    topology = tmp_path / "project" / "test-total-loss.yml"
    topology.write_text(TOPOLOGY)
    monkeypatch.setenv("PRIMETIME_HOME", str(tmp_path / "lost"))
    monkeypatch.setenv("AWS_EC2_METADATA_DISABLED", "true")
    reader = Shell(tmp_path / "project", str(topology), {"/media/safe": str(tmp_path / "safe")})
    subprocess.run(["ip", "address", "replace", f"{S3}/32", "dev", "lo"], check=True)
    try:
        with seaweedfs.running(tmp_path / "s3", S3, 9000):
            yield reader
    finally:
        subprocess.run(["ip", "address", "del", f"{S3}/32", "dev", "lo"], check=True)
        reader.run("bin/primetime down")


def post_votes(cluster: Cli, show: str, *users: str) -> list[str]:
    now_ms, vote = time.time_ns() // 1_000_000, {"type": "vote", "data": {"poll": "final", "choice": "a"}}
    events = [
        json.dumps({"id": ulid(now_ms, number), "show": show, "pos_ms": number, "user": user, **vote})
        for number, user in enumerate(users)
    ]
    address, port = live(load(str(cluster.topology))).endpoint("collector", "http")
    with urllib.request.urlopen(f"http://{address}:{port}/events", f"[{','.join(events)}]".encode(), 30) as answer:
        assert answer.status == 204
    wait_for(lambda: cluster.json("warehouse", "check", show, check=False).get("rows") == len(users), "SQL", CLUSTER_S)
    wait_for(lambda: cluster.run("events", show).stdout.splitlines() == events, "all is stored", CLUSTER_S)
    return events


def files_with_anna(cluster: Cli) -> list[str]:
    folders = {"collector-1": "/var/lib/primetime-redis/", "warehouse-1": "/var/lib/primetime-warehouse/"}
    return [
        node for node, folder in folders.items() if cluster.ssh(node, "sh", "-c", f"grep -rl {ANNA} {folder} || true")
    ]


def test_the_page_brings_back_all_but_what_was_erased(
    shell: Shell, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    cluster = Cli(Path(shell.topology))
    shell.run(
        "bin/primetime secret set backup_aws_keys </media/safe/aws.keys",
        "bin/primetime backup key",
        'cp "$PRIMETIME_HOME/backup-keys/test-total-loss" /media/safe/backup.key',
        "bin/primetime up --yes",
        "bin/primetime converge",
    )
    assert cluster.json("converge")["changes"] == []
    shell.run("bin/primetime verify --role backup")
    events = post_votes(cluster, SHOW, "ben", ANNA, "cleo")
    post_votes(cluster, "news", "ben")
    (shell.folder / "friends.csv").write_text(f"ben,cleo\nben,{ANNA}\n")
    (shell.folder / "rundown.csv").write_text("from,to,name\n0:00,5:00,Welcome\n")
    shell.run("bin/primetime audience friends friends.csv", f"bin/primetime show audience {SHOW} --rundown rundown.csv")

    for _ in range(2):  # the second run finds that no backup is due
        done = cluster.run("ssh", "store-1", "--", "systemctl", "start", "primetime-backup", check=False)
        assert done.returncode == 0, cluster.ssh("store-1", "journalctl", "--no-pager", "-u", "primetime-backup")
    assert {backup["events"] for backup in cluster.json("backup", "list")["backups"]} == {4}
    assert "primetime_backup_success" in cluster.ssh("store-1", "cat", "/etc/primetime/base/exporter/backup-job.prom")

    assert files_with_anna(cluster) == ["collector-1", "warehouse-1"]
    assert "backups in s3://backups/nightly" in cluster.json("forget", ANNA, "--yes")["remains"][0]
    assert files_with_anna(cluster) == []
    drill = cluster.json("restore", "--from", f"s3://{seaweedfs.BUCKET}/nightly", "--drill")
    assert (drill["events"], drill["differ"]) == (3, [])
    assert list((home() / "drill").glob("test-total-loss*")) == []
    Path(shell.topology).write_text(TOPOLOGY.replace(", news]", "]"))
    shell.run("bin/primetime show delete news --yes", "bin/primetime down")

    monkeypatch.setenv("PRIMETIME_HOME", str(tmp_path / "empty"))
    key, create, *rest = typed("docs/repair/total-loss.md")
    assert "secret set backup_aws_keys" in cluster.run("backup", "key", check=False).stderr
    shell.run("bin/primetime secret set backup_aws_keys </media/safe/aws.keys")
    assert "copy it to" in cluster.run("backup", "key", check=False).stderr
    shell.run(*key.commands, *create.commands)
    refused = cluster.run("backup", check=False)
    assert (refused.returncode, "run `restore` first" in refused.stderr) == (3, True), refused.stderr
    shell.run(*(command for block in rest for command in block.commands))

    assert cluster.run("events", SHOW).stdout.splitlines() == [events[0], events[2]]
    assert cluster.run("events", "news", check=False).stdout == ""
    assert cluster.json("ledger", "--every-id")["problems"] == []
    assert cluster.json("ledger", "reconcile")["different"] == 0
    with warehouse_of(live(load(shell.topology))) as postgres:
        assert ("ben", "cleo") in (friends := postgres.execute("SELECT viewer, friend FROM friends").fetchall())
        assert ANNA not in {name for pair in friends for name in pair}
        assert postgres.execute("SELECT part FROM rundown").fetchall() == [("Welcome",)]
        assert postgres.execute("SELECT count(*) FROM events").fetchone() == (2,)
