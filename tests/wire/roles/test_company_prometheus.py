"""Real Prometheus servers beside a company's tools: its scrape targets, and its receiver of remote_write."""

import json
import time
from collections.abc import Iterator
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from threading import Thread
from urllib.parse import parse_qs, urlsplit

import pytest

from bench.ports import free_port
from primetime.rolespec.settings import from_data
from primetime.shows.ready.gauges import Latest
from roles.monitoring import company
from roles.monitoring.deliveries import Deliveries
from roles.monitoring.settings import Monitoring
from tests.support.servers.prometheus_server import prometheus_server
from tests.support.waiting import wait_for

pytestmark = pytest.mark.release

GLOBAL = {"scrape_interval": "1s", "scrape_timeout": "1s"}


class CompanyHandler(BaseHTTPRequestHandler):
    """An exporter that answers `?room=NAME&wait=SECONDS`, and a receiver that answers with the status in `statuses`."""

    def do_GET(self):
        query = parse_qs(urlsplit(self.path).query)
        time.sleep(float(query.get("wait", [0])[0]))
        self.send_response(200)
        self.end_headers()
        self.wfile.write(f"name_length {len(query.get('room', [''])[0])}\n".encode())

    def do_POST(self):
        self.rfile.read(int(self.headers["Content-Length"]))
        self.send_response(self.server.statuses[self.path])
        self.end_headers()


@pytest.fixture
def server() -> Iterator[ThreadingHTTPServer]:
    with ThreadingHTTPServer(("127.0.0.1", 0), CompanyHandler) as server:
        Thread(target=server.serve_forever, daemon=True).start()
        yield server
        server.shutdown()


def test_slow_targets_that_differ_only_in_their_query_are_all_scraped(tmp_path, server):
    urls = [f"http://127.0.0.1:{server.server_port}/stats?wait=1.5&room={room}" for room in ("a", "b%26c")]
    data = {"monitoring_scrape_targets": {"node-exporter": urls}, "monitoring_scrape_targets_interval_s": 4}
    (tmp_path / "targets.json").write_text(json.dumps(company.scrapes(from_data(Monitoring, data), "tv")))
    job = {"job_name": "endpoints", "file_sd_configs": [{"files": [str(tmp_path / "targets.json")]}]}
    with prometheus_server(tmp_path, json.dumps({"global": GLOBAL, "scrape_configs": [job]})) as prometheus:

        def lengths():
            return sorted(value for _, value in Latest(prometheus.url).now("name_length{job='node-exporter'}"))

        wait_for(lambda: lengths() == [1, 3], "a sample of each target")


def test_a_queue_of_remote_write_passes_only_after_a_delivery(tmp_path, server):
    server.statuses = {"/good": 204, "/login": 401}
    ports = {"/good": server.server_port, "/login": server.server_port, "/closed": free_port()}
    often = {"batch_send_deadline": "200ms", "min_backoff": "1s"}
    queues = [{"url": f"http://127.0.0.1:{port}{path}", "queue_config": often} for path, port in ports.items()]
    job = {"job_name": "any", "static_configs": [{"targets": [f"127.0.0.1:{server.server_port}"]}]}
    config = {"global": GLOBAL, "scrape_configs": [job], "remote_write": queues}
    refused, silent = "the receiver refuses the samples, which are then lost there", "the receiver takes no samples"
    with prometheus_server(tmp_path, json.dumps(config)) as prometheus:
        deliveries = Deliveries("127.0.0.1", urlsplit(prometheus.url).port)
        wait_for(lambda: sorted(deliveries.list_undelivered()) == [refused, silent], "only one queue delivers")
        server.statuses["/login"] = 204
        wait_for(lambda: deliveries.list_undelivered() == [silent], "earlier refusals no longer count")
