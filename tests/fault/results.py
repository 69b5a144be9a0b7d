"""The cost of the faults: a line of JSON per run, and a page created from all lines.

Both are in the cache: each run adds to `faults.jsonl`, and `faults.md` is written at the end of the tests.
`docs/performance.md` summarises it.
"""

import json
import os
import subprocess
from datetime import UTC, datetime
from pathlib import Path
from typing import Any

from primetime.core.paths import REPO, cache
from primetime.core.project_folder import git_checkout
from primetime.shows.rehearsal.rehearsal_report import RehearsalReport
from tests.fault.matrix import ELSEWHERE, FAULTS

COMMAND = "bin/primetime test --release --group fault"
HA = "inventories/ha.yml: "  # what faults on that topology are called by begins so
HEAD = """\
# Faults during a burst

Each fault happens in the middle of a burst of 8 s, on {cores} cores. After each run, every update was acknowledged
and stored, and `ledger` found no problem.

```console
{command}
```

*Recovered after*: seconds from the fault, or from its end, until an update is acknowledged, stored or counted again.
*Sent twice*: updates that phones repeated.

| fault | recovered after | sent twice | revision |
|---|---|---|---|
"""


def keep(fault: str, evidence: str, recovered_s: float, certificate: RehearsalReport) -> None:
    """Add a run of a fault that went well."""
    changed = subprocess.run(["git", "-C", str(REPO), "status", "--porcelain"], capture_output=True, text=True).stdout
    line = {
        "fault": fault,
        "revision": git_checkout.head(REPO)[:12] + (" with changes" if changed.strip() else ""),
        "at": datetime.now(UTC).isoformat(timespec="seconds"),
        "evidence": evidence,
        "recovered_s": round(recovered_s, 1),
        "certificate": {key: value for key, value in certificate.to_json().items() if key != "missing_ids"},
    }
    cache().mkdir(parents=True, exist_ok=True)
    with _file().open("a") as file:
        file.write(json.dumps(line) + "\n")


def _file() -> Path:
    return cache() / "faults.jsonl"


def page() -> str:
    """The last run of each fault, in the matrix's order, and where the others are proved."""
    last: dict[str, dict[str, Any]] = {}
    for line in _file().read_text().splitlines():
        run = json.loads(line)
        last[run["fault"]] = run
    measured = [last[fault.name] for fault in FAULTS if fault.name in last]
    measured += [run for name, run in last.items() if name.startswith(HA)]
    rows = [
        f"| {run['fault']} | {run['recovered_s']} s | {run['certificate']['duplicates']:,} | {run['revision']} |"
        for run in measured
    ]
    absent = [fault.name for fault in FAULTS if fault.name not in last]
    lines = [HEAD.format(cores=os.cpu_count(), command=COMMAND) + "\n".join(rows), ""]
    if absent:
        lines += [f"Not run yet: {'; '.join(absent)}.", ""]
    lines += ["Tested without hosts:", "", "| fault | tests |", "|---|---|"]
    lines += [f"| {each.name} | {', '.join(f'`{proof}`' for proof in each.proofs)} |" for each in ELSEWHERE]
    return "\n".join(lines) + "\n"


def write_page() -> Path | None:
    """Make the page anew; None while nothing was ever kept."""
    if not _file().is_file():
        return None
    path = cache() / "faults.md"
    path.write_text(page())
    return path
