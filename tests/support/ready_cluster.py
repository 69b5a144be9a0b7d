"""A cluster on EC2 for `show ready`: moto under the operator's policy, and real servers on loopback.

Its names and addresses lead only to those servers. What needs hosts is replaced: ssh by a script, and the dry converge
by its report. tests/cluster/test_show_ready.py has these parts, and Alertmanager.
"""

import argparse
import io
import json
import os
import socket
import time
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager, redirect_stdout
from datetime import UTC, datetime, timedelta
from pathlib import Path
from typing import Any

from bench.ports import free_port
from primetime.certificates import own_authority, pem
from primetime.cli import show
from primetime.converge import ConvergeReport
from primetime.converge.engine.report import Planned
from primetime.core import connections
from primetime.core.terminal.console import Console
from primetime.data.backup import drills, manifest
from primetime.data.backup.vault import Vault
from primetime.inventory import backup_places
from primetime.inventory.records import kept_key
from primetime.providers.ec2 import up_down
from primetime.providers.ec2.hosts import live
from primetime.shows.ready import entrance, from_outside
from primetime.shows.ready.result import skipped
from primetime.shows.rehearsal import probe
from primetime.topology import load
from primetime.topology.secrets import topology as secrets
from roles.hbase.settings import HbaseThrift
from roles.monitoring.settings import Monitoring
from tests.support.aws.account import ADMINISTRATOR, OPERATOR, StrictAccount
from tests.support.aws.moto_server import IMAGE, REGION
from tests.support.backups import KEY
from tests.support.hbase.gateway import GatewayServer
from tests.support.monitoring.written_prometheus import WrittenPrometheus, written_prometheus
from tests.support.rehearsal.whole_path import shipper
from tests.support.servers.collector_server import Server, collector

NAME = "vote.example.test"
GROUP = "evening-collector"
MEMBER = "collector-i-0123456789abcdef0"
MB = 2**20
ORIGIN = "https://www.example.test"
TEXT = f"""\
name: evening
provider: ec2
region: {REGION}
zones: [{REGION}a, {REGION}b]
network: 10.40.0.0/20
image: {IMAGE}
controllers: [10.9.0.0/24]
shows:
  - {{name: quiz, start: "START", time_zone: UTC, lasts: 90m, updates: 1e6, batch: 10, within: 5s, repeat: weekly}}
notify: {{page: pagerduty, changes: slack}}
backup: {{to: "s3://backups/nightly", every: 1d}}
reservation: none
groups:
  collector: {{roles: [collector, shipper], size: c6i.large, cores: 2, memory_mb: 4096, min: 1, max: 12, spool_gb: 20}}
  store:
    roles: [zookeeper, hdfs/namenode, hdfs/datanode, hbase/master, hbase/regionserver, hbase/thrift, redis, monitoring]
    size: m6i.large
    cores: 2
    memory_mb: 8192
    count: 1
    disk_gb: 20
settings: {{hdfs_replication: 1, collector_origins: ["{ORIGIN}"],
  collector_certificate: given, collector_names: [{NAME}], collector_tokens: required}}
"""
HEALTHY = {
    'up{job="redis_exporter",node="store-1"}': 1,
    'up{job="collector",node="collector-i-0000000000000000a"}': 0,  # a member that is starting
    f'probe_success{{job="probe",group="collector",node="{MEMBER}"}}': 1,
    f'primetime_collector_ready{{node="{MEMBER}"}}': 1,
    f'primetime_collector_spool_bytes{{node="{MEMBER}"}}': 16 * MB,
    f'primetime_collector_spool_sealed_bytes{{node="{MEMBER}"}}': 0,
    f'primetime_collector_spool_budget_bytes{{node="{MEMBER}"}}': 4096 * MB,
    f'node_filesystem_avail_bytes{{node="{MEMBER}",mountpoint="/"}}': MB,  # not the spool's disk
    f'node_filesystem_avail_bytes{{node="{MEMBER}",mountpoint="/var/spool/primetime"}}': 19_000 * MB,
    'fs_namesystem_capacity_remaining{job="hdfs_namenode",node="store-1"}': 15_000 * MB,
    'redis_memory_used_bytes{job="redis_exporter",node="store-1"}': 100 * MB,
    'redis_memory_max_bytes{job="redis_exporter",node="store-1"}': 512 * MB,
    **{f'redis_memory_{name}_bytes{{job="company_redis",node="cache"}}': MB for name in ("used", "max")},  # always full
    'ALERTS{alertname="Watchdog",alertstate="firing",severity="none"}': 1,
}
_SSH = """#!/bin/sh
case "$*" in *true | *ControlMaster=yes*) [ ! -e "$0.down" ] && exit 0;; esac
echo 'ssh: connect to host: Connection timed out' >&2; exit 255
"""


class DeletingGateway(GatewayServer):
    def deleteSingle(self, table: bytes, delete: Any) -> None:
        with self._lock:
            self.hbase.delete(table.decode(), delete.row, delete.columns[0].qualifier)


class ReadyCluster:
    """Ready for a show in three days, until a test changes one of its attributes."""

    def __init__(self, account: StrictAccount, server: Server, prometheus: WrittenPrometheus) -> None:
        self.account = account
        self.server = server
        self.prometheus = prometheus
        self.folder = account.folder
        self.gateway, self.quota, self.differences = DeletingGateway(), 64, list[Planned]()
        self.gateway.start()
        self.begins = (datetime.now(UTC) + timedelta(days=3)).replace(second=0, microsecond=0)
        self.addresses: dict[str, str] = {}
        self.ports: dict[int, int] = {}
        self.flags: list[str] = []
        self._replace_the_outside()
        self.text = TEXT.replace("START", f"{self.begins:%Y-%m-%d %H:%M}")
        self.topology = account.up(self.text)
        self.administrator, services = account.as_user(ADMINISTRATOR), account.as_user(OPERATOR)
        self.file = self.folder / "topology.yml"
        [store] = [each.address for each in live.machines(services, self.topology) if each.name == "store-1"]
        self.addresses |= dict.fromkeys((NAME, store, up_down.addresses(services, "evening")["collector"]), "127.0.0.1")
        self.ports |= {443: server.settings.https_port, HbaseThrift.port: self.gateway.port}
        self.ports[Monitoring.prometheus_port] = prometheus.port
        secrets.store(self.topology).set({"collector_token_key": "first", "backup_key": KEY})
        kept_key.note(self.topology, KEY)
        self.replace_in_collector("news", f"quiz-{self.begins:%Y%m%d}")
        self.serve_certificate([NAME], 90)
        self.administrator.storage.create_container("backups")
        self.back_up(timedelta(hours=2), drilled=timedelta(days=3))
        prometheus.write(HEALTHY)

    def run(self) -> tuple[int, dict[str, Any]]:
        """The command's exit code and result."""
        code, text = self.printed(as_json=True)
        return code, json.loads(text.splitlines()[-1])

    def printed(self, as_json: bool = False) -> tuple[int, str]:
        """The command's exit code and output."""
        parser, output = argparse.ArgumentParser(), io.StringIO()
        show.add(parser)
        with redirect_stdout(output):
            arguments = parser.parse_args(["ready", "quiz", "-t", str(self.file), "--no-trial", *self.flags])
            code = show.run(arguments, Console(as_json=as_json, quiet=True))
        return code, output.getvalue()

    def replace_in_collector(self, old: str, new: str) -> None:
        for file in (self.server.root / "shows.lua", self.server.root / "lua/collector/config.lua"):
            file.write_text(file.read_text().replace(f'"{old}"', f'"{new}"'))
        self.server.stop()
        self.server.start()

    def serve_certificate(self, names: list[str], days: int) -> None:
        text = own_authority.authority(self.folder / "authority").issue(names, days)
        file = self.server.root / "tls" / "certificate.pem"
        file.write_text(text)
        self.server.stop()
        self.server.start()
        secrets.store(self.topology).set({"collector_certificate": pem.read(text).line})

    def back_up(self, age: timedelta | None, drilled: timedelta | None) -> None:
        """Leave one backup of this age in the place, and the record of one drill. None stands for neither."""
        vault: Vault = backup_places.vault_of(load(str(self.file)), "s3://backups/nightly", REGION)
        for name in (*vault.place.names("backups/"), *vault.place.names("drills/")):
            vault.place.remove(name)
        if age:
            backup = manifest.Backup("evening", int((time.time() - age.total_seconds()) * 1000))
            vault.write(manifest.folder("evening") + backup.name, manifest.encode(backup))
            drills.tested_s(vault, "evening")  # as each backup does
        if drilled:
            drills.record_drill(vault, "evening", int(time.time() - drilled.total_seconds()))

    def _replace_the_outside(self) -> None:
        patch, resolve = self.account.patch, socket.getaddrinfo

        def route(host: str, port: int, *more: Any, **named: Any) -> Any:
            if host == "127.0.0.1":
                return resolve(host, port, *more, **named)
            if host not in self.addresses:
                raise socket.gaierror(socket.EAI_NONAME, "Name or service not known")
            return resolve(self.addresses[host], self.ports[port] if port else 0, *more, **named)

        def quota(_: object) -> tuple[int, bytes]:
            return 200, json.dumps({"Quota": {"Value": self.quota}}).encode()

        (self.folder / "bin").mkdir()
        (self.folder / "bin" / "ssh").write_text(_SSH)
        (self.folder / "bin" / "ssh").chmod(0o755)
        patch.setenv("PATH", f"{self.folder / 'bin'}:{os.environ['PATH']}")
        patch.setenv("PRIMETIME_HOME", str(self.folder / "home"))
        patch.setattr(socket, "getaddrinfo", route)
        patch.setattr(connections, "set_route", lambda *_: None)  # that script forwards no port
        patch.setattr(from_outside, "converge", lambda *_, **__: ConvergeReport(0, 1, (), (), (), (*self.differences,)))
        for check in ("check_ledger", "check_counts", "ping_redis"):  # tests/wire/shows/test_season.py has them
            patch.setattr(from_outside.services, check, lambda *_: skipped("no spool can be read")())
        patch.setattr(probe, "RETRY_S", 0.05)
        patch.setattr(entrance, "EVENTS", 5)
        self.account.proxy.answers["GetServiceQuota"] = quota


@contextmanager
def ready_cluster(account: StrictAccount) -> Iterator[ReadyCluster]:
    folder: Path = account.folder
    with ExitStack() as stack:
        server = stack.enter_context(
            collector(origins=(ORIGIN,), tokens="required", certificate="given", https_port=free_port())
        )
        made = ReadyCluster(account, server, stack.enter_context(written_prometheus(folder)))
        stack.enter_context(shipper(folder, server.spool, made.gateway))
        yield made
