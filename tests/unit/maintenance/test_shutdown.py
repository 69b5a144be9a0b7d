"""The order in which the services of a cluster stop."""

import signal
from unittest.mock import Mock

import pytest

from primetime.core import notices
from primetime.core.errors import PrimetimeError
from primetime.core.processes import interrupts
from primetime.maintenance.shutdown import stages, stop_services
from primetime.rolespec.settings import settings_classes
from primetime.topology import NodeSpec


@pytest.mark.parametrize(
    "chain",
    [
        "shipper hbase_thrift hbase_regionserver hbase_master hdfs_datanode hdfs_namenode hdfs_journalnode",
        "hdfs_zkfc hdfs_namenode",
        "hdfs_zkfc zookeeper",
        "monitoring hbase_master zookeeper",
        "redis_sentinel redis",
    ],
)
def test_a_service_stops_before_those_that_it_needs(chain):
    stage = {group: number for number, groups in enumerate(stages(settings_classes())) for group in groups}
    numbers = [stage[group] for group in chain.split()]
    assert numbers == sorted(set(numbers)) and "base" not in stage


@pytest.mark.parametrize(("signals", "warnings"), [([], 1), ([signal.SIGINT], 0)])
def test_a_login_that_ctrl_c_has_ended_is_no_failure_of_the_host(signals, warnings, monkeypatch):
    inventory = Mock(fixed=[NodeSpec("cache-1", ("redis",), 256)], down={})
    inventory.host.return_value.run.side_effect = PrimetimeError("cache-1: exit code 255")
    sent = []
    monkeypatch.setattr(notices, "send", sent.append)
    monkeypatch.setattr(interrupts, "_received", signals)
    stop_services(inventory, lambda _: None)
    assert len(sent) == warnings
