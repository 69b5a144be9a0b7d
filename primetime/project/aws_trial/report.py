"""The report of a trial, as JSON and as a page. Fields: docs/formats/results.md.

It is made to be passed on, so it has only listed fields. Messages stay out: they name accounts and addresses.
"""

import json
import re
from collections import Counter
from collections.abc import Sequence
from pathlib import Path
from typing import Any, NamedTuple

from primetime.core import html, version
from primetime.core.records.verdict import Verdict
from primetime.drivers.aws import regions
from primetime.project.aws_trial.declaration import LIFETIME
from primetime.project.aws_trial.steps import TrialStep
from primetime.project.aws_trial.trial import CALLS, Trial
from primetime.topology import cloud_of

FORMAT = 1
PAGE = "report.html"
MEASURED = ("images", "policy_sha256", "launch_seconds", "sync_ms", "allowances")
OF_REHEARSALS = (
    *("connections", "unopened", "sent", "acked", "refused", "unanswered", "stored", "missing", "dead_lettered"),
    *("accept_seconds", "stored_seconds", "p50_ms", "p99_ms"),
)
_CALL = re.compile(r"^([a-z0-9]+:\w+)\t(\d+)\t(.*)$", re.M)
_CODE = re.compile(r"[A-Za-z. ]+(\d{1,3}[A-Za-z.]*)?")


class Result(NamedTuple):
    step: TrialStep
    verdict: Verdict
    seconds: float = 0


def build(trial: Trial, results: Sequence[Result]) -> dict[str, Any]:
    return {
        "format": FORMAT,
        "version": version.VERSION,
        "revision": version.revision(),
        "started": (trial.expires - LIFETIME).isoformat(),
        "region": trial.data["region"],
        "own_endpoints": bool(regions.endpoint_variables()),
        "release": trial.data["image"],
        "sizes": {group.name: list(group.sizes) for group in cloud_of(trial.topology).groups},
        "collectors": trial.scale.collectors,
        "outcome": Verdict.combine(result.verdict for result in results).outcome.value,
        "steps": [
            {"name": step.name, "claim": step.claim, "outcome": verdict.outcome.value, "seconds": round(seconds)}
            for step, verdict, seconds in results
        ],
        **{name: trial.measured.get(name) for name in MEASURED},
        "rehearsals": [{name: run[name] for name in OF_REHEARSALS} for run in trial.rehearsals.values()],
        "calls": _calls(trial.folder / CALLS),
    }


def _calls(log: Path) -> dict[str, Any]:
    actions: dict[str, Any] = {}
    for action, attempt, code in sorted(_CALL.findall(log.read_text() if log.exists() else "")):
        counts = actions.setdefault(action, {"calls": 0, "retries": 0, "errors": Counter()})
        counts["retries" if int(attempt) else "calls"] += 1
        if code:
            counts["errors"][code if _CODE.fullmatch(code) else "other"] += 1
    return actions


def write(folder: Path, report: dict[str, Any]) -> None:
    (folder / "report.json").write_text(json.dumps(report, indent=1) + "\n")
    (folder / PAGE).write_text(html.render("primetime.project.aws_trial", f"{PAGE}.j2", **report))
