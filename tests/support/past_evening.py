"""A studio whose collectors take votes with any time of the last minutes, so that a test need not wait for them."""

import json
import threading
import time
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from types import SimpleNamespace

from primetime.agents.metrics_server import MetricsServer
from primetime.agents.stream_reader.delays import Delays
from primetime.core.event import ulid
from primetime.data.storage.spool.directory import Spool
from primetime.shows.polls.clocks import TIME_HEADER, TOKENS_HEADER
from primetime.topology import load
from primetime.topology.shows import series
from tests.support.poll_studio import Studio
from tests.support.shipping import Writer

INTAKE = """\
  intake: {roles: [collector, shipper, stream], count: 1, memory_mb: 512}
flows:
  guests: {source: "kinesis:guest-votes", sink: collector, region: eu-central-1}
settings:"""


def now_ms():
    return time.time_ns() // 1_000_000


class _Live(BaseHTTPRequestHandler):
    def do_GET(self):
        self.send_response(200)
        self.send_header(TIME_HEADER, str(now_ms() + self.server.collector.ahead_ms))
        self.send_header(TOKENS_HEADER, "marked")
        self.end_headers()

    def log_message(self, *_):
        pass


class PastCollector:
    """Writes a spool, and tells its time as a collector does. It checks no event."""

    def __init__(self, spool, number):
        self.spool = spool
        self.ahead_ms = 0
        self.server = ThreadingHTTPServer(("127.0.0.1", 0), _Live)
        self.server.collector = self
        self.settings = SimpleNamespace(port=self.server.server_port)
        self._ulid = ulid(now_ms(), number)
        self._segments = 0
        self._writer = None
        spool.mkdir()
        (spool / "spool.ulid").write_text(self._ulid)
        Spool(spool).declare_format()

    def receive(self, vote, at_ms, is_verified=True):
        """`at_ms` is the true time."""
        if not self._writer:
            self._segments += 1
            self._writer = Writer(self.spool, self._segments, name=self._ulid)
        verified, unverified = ([vote], []) if is_verified else ([], [vote])
        self._writer.write(*verified, received_ms=at_ms + self.ahead_ms, unverified=unverified)

    def seal(self):
        if self._writer:
            self._writer.seal()
        self._writer = None


class PastEvening(Studio):
    """The broadcast has begun at `begins_ms`, over five minutes ago. With `has_stream`, `intake-1` reads a flow."""

    def __init__(self, folder, server, patch, has_stream=False):
        self._has_stream = has_stream
        super().__init__(folder, server, patch)
        self.launch("collector-2")
        self.begins_ms = round(series.broadcast_named(self.topology, self.show).begins.timestamp() * 1000)
        self._reader_ms = 0
        self.delays = Delays(folder / "guests.delays", lambda: self._reader_ms / 1000)
        self.reader_port = 0
        if has_stream:
            self.launch("intake-1")
            pages = {"/delays": lambda: json.dumps({"guests": self.delays.to_json()})}
            self.reader_port = self._serve(MetricsServer(("127.0.0.1", 0), str, pages))

    def declare(self, choices):
        super().declare(choices)
        if self._has_stream:
            file = self.folder / "studio.yml"
            text = file.read_text().replace("settings:", INTAKE)
            file.write_text(text.replace("provider: processes", "provider: nspawn"))  # processes have no flows
            self.topology = load(str(file))

    def inventory(self, topology):
        inventory = super().inventory(topology)
        of_collectors = inventory.endpoints_on
        inventory.endpoints_on = lambda nodes, group, name: (
            [("127.0.0.1", self.reader_port)] if group == "stream" else of_collectors(nodes)
        )
        return inventory

    def launch(self, name):
        self.members[name] = collector = PastCollector(self.folder / name, len(self.members))
        self._serve(collector.server)
        self.callback(collector.seal)
        self._ship(collector)

    def read_stream(self, until_ms, at_ms):
        """The reader has delivered the stream up to `until_ms`, and has finished that at `at_ms`."""
        self._reader_ms = at_ms
        self.delays.advance(until_ms)

    def _serve(self, server):
        threading.Thread(target=server.serve_forever, args=(0.01,), daemon=True).start()
        self.callback(server.server_close)
        self.callback(server.shutdown)
        return server.server_address[1]
