"""Writes the report of a show."""

from __future__ import annotations

from datetime import UTC, datetime
from pathlib import Path

from primetime.core.filesystem import outputs
from primetime.core.paths import home
from primetime.core.version import revision
from primetime.shows.rehearsal.record import runs
from primetime.shows.report.collect import gather
from primetime.shows.report.page import page
from primetime.shows.report.summary import ReportData
from primetime.topology import Topology


def write_report(
    topology: Topology,
    show: str,
    *,
    since: datetime | None = None,
    until: datetime | None = None,
    output: str | Path | None = None,
) -> tuple[ReportData, Path]:
    """The report's data and its page. UsageError if the show's period is neither given nor known."""
    if output:
        outputs.check_page(Path(output))
    now = datetime.now(UTC)
    report = gather(topology, show, (since, until), runs(topology), now)
    path = Path(output) if output else home() / "reports" / f"{report.show}.html"
    outputs.make_folder(path.parent)
    outputs.replace(path, page(report, now, revision()))
    return report, path
