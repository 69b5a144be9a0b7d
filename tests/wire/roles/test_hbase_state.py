"""The state of a real HBase, as `converge` and `verify` see it."""

from contextlib import closing, suppress
from types import SimpleNamespace
from urllib.error import HTTPError

import pytest

from primetime.core.waiting import wait_for
from primetime.data.storage.hbase import admin
from primetime.data.storage.hbase.gateway_api import TableName
from primetime.data.storage.hbase.thrift_gateway import Gateway
from roles.hbase import tables
from roles.hbase.settings import HbaseMaster
from roles.hbase.verify import cluster_metrics
from roles.java import promises as java
from tests.support.hbase import loopback

pytestmark = pytest.mark.release

STANDBY = "127.0.0.2"


@pytest.fixture(scope="module")
def hbase(tmp_path_factory):
    with loopback.running(tmp_path_factory.mktemp("hbase")) as running:
        yield running


def test_the_error_of_a_standby_master_does_not_fail_a_check(hbase):
    port = hbase.web_ports["master"]
    options = "-Dhbase.cluster.distributed=true", f"-Dhbase.master.info.bindAddress={STANDBY}"
    hbase._start("org.apache.hadoop.hbase.master.HMaster", *options, "start")

    def node(*addresses):
        peers = [SimpleNamespace(name=address, address=address) for address in addresses]
        return SimpleNamespace(settings=lambda _: HbaseMaster(http_port=port), serving_peers=lambda _: peers)

    def has_standby():
        with suppress(AssertionError):
            return cluster_metrics(node(loopback.HOST))["backup_master_names"]

    assert wait_for(has_standby, 120, 1), hbase.log()
    with pytest.raises(HTTPError, match="500: Request failed"):
        java.fetch((STANDBY, port), "/api/v1/admin/cluster_metrics/live_servers")
    assert len(cluster_metrics(node(STANDBY, loopback.HOST), "/live_servers")) == 2
    with pytest.raises(AssertionError, match=f"{STANDBY}: HTTP Error 500"):
        cluster_metrics(node(STANDBY))


def test_a_disabled_table_is_noticed_and_enabled(hbase):
    admin.create_table(*hbase.gateway, "events", [])
    assert tables.list_disabled(*hbase.gateway, ["events"], admin.TIMEOUT_S) == []
    with closing(Gateway(*hbase.gateway, admin.TIMEOUT_S)) as gateway:
        gateway.call("disableTable", table=TableName(qualifier=b"events"))
    assert tables.list_disabled(*hbase.gateway, ["events"], admin.TIMEOUT_S) == ["events"]
    tables.enable(*hbase.gateway, ["events"])
    assert tables.list_disabled(*hbase.gateway, ["events"], admin.TIMEOUT_S) == []
