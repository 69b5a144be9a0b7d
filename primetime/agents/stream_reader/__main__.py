"""Entry point of primetime-stream.service: `python -m primetime.agents.stream_reader --config FILE`."""

from __future__ import annotations

import argparse
import base64
import hashlib
import hmac
import json
import logging
import os
import sys
import threading
import time
import tomllib
from collections.abc import Callable, Mapping
from dataclasses import dataclass
from functools import partial
from pathlib import Path
from threading import Event
from typing import Any

from primetime.agents.metrics_server import MetricsServer
from primetime.agents.signals import stop_at_sigterm
from primetime.agents.stream_reader.checkpoints import Checkpoints
from primetime.agents.stream_reader.collector import Collector, Stopped
from primetime.agents.stream_reader.delays import Delays
from primetime.agents.stream_reader.reader import Reader, read
from primetime.core.files import sync_folder
from primetime.core.messages import journal
from primetime.drivers.aws.kinesis import StreamsDriver

log = logging.getLogger("stream")

TOKEN_S = 900
MAX_REFUSED_BYTES = 64_000_000  # size limit of the file of refused events


class RefusedEvents:
    """Stores permanently refused events as JSON lines, in a file of bounded size."""

    def __init__(self, file: Path) -> None:
        self._file = file
        self._last_reason = ""
        self.count = 0

    def add(self, event: bytes, reason: str) -> None:
        if reason != self._last_reason:
            log.warning("the collector refused an event (%s): see %s", reason, self._file)
        self._last_reason = reason
        self.count += 1
        size = self._file.stat().st_size if self._file.exists() else 0
        if size >= MAX_REFUSED_BYTES:
            return
        with self._file.open("a") as file:
            entry = {"why": reason, "event": event.decode(errors="backslashreplace")}
            file.write(json.dumps(entry) + "\n")
            file.flush()
            os.fsync(file.fileno())  # before the checkpoint passes the event
        if not size:
            sync_folder(self._file.parent)


def _signer(file: str) -> Callable[[str], str] | None:
    """Return a function that signs a token for all viewers of a show; None without a key file.

    It reads the first key of the file on every call, so keys can be rotated.
    """
    if not file:
        return None

    def authorization(show: str) -> str:
        key = Path(file).read_text().split("\n")[0]
        text = f"v1.{int(time.time()) + TOKEN_S}.{show}.*"
        signature = hmac.new(key.encode(), text.encode(), hashlib.sha256).digest()[:16]
        encoded_signature = base64.urlsafe_b64encode(signature).decode().rstrip("=")
        return f"Bearer {text}.{encoded_signature}"

    return authorization


@dataclass(frozen=True)
class Flow:
    """The reader of one stream, and its refused events."""

    reader: Reader
    refused: RefusedEvents


def _create_flow(name: str, flow: Mapping[str, Any], config: Mapping[str, Any], stop: Event) -> Flow:
    folder = Path(config["folder"])
    refused = RefusedEvents(folder / f"{name}.refused")
    collector = Collector(config["collector"], stop, refused.add, _signer(config["token_key"]))
    checkpoints = Checkpoints(folder / f"{name}.json", f"{flow['region']}/{flow['stream']}")
    connect = partial(StreamsDriver, region=flow["region"])
    delays = Delays(folder / f"{name}.delays")
    return Flow(Reader(connect, flow["stream"], checkpoints, collector.send, delays), refused)


def _run_flow(name: str, flow: Flow, stop: Event) -> None:
    """Read a flow until `stop` is set. An unexpected error ends the process, which systemd then restarts."""
    try:
        read(flow.reader, stop.wait)
    except Stopped:
        pass
    except BaseException:
        log.exception("flow %s failed, exiting", name)
        os._exit(1)


def _render_metrics(flows: Mapping[str, Flow]) -> str:
    """Return the metrics in Prometheus' text format (docs/metrics.md)."""
    metrics: dict[str, Callable[[Flow], float]] = {
        "behind_seconds": lambda flow: flow.reader.behind_s,
        "events_total": lambda flow: flow.reader.events,
        "refused_total": lambda flow: flow.refused.count,
    }
    lines = ""
    for metric, value in metrics.items():
        lines += "".join(f'primetime_stream_{metric}{{flow="{name}"}} {value(flow)}\n' for name, flow in flows.items())
    return lines


def _render_delays(flows: Mapping[str, Flow]) -> str:
    return json.dumps({name: flow.reader.delays.to_json() for name, flow in flows.items()})


def main() -> int:
    parser = argparse.ArgumentParser(
        prog="primetime.agents.stream_reader", description="Send the events of streams to a collector."
    )
    parser.add_argument("--config", type=Path, required=True, help="the file that the stream role writes")
    options = parser.parse_args()
    journal.log_to(sys.stdout)
    config = tomllib.loads(options.config.read_text())
    stop = stop_at_sigterm()
    flows = {name: _create_flow(name, flow, config, stop) for name, flow in config.items() if isinstance(flow, dict)}
    threads = [threading.Thread(target=_run_flow, args=(name, flow, stop), name=name) for name, flow in flows.items()]
    for thread in threads:
        thread.start()
    if config["metrics_port"]:
        address = config["metrics_address"], config["metrics_port"]
        server = MetricsServer(address, partial(_render_metrics, flows), {"/delays": partial(_render_delays, flows)})
        threading.Thread(target=server.serve_forever, daemon=True).start()
    log.info("reading %s", ", ".join(flows) or "nothing: no flow has a stream as its source")
    stop.wait()
    for thread in threads:
        thread.join()
    return 0


if __name__ == "__main__":
    sys.exit(main())
