"""A real Prometheus whose values a test writes, so that no scrape has to be waited for.

Protocol: https://prometheus.io/docs/specs/prw/remote_write_spec/
"""

import re
import struct
import subprocess
import time
import urllib.request
from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager, suppress
from dataclasses import dataclass, field
from functools import cache
from pathlib import Path

from bench.ports import free_port
from primetime.core import http_client
from primetime.data.storage import protobuf
from tests.support.waiting import wait_for

_STALE = struct.pack("<Q", 0x7FF0000000000002)  # ends a series


@dataclass
class WrittenPrometheus:
    port: int
    pid: int = 0
    _series: set[str] = field(default_factory=set)
    _last_ms: int = 0

    def write(self, values: Mapping[str, float]) -> None:
        """Replace all series. Keys are written as in PromQL: `up{node="a"}`."""
        wait_for(lambda: time.time() * 1000 > self._last_ms + 1, "the next millisecond")
        self._last_ms = int(time.time() * 1000)
        samples = dict.fromkeys(self._series, _STALE) | {key: struct.pack("<d", each) for key, each in values.items()}
        self._series = set(values)
        self._send({series: _sample(value, self._last_ms) for series, value in samples.items()})

    def write_history(self, times: Sequence[int], values: Mapping[str, Sequence[float | None]]) -> None:
        """Add to each series its values at these times, in seconds. None ends a series. The oldest must come first."""
        stamps = [protobuf.field(2, at * 1000) for at in times]
        heads = [b"\x12" + protobuf.varint(9 + len(stamp)) + b"\x09" for stamp in stamps]
        encoded = {}
        for series, numbers in values.items():
            doubles = (_STALE if number is None else struct.pack("<d", number) for number in numbers)
            encoded[series] = b"".join(map(b"".join, zip(heads, doubles, stamps, strict=True)))
        self._send(encoded)

    def _send(self, samples: Mapping[str, bytes]) -> None:
        message = b"".join(protobuf.field(1, _labels(series) + encoded) for series, encoded in samples.items())
        snappy = protobuf.varint(len(message)) + b"\xf8" + (len(message) - 1).to_bytes(3, "little") + message  # literal
        headers = {"Content-Encoding": "snappy", "Content-Type": "application/x-protobuf"}
        request = urllib.request.Request(f"http://127.0.0.1:{self.port}/api/v1/write", snappy, headers)
        http_client.urlopen(request, timeout=60).close()

    def is_ready(self) -> bool:
        with suppress(OSError), http_client.urlopen(f"http://127.0.0.1:{self.port}/-/ready", timeout=10):
            return True
        return False


@cache
def _labels(series: str) -> bytes:
    labels = sorted([("__name__", series.partition("{")[0]), *re.findall(r'(\w+)="([^"]*)"', series)])
    pairs = (protobuf.field(1, name.encode()) + protobuf.field(2, text.encode()) for name, text in labels)
    return b"".join(protobuf.field(1, pair) for pair in pairs)


def _sample(value: bytes, at_ms: int) -> bytes:
    return protobuf.field(2, b"\x09" + value + protobuf.field(2, at_ms))


@contextmanager
def written_prometheus(folder: Path, config: str = "", *options: str) -> Iterator[WrittenPrometheus]:
    (folder / "prometheus.yml").write_text(config)
    made = WrittenPrometheus(free_port())
    command = ["prometheus", f"--config.file={folder / 'prometheus.yml'}", f"--storage.tsdb.path={folder / 'data'}"]
    command += [f"--web.listen-address=127.0.0.1:{made.port}", "--web.enable-remote-write-receiver"]
    command += [f"--web.external-url=http://127.0.0.1:{made.port}/", *options]
    command += ["--query.lookback-delta=1h"]  # a busy machine may take long from a write to its query
    with (folder / "prometheus.log").open("w") as log, subprocess.Popen(command, stdout=log, stderr=log) as server:
        made.pid = server.pid
        try:
            wait_for(made.is_ready, "Prometheus answers")
            yield made
        finally:
            server.kill()
