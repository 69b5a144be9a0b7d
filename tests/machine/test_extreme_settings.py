"""The smallest and the largest value that `check` accepts for a setting leave every service answering.

A run draws a sample of the settings. The tests share their hosts, and each converge also takes the last value back.
"""

import random

import pytest
import yaml

from primetime.core.errors import UsageError
from primetime.inventory import service_health
from primetime.inventory.live import live
from primetime.topology import load, parse, setting_limits
from tests.conftest import Cli
from tests.support import seeds
from tests.support.absurd_settings import HUGE, TINY, find_extreme, list_numbers
from tests.support.waiting import wait_for

pytestmark = pytest.mark.release

DRAWS = 4  # for each cluster
STORE = ["zookeeper", "hdfs/namenode", "hdfs/datanode", "hbase/master", "hbase/regionserver", "hbase/thrift"]
CLUSTERS = {
    "edge": {"roles": ["collector", "shipper", "balancer", "redis", "warehouse"], "memory_mb": 1024},
    "watch": {"roles": ["monitoring", "logs/store", "collectd/receiver", "nagios"], "memory_mb": 768},
    "store": {"roles": STORE, "memory_mb": 2816},
}
NOT_DRAWN = ("base_ssh_port",)  # a converge refuses its change


class Cluster:
    def __init__(self, name, folder):
        self.cli = Cli(folder / f"test-extreme-{name}.yml")
        self._keys = {"name": f"test-extreme-{name}", "provider": "nspawn", "image": "bookworm", "partial": True}
        self._keys |= {"shows": ["quiz"], "groups": {"box": {**CLUSTERS[name], "count": 1}}}
        self.declare({})

    def declare(self, settings):
        self.cli.topology.write_text(self._text(settings))

    def is_accepted(self, settings):
        try:
            return not setting_limits.problems(parse(self._text(settings), str(self.cli.topology)))
        except UsageError:
            return False

    def list_faults(self):
        inventory = live(load(str(self.cli.topology), fresh=True))
        [node] = inventory.topology.nodes
        health = service_health.examine(inventory, node)
        return [health.absence] if health.absence else [fault.text for fault in health.faults]

    def _text(self, settings):
        return yaml.safe_dump({**self._keys, "settings": settings})


@pytest.fixture(scope="module", params=CLUSTERS)
def cluster(request, tmp_path_factory):
    cluster = Cluster(request.param, tmp_path_factory.mktemp("topology"))
    with cluster.cli.converged():
        yield cluster


@pytest.mark.parametrize("draw", range(DRAWS))
def test_the_services_answer_after_the_converge_of_an_extreme_value(cluster, draw):
    cluster.declare({})
    [node] = load(str(cluster.cli.topology), fresh=True).nodes
    numbers = list_numbers(node.groups)
    keys = [key for key, default in numbers.items() if key not in NOT_DRAWN and not isinstance(default, tuple)]
    key = random.Random(f"{seeds.seed} {cluster.cli.topology.name}").sample(keys, DRAWS)[draw]
    value = find_extreme(numbers[key], (TINY, HUGE)[draw % 2], lambda value: cluster.is_accepted({key: value}))
    print(f"{key}: {value}")
    cluster.declare({key: value})
    done = cluster.cli.run("converge", "--accept", "lower-limit", check=False)
    if done.returncode:  # a parser has refused it, or the service has got its files back
        assert "no file was replaced" in done.stderr or "and it runs on them" in done.stderr, done.stderr
        cluster.declare({})
        cluster.cli.run("converge", "--accept", "lower-limit")  # the firewall has a changed port already
    wait_for(lambda: not cluster.list_faults(), f"all services to answer with {key}: {value}")


@pytest.mark.parametrize("cluster", ["edge"], indirect=True)
def test_a_collector_may_have_a_privileged_port(cluster):
    cluster.declare({"collector_port": 81})
    cluster.cli.run("converge", "--accept", "lower-limit")
    assert cluster.list_faults() == []
    cluster.cli.run("verify", "--role", "collector")
