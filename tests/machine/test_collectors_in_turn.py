"""Three collectors under traffic: a new show closes no connection, and a new setting restarts one at a time."""

import http.client
import re
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing, contextmanager
from dataclasses import dataclass, field
from itertools import combinations

import pytest
import yaml

from primetime.inventory.live import live
from primetime.topology import load
from roles.collector.settings import Collector
from tests.conftest import Cli
from tests.support.servers.collector_server import compact, event
from tests.support.waiting import CLUSTER_S, wait_for

TOPOLOGY = {
    **{"name": "test-in-turn", "provider": "nspawn", "image": "bookworm", "partial": True, "shows": ["quiz"]},
    "groups": {"edge": {"roles": ["collector"], "count": 3, "memory_mb": 256}},
}
NODES = ("edge-1", "edge-2", "edge-3")


@dataclass
class Phone:
    """Sends to one collector on one connection, and opens another only when that one is closed."""

    address: tuple[str, int]
    acknowledged: set[str] = field(default_factory=set)
    outages: list[list[float]] = field(default_factory=list)  # from the first failure to the next acknowledgement

    def send(self, show, connection):
        sent = event(show=show)
        try:
            connection.request("POST", "/events", compact([sent]))
            response = connection.getresponse()
            response.read()
        except OSError, http.client.HTTPException:
            connection.close()
            return False
        if response.status == 204:
            self.acknowledged.add(sent["id"])
        return response.status == 204 and not response.will_close

    def run(self, stop):
        with closing(http.client.HTTPConnection(*self.address, timeout=CLUSTER_S)) as connection:
            is_served = True
            while not stop.wait(0.02) or not is_served:
                was_served, is_served = is_served, self.send("quiz", connection)
                if was_served and not is_served:
                    self.outages.append([time.monotonic()])
                elif not was_served and is_served:
                    self.outages[-1].append(time.monotonic())
                assert is_served or time.monotonic() - self.outages[-1][0] < CLUSTER_S


@pytest.fixture(scope="module")
def cli(tmp_path_factory):
    cli = Cli(tmp_path_factory.mktemp("collectors") / "t.yml")
    cli.topology.write_text(yaml.safe_dump(TOPOLOGY))
    with cli.converged():
        yield cli


@contextmanager
def traffic(cli):
    phones = [Phone(address) for address in live(load(str(cli.topology))).entrance()]
    stop = threading.Event()
    with ThreadPoolExecutor(len(phones)) as pool:
        running = [pool.submit(phone.run, stop) for phone in phones]
        try:
            wait_for(lambda: all(phone.acknowledged for phone in phones), "the first votes")
            yield phones
        finally:
            stop.set()
    for each in running:
        each.result()


def converge_under_traffic(cli, new_show, **keys):
    """Returns the phones, after checking the new show and the spools."""
    cli.topology.write_text(yaml.safe_dump(TOPOLOGY | {"shows": ["quiz", new_show]} | keys))
    with traffic(cli) as phones:
        cli.run("converge")
    for node, phone in zip(NODES, phones, strict=True):
        with closing(http.client.HTTPConnection(*phone.address, timeout=CLUSTER_S)) as connection:
            assert phone.send(new_show, connection)
        search = f"""grep -raoh '"id":"[0-9A-Z]*"' {Collector.spool_path}"""
        spool = cli.ssh(node, f"{search} || {search}")  # grep fails if a segment is sealed, and so renamed, meanwhile
        assert phone.acknowledged <= set(re.findall(r"[0-9A-Z]{26}", spool))
    assert cli.json("converge")["changes"] == []
    return phones


def test_a_new_show_and_poll_close_no_connection(cli):
    phones = converge_under_traffic(cli, "gala", polls={"final": {"choices": ["a", "b"], "votes_per_viewer": 3}})
    assert [phone.outages for phone in phones] == [[]] * 3


def test_a_new_show_with_a_setting_restarts_one_collector_at_a_time(cli):
    phones = converge_under_traffic(cli, "final", settings={"collector_retry_after_s": 2})
    assert [len(phone.outages) for phone in phones] == [1] * 3
    outages = sorted(phone.outages[0] for phone in phones)
    assert all(earlier[1] < later[0] for earlier, later in combinations(outages, 2))
