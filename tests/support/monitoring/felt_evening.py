"""Ten minutes of metrics with client reports: a deploy brings a slow version, a collector is added, a store fails."""

from collections.abc import Iterator
from datetime import UTC, datetime, timedelta

from primetime.core.records.run_log import Run
from primetime.data.storage.spool.client_report import BOUNDS_S
from primetime.shows.report.time_range import Window

BEGINS = datetime(2026, 11, 28, 19, 35, tzinfo=UTC)
WINDOW = Window(BEGINS, BEGINS + timedelta(seconds=600), "as requested")
EVERY_S = 5
# version, device, its first second, reports per second, and the bound of the bucket that has all its events
PAGES = (("2.3.0", "phone", -60, 8, 0.25), ("2.3.0", "tablet", -60, 2, 0.5), ("2.4.0", "phone", 150, 4, 2.5))


def run(at_s: int, command: str) -> Run:
    began = (BEGINS + timedelta(seconds=at_s)).isoformat()
    return Run(began, command.split()[0], "demo", f"primetime {command}", "exit code 0", 30.0, "")


RUNS = (run(-3600, "converge"), run(120, "app deploy /home/ann/app"), run(200, "rehearse"), run(560, "app rollback"))


def _samples(at: int) -> Iterator[tuple[str, float]]:
    yield 'up{job="collector",node="collector-1"}', 1
    yield 'primetime_collector_ready{node="collector-1"}', int(not 480 <= at <= 490)
    yield 'up{job="hbase_master",node="store-1"}', int(not 380 <= at <= 420)
    yield 'up{job="base_exporter",node="store-1"}', 1
    if at >= 280:
        yield 'up{job="collector",node="collector-2"}', int(at >= 320)
    for version, device, since, rate, quickest in PAGES:
        if at >= since:
            labels, count = f'version="{version}",device="{device}"', rate * (at - since)
            totals = {"reports": count, "retries": 0, "refusals": 0, "errors": count * (version == "2.4.0")}
            for name, total in totals.items():
                yield f"primetime_shipper_client_{name}_total{{{labels}}}", total
            for bound in (*BOUNDS_S, "+Inf"):
                acked = count * (float(bound) >= quickest)
                yield f'primetime_shipper_client_ack_seconds_bucket{{{labels},le="{bound}"}}', acked


def history() -> str:
    """All samples as OpenMetrics."""
    lines = [
        f"{series} {value} {BEGINS.timestamp() + at}\n"
        for at in range(-60, 660, EVERY_S)
        for series, value in _samples(at)
    ]
    return "".join(sorted(lines, key=lambda line: line.split(" ")[0])) + "# EOF\n"
