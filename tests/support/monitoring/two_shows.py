"""Two shows on air, as processes on loopback: two collectors with shippers, Redis, the calendar, prober and Prometheus.

Rules and configurations are the roles' own. HBase is the tests' gateway, and the team's balancer is a relay for TCP.
"""

import json
import select
import shutil
import socket
import socketserver
import ssl
import subprocess
import sys
import time
from collections import Counter
from collections.abc import Callable, Iterator
from contextlib import ExitStack, closing, contextmanager, suppress
from dataclasses import dataclass
from datetime import UTC, datetime
from http.client import HTTPException
from itertools import cycle
from pathlib import Path
from threading import Event, Thread

import requests
from jinja2 import Environment, FileSystemLoader, StrictUndefined

from bench.ports import free_port
from primetime.agents.shipper.poll_publisher import DECLARED_FILE
from primetime.core.http_client import Connection
from primetime.core.paths import REPO
from primetime.core.shows.viewer_tokens import sign_token
from primetime.inventory.host_data import showtimes
from primetime.inventory.prometheus_targets import public_probes
from primetime.rolespec import alerts
from primetime.shows.polls import lifecycle
from primetime.shows.polls.stores import Stores
from primetime.shows.ready.gauges import Latest
from primetime.topology import load
from roles.monitoring.settings import Monitoring
from tests.support.monitoring.pages import page_options
from tests.support.polls import SPEC, order
from tests.support.ready_cluster import DeletingGateway
from tests.support.servers.collector_server import compact, event, new_id
from tests.support.servers.prometheus_server import prometheus_server
from tests.support.shipper.process import Shipper

LARGE, SMALL, KEY = "quiz", "talent", "first"
_TOPOLOGY = """\
name: two-shows
provider: nspawn
image: bookworm
shows:
  - {{name: quiz, start: "{start}", time_zone: UTC, lasts: 3h, updates: 1000, within: 5s}}
  - {{name: talent, start: "{start}", time_zone: UTC, lasts: 3h, updates: 1000, within: 5s}}
groups:
  collector: {{roles: [collector, shipper], count: 2, memory_mb: 640}}
  store:
    roles: [zookeeper, hdfs/namenode, hdfs/datanode, hbase/master, hbase/regionserver, hbase/thrift, redis, monitoring]
    count: 1
    memory_mb: 4096
settings: {{collector_certificate: own, collector_names: [127.0.0.1], collector_public_port: {port}}}
"""


class _Relay(socketserver.BaseRequestHandler):
    def handle(self):
        with suppress(OSError), socket.create_connection(next(self.server.backends)) as backend:
            while self.server.works:
                source = select.select([self.request, backend], [], [])[0][0]
                if not (data := source.recv(65536)):
                    return
                (backend if source is self.request else self.request).sendall(data)


@dataclass
class App:
    """The phones of a show. A test changes the fields as a faulty release would."""

    show: str
    every_s: float
    type: str = "vote"
    choice: str = "a"
    key: str = KEY
    token_s: int = 600

    def request(self) -> tuple[bytes, dict[str, str]]:
        user, data = new_id(), {"poll": "final", "choice": self.choice} if self.type == "vote" else None
        token = sign_token(self.key.encode(), self.show.encode(), user.encode(), int(time.time()) + self.token_s)
        body = compact([event(show=self.show, user=user, type=self.type, data=data)])
        return body, {"Authorization": f"Bearer {token.decode()}"}


class Evening:
    spec, shows = SPEC, (LARGE, SMALL)

    def __init__(self, folder: Path, stack: ExitStack) -> None:
        self.folder, self._stack, self.gateway = folder, stack, DeletingGateway()
        self.gateway.start()
        self.shippers, self.collectors, self.answers = [], [], Counter[int]()
        for name in ("collector-1", "collector-2"):
            self._start_collector(folder / name)
        self.balancer = stack.enter_context(socketserver.ThreadingTCPServer(("127.0.0.1", 0), _Relay))
        self.balancer.daemon_threads = self.balancer.works = True
        self.balancer.socket.listen(128)
        self.balancer.backends = cycle([("127.0.0.1", each.settings.https_port) for each in self.collectors])
        Thread(target=self.balancer.serve_forever, daemon=True).start()
        stack.callback(self.balancer.shutdown)
        self.address, self.file = self.balancer.server_address, folder / "two-shows.yml"
        self.file.write_text(_TOPOLOGY.format(start=f"{datetime.now(UTC):%Y-%m-%d %H:%M}", port=self.address[1]))
        self.topology = load(str(self.file))
        self._start_monitoring()

    def mark(self, show: str, how: Callable = lifecycle.open_poll) -> None:
        stores = Stores(show, lambda: self.gateway.hbase, self.shippers[0].redis.client("controller"))
        stores.load()
        how(stores, stores.poll("final", self.spec), order(time.time_ns() // 1_000_000))

    @contextmanager
    def sending(self, app: App) -> Iterator[App]:
        stop, tls = Event(), ssl._create_unverified_context()

        def send() -> None:
            due_s = time.monotonic()
            while not stop.wait((due_s := due_s + app.every_s) - time.monotonic()):
                with suppress(OSError, HTTPException), closing(Connection(*self.address, context=tls)) as connection:
                    self.answers[connection.post_events(*app.request())[0]] += 1

        (thread := Thread(target=send)).start()
        try:
            yield app
        finally:
            stop.set()
            thread.join()

    def messages(self, severity: str = "page") -> list[str]:
        """The messages of the alerts that fire now."""
        found = requests.get(f"{self.prometheus.url}/api/v1/alerts", timeout=60).json()["data"]["alerts"]
        firing = (each for each in found if (each["state"], each["labels"]["severity"]) == ("firing", severity))
        return sorted(each["annotations"]["says"] for each in firing)

    def pages_since(self, began_s: float) -> list[tuple[str, str]]:
        """(alert, show) of every page that has fired since then, however briefly."""
        window = f"[{round(time.monotonic() - began_s)}s]"
        fired = self.prometheus.now(f"count_over_time(ALERTS{{alertstate='firing',severity='page'}}{window})")
        return sorted((labels["alertname"], labels.get("show", "")) for labels, _ in fired)

    def collector_settings(self, name: str) -> dict[str, object]:
        return {}

    def _start_collector(self, folder: Path) -> None:
        folder.mkdir()
        self.shippers.append(shipper := self._stack.enter_context(closing(Shipper(folder))))
        if shipper is (first := self.shippers[0]):
            shipper.start_redis()
        shipper.redis_folder, shipper.redis_port = first.redis_folder, first.redis_port
        shipper.gateway, shipper.metrics_port = self.gateway, free_port()
        settings = {"tokens": "marked", "certificate": "own", "https_port": free_port(), "segment_age_s": 10}
        settings["handshake_wait_ms"] = 60_000  # a busy machine is no burst
        settings |= self.collector_settings(folder.name)
        self.collectors.append(self._stack.enter_context(shipper.collector(shows=self.shows, **settings)))
        if shipper is not first:  # they share a name, and so a certificate
            shutil.copy(self.collectors[0].root / "tls/certificate.pem", (server := self.collectors[-1]).root / "tls")
            server.stop()
            server.start()
        declared = {"polls": {"final": vars(self.spec)}, "shows": [LARGE, SMALL], "series": {}}
        (folder / DECLARED_FILE).write_text(json.dumps(declared))
        shipper.start(hbase={"lanes": 1}, redis={"nice": 0}, poll_active_ms=100, poll_idle_ms=200)

    def _run(self, *command: object) -> None:
        self._stack.callback(self._stack.enter_context(subprocess.Popen(list(map(str, command)), cwd=self.folder)).kill)

    def _start_monitoring(self) -> None:
        def target(port: int, **labels: str) -> dict[str, object]:
            return {"targets": [f"127.0.0.1:{port}"], "labels": labels}

        folder, calendar_port = self.folder, free_port()
        settings = Monitoring(prober_port=free_port(), alertmanager_port=free_port())
        scrapes = [target(calendar_port, job="monitoring_calendar", node="store-1")]
        probes = public_probes(self.topology, "store-1")
        for collector, shipper in zip(self.collectors, self.shippers, strict=True):
            node = shipper.config.parent.name
            scrapes.append(target(collector.settings.metrics_port, job="collector", node=node))
            scrapes.append(target(shipper.metrics_port, job="shipper", node=node))
            probes.append(target(collector.settings.port, group="collector", node=node, **{"__param_module": "http"}))
        for name, content in (("scrapes", scrapes), ("probes", probes), ("shows", showtimes(self.topology))):
            (folder / f"{name}.json").write_text(json.dumps(content))
        (folder / "rules.yml").write_text(alerts.rules(alerts.of(["collector", "shipper", "monitoring"])))
        shutil.copy(REPO / "primetime/core/shows/recurrence.py", folder / "series.py")
        shutil.copy(REPO / "primetime/agents/metrics_server.py", folder / "telling.py")
        calendar = shutil.copy(REPO / "primetime/agents/standalone/monitoring/showtimes.py", folder)
        self._run(sys.executable, calendar, "127.0.0.1", calendar_port, "shows.json")
        prober = REPO / "templates/monitoring/prober.yml.j2"
        listen = f"--web.listen-address=127.0.0.1:{settings.prober_port}"
        self._run("prometheus-blackbox-exporter", f"--config.file={prober}", listen)
        templates = Environment(loader=FileSystemLoader(REPO), undefined=StrictUndefined)
        values = {"monitoring": settings, "address": "127.0.0.1", "node_name": "store-1", "topology": "two-shows"}
        values |= {"targets": folder, "rules": "rules.yml", "members": {"scrapes": [], "probes": []}}
        config = templates.get_template("templates/monitoring/prometheus.yml.j2").render(values)
        server = prometheus_server(folder, config, options=page_options(folder))
        self.prometheus = Latest(self._stack.enter_context(server).url)
