"""Runs the command `poll` in this process, with real collectors and Redis, the product's sinks, and HBase in memory.

It replaces the ways to the hosts, and EC2's lists of launching members and of volumes.
"""

import json
import time
from contextlib import ExitStack, redirect_stderr, redirect_stdout
from datetime import datetime, timedelta
from io import BytesIO, TextIOWrapper
from types import SimpleNamespace
from zoneinfo import ZoneInfo

from primetime import cli
from primetime.agents.shipper import spool_survey as on_host
from primetime.agents.shipper.spool_recorder import SpoolRecorder
from primetime.cli import events
from primetime.cli import poll_actions as command
from primetime.core.errors import PrimetimeError
from primetime.core.terminal.console import Console
from primetime.data.storage.spool.directory import Spool
from primetime.inventory.clients import redis as redis_client
from primetime.inventory.model import HostsDown
from primetime.shows.ledger import check, shipped, spool_survey, vanished_spools
from primetime.shows.polls import cluster_stores, live_counts
from primetime.shows.polls.actions import live_count_update as after_orders
from primetime.shows.polls.actions import orders
from primetime.shows.polls.count import count_jobs, following
from primetime.shows.ready import polls as ready
from primetime.topology import load
from primetime.workflows.data import ledger
from tests.support.polls import Shipper, ballot, nonzero
from tests.support.python_client import viewer_token
from tests.support.servers.collector_server import collector
from tests.support.shipping import MemoryHbase

TOPOLOGY = """\
name: studio
provider: processes
image: bookworm
shows:
  - {{name: quiz, start: "{start:%Y-%m-%d %H:%M}", time_zone: UTC, lasts: 3h, updates: 100, within: 5s, repeat: weekly}}
polls: {{final: {choices}, semi: [a, b]}}
groups:
  collector: {{roles: [collector, shipper], count: 2, memory_mb: 384}}
  store:
    roles: [zookeeper, hdfs/namenode, hdfs/datanode, hbase/master, hbase/regionserver, hbase/thrift, redis]
    count: 1
    memory_mb: 4096
settings: {{hdfs_replication: 1}}
"""


def terminal(answer):
    """A console whose operator gives this answer to every question."""
    console = Console(quiet=True)
    console.can_ask = lambda: True
    console.ask = lambda question: answer
    return console


def instant():
    """A time that differs from that of every vote."""
    time.sleep(0.003)
    now_ms = time.time_ns() // 1_000_000
    time.sleep(0.003)
    return now_ms


class _Copying(BytesIO):
    def __init__(self, copy):
        super().__init__()
        self._copy = copy

    def write(self, content):
        self._copy.write(content)
        return super().write(content)


class Studio(ExitStack):
    """A weekly show is on air. A member that does not serve is launching, unless it is one of the `down`."""

    def __init__(self, folder, server, patch, tokens="off", zone="UTC"):
        super().__init__()
        self.folder = folder
        self.server = server
        self.tokens = tokens
        self.hbase = MemoryHbase()
        self.zone = zone
        self.start = datetime.now(ZoneInfo(zone)) - timedelta(days=7, minutes=5)
        self.last_week, self.show = (f"quiz-{self.start + timedelta(days):%Y%m%d}" for days in (0, 7))
        self.members = {}
        self.volumes = {}
        self.down = set()
        self.is_redis_away = False
        self.declare("[a, b]")
        locator = SimpleNamespace(
            launching_members=lambda: {"collector-1", "collector-2"} - self.members.keys(),
            unshipped_volumes=lambda: list(self.volumes),
        )
        for modules, name, replacement in (
            ((command, ledger, events), "live", self.inventory),
            ((ledger,), "using", lambda inventory, *_: inventory),
            ((orders, after_orders, cluster_stores, ready, ledger, events), "hbase_of", lambda *_: self.hbase),
            ((cluster_stores, ready, check), "client_of", self._client),
            ((cluster_stores,), "upgrade_tables", lambda _: None),
            ((count_jobs, shipped), "longest_commit_ms", lambda _: 0),  # the test waits for each 204
            ((following,), "STALLED_AFTER_S", 0),  # the test steps the shippers
            ((spool_survey,), "locator_of", lambda _: locator),
            ((spool_survey,), "_run_on_node", self._survey),
            ((vanished_spools,), "HEARTBEAT_TIMEOUT_S", 0),
            ((live_counts,), "CATCH_UP_TIMEOUT_S", 0),
        ):
            for module in modules:
                patch.setattr(module, name, replacement)
        self.launch("collector-1")

    def declare(self, choices):
        text = TOPOLOGY.format(start=self.start, choices=choices)
        (self.folder / "studio.yml").write_text(text.replace("time_zone: UTC", f"time_zone: {self.zone}"))
        self.topology = load(str(self.folder / "studio.yml"))

    def inventory(self, topology):
        names = {node.name for node in topology.in_group("collector")}
        return SimpleNamespace(
            topology=topology,
            members=names,
            down=names - self.members.keys(),
            running=topology.in_group,
            processes=lambda _: None,
            endpoints_on=lambda nodes, *_: [("127.0.0.1", self.members[node.name].settings.port) for node in nodes],
        )

    def _client(self, *_):
        away = HostsDown(self.topology, {"store-1": "does not answer"})
        return redis_client._failing(away) if self.is_redis_away else self.server.client("controller")

    def _survey(self, inventory, node, script, positions, within_s):
        if node not in self.members.keys() - self.down:
            raise PrimetimeError(f"{node} does not answer")
        spool = Spool(self.members[node].spool)
        if script.endswith("--pending"):
            return "".join(
                f"{digest.hex()} {at_ms}\n" for digest, at_ms in on_host.pending(spool, json.loads(positions))
            )
        return json.dumps(on_host.survey(spool, json.loads(positions)))

    def launch(self, name):
        self.members[name] = self.enter_context(
            collector(tokens=self.tokens, shows=(self.show, self.last_week, "quiz"))
        )
        Spool(self.members[name].spool).declare_format()
        self._ship(self.members[name])

    def terminate(self, name):
        self.members[name].stop()
        self.volumes[f"vol-{len(self.volumes)}"] = self.members.pop(name)

    def adopt(self):
        while self.volumes:
            self._ship(self.volumes.popitem()[1], is_last_run=True)

    def ship(self):
        for nginx in self.members.values():
            self._ship(nginx)

    def copy(self):
        for nginx in self.members.values():
            Shipper(nginx.spool, self.hbase, self.server).copy()

    def _ship(self, nginx, is_last_run=False):
        shipper = Shipper(nginx.spool, self.hbase, self.server)
        shipper.publish()
        shipper.copy()
        shipper.ship()
        for path in nginx.spool.glob("*.sealed") if is_last_run else ():
            path.unlink()
        SpoolRecorder(Spool(nginx.spool), self.hbase, nginx.spool / "draining", is_last_run, lambda: 0).step()

    def send(self, votes, member="collector-1", token_s=3600):
        token = viewer_token("first", json.loads(votes[0])["show"], "*", token_s)
        assert self.members[member].request("POST", f"/events?t={token}", b"[%b]" % b",".join(votes)).status == 204

    def vote(self, **choices):
        self.send([ballot(user, choice, show=self.show) for user, choice in choices.items()])
        self.ship()

    def live(self):
        return nonzero(self.server.client().hgetall(f"tally:{self.show}:final"))

    def run(self, *words, console=None):
        """Returns the exit `code`, all `text`, stdout as `out`, the JSON as `data`, and the history's `note`."""
        data = {}
        both = BytesIO()
        output, errors = (TextIOWrapper(_Copying(both), "utf-8", newline="", write_through=True) for _ in range(2))
        with redirect_stdout(output), redirect_stderr(errors):
            console = console or Console(quiet=True)
            console.result = data.update
            code = cli._run([*map(str, words), "-t", str(self.folder / "studio.yml")], console)
        text, out = both.getvalue().decode(), output.buffer.getvalue().decode()
        assert "this is a bug" not in text, text
        return SimpleNamespace(code=code, text=text, out=out, data=data, note=console.history_note)

    def poll(self, action, *options, show=None, name="final", console=None):
        return self.run("poll", action, show or self.show, name, *options, console=console)
