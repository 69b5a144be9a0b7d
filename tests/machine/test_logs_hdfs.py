"""A log file of one host reaches the cluster's HDFS by way of a log store on another."""

import json

import pytest

from tests.conftest import Cli
from tests.support.waiting import wait_for

TOPOLOGY = """\
name: test-loghdfs
provider: nspawn
image: bookworm
shows: [rehearsal]
groups:
  watch: {roles: [logs/store], count: 1, memory_mb: 512}
  store: {roles: [hdfs/namenode, hdfs/datanode], count: 1, memory_mb: 1024}
settings:
  logs_sender_files: {shop: {path: /var/log/shop/*.log}}
  logs_archive_to: hdfs:///archive
"""


@pytest.mark.release
def test_each_run_of_the_job_adds_the_new_lines(tmp_path):
    (tmp_path / "test-loghdfs.yml").write_text(TOPOLOGY)
    with Cli(tmp_path / "test-loghdfs.yml").converged() as cli:
        for text in ("first", "second"):
            cli.ssh("store-1", "sh", "-c", f"mkdir -p /var/log/shop; echo {text} >>/var/log/shop/a.log")
            wait_for(lambda text=text: text in cli.run("logs", "--unit", "shop").stdout, "the log store has the line")
            unit = "primetime-logs-archive"
            assert cli.ssh("watch-1", "sh", "-c", f"systemctl start {unit} || journalctl -u {unit} -n 20") == ""
        lines = map(json.loads, cli.run("archive", "read", "logs", "--from", "hdfs:///archive").stdout.splitlines())
        assert [line["MESSAGE"] for line in lines if "PRIMETIME_FILE" in line] == ["first", "second"]
        assert cli.json("verify")["failed"] == []
