"""Real HBase follows its RegionServers: splits, removed servers and the balancer."""

import os
import subprocess
from contextlib import closing
from types import SimpleNamespace

import pytest

from primetime.converge import this_host
from primetime.core import notices
from primetime.core.event import SALTS
from primetime.core.paths import REPO
from primetime.data.storage.hbase import Hbase, admin
from roles.hbase import regions, verify
from roles.hbase.declared_tables import missing_splits, salt_splits
from roles.hbase.settings import HbaseMaster

pytestmark = pytest.mark.release


def test_a_grown_table_gets_the_regions_of_a_new_one_and_keeps_its_rows(real_hbase):
    def split(megabytes):
        salts = [str(key[0]) for key in missing_splits(before, salt_splits(12))]
        command = real_hbase.java(
            str(REPO / "primetime/agents/standalone/hbase/Regions.java"), "split", "600", megabytes, *salts
        )
        subprocess.run(command, check=True)
        return admin.regions(*real_hbase.gateway, "events")

    rows, before = [bytes((salt, 1)) for salt in range(SALTS)], admin.regions(*real_hbase.gateway, "events")
    with closing(Hbase(*real_hbase.gateway)) as client:
        for row in rows:
            client.put("events", {row: [(b"q", os.urandom(150_000), 1)]})
        assert split(megabytes="1") == before
        assert split(megabytes="100") == [b"", *salt_splits(12)]
        assert [cell[0] for cell in client.scan("events", b"", b"")] == rows


def test_a_region_that_no_server_has_for_the_moment_does_not_fail_the_splits(real_hbase):
    """As after the restart of a RegionServer, while HBase moves its regions."""
    real_hbase.create_tables()
    real_hbase.operate("close", "events", bytes([SALTS - 1]))
    command = real_hbase.java(
        str(REPO / "primetime/agents/standalone/hbase/Regions.java"), "split", "5", "100", "1", str(SALTS - 1)
    )
    done = subprocess.run(command, capture_output=True, text=True)
    assert done.returncode == 0, done.stderr


def test_only_an_undeclared_regionserver_is_forgotten(real_hbase, monkeypatch):
    masters = [f"127.0.0.1:{real_hbase.web_ports['master']}"]
    monkeypatch.setattr(regions, "host", SimpleNamespace(noop=len))
    for declared, forgotten in (("localhost", []), ("store-1", ["localhost"])):
        monkeypatch.setattr(this_host, "peers", lambda _, name=declared: [this_host.Peer(name, "")])
        assert [str(command).split()[-1] for command in regions.forget_removed_servers._inner(masters)] == forgotten


def test_verify_warns_while_the_balancer_is_off(real_hbase, tmp_path):
    settings = HbaseMaster(http_port=real_hbase.web_ports["master"])
    node = SimpleNamespace(address="127.0.0.1", settings=lambda _: settings)
    (tmp_path / "Off.java").write_text(
        "class Off { public static void main(String[] args) throws Exception { org.apache.hadoop.hbase.client"
        ".ConnectionFactory.createConnection().getAdmin().balancerSwitch(false, true); System.exit(0); } }"
    )
    with notices.copied_to((warnings := []).append):
        verify.warn_if_balancer_is_off(node)
        assert warnings == []
        subprocess.run(real_hbase.java(str(tmp_path / "Off.java")), check=True)
        verify.warn_if_balancer_is_off(node)
    assert "balancer is off" in warnings[0]
