"""The shipper's main process: runs the lanes and the exporter, closes dead writers' segments, and writes the status.

It never calls a sink, so it stays responsive whatever happens to the sinks.
"""

from __future__ import annotations

import logging
import multiprocessing
import os
import time
from collections import deque
from collections.abc import Callable, Mapping
from contextlib import suppress
from dataclasses import dataclass
from functools import partial
from itertools import takewhile
from multiprocessing.process import BaseProcess
from pathlib import Path
from threading import Event, Thread
from typing import Any

from primetime.agents.shipper import exporter, hbase_sink, lane_status, redis_sink, sink_kinds, status
from primetime.agents.shipper.config import Config
from primetime.agents.shipper.forgotten_cache import from_file
from primetime.agents.shipper.orphan_segments import OrphanCloser
from primetime.agents.shipper.poll_publisher import Publisher
from primetime.agents.shipper.positioned_sink import PositionedSink
from primetime.agents.shipper.sink import Assignment, SinkSettings
from primetime.agents.shipper.sink_kinds import kind, lane_names, sink_of
from primetime.agents.shipper.sink_worker import Lane, Throttle
from primetime.agents.shipper.spool_recorder import SpoolRecorder, keep_merging
from primetime.agents.signals import stop_at_sigterm
from primetime.core.errors import PrimetimeError
from primetime.data.storage.hbase import Hbase
from primetime.data.storage.spool.directory import Spool

log = logging.getLogger("shipper")

POLL_INTERVAL_S = 0.2
STATUS_EVERY_S = 1.0
KEPT_STATUSES = 3
STOP_WITHIN_S = 5.0  # a put may block a lane for longer; it is repeated after the next start
RESTART_MAX_S = 30.0
STATUS = "status.json"
METRICS = "metrics"
POLLS = "polls"
POLLS_TIMEOUT_S = 5.0

_processes = multiprocessing.get_context("fork")


@dataclass
class _Child:
    """A child process, with its total and consecutive crashes and the time of its last or next start."""

    run: Callable[[int], None]
    process: BaseProcess | None = None
    deaths: int = 0
    in_a_row: int = 0
    start_s: float = 0.0


def _run_lane(config: Config, sinks: Mapping[str, SinkSettings], name: str, drain: bool, supervisor: int) -> None:
    stop = stop_at_sigterm()
    sink_name = sink_of(name)
    number = int(name.rpartition("-")[2])
    sink_kind = kind(sink_name)
    settings = sinks[sink_name]
    throttle = None
    assert sink_kind
    if settings.nice:
        os.setpriority(os.PRIO_PROCESS, 0, settings.nice)
    if settings.waits_s:
        higher_priority = takewhile(sink_name.__ne__, sinks)
        throttle = Throttle(lane_status.Backlog(config.run, higher_priority), settings.waits_s, settings.share)
    assignment = Assignment(Spool(config.spool), config.run, number, settings.lanes, sinks)
    sink = sink_kind.make(assignment, settings)
    if isinstance(sink, PositionedSink) and config.sinks["hbase"].get("is_declared", True):
        sink.forgotten = from_file(config.run, config.spool)
    if isinstance(settings, hbase_sink.Settings) and number == 0:
        _start_recording(config, settings, sinks.get("redis"), drain, stop)
    active_s = max(config.poll_active_ms / 1000, settings.rest_s)
    idle_s = max(config.poll_idle_ms / 1000, settings.rest_s)
    has_backlog = sink.has_backlog if isinstance(sink, hbase_sink.HbaseSink) else None
    lane = Lane(name, sink, config.run, active_s, idle_s, throttle, settings.linger_s, has_backlog)
    lane.run(stop, settings.batch_events, supervisor)


def _start_recording(
    config: Config, settings: hbase_sink.Settings, redis_settings: SinkSettings | None, drain: bool, stop: Event
) -> None:
    def waiting() -> int:
        sinks = lane_status.read(config.run / STATUS).get("sinks", {})
        return int(sinks.get("hbase", {}).get("lag_events", 0))

    fallback = redis_sink.client_for(redis_settings) if isinstance(redis_settings, redis_sink.Settings) else None
    recorder = SpoolRecorder(
        Spool(config.spool), settings.connect(), Path(config.drain_file), drain, waiting, config.node, fallback
    )
    Thread(target=recorder.run, args=(stop,), daemon=True).start()
    Thread(target=keep_merging, args=(Spool(config.spool), settings.connect(), waiting, stop), daemon=True).start()


def _run_exporter(config: Config, supervisor: int) -> None:
    stop = stop_at_sigterm()
    exporter.run(config.metrics_address, config.metrics_port, config.run / STATUS, stop, supervisor)


def _run_publisher(config: Config, sinks: Mapping[str, SinkSettings], declared: Path, supervisor: int) -> None:
    stop = stop_at_sigterm()
    hbase_settings = sinks["hbase"]
    redis_settings = sinks.get("redis")
    assert isinstance(hbase_settings, hbase_sink.Settings)
    first, *others = ((host, hbase_settings.port) for host in hbase_settings.hosts)
    client = redis_sink.client_for(redis_settings) if isinstance(redis_settings, redis_sink.Settings) else None
    hbase = Hbase(*first, POLLS_TIMEOUT_S, others)
    Publisher(declared, config.spool, hbase, client).run(stop, supervisor)


class Supervisor:
    """Runs the configured lanes, and restarts those that die. With the file `polls`, it also publishes polls."""

    def __init__(self, config: Config, polls: Path | None = None, drain: bool = False) -> None:
        self._config = config
        self._drain = drain
        self._spool = Spool(config.spool)
        self._folder = config.spool.stat()
        self._orphan_closer = OrphanCloser(self._spool)
        sinks = sink_kinds.settings(config.sinks)
        self._lanes = {name: _Child(partial(_run_lane, config, sinks, name, drain)) for name in lane_names(sinks)}
        self._children = dict(self._lanes)
        if config.metrics_address:
            self._children[METRICS] = _Child(partial(_run_exporter, config))
        if polls and polls.exists():
            self._children[POLLS] = _Child(partial(_run_publisher, config, sinks, polls))
        self._started_ms = time.time_ns() // 1_000_000
        self._status_s = float("-inf")
        self._statuses = deque[dict[str, Any]](maxlen=KEPT_STATUSES)
        self._last_error = ""

    def run(self, stop: Event) -> int:
        """Return the exit code: 0 if stopped or drained, 3 if the drain leaves segments that cannot be shipped."""
        for file in self._config.run.glob("lane-*.json"):
            file.unlink()
        self._spool.remove_orphans()
        log.info("shipping %s with lanes %s", self._config.spool, ", ".join(self._lanes))
        code = None
        try:
            while code is None and not stop.is_set():
                self._require_same_folder()
                self._keep_running()
                self._run_housekeeping()
                code = self._drain_exit_code() if self._drain else None
                stop.wait(POLL_INTERVAL_S)
        finally:
            self._stop()
        return code or 0

    def _require_same_folder(self) -> None:
        """Raise PrimetimeError after a mount or an unmount: the lock and the open segments are in the old folder."""
        with suppress(OSError):  # housekeeping reports it
            if not os.path.samestat(self._folder, self._config.spool.stat()):
                raise PrimetimeError(f"{self._config.spool} is another folder now, so the shipper must start again")

    def _keep_running(self) -> None:
        now = time.monotonic()
        for name, child in self._children.items():
            if child.process and child.process.is_alive():
                continue
            if child.process:
                child.deaths += 1
                has_run_long = now > child.start_s + RESTART_MAX_S
                child.in_a_row = 0 if has_run_long else min(child.in_a_row + 1, 10)
                pause_s = min(2.0**child.in_a_row, RESTART_MAX_S)
                log.error("%s: exited with code %s: restarting in %d s", name, child.process.exitcode, pause_s)
                child.process = None
                child.start_s = now + pause_s
            if now >= child.start_s:
                child.process = _processes.Process(target=child.run, args=(os.getpid(),), name=name)
                child.process.start()
                child.start_s = now

    def _run_housekeeping(self) -> None:
        """Close orphaned segments and write the status. A full disk must not stop the lanes, which free space."""
        message = ""
        for task in (self._spool.declare_format, self._orphan_closer.close_dead, self._write_status):
            try:
                task()
            except OSError as error:
                message = str(error)
        if message and message != self._last_error:
            log.error("retrying until it works: %s", message)
        self._last_error = message

    def _reports(self) -> dict[str, dict[str, Any]]:
        return {name: lane_status.read(lane_status.lane_file(self._config.run, name)) for name in self._lanes}

    def _write_status(self) -> None:
        now = time.monotonic()
        if now < self._status_s + STATUS_EVERY_S:
            return
        self._status_s = now
        restarts = sum(lane.deaths for lane in self._lanes.values())
        composed = status.compose(
            self._spool, self._reports(), started_ms=self._started_ms, restarts=restarts, trouble=self._last_error
        )
        lane_status.write(self._config.run / STATUS, composed)
        self._statuses.append(composed)
        if len(self._statuses) == KEPT_STATUSES:
            lane_status.write(exporter.earlier_file(self._config.run / STATUS), self._statuses[0])

    def _drain_exit_code(self) -> int | None:
        """Return 0 if the spool's drain is complete, 3 if only unshippable segments remain, otherwise None."""
        segments = {str(segment) for segment in self._spool.scan()}
        if not segments:
            awaits_record = self._spool.is_undrained() and not self._spool.has_collector()
            return None if awaits_record else 0
        kept: dict[str, str] = {}
        for report in self._reports().values():
            kept.update(report.get("kept", {}))
        if segments - kept.keys():
            return None
        for segment in sorted(segments):
            log.error("%s: cannot be shipped: %s", segment, kept[segment])
        return 3

    def _stop(self) -> None:
        running = [child.process for child in self._children.values() if child.process and child.process.is_alive()]
        for process in running:
            process.terminate()
        until = time.monotonic() + STOP_WITHIN_S
        for process in running:
            process.join(max(0.0, until - time.monotonic()))
            if process.is_alive():
                process.kill()
                process.join()
