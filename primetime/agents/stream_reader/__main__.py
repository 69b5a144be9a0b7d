"""`python -m primetime.agents.stream_reader --config FILE`: what primetime-stream.service runs."""

from __future__ import annotations

import argparse
import base64
import hashlib
import hmac
import json
import logging
import os
import signal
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

from primetime.agents.metrics_server import Teller
from primetime.agents.stream_reader.checkpoints import Checkpoints
from primetime.agents.stream_reader.collector import Collector, Stopped
from primetime.agents.stream_reader.reader import Reader, read
from primetime.drivers.aws.kinesis import StreamsDriver

log = logging.getLogger("stream")

TOKEN_S = 900
MOST_REFUSED = 64_000_000  # bytes that are kept of what a collector refuses


class RefusedEvents:
    """What a collector will never take, a JSON object a line, in a file of bounded size."""

    def __init__(self, file: Path) -> None:
        self._file = file
        self._told = ""
        self.number = 0

    def add(self, event: bytes, why: str) -> None:
        if why != self._told:
            log.warning("the collector refuses an event (%s): it is in %s", why, self._file)
        self._told = why
        self.number += 1
        if not self._file.exists() or self._file.stat().st_size < MOST_REFUSED:
            with self._file.open("a") as written:
                written.write(json.dumps({"why": why, "event": event.decode(errors="backslashreplace")}) + "\n")


def _signer(file: str) -> Callable[[str], str] | None:
    """Signs for every viewer of a show (docs/tokens.md) by the first key of a file, which is read each time."""
    if not file:
        return None

    def authorization(show: str) -> str:
        key = Path(file).read_text().split("\n")[0]
        text = f"v1.{int(time.time()) + TOKEN_S}.{show}.*"
        signature = hmac.new(key.encode(), text.encode(), hashlib.sha256).digest()[:16]
        return f"Bearer {text}.{base64.urlsafe_b64encode(signature).decode().rstrip('=')}"

    return authorization


@dataclass(frozen=True)
class Flow:
    """From a stream to the collector."""

    reader: Reader
    refused: RefusedEvents


def _flow(name: str, flow: Mapping[str, Any], config: Mapping[str, Any], stop: Event) -> Flow:
    folder = Path(config["folder"])
    refused = RefusedEvents(folder / f"{name}.refused")
    collector = Collector(config["collector"], stop, refused.add, _signer(config["token_key"]))
    checkpoints = Checkpoints(folder / f"{name}.json")
    connect = partial(StreamsDriver, region=flow["region"])
    return Flow(Reader(connect, flow["stream"], checkpoints, collector.take), refused)


def _follow(name: str, flow: Flow, stop: Event) -> None:
    """Read it for ever. What nobody has foreseen ends the whole process, and systemd starts it again."""
    try:
        read(flow.reader, stop.wait)
    except Stopped:
        pass
    except BaseException:
        log.exception("%s ends", name)
        os._exit(1)


def _rendered(flows: Mapping[str, Flow]) -> str:
    """What Prometheus is told (docs/metrics.md)."""
    told: dict[str, Callable[[Flow], float]] = {
        "behind_seconds": lambda flow: flow.reader.behind_s,
        "events_total": lambda flow: flow.reader.events,
        "refused_total": lambda flow: flow.refused.number,
    }
    lines = ""
    for name, value in told.items():
        lines += "".join(f'primetime_stream_{name}{{flow="{flow}"}} {value(of)}\n' for flow, of in flows.items())
    return lines


def main() -> int:
    parser = argparse.ArgumentParser(
        prog="primetime.agents.stream_reader", description="Send the events of streams to a collector."
    )
    parser.add_argument("--config", type=Path, required=True, help="the file that the stream role writes")
    options = parser.parse_args()
    logging.basicConfig(stream=sys.stdout, level=logging.INFO, format="%(message)s")
    config = tomllib.loads(options.config.read_text())
    stop = Event()
    for signal_ in (signal.SIGTERM, signal.SIGINT):
        signal.signal(signal_, lambda *_: stop.set())
    flows = {name: _flow(name, flow, config, stop) for name, flow in config.items() if isinstance(flow, dict)}
    threads = [threading.Thread(target=_follow, args=(name, flow, stop), name=name) for name, flow in flows.items()]
    for thread in threads:
        thread.start()
    if config["metrics_port"]:
        teller = Teller((config["metrics_address"], config["metrics_port"]), lambda: _rendered(flows))
        threading.Thread(target=teller.serve_forever, daemon=True).start()
    log.info("reading %s", ", ".join(flows) or "nothing: no flow begins in a stream")
    stop.wait()
    for thread in threads:
        thread.join()
    return 0


if __name__ == "__main__":
    sys.exit(main())
