"""Timers on the hosts of a simulated EC2 renew the certificate and take backups, under their instances' policies."""

import json
from collections.abc import Iterator
from contextlib import closing

import pytest
import yaml

from primetime.certificates import pem
from primetime.certificates.renewal import SECRET
from primetime.data.storage.spool.directory import SegmentId
from primetime.data.storage.tables.ledger import DONE, Ledger, Row
from primetime.inventory.clients.hbase import hbase_of
from primetime.inventory.live import live
from primetime.maintenance.collector_certificates import collectors
from primetime.providers.ec2 import up_down
from primetime.topology import load
from primetime.topology.secrets import topology as secrets
from tests.support.aws.moto_server import REGION
from tests.support.hbase.memory_hbase import ReadHbase
from tests.support.servers.pebble import Issuer, acme_server, route53_zone
from tests.support.shipping import SHOW, SPOOL, event
from tests.support.simulated_ec2.cluster import Cluster
from tests.support.simulated_ec2.instances import SimulatedEc2, simulated_ec2
from tests.support.simulated_ec2.network import AWS

pytestmark = [pytest.mark.release, pytest.mark.random_order(disabled=True)]

NAME, DOMAIN, BUCKET = "test-scheduled", "vote.internal", "company-backups"
TOPOLOGY = f"""\
name: {NAME}
provider: ec2
region: {REGION}
zones: [{REGION}a, {REGION}b]
network: 10.78.21.0/24
image: ami-0123456789abcdef0
controllers: [10.78.20.1/32]
shows: [{SHOW}]
partial: true
backup: {{to: "s3://{BUCKET}/nightly", every: 1d}}
groups:
  store:
    roles: [zookeeper, hdfs/namenode, hdfs/datanode, hbase/master, hbase/regionserver, hbase/thrift, monitoring]
    size: m6i.large
    cores: 1
    memory_mb: 3328
    count: 1
    configured_within: 45m
  collector:
    roles: [collector]
    size: c6i.large
    cores: 1
    memory_mb: 512
    min: 1
    max: 2
    spool_gb: 20
    configured_within: 45m
settings:
  hdfs_replication: 1
  collector_certificate: given
  collector_names: [{DOMAIN}]
  collector_acme_dns: route53
  collector_acme_wait_s: 0
  collector_renewal: scheduled
"""


@pytest.fixture(scope="module")
def aws() -> Iterator[SimulatedEc2]:
    with simulated_ec2(NAME, "10.78.20.0/23", lambda name: 3840 if name == "store-1" else 768) as aws:
        aws.client("s3").create_bucket(Bucket=BUCKET, CreateBucketConfiguration={"LocationConstraint": REGION})
        yield aws


@pytest.fixture(scope="module")
def issuer(aws: SimulatedEc2, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Issuer]:
    with acme_server(tmp_path_factory.mktemp("acme"), AWS, 443) as issuer:
        issuer.lookup = route53_zone(aws.client("route53"), DOMAIN)
        yield issuer


@pytest.fixture(scope="module")
def cluster(aws: SimulatedEc2, issuer: Issuer, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Cluster]:
    """It starts with a certificate for another name, so a renewal is due."""
    path = tmp_path_factory.mktemp("topology") / "t.yml"
    path.write_text(f"{TOPOLOGY}  collector_acme_directory: {issuer.directory}\n")
    with pytest.MonkeyPatch.context() as patch:
        patch.setenv("PRIMETIME_HOME", str(tmp_path_factory.mktemp("home")))
        cli, topology = aws.operator(path), load(str(path))
        secrets.store(topology).set({SECRET: pem.read(issuer.signer.issue(["old.internal"], 90)).line})
        cli.run("backup", "key")
        cli.run("up", "--yes")
        cluster = Cluster(cli, aws, up_down.services(topology), topology)
        cluster.wait_for("store-1")
        cluster.wait_until(lambda: len(aws.booted) == 2, "the collector's user-data has not ended")
        assert set(aws.booted.values()) == {0}, aws.booted
        cluster.wait_until(lambda: bool(cluster.serving()), "no collector is in service")
        yield cluster
        left = cli.json("down", "--yes", "--purge", "--leave-spools", check=False)["left"]  # there is no shipper
        assert [resource for resource in left if not resource.startswith("spool vol-")] == []


def run_job(aws: SimulatedEc2, instance: str, unit: str) -> None:
    """Run a job now, as its timer would."""
    script = f"systemctl is-active {unit}.timer && systemctl start {unit} && echo done"
    output = aws.shell(instance, f"{script}; journalctl --no-pager -o cat -u {unit}")
    assert output.startswith("active\ndone\n"), output


def test_the_hosts_renew_and_install_the_certificate(cluster: Cluster, issuer: Issuer) -> None:
    cluster.aws.shell(cluster.machine("store-1"), issuer.trusting_command)
    run_job(cluster.aws, cluster.machine("store-1"), "primetime-renewer")
    stored = pem.read(secrets.value(cluster.topology, SECRET).text)
    assert (stored.names, issuer.issued) == ([DOMAIN], 1)

    run_job(cluster.aws, cluster.serving()[0], "primetime-certificate")
    cluster.wait_until(
        lambda: collectors(cluster.topology)[0].served == stored.certificates[0], "the old certificate is served"
    )
    assert (cluster.cli.json("certificate", "renew")["installed"], issuer.issued) == ([], 1)


def test_the_store_takes_a_backup_that_the_operator_can_read(cluster: Cluster) -> None:
    store, rows = cluster.machine("store-1"), ReadHbase()
    run_job(cluster.aws, store, "primetime-backup")  # unless its timer was earlier
    assert {backup["events"] for backup in cluster.cli.json("backup", "list")["backups"]} == {0}

    rows.store(event(1))
    Ledger(rows).write({SegmentId(f"{SPOOL}-w00", 1): Row(DONE, read=1, stored=1, stored_by_show={SHOW: 1})})
    with closing(hbase_of(live(cluster.topology))) as hbase:
        for table in ("events", "ledger"):
            for row, qualifier, value, time_ms in rows.scan(table, b"", b""):
                hbase.put(table, {row: [(qualifier, value, time_ms)]})
    make_due = """sed -i 's/"every_s": .*/"every_s": 1,/' /etc/primetime/backup/config.json"""
    cluster.aws.shell(store, make_due)
    run_job(cluster.aws, store, "primetime-backup")
    assert {backup["events"] for backup in cluster.cli.json("backup", "list")["backups"]} == {0, 1}
    cluster.cli.run("backup", "check")


def test_every_setting_of_the_jobs_is_applied_to_the_running_hosts(cluster: Cluster) -> None:
    cli, store = cluster.cli, cluster.machine("store-1")
    document = yaml.safe_load(cli.topology.read_text())
    earlier = [{"to": document["backup"]["to"]}]
    document["backup"] = {"to": f"s3://{BUCKET}/other", "region": REGION, "earlier": earlier}
    document["backup"] |= {"every": "12h", "keep": 3, "keep_days": 5}
    document["settings"] |= {"collector_renewer_every_s": 7777, "collector_installer_every_s": 777}
    cli.topology.write_text(yaml.safe_dump(document, sort_keys=False))
    cli.run("up", "--yes")
    cli.run("converge")
    assert cli.json("converge")["changes"] == []
    config = json.loads(cluster.aws.shell(store, "cat /etc/primetime/backup/config.json"))
    assert (config["every_s"], config["keep"], config["keep_days"]) == (43_200, 3, 5)
    period = "systemctl show -P TimersMonotonic primetime-{}.timer"
    assert "=2h 9min 37s " in cluster.aws.shell(store, period.format("renewer"))
    assert "=12min 57s " in cluster.aws.shell(cluster.serving()[0], period.format("certificate"))
    run_job(cluster.aws, store, "primetime-backup")
    assert {backup["events"] for backup in cli.json("backup", "list")["backups"]} == {1}
