"""Limits in days on hosts: the ticket for a show past `keep_days`, and the age of the journal and of the log store."""

import json
import time
from contextlib import closing

import pytest

from primetime.core import http_client
from primetime.core.event import qualifier, row_key
from primetime.inventory.clients.hbase import hbase_of
from primetime.inventory.live import live
from primetime.logs.query import STORE_FOLDER
from primetime.topology import load
from tests.conftest import Cli
from tests.support.waiting import CLUSTER_S, wait_for

pytestmark = pytest.mark.release

TOPOLOGY = """\
name: test-keep-days
provider: nspawn
image: bookworm
shows: [quiz]
keep_days: 30
partial: true
groups:
  store:
    roles: [zookeeper, hdfs/namenode, hdfs/datanode, hbase/master, hbase/regionserver, hbase/thrift]
    count: 1
    memory_mb: 2816
  watch: {roles: [monitoring, logs/store], count: 1, memory_mb: 512}
settings: {hdfs_replication: 1, monitoring_scrape_interval_s: 5, base_journal_max_days: 7, logs_store_max_days: 7}
"""


@pytest.fixture(scope="module")
def cli(tmp_path_factory):
    path = tmp_path_factory.mktemp("topology") / "test-keep-days.yml"
    path.write_text(TOPOLOGY)
    with Cli(path).converged() as converged:
        yield converged


def shell(cli, script):
    return cli.ssh("watch-1", "sh", "-ec", script).strip()


def test_the_ticket_names_an_old_show_until_it_is_deleted(cli):
    inventory, event_id = live(load(str(cli.topology))), b"01ARZ3NDEKTSV4RRFFQ69G5FAA"
    with closing(hbase_of(inventory)) as hbase:
        for show, days in ((b"gala", 40), (b"film", 20)):
            event, time_ms = b'{"show":"%b"}' % show, int(time.time() - days * 86_400) * 1000
            hbase.put("events", {row_key(event_id, show, 0): [(qualifier(event_id, event), event, time_ms)]})
            hbase.put("ledger", {b"%b-w00-%010d" % (event_id, days): [(b"read:" + show, b"1", time_ms)]})

    def named():
        url = "http://{}:{}/api/v1/alerts".format(*inventory.endpoint("monitoring", "prometheus"))
        with http_client.urlopen(url, timeout=CLUSTER_S) as answer:
            labels = [alert["labels"] for alert in json.load(answer)["data"]["alerts"]]
        return [each.get("show") for each in labels if each["alertname"] in ("ShowKeptTooLong", "ShowAgesUnknown")]

    shell(cli, "systemctl is-active primetime-ages.timer; systemctl start primetime-ages")
    wait_for(lambda: named() == ["gala"], "the ticket fires", CLUSTER_S)
    assert [each["show"] for each in cli.json("show", "delete", "--old", "--yes")["shows"]] == ["gala"]
    shell(cli, "systemctl start primetime-ages")
    wait_for(lambda: named() == [], "the ticket ends", CLUSTER_S)


def test_old_lines_leave_the_journal_and_the_log_store_and_others_stay(cli):
    for days in (8, 6):
        time_us = int(time.time() - days * 86_400) * 10**6
        entry = f"__REALTIME_TIMESTAMP={time_us}\n__MONOTONIC_TIMESTAMP={days}\n_BOOT_ID={days:032}\n"
        entry += f"SYSLOG_IDENTIFIER=aged\nMESSAGE={days}\n\n"
        shell(
            cli,
            f"printf '{entry}' | /lib/systemd/systemd-journal-remote -o /root/aged.journal -\n"
            f"cp /root/aged.journal /var/log/journal/$(cat /etc/machine-id)/system@{time_us:016x}-{0:016x}.journal~\n"
            f"touch -d '{days} days ago' /root/aged.journal; chown logs-store /root/aged.journal\n"
            f"mv /root/aged.journal {STORE_FOLDER}/remote-192.0.2.{days}.journal",
        )
    assert shell(cli, "journalctl --rotate; journalctl -qt aged -o cat") == "6"
    wait_for(lambda: shell(cli, f"find {STORE_FOLDER} -mtime 6 ! -perm -u+w"), "the sweep has run", CLUSTER_S)
    assert shell(cli, f"journalctl --file '{STORE_FOLDER}/remote-192.0.2.*' -qt aged -o cat") == "6"
    assert int(shell(cli, f"du -k {STORE_FOLDER}/remote-192.0.2.6@*").split()[0]) < 1024

    shell(cli, "logger -t later in-a-new-file")
    in_active_files = f"journalctl --file '{STORE_FOLDER}/remote-*.?[0-9].journal' -qt later -o cat || true"
    wait_for(lambda: "in-a-new-file" in shell(cli, in_active_files), "the receiver has started a file", CLUSTER_S)


def test_a_second_converge_changes_nothing(cli):
    assert cli.json("converge")["changes"] == []
