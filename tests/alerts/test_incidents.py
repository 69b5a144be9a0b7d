"""The incidents of a live show, one after the other on one protected cluster.

tests/cluster/test_first_show_on_servers.py has the incidents of SILENT.
Pages have their real thresholds and durations. Only tickets that would take a quarter of an hour are quicker.
"""

import ssl
from collections.abc import Iterator
from contextlib import ExitStack
from datetime import UTC, datetime
from typing import Any

import pytest
import yaml

from primetime.core import ssh
from primetime.inventory.live import live
from primetime.topology import load
from primetime.topology.secrets import topology as secrets
from tests.conftest import Cli
from tests.support.docs.documented import Block, Shell
from tests.support.first_show import steps
from tests.support.monitoring import channels
from tests.support.monitoring.incidents import OTHERS
from tests.support.monitoring.on_call import Incident, Phones, Site, handle

pytestmark = [pytest.mark.release, pytest.mark.random_order(disabled=True)]

NAME, PREFIX = "test-incidents", "10.47.139"
STORE = ["zookeeper", "hdfs/namenode", "hdfs/datanode", "hbase/master", "hbase/regionserver", "hbase/thrift"]
QUICKER = {"ServiceStopped": {"lasts_s": 30, "window_s": 15}, "NotificationsFailing": {"lasts_s": 5, "window_s": 60}}
TOPOLOGY: dict[str, Any] = {
    **{"name": NAME, "provider": "nspawn", "image": "bookworm", "network": f"{PREFIX}.0/24", "shows": [steps.SHOW]},
    **steps.DECLARED_POLLS,
    "groups": {
        "store": {"roles": STORE, "count": 1, "memory_mb": 2304},
        "redis": {"roles": ["redis", "redis/sentinel", "zookeeper"], "count": 2, "memory_mb": 768},
        "warehouse": {"roles": ["warehouse"], "count": 1, "memory_mb": 512},
        "collector": {"roles": ["collector", "shipper"], "count": 2, "memory_mb": 640},
        "watch": {"roles": ["monitoring", "logs/store", "redis/sentinel"], "count": 1, "memory_mb": 768},
    },
    "settings": {"collector_tokens": "marked", "collector_segment_mb": 16, "monitoring_alerts": QUICKER},
}


def on_air(alerts_url: str) -> dict[str, Any]:
    show = {"name": steps.SHOW, "start": f"{datetime.now(UTC):%Y-%m-%d %H:%M}", "time_zone": "UTC", "lasts": "6h"}
    notify = {
        "page": "pagerduty",
        "ticket": "slack",
        "heartbeat": True,
        "pagerduty": {"url": f"{alerts_url}/v2/enqueue"},
    }
    shows = [show | {"updates": 1000, "within": "5s"}]
    return TOPOLOGY | {"shows": shows, "notify": notify, "protect_shows": True, "protect_data": True}


@pytest.fixture(scope="module")
def site(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Site]:
    cli = Cli(tmp_path_factory.mktemp("topology") / f"{NAME}.yml")
    shell = Shell(tmp_path_factory.mktemp("operator"), str(cli.topology))

    def remove() -> None:
        cli.topology.write_text(yaml.safe_dump(TOPOLOGY))
        cli.run("up", "--yes", "--during-show", check=False)  # lifts the protections
        assert cli.json("down", "--yes", "--purge", "--during-show")["left"] == []

    with ExitStack() as stack:
        stack.callback(remove)
        cli.topology.write_text(yaml.safe_dump(TOPOLOGY))
        cli.run("up", "--yes")
        pagers = stack.enter_context(channels.channels(ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER), f"{PREFIX}.1"))
        url = f"http://{PREFIX}.1:{pagers.http_port}"
        cli.topology.write_text(yaml.safe_dump(on_air(url)))
        secrets.store(topology := load(str(cli.topology))).set(steps.given_secrets(url))
        cli.run("converge", "--during-show")
        inventory = live(topology)
        made = Site(
            NAME,
            lambda line: shell.start(Block("sh", False, (line,))),
            lambda node, script: ssh.run(inventory.located[node].ssh_config, node, script),
            pagers,
            Phones(inventory.endpoints_on(topology.in_group("collector"), "collector", "http"), steps.SHOW),
            ("redis-1", "redis-2"),
        )
        stack.enter_context(made.phones.voting())
        made.run(steps.OPEN)
        yield made


@pytest.mark.parametrize("incident", OTHERS, ids=lambda incident: incident.name)
def test_the_message_and_the_manual_end_an_incident(site: Site, incident: Incident) -> None:
    handle(site, incident)
