"""Checks whether a cluster is ready for a show, and writes the producer's page."""

from __future__ import annotations

from collections.abc import Callable
from datetime import UTC, datetime
from pathlib import Path

from primetime.core.filesystem import outputs
from primetime.core.messages.progress import SILENT, Reporter
from primetime.core.paths import home
from primetime.shows.ready.from_outside import check_show
from primetime.shows.ready.page import page
from primetime.shows.ready.result import Line, Readiness
from primetime.topology import Topology
from primetime.workflows.guards.changing import changing


def check_readiness(
    topology: Topology,
    show: str,
    *,
    output: str | Path | None = None,
    with_trial: bool = True,
    wait_s: float = 120,
    reporter: Reporter = SILENT,
    on_line: Callable[[Line], None] = lambda line: None,
) -> tuple[Readiness, Path]:
    """Run the checks, and return the result and the path of its page. `with_trial` makes pagers ring."""
    if output:  # before a pager rings
        outputs.check_page(Path(output))
    now = datetime.now(UTC)
    with changing(topology, "show ready") as change, reporter.stage("check"):
        change.provider.require_awake()
        result = check_show(
            topology, show, now, reporter.progress, with_trial=with_trial, wait_s=wait_s, on_line=on_line
        )
    path = Path(output) if output else home() / "reports" / f"{result.show}.ready.html"
    outputs.make_folder(path.parent)
    outputs.replace(path, page(result, topology.brand))
    return result, path
