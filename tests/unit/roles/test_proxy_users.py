"""Which services a converge gives the proxy, and who can read its password."""

import re

import pyinfra
import pytest
from pyinfra.api import FileUploadCommand
from pyinfra.context import ctx_config, ctx_host, ctx_inventory, ctx_state

from primetime import artifacts
from primetime.converge.pyinfra_patches import call_of, install
from primetime.core.proxy import VARIABLE
from primetime.inventory.model import HostAccess, Inventory
from primetime.topology import load
from primetime.topology.secrets import topology as secrets
from roles.hbase import tables
from tests.support.hosts.noted_hosts import prepare

pytestmark = pytest.mark.merge

PASSWORD = "password-of-the-proxy"
TOPOLOGY = """{name: test-proxy, provider: nspawn, image: bookworm, partial: true, notify: {page: pagerduty},
shows: [{name: quiz, start: "2026-11-21 20:15", time_zone: UTC, lasts: 1h, updates: 1000, within: 5s, repeat: weekly}],
backup: {to: "s3://evenings/tv", every: 6h, region: eu-west-3},
flows: {a: {source: spool, sink: "kinesis:a", region: eu-west-3}, b: {source: "kinesis:b", sink: collector,
region: eu-west-3}}, settings: {base_proxy: "http://tv@proxy.example.org:3128", hbase_jobs_run_on: hosts},
groups: {one: {roles: [collector, shipper, stream, monitoring, zookeeper, hdfs/namenode, hdfs/datanode,
hbase/master, hbase/regionserver, hbase/thrift], count: 1, memory_mb: 8192}}}"""


@pytest.fixture
def operations(tmp_path, monkeypatch, no_local_hosts):
    install()
    monkeypatch.setenv("PRIMETIME_HOME", str(tmp_path / "home"))
    monkeypatch.setattr(pyinfra, "is_cli", True)
    monkeypatch.setattr(artifacts, "ensure", lambda *_, **__: dict.fromkeys(artifacts.KINDS, "/made/a-1.tar"))
    monkeypatch.setattr(tables, "existing", lambda *_: [])
    (tmp_path / "t.yml").write_text(TOPOLOGY)
    topology = load(str(tmp_path / "t.yml"))
    given = {name: "AKIAEXAMPLE:examplesecret" if "keys" in name else "key" for name in secrets.missing(topology)}
    secrets.store(topology).set(given | {"base_proxy_password": PASSWORD})
    state = prepare(Inventory(topology, {"one-1": HostAccess("127.0.0.10", "", "", "")}, "127.0.0.0/24", ()))
    [host] = state.inventory
    with ctx_host.use(host):
        yield state.ops[host].values()
    for context in (ctx_state, ctx_config, ctx_inventory):
        context.reset()


def test_each_client_of_the_outside_gets_a_private_file_that_its_unit_names(operations):
    holders, readers = {}, {}
    for operation in operations:
        function, given = call_of(operation)
        if function == "secret_file" and PASSWORD in given["content"].text:
            holders[given["dest"]] = given["group"], given["mode"]
        commands = operation.command_generator() if function == "template" else ()
        for text in (each.src.getvalue() for each in commands if isinstance(each, FileUploadCommand)):
            assert PASSWORD not in text
            for file in re.findall(f"(?m)^Environment={VARIABLE}=(.*)", text):
                readers[file] = re.search("(?m)^User=(.*)", text)[1], "400"
    assert holders == readers | {"/etc/primetime/monitoring/alertmanager/alertmanager.yml": ("prometheus", "640")}
    users = {"shipper", "stream", "primetime-backup", "primetime-job", "primetime-ready"}
    assert {user for user, _ in readers.values()} == users
